"""The live map's script in a browser, without JupyterLab: it changes what is drawn, and draws nothing twice."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Page, sync_playwright

from aurora_lab.course.views import live_map
from support.course.browser import CHROMIUM_ARGUMENTS, require_chromium

pytestmark = [pytest.mark.browser]

SCRIPT = Path(live_map.__file__).with_suffix(".js")
START = """async ([script, shown]) => {
    const {default: widget} = await import("data:text/javascript;base64," + btoa(unescape(encodeURIComponent(script))));
    const model = {get: () => shown, on: (_, update) => { window.show = next => { shown = next; update(); }; }};
    widget.render({model, el: document.body});
    window.first = document.querySelector("text");
}"""
LOOK = """() => {
    const picture = document.querySelector(".aurora-lab-map-picture");
    const wanted = Object.assign(picture.cloneNode(), {innerHTML: window.svg});
    return [picture.isEqualNode(wanted), document.querySelector("text") === window.first];
}"""


def frame(lag: int, extra: str = "", width: int = 3) -> dict[str, Any]:
    """What the kernel sends."""
    svg = (
        f"<svg viewBox='0 0 9 9' style=\"--al-ink:red\"><g><title>a &amp; b, {lag} ms</title>"
        f"<rect width='{width}' data-id='it&#x27;s'/><text x='1'>&lt;{lag}&gt; ms</text></g>{extra}</svg>"
    )
    return {"svg": svg, "words": f"{lag} ms", "state": "live", "note": "", "said": [], "lately": []}


@pytest.fixture
def page() -> Iterator[Page]:
    path = require_chromium()
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=path, args=CHROMIUM_ARGUMENTS)
        yield browser.new_page()
        browser.close()


def show(page: Page, shown: dict[str, Any]) -> list[bool]:
    """Show a frame. Returns whether it is on the screen as drawn, in the same nodes."""
    page.evaluate("shown => { window.svg = shown.svg; window.show(shown); }", shown)
    found: list[bool] = page.evaluate(LOOK)
    return found


def test_what_has_changed_is_written_into_the_nodes_that_are_there(page: Page) -> None:
    page.evaluate(START, [SCRIPT.read_text(encoding="utf-8"), frame(20)])
    assert show(page, frame(21)) == [True, True]
    assert show(page, frame(22, width=4)) == [True, True]
    assert show(page, frame(23, extra="<path d='M 0 0'/>")) == [True, False]
    assert show(page, frame(24)) == [True, False]
    assert page.locator("pre").last.text_content() == "24 ms"
