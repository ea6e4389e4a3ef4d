"""Tests what a check's view of the region asks for and returns, on canned responses."""

import io
import json
import urllib.error
from types import SimpleNamespace
from urllib.parse import urlsplit

import psycopg
import pymysql
import pytest

from aurora_lab.common.home import TOKEN_HEADER, Home, RegionInfo
from aurora_lab.course import region_view
from aurora_lab.course.region_view import Login, RegionGoneError, RegionView, SqlError
from support.fakes.aws import FakeAws, aws_error
from support.fakes.script import patch_everywhere, patch_imports

INFO = RegionInfo(1, 0, "127.0.0.1", 5499, "the-token", "us-west-2", "fake")
LOGIN = Login("ann", "secret", "orders")
DOMAIN = "cabcdefghijk.us-west-2.rds.amazonaws.com"


@pytest.fixture
def aws(monkeypatch: pytest.MonkeyPatch) -> FakeAws:
    canned = FakeAws()
    patch_imports(
        monkeypatch,
        region_view,
        create_region_client=lambda info, service, *_, **__: canned.client(service, info.region),
    )
    return canned


@pytest.fixture
def lab_api(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """Answers each request with `response`, and keeps its route and body."""
    api = SimpleNamespace(response={}, requests=[])

    def respond(request, timeout):
        assert (request.get_header(TOKEN_HEADER.capitalize()), timeout > 0) == ("the-token", True)
        url = urlsplit(request.full_url)
        api.requests.append((f"{url.path}?{url.query}", request.data and json.loads(request.data)))
        if isinstance(api.response, Exception):
            raise api.response
        return io.StringIO(json.dumps(api.response))

    monkeypatch.setattr(region_view.LOOPBACK, "open", respond)
    return api


@pytest.fixture
def view(tmp_path) -> RegionView:
    return RegionView(INFO, tmp_path / "ca.pem")


def test_home_without_a_region_has_no_view(tmp_path) -> None:
    with pytest.raises(RegionGoneError, match="No region is running"):
        RegionView.from_home(Home(tmp_path))


def test_renamed_cluster_is_found_by_its_event(view, aws) -> None:
    aws.listings["describe_db_clusters"] = [{"DBClusterIdentifier": name} for name in ("other", "store")]
    event = {
        "SourceType": "db-cluster",
        "SourceIdentifier": "store",
        "Message": "Renamed cluster from shop to store.",
    }
    aws.listings["describe_events"] = [event]
    assert (view.find_renamed_cluster("shop"), view.find_renamed_cluster("library")) == ("store", None)


def test_resources_in_transition(view, aws) -> None:
    statuses = ("available", "failing-over", "creating", "stopped")
    aws.listings["describe_db_clusters"] = [
        {"DBClusterIdentifier": name, "Status": name} for name in statuses
    ]
    aws.listings["describe_db_instances"] = [
        {"DBInstanceIdentifier": "shop-1", "DBInstanceStatus": "rebooting"}
    ]
    assert view.resources_in_transition() == ["failing-over", "creating", "shop-1"]


def test_logs_are_the_newest_of_one_instance(view, aws) -> None:
    aws.listings["describe_db_log_files"] = [
        {"DBInstanceIdentifier": instance, "LogFileName": str(at), "LastWritten": at}
        for instance, at in (("a", 2), ("a", 3), ("a", 1), ("b", 4))
    ]
    aws.listings["describe_db_instances"] = [{"DBInstanceIdentifier": "a"}]
    aws.answers["download_db_log_file_portion"] = lambda **params: {"LogFileData": " ".join(params.values())}
    assert view.logs("a", 2) == ["a 3", "a 2"]


def test_only_manual_snapshots_and_changed_parameters_are_listed(view, aws) -> None:
    aws.listings["describe_db_cluster_snapshots"] = [
        {"DBClusterSnapshotIdentifier": kind, "SnapshotType": kind} for kind in ("manual", "automated")
    ]
    aws.listings["describe_db_cluster_parameters"] = [
        {"ParameterName": "jit", "Source": "user", "ParameterValue": "on"},
        {"ParameterName": "blank", "Source": "user"},
        {"ParameterName": "ssl", "Source": "system"},
    ]
    assert (list(view.snapshots()), view.parameters("mine")) == (["manual"], {"jit": "on", "blank": ""})


@pytest.mark.parametrize(
    "code",
    [
        "DBClusterNotFoundFault",
        "DBInstanceNotFound",
        "DBClusterEndpointNotFoundFault",
        "GlobalClusterNotFound",
        "DBParameterGroupNotFound",
        "InvalidParameterValue",
    ],
)
def test_missing_resource_is_none(view, aws, code: str) -> None:
    aws.answers["describe_db_clusters"] = aws_error(code)
    aws.answers["describe_db_cluster_parameters"] = aws_error(code)
    assert (view.cluster("shop"), view.parameters("mine")) == (None, None)


def test_any_other_refusal_means_that_the_region_is_gone(view, aws) -> None:
    aws.answers["describe_db_clusters"] = aws_error("ServiceUnavailable", "down")
    with pytest.raises(RegionGoneError, match=r"refused .*down"):
        view.cluster("shop")


def test_lab_api_is_asked_about_the_views_region(view, lab_api) -> None:
    lab_api.response = {"rows": [[1]]}
    assert view.in_region("eu-west-1").sql("a", "select %s", 1) == [(1,)]
    ((path, body),) = lab_api.requests
    assert (path, body["instance"], body["parameters"]) == ("/_lab/sql?region=eu-west-1", "a", [1])


def test_lost_quorum_is_a_problem_unless_it_is_ignored(view, lab_api) -> None:
    lab_api.response = {"problems": ["no quorum", "no writer"], "besides_quorum": ["no writer"]}
    assert (view.problems(), view.problems(ignore_lost_quorum=True)) == (
        ["no quorum", "no writer"],
        ["no writer"],
    )


@pytest.mark.parametrize(
    ("body", "sqlstate", "message"),
    [
        (b'{"error": "42P01 no table"}', "42P01", "42P01 no table"),
        (b'{"error": "ERRORS, but no code"}', "", "ERRORS, but no code"),
        (b"[]", "", "HTTP Error 400: Bad"),
        (b"<html>", "", "HTTP Error 400: Bad"),
    ],
)
def test_refused_query_keeps_its_sqlstate(view, lab_api, body: bytes, sqlstate: str, message: str) -> None:
    lab_api.response = urllib.error.HTTPError("", 400, "Bad", None, io.BytesIO(body))
    with pytest.raises(SqlError) as caught:
        view.sql("a", "select")
    assert (caught.value.sqlstate, str(caught.value)) == (sqlstate, message)


@pytest.mark.parametrize(
    ("host", "port"),
    [
        (f"shop.cluster-{DOMAIN}", 6000),
        (f"reports.cluster-custom-{DOMAIN}", 6000),
        (f"pg.{DOMAIN}", 7000),
        (f"creating.{DOMAIN}", 5499),
        (f"gone.cluster-{DOMAIN}", 5499),
        (f"gone.cluster-custom-{DOMAIN}", 5499),
        (f"shop.cluster-{DOMAIN.replace('us-west-2', 'eu-west-1')}", 5499),
        ("no-endpoint", 5499),
    ],
)
def test_client_query_verifies_tls_on_the_endpoints_port(
    view, aws, monkeypatch, host: str, port: int
) -> None:
    aws.listings["describe_db_clusters"] = [
        {"DBClusterIdentifier": name, "Port": number} for name, number in (("other", 1), ("shop", 6000))
    ]
    aws.listings["describe_db_instances"] = [
        {"DBInstanceIdentifier": "creating"},
        {"DBInstanceIdentifier": "pg", "Endpoint": {"Port": 7000}},
    ]
    custom = {"DBClusterIdentifier": "shop", "Endpoint": f"reports.cluster-custom-{DOMAIN}"}
    aws.listings["describe_db_cluster_endpoints"] = [custom]
    options = {}

    def connect(**given):
        options.update(given)
        raise psycopg.errors.InvalidPassword("\nwrong password\nsecond line")

    patch_everywhere(monkeypatch, psycopg, connect=connect)
    with pytest.raises(SqlError, match=r"^wrong password$") as caught:
        view.query(host, "select", LOGIN)
    assert caught.value.sqlstate == "28P01"
    assert (options["host"], options["hostaddr"], options["port"]) == (host, "127.0.0.1", port)
    assert (options["sslmode"], options["sslrootcert"].endswith("ca.pem")) == ("verify-full", True)


def test_only_a_wrong_password_counts_as_a_refused_mysql_login(view, lab_api, monkeypatch) -> None:
    lab_api.response = {"doors": {"school": ["127.0.0.1", 3399]}}
    errors = [pymysql.OperationalError(1045, "denied"), pymysql.OperationalError(2003, "no answer")]

    def connect(**_):
        raise errors.pop(0)

    patch_everywhere(monkeypatch, pymysql, connect=connect)
    assert view.can_log_in_to_mysql("school", LOGIN) is False
    with pytest.raises(SqlError, match=r"^no answer$") as caught:
        view.can_log_in_to_mysql("school", LOGIN)
    assert caught.value.sqlstate == ""
