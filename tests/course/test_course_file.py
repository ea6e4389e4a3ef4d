"""Tests how a course is found, and what its file may say."""

import sys

import pytest

from aurora_lab.course.learning_paths import PassRule
from aurora_lab.course.places import (
    COURSE_ENV_VAR,
    CourseError,
    CoursePaths,
    find_builtin_course,
    find_enclosing_course,
    find_places,
    read_catalog,
)
from support.course.own_course import COURSE, write_own_course

BUILTIN = find_builtin_course()


@pytest.mark.parametrize("text", [COURSE, "\ufeff" + COURSE.replace("\n", "\r\n")], ids=["clean", "Notepad"])
def test_course_has_the_lessons_that_it_takes_and_its_own(tmp_path, text):
    paths = write_own_course(tmp_path, text)
    numbers = ["00", "01", "03", "05", "08", "90"]
    assert [entry.number for entry in read_catalog(paths.lessons)] == paths.lesson_numbers() == numbers
    assert paths.own_lesson_numbers() == ["90"]
    assert paths.course.paths["on-call"].pass_rule == PassRule(percent=80, on_call=4)
    for find in ("source_path", "notebook_path", "solved_notebook_path", "checks_path"):
        assert getattr(paths, find)("05") == getattr(BUILTIN, find)("05")
        assert getattr(paths, find)("90").is_relative_to(tmp_path)
        with pytest.raises(CourseError, match="lesson 02 has no"):
            getattr(paths, find)("02")


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        (
            "builtin_lessons",
            "builtin_lesson",
            "the top level has the unknown 'builtin_lesson'. It can have: builtin_",
        ),
        (
            "percent",
            "precent",
            "paths.on-call.pass_rule has the unknown 'precent'. It can have: on_call, percent.",
        ),
        ("percent = 80, ", "", "paths.on-call.pass_rule.percent must be set."),
        ("80", "120", "percent must be a whole number from 1 to 100, not 120."),
        ("80", "0.8", "percent must be a whole number from 1 to 100, not 0.8."),
        ("80", '"80"', "percent must be a whole number from 1 to 100, not '80'."),
        (
            "on_call = 4",
            "on_call = 6",
            "on_call must be a number of a night's incidents, from 0 to 5, not 6.",
        ),
        ("on_call = 4", "on_call = true", "not True."),
        ("{ minutes = 420 }", "420", "paths.on-call.agenda must be a table."),
        ('title = "Aurora at Acme"', "", "title must be set."),
        ('"Aurora at Acme"', '"Aurora\\nat Acme"', "title must be one line of text"),
        ('"Aurora at Acme"', "Aurora at Acme", "(at line 1, column 9)."),
        ("paths.on-call", 'paths."on call"', "paths.on call must be named with lowercase letters"),
        (
            '["00", "01"',
            '["00", 1',
            'each of builtin_lessons must be a lesson\'s number in quotes, such as "05"',
        ),
        ('["00", "01"', '["00", "00"', "builtin_lessons must be a list that has nothing twice."),
        (
            '["00", "01"',
            '["42", "00", "01"',
            "builtin_lessons has the unknown '42'. It can have: 00, 01, 02,",
        ),
        ('"90"', '"02"', "paths.on-call.lessons has the unknown '02'. It can have: 00, 01, 03, 05, 08, 90."),
        (
            '["00", "90", "01", "03", "05", "08"]',
            "[]",
            "paths.on-call.lessons must be a list that isn't empty",
        ),
        ("agenda", 'alternatives = { 05 = "19" }\nagenda', "alternatives has the unknown '19'"),
        ("agenda", 'continues_with = "day"\nagenda', "continues_with has the unknown 'day'"),
        ("420", '420, optional = ["09"]', "agenda.optional has the unknown '09'"),
    ],
)
def test_mistake_gets_one_error_with_the_file_and_the_setting(tmp_path, old, new, message):
    paths = write_own_course(tmp_path, COURSE.replace(old, new))
    with pytest.raises(CourseError) as error:
        read_catalog(paths.lessons)
    assert str(error.value).startswith(f"{tmp_path / 'course.toml'}: ")
    assert message in str(error.value)


@pytest.mark.parametrize(
    ("file", "message"),
    [
        (
            "solutions/05_mine.py",
            "builtin_lessons has 05, which is also the number of one of your own lessons",
        ),
        ("solutions/90_second.py", "90_our_cluster has the same number as 90_second"),
        ("solutions/99_mine.py", "in the grades, 99 is the night on call"),
    ],
)
def test_number_that_clashes_is_refused(tmp_path, file, message):
    paths = write_own_course(tmp_path)
    (tmp_path / file).touch()
    with pytest.raises(CourseError, match=message):
        paths.lesson_numbers()


def test_file_in_another_encoding_is_refused(tmp_path):
    (tmp_path / "course.toml").write_text(COURSE, encoding="utf-16")
    with pytest.raises(CourseError, match="isn't UTF-8"):
        read_catalog(tmp_path / "lessons")


def test_folder_without_a_file_has_our_paths_as_far_as_it_has_their_lessons(tmp_path):
    (tmp_path / "lessons").mkdir()
    for number in BUILTIN.course.paths["half-day"].lessons:
        BUILTIN.notebook_path(number).copy_into(tmp_path / "lessons")
    paths = CoursePaths(tmp_path).course.paths
    assert (list(paths), paths["half-day"].alternatives) == (["half-day", "four-weeks"], {})


def test_variable_comes_before_the_environments_project(tmp_path, monkeypatch):
    monkeypatch.delenv(COURSE_ENV_VAR, raising=False)
    monkeypatch.chdir(write_own_course(tmp_path).lessons)
    assert (find_places(), find_enclosing_course()) == (BUILTIN, tmp_path)
    monkeypatch.setattr(sys, "prefix", str(tmp_path / ".venv"))
    assert find_places().root == tmp_path
    monkeypatch.setenv(COURSE_ENV_VAR, str(tmp_path / "other"))
    assert find_places().root == tmp_path / "other"


def test_handout_inside_a_course_is_not_that_course(tmp_path, monkeypatch):
    write_own_course(tmp_path)
    (lessons := tmp_path / "handout" / "lessons").mkdir(parents=True)
    (lessons / "course.toml").touch()
    monkeypatch.chdir(lessons.parent)
    assert find_enclosing_course() is None
