"""What a restore window offers can be restored, with every row, and an event tells when it shrinks."""

from __future__ import annotations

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

pytestmark = pytest.mark.ci("long scenes")


def window(region: LocalRegion, name: str) -> dict[str, datetime]:
    (backup,) = region.rds.describe_db_instance_automated_backups(DBInstanceIdentifier=name)[
        "DBInstanceAutomatedBackups"
    ]
    return dict(backup.get("RestoreWindow", {}))


def restored(region: LocalRegion, source: str, **when: Any) -> list[int]:
    name = unique_name("copy")
    region.rds.restore_db_instance_to_point_in_time(
        SourceDBInstanceIdentifier=source, TargetDBInstanceIdentifier=name, **when
    )
    wait_for_instance(region, name)
    return [
        n for (n,) in region.query_with_retry(instance_host(region, name), "SELECT n FROM kept ORDER BY n")
    ]


def messages(region: LocalRegion, name: str) -> list[str]:
    events = region.rds.describe_events(SourceType="db-instance", SourceIdentifier=name)["Events"]
    return [event["Message"] for event in events]


def stop(region: LocalRegion, name: str) -> None:
    region.rds.stop_db_instance(DBInstanceIdentifier=name)
    eventually(lambda: describe_rds_instance(region, name)["DBInstanceStatus"] == "stopped", "it has stopped")


def test_a_stopped_instance_is_restored_with_its_last_commit(embedded_region: LocalRegion) -> None:
    region = embedded_region
    name = create_rds_instance(region, BackupRetentionPeriod=7)
    region.query(instance_host(region, name), "CREATE TABLE kept AS SELECT 1 AS n")
    committed = datetime.now(UTC)
    stop(region, name)
    assert window(region, name)["LatestTime"] >= committed
    assert restored(region, name, UseLatestRestorableTime=True) == [1]


def test_a_promoted_replica_has_a_backup_of_its_own(embedded_region: LocalRegion) -> None:
    region = embedded_region
    source = create_rds_instance(region, BackupRetentionPeriod=7)
    region.query(instance_host(region, source), "CREATE TABLE kept AS SELECT 1 AS n")
    name = create_read_replica(region, source)
    region.rds.promote_read_replica(DBInstanceIdentifier=name, BackupRetentionPeriod=7)
    eventually(lambda: "LatestRestorableTime" in describe_rds_instance(region, name), "it has a backup")
    wait_for_instance(region, name)
    region.query_with_retry(instance_host(region, name), "INSERT INTO kept VALUES (2) RETURNING n")
    stop(region, name)
    assert restored(region, name, UseLatestRestorableTime=True) == [1, 2]


@pytest.mark.timeout(600)
def test_a_load_that_fills_the_backup_is_reported(embedded_region: LocalRegion) -> None:
    region = embedded_region
    name = create_rds_instance(region, BackupRetentionPeriod=7)
    address = instance_host(region, name)
    region.query(address, "CREATE TABLE kept AS SELECT 1 AS n")
    first = window(region, name)["EarliestTime"]
    region.query(
        address,
        "SELECT pg_logical_emit_message(true, '', repeat('x', 1 << 20)) FROM generate_series(1, 1100)",
    )
    (message,) = eventually(
        lambda: [each for each in messages(region, name) if "restore window" in each], "an event tells", 300.0
    )
    earliest = window(region, name)["EarliestTime"]
    assert earliest > first
    assert earliest.astimezone(UTC).isoformat(timespec="milliseconds").removesuffix("+00:00") in message
    assert "1 GB of transaction log" in message
    assert restored(region, name, RestoreTime=earliest) == [1]
