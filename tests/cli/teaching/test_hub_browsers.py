"""Tests a class's JupyterHub with learners in real browsers."""

from __future__ import annotations

import importlib.util
import time

import pytest
from playwright.sync_api import Browser, Page, expect, sync_playwright

from aurora_lab.course.formats.lesson_source import strip_solution_markers
from support import marks
from support.course.browser import (
    CHROMIUM_ARGUMENTS,
    expect_output,
    find_code_cell,
    require_chromium,
    run_cell,
)
from support.course.browser_learner import BrowserLearner
from support.course.jupyterhub import Hub, run_hub, start_hub
from support.temp_folders import temporary_server_folder
from support.waiting import eventually

LEARNERS = 10
TIMEOUT_SECONDS = 300
"""A generous limit, because ten JupyterLabs may start at once on only two processors."""
MAX_PAGE_DELAY_SECONDS = 30.0
"""The deadline for an attempt to appear on the teacher's page. The page polls every second."""
CHOICES = {"ann": ("JupyterLab Dark", "01_"), "ben": ("JupyterLab Dark High Contrast", "02_")}
"""Each learner's theme, and the lesson in their second tab."""


def submit_login(browser: Browser, hub: Hub, name: str, password: str, address: str = "") -> Page:
    """Open a path on the hub and submit the login form, without waiting for the next page."""
    page = browser.new_context(viewport={"width": 1200, "height": 900}).new_page()
    page.set_default_timeout(TIMEOUT_SECONDS * 1000)
    page.goto(f"{hub.url}/{address}")
    page.locator("#username_input").fill(name)
    page.locator("#password_input").fill(password)
    page.locator("#login_submit").click(no_wait_after=True)
    return page


@marks.isolated_cli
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


def take_lesson_00_in_turns(pages: list[Page]) -> None:
    learners = [BrowserLearner(page, "00") for page in pages]
    for cells in zip(*(learner.core_cells() for learner in learners), strict=True):
        for learner, cell in zip(learners, cells, strict=True):
            if cell.role == "prediction":
                learner.predict(cell)
            elif cell.kind == "code":
                answer = strip_solution_markers(cell.source) if cell.role == "answer" else None
                output = learner.run(cell, answer)
                assert cell.role != "check" or "passed" in output, output


def change_theme_and_open_tab(page: Page, hub: Hub, name: str) -> None:
    theme, lesson = CHOICES[name]
    page.set_viewport_size({"width": 1200, "height": 900})
    for item in ("Settings", "Theme", theme):
        page.locator(".lm-MenuBar-itemLabel, .lm-Menu-itemLabel").get_by_text(item, exact=True).click()
    expect(page.locator("body")).to_have_attribute("data-jp-theme-name", theme)
    if not page.locator(".jp-DirListing").is_visible():
        page.get_by_role("tab", name="File Browser").click()
    page.locator(".jp-DirListing-itemText", has_text=lesson).dblclick()
    layouts = hub.home(name).folder / "jupyter" / "layouts"
    eventually(lambda: any(lesson in file.read_text() for file in layouts.glob("*")), "the layout is saved")


def assert_only_own_theme_and_tabs(page: Page, name: str) -> None:
    theme, lesson = CHOICES[name]
    expect(page.locator("body")).to_have_attribute("data-jp-theme-name", theme)
    tabs = page.locator("#jp-main-dock-panel .lm-TabBar-tabLabel")
    expect(tabs.filter(has_text=lesson)).to_have_count(1)
    others = tuple(other for _, other in CHOICES.values() if other != lesson)
    assert not [label for label in tabs.all_inner_texts() if label.startswith(others)]


@pytest.mark.browser
@pytest.mark.slow
@pytest.mark.timeout(1800)
@pytest.mark.skipif(not importlib.util.find_spec("jupyterhub"), reason="not installed: jupyterhub")
def test_two_learners_keep_their_own_theme_and_tabs_also_after_a_restart() -> None:
    path = require_chromium()
    expect.set_options(timeout=TIMEOUT_SECONDS * 1000)
    with temporary_server_folder() as folder, sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=path, args=CHROMIUM_ARGUMENTS)
        with run_hub(folder) as hub:
            password = (folder / "password").read_text()
            pages = {name: submit_login(browser, hub, name, password) for name in CHOICES}
            requests = []
            pages["ann"].on("request", lambda request: requests.append(request.url))
            take_lesson_00_in_turns(list(pages.values()))
            assert {"no_track_activity=1" in url for url in requests if "/aurora-lab/map?" in url} == {True}
            for name, page in pages.items():
                expect(page.locator("body")).to_have_attribute("data-jp-theme-name", "JupyterLab Light")
                change_theme_and_open_tab(page, hub, name)
            for name, page in pages.items():
                page.reload()
                assert_only_own_theme_and_tabs(page, name)
                page.close()
        with run_hub(folder) as hub:
            for name, closed in pages.items():
                page = closed.context.new_page()  # The name belongs to this browser.
                page.goto(hub.url)
                assert_only_own_theme_and_tabs(page, name)
        browser.close()
