"""The instances of a real cluster: their roles, and how parameter groups reach them."""

import psycopg
import pytest

from support.live.region import LocalRegion, eventually, on_each_runtime

pytestmark = pytest.mark.extended


@on_each_runtime
def test_first_instance_is_writer_and_others_are_readers_in_other_zones(region: LocalRegion) -> None:
    name = region.create_cluster(instances=3)
    assert region.writer_id(name) == f"{name}-1"
    instances = region.describe_instances(name)
    assert {item["AvailabilityZone"] for item in instances.values()} == {
        "us-west-2a",
        "us-west-2b",
        "us-west-2c",
    }
    assert {item["PromotionTier"] for item in instances.values()} == {1}
    assert region.describe_cluster(name)["MultiAZ"] is True
    for identifier, item in instances.items():
        host = item["Endpoint"]["Address"]
        assert region.query(host, "SELECT aurora_db_instance_identifier()") == [(identifier,)]
        recovery = region.query(host, "SELECT pg_is_in_recovery()")[0][0]
        assert recovery is (identifier != f"{name}-1")
    with pytest.raises(psycopg.errors.ReadOnlySqlTransaction) as caught:
        region.query(instances[f"{name}-2"]["Endpoint"]["Address"], "CREATE TABLE t ()")
    assert caught.value.sqlstate == "25006"


@on_each_runtime
def test_dynamic_parameter_applies_immediately_and_static_one_after_reboot(region: LocalRegion) -> None:
    name, group = region.create_cluster(instances=2), region.create_parameter_group()
    region.rds.modify_db_cluster(
        DBClusterIdentifier=name, DBClusterParameterGroupName=group, ApplyImmediately=True
    )

    def reboot() -> None:
        for identifier in region.describe_instances(name):
            region.rds.reboot_db_instance(DBInstanceIdentifier=identifier)
            region.wait_available(name)

    def group_status() -> set[str]:
        return {m["DBClusterParameterGroupStatus"] for m in region.describe_cluster(name)["DBClusterMembers"]}

    # A newly associated group takes effect at the next reboot.
    eventually(lambda: group_status() == {"pending-reboot"}, "the new group waits for a reboot")
    reboot()
    eventually(lambda: group_status() == {"in-sync"}, "the new group is in effect")

    def set_parameter(parameter: str, value: str, method: str) -> None:
        region.rds.modify_db_cluster_parameter_group(
            DBClusterParameterGroupName=group,
            Parameters=[{"ParameterName": parameter, "ParameterValue": value, "ApplyMethod": method}],
        )

    hosts = [item["Endpoint"]["Address"] for item in region.describe_instances(name).values()]

    def server_values(parameter: str) -> set[str]:
        return {str(region.query(host, f"SHOW {parameter}")[0][0]) for host in hosts}

    set_parameter("log_min_duration_statement", "1234", "immediate")
    eventually(lambda: server_values("log_min_duration_statement") == {"1234ms"}, "dynamic parameter applied")
    before = server_values("max_locks_per_transaction")
    set_parameter("max_locks_per_transaction", "128", "pending-reboot")

    eventually(lambda: group_status() == {"pending-reboot"}, "the group waits for a reboot")
    assert server_values("max_locks_per_transaction") == before
    reboot()
    assert server_values("max_locks_per_transaction") == {"128"}
    eventually(lambda: group_status() == {"in-sync"}, "the change is in effect")
