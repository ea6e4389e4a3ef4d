"""Tests how a lesson's checks are loaded, how they become verdicts, and how they read evidence."""

from pathlib import Path

import pytest

from aurora_lab.course.checking import verdicts as verdict_module
from aurora_lab.course.checking.verdicts import CHECK_CRASHED, REGION_GONE, run_check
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


def make_exercise(check: object) -> Exercise:
    wrong = {"known": Wrong("x = 1", "This is why.")}
    return exercise("99.1", "One", hints=["a", "b", "c"], wrong=wrong)(check)  # type: ignore[arg-type]


def test_load_lesson_sorts_exercises_numerically(tmp_path: Path) -> None:
    (tmp_path / "lesson_99.py").write_text(CHECKS)
    (tmp_path / "helper.py").write_text("WORD = 'from beside'")
    lesson = load_lesson(tmp_path / "lesson_99.py")
    assert list(lesson.exercises) == ["99.2", "99.10"]
    assert run_check(lesson["99.10"], None, {}).seen == "from beside"
    with pytest.raises(CourseError, match=r"no exercise '99\.3'.*99\.2, 99\.10"):
        lesson["99.3"]


def test_load_lesson_reads_folder_of_exercises_and_reloads_shared_module(tmp_path: Path) -> None:
    """The check functions of different files may have the same name."""
    template = (
        "from aurora_lab.course.exercises import Passed, exercise\n"
        "from ..common import ALL\n"
        "from .common import SOME\n"
        "@exercise('99.{}', 'One', hints=[], wrong={{}})\n"
        "def check(region, evidence): return Passed(ALL + SOME)\n"
    )
    folder = tmp_path / "lesson_99"
    folder.mkdir()
    (tmp_path / "common.py").write_text("ALL = 'all, '")
    for number in (1, 10, 2):
        (folder / f"e{number:02}_one.py").write_text(template.format(number))
    for value in ("some", "more"):
        (folder / "common.py").write_text(f"SOME, BEGIN, CELL_SECONDS = {value!r}, 'x = 1', 120")
        lesson = load_lesson(folder)
        assert list(lesson.exercises) == ["99.1", "99.2", "99.10"]
        assert run_check(lesson["99.10"], None, {}).seen == f"all, {value}"
        assert (lesson.setup_cell, lesson.cell_seconds) == ("x = 1", 120)


def test_lessons_with_same_module_names_in_different_folders_stay_separate(tmp_path: Path) -> None:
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
    ("text", "message"),
    [("x = (", "SyntaxError"), ("import no_such_module_at_all", "ModuleNotFound"), ("x = 1", "no exercise")],
)
def test_load_lesson_raises_course_error_for_broken_or_empty_checks(
    tmp_path: Path, text: str, message: str
) -> None:
    (tmp_path / "lesson_99.py").write_text(text)
    with pytest.raises(CourseError, match=message):
        load_lesson(tmp_path / "lesson_99.py")


def test_known_mistake_uses_catalog_explanation_and_unknown_one_its_own() -> None:
    def known(_region: object, _evidence: object) -> Passed:
        raise Mistake("known", "seen", "expected", "not this one")

    def other(_region: object, _evidence: object) -> Passed:
        raise Mistake("other", "seen", "expected", "its own words")

    assert run_check(make_exercise(known), None, {}).explanation == "This is why."
    assert run_check(make_exercise(other), None, {}).explanation == "its own words"


@pytest.mark.extended
def test_explanation_of_mistake_includes_security_group_problems() -> None:
    class Region:
        def security_group_problems(self) -> list[str]:
            return ["No inbound rule lets your programs in."]

    def known(_region: object, _evidence: object) -> Passed:
        raise Mistake("known", "seen", "expected")

    explanation = run_check(make_exercise(known), Region(), {}).explanation
    assert explanation == "This is why. No inbound rule lets your programs in."

    def timed_out(_region: object, _evidence: object) -> Passed:
        raise SqlError("", "connection timeout expired")

    explanation = run_check(make_exercise(timed_out), Region(), {}).explanation
    assert explanation == "No inbound rule lets your programs in."


@pytest.mark.extended
@pytest.mark.parametrize(
    ("error", "name"),
    [
        (RegionGoneError("No region runs."), REGION_GONE),
        (SqlError("57P03", "starting up"), "database-refused"),
        (KeyError("Status"), CHECK_CRASHED),
    ],
)
def test_exception_in_check_becomes_failed_verdict_without_traceback(error: Exception, name: str) -> None:
    def check(_region: object, _evidence: object) -> Passed:
        raise error

    verdict = run_check(make_exercise(check), None, {})
    assert (verdict.passed, verdict.name) == (False, name)
    assert "Traceback" not in f"{verdict.seen}{verdict.explanation}"


@pytest.mark.parametrize(("transitions", "expected_calls"), [([["shop"], ["shop"], []], 3), ([[]], 1)])
def test_check_is_retried_while_resources_are_in_transition(
    transitions: list[list[str]], expected_calls: int
) -> None:
    class Region:
        def resources_in_transition(self) -> list[str]:
            return transitions.pop(0)

        def problems(self) -> list[str]:
            return []

    calls = []

    def check(_region: object, _evidence: object) -> Passed:
        calls.append(1)
        raise Mistake("not-available", "It is failing over.", "It is available.")

    assert run_check(make_exercise(check), Region(), {}).name == "not-available"
    assert (len(calls), transitions) == (expected_calls, [])


def test_check_waits_while_transition_progresses_and_times_out_when_stalled(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A busy machine must not decide the verdict."""
    clock = FakeClock(monkeypatch, verdict_module)

    class Region:
        is_progressing = True

        def resources_in_transition(self) -> list[str]:
            return [f"node-{clock.now // 15 if self.is_progressing else 0}"]

        def problems(self) -> list[str]:
            return []

    def check(_region: object, _evidence: object) -> Passed:
        if clock.now < 300:
            raise Mistake("not-available", "It is upgrading.", "It is available.")
        return Passed("all")

    region = Region()
    assert run_check(make_exercise(check), region, {}).passed
    clock.now, region.is_progressing = 0.0, False
    assert not run_check(make_exercise(check), region, {}).passed
    assert clock.now == verdict_module.TRANSITION_TIMEOUT_SECONDS


def test_need_raises_no_answer_for_missing_evidence() -> None:
    with pytest.raises(Mistake, match="no-answer"):
        need({}, "names")
    with pytest.raises(Mistake, match="no-answer"):
        need({"names": None}, "names")


def test_need_lines_accepts_string_or_list_of_strings_only() -> None:
    assert need_lines({"names": "a\n\n b \n"}, "names") == ["a", "b"]
    assert need_lines({"names": ["a", "", "b"]}, "names") == ["a", "b"]
    for value in (3, {"a": 1}, ["a", 3]):
        with pytest.raises(Mistake, match="not-text"):
            need_lines({"names": value}, "names")
