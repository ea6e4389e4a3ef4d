"""Tests the console behind a Jupyter server: who gets in, that it loads late, and that it doesn't block."""

import http.client
import json
import re
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode, urlsplit

import psutil
import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.lab import CONSOLE_PAGES
from aurora_lab.emulator.client import client
from support.commands import run_command
from support.course.jupyterlab import TIMEOUT_SECONDS, JupyterLab, learner_environment, start_jupyterlab
from support.temp_folders import temporary_server_folder
from support.waiting import eventually

CONSOLE = "/aurora-lab/console"
CALLS = {"source": "", "title": "List", "language": "boto3", "cli": "aws rds list", "boto3": "rds.list()"}
needs_jupyterlab = pytest.mark.slow


@dataclass
class Browser:
    """Sends requests with JupyterLab's login cookie, and follows no redirect."""

    lab: JupyterLab
    home: Home
    cookies: str = ""

    def request(self, path: str, body: str | None = None, **headers: str) -> tuple[int, Any, str]:
        connection = http.client.HTTPConnection(urlsplit(self.lab.url).netloc, timeout=TIMEOUT_SECONDS)
        defaults = {"Cookie": self.cookies, "Content-Type": "application/x-www-form-urlencoded"}
        named = {name.replace("_", "-"): value for name, value in headers.items()}
        try:
            connection.request("GET" if body is None else "POST", path, body, defaults | named)
            response = connection.getresponse()
            return response.status, response.headers, response.read().decode()
        finally:
            connection.close()

    def post_calls(self, body: object) -> tuple[int, Any]:
        status, _, text = self.request(
            f"{CONSOLE}-calls", json.dumps(body), Authorization=f"token {self.lab.token}"
        )
        return status, json.loads(text)


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with temporary_server_folder() as folder:
        home = Home(folder / "home")
        environ = learner_environment(folder)
        environ |= {"AURORA_LAB_HOME": str(home.folder), "AURORA_LAB_WORKSPACE": str(folder / "work")}
        try:
            with start_jupyterlab(folder, environ) as lab:
                browser = Browser(lab, home)
                _, headers, _ = browser.request(f"/lab?token={lab.token}")
                browser.cookies = "; ".join(item.partition(";")[0] for item in headers.get_all("Set-Cookie"))
                yield browser
        finally:
            client.stop_region(home)


@pytest.mark.extended
def test_server_extension_imports_nothing_of_the_console() -> None:
    code = (
        "import sys, aurora_lab.jupyter.console_server;"
        "print([name for name in ('aurora_lab.console', 'flask', 'botocore') if name in sys.modules])"
    )
    assert run_command([sys.executable, "-c", code]).stdout.strip() == "[]"


@needs_jupyterlab
@pytest.mark.parametrize("page", CONSOLE_PAGES)
def test_each_page_of_lab_console_opens_below_the_prefix(browser: Browser, page: str) -> None:
    _, headers, _ = browser.request(f"{CONSOLE}/host/open/{page}")
    assert headers["Location"] == f"{CONSOLE}/us-west-2/{page}"
    status, headers, text = browser.request(headers["Location"])
    if page == "query":  # the query editor asks for a cluster first, and this region has none
        status, headers, text = browser.request(headers["Location"])
        assert "needs an Aurora cluster" in text
    assert status == (422 if page == "query" else 200)
    [policy] = headers.get_all("Content-Security-Policy")
    assert "script-src 'self'" in policy
    assert f'src="{CONSOLE}/host/console_host.js"' in text


@needs_jupyterlab
@pytest.mark.parametrize("path", ["/us-west-2/databases", "/us-west-2/map/frame", "/host/console_host.js"])
def test_anonymous_and_cross_origin_requests_get_nothing(browser: Browser, path: str) -> None:
    assert browser.request(CONSOLE + path)[0] == 200
    status, headers, text = browser.request(CONSOLE + path, Cookie="")
    assert (status, headers["Location"].partition("?")[0], text) == (302, "/login", "")
    for headers in (
        {"Sec_Fetch_Site": "same-site", "Sec_Fetch_Dest": "iframe"},
        {"Sec_Fetch_Site": "cross-site"},
        {"Origin": "http://127.0.0.1:1"},
        {"Host": "elsewhere.example"},
    ):
        assert browser.request(CONSOLE + path, **headers)[0] == 403, headers


@needs_jupyterlab
def test_form_needs_login_origin_and_token(browser: Browser) -> None:
    path = f"{CONSOLE}/us-west-2/actions/create-database"
    [token] = set(re.findall(r'name="_csrf" value="(\w+)"', browser.request(path)[2]))
    form = urlencode({"_csrf": token})
    assert browser.request(path, form, Origin=browser.lab.root)[0] != 403
    assert browser.request(path, "")[0] == 403
    assert browser.request(path, form, Cookie="")[0] == 403
    assert browser.request(path, form, Origin="http://127.0.0.1:1")[0] == 403
    assert browser.request(path, form, Sec_Fetch_Site="same-site", Sec_Fetch_Dest="document")[0] == 403


@needs_jupyterlab
def test_jupyterlab_answers_while_a_view_waits_for_the_region(browser: Browser) -> None:
    info = browser.home.info()
    assert info is not None
    region, server = psutil.Process(info.pid), psutil.Process(browser.lab.process.pid)

    def region_connections() -> int:
        return sum(
            bool(item.raddr) and item.raddr.port == info.http_port for item in server.net_connections()
        )

    before = region_connections()
    with ThreadPoolExecutor() as pool:
        region.suspend()
        try:
            # No other test calls this Region, so its client needs a new connection.
            page = pool.submit(browser.request, f"{CONSOLE}/eu-west-1/snapshots")
            eventually(lambda: region_connections() > before, "the view calls the region")
            assert "kernels" in browser.lab.call_api("api/status")
            assert not page.done()
        finally:
            region.resume()
        assert page.result()[0] == 200


@needs_jupyterlab
def test_calls_are_inserted_only_with_jupyters_xsrf_token_and_valid_input(browser: Browser) -> None:
    assert browser.request(f"{CONSOLE}-calls", json.dumps(CALLS))[0] == 403
    status, response = browser.post_calls(CALLS)
    assert (status, response["language"]) == (200, "boto3")
    assert "\nrds.list()\n" in response["source"]
    assert "is a %%drill cell" in browser.post_calls(CALLS | {"source": "%%drill"})[1]["message"]
    for body in ([], CALLS | {"cli": 1}, CALLS | {"language": "go"}, CALLS | {"source": "x" * 1_000_001}):
        assert browser.post_calls(body)[0] == 400
