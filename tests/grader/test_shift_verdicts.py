"""Tests the verdicts on a submitted shift, with a fake shop, kernel and region."""

import os
from contextlib import contextmanager
from dataclasses import replace
from types import SimpleNamespace

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.shift import collateral_damage, submission
from aurora_lab.course.shift.planning import plan_shift
from aurora_lab.grader import shift
from aurora_lab.testing.cluster import Login
from support.fakes.script import patch_everywhere, patch_imports
from support.grader.scripted_grading import ScriptedGrading

SEED = 7
PLANNED = plan_shift(SEED)
DIAGNOSES = [f"# {call.program} {call.incident.cause}\n" for call in PLANNED]
FIX = "shop.selling = True"
CULPRIT, INCIDENT = PLANNED[0].program, PLANNED[0].incident
EXPLANATION = f"Here, {INCIDENT.root_cause.format(CULPRIT)} (lesson {INCIDENT.lesson})."
OTHER_PROGRAM = "till" if CULPRIT != "till" else "refunds"
OTHER_CAUSE = "lock" if INCIDENT.cause != "lock" else "reader"
NAME_THE_CAUSE = "The program and the cause in the cell's first line, such as `# refunds lock`."


class FakeShop:
    """Sells until an incident starts. Cells see it as `shop`."""

    def __init__(self, events: list[str]) -> None:
        self.events = events
        self.selling = False
        self.outage = ""
        self.instances = {"writer": "large", "reader": "large"}
        self.stays_broken = False

    def open(self) -> None:
        self.events.append(f"open {os.environ['PGDATABASE']} with {os.environ['PGPASSWORD']}")
        self.selling = True

    def close(self) -> None:
        self.events.append("close")

    def restore_cluster(self) -> None:
        self.instances = {"writer": "large", "reader": "large"}

    def instance_classes(self) -> dict[str, str]:
        return dict(self.instances)

    def outage_reason(self) -> str:
        return self.outage

    def is_selling(self) -> bool:
        return self.selling


@contextmanager
def inject(shop: FakeShop, program: str):
    shop.events.append(f"break {program}")
    shop.selling = False
    yield
    if shop.outage:
        raise OSError("the database is gone")
    shop.events.append(f"repair {program}")
    shop.selling = not shop.stays_broken


def find_damage(baseline, shop, culprit, instances) -> list[str]:
    assert shop.instances == baseline
    return [f"{name} was deleted to stop {culprit}" for name in baseline if name not in instances]


@pytest.fixture
def events() -> list[str]:
    return []


@pytest.fixture
def grading(request, monkeypatch, tmp_path, events) -> ScriptedGrading:
    grading = ScriptedGrading(request, monkeypatch, tmp_path)
    cluster = SimpleNamespace(endpoint="shop.test", login=Login("owner", "secret", "pizzeria"))

    def create_shop(*arguments) -> FakeShop:
        assert arguments == (cluster, SEED)
        shop = FakeShop(events)
        monkeypatch.setattr("builtins.shop", shop, raising=False)
        return shop

    def plan(*arguments):
        return [
            replace(call, incident=replace(call.incident, inject=inject)) for call in plan_shift(*arguments)
        ]

    grading.clock.install(monkeypatch, shift)
    patch_imports(monkeypatch, shift, recreate_cluster=lambda home: home.view and cluster, Shop=create_shop)
    patch_imports(monkeypatch, shift, plan_shift=plan)
    patch_everywhere(monkeypatch, collateral_damage, capture_baseline=FakeShop.instance_classes)
    patch_everywhere(monkeypatch, collateral_damage, find_collateral_damage=find_damage)
    monkeypatch.setattr(submission, "SETUP_TEMPLATE", "login = dict({login})")
    return grading


def grade(grading: ScriptedGrading, *answers: str) -> list[dict]:
    notebook = submission.build_submission_notebook(SEED)
    cells = {cell.id: cell for cell in notebook.cells}
    cells["tools"].source = "die()"
    for number, answer in enumerate(answers, 1):
        cells[f"answer-99-{number}"].source = answer
    grading.path.write_text(notebooks.dumps(notebook), encoding="utf-8")
    return grading.run(shift.ShiftCollector, grade_until=f"99.{len(answers)}")


@pytest.mark.parametrize(
    ("answer", "name", "seen", "expected", "explanation"),
    [
        (DIAGNOSES[0] + FIX, "", "All programs sell again after 0 s, and none was harmed.", "", ""),
        (
            DIAGNOSES[0],
            "not-fixed",
            "After 60 seconds, some programs still can't sell.",
            "All programs sell again.",
            EXPLANATION,
        ),
        (
            f"{DIAGNOSES[0]}{FIX}; shop.instances.clear()",
            "harmed",
            f"writer was deleted to stop {CULPRIT}; reader was deleted to stop {CULPRIT}",
            "The fix harms no other program.",
            EXPLANATION,
        ),
        (FIX, "other-cause", "No cause is named.", NAME_THE_CAUSE, EXPLANATION),
        (
            f"# {OTHER_PROGRAM} {INCIDENT.cause}\n{FIX}",
            "other-cause",
            f"Your diagnosis: {OTHER_PROGRAM}, {INCIDENT.cause}.",
            NAME_THE_CAUSE,
            EXPLANATION,
        ),
        (
            f"# {CULPRIT} {OTHER_CAUSE}\n{FIX}",
            "other-cause",
            f"Your diagnosis: {CULPRIT}, {OTHER_CAUSE}.",
            NAME_THE_CAUSE,
            EXPLANATION,
        ),
        (
            "shop.outage = 'it is gone'",
            "closed",
            "No program can sell: it is gone.",
            "All programs sell again.",
            "",
        ),
        ("  # no idea\n\n# at all", "no-answer", "Not answered.", "", ""),
    ],
    ids=["fixed", "not fixed", "harm", "no cause", "other program", "other cause", "closed", "comments"],
)
def test_point_needs_the_fix_the_cause_and_no_harm(grading, *, answer, name, seen, expected, explanation):
    (result,) = grade(grading, answer)
    wanted = {"lesson": "99", "exercise": "99.1", "item": f"99.1 {INCIDENT.phone_call}", "passed": not name}
    wanted |= {"name": name, "seen": seen, "expected": expected, "explanation": explanation, "cells": []}
    wanted |= {"points": int(not name), "of": 1, "answered": name != "no-answer", "error": ""}
    assert {field: result[field] for field in wanted} == wanted


def test_each_answered_incident_starts_in_the_same_shop_with_the_graders_own_login(grading, events):
    results = grade(grading, DIAGNOSES[0], "", DIAGNOSES[2] + FIX)
    assert [result["name"] for result in results] == ["not-fixed", "no-answer", ""]
    assert events == [
        "open pizza with secret",
        *(f"{verb} {PLANNED[index].program}" for index in (0, 2) for verb in ("break", "repair")),
        "close",
    ]
    login = 'login = dict(PGHOST="shop.test", PGUSER="owner", PGPASSWORD="secret", PGDATABASE="pizzeria")'
    assert [cell for cell in grading.cells if not cell.startswith("# Does")] == [
        login,
        DIAGNOSES[0],
        DIAGNOSES[2] + FIX,
    ]
    assert (grading.timeouts[DIAGNOSES[0]], len(grading.scales)) == (60, 1)


def test_unanswered_shift_opens_no_shop_and_runs_no_cell(grading, events):
    assert [result["answered"] for result in grade(grading, "", "")] == [False, False]
    assert (events, grading.cells) == ([], [])


@pytest.mark.parametrize("damage", ["shop.outage = 'it is gone'", "shop.stays_broken = True"])
def test_shop_beyond_repair_is_replaced_for_the_next_incident(grading, events, damage):
    results = grade(grading, damage, DIAGNOSES[1] + FIX)
    assert [result["points"] for result in results] == [0, 1]
    assert (events.count("close"), len(grading.scales)) == (2, 2)


def test_recovery_time_leaves_out_the_time_that_the_measurement_takes(grading, monkeypatch):
    monkeypatch.setattr("builtins.pass_time", grading.clock.sleep, raising=False)
    (result,) = grade(grading, f"{DIAGNOSES[0]}pass_time(30); {FIX}")
    assert result["seen"] == "All programs sell again after 25 s, and none was harmed."


def test_short_burst_of_sales_is_no_fix(grading):
    answer = "import itertools\nshop.is_selling = itertools.cycle([True] * 6 + [False]).__next__"
    assert grade(grading, DIAGNOSES[0] + answer)[0]["name"] == "not-fixed"


@pytest.mark.parametrize(("metadata", "edition"), [({}, 1), ({"night_edition": 2}, 2)])
def test_shift_is_graded_with_the_incidents_of_its_edition(grading, metadata, edition):
    seed = next(seed for seed in range(100) if plan_shift(seed, 1) != plan_shift(seed, 2))
    notebook = submission.build_submission_notebook(seed)
    notebook.metadata["aurora_lab"] = {"night": seed, **metadata}
    grading.path.write_text(notebooks.dumps(notebook), encoding="utf-8")
    assert [result["item"][5:] for result in grading.run(shift.ShiftCollector)] == [
        call.incident.phone_call for call in plan_shift(seed, edition)
    ]
