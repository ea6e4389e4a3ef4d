"""How an RDS instance, its standby and its replicas recover from failures, on fake servers (FACTS 4.1 to 4.5)."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from support.fakes.health_checks import (
    FASTEST_CLOCK,
    SLOWEST_CLOCK,
    inject,
    speed_up_health_checks,
    wait_for_health_checks,
)
from support.fakes.planes import FakeRdsPlane
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually

FAILOVER = ["Multi-AZ instance failover started.", "Multi-AZ instance failover completed."]
RESTARTED = "DB instance restarted."


@pytest.fixture
def region(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeRegion]:
    speed_up_health_checks(monkeypatch)
    with start_fake_region(tmp_path) as region:
        yield region


def plane_of(region: FakeRegion, name: str = "pg") -> FakeRdsPlane:
    return region.planes[region.describe_instance(name)["DbiResourceId"]]


def zones(region: FakeRegion) -> tuple[str, str | None]:
    instance = region.describe_instance()
    return instance["AvailabilityZone"], instance.get("SecondaryAvailabilityZone")


def recovery_events(region: FakeRegion) -> list[str]:
    return [text for text in region.event_messages("pg") if text in (*FAILOVER, RESTARTED)]


def create_replica(region: FakeRegion, **params: str) -> None:
    region.rds(
        "CreateDBInstanceReadReplica", DBInstanceIdentifier="ro", SourceDBInstanceIdentifier="pg", **params
    )
    region.wait_for_instance("ro")


@pytest.mark.parametrize("failure", ["kill", "pause", "reboot"])
def test_standby_takes_over_and_the_old_primary_becomes_the_standby(region: FakeRegion, failure: str) -> None:
    endpoint = region.create_rds_instance(MultiAZ=True)["Endpoint"]
    plane = plane_of(region)
    primary_zone, standby_zone = zones(region)
    old_primary, standby = plane.writer, plane.find_server(plane.synchronous_standby)
    if failure == "reboot":
        region.rds("RebootDBInstance", DBInstanceIdentifier="pg", ForceFailover=True)
    else:
        inject(region, "instance", "pg", failure)
    region.wait_for_event("pg", FAILOVER[1])
    eventually(lambda: plane.synchronous_standby.lower() == old_primary, "the old primary is the standby")
    wait_for_health_checks(standby)
    assert (region.server("pg"), zones(region)) == (standby, (standby_zone, primary_zone))
    assert (region.wait_for_instance()["Endpoint"], recovery_events(region)) == (endpoint, FAILOVER)


def test_primary_that_answers_again_within_30_seconds_causes_no_failover(region: FakeRegion) -> None:
    region.create_rds_instance(MultiAZ=True)
    primary = region.server("pg")
    region.clock.scale = SLOWEST_CLOCK
    inject(region, "instance", "pg", "pause")
    wait_for_health_checks(primary, 2)
    inject(region, "instance", "pg", "undo")
    wait_for_health_checks(primary, 2)
    region.clock.scale = FASTEST_CLOCK
    wait_for_health_checks(primary)
    assert (region.server("pg"), recovery_events(region)) == (primary, [])


@pytest.mark.parametrize("failure", ["kill", "pause"])
def test_primary_without_a_standby_is_restarted_once(region: FakeRegion, failure: str) -> None:
    region.create_rds_instance()
    failed = region.server("pg")
    inject(region, "instance", "pg", failure)
    region.wait_for_event("pg", RESTARTED)
    wait_for_health_checks(region.server("pg"))
    assert (failed.is_running(), recovery_events(region)) == (False, [RESTARTED])


def test_commits_do_not_wait_for_a_lost_standby_which_returns_with_its_zone(region: FakeRegion) -> None:
    region.create_rds_instance(MultiAZ=True)
    plane, primary, before = plane_of(region), region.server("pg"), zones(region)
    standby = plane.synchronous_standby
    inject(region, "az", before[1], "kill")
    eventually(lambda: plane.synchronous_standby is None, "the primary continues alone")
    wait_for_health_checks(primary)
    assert not plane.is_running(standby)
    error = region.rds.expect_error("RebootDBInstance", DBInstanceIdentifier="pg", ForceFailover=True)
    assert error[0] == "InvalidDBInstanceState"

    inject(region, "az", before[1], "undo")
    eventually(lambda: plane.synchronous_standby == standby, "the standby is synchronous again")
    assert (region.server("pg"), zones(region), recovery_events(region)) == (primary, before, [])


def test_single_zone_instance_waits_for_its_zone_while_its_replica_serves(region: FakeRegion) -> None:
    region.create_rds_instance(AvailabilityZone="us-west-2a")
    create_replica(region, AvailabilityZone="us-west-2b")
    inject(region, "az", "a", "kill")
    wait_for_health_checks(region.server("ro"))
    assert region.server("pg") is None
    assert region.describe_instance("ro")["ReadReplicaSourceDBInstanceIdentifier"] == "pg"
    inject(region, "az", "a", "undo")
    region.wait_for_event("pg", RESTARTED)
    assert region.server("pg") is not None


def test_dead_replica_is_restarted_once_its_zone_is_back(region: FakeRegion) -> None:
    region.create_rds_instance(AvailabilityZone="us-west-2a")
    create_replica(region, AvailabilityZone="us-west-2b")
    inject(region, "az", "b", "kill")
    wait_for_health_checks(region.server("pg"))
    assert region.server("ro") is None
    inject(region, "az", "b", "undo")
    eventually(lambda: region.server("ro"), "the replica runs")


def test_replica_follows_the_new_primary_after_a_failover(region: FakeRegion) -> None:
    region.create_rds_instance(MultiAZ=True)
    create_replica(region)
    plane = plane_of(region)
    standby, start_reader, followed = plane.synchronous_standby, plane.start_reader, []

    def record(spec, writer):
        if spec.identifier == "ro":
            followed.append(writer.resource_id)
        return start_reader(spec, writer)

    plane.start_reader = record
    inject(region, "instance", "pg", "kill")
    eventually(lambda: followed, "the replica is repointed")
    assert set(followed) == {standby}


def test_standby_is_added_and_removed_without_a_restart(region: FakeRegion) -> None:
    region.create_rds_instance()
    plane, primary = plane_of(region), region.server("pg")
    for multi_az, servers in ((True, 2), (False, 1)):
        region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", MultiAZ=multi_az, ApplyImmediately=True)
        assert region.wait_for_instance()["MultiAZ"] is multi_az
        primary_zone, standby_zone = zones(region)
        assert (bool(standby_zone), bool(plane.synchronous_standby)) == (multi_az, multi_az)
        assert primary_zone != standby_zone
        assert (region.server("pg"), len(plane.started_servers)) == (primary, servers)


def test_stop_ends_both_servers_and_start_brings_them_back(region: FakeRegion) -> None:
    host = region.create_rds_instance(MultiAZ=True)["Endpoint"]["Address"]
    plane, before = plane_of(region), zones(region)
    region.rds("StopDBInstance", DBInstanceIdentifier="pg")
    assert "AutomaticRestartTime" in region.wait_for_instance(status="stopped")
    assert (plane.started_servers, region.dns_zone.instances(host)) == ({}, [])
    region.rds("StartDBInstance", DBInstanceIdentifier="pg")
    assert "AutomaticRestartTime" not in region.wait_for_instance()
    eventually(lambda: region.dns_zone.instances(host) == ["pg"], "the endpoint resolves again")
    assert (len(plane.started_servers), zones(region), recovery_events(region)) == (2, before, [])
