"""Tests how checks treat slips, which are small errors in a correct answer.

A check must accept the answer or name the slip. It must refuse constants.
Checks don't change the region, so most slips can be judged on the solution's recording.
"""

import importlib
import json

import pytest

from aurora_lab.course.checking.verdicts import CHECK_CRASHED
from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.region_view import RegionView
from support.course import slips
from support.course.lesson_runs import grade_lesson
from support.course.lesson_sources import GRADING_TEST_TIMEOUT_SECONDS
from support.course.recordings import SOLUTION, ReplayView, load_case
from support.course.replay import replay_edited
from support.live.region import start_local_region
from support.plugins import second_run

PLACES = find_places()
LESSONS = {number: load_lesson(PLACES.checks_path(number)) for number in PLACES.lesson_numbers()}
COMMON = importlib.import_module(f"{LESSONS['00']['00.2'].check.__module__.partition('.')[0]}.common")


FORMAT_MISTAKES = {"not-a-number", "not-numbers", "not-text", "not-names", "not-a-dictionary"}
"""Mistakes that the shared `read_*` functions raise. Their cards show the value and the expected format."""
EXERCISE_FORMAT_MISTAKES = {
    "00.1": {"a-list"},
    "00.5": {"something-else"},
    "01.6": {"not-a-list"},
    "03.3": {"a-string"},
    "14.5": {"other-shape"},
}
"""Mistakes that are specific to one exercise, and are also about a value's format."""
SECOND_RUN_MISTAKES = {"09.3": {"measured-too-late"}}
"""Known wrong answers whose explanation is also accurate when the correct answer has been run twice."""
UNRECORDED_IF_RENAMED = {"10.5", "15.5", "10.4"}
"""If their cluster is missing, these checks read its events, which the recording lacks."""
OPTIONAL_VARIABLES = {"01.8", "02.3", "11.3", "12.6", "14.6", "14.7", "19.7", "20.1"}
"""Exercises that are decided by the region's state. Their variables only refine the card."""


@pytest.mark.parametrize(
    ("reader", "value", "expected"),
    [
        *(
            ("read_number", value, 12)
            for value in (12, "12", " 12.0\n", [" 12"], [[12]], [{"count": 12}], '"12"')
        ),
        *(("read_number", value, 1234.5) for value in ("$1,234.50", "1234.5 $", "1_234.5", "1.2345e3")),
        *(
            ("read_string", value, "a-1")
            for value in ("a-1", "a-1\n", ['"a-1"'], [["a-1"]], ["[", '  "a-1"', "]"])
        ),
        *(
            ("read_names", value, ["a", "b"])
            for value in ("a, b", ["a\tb"], [["a"], ["b"]], [{"n": "a"}, {"n": "b"}])
        ),
        *(
            ("read_numbers", value, [1, 2.5])
            for value in ("1, 2.5", "1,2.5", ["1", "2.5"], [[1], [2.5]], "[1, 2.5]")
        ),
        *(("read_dict", value, {"a": 1}) for value in ({"a": 1}, [["a", 1]], '{"a": 1}', ["{'a':", "1}"])),
    ],
)
def test_readers_parse_values_in_common_formats(reader: str, value: object, expected: object) -> None:
    assert getattr(COMMON, reader)({"answer": value}, "answer") == expected


@pytest.mark.parametrize("value", [10, "10", "10 min", "10min", "10.0 Minutes", [["10 minutes"]]])
def test_read_number_accepts_expected_unit(value: object) -> None:
    assert COMMON.read_number({"answer": value}, "answer", COMMON.MINUTES_UNIT) == 10


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ("10 min", "without a unit"),
        ("about 3 %", "without a unit"),
        ("12,5", "decimal point"),
        ("0,125", "decimal point"),
        ("...", "`...`"),
        ("many", "That's a string"),
        ("nan", "That's a string"),
        ('ERROR:  relation "order1" does not exist', "Is it an error message?"),
        ([3, 4], "Which one"),
    ],
)
def test_read_number_explains_why_value_is_not_number(value: object, expected: str) -> None:
    with pytest.raises(Mistake) as raised:
        COMMON.read_number({"answer": value}, "answer")
    assert raised.value.name == "not-a-number"
    assert expected in raised.value.explanation
    assert repr(value) in raised.value.seen


@pytest.mark.extended
def test_require_cluster_detects_rename_and_suggests_working_fix() -> None:
    with start_local_region() as region:
        view, name = RegionView.from_home(region.home), region.create_cluster(0, prefix="tickets")
        region.rds.modify_db_cluster(
            DBClusterIdentifier=name, NewDBClusterIdentifier="office", ApplyImmediately=True
        )
        with pytest.raises(Mistake, match=f"`{name}` is called `office` now") as raised:
            COMMON.require_cluster(view, name)
        with pytest.raises(Mistake, match="no-cluster"):
            COMMON.require_cluster(view, "never-made")
        region.wait_available("office")
        exec(raised.value.explanation.split("`")[1], {"rds": region.rds})
        assert COMMON.require_cluster(view, name)["DBClusterIdentifier"] == name


def read_variables(exercise):
    evidence = load_case(exercise.id, SOLUTION).evidence
    return {name: value for name, value in evidence.items() if name in exercise.variables}


@pytest.mark.parametrize("lesson", LESSONS)
def test_value_in_another_format_passes_or_gets_a_card_about_its_format(lesson):
    for exercise in LESSONS[lesson].exercises.values():
        for name, value in read_variables(exercise).items():
            for slip, (applies_to, convert) in slips.FORMAT_SLIPS.items():
                if applies_to(value):
                    verdict = replay_edited(exercise.id, {}, **{name: convert(value)})
                    assert verdict.passed or is_about_format(verdict, name), (slip, name, verdict)


def is_about_format(verdict, variable):
    mistakes = FORMAT_MISTAKES | EXERCISE_FORMAT_MISTAKES.get(verdict.exercise, set())
    return verdict.name in mistakes and variable in verdict.seen


@pytest.mark.parametrize("lesson", LESSONS)
def test_constants_fail_without_crashing_the_check(lesson):
    for exercise in LESSONS[lesson].exercises.values():
        variables = read_variables(exercise)
        for slip, convert in slips.CONSTANT_SLIPS.items():
            if (constants := {name: convert(value) for name, value in variables.items()}) != variables:
                verdict = replay_edited(exercise.id, {}, **constants)
                assert verdict.name != CHECK_CRASHED, (slip, verdict)
                assert not verdict.passed or exercise.id in OPTIONAL_VARIABLES, (slip, verdict)


@pytest.mark.parametrize("lesson", LESSONS)
def test_renamed_cluster_passes_or_is_named_as_the_cause(lesson, monkeypatch):
    methods = {
        "cluster": lambda _view, _name: None,
        "instances": lambda _view, _name: {},
        "find_renamed_cluster": lambda _view, name: f"{name}-new",
    }
    for name, method in methods.items():
        monkeypatch.setattr(ReplayView, name, method, raising=False)
    for exercise in LESSONS[lesson].exercises.values():
        if exercise.id not in UNRECORDED_IF_RENAMED:
            verdict = replay_edited(exercise.id, {})
            assert verdict.passed or verdict.name == "renamed", verdict


@pytest.mark.slow
@pytest.mark.timeout(GRADING_TEST_TIMEOUT_SECONDS)
@pytest.mark.parametrize("lesson", ["05", "09"])
def test_second_run_of_a_correct_answer_is_not_taken_for_a_known_mistake(lesson, tmp_path, monkeypatch):
    """A second run may break the region, so this also shows that an earlier failure costs no points."""
    monkeypatch.setenv(second_run.OUTPUT_VARIABLE, str(tmp_path / "verdicts"))
    results = grade_lesson(lesson, plugins=[second_run])
    assert [(result.exercise, result.seen) for result in results if not result.passed] == []
    verdicts = [json.loads(line) for line in (tmp_path / "verdicts").read_text().splitlines()]
    assert sorted(verdict["exercise"] for verdict in verdicts) == sorted(LESSONS[lesson].exercises)
    for verdict in verdicts:
        exercise = verdict["exercise"]
        blamed = {CHECK_CRASHED, *LESSONS[lesson][exercise].wrong} - SECOND_RUN_MISTAKES.get(exercise, set())
        assert verdict["name"] not in blamed, verdict
