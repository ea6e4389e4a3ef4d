"""Tests the client for a program's cluster, against fakes of the lab API, the RDS API and the drivers."""

from __future__ import annotations

from types import SimpleNamespace
from unittest.mock import Mock, call

import psycopg
import pymysql
import pytest

from aurora_lab.common.home import Home, RegionInfo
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
from support.fakes.clock import FakeClock
from support.fakes.lab_api import cluster_status, instance_status

LOGIN = Login("ann", "secret", "sales")


@pytest.fixture
def lab(tmp_path, monkeypatch):
    """A region with the healthy cluster `shop`, whose writer is `shop-2`."""
    home = Home(tmp_path)
    home.write_info(RegionInfo(1, 1, "127.0.0.1", 5499, "token", "us-west-2", "embedded"))
    roles = {"shop-3": "reader", "shop-2": "writer", "shop-1": "reader"}
    volume = {"nodes": [{"id": "a1", "state": "in-sync"}, {"id": "a2", "state": "in-sync"}]}
    shop = cluster_status("shop", *(instance_status(*entry) for entry in roles.items()), volume=volume)
    description = {
        "Endpoint": "writer",
        "ReaderEndpoint": "reader",
        "Engine": POSTGRESQL,
        "IAMDatabaseAuthenticationEnabled": False,
    }
    responses = {
        "status": {"clusters": [shop], "databases": [{"id": "plain"}], "dsql": [{"id": "spread"}]},
        "names": {"names": {"writer": "127.0.0.2"}, "doors": {"writer": ["127.0.0.2", 3307]}},
    }
    lab = SimpleNamespace(
        home=home, shop=shop, description=description, responses=responses, rds=Mock(), posts=[], logins=[]
    )

    def call_lab_api(called_home, route, body=None, **_options):
        assert called_home is home
        if body is not None:
            lab.posts.append((route, body))
            return {"rows": [[1]]}
        if route not in responses:
            raise client.RegionError
        return responses[route]

    def connect(**options):
        lab.logins.append(options)
        if options["password"] == "wrong":
            raise psycopg.OperationalError("Denied.")
        return Mock()

    lab.rds.describe_db_clusters = lambda DBClusterIdentifier: {"shop": {"DBClusters": [description]}}[
        DBClusterIdentifier
    ]
    lab.rds.generate_db_auth_token = lambda host, port, user: f"token for {user}@{host}:{port}"
    lab.rds.create_db_cluster.return_value = {"DBCluster": {"MasterUserSecret": {"SecretArn": "arn"}}}
    lab.rds.describe_db_engine_versions = lambda Engine, DefaultOnly: {
        "DBEngineVersions": [{"DBParameterGroupFamily": f"{Engine} family"}] * DefaultOnly
    }
    FakeClock(monkeypatch)
    monkeypatch.setattr(client, "call_lab_api", call_lab_api)
    monkeypatch.setattr(cluster_module, "aws_client", {home: lab.rds}.get)
    monkeypatch.setattr(cluster_module, "download_heartbeat", lambda: None)
    monkeypatch.setattr(psycopg, "connect", connect)
    monkeypatch.setattr(pymysql, "connect", connect)
    return lab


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
    del lab.responses["status"]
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


def test_writer_is_deleted_after_its_readers(lab, cluster):
    cluster.delete()
    assert lab.rds.mock_calls == [
        *(call.delete_db_instance(DBInstanceIdentifier=f"shop-{number}") for number in (3, 1, 2)),
        call.delete_db_cluster(DBClusterIdentifier="shop", SkipFinalSnapshot=True),
        call.get_waiter("db_cluster_deleted"),
        call.get_waiter().wait(DBClusterIdentifier="shop"),
    ]


def test_only_a_storage_fault_names_the_cluster_and_a_held_outage_is_released(lab, cluster):
    with pytest.raises(KeyError), cluster.hold_outage(3):
        cluster.inject_fault("storage-node", "a1", "pause")
        raise KeyError
    assert lab.posts == [
        ("fault", {"kind": "downtime", "name": "shop", "action": "hold", "seconds": 3}),
        ("fault", {"kind": "storage-node", "name": "a1", "action": "pause", "cluster": "shop"}),
        ("fault", {"kind": "downtime", "name": "shop", "action": "undo"}),
    ]


def test_admin_statement_goes_to_the_route_of_its_engine(lab, cluster):
    assert cluster.execute_as_admin("shop-1", "SELECT 1") == [[1]]
    assert MySqlCluster(lab.home, "shop", LOGIN).execute_as_admin("shop-2", "SELECT %s", 5) == [[1]]
    assert lab.posts == [
        ("sql", {"instance": "shop-1", "database": "sales", "sql": "SELECT 1", "parameters": None}),
        ("mysql-sql", {"instance": "shop-2", "sql": "SELECT %s", "parameters": [5]}),
    ]


@pytest.mark.parametrize(("password", "sent"), [("secret", "secret"), ("", "token for ann@reader:5499")])
def test_postgresql_connection_verifies_the_endpoint_and_signs_in(lab, password, sent):
    ProgramCluster(lab.home, "shop", Login("ann", password, "sales")).connect("reader", application_name="x")
    assert lab.logins == [
        {
            "host": "reader",
            "hostaddr": "127.0.0.1",
            "port": 5499,
            "user": "ann",
            "password": sent,
            "dbname": "sales",
            "sslmode": "verify-full",
            "sslrootcert": str(lab.home.ca_file),
            "autocommit": True,
            "connect_timeout": 10,
            "application_name": "x",
        }
    ]


def test_mysql_connection_goes_to_the_endpoints_own_address(lab):
    cluster = MySqlCluster(lab.home, "shop", LOGIN)
    cluster.connect(read_timeout=1)
    assert lab.logins == [
        {
            "host": "127.0.0.2",
            "port": 3307,
            "user": "ann",
            "password": "secret",
            "database": "sales",
            "ssl_ca": str(lab.home.ca_file),
            "autocommit": True,
            "connect_timeout": 10,
            "read_timeout": 1,
        }
    ]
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
    assert [options["user"] for options in lab.logins] == ["ann"]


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
    ("sign_in", "login", "params"),
    [
        ("password", Login("app", "random"), {"MasterUsername": "app", "MasterUserPassword": "random"}),
        (
            "secret",
            Login("app", "", secret="arn"),
            {"MasterUsername": "app", "ManageMasterUserPassword": True},
        ),
        (
            "token",
            Login("app", ""),
            {
                "MasterUsername": "owner",
                "MasterUserPassword": "random",
                "EnableIAMDatabaseAuthentication": True,
            },
        ),
    ],
)
def test_new_cluster_is_set_up_for_its_sign_in(lab, monkeypatch, sign_in, login, params):
    monkeypatch.setattr(cluster_module, "secrets", SimpleNamespace(token_hex=lambda _size: "random"))
    tags = [{"Key": "a", "Value": "b"}]
    assert create_cluster(lab.home, "shop", 1, sign_in=sign_in, tags=tags).login == login
    shop = {"DBClusterIdentifier": "shop", "Engine": POSTGRESQL}
    assert lab.rds.mock_calls == [
        call.create_db_cluster(**shop, DatabaseName="postgres", Tags=tags, **params),
        call.create_db_instance(**shop, DBInstanceIdentifier="shop-1", DBInstanceClass="db.r6g.large"),
        call.create_db_instance(**shop, DBInstanceIdentifier="shop-2", DBInstanceClass="db.r6g.large"),
    ]
    grants = [body["instance"] for _, body in lab.posts if "GRANT rds_iam TO app" in body["sql"]]
    assert grants == (["shop-2"] if sign_in == "token" else [])


def test_new_mysql_cluster_gets_a_parameter_group_that_allows_plain_connections(lab):
    cluster = create_cluster(
        lab.home, "shop", 0, engine=MYSQL, database="app", parameters={"sql_mode": "ANSI"}
    )
    group = {"DBClusterParameterGroupName": "shop"}
    assert [each.kwargs for each in lab.rds.modify_db_cluster_parameter_group.mock_calls] == [
        {
            **group,
            "Parameters": [{"ParameterName": key, "ParameterValue": value, "ApplyMethod": "pending-reboot"}],
        }
        for key, value in (("require_secure_transport", "OFF"), ("sql_mode", "ANSI"))
    ]
    created_group = lab.rds.create_db_cluster_parameter_group.call_args.kwargs
    assert created_group.items() > {**group, "DBParameterGroupFamily": "aurora-mysql family"}.items()
    created = lab.rds.create_db_cluster.call_args.kwargs
    assert created.items() > {**group, "Engine": MYSQL, "DatabaseName": "app"}.items()
    assert (type(cluster), cluster.login.database) == (MySqlCluster, "app")
