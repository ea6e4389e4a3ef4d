"""Tests the paths: how the choice is stored, what the home page shows of it, and that the manual agrees."""

import re
from pathlib import Path

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.learning_paths import LearningPath
from aurora_lab.course.lesson_notebooks import read_learner_catalog
from aurora_lab.course.overview.home_page import render_home_page
from aurora_lab.course.overview.progress_cards import (
    describe_next_step,
    format_lesson_progress,
    progress_card,
)
from aurora_lab.course.places import find_places, read_catalog
from aurora_lab.course.records.progress import ProgressLog, next_exercise
from aurora_lab.jupyter.course_server import find_next_exercises
from support.builtin_course import LEARNING_PATHS
from support.releases.notebooks import copy_released

LESSONS = read_catalog(find_places().lessons)
HALF_DAY = LEARNING_PATHS["half-day"]


def solved(*lessons: str) -> dict[str, str]:
    return {name: "" for entry in LESSONS if entry.number in lessons for name in entry.unsolved_required(())}


def test_manual_lists_same_paths() -> None:
    page = (find_places().root / "docs/learners/getting-started.md").read_text(encoding="utf-8")
    section = page.partition("## Choose a path")[2].partition("\n## ")[0]
    rows = re.findall(r"^\| (?!Path).+? \| (.+?) \| (.+) \|$", section, re.MULTILINE)
    assert [title for title, _ in rows] == [path.title for path in LEARNING_PATHS.values()]
    listed: list[str] = []
    for (_, lessons), path in zip(rows, LEARNING_PATHS.values(), strict=True):
        listed += re.findall(r"(?<!or )\d\d", lessons)  # a path continues the one before it
        assert path.has_all_lessons or listed == list(path.lessons)


def test_last_known_choice_is_remembered_next_to_progress(tmp_path: Path) -> None:
    progress = ProgressLog(Home(tmp_path))
    assert progress.chosen_path() is None
    progress.record_path(LEARNING_PATHS["day"])
    progress.record_pass("00.1")
    progress.record_path(HALF_DAY)
    progress.path.write_text(f"{progress.path.read_text()}path of-a-later-release chosen\n")
    assert progress.chosen_path() == HALF_DAY
    assert list(progress.solved_exercises()) == ["00.1"]


@pytest.mark.parametrize(
    ("lessons", "expected"),
    [("", None), ("00 01 02 03", "half-day"), ("00 19", "half-day"), ("00 06", "day"), ("00 04", None)],
)
def test_without_a_choice_the_path_follows_from_what_is_solved(tmp_path: Path, lessons, expected) -> None:
    progress = ProgressLog(Home(tmp_path))
    for exercise in solved(*lessons.split()):
        progress.record_pass(exercise)
    assert progress.followed_path(LESSONS) == LEARNING_PATHS.get(expected)
    assert progress.followed_path(LESSONS[:2]) is None


def test_optional_exercise_leads_to_the_next_one_and_not_to_the_ending() -> None:
    done = solved(*HALF_DAY.lessons) | {"05.12": ""}
    card = format_lesson_progress(LESSONS[5], done, LESSONS, HALF_DAY, passed="05.12")
    assert card.endswith("The next optional exercise is “Connect with a token”.")


def test_next_exercise_stays_on_path_until_it_is_complete() -> None:
    assert next_exercise(LESSONS, solved("00", "01", "05")) == "06.1"
    assert next_exercise(LESSONS, solved("00", "01", "02", "03"), HALF_DAY) == "05.1"
    assert next_exercise(LESSONS, solved("00", "01", "02", "03") | {"19.1": "2026"}, HALF_DAY) == "19.2"
    for hands_on in ("05", "19"):
        done = solved("00", "01", "02", "03", hands_on)
        assert next_exercise(LESSONS, done, HALF_DAY) is None
        assert next_exercise(LESSONS, done, LEARNING_PATHS["day"]) == "06.1"


def test_new_learner_gets_introduction_picture_and_paths() -> None:
    page = render_home_page(LESSONS, {}, "")
    assert page.index('href="00_start_here.ipynb">Start</a>') < page.index("**Amazon Aurora** is")
    (picture,) = re.findall(r"!\[.+\]\((.+)\)", page)
    assert (find_places().lessons / picture).is_file()
    assert re.findall(r"aurora-lab-path-([\w-]+)", page) == ["half-day", *LEARNING_PATHS]


def test_home_page_counts_the_circles_of_chosen_path() -> None:
    page = render_home_page(LESSONS, solved("00", "19", "04"), "", path=HALF_DAY)
    on_path, _, others = page.partition("## Other lessons")
    assert "**Next:** [01 What Aurora is](01_what_aurora_is.ipynb)" in on_path
    full, empty = on_path.count("●"), on_path.count("○")
    assert f"2 of 5 lessons done, {full} of {full + empty} exercises solved" in on_path
    assert "Questions.ipynb" in on_path
    assert "✓ [04 " in others


def test_first_path_ends_and_offers_the_second() -> None:
    done = solved(*HALF_DAY.lessons)
    page = render_home_page(LESSONS, done, "", path=HALF_DAY)
    assert "You can stop here." in page
    assert 'aurora-lab-path-day" href="06_serverless_v2.ipynb">Continue with lesson 06' in page
    assert "completed your path" in format_lesson_progress(LESSONS[5], done, LESSONS, HALF_DAY)
    before = describe_next_step(LESSONS, solved("00", "01", "02", "03"), HALF_DAY)
    assert re.fullmatch(r"Next is lesson 05, Hands-on with psql\. .* take lesson 19\.", before)


def test_ending_has_only_numbers_of_solved_exercises_and_names_what_is_left() -> None:
    done = solved(*HALF_DAY.lessons, "06")
    del done["01.1"]
    records = {
        "01": {"01.1": {"evidence": {"wait": 7.5}}},
        "02": {"02.4": {"evidence": {"rds_lost": [[100]], "aurora_lost": "<b>"}}},
    }
    page = render_home_page(
        LESSONS, done, "", path=HALF_DAY, read_record=lambda lesson: records.get(lesson, {})
    )
    assert page.startswith("# You've reached the end of your path\n")
    assert re.search(r"^\| \d+ of \d+ \| 100 \|$", page, re.MULTILINE)
    assert "Continue with lesson 07" in page
    for text in (page, format_lesson_progress(LESSONS[5], done, LESSONS, HALF_DAY)):
        assert "” in lesson 01 is still unsolved." in text


@pytest.mark.parametrize("path", LEARNING_PATHS.values(), ids=list(LEARNING_PATHS))
def test_figures_are_variables_that_core_checks_read(path: LearningPath) -> None:
    core = solved(*path.lessons)
    for figure in path.figures:
        assert figure.exercise in core
        lesson = load_lesson(find_places().checks_path(figure.exercise[:2]))
        assert figure.variable in lesson[figure.exercise].variables


def test_progress_card_lists_only_the_path_and_lesson_reopens_at_next_exercise(tmp_path: Path) -> None:
    progress = ProgressLog(Home(tmp_path))
    progress.record_path(HALF_DAY)
    progress.record_pass("00.1")
    card = progress_card(LESSONS, progress)
    assert card.title.startswith(f"1 of {len(solved(*HALF_DAY.lessons))} exercises")
    assert tuple(label[:2] for label, _ in card.rows[:-1]) == HALF_DAY.lessons
    assert find_next_exercises(Home(tmp_path)) == {"00": "00.2"}


def test_copy_of_an_earlier_edition_keeps_its_optional_exercises_and_its_order(tmp_path: Path) -> None:
    places = find_places()
    for lesson in ("02", "05"):
        copy_released("06f3f631", lesson, tmp_path)
    (tmp_path / places.notebook_path("03").name).write_text("{}", encoding="utf-8")
    own = read_learner_catalog(places.lessons, tmp_path)
    assert own[2].unsolved_required(()) == ["02.1", "02.2", "02.4"]
    assert own[5].exercises[-2:] == ("05.10", "05.11")
    assert own[3] == LESSONS[3]
