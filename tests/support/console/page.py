"""Uses the console in Chromium as a user would: by the roles and labels of its controls."""

import re
import secrets
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass

from playwright.sync_api import Browser, Locator, Page, expect

from aurora_lab.common.home import Home
from aurora_lab.console.app import create_app
from aurora_lab.console.host import Host
from aurora_lab.console.standalone import TokenAuthenticator, serve
from support.console.scripts import LANGUAGES
from support.live.region import PASSWORD

TIMEOUT_MS = 90_000
WIDE, NARROW = {"width": 1280, "height": 900}, {"width": 600, "height": 900}
TIME_ZONE = "Asia/Kolkata"
"""Not UTC, so that a time that isn't converted is wrong."""


@dataclass(frozen=True)
class ShownCode:
    action: str
    scripts: dict[str, str]
    """By `data-language`."""


class ConsolePage:
    def __init__(self, page: Page, home: Home) -> None:
        self.page, self.home = page, home

    def link(self, name: str) -> Locator:
        return self.page.get_by_role("main").get_by_role("link", name=name, exact=True)

    def button(self, name: str) -> Locator:
        return self.page.get_by_role("button", name=name, exact=True)

    def field(self, label: str) -> Locator:
        return self.page.get_by_label(label, exact=True)

    def row(self, name: str) -> Locator:
        """Return the table rows that have a cell with exactly this text."""
        return self.page.get_by_role("row").filter(has=self.page.get_by_role("cell", name=name, exact=True))

    def follow(self, link: str | Locator) -> None:
        """Click a link, and wait until the next page's scripts have run."""
        with self.page.expect_navigation():
            (self.link(link) if isinstance(link, str) else link).click()

    def navigate(self, entry: str) -> None:
        self.follow(
            self.page.get_by_role("navigation", name="Console").get_by_role("link", name=entry, exact=True)
        )

    def open_database(self, identifier: str, tab: str = "") -> None:
        self.navigate("Databases")
        self.follow(identifier)
        if tab:
            self.follow(tab)

    def select(self, identifier: str) -> None:
        self.navigate("Databases")
        self.field(f"Select {identifier}").check()
        expect(self.page.locator("#toolbar")).not_to_have_attribute("data-outdated", "")

    def choose_action(self, identifier: str, item: str) -> None:
        """Select a row of the list, and open an item of the menu Actions, or Modify."""
        self.select(identifier)
        if item != "Modify":
            self.page.get_by_text("Actions", exact=True).click()
        # An item that isn't possible yet has no `href`.
        self.follow(self.link(item).and_(self.page.locator("[href]")))

    def fill(self, values: dict[str, str | bool]) -> None:
        """Set fields by their labels. True and False are for checkboxes and radio buttons."""
        for label, value in values.items():
            field = self.field(label)
            if isinstance(value, bool):
                field.set_checked(value)
            elif field.evaluate("field => field.tagName") == "SELECT":
                field.select_option(label=value)
            else:
                field.fill(value)
                field.blur()
            self.wait_for_form()

    def fill_password(self, label: str = "Master password") -> None:
        self.fill({label: PASSWORD, "Confirm master password": PASSWORD})

    def unfold(self, section: str) -> None:
        self.page.get_by_role("heading", name=section, exact=True).click()

    def wait_for_form(self) -> None:
        expect(self.page.locator("form[aria-busy]")).to_have_count(0)

    def press(self, button: str) -> None:
        """Press a button that stays on the form's page, such as Continue."""
        self.button(button).click()
        self.wait_for_form()

    @property
    def banner(self) -> Locator:
        return self.page.locator("#banner .banner")

    @property
    def error(self) -> Locator:
        return self.page.locator("#form-error .notice")

    def submit(self, button: str) -> ShownCode | None:
        """Submit the form, and return the code in its banner. Fail with the form's error if there is one."""
        self.button(button).click()
        self.wait_for_banner()
        block = self.banner.locator("details.code")
        return self.read_code(block) if block.count() else None

    def wait_for_banner(self) -> None:
        expect(
            self.banner.or_(self.page.locator("form:not(.submitting) #form-error .notice"))
        ).to_be_visible()
        assert self.error.all_inner_texts() == []

    def read_code(self, block: Locator) -> ShownCode:
        """Open Show as code, and read what each language shows."""
        if block.get_attribute("open") is None:
            block.get_by_text("Show as code").click()
        scripts = {}
        for language, label in LANGUAGES.items():
            block.get_by_text(label, exact=True).click()
            scripts[language] = block.locator("pre:visible").inner_text()
            assert PASSWORD not in scripts[language]
        return ShownCode(block.get_attribute("data-action") or "", scripts)

    def expect_row(self, name: str, *cells: str) -> None:
        """Wait, without reloading the page, until a row has these cells."""
        for text in cells:
            expect(self.row(name).get_by_role("cell", name=text, exact=True)).to_be_visible()


@contextmanager
def serve_console(home: Home) -> Iterator[str]:
    """Serve the console in this process, and yield its address with the token."""
    token = secrets.token_hex()
    with serve(create_app(home.info, Host(TokenAuthenticator(token)))) as url:
        yield f"{url}/?token={token}"


@contextmanager
def open_console(browser: Browser, url: str, home: Home) -> Iterator[ConsolePage]:
    """Open the console in a new browser profile. Afterwards, fail if a script threw or broke the security policy."""
    options = {
        "viewport": WIDE,
        "timezone_id": TIME_ZONE,
        "reduced_motion": "reduce",  # without a GPU, an animation keeps a processor busy
        "permissions": ["clipboard-read", "clipboard-write"],
    }
    problems: list[str] = []
    with closing(browser.new_context(**options)) as context:
        context.set_default_timeout(TIMEOUT_MS)
        page = context.new_page()
        page.on("pageerror", lambda error: problems.append(str(error.stack)))
        page.on("console", lambda line: problems.extend(re.findall(".*Content Security Policy.*", line.text)))
        page.on(
            "response", lambda response: problems.extend([f"500 {response.url}"] * (response.status == 500))
        )
        page.goto(url)
        try:
            yield ConsolePage(page, home)
        except Exception as error:
            error.add_note(f"{problems}\n{page.url}\n{page.locator('body').aria_snapshot()}")
            raise
    assert problems == []
