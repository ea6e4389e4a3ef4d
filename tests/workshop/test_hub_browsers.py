"""Tests a class's JupyterHub with learners in real browsers."""

import importlib.util
import re

import psutil
import pytest
from playwright.sync_api import Browser, Page, expect, sync_playwright

from aurora_lab.course.formats.lesson_source import strip_solution_markers
from support.course.browser import (
    CHROMIUM_ARGUMENTS,
    require_chromium,
)
from support.course.browser_learner import BrowserLearner
from support.course.jupyterhub import Hub, run_hub, sign_in, workshop_folder
from support.waiting import eventually

TIMEOUT_SECONDS = 300
"""A generous limit, because several JupyterLabs may start at once on only two processors."""
CHOICES = {"ann": ("JupyterLab Dark", "01_"), "ben": ("JupyterLab Dark High Contrast", "02_")}
"""Each learner's theme, and the lesson in their second tab."""


def submit_login(browser: Browser, hub: Hub, name: str, password: str, address: str = "") -> Page:
    """Open a path on the hub and submit the login form, without waiting for the next page."""
    page = browser.new_context(viewport={"width": 1200, "height": 900}, ignore_https_errors=True).new_page()
    page.set_default_timeout(TIMEOUT_SECONDS * 1000)
    page.goto(f"{hub.url}/{address}")
    page.locator("#username_input").fill(name)
    page.locator("#password_input").fill(password)
    page.locator("#login_submit").click(no_wait_after=True)
    return page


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
@pytest.mark.root
@pytest.mark.timeout(1800)
@pytest.mark.skipif(not importlib.util.find_spec("jupyterhub"), reason="not installed: jupyterhub")
def test_two_learners_keep_their_own_theme_and_tabs_also_after_a_restart() -> None:
    path = require_chromium()
    expect.set_options(timeout=TIMEOUT_SECONDS * 1000)
    with workshop_folder() as folder, sync_playwright() as playwright:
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


@pytest.mark.browser
@pytest.mark.slow
@pytest.mark.root
@pytest.mark.timeout(1800)
def test_tab_says_that_its_server_has_stopped_only_if_it_has() -> None:
    expect.set_options(timeout=TIMEOUT_SECONDS * 1000)
    with workshop_folder() as folder, sync_playwright() as playwright, run_hub(folder) as first:
        browser = playwright.chromium.launch(executable_path=require_chromium(), args=CHROMIUM_ARGUMENTS)
        page = submit_login(browser, first, "ann", (folder / "password").read_text())
        expect(page.locator("#jp-main-statusbar")).to_contain_text("Idle")
        for process in (first.process, psutil.Process(int((folder / "jupyterhub-proxy.pid").read_text()))):
            process.kill()
        notice = page.get_by_role("alert").filter(has_text="The connection is lost")
        expect(notice).to_be_visible()
        has_stopped = page.locator(".jp-Dialog", has_text=re.compile("has stopped|not running"))
        # JupyterLab shows one dialog at a time, and has others for a request that fails.
        other = page.locator(".jp-Dialog", has_not_text=re.compile("has stopped|not running"))
        page.add_locator_handler(
            other, lambda dialog: dialog.get_by_role("button").last.click(), no_wait_after=True
        )
        with run_hub(folder, ports=first.ports):
            expect(notice).to_be_hidden()
            assert has_stopped.count() == 0
            teacher = sign_in(first.url, "teacher", (folder / "teacher-password").read_text())
            teacher._request("hub/api/users/ann/server", method="DELETE")
            expect(has_stopped).to_be_visible()
        browser.close()
