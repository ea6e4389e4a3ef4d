"""Tests where the cursor and the page are after a mistake, on a laptop's screen."""

import re

import pytest
from playwright.sync_api import Locator, Page, expect

from aurora_lab.course.formats.lesson_source import find_solution
from support.course.browser import expect_output, open_browser_page, require_chromium, serve_lesson
from support.course.lesson_sources import load_source

pytestmark = [pytest.mark.slow, pytest.mark.browser, pytest.mark.timeout(900)]

ACTIVE = re.compile("jp-mod-active")


def replace_and_run(page: Page, source: str) -> None:
    """Type wherever the cursor is."""
    page.keyboard.press("Control+A")
    page.keyboard.insert_text(source)
    page.keyboard.press("Shift+Enter")


def expect_cursor_and_card(answer: Locator, check: Locator, text: str) -> None:
    expect_output(check, text)
    expect(answer.locator(".cm-content")).to_be_focused()
    expect(check.locator(".jp-OutputArea-output")).to_be_in_viewport(ratio=0.9)


def test_page_stays_at_a_mistake_and_goes_on_after_a_pass():
    require_chromium()
    with serve_lesson("01") as url, open_browser_page(url) as page:
        page.set_viewport_size({"width": 1366, "height": 768})
        expect(page.locator("#jp-main-statusbar")).to_contain_text("| Idle")
        answer = page.locator('.jp-Cell[data-aurora-lab-answer="01.1"]')
        check = answer.locator("+ .jp-Cell + .jp-Cell")
        answer.locator(".cm-content").click()
        page.keyboard.press("Control+A")
        page.keyboard.insert_text('lab.query(cluster_endpoint, "select pg_is_in_recovery")')
        page.get_by_role("menuitem", name="Run", exact=True).click()
        page.locator(".lm-Menu").get_by_text("Run All Cells", exact=True).click()
        expect(answer.get_by_text("so it needs parentheses")).to_be_in_viewport(timeout=300_000)
        expect(answer).to_have_class(ACTIVE)

        page.keyboard.press("Shift+Enter")
        expect_cursor_and_card(answer, check, "so it needs parentheses")
        expect(answer.get_by_text("so it needs parentheses")).to_be_hidden()
        replace_and_run(page, 'sql = "select count(*) from orders"')
        expect_cursor_and_card(answer, check, "Why:")
        check.get_by_role("button", name="Rerun only the check").click()
        expect_cursor_and_card(answer, check, "not yet")

        replace_and_run(page, find_solution(load_source("01"), "01.1"))
        expect(check).to_have_class(ACTIVE)
        expect_output(check, ": passed")
        expect(check.locator("+ .jp-Cell")).to_have_class(ACTIVE)
        fold = page.locator(".jp-Notebook h2", has_text="Optional: two engines")
        expect(fold).to_have_attribute(
            "data-aurora-lab-summary", re.compile(r"About \d minutes\. What does your cluster do")
        )
