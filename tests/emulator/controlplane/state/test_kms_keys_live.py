"""Clusters with a customer managed KMS key, and what happens when it is inaccessible (FACTS 11.13, 11.17)."""

import sys
from types import SimpleNamespace
from typing import Any, cast

import pytest

from aurora_lab.emulator.controlplane.state.kms_keys import (
    KmsKey,
    default_kms_key_arn,
    find_kms_key,
    has_inaccessible_key,
)
from support.live.region import LocalRegion, eventually, expect_aws_error, start_local_region, unique_name

pytestmark = pytest.mark.extended

RECOVERABLE = "inaccessible-encryption-credentials-recoverable"
FINAL = "inaccessible-encryption-credentials"
NOT_ACCESSIBLE = "KMSKeyNotAccessibleFault"


def create_key(region: LocalRegion) -> str:
    return str(region.boto_client("kms").create_key()["KeyMetadata"]["Arn"])


def wait_for_status(region: LocalRegion, cluster: str, status: str) -> None:
    def has_status() -> bool:
        statuses = {item["DBInstanceStatus"] for item in region.describe_instances(cluster).values()}
        return {region.describe_cluster(cluster)["Status"], *statuses} == {status}

    eventually(has_status, f"{cluster} is {status}")


def delete_inaccessible_cluster(region: LocalRegion, cluster: str) -> None:
    """Delete a cluster that cannot be started, writer first, and wait until it is gone."""
    for name in sorted(
        region.describe_instances(cluster), key=lambda instance_id: instance_id != region.writer_id(cluster)
    ):
        region.rds.delete_db_instance(DBInstanceIdentifier=name)
    region.rds.delete_db_cluster(DBClusterIdentifier=cluster, SkipFinalSnapshot=True)
    region.rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=cluster)


@pytest.mark.slow
def test_cluster_with_disabled_key_is_inaccessible_until_key_is_enabled(region: LocalRegion) -> None:
    rds, kms = region.rds, region.boto_client("kms")
    key = create_key(region)
    name = region.create_cluster(instances=2, KmsKeyId=key)
    cluster = region.describe_cluster(name)
    assert (cluster["KmsKeyId"], cluster["StorageEncryptionType"]) == (key, "sse-kms")
    region.query(cluster["Endpoint"], "CREATE TABLE kept AS SELECT 42 AS answer")
    kms.disable_key(KeyId=key)
    wait_for_status(region, name, RECOVERABLE)
    for endpoint in (cluster["Endpoint"], cluster["ReaderEndpoint"]):
        eventually(
            lambda host=endpoint: "Enable its KMS key" in region.connection_error(host),
            "the name's TTL has expired",
        )
    events = rds.describe_events(SourceType="db-cluster", SourceIdentifier=name)["Events"]
    assert any(key in event["Message"] for event in events)

    def start() -> Any:
        return rds.start_db_cluster(DBClusterIdentifier=name)

    assert key in expect_aws_error(start, NOT_ACCESSIBLE)
    expect_aws_error(rds.stop_db_cluster, "InvalidDBClusterStateFault", DBClusterIdentifier=name)
    kms.enable_key(KeyId=key)
    assert start()["DBCluster"]["Status"] == "starting"
    region.wait_available(name)
    assert region.query(cluster["Endpoint"], "SELECT answer FROM kept") == [(42,)]
    # A stopped cluster also becomes inaccessible.
    rds.stop_db_cluster(DBClusterIdentifier=name)
    wait_for_status(region, name, "stopped")
    kms.schedule_key_deletion(KeyId=key)
    wait_for_status(region, name, RECOVERABLE)
    assert "AutomaticRestartTime" not in region.describe_cluster(name)
    # Deleting the writer while the cluster is inaccessible loses no data.
    rds.delete_db_instance(DBInstanceIdentifier=f"{name}-1")
    eventually(lambda: len(region.describe_instances(name)) == 1, "the writer is deleted")
    kms.cancel_key_deletion(KeyId=key)
    expect_aws_error(start, NOT_ACCESSIBLE)
    kms.enable_key(KeyId=key)
    start()
    region.wait_available(name)
    assert region.query(cluster["Endpoint"], "SELECT answer FROM kept") == [(42,)]
    kms.disable_key(KeyId=key)
    wait_for_status(region, name, RECOVERABLE)
    delete_inaccessible_cluster(region, name)


def test_looking_up_default_or_unknown_key_does_not_import_moto_kms(monkeypatch: pytest.MonkeyPatch) -> None:
    store = SimpleNamespace(view=lambda _kind: {})
    monkeypatch.delitem(sys.modules, "moto.kms.models", raising=False)
    region = cast(Any, SimpleNamespace(name="us-west-2", account="123456789012", store=store))
    arn_prefix = "arn:aws:kms:us-west-2:123456789012"
    assert find_kms_key(region, "alias/aws/rds") == KmsKey(default_kms_key_arn(region), "Enabled")
    assert find_kms_key(region, f"{arn_prefix}:key/forgotten") is None
    assert not has_inaccessible_key(region, {"KmsKeyId": f"{arn_prefix}:key/forgotten"})
    assert not has_inaccessible_key(region, {})
    assert "moto.kms.models" not in sys.modules


@pytest.mark.slow
def test_snapshot_copied_or_restored_with_new_key_survives_loss_of_old_key(region: LocalRegion) -> None:
    rds, kms = region.rds, region.boto_client("kms")
    first, second = create_key(region), create_key(region)
    name = region.create_cluster(KmsKeyId=first)
    region.query(region.describe_cluster(name)["Endpoint"], "CREATE TABLE kept AS SELECT 42 AS answer")
    snapshot, copy = region.create_snapshot(name), unique_name("s")

    def restore(source: str, **params: Any) -> str:
        restored = unique_name("r")
        rds.restore_db_cluster_from_snapshot(
            DBClusterIdentifier=restored, SnapshotIdentifier=source, Engine="aurora-postgresql", **params
        )
        return restored

    def copy_with_key(key: str) -> Any:
        return rds.copy_db_cluster_snapshot(
            SourceDBClusterSnapshotIdentifier=snapshot, TargetDBClusterSnapshotIdentifier=copy, KmsKeyId=key
        )["DBClusterSnapshot"]

    expect_aws_error(lambda: copy_with_key("alias/none"), NOT_ACCESSIBLE)
    expect_aws_error(lambda: restore(snapshot, KmsKeyId="alias/none"), NOT_ACCESSIBLE)
    assert copy_with_key(second)["KmsKeyId"] == second
    rds.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier=copy)
    reencrypted = restore(snapshot, KmsKeyId=second)
    assert region.describe_cluster(reencrypted)["KmsKeyId"] == second
    # Disabling the first key affects only the resources that still use it.
    kms.disable_key(KeyId=first)
    wait_for_status(region, name, RECOVERABLE)
    expect_aws_error(lambda: restore(snapshot), NOT_ACCESSIBLE)
    expect_aws_error(lambda: restore(snapshot, KmsKeyId=second), NOT_ACCESSIBLE)
    for identifier in (reencrypted, restore(copy)):
        assert region.query(region.finish_restore(identifier), "SELECT answer FROM kept") == [(42,)]
    for identifier in (snapshot, copy):
        rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=identifier)
    delete_inaccessible_cluster(region, name)


@pytest.mark.slow
def test_cluster_without_key_for_seven_days_can_only_be_restored_from_backup() -> None:
    # At this scale, seven lab days take twelve real seconds. A learner can't set the clock this fast.
    with start_local_region(scale=50_000.0) as region:
        rds, kms, key = region.rds, region.boto_client("kms"), create_key(region)
        name = region.create_cluster(KmsKeyId=key, DeletionProtection=True, BackupRetentionPeriod=35)
        region.query(region.describe_cluster(name)["Endpoint"], "CREATE TABLE kept AS SELECT 42 AS answer")
        kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)
        wait_for_status(region, name, RECOVERABLE)
        wait_for_status(region, name, FINAL)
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
        delete_inaccessible_cluster(region, name)


@pytest.mark.slow
def test_disabled_key_still_blocks_its_cluster_after_the_region_is_killed() -> None:
    with start_local_region() as region:
        key = create_key(region)
        lost, other = region.create_cluster(KmsKeyId=key), region.create_cluster(instances=0, KmsKeyId=key)
        region.query(region.describe_cluster(lost)["Endpoint"], "CREATE TABLE kept AS SELECT 42 AS answer")
        region.boto_client("kms").disable_key(KeyId=key)
        wait_for_status(region, lost, RECOVERABLE)
        wait_for_status(region, other, RECOVERABLE)
        region.kill()
        region.start()
        wait_for_status(region, lost, RECOVERABLE)
        expect_aws_error(region.rds.start_db_cluster, NOT_ACCESSIBLE, DBClusterIdentifier=lost)
        region.boto_client("kms").enable_key(KeyId=key)
        region.rds.start_db_cluster(DBClusterIdentifier=lost)
        region.wait_available(lost)
        assert region.query(region.describe_cluster(lost)["Endpoint"], "SELECT answer FROM kept") == [(42,)]
