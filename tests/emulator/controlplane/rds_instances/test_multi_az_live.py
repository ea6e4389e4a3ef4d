"""Tests RDS Multi-AZ: the synchronous standby, and the loss of the primary or the standby."""

import time

import psycopg
import pytest

from aurora_lab.emulator.client import client
from support.live.rds_instances import (
    admin_query,
    create_rds_instance,
    create_read_replica,
    describe_rds_instance,
    instance_host,
    instance_lab_status,
    read_rows,
    wait_for_instance,
    wait_for_sync_standby,
)
from support.live.region import (
    LocalRegion,
    delete_rds_instances,
    eventually,
    on_each_runtime,
    start_local_region,
)
from support.live.write_checker import WriteChecker

STARTED, COMPLETED = "Multi-AZ instance failover started.", "Multi-AZ instance failover completed."


@pytest.mark.extended
@on_each_runtime
def test_standby_is_synchronous_in_other_az_and_has_no_endpoint(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    instance = describe_rds_instance(region, name)
    assert instance["AvailabilityZone"] != instance["SecondaryAvailabilityZone"]
    region.query(instance_host(region, name), "CREATE TABLE kept AS SELECT generate_series(1, 10) AS n")
    # The instance has one endpoint, which always resolves to the primary.
    assert [item for item in known_endpoints(region) if item.startswith(f"{name}.")] == [
        instance_host(region, name)
    ]
    assert {
        region.query(instance_host(region, name), "SELECT pg_is_in_recovery()")[0][0] for _ in range(5)
    } == {False}
    assert admin_query(region, name, "SELECT pg_is_in_recovery()", standby=True) == [[True]]
    sync_state_sql = "SELECT sync_state FROM pg_stat_replication"
    assert admin_query(region, name, sync_state_sql) == [["sync"]]


def known_endpoints(region: LocalRegion) -> list[str]:
    """Return the endpoints that the router lists in its error for an unknown one."""
    refusal = region.connection_error(f"nobody.{'x' * 12}.us-west-2.rds.amazonaws.com")
    return [word.strip(" ,.;\n") for word in refusal.split() if ".rds.amazonaws.com" in word]


@pytest.mark.extended
def test_commit_waits_for_standby_but_not_for_read_replica(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    replica = create_read_replica(region, name)
    address = instance_host(region, name)
    region.query(address, "CREATE TABLE kept (n int)")
    admin_query(region, replica, "SELECT pg_wal_replay_pause()")
    region.query(address, "INSERT INTO kept VALUES (1)")  # The replica lags, and nobody waits for it.
    assert eventually(lambda: (instance_lab_status(region, replica)["lag_ms"] or 0) > 50, "the lag grows")
    assert region.query(instance_host(region, replica), "SELECT count(*) FROM kept") == [(0,)]
    admin_query(region, replica, "SELECT pg_wal_replay_resume()")
    eventually(
        lambda: region.query(instance_host(region, replica), "SELECT count(*) FROM kept") == [(1,)],
        "the replica has caught up",
    )
    # A frozen standby blocks commits until the region stops waiting for it.
    client.call_lab_api(region.home, "fault", {"instance": name, "action": "freeze", "standby": True})
    began = time.monotonic()
    region.query(address, "INSERT INTO kept VALUES (2)")
    assert time.monotonic() - began > 1, "the commit has waited"
    wait_for_sync_standby(region, name)
    assert admin_query(region, name, "SELECT count(*) FROM kept", standby=True) == [[2]]


@pytest.mark.slow
@on_each_runtime
def test_forced_failover_keeps_endpoint_and_swaps_primary_and_standby(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    before, server_port = (
        describe_rds_instance(region, name),
        instance_lab_status(region, name)["server_port"],
    )
    region.query(instance_host(region, name), "CREATE TABLE kept AS SELECT 1 AS n")
    region.rds.reboot_db_instance(DBInstanceIdentifier=name, ForceFailover=True)
    assert region.query_with_retry(
        instance_host(region, name), "INSERT INTO kept VALUES (2) RETURNING n"
    ) == [(2,)]
    wait_for_instance(region, name)
    after = describe_rds_instance(region, name)
    assert after["Endpoint"] == before["Endpoint"]
    assert after["AvailabilityZone"] == before["SecondaryAvailabilityZone"]
    assert after["SecondaryAvailabilityZone"] == before["AvailabilityZone"]
    assert instance_lab_status(region, name)["server_port"] != server_port
    messages = region.event_messages(name, "db-instance")
    assert messages.index(STARTED) < messages.index(COMPLETED)
    # The old primary comes back as the standby.
    wait_for_sync_standby(region, name)
    assert admin_query(region, name, "SELECT count(*) FROM kept", standby=True) == [[2]]


@pytest.mark.extended
@on_each_runtime
def test_killed_primary_fails_over_without_data_loss_and_replica_follows(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    replica = create_read_replica(region, name)
    checker = WriteChecker(region, instance_host(region, name))
    with checker.writing():
        region.inject_fault(name, "kill")
        eventually(lambda: checker.session_count > 1, "a killed primary's connection ends")
        checker.wait_for_commits()
    assert checker.find_violations() == []
    eventually(
        lambda: COMPLETED in region.event_messages(name, "db-instance"), "the failover event is emitted"
    )
    # For one TTL, the endpoint may resolve to the old primary, which may already be the standby.
    writable = [("off",)]
    eventually(
        lambda: (
            region.query_with_retry(instance_host(region, name), "SHOW transaction_read_only") == writable
        ),
        "the endpoint resolves to the new primary",
    )
    region.query(instance_host(region, name), "CREATE TABLE after_it AS SELECT 1 AS n")
    wait_for_sync_standby(region, name)
    eventually(lambda: has_replicated(region, replica), "the replica replicates from the new primary")


def has_replicated(region: LocalRegion, replica: str) -> bool:
    """Return whether a replica has the table that was created after the failover."""
    try:
        return region.query(instance_host(region, replica), "SELECT n FROM after_it") == [(1,)]
    except psycopg.Error:
        return False


@pytest.mark.extended
def test_killed_single_az_primary_restarts_in_place_without_data_loss(region: LocalRegion) -> None:
    name = create_rds_instance(region)
    server_port = instance_lab_status(region, name)["server_port"]
    checker = WriteChecker(region, instance_host(region, name))
    with checker.writing():
        region.inject_fault(name, "kill")
        eventually(lambda: checker.session_count > 1, "a killed primary's connection ends")
        checker.wait_for_commits()
    assert checker.find_violations() == []
    assert instance_lab_status(region, name)["server_port"] == server_port
    # It accepts writes shortly before the event is emitted.
    eventually(
        lambda: "DB instance restarted." in region.event_messages(name, "db-instance"),
        "the restart event is emitted",
    )
    assert STARTED not in region.event_messages(name, "db-instance")


@pytest.mark.slow
def test_frozen_primary_fails_over_to_standby(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    region.inject_fault(name, "freeze")
    eventually(
        lambda: COMPLETED in region.event_messages(name, "db-instance"), "the failover has completed", 30
    )
    assert region.query_with_retry(instance_host(region, name), "SELECT pg_is_in_recovery()") == [(False,)]
    wait_for_sync_standby(region, name)


@pytest.mark.slow
def test_killed_standby_is_restored_without_failover(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    address = instance_host(region, name)
    region.query(address, "CREATE TABLE kept (n int)")
    client.call_lab_api(region.home, "fault", {"instance": name, "action": "kill", "standby": True})
    region.query(address, "INSERT INTO kept VALUES (1)")
    wait_for_sync_standby(region, name)
    assert admin_query(region, name, "SELECT count(*) FROM kept", standby=True) == [[1]]
    assert STARTED not in region.event_messages(name, "db-instance")


@pytest.mark.slow
def test_multi_az_can_be_enabled_without_outage_and_disabled_again(region: LocalRegion) -> None:
    name = create_rds_instance(region, BackupRetentionPeriod=0)
    address = instance_host(region, name)
    region.query(address, "CREATE TABLE kept AS SELECT 1 AS n")
    region.rds.modify_db_instance(DBInstanceIdentifier=name, MultiAZ=True)
    assert describe_rds_instance(region, name)["PendingModifiedValues"] == {"MultiAZ": True}
    with region.connect(address) as connection:
        region.rds.modify_db_instance(DBInstanceIdentifier=name, MultiAZ=True, ApplyImmediately=True)
        wait_for_instance(region, name)
        # "Changing this parameter doesn't result in an outage" (API).
        assert connection.execute("SELECT n FROM kept").fetchone() == (1,)
    wait_for_sync_standby(region, name)
    messages = region.event_messages(name, "db-instance")
    assert messages[-2:] == [
        "Applying modification to convert to a Multi-AZ DB instance.",
        "Finished applying modification to convert to a Multi-AZ DB instance.",
    ]
    region.rds.modify_db_instance(DBInstanceIdentifier=name, MultiAZ=False, ApplyImmediately=True)
    wait_for_instance(region, name)
    assert "standby" not in instance_lab_status(region, name)
    assert "SecondaryAvailabilityZone" not in describe_rds_instance(region, name)
    region.query(address, "INSERT INTO kept VALUES (2)")


@pytest.mark.slow
@pytest.mark.parametrize("shutdown", ["killed", "stopped"])
def test_multi_az_failover_completes_once_across_region_restart(shutdown: str) -> None:
    with start_local_region() as region:
        name = create_rds_instance(region, MultiAZ=True)
        replica = create_read_replica(region, name)
        region.rds.reboot_db_instance(DBInstanceIdentifier=name, ForceFailover=True)
        if shutdown == "killed":
            region.kill()  # In the middle of the failover.
        else:
            wait_for_instance(region, name)
            client.stop_region(region.home)
        region.start()
        wait_for_instance(region, name)
        address = instance_host(region, name)
        assert region.query_with_retry(address, "SELECT pg_is_in_recovery()") == [(False,)]
        region.query(address, "CREATE TABLE kept AS SELECT 1 AS n")
        wait_for_sync_standby(region, name)
        eventually(
            lambda: read_rows(region, instance_host(region, replica)) == [(1,)],
            "the replica replicates from the new primary",
        )
        assert region.event_messages(name, "db-instance").count(COMPLETED) == 1
        delete_rds_instances(region)
