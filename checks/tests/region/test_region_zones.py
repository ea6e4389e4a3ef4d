"""An AZ goes out under Aurora and under RDS at once: the same experiment on both, and where they differ."""

from __future__ import annotations

import psycopg
import pytest

from support import marks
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
@pytest.mark.ci("long scenes")
def test_an_az_is_lost_under_aurora_multi_az_and_single_az(region: LocalRegion) -> None:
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
        # Multi-AZ: the standby gets the name.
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


@marks.rds_instances
def test_the_az_of_the_standby_is_lost(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    address = instance_host(region, name)
    region.query(address, "CREATE TABLE kept (at timestamptz DEFAULT now())")
    with az_outage(region, "b"):
        eventually(lambda: can_write(region, address), "commits go on without the standby")
        assert not instance_lab_status(region, name)["standby"]["synchronous"]
        # With the standby gone, a primary that dies starts again in place: a stale standby is never promoted.
        server = instance_lab_status(region, name)["server_port"]
        region.inject_fault(name, "kill")
        eventually(lambda: can_write(region, address), "restarted in place")
        assert instance_lab_status(region, name)["server_port"] == server
    wait_for_sync_standby(region, name)
    assert count_rows(region, address) == 2
    assert "Multi-AZ instance failover started." not in region.event_messages(name, "db-instance")


@pytest.mark.ci("long scenes")
def test_an_az_that_hangs_is_left_behind(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    address = instance_host(region, name)
    region.query(address, "CREATE TABLE kept (at timestamptz DEFAULT now())")
    with az_outage(region, "a", "pause"):
        eventually(lambda: can_write(region, address), "the standby writes")
        assert describe_rds_instance(region, name)["AvailabilityZone"] == "us-west-2b"
    wait_for_sync_standby(region, name)
    assert count_rows(region, address) == 1


@marks.rds_instances
def test_a_replica_in_another_az_goes_on_reading(region: LocalRegion) -> None:
    name = create_rds_instance(region)
    replica = create_read_replica(region, name)
    region.query(instance_host(region, name), "CREATE TABLE kept (at timestamptz DEFAULT now())")
    eventually(lambda: replicated(region, replica), "replicated")
    with az_outage(region, "a"):
        eventually(lambda: instance_lab_status(region, name)["server"] == "stopped", "the source is down")
        assert count_rows(region, instance_host(region, replica)) == 0
        # It takes over by hand only, and may lack the last commits.
        region.rds.promote_read_replica(DBInstanceIdentifier=replica)
        eventually(lambda: can_write(region, instance_host(region, replica)), "promoted, it writes")
    wait_for_instance(region, name)
    eventually(lambda: can_write(region, instance_host(region, name)), "the source is back, and on its own")
    assert count_rows(region, instance_host(region, replica)) == 1


def replicated(region: LocalRegion, replica: str) -> bool:
    try:
        return region.query(instance_host(region, replica), "SELECT count(*) FROM kept") == [(0,)]
    except psycopg.Error:
        return False


@on_each_runtime
def test_a_replica_whose_source_dies_as_it_comes_back_keeps_its_rows(region: LocalRegion) -> None:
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
        # Once it was thrown away to be copied anew, from a source that was not there any more.
        region.rds.promote_read_replica(DBInstanceIdentifier=replica)
        wait_for_instance(region, replica)
        assert count_rows(region, instance_host(region, replica)) == 1
        region.query(instance_host(region, replica), "INSERT INTO kept VALUES (2)")
