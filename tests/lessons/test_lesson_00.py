"""Tests lesson 00's checks with answers other than its solutions and known wrong answers."""

from datetime import UTC, datetime
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.checking.verdicts import run_check
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import find_places

pytestmark = pytest.mark.extended

LESSON = load_lesson(find_places().checks_path("00"))
AVAILABLE = {"DBInstanceStatus": "available", "DBInstanceClass": "db.t4g.medium"}


def fake_region(
    *instances: str, notes: Any = (), standalone_instance: Any = None, is_queried: bool = False, **fields: Any
) -> Any:
    cluster = {
        "DBClusterIdentifier": "first",
        "Status": "available",
        "Engine": "aurora-postgresql",
        "MasterUsername": "me",
        "DeletionProtection": False,
        "Endpoint": "first.cluster-abc",
        "ReaderEndpoint": "first.cluster-ro-abc",
        "ClusterCreateTime": datetime(2026, 1, 1, tzinfo=UTC),
        "DBClusterMembers": [{"DBInstanceIdentifier": name, "IsClusterWriter": True} for name in instances],
        **fields,
    }
    connection = SimpleNamespace(at=cluster["ClusterCreateTime"], instance="first-1")
    return SimpleNamespace(
        cluster=lambda _name: cluster,
        instances=lambda _name: dict.fromkeys(instances, AVAILABLE),
        instance=lambda _name: standalone_instance,
        has_master_password=lambda _name, password: password == "first-steps-1",
        connections=lambda _host: [connection] * is_queried,
        engine_versions=lambda _engine: {"17.4"},
        query=lambda _host, query, _login: (
            [("text",)] if "format_type" in query else [(each,) for each in notes]
        ),
    )


def region_with_wrong_password() -> Any:
    return SimpleNamespace(**vars(fake_region("first-1")) | {"has_master_password": lambda *_: False})


@pytest.mark.parametrize(
    ("exercise", "view", "evidence"),
    [
        ("00.2", fake_region("first-1"), {}),
        ("00.5", fake_region("first-1", is_queried=True), {"who": [["first-1"]]}),
        ("00.5", fake_region("first", is_queried=True), {"who": ["first"]}),
    ],
    ids=["checked again after 00.3", "a driver's rows", "an instance with the cluster's name"],
)
def test_alternative_correct_answers_pass(exercise: str, view: Any, evidence: dict[str, Any]) -> None:
    assert run_check(LESSON[exercise], view, evidence).passed


@pytest.mark.parametrize(
    ("exercise", "view", "evidence", "expected", "unexpected"),
    [
        ("00.1", fake_region(), {"version": {"EngineVersion": "17.4"}}, "a dictionary", "quotes"),
        ("00.1", fake_region(), {"version": ["17.4"]}, "not a list", "all the versions"),
        ("00.1", fake_region(), {"version": {"17.4": "x" * 200}}, "x …", "x."),
        ("00.2", region_with_wrong_password(), {}, 'MasterUserPassword="first-steps-1"', "delete"),
        ("00.4", region_with_wrong_password(), {}, 'MasterUserPassword="first-steps-1"', "try again"),
        (
            "00.5",
            fake_region("first-1"),
            {"who": "first-1"},
            "no connection",
            "ran on",
        ),
        ("00.5", fake_region("first-1"), {"who": [[1]]}, "what the function returns", "string"),
        (
            "00.3",
            fake_region(standalone_instance=AVAILABLE),
            {},
            "belongs to no cluster",
            "has no DB instance",
        ),
        ("00.3", fake_region(), {}, 'DBInstanceClass="db.t4g.medium"', "quotes"),
        ("00.2", fake_region(Engine="aurora-mysql"), {}, "Change the engine", "delete"),
        ("00.4", fake_region("first-1", notes=[None] * 3), {}, "Rows in `notes`: 3", "empty"),
        ("00.5", fake_region("first-1"), {"who": "first-1.abc.example"}, "what the function returns", "-At"),
        ("00.5", fake_region(), {"who": "first-1"}, "has no DB instance", "answered"),
        ("00.6", fake_region(), {}, "the cluster's name, `first`, not the instance's", "Add the"),
        ("00.6", fake_region("first-1"), {}, "the instance's name, `first-1`, not the cluster's", "Add the"),
        ("00.6", fake_region(DeletionProtection=True), {}, "DeletionProtection=False", "snapshot"),
        ("00.6", fake_region("first-1", Status="deleting"), {}, "is being deleted", "Delete the instance"),
    ],
)
def test_failure_card_names_actual_cause_and_omits_misleading_advice(
    exercise: str, view: Any, evidence: dict[str, Any], expected: str, unexpected: str
) -> None:
    verdict = run_check(LESSON[exercise], view, evidence)
    card = f"{verdict.seen} {verdict.explanation}"
    assert (verdict.passed, expected in card, unexpected in card) == (False, True, False), card
