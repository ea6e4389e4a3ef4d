"""Tests the teacher's and the projector's page in a browser, with the hub's responses stubbed."""

from __future__ import annotations

from pathlib import Path

import pytest
from playwright.sync_api import Page, Route, expect, sync_playwright

from aurora_lab.common.home import Home
from aurora_lab.course.places import find_places, read_catalog
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.shift.record import ShiftRecord, save_shift
from aurora_lab.workshop.progress import projector_view_json, read_class_status, teacher_view_json
from support import ROOT
from support.course.browser import CHROMIUM_ARGUMENTS, require_chromium

PAGES = ROOT / "aurora_lab" / "cli" / "teaching"
NAME = "<img src=x onerror=document.title='run'>"
INCOME = [[100, 100], [50, 100], [0, 100]]
BARS = "M0 1v-1h.8V1zM1 1v-0.5h.8V1zM2 1v0h.8V1z"


def open_page(page: Page, file: str, status_json: str) -> None:
    """Open a page, and answer its status requests with `status_json`."""

    def serve(route: Route) -> None:
        if "/now?" in route.request.url:
            route.fulfill(body=status_json, content_type="application/json")
        elif route.request.url.endswith("/setup"):
            route.fulfill(json={"lessons": [], "password": None})
        else:
            route.fulfill(body=(PAGES / file).read_text(encoding="utf-8"), content_type="text/html")

    page.route("**/*", serve)
    page.goto("http://localhost/services/class/")


@pytest.mark.browser
@pytest.mark.slow
def test_pages_draw_income_per_minute_and_escape_learner_names(tmp_path: Path) -> None:
    path = require_chromium()
    save_shift(Home(tmp_path / NAME / "region"), ShiftRecord(7, 45, "2027-01-02", 5, [], 150, 300, INCOME))
    (tmp_path / "bo" / "region").mkdir(parents=True)
    entry = read_catalog(find_places().lessons)[0]
    LessonRecord(Home(tmp_path / "bo" / "region"), "00").record_prediction("00.3", "b")
    learners = read_class_status(tmp_path, entry.number)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=path, args=CHROMIUM_ARGUMENTS)
        page = browser.new_page()
        open_page(page, "class_page.html", teacher_view_json(learners, entry))
        row = page.locator("tr", has_text=NAME)
        expect(row.locator("svg path")).to_have_attribute("d", BARS)
        expect(row).to_contain_text("$150 · 0 of 5 fixed")
        expect(page.locator("svg")).to_have_count(1)
        expect(page).not_to_have_title("run")
        projector = browser.new_page()
        open_page(projector, "room_page.html", projector_view_json(learners, entry))
        expect(projector.locator("#night path")).to_have_attribute("d", BARS)
        bars = projector.locator("#votes i")
        expect(bars).to_have_count(3)
        assert [bar.get_attribute("style") for bar in bars.all()] == [
            f"--share: {share}%;" for share in (0, 50, 0)
        ]
        browser.close()
