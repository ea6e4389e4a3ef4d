"""Creating, modifying, stopping and renaming real clusters through boto3."""

import psycopg
import pytest

from aurora_lab.common.ports import find_free_port
from aurora_lab.course.region_view import Login, RegionView
from aurora_lab.emulator.controlplane.engines.postgresql import RESERVED_WORDS
from support.live.region import (
    MASTER_USERNAME,
    PASSWORD,
    LocalRegion,
    eventually,
    expect_aws_error,
    on_each_runtime,
    unique_name,
)

pytestmark = [pytest.mark.extended, pytest.mark.user]

REQUIRED_PARAMS = {
    "Engine": "aurora-postgresql",
    "MasterUsername": MASTER_USERNAME,
    "MasterUserPassword": PASSWORD,
}


def test_new_cluster_has_endpoints_and_defaults_but_no_instance(region: LocalRegion) -> None:
    name = unique_name("Bare")
    created = region.rds.create_db_cluster(DBClusterIdentifier=name, **REQUIRED_PARAMS)["DBCluster"]
    assert created["Status"] == "creating"
    assert created["DBClusterIdentifier"] == name.lower()
    region.wait_available(name)
    cluster = region.describe_cluster(name)
    assert cluster["DBClusterMembers"] == []
    assert cluster["Endpoint"].startswith(f"{name.lower()}.cluster-c")
    assert cluster["ReaderEndpoint"] == cluster["Endpoint"].replace(".cluster-", ".cluster-ro-")
    assert cluster["Endpoint"].endswith(".us-west-2.rds.amazonaws.com")
    assert (cluster["BackupRetentionPeriod"], cluster["StorageEncrypted"]) == (1, False)
    assert cluster["StorageEncryptionType"] == "sse-rds"
    assert "StorageType" not in cluster
    assert "_lab" not in cluster
    assert "has no instance yet" in region.connection_error(cluster["Endpoint"])


def test_reserved_master_usernames_include_postgresql_keywords(region: LocalRegion) -> None:
    host = region.describe_cluster(region.create_cluster())["Endpoint"]
    rows = region.query(host, "SELECT word FROM pg_get_keywords() WHERE catcode = 'R'")
    assert {word for (word,) in rows} <= RESERVED_WORDS


def test_changing_port_closes_connections_and_moves_all_endpoints(
    region: LocalRegion,
) -> None:
    port = find_free_port()
    name = region.create_cluster(instances=2)
    hosts = [region.describe_cluster(name)[kind] for kind in ("Endpoint", "ReaderEndpoint")]
    hosts.append(region.describe_instances(name)[f"{name}-2"]["Endpoint"]["Address"])
    with region.connect(hosts[0]) as old_connection:
        region.rds.modify_db_cluster(DBClusterIdentifier=name, Port=port)
        region.wait_available(name)
        with pytest.raises(psycopg.OperationalError):
            old_connection.execute("SELECT 1")
    view = RegionView.from_home(region.home)
    for host in hosts:
        assert f"accepts connections on port {port}, not on {region.info.port}" in region.connection_error(
            host
        )
        assert region.query(host, "SELECT 1", port=port) == [(1,)]
        assert view.query(host, "SELECT 1", Login(MASTER_USERNAME, PASSWORD, "postgres")) == [(1,)]


@on_each_runtime
def test_stopped_cluster_refuses_connections_and_restarts_with_its_data(region: LocalRegion) -> None:
    name = region.create_cluster(instances=2)
    endpoint = region.describe_cluster(name)["Endpoint"]
    region.query(endpoint, "CREATE TABLE kept AS SELECT 42 AS answer")
    assert region.rds.stop_db_cluster(DBClusterIdentifier=name)["DBCluster"]["Status"] == "stopping"
    eventually(lambda: region.describe_cluster(name)["Status"] == "stopped", "the cluster is stopped")
    assert {item["DBInstanceStatus"] for item in region.describe_instances(name).values()} == {"stopped"}
    assert "AutomaticRestartTime" in region.describe_cluster(name)
    assert region.connection_error(endpoint)
    expect_aws_error(region.rds.stop_db_cluster, "InvalidDBClusterStateFault", DBClusterIdentifier=name)
    region.rds.start_db_cluster(DBClusterIdentifier=name)
    region.wait_available(name)
    assert region.query(endpoint, "SELECT answer FROM kept") == [(42,)]


def test_renamed_cluster_has_new_endpoints_and_same_data(region: LocalRegion) -> None:
    old = region.create_cluster()
    region.query(region.describe_cluster(old)["Endpoint"], "CREATE TABLE kept ()")
    old_endpoint, new = region.describe_cluster(old)["Endpoint"], unique_name("renamed")
    region.rds.modify_db_cluster(DBClusterIdentifier=old, NewDBClusterIdentifier=new, ApplyImmediately=True)
    region.wait_available(new)
    region.query(region.describe_cluster(new)["Endpoint"], "SELECT * FROM kept")
    expect_aws_error(lambda: region.describe_cluster(old), "DBClusterNotFoundFault")
    # For one TTL, the old name may still resolve.
    eventually(lambda: old in region.connection_error(old_endpoint), "the old name is unknown")
