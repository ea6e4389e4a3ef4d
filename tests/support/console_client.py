"""Uses the console through Flask's test client, as a browser with the console's script would."""

from typing import Any

from bs4 import BeautifulSoup, Tag
from flask import Flask
from werkzeug.datastructures import MultiDict

from aurora_lab.common.home import DEFAULT_REGION, RegionInfo
from aurora_lab.console.app import create_app
from aurora_lab.console.host import Host

PASSWORD = "console-password-1"
LOGIN = {"Master password": PASSWORD, "Confirm master password": PASSWORD}
CONFIRMED = {"To confirm, type delete me": "delete me"}


def text_of(element: Tag | None) -> str:
    return " ".join(element.get_text().split()) if element is not None else ""


def region_info(http_port: int) -> RegionInfo:
    return RegionInfo(1, http_port, "127.0.0.1", 5432, "", DEFAULT_REGION, "fake")


def open_app(info: RegionInfo | None, **host: Any) -> Flask:
    """Return a console that lets everybody in, and raises its own errors."""
    app = create_app(lambda: info, Host(lambda _request: None, **host))
    app.testing = True
    return app


class Page:
    def __init__(self, console: ConsoleClient, url: str, response: Any) -> None:
        self.console, self.url, self.status, self.html = console, url, response.status_code, response.text
        self.soup = BeautifulSoup(self.html, "html.parser")

    def text(self, selector: str = "main") -> str:
        return text_of(self.soup.select_one(selector))

    def rows(self, selector: str) -> list[list[str]]:
        return [list(map(text_of, row.select("td"))) for row in self.soup.select(f"{selector} tbody tr")]

    def facts(self) -> dict[str, str]:
        return {text_of(item.dt): text_of(item.dd) for item in self.soup.select(".facts > div")}

    def code(self, language: str = "cli") -> str:
        block = self.soup.select_one(f"pre[data-language={language}]")
        assert block is not None, self.text()
        return block.get_text()

    @property
    def error(self) -> str:
        return self.text("#form-error") or self.text("#error-message")

    def follow(self, label: str) -> Page:
        links = [link for link in (self.soup.main or self.soup).select("a") if text_of(link) == label]
        assert links, f"no link {label!r} in: {self.text()}"
        return self.console.get(str(links[0]["href"]))

    def next_page(self) -> Page:
        return self.follow("Continue")

    def control(self, label: str) -> Tag:
        for element in self.soup.select("form label"):
            if text_of(element) == label:
                control = self.soup.find(id=element["for"]) if element.get("for") else element.input
                assert isinstance(control, Tag)
                return control
        raise AssertionError(f"no control {label!r} in: {self.text()}")

    def fill(self, values: dict[str, Any]) -> Page:
        """Set controls by label, in order. Return the page after the refreshes that this causes."""
        page = self
        for label, value in values.items():
            control = page.control(label)
            if control.name == "select":
                options = control.select("option")
                assert value in map(text_of, options), f"no option {value!r} for {label!r}"
                for option in options:
                    _set_flag(option, "selected", text_of(option) == value)
            elif control["type"] in ("radio", "checkbox"):
                for other in page.soup.select("input[type=radio]"):
                    if other.get("name") == control["name"]:
                        _set_flag(other, "checked", False)
                _set_flag(control, "checked", value)
            else:
                control["value"] = str(value)
            if control.has_attr("data-refreshes"):
                page = page.send("review" if page.soup.select("#summary") else "refresh")
        return page

    def press(self, label: str | None = None) -> Page:
        """Press a button of the form, by default the primary one."""
        buttons = self.soup.select("form button[name=_step]")
        return self.send(str(next(item["value"] for item in buttons if label in (None, text_of(item)))))

    def submit(self, values: dict[str, Any] | None = None) -> Page:
        """Fill in the form, and press its primary button until the action has succeeded."""
        page = self.fill(values or {}).press()
        if page.soup.select_one("#summary") is not None and not page.error:
            page = page.press()
        assert page.soup.select_one("#result") is not None, page.error or page.text()
        return page

    def form_data(self) -> MultiDict[str, str]:
        data: MultiDict[str, str] = MultiDict()
        for control in self.soup.select("form input[name], form select"):
            if control.name == "select":
                data.add(
                    str(control["name"]),
                    str((control.select("[selected]") or control.select("option"))[0]["value"]),
                )
            elif control["type"] not in ("radio", "checkbox"):
                data.add(str(control["name"]), str(control.get("value", "")))
            elif control.has_attr("checked"):
                data.add(str(control["name"]), str(control.get("value", "on")))
        return data

    def run_sql(self, sql: str, **fields: str) -> Page:
        return self.send("", sql=sql, **fields)

    def send(self, step: str, **fields: str) -> Page:
        data = self.form_data()
        for name, value in {"_step": step, **fields}.items():
            data[name] = value
        page = Page(self.console, self.url, self.console.http.post(self.url, data=data))
        # The script keeps passwords in the page, since the server doesn't send them back.
        for control in page.soup.select("input[type=password]"):
            control["value"] = data.get(str(control["name"]), "")
        return page


class ConsoleClient:
    def __init__(self, app: Flask) -> None:
        self.http = app.test_client()

    def get(self, url: str) -> Page:
        """Open a page. A URL without a leading slash is in the default Region."""
        response = self.http.get(
            url if url.startswith("/") else f"/{DEFAULT_REGION}/{url}", follow_redirects=True
        )
        return Page(self, response.request.full_path, response)

    def act(self, action: str, values: dict[str, Any] | None = None) -> Page:
        """Open `actions/ACTION`, where ACTION includes the query string, and submit the form."""
        return self.get(f"actions/{action}").submit(values)


def _set_flag(element: Tag, name: str, is_set: bool) -> None:
    element.attrs.pop(name, None)
    if is_set:
        element[name] = ""
