"""RDS Multi-AZ: a synchronous standby that serves nobody, and what happens when one of the two is lost."""

from __future__ import annotations

import time

import psycopg
import pytest

from aurora_lab.emulator.client import client
from support import marks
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


@on_each_runtime
def test_a_standby_has_everything_and_serves_nobody(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    found = describe_rds_instance(region, name)
    assert found["AvailabilityZone"] != found["SecondaryAvailabilityZone"]
    region.query(instance_host(region, name), "CREATE TABLE kept AS SELECT generate_series(1, 10) AS n")
    # Only one name leads here, and it leads to the primary, however often one asks.
    assert [item for item in names_of(region) if item.startswith(f"{name}.")] == [instance_host(region, name)]
    assert {
        region.query(instance_host(region, name), "SELECT pg_is_in_recovery()")[0][0] for _ in range(5)
    } == {False}
    assert admin_query(region, name, "SELECT pg_is_in_recovery()", standby=True) == [[True]]
    waits = "SELECT sync_state FROM pg_stat_replication"
    assert admin_query(region, name, waits) == [["sync"]]


def names_of(region: LocalRegion) -> list[str]:
    """Every name that the region knows, as it tells a client who asks for one that it has not."""
    refusal = region.connection_error(f"nobody.{'x' * 12}.us-west-2.rds.amazonaws.com")
    return [word.strip(" ,.;\n") for word in refusal.split() if ".rds.amazonaws.com" in word]


def test_a_commit_waits_for_the_standby_and_not_for_a_replica(region: LocalRegion) -> None:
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
        "caught up",
    )
    # A standby that hangs holds commits up, until the region gives it up; then they go on without it.
    client.call_lab_api(region.home, "fault", {"instance": name, "action": "freeze", "standby": True})
    began = time.monotonic()
    region.query(address, "INSERT INTO kept VALUES (2)")
    assert time.monotonic() - began > 1, "the commit has waited"
    wait_for_sync_standby(region, name)
    assert admin_query(region, name, "SELECT count(*) FROM kept", standby=True) == [[2]]


@marks.rds_instances
@on_each_runtime
def test_a_forced_failover_moves_the_name_to_the_standby(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    before, server = describe_rds_instance(region, name), instance_lab_status(region, name)["server_port"]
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
    assert instance_lab_status(region, name)["server_port"] != server
    said = region.event_messages(name, "db-instance")
    assert said.index(STARTED) < said.index(COMPLETED)
    # The old primary comes back as the standby.
    wait_for_sync_standby(region, name)
    assert admin_query(region, name, "SELECT count(*) FROM kept", standby=True) == [[2]]


@on_each_runtime
def test_a_killed_primary_fails_over_by_itself_and_loses_nothing(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    replica = create_read_replica(region, name)
    referee = WriteChecker(region, instance_host(region, name))
    with referee.writing():
        region.inject_fault(name, "kill")
        eventually(lambda: referee.session_count > 1, "a killed primary's connection ends")
        referee.wait_for_commits()
    assert referee.find_violations() == []
    eventually(lambda: COMPLETED in region.event_messages(name, "db-instance"), "the failover is told of")
    # The replica follows the new primary.
    # For one TTL the name may lead to the old primary, which may be back as the standby.
    writable = [("off",)]
    eventually(
        lambda: (
            region.query_with_retry(instance_host(region, name), "SHOW transaction_read_only") == writable
        ),
        "the name leads to the new primary",
    )
    region.query(instance_host(region, name), "CREATE TABLE after_it AS SELECT 1 AS n")
    wait_for_sync_standby(region, name)
    eventually(lambda: replicated(region, replica), "the replica follows")


def replicated(region: LocalRegion, replica: str) -> bool:
    """Whether a replica has the table that was made after the failover."""
    try:
        return region.query(instance_host(region, replica), "SELECT n FROM after_it") == [(1,)]
    except psycopg.Error:
        return False


@marks.rds_instances
def test_without_a_standby_a_killed_primary_starts_again_in_place(region: LocalRegion) -> None:
    name = create_rds_instance(region)
    server = instance_lab_status(region, name)["server_port"]
    referee = WriteChecker(region, instance_host(region, name))
    with referee.writing():
        region.inject_fault(name, "kill")
        eventually(lambda: referee.session_count > 1, "a killed primary's connection ends")
        referee.wait_for_commits()
    assert referee.find_violations() == []
    assert instance_lab_status(region, name)["server_port"] == server
    # It takes writes a moment before the region says so.
    eventually(lambda: "DB instance restarted." in region.event_messages(name, "db-instance"), "the event")
    assert STARTED not in region.event_messages(name, "db-instance")


@pytest.mark.ci("long scenes")
def test_a_hung_primary_is_replaced(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    region.inject_fault(name, "freeze")
    eventually(lambda: COMPLETED in region.event_messages(name, "db-instance"), "failed over", 30)
    assert region.query_with_retry(instance_host(region, name), "SELECT pg_is_in_recovery()") == [(False,)]
    wait_for_sync_standby(region, name)


@marks.rds_instances
def test_a_killed_standby_is_made_again_and_nobody_notices(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True)
    address = instance_host(region, name)
    region.query(address, "CREATE TABLE kept (n int)")
    client.call_lab_api(region.home, "fault", {"instance": name, "action": "kill", "standby": True})
    region.query(address, "INSERT INTO kept VALUES (1)")
    wait_for_sync_standby(region, name)
    assert admin_query(region, name, "SELECT count(*) FROM kept", standby=True) == [[1]]
    assert STARTED not in region.event_messages(name, "db-instance")


@marks.rds_instances
def test_a_standby_can_be_added_and_taken_away(region: LocalRegion) -> None:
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
    said = region.event_messages(name, "db-instance")
    assert said[-2:] == [
        "Applying modification to convert to a Multi-AZ DB instance.",
        "Finished applying modification to convert to a Multi-AZ DB instance.",
    ]
    region.rds.modify_db_instance(DBInstanceIdentifier=name, MultiAZ=False, ApplyImmediately=True)
    wait_for_instance(region, name)
    assert "standby" not in instance_lab_status(region, name)
    assert "SecondaryAvailabilityZone" not in describe_rds_instance(region, name)
    region.query(address, "INSERT INTO kept VALUES (2)")


@pytest.mark.ci("long scenes")
@pytest.mark.parametrize("how", ["killed", "stopped"])
def test_it_outlives_the_region(how: str) -> None:
    with start_local_region() as region:
        name = create_rds_instance(region, MultiAZ=True)
        replica = create_read_replica(region, name)
        region.rds.reboot_db_instance(DBInstanceIdentifier=name, ForceFailover=True)
        if how == "killed":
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
        eventually(lambda: read_rows(region, instance_host(region, replica)) == [(1,)], "the replica follows")
        assert region.event_messages(name, "db-instance").count(COMPLETED) == 1
        delete_rds_instances(region)
