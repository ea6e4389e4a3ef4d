"""Clusters under a KMS key of their own: which keys are taken, and what losing one does (FACTS 11.13, 11.17)."""

from __future__ import annotations

import sys
from types import SimpleNamespace
from typing import Any, cast

import pytest

from aurora_lab.emulator.controlplane.state.kms_keys import KmsKey, find_kms_key, has_inaccessible_key
from support.live.region import LocalRegion, eventually, expect_aws_error, start_local_region, unique_name

RECOVERABLE = "inaccessible-encryption-credentials-recoverable"
FINAL = "inaccessible-encryption-credentials"
NOT_ACCESSIBLE = "KMSKeyNotAccessibleFault"


def new_key(region: LocalRegion) -> str:
    return str(region.boto_client("kms").create_key()["KeyMetadata"]["Arn"])


def becomes(region: LocalRegion, cluster: str, status: str) -> None:
    def seen() -> bool:
        statuses = {item["DBInstanceStatus"] for item in region.describe_instances(cluster).values()}
        return {region.describe_cluster(cluster)["Status"], *statuses} == {status}

    eventually(seen, f"{cluster} is {status}")


def delete(region: LocalRegion, cluster: str) -> None:
    """Delete a cluster that cannot be started, its writer first, and see that it is gone."""
    for name in sorted(
        region.describe_instances(cluster), key=lambda each: each != region.writer_id(cluster)
    ):
        region.rds.delete_db_instance(DBInstanceIdentifier=name)
    region.rds.delete_db_cluster(DBClusterIdentifier=cluster, SkipFinalSnapshot=True)
    region.rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=cluster)


@pytest.mark.ci("long scenes")
def test_a_cluster_without_its_key_comes_back_with_it(region: LocalRegion) -> None:
    rds, kms = region.rds, region.boto_client("kms")
    key = new_key(region)
    name = region.create_cluster(instances=2, KmsKeyId=key)
    shown = region.describe_cluster(name)
    assert (shown["KmsKeyId"], shown["StorageEncryptionType"]) == (key, "sse-kms")
    region.query(shown["Endpoint"], "CREATE TABLE kept AS SELECT 42 AS answer")
    kms.disable_key(KeyId=key)
    becomes(region, name, RECOVERABLE)
    for endpoint in (shown["Endpoint"], shown["ReaderEndpoint"]):
        assert "is not accepting connections" in region.connection_error(endpoint)
    events = rds.describe_events(SourceType="db-cluster", SourceIdentifier=name)["Events"]
    assert any(key in event["Message"] for event in events)

    def start() -> Any:
        return rds.start_db_cluster(DBClusterIdentifier=name)

    assert key in expect_aws_error(start, NOT_ACCESSIBLE)
    expect_aws_error(rds.stop_db_cluster, "InvalidDBClusterStateFault", DBClusterIdentifier=name)
    kms.enable_key(KeyId=key)
    assert start()["DBCluster"]["Status"] == "starting"
    region.wait_available(name)
    assert region.query(shown["Endpoint"], "SELECT answer FROM kept") == [(42,)]
    # From now on it can be stopped as any other, and loses its key also while it is.
    rds.stop_db_cluster(DBClusterIdentifier=name)
    becomes(region, name, "stopped")
    kms.schedule_key_deletion(KeyId=key)
    becomes(region, name, RECOVERABLE)
    assert "AutomaticRestartTime" not in region.describe_cluster(name)
    # Without its writer it has the same data.
    rds.delete_db_instance(DBInstanceIdentifier=f"{name}-1")
    eventually(lambda: len(region.describe_instances(name)) == 1, "the writer is deleted")
    kms.cancel_key_deletion(KeyId=key)
    expect_aws_error(start, NOT_ACCESSIBLE)
    kms.enable_key(KeyId=key)
    start()
    region.wait_available(name)
    assert region.query(shown["Endpoint"], "SELECT answer FROM kept") == [(42,)]
    kms.disable_key(KeyId=key)
    becomes(region, name, RECOVERABLE)
    delete(region, name)


def test_nobody_has_to_load_kms_for_a_key_that_is_not_there(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delitem(sys.modules, "moto.kms.models", raising=False)
    region = cast(Any, SimpleNamespace(name="us-west-2", account="123456789012"))
    own = "arn:aws:kms:us-west-2:123456789012"
    assert find_kms_key(region, "alias/aws/rds") == KmsKey(f"{own}:alias/aws/rds", "Enabled")
    assert find_kms_key(region, f"{own}:key/forgotten") is None
    assert not has_inaccessible_key(region, {"KmsKeyId": f"{own}:key/forgotten"})
    assert not has_inaccessible_key(region, {})
    assert "moto.kms.models" not in sys.modules


@pytest.mark.ci("long scenes")
def test_a_snapshot_moves_under_another_key(region: LocalRegion) -> None:
    rds, kms = region.rds, region.boto_client("kms")
    first, second = new_key(region), new_key(region)
    name = region.create_cluster(KmsKeyId=first)
    region.query(region.describe_cluster(name)["Endpoint"], "CREATE TABLE kept AS SELECT 42 AS answer")
    made, copy = region.create_snapshot(name), unique_name("s")

    def restore(source: str, **asked: Any) -> str:
        restored = unique_name("r")
        rds.restore_db_cluster_from_snapshot(
            DBClusterIdentifier=restored, SnapshotIdentifier=source, Engine="aurora-postgresql", **asked
        )
        return restored

    def copy_under(key: str) -> Any:
        return rds.copy_db_cluster_snapshot(
            SourceDBClusterSnapshotIdentifier=made, TargetDBClusterSnapshotIdentifier=copy, KmsKeyId=key
        )["DBClusterSnapshot"]

    expect_aws_error(lambda: copy_under("alias/none"), NOT_ACCESSIBLE)
    expect_aws_error(lambda: restore(made, KmsKeyId="alias/none"), NOT_ACCESSIBLE)
    assert copy_under(second)["KmsKeyId"] == second
    rds.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier=copy)
    moved = restore(made, KmsKeyId=second)
    assert region.describe_cluster(moved)["KmsKeyId"] == second
    # What has the first key is lost with it; what has moved is not.
    kms.disable_key(KeyId=first)
    becomes(region, name, RECOVERABLE)
    expect_aws_error(lambda: restore(made), NOT_ACCESSIBLE)
    expect_aws_error(lambda: restore(made, KmsKeyId=second), NOT_ACCESSIBLE)
    for each in (moved, restore(copy)):
        assert region.query(region.finish_restore(each), "SELECT answer FROM kept") == [(42,)]
    for each in (made, copy):
        rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=each)
    delete(region, name)


@pytest.mark.ci("long scenes")
def test_after_seven_days_only_the_backup_is_left() -> None:
    # Seven days in twelve seconds: faster than the clock of a learner's region may be set.
    with start_local_region(scale=50_000.0) as region:
        rds, kms, key = region.rds, region.boto_client("kms"), new_key(region)
        name = region.create_cluster(KmsKeyId=key, DeletionProtection=True, BackupRetentionPeriod=35)
        region.query(region.describe_cluster(name)["Endpoint"], "CREATE TABLE kept AS SELECT 42 AS answer")
        kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)
        becomes(region, name, RECOVERABLE)
        becomes(region, name, FINAL)
        kms.cancel_key_deletion(KeyId=key)
        kms.enable_key(KeyId=key)
        expect_aws_error(rds.start_db_cluster, "InvalidDBClusterStateFault", DBClusterIdentifier=name)
        restored = unique_name("r")
        rds.restore_db_cluster_to_point_in_time(
            DBClusterIdentifier=restored, SourceDBClusterIdentifier=name, UseLatestRestorableTime=True
        )
        assert region.query(region.finish_restore(restored), "SELECT answer FROM kept") == [(42,)]
        rds.modify_db_cluster(DBClusterIdentifier=name, DeletionProtection=False)
        assert region.describe_cluster(name)["Status"] == FINAL
        delete(region, name)


@pytest.mark.ci("long scenes")
def test_a_region_that_was_killed_has_forgotten_the_key_and_not_the_cluster() -> None:
    with start_local_region() as region:
        key = new_key(region)
        lost, other = region.create_cluster(KmsKeyId=key), region.create_cluster(instances=0, KmsKeyId=key)
        region.query(region.describe_cluster(lost)["Endpoint"], "CREATE TABLE kept AS SELECT 42 AS answer")
        region.boto_client("kms").disable_key(KeyId=key)
        becomes(region, lost, RECOVERABLE)
        becomes(region, other, RECOVERABLE)
        region.kill()
        region.start()
        becomes(region, lost, RECOVERABLE)
        region.rds.start_db_cluster(DBClusterIdentifier=lost)
        region.wait_available(lost)
        assert region.query(region.describe_cluster(lost)["Endpoint"], "SELECT answer FROM kept") == [(42,)]
