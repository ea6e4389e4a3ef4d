"""Tests the login that `aurora-lab psql` and `aurora-lab mysql` give their clients."""

import os
from types import SimpleNamespace
from urllib.parse import parse_qs

import pytest

from aurora_lab.cli.region import connect
from aurora_lab.testing import mysql_client
from support import marks
from support.fakes.lab_api import DOMAIN, cluster_status, instance_status
from support.fakes.script import patch_everywhere, patch_imports

pytestmark = marks.isolated_cli

MYSQL_VERSION = "8.0.mysql_aurora.3.10.0"
DSQL = {"id": "abc", "endpoint": "abc.dsql.us-west-2.on.aws", "port": 5499, "master_username": "admin"}


@pytest.fixture(autouse=True)
def started(region, monkeypatch, tmp_path):
    """The arguments and the environment of the client that a command has started."""
    started = SimpleNamespace()

    def execve(program, command, environment):
        assert program == command[0] == str(tmp_path / "psql")
        vars(started).update(arguments=command[1:], environment=environment)

    def run_mysql_client(_home, program, arguments, environment):
        assert program == "mysql"
        vars(started).update(arguments=arguments, environment=environment)
        return 7

    region.status["dsql"] = [DSQL]
    region.clusters = [
        cluster_status("shop", instance_status("shop-1", "writer"), database=None),
        cluster_status("express", internet_gateway=True),
        cluster_status("iam", master_uses_iam=True),
        cluster_status("locked", master_lockout="Reset the password."),
        cluster_status("my", engine_version=MYSQL_VERSION, port=3306, database="sales"),
        cluster_status("bare", engine_version=MYSQL_VERSION, database=None),
    ]
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("MYSQL_PWD", raising=False)
    monkeypatch.setattr(os, "execve", execve)
    patch_imports(monkeypatch, connect, find_psql_folder=lambda: tmp_path)
    patch_everywhere(monkeypatch, mysql_client, run_mysql_client=run_mysql_client)
    return started


@pytest.mark.parametrize(
    ("arguments", "signed_for", "query"),
    [
        ("abc", DSQL["endpoint"], {"Action": ["DbConnectAdmin"]}),
        ("express reader -U ann", f"express.cluster-ro-{DOMAIN}:5432", {"DBUser": ["ann"]}),
        ("iam", f"iam.cluster-{DOMAIN}:5432", {"DBUser": ["teacher"]}),
    ],
)
def test_psql_gets_a_token_where_there_is_no_password(run_cli, started, arguments, signed_for, query):
    result = run_cli("psql", *arguments.split())
    assert result.exit_code == 0, result.output
    address, _, signed = started.environment["PGPASSWORD"].partition("/?")
    assert address == signed_for
    assert parse_qs(signed).items() >= query.items()
    assert "/us-west-2/" in parse_qs(signed)["X-Amz-Credential"][0]


@pytest.mark.parametrize(("options", "database"), [("", "orders"), ("-d other", "other")])
def test_psql_opens_the_initial_database_unless_another_is_named(run_cli, region, started, options, database):
    region.clusters = [cluster_status("shop", instance_status("shop-1", "writer"), database="orders")]
    assert run_cli("psql", "shop", *options.split()).exit_code == 0
    assert started.arguments[-2:] == ["-d", database]


@pytest.mark.parametrize("arguments", ["abc abc", "iam", "locked", "shop"])
def test_other_users_of_psql_are_asked_for_their_password(run_cli, started, arguments):
    assert run_cli("psql", *arguments.split(), "--username=ann").exit_code == 0
    assert started.arguments[4:] == ["-U", "ann", "-d", "postgres"]
    assert "PGPASSWORD" not in started.environment
    assert started.environment["PGHOSTADDR"] == "127.0.0.1"


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("psql my", "my is Aurora MySQL, and psql only works with PostgreSQL. Try: aurora-lab mysql my"),
        ("mysql shop", "shop is not an Aurora MySQL cluster. Try: aurora-lab psql shop"),
        ("psql locked", "Reset the password."),
        ("psql abc reader", "abc is an Aurora DSQL cluster and has one endpoint"),
        ("psql shop other", "no instance or endpoint 'other'. Choose from: writer, reader, shop-1."),
    ],
)
def test_target_that_cannot_be_used_starts_no_client(run_cli, started, arguments, message):
    result = run_cli(*arguments.split())
    assert (result.exit_code, vars(started)) == (1, {})
    assert message in result.stderr


def test_missing_psql_points_to_doctor(run_cli, monkeypatch):
    patch_imports(monkeypatch, connect, find_psql_folder=lambda: None)
    assert "psql was not found" in run_cli("psql", "shop").stderr


@pytest.mark.parametrize(
    ("arguments", "login", "rest"),
    [
        ("my", f"-h my.cluster-{DOMAIN} -P 3306 -u teacher", "-p --database=sales"),
        (
            "my reader -u ann --database=crm -- -e 1",
            f"-h my.cluster-ro-{DOMAIN} -P 3306 -u ann",
            "-p --database=crm -e 1",
        ),
        ("bare --user=ann", f"-h bare.cluster-{DOMAIN} -P 5432 -u ann", "-p"),
    ],
)
def test_mysql_verifies_the_endpoint_and_passes_on_its_exit_code(
    *, run_cli, started, home, arguments, login, rest
):
    assert run_cli("mysql", *arguments.split()).exit_code == 7
    tls = ["--ssl-mode=VERIFY_IDENTITY", f"--ssl-ca={home.ca_file}"]
    assert started.arguments == [*login.split(), *tls, *rest.split()]
    assert started.environment["AURORA_LAB_HOME"] == str(home.folder)


@pytest.mark.parametrize(
    ("options", "variables", "asks"),
    [
        ("[client]\n  password=x", {}, False),
        ("!include other.cnf", {}, False),
        ("# password=x\npassword_history=3", {}, True),
        ("password=x", {"AURORA_LAB_NO_DOTFILES": "1"}, True),
        ("", {"MYSQL_PWD": "x"}, False),
    ],
)
def test_mysql_asks_for_a_password_only_if_it_has_none(
    *, run_cli, started, tmp_path, options, variables, asks
):
    (tmp_path / ".my.cnf").write_text(options)
    run_cli("mysql", "my", env=variables)
    assert ("-p" in started.arguments) is asks
