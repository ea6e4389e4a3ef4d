"""Checks our own controls in a lesson with axe-core, and by keyboard."""

import pytest
from axe_playwright_python.base import AXE_SCRIPT
from playwright.sync_api import expect

pytestmark = [pytest.mark.slow, pytest.mark.browser]

OUR_CONTROLS = (
    ":is(.aurora-lab-toolbar-button, .aurora-lab-button, ul:has(> .aurora-lab-option), a[role=button])"
)
RUN_AXE = """async (selector) => (await axe.run(selector, {resultTypes: ["violations"], preload: false})).violations
    .flatMap(({id, nodes}) => nodes.filter(({impact}) => ["serious", "critical"].includes(impact))
    .map(({html}) => `${id}: ${html}`))"""


def test_options_and_toolbar_buttons_pass_axe_and_work_by_keyboard(lesson_page):
    option = lesson_page.locator(".aurora-lab-option").first
    option.scroll_into_view_if_needed()
    console = lesson_page.get_by_role("button", name="Console", exact=True)
    expect(console).to_be_visible()
    lesson_page.evaluate(AXE_SCRIPT)
    assert lesson_page.evaluate(RUN_AXE, OUR_CONTROLS) == []
    option.press("Enter")
    expect(option).to_have_attribute("aria-pressed", "true")
    console.press("Enter")
    expect(lesson_page.locator("iframe.aurora-lab-console")).to_be_visible()
