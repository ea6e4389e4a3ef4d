"""The lab API's routing, tokens, SQL and errors, on fake servers."""

from decimal import Decimal
from types import SimpleNamespace

import pytest
from werkzeug.test import Client

from aurora_lab.common.home import TOKEN_HEADER, derive_fault_key, derive_undo_key
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.lab_api.api import LabApi
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from support.fakes.dataplane import fail_with
from support.fakes.documents import change_document
from support.fakes.planes import FakePlane


def post(region, route, body=None, *, token=None, handler=lambda _body: {}, **options):
    api = LabApi(region, "fake", lambda: "1.0", lambda: None, lab_routes={"savepoints": handler})
    headers = {TOKEN_HEADER: token or region.identity.token}
    response = Client(api).post(f"/_lab/{route}", headers=headers, **options or {"json": body})
    return response.status_code, response.json


@pytest.mark.parametrize(
    ("error", "status", "message"),
    [
        (RuntimeUnavailableError("Start Docker."), 500, "Start Docker."),
        (AwsError("DBClusterNotFoundFault", "No such cluster.", 404), 404, "No such cluster."),
        (KeyError("secret"), 500, "The region had an internal error. See its log."),
    ],
)
def test_only_an_expected_error_is_shown_to_the_client(frozen, error, status, message):
    assert post(frozen, "savepoints", {}, handler=fail_with(error)) == (status, {"error": message})


@pytest.mark.parametrize("data", [b"", b"[]", b"{", pytest.param(b"[" * 100_000, id="nested")])
def test_body_must_be_a_json_object(frozen, data):
    assert post(frozen, "scale", data=data) == (400, {"error": "The body must be a JSON object."})


@pytest.mark.parametrize(
    ("derive", "allowed"),
    [(derive_fault_key, ["fault", "global-lag"]), (derive_undo_key, ["fault", "global-lag", "savepoints"])],
)
def test_derived_key_opens_only_its_routes(frozen, derive, allowed):
    routes = ("fault", "global-lag", "savepoints", "scale", "sql")
    key = derive(frozen.identity.token)
    assert [route for route in routes if post(frozen, route, {}, token=key)[0] != 403] == allowed


def test_request_for_another_region_goes_to_its_api(frozen):
    other = SimpleNamespace(
        name="eu-west-1", home=frozen.home, store=SimpleNamespace(events=lambda: ["there"])
    )
    other.ledger = frozen.ledger
    apis = {"eu-west-1": LabApi(other, "fake", lambda: "1.0", lambda: None)}
    client = Client(LabApi(frozen, "fake", lambda: "1.0", lambda: None, apis.get))
    assert client.get("/_lab/events?region=eu-west-1").json == ["there"]
    error = "The lab has no Region 'mars'. Available Regions: us-west-2."
    assert client.get("/_lab/events?region=mars").json == {"error": error}
    assert client.get("/_lab/capacity?cluster=SHOP").json == {"instances": []}
    assert client.get("/_lab/capacity").json == {"error": "There is no cluster ''."}
    certificate = client.get(f"/_lab/{frozen.home.ca_file.name}")
    assert (certificate.content_type, certificate.text[:27]) == (
        "application/x-pem-file",
        "-----BEGIN CERTIFICATE-----",
    )


@pytest.mark.parametrize("action", ["kill", "freeze", "thaw"])
@pytest.mark.parametrize("standby", [False, True])
def test_fault_without_a_kind_acts_on_the_primary_or_its_standby(frozen, monkeypatch, action, standby):
    private = frozen.store.get(INSTANCE, "solo")["_lab"]
    calls = []

    def find_server(_plane, name):
        actions = ("kill", "freeze", "thaw")
        return SimpleNamespace(**{item: lambda item=item: calls.append((name, item)) for item in actions})

    monkeypatch.setattr(FakePlane, "find_server", find_server)
    response = post(frozen, "fault", {"instance": "SOLO", "action": action, "standby": standby})
    assert response == (200, {"instance": "solo", "action": action})
    assert calls == [(private["standby"]["resource"] if standby else private["server"], action)]
    error = "The action must be one of kill, freeze, thaw."
    assert post(frozen, "fault", {"instance": "solo", "action": "melt"}) == (400, {"error": error})


@pytest.mark.parametrize(
    ("body", "error"),
    [
        ({"instance": "pg", "action": "kill"}, "The server of pg is not running."),
        ({"kind": "instance", "name": "pg", "action": "kill"}, "The server of pg is not running."),
        (
            {"kind": "network", "name": "a1"},
            "Specify a cluster (--cluster, or cluster=... in Python). Available clusters: empty, shop.",
        ),
    ],
)
def test_fault_needs_one_running_target(frozen, monkeypatch, body, error):
    monkeypatch.setattr(FakePlane, "find_server", lambda _plane, _name: None)
    assert post(frozen, "fault", body) == (400, {"error": error})


def test_mysql_statement_runs_on_the_named_instance_and_returns_json_values(frozen, monkeypatch):
    def query_mysql(server, statement, parameters):
        if not statement:
            raise ClusterError("Query was empty")
        return [(server, statement, *parameters, Decimal("1.50"), None)]

    monkeypatch.setattr(frozen.cluster_plane("shop"), "query_mysql", query_mysql, raising=False)
    server = frozen.describe_instance("shop-2")["DbiResourceId"]
    body = {"instance": "shop-2", "sql": "select %s"}
    assert post(frozen, "mysql-sql", body) == (200, {"rows": [[server, "select %s", "1.50", None]]})
    assert post(frozen, "mysql-sql", body | {"parameters": [7]})[1]["rows"][0][2] == 7
    assert post(frozen, "mysql-sql", {"instance": "shop-2"}) == (400, {"error": "Query was empty"})


def test_statement_on_a_paused_instance_says_how_to_resume_it(frozen, monkeypatch):
    connect = fail_with(NotReachableError("It does not answer."))
    monkeypatch.setattr(frozen.cluster_plane("shop"), "connect", connect, raising=False)
    assert post(frozen, "sql", {"instance": "shop-1"}) == (400, {"error": "It does not answer."})
    change_document(frozen, INSTANCE, "shop-1", _lab={"pause": {"state": "paused", "at": 0.0}})
    error = "shop-1 is paused: connect to its endpoint to resume it."
    assert post(frozen, "sql", {"instance": "shop-1"}) == (400, {"error": error})
