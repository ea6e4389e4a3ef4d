"""Tests a class's JupyterHub with ten learners in real browsers."""

from __future__ import annotations

import importlib.util
import time

import pytest
from playwright.sync_api import Browser, Page, expect, sync_playwright

from support import marks
from support.course.browser import (
    CHROMIUM_ARGUMENTS,
    expect_output,
    find_code_cell,
    require_chromium,
    run_cell,
)
from support.course.jupyterhub import Hub, start_hub

pytestmark = marks.isolated_cli

LEARNERS = 10
TIMEOUT_SECONDS = 300
"""A generous limit, because ten JupyterLabs may start at once on only two processors."""
MAX_PAGE_DELAY_SECONDS = 30.0
"""The deadline for an attempt to appear on the teacher's page. The page polls every second."""


def submit_login(browser: Browser, hub: Hub, name: str, password: str, address: str = "") -> Page:
    """Open a path on the hub and submit the login form, without waiting for the next page."""
    page = browser.new_context(viewport={"width": 1200, "height": 900}).new_page()
    page.set_default_timeout(TIMEOUT_SECONDS * 1000)
    page.goto(f"{hub.url}/{address}")
    page.locator("#username_input").fill(name)
    page.locator("#password_input").fill(password)
    page.locator("#login_submit").click(no_wait_after=True)
    return page


@pytest.mark.browser
@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.skipif(not importlib.util.find_spec("jupyterhub"), reason="not installed: jupyterhub")
def test_ten_concurrent_browsers_run_exercise_and_teacher_page_updates() -> None:
    path = require_chromium()
    expect.set_options(timeout=TIMEOUT_SECONDS * 1000)
    with start_hub() as hub, sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=path, args=CHROMIUM_ARGUMENTS)
        password = (hub.folder / "password").read_text()
        pages = [submit_login(browser, hub, f"learner{number}", password) for number in range(LEARNERS)]
        for page in pages:
            run_cell(page, find_code_cell(page, "from aurora_lab import lab"))
        for page in pages:
            first = find_code_cell(page, 'lab.check("00.1")')
            run_cell(page, first)
            expect_output(first, "00.1")

        secret = (hub.folder / "teacher-password").read_text()
        teacher = submit_login(browser, hub, "teacher", secret, "services/class/")
        row = teacher.locator("tr", has_text="learner3")
        expect(row).to_be_visible(timeout=MAX_PAGE_DELAY_SECONDS * 1000)
        check_cell = find_code_cell(pages[3], 'lab.check("00.1")')
        before, start = row.inner_text(), time.monotonic()
        run_cell(pages[3], check_cell)
        expect(row).not_to_have_text(before, timeout=MAX_PAGE_DELAY_SECONDS * 1000)
        assert time.monotonic() - start < MAX_PAGE_DELAY_SECONDS
        browser.close()
