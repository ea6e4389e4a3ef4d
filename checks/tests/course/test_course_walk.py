"""Lesson 01 in a real browser, from its first cell to its last, as somebody walks it who knows the answers."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import Locator, expect

from aurora_lab.course.lesson_source import LEARNER_ROLES, read_source, strip_solution_markers
from aurora_lab.course.places import find_places
from support.course.browser import expect_output, open_browser_page, require_chromium, run_cell, serve_lesson

pytestmark = [pytest.mark.ci("lessons in a browser"), pytest.mark.browser, pytest.mark.timeout(600)]

DONE = re.compile(r"\[\d+\]")
"""The number that stands beside a cell that has run."""


LEADS = re.compile(r"the writer endpoint leads to ([\w-]+)")


def test_lesson_01_is_walked_from_its_first_cell_to_its_last() -> None:
    require_chromium()
    source = read_source(find_places().source_path("01"))
    cells = [cell for cell in source.cells if cell.kind == "code"]
    places = {(cell.role, cell.exercise): number for number, cell in enumerate(cells) if cell.exercise}
    with serve_lesson("01") as address, open_browser_page(address) as page:
        # All cells at once: JupyterLab takes out what is far from the screen.
        page.set_viewport_size({"width": 1280, "height": 16_000})
        shown = page.locator(".jp-Notebook .jp-CodeCell")
        expect(shown).to_have_count(len(cells))
        expect(page.locator("img[alt^='Left: a primary']")).to_be_visible()
        # A map that was drawn two exercises before the writer is killed, and is live.
        early = shown.nth(places["answer", "01.5"]).locator("[role=img].aurora-lab-map-picture")
        writers: list[str] = []
        for number, cell in enumerate(cells):
            which = shown.nth(number)
            if number == places["answer", "01.7"]:
                writers.append(_writer(early))
            run_cell(page, which, strip_solution_markers(cell.source) if cell.role in LEARNER_ROLES else None)
            expect(which.locator(".jp-InputPrompt")).to_have_text(DONE)
            if cell.role == "check":
                expect_output(which, f"{cell.exercise}", "passed", "You predicted that.")
            if number == places["answer", "01.7"]:
                before = re.compile(f"the writer endpoint leads to {writers[0]}\\b")
                expect(early).not_to_have_attribute("aria-label", before)
                writers.append(_writer(early))
        assert len(set(writers)) == 2
        expect_output(shown.last, "01 What Aurora is: ●●●●●●●●● 9 of 9")
        assert "Traceback" not in page.content()


def _writer(drawn: Locator) -> str:
    found = LEADS.search(drawn.get_attribute("aria-label") or "")
    assert found
    return found[1]
