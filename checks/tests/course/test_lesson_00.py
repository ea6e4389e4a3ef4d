"""Lesson 00: a card says what is so, also of answers that aren't among the known wrong ones."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.region_view import SqlError
from aurora_lab.course.verdicts import run_check

LESSON = load_lesson(find_places().checks_path("00"))
AVAILABLE = {"DBInstanceStatus": "available", "DBInstanceClass": "db.t4g.medium"}


def region(*instances: str, notes: Any = (), elsewhere: Any = None, **about: Any) -> Any:
    cluster = {
        "DBClusterIdentifier": "first",
        "Status": "available",
        "Engine": "aurora-postgresql",
        "MasterUsername": "me",
        "DeletionProtection": False,
        "Endpoint": "first.cluster-abc",
        "DBClusterMembers": [{"DBInstanceIdentifier": name, "IsClusterWriter": True} for name in instances],
        **about,
    }
    return SimpleNamespace(
        cluster=lambda _name: cluster,
        instances=lambda _name: dict.fromkeys(instances, AVAILABLE),
        instance=lambda _name: elsewhere,
        engine_versions=lambda _engine: {"17.4"},
        query=lambda _host, query, _login: (
            [("text",)] if "format_type" in query else [(each,) for each in notes]
        ),
    )


def with_another_password() -> Any:
    def refuse(*_asked: Any) -> None:
        raise SqlError("", 'connection failed: FATAL:  password authentication failed for user "me"')

    return SimpleNamespace(**vars(region("first-1")) | {"ask": refuse})


@pytest.mark.parametrize(
    ("exercise", "there", "evidence"),
    [
        ("00.2", region("first-1"), {}),
        ("00.5", region("first-1"), {"who": [["first-1"]]}),
        ("00.5", region("first"), {"who": ["first"]}),
    ],
    ids=["checked again after 00.3", "a driver's rows", "an instance with the cluster's name"],
)
def test_a_right_answer_passes(exercise: str, there: Any, evidence: dict[str, Any]) -> None:
    assert run_check(LESSON[exercise], there, evidence).passed


@pytest.mark.parametrize(
    ("exercise", "there", "evidence", "says", "never"),
    [
        ("00.1", region(), {"version": {"EngineVersion": "17.4"}}, "a dictionary", "quotes"),
        ("00.1", region(), {"version": ["17.4"]}, "not a list", "all the versions"),
        ("00.1", region(), {"version": {"17.4": "x" * 200}}, "x …", "x."),
        ("00.4", with_another_password(), {}, "--master-user-password first-steps-1", "try again"),
        ("00.3", region(elsewhere=AVAILABLE), {}, "belongs to no cluster", "has no DB instance"),
        ("00.4", region("first-1", notes=[None] * 3), {}, "Rows in `notes`: 3", "empty"),
        ("00.5", region("first-1"), {"who": "first-1.abc.example"}, "what the function returns", "-At"),
        ("00.5", region(), {"who": "first-1"}, "has no DB instance", "answered"),
        ("00.6", region(DeletionProtection=True), {}, "--no-deletion-protection", "snapshot"),
        ("00.6", region("first-1", Status="deleting"), {}, "is being deleted", "Delete the instance"),
    ],
)
def test_a_card_names_the_true_cause(
    exercise: str, there: Any, evidence: dict[str, Any], says: str, never: str
) -> None:
    verdict = run_check(LESSON[exercise], there, evidence)
    card = f"{verdict.seen} {verdict.explanation}"
    assert (verdict.passed, says in card, never in card) == (False, True, False), card
