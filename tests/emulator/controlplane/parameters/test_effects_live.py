"""A value that a group accepts is in force on the server, or an event says that it isn't."""

import psycopg
import pytest

from support.waiting import eventually

pytestmark = pytest.mark.slow


def test_values_are_applied_or_reported_and_a_server_starts_with_too_many_slots(region):
    applied = {"client_encoding": "LATIN1", "lc_monetary": "en_US.UTF-8", "max_replication_slots": "6"}
    applied |= {"rds.allowed_extensions": "hstore"}
    others = {"rds.logical_replication": "1", "lc_time": "xx_XX", "max_wal_senders": "10"}
    group = region.create_parameter_group(**applied, **others)
    cluster = region.create_cluster(DBClusterParameterGroupName=group)
    host, writer = region.describe_cluster(cluster)["Endpoint"], region.writer_id(cluster)
    assert {name: region.query(host, f"show {name}")[0][0] for name in applied} == applied
    message = "These parameter values have no effect in the lab: lc_time = xx_XX, max_wal_senders = 10."
    assert message in region.event_messages(writer, "db-instance")

    create_slots = (
        "select pg_create_logical_replication_slot('slot' || n, 'pgoutput') from generate_series({}, {}) n"
    )
    region.query(host, create_slots.format(1, 6))
    with pytest.raises(psycopg.errors.ConfigurationLimitExceeded):
        region.query(host, create_slots.format(7, 7))

    fewer = {"ParameterName": "max_replication_slots", "ParameterValue": "5", "ApplyMethod": "pending-reboot"}
    region.rds.modify_db_cluster_parameter_group(DBClusterParameterGroupName=group, Parameters=[fewer])
    region.rds.reboot_db_instance(DBInstanceIdentifier=writer)
    eventually(
        lambda: "DB instance restarted." in region.event_messages(writer, "db-instance"), "it has restarted"
    )
    assert region.query_with_retry(host, "select count(*) from pg_replication_slots") == [(6,)]
