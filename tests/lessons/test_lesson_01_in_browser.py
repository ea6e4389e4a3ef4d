"""Tests lesson 01 from its first cell to its last in a real browser, with the right answers."""

import re

import pytest
from playwright.sync_api import Locator, expect

from aurora_lab.course.formats.lesson_source import LEARNER_ROLES, read_source, strip_solution_markers
from aurora_lab.course.places import find_places
from support.course.browser import (
    expect_output,
    open_browser_page,
    require_chromium,
    run_cell,
    serve_lesson,
    show_optional_sections,
)

pytestmark = [pytest.mark.slow, pytest.mark.browser, pytest.mark.timeout(600)]

EXECUTION_COUNT = re.compile(r"\[\d+\]")
REVEAL_CALL = re.compile(r'lab\.reveal\("([\d.]+)"\)')
"""A prediction's answer appears at this call, or else on the check's card."""
WRITER_PATTERN = re.compile(r"the cluster endpoint points to ([\w-]+)")


def test_lesson_01_passes_all_checks_and_earlier_map_follows_failover_on_request() -> None:
    require_chromium()
    source = read_source(find_places().source_path("01"))
    cells = [cell for cell in source.cells if cell.kind == "code"]
    indexes = {(cell.role, cell.exercise): number for number, cell in enumerate(cells) if cell.exercise}
    revealed = {exercise for cell in cells for exercise in REVEAL_CALL.findall(cell.source)}
    with serve_lesson("01") as url, open_browser_page(url) as page:
        # Fit all cells into the viewport: JupyterLab removes those that are far outside it.
        page.set_viewport_size({"width": 1200, "height": 16_000})
        show_optional_sections(page)
        code_cells = page.locator(".jp-Notebook .jp-CodeCell")
        expect(page.locator("img[alt^='Left: a primary']")).to_be_visible()
        # This map is displayed two exercises before the writer is killed, and can be switched back to live.
        earlier_map = code_cells.nth(indexes["answer", "01.5"]).locator("[role=img].aurora-lab-map-picture")
        writers: list[str] = []
        for number, cell in enumerate(cells):
            code_cell = code_cells.nth(number)
            answer = strip_solution_markers(cell.source) if cell.role in LEARNER_ROLES else None
            if answer and number == indexes["answer", "01.7"]:
                # Only the newest map can be live, so the one at the end of this cell is left out.
                answer = answer.replace("lab.map()", "")
                code_cells.nth(indexes["answer", "01.5"]).get_by_role("button", name="Show it live").click()
                writers.append(_writer_on_map(earlier_map))
            if cell.role == "prediction":
                option = re.findall(r'choice = "(.)"', cell.source)[-1]
                question = code_cell.locator(
                    "xpath=preceding-sibling::*[contains(@class, 'jp-MarkdownCell')][1]"
                )
                question.locator(".aurora-lab-option").nth(ord(option) - ord("a")).click()
            elif cell.role != "check":  # It runs by itself.
                run_cell(page, code_cell, answer)
            expect(code_cell.locator(".jp-InputPrompt")).to_have_text(EXECUTION_COUNT)
            if cell.role == "check":
                expect_output(code_cell, f"{cell.exercise}", "passed")
            if REVEAL_CALL.search(cell.source) or (cell.role == "check" and cell.exercise not in revealed):
                expect_output(code_cell, "You were right")
            if number == indexes["answer", "01.7"]:
                before = re.compile(f"the cluster endpoint points to {writers[0]}\\b")
                expect(earlier_map).not_to_have_attribute("aria-label", before)
                writers.append(_writer_on_map(earlier_map))
        # Counted last, because JupyterLab adds cells one by one while the browser is idle.
        expect(code_cells).to_have_count(len(cells))
        assert len(set(writers)) == 2
        assert _writer_on_map(earlier_map) == writers[0], (
            "a newer map is live, so this one shows its own state again"
        )
        expect_output(code_cells.last, "What Aurora is", "●●● 3 of 3")
        assert "Traceback" not in page.content()


def _writer_on_map(picture: Locator) -> str:
    match = WRITER_PATTERN.search(picture.get_attribute("aria-label") or "")
    assert match
    return match[1]
