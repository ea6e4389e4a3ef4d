"""The course for a graded class: it works, and has nothing from which one could copy an answer."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import pytest

from aurora_lab.cli.authoring.handout import write_handout
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.lesson_source import find_solution
from aurora_lab.course.places import COURSE_ENV_VAR, CourseError, CoursePaths, find_places
from support.commands import run_command
from support.course.lesson_sources import load_source

PLACES = find_places()


@pytest.fixture(scope="module")
def handed_out(tmp_path_factory: pytest.TempPathFactory) -> CoursePaths:
    folder = tmp_path_factory.mktemp("class") / "course"
    write_handout(PLACES, folder)
    return CoursePaths(folder)


@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_learners_get_the_checks_without_answers(handed_out: CoursePaths, number: str) -> None:
    whole, theirs = load_lesson(PLACES.checks_path(number)), load_lesson(handed_out.checks_path(number))
    assert list(theirs.exercises) == list(whole.exercises)
    for name, exercise in theirs.exercises.items():
        known = whole.exercises[name].wrong
        assert {mistake: wrong.explanation for mistake, wrong in exercise.wrong.items()} == {
            mistake: wrong.explanation for mistake, wrong in known.items()
        }
        assert {wrong.source + wrong.undo for wrong in exercise.wrong.values()} == {""}
        assert not exercise.leaves


@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_no_check_has_what_wrong_answers_are_made_of(handed_out: CoursePaths, number: str) -> None:
    exercises = load_lesson(PLACES.checks_path(number)).exercises.values()
    wrong = [each for exercise in exercises for each in exercise.wrong.values()]
    told = "\n".join(
        [*(hint for each in exercises for hint in each.hints), *(each.explanation for each in wrong)]
    )
    calls = {
        line.strip()
        for each in wrong
        for line in f"{each.source}\n{each.undo}".splitlines()
        if "rds." in line
    }
    code = "\n".join(path.read_text(encoding="utf-8") for path in handed_out.check_files(number))
    assert [call for call in calls if call in code and call not in told] == []
    notes = [note for each in exercises if (about := each.prediction) for note in (about.tempting, about.ask)]
    assert [note for note in notes if note in code] == []


def test_no_file_has_a_solution(handed_out: CoursePaths) -> None:
    assert not handed_out.solutions.exists()
    texts = {
        path: path.read_text(encoding="utf-8", errors="replace")
        for path in handed_out.root.rglob("*")
        if path.is_file() and path.suffix in (".py", ".ipynb", ".md")
    }
    for number in PLACES.lesson_numbers():
        source = load_source(number)
        for exercise in load_lesson(PLACES.checks_path(number)).exercises:
            answer = find_solution(source, exercise)
            # A short answer may be a common line.
            if answer.count("\n") > 3:
                assert [path for path, text in texts.items() if answer in text] == []


def test_it_starts_and_says_what_it_lacks(handed_out: CoursePaths) -> None:
    environ = {name: value for name, value in os.environ.items() if name != COURSE_ENV_VAR}
    done = run_command(
        [sys.executable, "-m", "aurora_lab.cli", "notes", "05"],
        cwd=handed_out.root,
        env={**environ, "PYTHONPATH": str(handed_out.root)},
    )
    assert done.returncode == 1
    assert "This needs the lessons' sources" in done.stderr


def test_a_folder_that_holds_something_is_left_alone(tmp_path: Path) -> None:
    (tmp_path / "mine").write_text("")
    with pytest.raises(CourseError, match="is not empty"):
        write_handout(PLACES, tmp_path)
