"""Tests the client for a program's cluster, on a scripted region."""

from types import SimpleNamespace

import psycopg
import pymysql
import pytest

from aurora_lab.emulator.client import client
from aurora_lab.testing import cluster as cluster_module
from aurora_lab.testing.cluster import (
    MYSQL,
    POSTGRESQL,
    ClusterNotFoundError,
    Login,
    MySqlCluster,
    ProgramCluster,
    create_cluster,
    open_existing_cluster,
)
from support.fakes.aws import aws_error
from support.fakes.clock import FakeClock
from support.fakes.lab_api import cluster_status, instance_status
from support.fakes.script import patch_everywhere, patch_imports
from support.fakes.scripted_region import REGION_DOWN
from support.fakes.sql import FakePostgres

LOGIN = Login("ann", "secret", "sales")


@pytest.fixture
def lab(scripted, monkeypatch):
    """A region with the healthy cluster `shop`, whose writer is `shop-2`."""
    roles = {"shop-3": "reader", "shop-2": "writer", "shop-1": "reader"}
    volume = {"nodes": [{"id": "a1", "state": "in-sync"}, {"id": "a2", "state": "in-sync"}]}
    shop = cluster_status("shop", *(instance_status(*entry) for entry in roles.items()), volume=volume)
    description = {
        "DBClusterIdentifier": "shop",
        "Endpoint": "writer",
        "ReaderEndpoint": "reader",
        "Engine": POSTGRESQL,
        "IAMDatabaseAuthenticationEnabled": False,
    }
    scripted.aws.listings["describe_db_clusters"] = [description]
    scripted.lab.answers |= {
        "status": {"clusters": [shop], "databases": [{"id": "plain"}], "dsql": [{"id": "spread"}]},
        "names": {"names": {"writer": "127.0.0.2"}, "doors": {"writer": ["127.0.0.2", 3307]}},
    }
    db = FakePostgres()
    db.connect_answer = lambda password, **_: password == "wrong" and psycopg.OperationalError("Denied.")
    FakeClock(monkeypatch)
    patch_imports(monkeypatch, cluster_module, download_heartbeat=lambda: None)
    for driver in (psycopg, pymysql):
        patch_everywhere(monkeypatch, driver, connect=db.connect)
    return SimpleNamespace(
        home=scripted.home, shop=shop, description=description, responses=scripted.lab.answers, db=db
    )


@pytest.fixture
def cluster(lab):
    return ProgramCluster(lab.home, "shop", LOGIN)


def test_roles_endpoints_and_addresses_come_from_the_region(lab, cluster):
    assert cluster.writer_and_readers() == ("shop-2", ["shop-1", "shop-3"])
    assert (cluster.endpoint, cluster.reader_endpoint, cluster.port) == ("writer", "reader", 5499)
    assert (cluster.has_dedicated_address, cluster.accepts_passwords, cluster.has_superuser) == (True,) * 3
    lab.responses["names"]["names"]["writer"] = "127.0.0.1"
    lab.description["InternetAccessGatewayEnabled"] = True
    express = ProgramCluster(lab.home, "shop", LOGIN)
    assert (express.has_dedicated_address, express.accepts_passwords) == (False, False)
    with pytest.raises(ClusterNotFoundError, match="no cluster other"):
        cluster.cluster_status("other")


@pytest.mark.parametrize(
    ("change", "is_healthy"),
    [
        (lambda shop: shop.update(status="modifying"), False),
        (lambda shop: shop["instances"][0].update(status="rebooting"), False),
        (lambda shop: shop["instances"][0].update(server="stopped"), False),
        (lambda shop: shop["volume"]["nodes"][1].update(state="killed"), False),
        (lambda shop: shop.update(volume=None), True),
        (lambda shop: shop.update(instances=[], volume={"nodes": [{"id": "a1", "state": "idle"}]}), True),
    ],
    ids=["cluster", "instance", "server", "storage node", "no nodes", "no instances"],
)
def test_each_change_of_state_is_progress_and_decides_health(lab, cluster, change, is_healthy):
    assert cluster.is_healthy()
    before = cluster.progress_snapshot()
    change(lab.shop)
    assert cluster.is_healthy() is is_healthy
    assert cluster.progress_snapshot() != before


def test_wait_for_a_region_that_is_gone_times_out(lab, cluster):
    lab.shop["volume"]["nodes"][1]["state"] = "killed"
    assert cluster.out_of_sync_nodes() == ["a2"]
    lab.responses["status"] = REGION_DOWN
    assert cluster.progress_snapshot() == ""
    with pytest.raises(TimeoutError, match="7 s: shop is available"):
        cluster.wait_until_healthy(7)


def test_wait_outlasts_its_timeout_while_the_cluster_changes(lab, cluster):
    statuses = list(range(20))

    def advance():
        lab.shop["status"] = statuses.pop()
        return not statuses

    cluster.wait_for(advance, "it is done", 3)
    assert statuses == []


def test_writer_is_deleted_after_its_readers(scripted, cluster):
    scripted.aws.expect("delete_db_instance", "delete_db_cluster")
    scripted.aws.answers["describe_db_clusters"] = aws_error("DBClusterNotFoundFault")
    cluster.delete()
    deleted = [params.get("DBInstanceIdentifier", "shop") for _, params in scripted.changes]
    assert (len(deleted), deleted[2:]) == (4, ["shop-2", "shop"])


def test_only_a_storage_fault_names_the_cluster_and_a_held_outage_is_released(scripted, cluster):
    scripted.lab.expect("fault")
    with pytest.raises(KeyError), cluster.hold_outage(3):
        cluster.inject_fault("storage-node", "a1", "pause")
        raise KeyError
    assert scripted.changes == [
        ("fault", {"kind": "downtime", "name": "shop", "action": "hold", "seconds": 3}),
        ("fault", {"kind": "storage-node", "name": "a1", "action": "pause", "cluster": "shop"}),
        ("fault", {"kind": "downtime", "name": "shop", "action": "undo"}),
    ]


@pytest.mark.parametrize(
    ("password", "sent"), [("secret", "secret"), ("", "reader:5499/?Action=connect&DBUser=ann")]
)
def test_postgresql_connection_verifies_the_endpoint_and_signs_in(lab, password, sent):
    params = ProgramCluster(lab.home, "shop", Login("ann", password, "sales")).connect("reader").params
    assert params["password"].startswith(sent)
    assert (params["host"], params["user"], params["dbname"]) == ("reader", "ann", "sales")
    assert (params["sslmode"], params["sslrootcert"]) == ("verify-full", str(lab.home.ca_file))


def test_mysql_connection_goes_to_the_endpoints_own_address(lab):
    cluster = MySqlCluster(lab.home, "shop", LOGIN)
    params = cluster.connect().params
    assert (params["host"], params["port"], params["ssl_ca"]) == ("127.0.0.2", 3307, str(lab.home.ca_file))
    assert (cluster.port, cluster.has_dedicated_address) == (3307, True)
    with pytest.raises(OSError, match="reader doesn't resolve"):
        cluster.connect("reader")


@pytest.mark.parametrize(
    ("engine", "has_iam", "environ", "login"),
    [
        (POSTGRESQL, False, {"PGUSER": "ann", "PGPASSWORD": "secret", "PGDATABASE": "sales"}, LOGIN),
        (POSTGRESQL, True, {"PGUSER": "ann"}, Login("ann", "", "postgres")),
        (MYSQL, True, {"MYSQL_USER": "ann", "MYSQL_PWD": "secret", "MYSQL_DATABASE": "sales"}, LOGIN),
    ],
)
def test_existing_cluster_is_opened_with_the_login_of_its_engine(lab, engine, has_iam, environ, login):
    lab.description.update(Engine=engine, IAMDatabaseAuthenticationEnabled=has_iam)
    cluster = open_existing_cluster(lab.home, "shop", environ)
    assert (cluster.engine, cluster.name, cluster.login) == (engine, "shop", login)
    assert [session.params["user"] for session in lab.db.sessions] == ["ann"]


@pytest.mark.parametrize(
    ("name", "engine", "has_iam", "environ", "message"),
    [
        ("plain", POSTGRESQL, False, {}, "plain is an RDS instance or a DSQL cluster"),
        ("spread", POSTGRESQL, False, {}, "spread is an RDS instance or a DSQL cluster"),
        ("other", POSTGRESQL, False, {}, "There is no cluster 'other'. Existing clusters: shop."),
        ("shop", POSTGRESQL, False, {"PGUSER": "ann"}, "Set PGUSER and PGPASSWORD"),
        ("shop", POSTGRESQL, True, {"PGPASSWORD": "secret"}, "Set PGUSER and PGPASSWORD"),
        ("shop", MYSQL, True, {"MYSQL_USER": "ann"}, "Set MYSQL_USER and MYSQL_PWD"),
        ("shop", POSTGRESQL, True, {"PGPASSWORD": "a&X-Amz-Signature=b"}, "PGPASSWORD is an auth token"),
        ("shop", POSTGRESQL, True, {"PGUSER": "ann", "PGDATABASE": ""}, "Set PGDATABASE"),
        (
            "shop",
            POSTGRESQL,
            True,
            {"PGUSER": "ann", "PGPASSWORD": "wrong"},
            "and PGPASSWORD failed. Denied.",
        ),
    ],
)
def test_cluster_that_cannot_be_opened_gets_advice(*, lab, name, engine, has_iam, environ, message):
    lab.description.update(Engine=engine, IAMDatabaseAuthenticationEnabled=has_iam)
    with pytest.raises(client.RegionError, match=message):
        open_existing_cluster(lab.home, name, environ)


def test_cluster_without_a_writer_or_region_without_clusters_is_explained(lab):
    del lab.shop["instances"][1]
    with pytest.raises(client.RegionError, match="shop has no writer"):
        open_existing_cluster(lab.home, "shop", {})
    lab.responses["status"]["clusters"] = []
    with pytest.raises(client.RegionError, match=r"Existing clusters: none\."):
        open_existing_cluster(lab.home, "shop", {})


@pytest.mark.parametrize(
    ("sign_in", "setting"),
    [("secret", "ManageMasterUserPassword"), ("token", "EnableIAMDatabaseAuthentication")],
)
def test_new_cluster_is_tagged_and_set_up_for_its_sign_in(lab, scripted, sign_in, setting):
    scripted.aws.answers["create_db_cluster"] = {"DBCluster": {"MasterUserSecret": {"SecretArn": "arn"}}}
    scripted.aws.expect("create_db_instance")
    lab.responses["sql"] = {"rows": []}
    tags = [{"Key": "a", "Value": "b"}]
    login = create_cluster(lab.home, "shop", 1, sign_in=sign_in, tags=tags).login
    (request,) = scripted.aws.requests("create_db_cluster")
    assert (request[setting], request["Tags"], login.uses_tokens) == (True, tags, sign_in == "token")
    grants = [body["instance"] for _, body in scripted.changes if "rds_iam" in body.get("sql", "")]
    assert grants == (["shop-2"] if sign_in == "token" else [])


def test_new_mysql_cluster_gets_a_parameter_group_that_allows_plain_connections(lab, scripted):
    scripted.aws.listings["describe_db_engine_versions"] = [{"DBParameterGroupFamily": "aurora-mysql8.0"}]
    scripted.aws.answers["create_db_cluster"] = {"DBCluster": {}}
    scripted.aws.expect(
        "create_db_instance", "create_db_cluster_parameter_group", "modify_db_cluster_parameter_group"
    )
    create_cluster(lab.home, "shop", 0, engine=MYSQL, database="app", parameters={"sql_mode": "ANSI"})
    assert {
        (params["DBClusterParameterGroupName"], item["ParameterName"], item["ParameterValue"])
        for params in scripted.aws.requests("modify_db_cluster_parameter_group")
        for item in params["Parameters"]
    } == {("shop", "require_secure_transport", "OFF"), ("shop", "sql_mode", "ANSI")}
    assert scripted.aws.requests("create_db_cluster")[0]["DBClusterParameterGroupName"] == "shop"
