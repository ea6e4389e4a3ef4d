"""Exercises: loading a lesson's checks, verdicts, evidence."""

from __future__ import annotations

from pathlib import Path

import pytest

from aurora_lab.course import verdicts as verdict_module
from aurora_lab.course.exercises import (
    Exercise,
    Mistake,
    Passed,
    Wrong,
    exercise,
    load_lesson,
    need,
    need_lines,
)
from aurora_lab.course.places import CourseError
from aurora_lab.course.region_view import RegionGoneError, SqlError
from aurora_lab.course.verdicts import CHECK_CRASHED, REGION_GONE, run_check
from support.fakes.clock import FakeClock

CHECKS = """
from aurora_lab.course.exercises import Mistake, Passed, exercise
from .helper import WORD

@exercise("99.10", "Ten", hints=["a", "b", "c"], wrong={})
def ten(region, evidence):
    return Passed(WORD)

@exercise("99.2", "Two", hints=["a", "b", "c"], wrong={})
def two(region, evidence):
    raise Mistake("none", "nothing", "something")
"""


def made(check: object) -> Exercise:
    wrong = {"known": Wrong("x = 1", "This is why.")}
    return exercise("99.1", "One", hints=["a", "b", "c"], wrong=wrong)(check)  # type: ignore[arg-type]


def test_a_lesson_is_loaded_in_the_order_of_its_numbers(tmp_path: Path) -> None:
    (tmp_path / "lesson_99.py").write_text(CHECKS)
    (tmp_path / "helper.py").write_text("WORD = 'from beside'")
    lesson = load_lesson(tmp_path / "lesson_99.py")
    assert list(lesson.exercises) == ["99.2", "99.10"]
    assert run_check(lesson["99.10"], None, {}).seen == "from beside"
    with pytest.raises(CourseError, match=r"no exercise '99\.3'.*99\.2, 99\.10"):
        lesson["99.3"]


def test_a_lesson_in_a_folder_has_a_file_for_each_exercise(tmp_path: Path) -> None:
    """They use what they share, also after it has changed; functions of two files may have the same name."""
    one = "from aurora_lab.course.exercises import Passed, exercise\nfrom ..looks import ALL\nfrom .looks import SOME\n"
    one += "@exercise('99.{}', 'One', hints=[], wrong={{}})\ndef check(region, evidence): return Passed(ALL + SOME)\n"
    folder = tmp_path / "lesson_99"
    folder.mkdir()
    (tmp_path / "looks.py").write_text("ALL = 'all, '")
    for number in (1, 10, 2):
        (folder / f"e{number:02}_one.py").write_text(one.format(number))
    for some in ("some", "more"):
        (folder / "looks.py").write_text(f"SOME, BEGIN, CELL_SECONDS = {some!r}, 'x = 1', 120")
        lesson = load_lesson(folder)
        assert list(lesson.exercises) == ["99.1", "99.2", "99.10"]
        assert run_check(lesson["99.10"], None, {}).seen == f"all, {some}"
        assert (lesson.setup_cell, lesson.cell_seconds) == ("x = 1", 120)


def test_two_folders_with_the_same_names_do_not_mix(tmp_path: Path) -> None:
    for word in ("one", "two"):
        (tmp_path / word).mkdir()
        (tmp_path / word / "lesson_99.py").write_text(CHECKS)
        (tmp_path / word / "helper.py").write_text(f"WORD = {word!r}")
    seen = [
        run_check(load_lesson(tmp_path / word / "lesson_99.py")["99.10"], None, {}).seen
        for word in ("one", "two")
    ]
    assert seen == ["one", "two"]


@pytest.mark.parametrize(
    ("text", "why"),
    [("x = (", "SyntaxError"), ("import no_such_module_at_all", "ModuleNotFound"), ("x = 1", "no exercise")],
)
def test_checks_that_cannot_be_loaded_are_named(tmp_path: Path, text: str, why: str) -> None:
    (tmp_path / "lesson_99.py").write_text(text)
    with pytest.raises(CourseError, match=why):
        load_lesson(tmp_path / "lesson_99.py")


def test_a_known_mistake_has_its_explanation_and_another_its_own() -> None:
    def known(_region: object, _evidence: object) -> Passed:
        raise Mistake("known", "seen", "expected", "not this one")

    def other(_region: object, _evidence: object) -> Passed:
        raise Mistake("other", "seen", "expected", "its own words")

    assert run_check(made(known), None, {}).explanation == "This is why."
    assert run_check(made(other), None, {}).explanation == "its own words"


def test_a_mistake_names_the_security_group_that_may_be_behind_it() -> None:
    class Region:
        def security_group_problems(self) -> list[str]:
            return ["No inbound rule lets your programs in."]

    def known(_region: object, _evidence: object) -> Passed:
        raise Mistake("known", "seen", "expected")

    found = run_check(made(known), Region(), {}).explanation
    assert found == "This is why. No inbound rule lets your programs in."


@pytest.mark.parametrize(
    ("error", "name"),
    [
        (RegionGoneError("No region runs."), REGION_GONE),
        (SqlError("57P03", "starting up"), "database-refused"),
        (KeyError("Status"), CHECK_CRASHED),
    ],
)
def test_whatever_goes_wrong_is_a_verdict(error: Exception, name: str) -> None:
    def check(_region: object, _evidence: object) -> Passed:
        raise error

    verdict = run_check(made(check), None, {})
    assert (verdict.passed, verdict.name) == (False, name)
    assert "Traceback" not in f"{verdict.seen}{verdict.explanation}"


@pytest.mark.parametrize(("changes", "looks"), [([["shop"], ["shop"], []], 3), ([[]], 1)])
def test_a_change_that_is_under_way_is_waited_for(changes: list[list[str]], looks: int) -> None:
    class Region:
        def resources_in_transition(self) -> list[str]:
            return changes.pop(0)

        def problems(self) -> list[str]:
            return []

    looked = []

    def check(_region: object, _evidence: object) -> Passed:
        looked.append(1)
        raise Mistake("not-available", "It is failing over.", "It is available.")

    assert run_check(made(check), Region(), {}).name == "not-available"
    assert (len(looked), changes) == (looks, [])


def test_a_busy_machine_does_not_decide_about_an_answer(monkeypatch: pytest.MonkeyPatch) -> None:
    """What gets on is waited for, however long it takes; what doesn't is not."""
    clock = FakeClock(monkeypatch, verdict_module)

    class Region:
        gets_on = True

        def resources_in_transition(self) -> list[str]:
            return [f"node-{clock.now // 15 if self.gets_on else 0}"]

        def problems(self) -> list[str]:
            return []

    def check(_region: object, _evidence: object) -> Passed:
        if clock.now < 300:
            raise Mistake("not-available", "It is upgrading.", "It is available.")
        return Passed("all")

    region = Region()
    assert run_check(made(check), region, {}).passed
    clock.now, region.gets_on = 0.0, False
    assert not run_check(made(check), region, {}).passed
    assert clock.now == verdict_module.TRANSITION_TIMEOUT_SECONDS


def test_evidence_that_is_missing_is_a_mistake_of_its_own() -> None:
    with pytest.raises(Mistake, match="no-answer"):
        need({}, "names")
    with pytest.raises(Mistake, match="no-answer"):
        need({"names": None}, "names")


def test_lines_come_from_a_string_or_a_list() -> None:
    assert need_lines({"names": "a\n\n b \n"}, "names") == ["a", "b"]
    assert need_lines({"names": ["a", "", "b"]}, "names") == ["a", "b"]
    for value in (3, {"a": 1}, ["a", 3]):
        with pytest.raises(Mistake, match="not-text"):
            need_lines({"names": value}, "names")
