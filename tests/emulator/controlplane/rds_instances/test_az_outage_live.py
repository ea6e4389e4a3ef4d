"""Tests how RDS instances, their replicas and, for comparison, Aurora behave in an AZ outage."""

import psycopg
import pytest

from support.live.rds_instances import (
    az_outage,
    can_write,
    count_rows,
    create_rds_instance,
    create_read_replica,
    describe_rds_instance,
    instance_host,
    instance_lab_status,
    wait_for_instance,
    wait_for_sync_standby,
)
from support.live.region import LocalRegion, eventually, on_each_runtime, unique_name


@on_each_runtime
@pytest.mark.slow
def test_aurora_and_multi_az_write_during_az_outage_but_single_az_does_not(region: LocalRegion) -> None:
    cluster = region.create_cluster(instances=2)
    multi, single = create_rds_instance(region, "multi", MultiAZ=True), create_rds_instance(region, "single")
    addresses = {
        "aurora": region.describe_cluster(cluster)["Endpoint"],
        "multi": instance_host(region, multi),
        "single": instance_host(region, single),
    }
    assert region.describe_instances(cluster)[f"{cluster}-1"]["AvailabilityZone"] == "us-west-2a"
    assert {describe_rds_instance(region, name)["AvailabilityZone"] for name in (multi, single)} == {
        "us-west-2a"
    }
    for address in addresses.values():
        region.query(address, "CREATE TABLE kept (at timestamptz DEFAULT now())")
        assert can_write(region, address)
    with az_outage(region, "a"):
        # Aurora: the reader in another AZ takes over, the volume's other storage nodes are enough.
        eventually(lambda: can_write(region, addresses["aurora"]), "Aurora writes again")
        # Multi-AZ: the endpoint moves to the standby.
        eventually(lambda: can_write(region, addresses["multi"]), "RDS Multi-AZ writes again")
        assert describe_rds_instance(region, multi)["AvailabilityZone"] == "us-west-2b"
        assert not instance_lab_status(region, multi)["standby"]["synchronous"]
        # Single-AZ: the only copy of the data is on a disk in that AZ.
        assert not can_write(region, addresses["single"])
        assert instance_lab_status(region, single)["server"] == "stopped"
    assert eventually(lambda: can_write(region, addresses["single"]), "Single-AZ is back")
    wait_for_sync_standby(region, multi)
    for address in addresses.values():
        assert count_rows(region, address) == 2
    region.wait_available(cluster)


@pytest.mark.slow
def test_primary_keeps_writing_and_never_fails_over_while_standby_az_is_down(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    address = instance_host(region, name)
    region.query(address, "CREATE TABLE kept (at timestamptz DEFAULT now())")
    with az_outage(region, "b"):
        eventually(lambda: can_write(region, address), "commits go on without the standby")
        assert not instance_lab_status(region, name)["standby"]["synchronous"]
        # With the standby gone, a primary that dies starts again in place: a stale standby is never promoted.
        server_port = instance_lab_status(region, name)["server_port"]
        region.inject_fault(name, "kill")
        eventually(lambda: can_write(region, address), "the primary has restarted and accepts writes")
        assert instance_lab_status(region, name)["server_port"] == server_port
    wait_for_sync_standby(region, name)
    assert count_rows(region, address) == 2
    assert "Multi-AZ instance failover started." not in region.event_messages(name, "db-instance")


@pytest.mark.slow
def test_multi_az_fails_over_when_primary_az_hangs(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    address = instance_host(region, name)
    region.query(address, "CREATE TABLE kept (at timestamptz DEFAULT now())")
    with az_outage(region, "a", "pause"):
        eventually(lambda: can_write(region, address), "the promoted standby accepts writes")
        assert describe_rds_instance(region, name)["AvailabilityZone"] == "us-west-2b"
    wait_for_sync_standby(region, name)
    assert count_rows(region, address) == 1


@pytest.mark.slow
def test_replica_serves_reads_and_can_be_promoted_while_source_az_is_down(region: LocalRegion) -> None:
    name = create_rds_instance(region)
    replica = create_read_replica(region, name)
    region.query(instance_host(region, name), "CREATE TABLE kept (at timestamptz DEFAULT now())")
    eventually(lambda: has_replicated(region, replica), "the replica has the table")
    with az_outage(region, "a"):
        eventually(lambda: instance_lab_status(region, name)["server"] == "stopped", "the source is down")
        assert count_rows(region, instance_host(region, replica)) == 0
        # A replica is only promoted manually, and may lack the last commits.
        region.rds.promote_read_replica(DBInstanceIdentifier=replica)
        eventually(
            lambda: can_write(region, instance_host(region, replica)), "the promoted replica accepts writes"
        )
    wait_for_instance(region, name)
    eventually(
        lambda: can_write(region, instance_host(region, name)), "the former source accepts writes again"
    )
    assert count_rows(region, instance_host(region, replica)) == 1


def has_replicated(region: LocalRegion, replica: str) -> bool:
    try:
        return region.query(instance_host(region, replica), "SELECT count(*) FROM kept") == [(0,)]
    except psycopg.Error:
        return False


@pytest.mark.extended
@on_each_runtime
def test_recovering_replica_keeps_rows_if_source_az_fails_next(region: LocalRegion) -> None:
    source, replica = create_rds_instance(region, "lost", AvailabilityZone="us-west-2a"), unique_name("copy")
    region.query(instance_host(region, source), "CREATE TABLE kept AS SELECT 1 AS n")
    region.rds.create_db_instance_read_replica(
        DBInstanceIdentifier=replica, SourceDBInstanceIdentifier=source, AvailabilityZone="us-west-2c"
    )
    wait_for_instance(region, replica)
    assert count_rows(region, instance_host(region, replica)) == 1
    with az_outage(region, "c"):
        pass
    with az_outage(region, "a"):
        # The replica must not discard its data to copy it again from a source that is down.
        region.rds.promote_read_replica(DBInstanceIdentifier=replica)
        wait_for_instance(region, replica)
        assert count_rows(region, instance_host(region, replica)) == 1
        region.query(instance_host(region, replica), "INSERT INTO kept VALUES (2)")
