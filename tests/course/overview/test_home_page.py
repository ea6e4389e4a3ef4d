"""Tests that the home page never overwrites a learner's own Home.md."""

from __future__ import annotations

from aurora_lab.common.home import Home
from aurora_lab.course.overview.home_page import refresh_home_page, write_home_page
from aurora_lab.course.places import find_places


def test_learners_own_page_is_renamed_once(tmp_path):
    home, page = Home(tmp_path / "home"), tmp_path / "Home.md"
    page.write_text("# My wiki\n")
    refresh_home_page(home, tmp_path)
    assert page.read_text() == "# My wiki\n"
    assert "Home.yours.md" in write_home_page(home, find_places(), tmp_path)
    assert write_home_page(home, find_places(), tmp_path) == ""
    assert (tmp_path / "Home.yours.md").read_text() == "# My wiki\n"
