"""Tests the first lesson with our plugins and without. `.ci/run` runs the first test with the installed wheel."""

import pytest
from playwright.sync_api import expect

from aurora_lab.course.places import find_places
from support import ROOT
from support.course.browser import open_browser_page, require_chromium, serve_lesson
from support.course.lesson_page import PLUGIN_FILES, LessonPage, read_missing_plugins_notice

pytestmark = [pytest.mark.browser, pytest.mark.timeout(1800)]


def take_lesson(page, last, *, runs_checks):
    places = find_places()
    notebook = places.notebook_path("00")
    lesson = LessonPage(page, ROOT / "solutions" / notebook.name, notebook)
    lesson.solve("00.1", "00.1", runs_checks=runs_checks)
    lesson.run("answer-00-2")
    lesson.expect_card("check-00-2", "not yet", runs_check=runs_checks)
    lesson.solve("00.2", last, runs_checks=runs_checks)


@pytest.mark.slow
def test_checks_follow_their_answers_and_an_open_tab_notices_an_update():
    require_chromium()
    with serve_lesson("00") as url, open_browser_page(url) as page:
        take_lesson(page, "00.6", runs_checks=False)
        assert read_missing_plugins_notice(page) == "none"
        page.route("**/aurora-lab/release*", lambda route: route.fulfill(json={"release": "newer"}))
        page.evaluate("dispatchEvent(new Event('focus'))")
        expect(page.get_by_text("The lab has been updated.")).to_be_visible()


@pytest.mark.slow
def test_without_our_plugins_a_lesson_runs_and_says_what_is_missing():
    require_chromium()
    with serve_lesson("00") as url, open_browser_page(url, blocked=PLUGIN_FILES) as page:
        assert "The lab's plugins didn't load" in read_missing_plugins_notice(page)
        take_lesson(page, "00.2", runs_checks=True)
