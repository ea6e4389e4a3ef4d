from collections.abc import Iterator
from contextlib import closing

import pytest
from playwright.sync_api import Browser, expect, sync_playwright

from support.console.page import TIMEOUT_MS, ConsolePage, open_console, serve_console
from support.console.regions import fake_region
from support.console.replay import Recorder
from support.console.scripts import start_script_runner
from support.course.browser import CHROMIUM_ARGUMENTS, require_chromium


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    """Not for the whole session, because Playwright keeps an event loop running, which other tests can't share."""
    path = require_chromium()
    expect.set_options(timeout=TIMEOUT_MS)
    with (
        sync_playwright() as playwright,
        closing(playwright.chromium.launch(executable_path=path, args=CHROMIUM_ARGUMENTS)) as chromium,
    ):
        yield chromium


@pytest.fixture(scope="module")
def recorder(browser: Browser) -> Iterator[Recorder]:
    with start_script_runner() as runner:
        yield Recorder(browser, runner)


@pytest.fixture
def console(browser: Browser) -> Iterator[ConsolePage]:
    """The console of an empty region with fake servers."""
    with fake_region() as home, serve_console(home) as url, open_console(browser, url, home) as page:
        yield page
