"""Tests that a browser without the token, and a page of another origin, get nothing from the console."""

from collections.abc import Iterator
from contextlib import closing
from html import escape
from urllib.parse import urljoin

import pytest
from flask import Flask
from playwright.sync_api import Browser, expect

from aurora_lab.console.standalone import serve
from aurora_lab.testing.temporary_region import aws_client
from support.console.page import ConsolePage
from support.console.regions import create_cluster

pytestmark = [pytest.mark.browser, pytest.mark.slow]

CLUSTER = "confidential"
READ_SCRIPT = (
    """url => fetch(url, {credentials: "include"}).then(response => response.text(), () => "blocked")"""
)
EMBED_SCRIPT = """([tag, url]) => new Promise(resolve => document.body.append(Object.assign(
    document.createElement(tag), {src: url, onload: () => resolve("loaded"), onerror: () => resolve("blocked")})))"""


@pytest.fixture
def snapshot_form(console: ConsolePage) -> dict[str, str]:
    """Open the form Take snapshot, and return what its submission would send, with the valid CSRF token."""
    create_cluster(console.home, CLUSTER)
    console.choose_action(CLUSTER, "Take snapshot")
    return dict(console.page.locator("#form").evaluate("form => [...new FormData(form)]"))


@pytest.fixture
def other_page_url(console: ConsolePage, snapshot_form: dict[str, str]) -> Iterator[str]:
    """A page on another port, with a copy of that form."""
    inputs = "".join(
        f'<input name="{name}" value="{escape(value)}">' for name, value in snapshot_form.items()
    )
    html = (
        '<!doctype html><form method="post" '
        f'action="{escape(console.page.url)}">{inputs}<button>Send</button></form>'
    )
    app = Flask(__name__)
    app.add_url_rule("/", view_func=lambda: html)
    with serve(app) as url:
        yield url


def manual_snapshots(console: ConsolePage) -> list[object]:
    return list(
        aws_client(console.home).describe_db_cluster_snapshots(SnapshotType="manual")["DBClusterSnapshots"]
    )


def test_browser_without_the_token_gets_nothing(
    browser: Browser, console: ConsolePage, snapshot_form: dict[str, str]
) -> None:
    form_url = console.page.url
    paths = ("/", "/?token=", "/?token=wrong", "../databases", f"../clusters/{CLUSTER}", "/static/console.js")
    with closing(browser.new_context()) as context:
        page = context.new_page()
        for path in paths:
            response = page.goto(urljoin(form_url, path))
            assert response is not None and response.status == 403
            expect(page.locator("body")).to_have_text(
                "Open the address that `aurora-lab console` has printed, including its token."
            )
        assert context.request.post(form_url, form=snapshot_form).status == 403
    assert manual_snapshots(console) == []

    assert console.page.request.post(form_url, form=snapshot_form).ok, (
        "with the token, the same request works"
    )
    assert len(manual_snapshots(console)) == 1


@pytest.mark.extended
@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"], ids=["same site", "cross site"])
def test_page_of_another_origin_gets_nothing_in_a_signed_in_browser(
    console: ConsolePage, other_page_url: str, host: str
) -> None:
    """Browsers send cookies to every port of a host, so the page on 127.0.0.1 does have the console's cookie sent."""
    list_url = urljoin(console.page.url, "../databases")
    assert CLUSTER in console.page.evaluate(READ_SCRIPT, list_url)
    page = console.page.context.new_page()
    page.goto(other_page_url.replace("127.0.0.1", host))

    assert page.evaluate(READ_SCRIPT, list_url) == "blocked"
    assert page.evaluate(EMBED_SCRIPT, ["script", urljoin(list_url, "/static/theme.js")]) == "blocked"
    assert page.evaluate(EMBED_SCRIPT, ["img", urljoin(list_url, "/static/icon.svg")]) == "blocked"
    page.evaluate(EMBED_SCRIPT, ["iframe", list_url])
    assert CLUSTER not in page.frames[1].content()

    with page.expect_navigation() as navigation:
        page.get_by_role("button", name="Send").click()
    assert navigation.value.status == 403
    assert manual_snapshots(console) == []
