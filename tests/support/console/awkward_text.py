"""Text that would run if a page took it for HTML, or a script took it for code."""

from playwright.sync_api import expect

from support.console.page import ConsolePage
from support.console.scripts import ScriptRunner

MARKER = "was-run"
AWKWARD_TEXT = (
    f"""</pre></td><b id="{MARKER}">it's</b> &amp; $(touch {MARKER}) `touch {MARKER}` $0 \\n {{{{7*7}}}} é"""
)


def assert_not_markup(console: ConsolePage) -> None:
    expect(console.page.locator(f"#{MARKER}")).to_have_count(0)


def assert_not_executed(runner: ScriptRunner) -> None:
    assert not (runner.folder / MARKER).exists()
