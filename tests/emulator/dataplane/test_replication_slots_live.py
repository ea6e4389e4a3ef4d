"""A change data capture client keeps its replication slot through each kind of failover, as on AWS (FACTS 21.10)."""

from functools import partial

import pytest

from support.live.rds_instances import (
    admin_query,
    create_rds_instance,
    instance_host,
    wait_for_instance,
    wait_for_sync_standby,
)
from support.live.region import eventually, unique_name

pytestmark = pytest.mark.slow

CREATE_SLOT_SQL = "SELECT pg_create_logical_replication_slot('feed', 'test_decoding')"
READ_SQL = (
    "SELECT substring(data FROM 'n\\[integer\\]:(\\d+)')::int "
    "FROM pg_logical_slot_get_changes('feed', NULL, NULL) WHERE data LIKE 'table public.orders%'"
)
SLOTS_SQL = "SELECT slot_name FROM pg_replication_slots"
MORE_WAL_THAN_A_READER_KEEPS_SQL = (
    "SELECT count(pg_logical_emit_message(false, 'filler', repeat('x', 1000000))) FROM generate_series(1, 80)"
)


def insert(region, host, number):
    region.query_with_retry(host, f"INSERT INTO orders (n) VALUES ({number}) RETURNING n")


@pytest.mark.extended
def test_cluster_keeps_a_slot_through_failovers_until_it_is_dropped(region):
    name = region.create_cluster(3)
    host = region.describe_cluster(name)["Endpoint"]

    def replace_writer(action):
        writer = region.writer_id(name)
        action(writer)
        eventually(lambda: region.writer_id(name) != writer, "another instance is the writer")
        region.wait_available(name)

    def fail_over(_writer, **params):
        region.rds.failover_db_cluster(DBClusterIdentifier=name, **params)

    # As AWS's instructions say, only the writer is rebooted.
    group = region.create_parameter_group(rds__logical_replication="1")
    region.rds.modify_db_cluster(DBClusterIdentifier=name, DBClusterParameterGroupName=group)
    region.wait_available(name)
    region.rds.reboot_db_instance(DBInstanceIdentifier=region.writer_id(name))
    region.wait_available(name)
    region.query(host, "CREATE TABLE orders (n int, note text)")
    region.query(host, CREATE_SLOT_SQL)
    insert(region, host, 1)
    assert region.query(host, READ_SQL) == [(1,)]
    insert(region, host, 2)
    for statement in (
        "ALTER TABLE orders DROP note",
        MORE_WAL_THAN_A_READER_KEEPS_SQL,
        "VACUUM",
        "CHECKPOINT",
    ):
        region.query(host, statement)

    bystander = region.describe_instances(name)[f"{name}-3"]["Endpoint"]["Address"]
    with region.connect(bystander) as session:
        replace_writer(partial(fail_over, TargetDBInstanceIdentifier=f"{name}-2"))
        assert session.execute(SLOTS_SQL).fetchall() == []
    eventually(
        lambda: (
            [
                item["DBInstanceIdentifier"]
                for item in region.describe_cluster(name)["DBClusterMembers"]
                if item["DBClusterParameterGroupStatus"] != "in-sync"
            ]
            == [f"{name}-3"]
        ),
        "only the reader that was never restarted waits for a reboot",
    )
    insert(region, host, 3)
    replace_writer(lambda writer: region.inject_fault(writer, "kill"))
    insert(region, host, 4)
    replace_writer(lambda writer: region.rds.delete_db_instance(DBInstanceIdentifier=writer))
    insert(region, host, 5)
    assert region.query(host, READ_SQL) == [(2,), (3,), (4,), (5,)]

    replace_writer(fail_over)
    region.query_with_retry(host, "SELECT pg_drop_replication_slot('feed') FROM pg_replication_slots")
    replace_writer(fail_over)
    for instance in region.describe_instances(name).values():
        assert region.query(instance["Endpoint"]["Address"], SLOTS_SQL) == []


def test_multi_az_instance_keeps_a_slot_through_failovers(region):
    group = {"DBParameterGroupName": unique_name("logical")}
    region.rds.create_db_parameter_group(
        **group, DBParameterGroupFamily="postgres17", Description="of a test"
    )
    setting = {
        "ParameterName": "rds.logical_replication",
        "ParameterValue": "1",
        "ApplyMethod": "pending-reboot",
    }
    region.rds.modify_db_parameter_group(**group, Parameters=[setting])
    name = create_rds_instance(region, MultiAZ=True, EngineVersion="17", **group)
    host = instance_host(region, name)
    region.query(host, "CREATE TABLE orders (n int)")
    region.query(host, CREATE_SLOT_SQL)
    for number in (1, 2):
        insert(region, host, number)
        wait_for_sync_standby(region, name)
        region.rds.reboot_db_instance(DBInstanceIdentifier=name, ForceFailover=True)
        wait_for_instance(region, name)
    insert(region, host, 3)
    assert region.query(host, READ_SQL) == [(1,), (2,), (3,)]
    wait_for_sync_standby(region, name)
    assert admin_query(region, name, SLOTS_SQL, standby=True) == []
