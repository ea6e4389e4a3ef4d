"""Tests the paths: how the choice is stored, what the home page shows of it, and that the manual agrees."""

from __future__ import annotations

import re
from pathlib import Path

from aurora_lab.common.home import Home
from aurora_lab.course.learning_paths import LEARNING_PATHS
from aurora_lab.course.overview.home_page import render_home_page
from aurora_lab.course.places import find_places, read_catalog
from aurora_lab.course.records.progress import ProgressLog, next_exercise

LESSONS = read_catalog(find_places().lessons)
HALF_DAY = LEARNING_PATHS["half-day"]


def solved(*lessons: str) -> dict[str, str]:
    return {name: "" for entry in LESSONS if entry.number in lessons for name in entry.unsolved_required(())}


def test_manual_lists_same_paths() -> None:
    page = (find_places().root / "docs/learners/getting-started.md").read_text(encoding="utf-8")
    section = page.partition("## Choose a path")[2].partition("\n## ")[0]
    rows = dict(re.findall(r"^\| (.+?) \| (\d.+) \|$", section, re.MULTILINE))
    assert list(rows) == [path.title for path in LEARNING_PATHS.values()]
    for path in LEARNING_PATHS.values():
        if not path.has_all_lessons:
            assert re.findall(r"\d\d", rows[path.title]) == [entry.number for entry in path.select(LESSONS)]


def test_last_known_choice_is_remembered_next_to_progress(tmp_path: Path) -> None:
    progress = ProgressLog(Home(tmp_path))
    assert progress.chosen_path() is None
    progress.record_path(LEARNING_PATHS["day"])
    progress.record_pass("00.1")
    progress.record_path(HALF_DAY)
    progress.path.write_text(f"{progress.path.read_text()}path of-a-later-release chosen\n")
    assert progress.chosen_path() == HALF_DAY
    assert list(progress.solved_exercises()) == ["00.1"]


def test_next_exercise_stays_on_path_until_it_is_complete() -> None:
    assert next_exercise(LESSONS, solved("00", "01", "05")) == "06.1"
    assert next_exercise(LESSONS, solved(*set(HALF_DAY.lessons) - {"08"}), HALF_DAY) == "08.1"
    assert next_exercise(LESSONS, solved(*HALF_DAY.lessons), HALF_DAY) is not None


def test_new_learner_gets_introduction_picture_and_paths() -> None:
    page = render_home_page(LESSONS, {}, "")
    assert page.startswith("# Learn Amazon Aurora, hands on\n\n**Amazon Aurora** is")
    (picture,) = re.findall(r"!\[.+\]\((.+)\)", page)
    assert (find_places().lessons / picture).is_file()
    assert re.findall(r"aurora-lab-path-([\w-]+)", page) == list(LEARNING_PATHS)


def test_home_page_shows_progress_on_chosen_path() -> None:
    page = render_home_page(LESSONS, solved("00", "19", "02"), "", path=HALF_DAY)
    on_path, _, others = page.partition("## Other lessons")
    assert "**Next:** [01 What Aurora is](01_what_aurora_is.ipynb)" in on_path
    count = len(HALF_DAY.select(LESSONS))
    assert f"{count - 3} of {count} lessons done" in on_path, "01, 05 and 08 are left"
    assert "✓ [02 " in others
    assert "You've completed this path." in render_home_page(
        LESSONS, solved(*HALF_DAY.lessons), "", path=HALF_DAY
    )
