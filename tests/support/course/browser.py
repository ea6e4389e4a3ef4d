"""Drives a JupyterLab that `aurora-lab` has started in a real browser, as a learner would."""

import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

import pytest
from playwright.sync_api import Locator, Page, expect, sync_playwright
from playwright.sync_api import TimeoutError as PlaywrightTimeoutError

from aurora_lab.common.home import Home
from aurora_lab.emulator.client import client
from support.environment import environment_without
from support.live.region import make_short_temp_folder

TIMEOUT_SECONDS = 90
RELOAD_IF_A_SCRIPT_IS_DROPPED = """
addEventListener("error", ({ target }) => target instanceof HTMLScriptElement && location.reload(), true)
"""
"""Chromium drops requests when a network interface is added or removed, which containers do."""
LOOPBACK_ONLY = "MAP * ~NOTFOUND, EXCLUDE 127.*, EXCLUDE localhost, EXCLUDE *.localhost"
CHROMIUM_ARGUMENTS = [
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    f"--host-resolver-rules={LOOPBACK_ONLY}",
]


def require_chromium() -> str:
    """Return the path of Chromium. Skip the test if it isn't installed."""
    for name in ("chromium", "chromium-browser", "google-chrome"):
        if path := shutil.which(name):
            return path
    pytest.skip("no Chromium on this machine")


@contextmanager
def serve_lesson(
    lesson: str = "05", progress: str = "", files: Mapping[str, str] | None = None
) -> Iterator[str]:
    """Run `aurora-lab open --no-browser` with a temporary home and workspace, and yield the URL that it prints.

    `progress` is the content of the learner's progress file, and `files` are those in their folder, by name.
    """
    folder = make_short_temp_folder()
    (folder / "home").mkdir()
    if progress:
        (folder / "home" / "progress.txt").write_text(progress, encoding="utf-8")
    for name, content in (files or {}).items():
        (folder / "work").mkdir(exist_ok=True)
        (folder / "work" / name).write_text(content, encoding="utf-8")
    environment = environment_without("AWS_", "PG", "JUPYTER")
    environment |= {"AURORA_LAB_HOME": f"{folder}/home", "AURORA_LAB_WORKSPACE": f"{folder}/work"}
    command = [sys.executable, "-m", "aurora_lab.cli", "open", *([lesson] if lesson else [])]
    try:
        with serve(command, environment, folder) as url:
            yield url
    finally:
        home = Home(folder / "home")
        client.stop_region(home)
        shutil.rmtree(home.data, ignore_errors=True)
        shutil.rmtree(folder, ignore_errors=True)


@contextmanager
def serve(command: list[str], environment: dict[str, str], folder: Path) -> Iterator[str]:
    """Run a command that opens JupyterLab, and yield the URL that it prints. The region outlives the block."""
    process = subprocess.Popen(
        [*command, "--no-browser"],
        env=environment,
        cwd=folder,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    )
    assert process.stdout is not None
    try:
        with process.stdout:
            yield next((line.strip() for line in process.stdout if "token=" in line), "")
    finally:
        process.send_signal(signal.SIGTERM)
        process.wait(TIMEOUT_SECONDS)


@contextmanager
def open_browser_page(url: str, profile: Path | None = None, blocked: str = "") -> Iterator[Page]:
    """Without a `profile`, the browser starts with an empty cache. `blocked` is a pattern of addresses."""
    path = require_chromium()
    assert url, "aurora-lab printed no address"
    with sync_playwright() as playwright:
        options = {"executable_path": path, "args": CHROMIUM_ARGUMENTS}
        viewport = {"width": 1200, "height": 1600}
        if profile is None:
            browser = playwright.chromium.launch(**options)
            page = browser.new_page(viewport=viewport)
        else:
            browser = playwright.chromium.launch_persistent_context(profile, viewport=viewport, **options)
            page = browser.new_page()
        if blocked:
            page.route(blocked, lambda route: route.fulfill(status=403))
        page.set_default_timeout(TIMEOUT_SECONDS * 1000)
        expect.set_options(timeout=TIMEOUT_SECONDS * 1000)
        # Chromium drops requests when a network interface is added or removed, which containers do. JupyterLab then
        # shows an error dialog. Close it, as a learner would.
        dialog = page.locator(".jp-Dialog")
        page.add_locator_handler(dialog, lambda locator: locator.get_by_role("button").last.click())
        _load_with_retry(page, url)
        yield page
        browser.close()


def _load_with_retry(page: Page, url: str) -> None:
    """Load the page, and reload it if a request was dropped. Reloading a page that is only slow would delay it."""
    failures: list[str | None] = []
    page.on("requestfailed", lambda request: failures.append(request.failure))
    for attempt in range(4):
        if attempt == 0 or set(failures) - {"net::ERR_ABORTED"}:
            failures.clear()
            page.goto(url)
        try:
            page.locator("h1").first.wait_for(timeout=30_000)
        except PlaywrightTimeoutError:
            if attempt == 3:
                raise
        else:
            return


def find_code_cell(page: Page, text: str) -> Locator:
    return page.locator(".jp-Notebook .jp-CodeCell").filter(has_text=text).first


def find_scratch_cell(page: Page, exercise: str) -> Locator:
    """Return a prediction's cell, with its hidden code made visible so that a test can type into it."""
    page.add_style_tag(
        content="[data-aurora-lab-hides-code] .jp-Cell-inputWrapper { display: flex !important }"
    )
    return find_code_cell(page, f'lab.predict("{exercise}"')


def show_optional_sections(page: Page) -> None:
    """Unfold them all. The viewport must have room for the whole lesson."""
    # JupyterLab adds cells only while the browser is idle, so each gets its own timeout.
    cells = page.locator(".jp-Notebook .jp-Cell")
    last_button = page.locator(".jp-MarkdownOutput").last.get_by_role("button", name="See your progress")
    while not last_button.count():
        expect(cells.nth(cells.count()).or_(last_button).first).to_be_attached()
    folded = page.get_by_role("button", name="Show this section")
    while count := folded.count():
        folded.first.click()
        expect(folded).to_have_count(count - 1)


def run_cell(page: Page, cell: Locator, source: str | None = None) -> None:
    """Run a cell with the keyboard. If `source` is given, type it into the cell first."""
    if cell.get_attribute("data-aurora-lab-hides-code") is None or cell.locator(".cm-content").is_visible():
        cell.locator(".cm-content").click()
    else:
        cell.click(position={"x": 40, "y": 8})
    # JupyterLab drops a request to run a cell while the kernel is starting. The toolbar's indicator says "idle" too
    # early, and a narrow panel hides it.
    expect(page.locator("#jp-main-statusbar")).to_contain_text(re.compile(r"\| (Idle|Busy)"))
    if source is not None:
        page.keyboard.press("Control+A")
        page.keyboard.insert_text(source)
    page.keyboard.press("Control+Enter")


def expect_output(cell: Locator, *fragments: str) -> None:
    """Wait until the cell's last output contains every fragment."""
    for fragment in fragments:
        expect(cell.locator(".jp-OutputArea-output").last).to_contain_text(fragment)
