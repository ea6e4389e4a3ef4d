"""Tests the live map's JavaScript in a browser, without JupyterLab."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Page, sync_playwright

from aurora_lab.authoring.animation import RECORDING_FILE
from aurora_lab.course.places import find_places
from aurora_lab.course.views import live_map
from aurora_lab.course.views.failover_player import PLAYER_CSS_FILE, player_state
from support.course.browser import CHROMIUM_ARGUMENTS, require_chromium

pytestmark = [pytest.mark.browser]

SCRIPT = Path(live_map.__file__).with_suffix(".js")
RENDER_WIDGET = """async ([script, shown]) => {
    const {default: widget} = await import("data:text/javascript;base64," + btoa(unescape(encodeURIComponent(script))));
    const traits = {shown, kept: {}};
    const on = (_, update) => { window.show = (next, trait = "shown") => { traits[trait] = next; update(); }; };
    const model = {get: name => traits[name], on};
    widget.render({model, el: document.body});
    window.first = document.querySelector("text");
}"""
INSPECT_DOM = """() => {
    const picture = document.querySelector(".aurora-lab-map-picture");
    const wanted = Object.assign(picture.cloneNode(), {innerHTML: window.svg});
    return [picture.isEqualNode(wanted), document.querySelector("text") === window.first];
}"""


def frame(lag: int, extra: str = "", width: int = 3) -> dict[str, Any]:
    """Return a widget state as the kernel sends it."""
    svg = (
        f"<svg viewBox='0 0 9 9' style=\"--al-ink:red\"><g><title>a &amp; b, {lag} ms</title>"
        f"<rect width='{width}' data-id='it&#x27;s'/><text x='1'>&lt;{lag}&gt; ms</text></g>{extra}</svg>"
    )
    return {"svg": svg, "words": f"{lag} ms", "state": "live", "note": "", "changes": [], "activity": []}


@pytest.fixture
def page() -> Iterator[Page]:
    path = require_chromium()
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=path, args=CHROMIUM_ARGUMENTS)
        yield browser.new_page()
        browser.close()


def show_frame(page: Page, state: dict[str, Any]) -> list[bool]:
    """Show a frame. Return whether the DOM matches it, and whether the first frame's nodes were reused."""
    page.evaluate("shown => { window.svg = shown.svg; window.show(shown); }", state)
    result: list[bool] = page.evaluate(INSPECT_DOM)
    return result


@pytest.mark.slow
def test_update_reuses_dom_nodes_unless_svg_structure_changes(page: Page) -> None:
    page.evaluate(RENDER_WIDGET, [SCRIPT.read_text(encoding="utf-8"), frame(20)])
    assert show_frame(page, frame(21)) == [True, True]
    assert show_frame(page, frame(22, width=4)) == [True, True]
    assert show_frame(page, frame(23, extra="<path d='M 0 0'/>")) == [True, False]
    assert show_frame(page, frame(24)) == [True, False]
    assert page.locator("pre").last.text_content() == "24 ms"


@pytest.mark.slow
def test_kept_frame_stays_until_learner_asks_for_live_one(page: Page) -> None:
    page.evaluate(RENDER_WIDGET, [SCRIPT.read_text(encoding="utf-8"), frame(1)])
    text, button = page.locator("svg text"), page.get_by_role("button")
    assert button.count() == 0
    page.evaluate("([kept, live]) => { show(kept, 'kept'); show(live); }", [frame(1), frame(2)])
    assert text.text_content() == "<1> ms"
    button.click()
    assert text.text_content() == "<2> ms"
    page.evaluate("last => show(last)", frame(3) | {"state": "still"})
    assert (text.text_content(), button.count()) == ("<1> ms", 0)


@pytest.mark.slow
def test_learner_keeps_their_step_when_the_failover_gains_one_or_gets_old(page: Page) -> None:
    recording = json.loads((find_places().solutions / RECORDING_FILE).read_text(encoding="utf-8"))
    page.add_style_tag(path=PLAYER_CSS_FILE)
    page.evaluate(RENDER_WIDGET, [SCRIPT.read_text(encoding="utf-8"), frame(1)])
    offer, show = page.locator(".aurora-lab-map-failover > summary"), "state => show(state, 'failover')"
    assert not offer.is_visible()
    page.evaluate(show, player_state({**recording, "steps": recording["steps"][:2]}))
    for key in ("Tab", "Enter", "Tab", "ArrowRight"):
        page.keyboard.press(key)
    page.evaluate(show, player_state(recording))
    page.keyboard.press("ArrowRight")
    page.evaluate(show, {})
    assert "bakery-2 is promoted" in page.locator(".aurora-lab-failover p:visible").inner_text()
