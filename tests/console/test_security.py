"""Tests of the guards against other origins, and of the host's authentication."""

import pytest
from werkzeug.wrappers import Response

from aurora_lab.console.app import create_app
from aurora_lab.console.host import Host
from support.console_client import ConsoleClient, open_app
from support.fakes.region import FakeRegion

FAILOVER = "actions/failover?instance=shop-2"


@pytest.mark.parametrize("path", ["/", "/us-west-2/databases", "/static/console.js", "/no/such/page"])
def test_host_refusal_covers_every_path(path: str) -> None:
    app = create_app(lambda: None, Host(lambda _request: Response("Who are you?", 401)))
    response = app.test_client().get(path)
    assert (response.status_code, response.text) == (401, "Who are you?")


@pytest.mark.parametrize("token", ["", "wrong", "ü"])
def test_post_without_the_csrf_token_changes_nothing(
    console_client: ConsoleClient, fake_lab: FakeRegion, token: str
) -> None:
    fake_lab.create_cluster("shop", 2)
    assert console_client.get(FAILOVER).send("submit", _csrf=token).status == 403
    assert (fake_lab.statuses("shop"), fake_lab.writer_id("shop")) == ({"available"}, "shop-1")


@pytest.mark.parametrize("site", ["cross-site", "same-site"])
def test_other_origin_can_link_but_not_post_fetch_or_frame(console_client: ConsoleClient, site: str) -> None:
    form = console_client.get("actions/create-parameter-group")

    def status(method: str, destination: str) -> int:
        headers = {"Sec-Fetch-Site": site, "Sec-Fetch-Dest": destination}
        return console_client.http.open(
            form.url, method=method, data=form.form_data(), headers=headers
        ).status_code

    assert status("GET", "document") == 200
    assert {status("POST", "document"), status("GET", "empty"), status("GET", "iframe")} == {403}


@pytest.mark.extended
def test_policy_allows_only_own_scripts_and_frames_and_pages_need_no_more(
    console_client: ConsoleClient,
) -> None:
    headers = console_client.http.get("/us-west-2/databases").headers
    assert {"default-src 'none'", "script-src 'self'", "frame-ancestors 'self'"} <= set(
        headers["Content-Security-Policy"].split("; ")
    )
    assert headers["Cache-Control"] == "no-store"
    page = console_client.get("actions/create-database?method=easy")
    assert not page.soup.select("script:not([src]), style, [style], [onclick]")
    assert "This is not AWS" in page.text("header")


def test_csrf_token_depends_only_on_the_hosts_secret() -> None:
    first, same, other = (open_app(None, secret=secret).jinja_env.globals["csrf_token"] for secret in "aab")
    assert first == same != other
