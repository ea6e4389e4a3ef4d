"""Tests of the application's routing, its error pages and its hooks for a host."""

import pytest
from bs4 import BeautifulSoup
from flask import g, render_template_string

from aurora_lab.console.actions.registry import ACTIONS
from aurora_lab.console.app import MAX_REQUEST_BYTES, NAVIGATION
from aurora_lab.console.host import NavEntry
from support.console_client import ConsoleClient, open_app
from support.fakes.region import FakeRegion


def test_every_link_is_below_the_mount_point(console_client: ConsoleClient, fake_lab: FakeRegion) -> None:
    fake_lab.create_cluster("shop")
    base_url = "http://localhost/user/ann/console"
    assert console_client.http.get("/", base_url=base_url).location == "/user/ann/console/us-west-2/databases"
    page = BeautifulSoup(
        console_client.http.get("/us-west-2/clusters/shop", base_url=base_url).text, "html.parser"
    )
    urls = {str(item[name]) for name in ("href", "src", "data-live") for item in page.select(f"[{name}]")}
    assert {url for url in urls if not url.startswith("/user/ann/console/")} == {"", "#main"}


def test_host_adds_a_page_and_a_script() -> None:
    app = open_app(None, navigation=[NavEntry("Live map", "map")], scripts=["host/map.js"])
    template = '{% extends "layout.html" %}{% block content %}Map of {{ name }}{% endblock %}'
    app.add_url_rule(
        "/<region>/map", "map", lambda: render_template_string(template, title="Map", name=g.region)
    )
    page = ConsoleClient(app).get("/eu-west-1/map")
    assert "Map of eu-west-1" in page.text()
    assert page.text(".side-nav [aria-current]") == "Live map"
    assert page.soup.select("script[src='/host/map.js']")


@pytest.mark.extended
def test_every_entry_of_the_navigation_opens(console_client: ConsoleClient, fake_lab: FakeRegion) -> None:
    fake_lab.create_cluster("shop")
    links = console_client.get("databases").soup.select(".side-nav a")
    pages = [console_client.get(str(link["href"])) for link in links]
    assert [(page.status, page.text(".side-nav [aria-current]")) for page in pages] == [
        (200, entry.label) for entry in NAVIGATION
    ]


def test_stopped_region_says_how_to_start_it() -> None:
    page = ConsoleClient(open_app(None)).get("databases")
    assert (page.status, page.error) == (503, "The region is not running. Start it with `aurora-lab start`.")


@pytest.mark.extended
@pytest.mark.parametrize(
    "url",
    [
        "/mars-1/databases",
        "clusters/none",
        "instances/none",
        "actions/none",
        "parameter-groups/cluster/none",
        "instances/none/log?file=a",
    ],
)
def test_unknown_name_is_not_found(console_client: ConsoleClient, url: str) -> None:
    page = console_client.get(url)
    assert page.status == 404
    assert "none" in page.error or "mars-1" in page.error


@pytest.mark.extended
def test_action_without_its_resource_gets_an_error_page(console_client: ConsoleClient) -> None:
    actions = [name for name in ACTIONS if name not in ("create-database", "create-parameter-group")]
    assert [name for name in actions if not console_client.get(f"actions/{name}").error] == []


def test_oversized_form_is_refused(console_client: ConsoleClient) -> None:
    page = console_client.get("actions/create-parameter-group").send("submit", name="x" * MAX_REQUEST_BYTES)
    assert (page.status, page.error) == (413, "The form is too large: the limit is 1 MB.")
