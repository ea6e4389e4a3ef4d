"""Does the tutorial with only the keyboard."""

import pytest
from playwright.sync_api import Locator, expect

from support.console.page import ConsolePage
from support.live.region import PASSWORD

pytestmark = [pytest.mark.browser, pytest.mark.slow]

MAX_TAB_STOPS = 120


class KeyboardUser:
    def __init__(self, console: ConsolePage) -> None:
        self._console, self._page = console, console.page

    def press(self, key: str) -> None:
        self._page.keyboard.press(key)

    def tab_to(self, control: Locator) -> None:
        expect(control).to_be_visible()
        for _ in range(MAX_TAB_STOPS):
            if control.evaluate("control => control === document.activeElement"):
                return
            self.press("Tab")
        pytest.fail(f"Tab doesn't reach {control}")

    def follow(self, link: str) -> None:
        self.tab_to(self._console.link(link).and_(self._page.locator("[href]")))
        with self._page.expect_navigation():
            self.press("Enter")

    def choose_next(self, checked: str, chosen: str) -> None:
        """Move to the next radio button, which must keep the focus when the form is refreshed."""
        self.tab_to(self._console.field(checked))
        self.press("ArrowDown")
        self._console.wait_for_form()
        expect(self._console.field(chosen)).to_be_checked()
        expect(self._console.field(chosen)).to_be_focused()

    def type_into(self, label: str, text: str) -> None:
        self.tab_to(self._console.field(label))
        self._page.keyboard.type(text)

    def submit(self, control: Locator) -> None:
        self.tab_to(control)
        self.press("Enter")
        self._console.wait_for_banner()

    def choose_action(self, row_number: int, item: str) -> None:
        self.tab_to(self._page.get_by_role("radio", name="Select").first)
        for key in ("Space", *["ArrowDown"] * row_number):
            self.press(key)
        self.tab_to(self._page.locator("#actions-menu"))
        self.press("Enter")
        self.follow(item)


def test_tutorial_forms_work_with_only_the_keyboard(console: ConsolePage) -> None:
    page, keys = console.page, KeyboardUser(console)
    keys.follow("Create database")
    keys.choose_next("Full configuration", "Easy create")
    keys.choose_next("Production", "Dev/Test")
    keys.type_into("DB cluster identifier", "keys")
    keys.type_into("Master password", PASSWORD)
    keys.type_into("Confirm master password", "a typo")
    keys.press("Enter")
    expect(page.locator("#form-error")).to_be_focused()
    keys.type_into("Confirm master password", PASSWORD)
    keys.submit(console.field("Confirm master password"))
    console.expect_row("keys-instance-1", "Available", "db.t4g.large")

    keys.tab_to(console.banner.get_by_text("Show as code"))
    keys.press("Enter")
    keys.choose_next("AWS CLI", "boto3")
    expect(console.banner.locator("pre:visible")).to_contain_text("rds.create_db_cluster(")
    keys.press("Tab")
    expect(console.banner.get_by_role("button", name="Copy")).to_be_focused()

    keys.choose_action(0, "Add reader")
    keys.submit(console.button("Add reader"))
    console.expect_row("keys-instance-2", "Available", "Reader instance")
    keys.choose_action(2, "Failover")
    keys.submit(console.button("Failover"))
    console.expect_row("keys-instance-2", "Writer instance")
    console.expect_row("keys-instance-1", "Available")
    keys.choose_action(1, "Delete")
    keys.type_into("To confirm, type delete me", "delete me")
    keys.submit(console.field("To confirm, type delete me"))
    expect(console.row("keys-instance-1")).to_have_count(0)
