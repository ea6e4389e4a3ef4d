"""Tests lesson 07's test of `renew`, and its wait for a blocked scale-in."""

from itertools import cycle
from types import SimpleNamespace
from typing import Any

import psycopg
import pytest

from aurora_lab.course.checking.verdicts import run_check
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.scenarios.lesson_07 import AutoScalingScenario
from aurora_lab.course.scenarios.reader_limits import CONNECTIONS_METRIC, ScalingState

pytestmark = pytest.mark.extended

PLACES = find_places()
LESSON = load_lesson(PLACES.checks_path("07"))
READER_ENDPOINT = "rail.cluster-ro-abc"
READERS = ("rail-2", "rail-3", "application-autoscaling-1", "application-autoscaling-2")
BALANCED_REGION: Any = SimpleNamespace(
    cluster=lambda _: {"ReaderEndpoint": READER_ENDPOINT, "Status": "available"},
    instances=lambda _: {name: {} for name in ("rail-1", *READERS)},
    sql=lambda instance, *_: [(2 if instance in READERS else 0,)],
)


class FakeConnection:
    def __init__(self, host: str, instance: str) -> None:
        self.info, self.closed, self._instance = SimpleNamespace(host=host), False, instance

    def close(self) -> None:
        self.closed = True

    def execute(self, _query: str) -> Any:
        return SimpleNamespace(fetchone=lambda: (self._instance,))


@pytest.fixture
def app(monkeypatch: pytest.MonkeyPatch) -> AutoScalingScenario:
    """A scenario with 8 connections on the two oldest readers. New connections reach each reader in turn."""
    instances = cycle(READERS)
    monkeypatch.setattr(psycopg, "connect", lambda host, **_: FakeConnection(host, next(instances)))
    cluster: Any = SimpleNamespace(
        describe=lambda: {"ReaderEndpoint": READER_ENDPOINT}, readers=lambda: READERS, dns_ttl=lambda: 0
    )
    scenario = AutoScalingScenario(cluster)
    scenario.pool += [FakeConnection(READER_ENDPOINT, name) for name in READERS[:2] * 4]
    return scenario


def run_renewal(source: str, app: AutoScalingScenario) -> dict[str, Any]:
    """Run an answer and the cell below it. Return the check's evidence."""
    rail = SimpleNamespace(describe=lambda: {"Endpoint": "rail.cluster-abc"})
    names: dict[str, Any] = {"app": app, "psycopg": psycopg, "READER": READER_ENDPOINT, "rail": rail}
    exec(source, names)
    return {"renewal": app.rebalance(names["renew"]), "max_lifetime": names.get("max_lifetime", 300)}


@pytest.mark.parametrize(
    "body",
    [
        "app.pool.pop(0).close(); app.pool.append(psycopg.connect(host=READER))",
        "app.pool.append(psycopg.connect(host=READER)); app.pool.pop(0).close()",
        "app.pool[0].close(); app.set_connections(8)",
    ],
)
def test_renewing_oldest_connection_reaches_every_reader(app: AutoScalingScenario, body: str) -> None:
    evidence = run_renewal(f"def renew(): {body}", app)
    assert app.count_connections() == dict.fromkeys(READERS, 2)
    assert run_check(LESSON["07.5"], BALANCED_REGION, evidence).passed


@pytest.mark.parametrize("mistake", LESSON["07.5"].wrong)
def test_wrong_renew_fails_even_if_connections_are_balanced(app: AutoScalingScenario, mistake: str) -> None:
    evidence = run_renewal(LESSON["07.5"].wrong[mistake].source, app)
    assert run_check(LESSON["07.5"], BALANCED_REGION, evidence).name == mistake
    assert sum(app.count_connections().values()) == 8


@pytest.mark.parametrize(("evidence", "mistake"), [({"renewal": {}}, "not-tested"), ({}, "no-answer")])
def test_renew_must_have_been_tested(evidence: dict[str, Any], mistake: str) -> None:
    assert run_check(LESSON["07.5"], BALANCED_REGION, evidence).name == mistake


def scaling_state(minimum: int, policies: int = 1) -> ScalingState:
    target = {"MinCapacity": minimum, "MaxCapacity": 6, "SuspendedState": {}}
    policy = {"TargetValue": 2, "PredefinedMetricSpecification": {"PredefinedMetricType": CONNECTIONS_METRIC}}
    return ScalingState(target, [policy] * policies, READERS, {})


@pytest.mark.parametrize(
    ("state", "reason"),
    [
        (scaling_state(3, policies=0), "no scaling policy"),
        (scaling_state(0), "only the readers that it added"),
    ],
)
def test_scale_in_wait_that_cannot_succeed_says_why_without_polling(app, monkeypatch, capsys, state, reason):
    monkeypatch.setattr(app, "_read_scaling_state", lambda _: state)
    monkeypatch.setattr(app, "scaling_activities", lambda **_: pytest.fail("It waited."))
    app.wait_for_blocked_scale_in()
    assert reason in capsys.readouterr().out


def activity(side: str, code: str = "") -> dict[str, Any]:
    cause = (
        f"monitor alarm TargetTracking-cluster:rail-Alarm{side}-1 in state ALARM triggered policy connections"
    )
    return {"Cause": cause} | ({"NotScaledReasons": [{"Code": code}]} if code else {})


@pytest.mark.parametrize(
    "earlier",
    [activity("High", "AlreadyAtDesiredCapacity"), activity("High", "AlreadyAtMaxCapacity"), activity("Low")],
    ids=["already at desired capacity", "already at maximum capacity", "earlier scale-in"],
)
def test_scale_in_wait_ignores_earlier_scaling_activities(
    app: AutoScalingScenario, monkeypatch: pytest.MonkeyPatch, earlier: dict[str, Any]
) -> None:
    responses = [[earlier], [activity("Low", "AlreadyAtMinCapacity"), earlier]]
    monkeypatch.setattr(app, "scaling_activities", lambda **_: responses.pop(0))
    monkeypatch.setattr(app, "_read_scaling_state", lambda _: scaling_state(3))
    app.wait_for_blocked_scale_in()
    assert responses == []


@pytest.mark.parametrize("readers", [5, 6])
@pytest.mark.parametrize(
    ("settings", "mistake"),
    [
        ({}, "no-cooldown"),
        ({"ScaleOutCooldown": 600}, "other-duration"),
        ({"ScaleInCooldown": 36000}, "other-cooldown"),
    ],
)
def test_wrong_cooldown_card_says_whether_sixth_reader_exists(
    settings: dict[str, int], mistake: str, readers: int
) -> None:
    metric = {"PredefinedMetricType": "RDSReaderAverageDatabaseConnections"}
    tracking = {"PredefinedMetricSpecification": metric, **settings}
    region: Any = SimpleNamespace(
        instances=lambda _: {f"rail-{number}": {} for number in range(1, readers + 2)},
        scaling_policies=lambda _: {"connections": {"TargetTrackingScalingPolicyConfiguration": tracking}},
    )
    verdict = run_check(LESSON["07.6"], region, {})
    assert verdict.name == (mistake if readers == 5 else "load-without-cooldown")
    assert ("The sixth reader was added without it" in verdict.explanation) == (readers == 6)
