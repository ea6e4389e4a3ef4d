"""Tests that an RDS instance's whole restore window can be restored, and that shrinking it emits an event."""

from datetime import UTC, datetime
from typing import Any

import pytest

from support.live.rds_instances import (
    create_rds_instance,
    create_read_replica,
    describe_rds_instance,
    instance_host,
    wait_for_instance,
)
from support.live.region import LocalRegion, eventually, unique_name

pytestmark = pytest.mark.slow


def restore_window(region: LocalRegion, name: str) -> dict[str, datetime]:
    (backup,) = region.rds.describe_db_instance_automated_backups(DBInstanceIdentifier=name)[
        "DBInstanceAutomatedBackups"
    ]
    return dict(backup.get("RestoreWindow", {}))


def restore_and_read(region: LocalRegion, source: str, **params: Any) -> list[int]:
    name = unique_name("copy")
    region.rds.restore_db_instance_to_point_in_time(
        SourceDBInstanceIdentifier=source, TargetDBInstanceIdentifier=name, **params
    )
    wait_for_instance(region, name)
    return [
        n for (n,) in region.query_with_retry(instance_host(region, name), "SELECT n FROM kept ORDER BY n")
    ]


def event_messages(region: LocalRegion, name: str) -> list[str]:
    events = region.rds.describe_events(SourceType="db-instance", SourceIdentifier=name)["Events"]
    return [event["Message"] for event in events]


def stop_instance(region: LocalRegion, name: str) -> None:
    region.rds.stop_db_instance(DBInstanceIdentifier=name)
    eventually(
        lambda: describe_rds_instance(region, name)["DBInstanceStatus"] == "stopped",
        "the instance is stopped",
    )


def test_restore_of_stopped_instance_includes_last_commit(embedded_region: LocalRegion) -> None:
    region = embedded_region
    name = create_rds_instance(region, BackupRetentionPeriod=7)
    region.query(instance_host(region, name), "CREATE TABLE kept AS SELECT 1 AS n")
    committed = datetime.now(UTC)
    stop_instance(region, name)
    assert restore_window(region, name)["LatestTime"] >= committed
    assert restore_and_read(region, name, UseLatestRestorableTime=True) == [1]


def test_promoted_replica_restores_with_writes_made_after_promotion(embedded_region: LocalRegion) -> None:
    region = embedded_region
    source = create_rds_instance(region, BackupRetentionPeriod=7)
    region.query(instance_host(region, source), "CREATE TABLE kept AS SELECT 1 AS n")
    name = create_read_replica(region, source)
    region.rds.promote_read_replica(DBInstanceIdentifier=name, BackupRetentionPeriod=7)
    eventually(
        lambda: "LatestRestorableTime" in describe_rds_instance(region, name),
        "the promoted replica has a backup",
    )
    wait_for_instance(region, name)
    region.query_with_retry(instance_host(region, name), "INSERT INTO kept VALUES (2) RETURNING n")
    stop_instance(region, name)
    assert restore_and_read(region, name, UseLatestRestorableTime=True) == [1, 2]


@pytest.mark.timeout(600)
def test_exceeding_wal_limit_shrinks_restore_window_and_emits_event(embedded_region: LocalRegion) -> None:
    region = embedded_region
    name = create_rds_instance(region, BackupRetentionPeriod=7)
    address = instance_host(region, name)
    region.query(address, "CREATE TABLE kept AS SELECT 1 AS n")
    first = restore_window(region, name)["EarliestTime"]
    region.query(
        address,
        "SELECT pg_logical_emit_message(true, '', repeat('x', 1 << 20)) FROM generate_series(1, 1100)",
    )
    (message,) = eventually(
        lambda: [each for each in event_messages(region, name) if "restore window" in each],
        "the event is emitted",
        300.0,
    )
    earliest = restore_window(region, name)["EarliestTime"]
    assert earliest > first
    assert earliest.astimezone(UTC).isoformat(timespec="milliseconds").removesuffix("+00:00") in message
    assert "1 GB of transaction log" in message
    assert restore_and_read(region, name, RestoreTime=earliest) == [1]
