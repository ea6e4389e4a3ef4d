"""Ten learners who sign in at the same moment, each in a real browser: all get in, and the teacher sees them work."""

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
SECONDS = 300
"""Ten JupyterLabs start at once, on two processors."""
ON_THE_BOARD = 30.0
"""Real seconds in which a try must be on the teacher's page, on a busy machine. It asks each second."""


def signs_in(browser: Browser, hub: Hub, name: str, password: str, address: str = "") -> Page:
    """Open an address of the hub and fill in the form that comes; don't wait for what comes then."""
    page = browser.new_context(viewport={"width": 1200, "height": 900}).new_page()
    page.set_default_timeout(SECONDS * 1000)
    page.goto(f"{hub.url}/{address}")
    page.locator("#username_input").fill(name)
    page.locator("#password_input").fill(password)
    page.locator("#login_submit").click(no_wait_after=True)
    return page


@pytest.mark.browser
@pytest.mark.ci("a class on a hub")
@pytest.mark.timeout(900)
@pytest.mark.skipif(not importlib.util.find_spec("jupyterhub"), reason="not installed: jupyterhub")
def test_ten_browsers_at_once_all_get_in_and_do_their_first_exercise() -> None:
    path = require_chromium()
    expect.set_options(timeout=SECONDS * 1000)
    with start_hub() as hub, sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=path, args=CHROMIUM_ARGUMENTS)
        password = (hub.folder / "password").read_text()
        pages = [signs_in(browser, hub, f"learner{number}", password) for number in range(LEARNERS)]
        for page in pages:
            run_cell(page, find_code_cell(page, "from aurora_lab import lab"))
        for page in pages:
            first = find_code_cell(page, 'lab.check("00.1")')
            run_cell(page, first)
            expect_output(first, "00.1")

        secret = (hub.folder / "teacher-password").read_text()
        teacher = signs_in(browser, hub, "teacher", secret, "services/class/")
        row = teacher.locator("tr", has_text="learner3")
        expect(row).to_be_visible(timeout=ON_THE_BOARD * 1000)
        tried = find_code_cell(pages[3], 'lab.check("00.1")')
        before, begun = row.inner_text(), time.monotonic()
        run_cell(pages[3], tried)
        expect(row).not_to_have_text(before, timeout=ON_THE_BOARD * 1000)
        assert time.monotonic() - begun < ON_THE_BOARD
        browser.close()
