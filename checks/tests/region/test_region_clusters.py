"""DB clusters by boto3: what the API says and what PostgreSQL then does."""

from __future__ import annotations

import psycopg
import pytest

from aurora_lab.course.region_view import Login, RegionView
from aurora_lab.emulator.controlplane.engines.postgresql import RESERVED_WORDS
from aurora_lab.emulator.runtime.ports import find_free_port
from support.local_region import MASTER, PASSWORD, LocalRegion, eventually, on_each_runtime, refused, unique

pytestmark = pytest.mark.user

MINIMAL = {"Engine": "aurora-postgresql", "MasterUsername": MASTER, "MasterUserPassword": PASSWORD}


def test_a_cluster_made_by_the_api_has_no_instance(region: LocalRegion) -> None:
    name = unique("Bare")
    made = region.rds.create_db_cluster(DBClusterIdentifier=name, **MINIMAL)["DBCluster"]
    assert made["Status"] == "creating"
    assert made["DBClusterIdentifier"] == name.lower()
    region.wait_available(name)
    shown = region.describe(name)
    assert shown["DBClusterMembers"] == []
    assert shown["Endpoint"].startswith(f"{name.lower()}.cluster-c")
    assert shown["ReaderEndpoint"] == shown["Endpoint"].replace(".cluster-", ".cluster-ro-")
    assert shown["Endpoint"].endswith(".us-west-2.rds.amazonaws.com")
    assert (shown["BackupRetentionPeriod"], shown["StorageEncrypted"]) == (1, False)
    assert shown["StorageEncryptionType"] == "sse-rds"
    assert "StorageType" not in shown
    assert "_lab" not in shown
    assert "has no instance yet" in region.refusal(shown["Endpoint"])


def test_postgresql_reserves_the_words_that_no_master_user_may_have(region: LocalRegion) -> None:
    host = region.describe(region.cluster())["Endpoint"]
    rows = region.ask(host, "SELECT word FROM pg_get_keywords() WHERE catcode = 'R'")
    assert {word for (word,) in rows} == RESERVED_WORDS


def test_another_port_ends_the_connections_and_is_where_the_cluster_answers(
    region: LocalRegion,
) -> None:
    port = find_free_port()
    name = region.cluster(instances=2)
    hosts = [region.describe(name)[kind] for kind in ("Endpoint", "ReaderEndpoint")]
    hosts.append(region.instances(name)[f"{name}-2"]["Endpoint"]["Address"])
    with region.connect(hosts[0]) as before:
        region.rds.modify_db_cluster(DBClusterIdentifier=name, Port=port)
        region.wait_available(name)
        with pytest.raises(psycopg.OperationalError):
            before.execute("SELECT 1")
    view = RegionView.from_home(region.home)
    for host in hosts:
        assert f"accepts connections on port {port}, not on {region.info.port}" in region.refusal(host)
        assert region.ask(host, "SELECT 1", port=port) == [(1,)]
        assert view.query(host, "SELECT 1", Login(MASTER, PASSWORD, "postgres")) == [(1,)]


@on_each_runtime
def test_stopped_and_started_again_with_its_data(region: LocalRegion) -> None:
    name = region.cluster(instances=2)
    endpoint = region.describe(name)["Endpoint"]
    region.ask(endpoint, "CREATE TABLE kept AS SELECT 42 AS answer")
    assert region.rds.stop_db_cluster(DBClusterIdentifier=name)["DBCluster"]["Status"] == "stopping"
    eventually(lambda: region.describe(name)["Status"] == "stopped", "stopped")
    assert {item["DBInstanceStatus"] for item in region.instances(name).values()} == {"stopped"}
    assert "AutomaticRestartTime" in region.describe(name)
    assert region.refusal(endpoint)
    refused(region.rds.stop_db_cluster, "InvalidDBClusterStateFault", DBClusterIdentifier=name)
    region.rds.start_db_cluster(DBClusterIdentifier=name)
    region.wait_available(name)
    assert region.ask(endpoint, "SELECT answer FROM kept") == [(42,)]


def test_a_renamed_cluster_has_new_endpoints_and_the_same_data(region: LocalRegion) -> None:
    old = region.cluster()
    region.ask(region.describe(old)["Endpoint"], "CREATE TABLE kept ()")
    old_endpoint, new = region.describe(old)["Endpoint"], unique("renamed")
    region.rds.modify_db_cluster(DBClusterIdentifier=old, NewDBClusterIdentifier=new, ApplyImmediately=True)
    region.wait_available(new)
    region.ask(region.describe(new)["Endpoint"], "SELECT * FROM kept")
    refused(lambda: region.describe(old), "DBClusterNotFoundFault")
    # For one TTL an old answer may still lead there.
    eventually(lambda: old in region.refusal(old_endpoint), "the old name is unknown")
