"""Tests the home page at each stage of a path, and that it never overwrites a learner's own Home.md."""

from pathlib import Path

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.overview.home_page import refresh_home_page, render_home_page, write_home_page
from aurora_lab.course.overview.progress_cards import progress_card
from aurora_lab.course.places import CatalogEntry, find_places
from aurora_lab.course.real_aws.ledger import Deployment
from aurora_lab.course.records.progress import ProgressLog
from support.builtin_course import FIRST_PATH


@pytest.mark.usefixtures("no_network")
def test_page_begins_with_what_aws_may_still_bill(tmp_path):
    home, page = Home(tmp_path / "home"), tmp_path / "Home.md"
    deployment = Deployment("05", "123456789012", "my_own", "eu-north-1", "ada")
    deployment.save()
    write_home_page(home, find_places(), tmp_path)
    assert (
        "`aurora-lab aws teardown 05 --profile my_own --region eu-north-1`"
        in page.read_text().split("\n\n")[1]
    )
    deployment.file.unlink()
    refresh_home_page(home, tmp_path)
    assert "teardown" not in page.read_text()


def test_learners_own_page_is_renamed_once(tmp_path):
    home, page = Home(tmp_path / "home"), tmp_path / "Home.md"
    page.write_text("# My wiki\n")
    refresh_home_page(home, tmp_path)
    assert page.read_text() == "# My wiki\n"
    assert "Home.yours.md" in write_home_page(home, find_places(), tmp_path)[0]
    assert write_home_page(home, find_places(), tmp_path) == ("", "")
    assert (tmp_path / "Home.yours.md").read_text() == "# My wiki\n"


@pytest.mark.parametrize(
    ("path", "solved_count", "due_line"),
    [
        pytest.param(None, 0, "", id="new learner"),
        pytest.param(FIRST_PATH, 0, "", id="path chosen"),
        pytest.param(None, 2, "3 questions are due", id="in a lesson"),
        pytest.param(FIRST_PATH, None, "", id="end of the path"),
    ],
)
def test_page_and_progress_card(assert_expected, tmp_path, path, solved_count, due_line):
    lessons = [
        CatalogEntry(number, f"Title {number}", 30, tuple(titles), Path(f"{number}.ipynb"), titles=titles)
        for number in (*FIRST_PATH.lessons, "08")
        for titles in [{f"{number}.{index}": f"Step {index}" for index in (1, 2, 4)}]
    ]
    solved = [name for lesson in FIRST_PATH.select(lessons) for name in lesson.exercises][:solved_count]
    progress = ProgressLog(Home(tmp_path))
    events = [f"{name} passed 2026-01-01T00:00:00.000Z" for name in solved]
    progress.path.write_text("\n".join([*events, f"path {path.id} chosen" if path else ""]))
    entries = {
        "01.1": {"evidence": {"wait": 0.62}, "surprise": "You chose *a*, but `a_b` costs $1 <b>."},
        "02.4": {"evidence": {"rds_lost": 100, "aurora_lost": 0}},
    }
    page = render_home_page(
        lessons,
        progress.solved_exercises(),
        due_line,
        path=path,
        read_record=lambda _lesson: entries,
    )
    (tmp_path / "Home.md").write_text(page, encoding="utf-8")
    assert write_home_page(Home(tmp_path), find_places(), tmp_path)[0] == "", "it knows its own page"
    assert_expected(f"{page}\n{progress_card(lessons, progress)!r}")
