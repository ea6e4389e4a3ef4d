"""Tests JupyterLab behind a reverse proxy such as that of GitHub Codespaces."""

import json
import re
import socket
import urllib.error
import urllib.request
from collections.abc import Iterator
from http.cookiejar import CookieJar
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import websocket

from aurora_lab.course.places import CourseError
from aurora_lab.jupyter.reverse_proxy import ADDRESS_VARIABLE, detect_reverse_proxy
from support import marks
from support.course.jupyterlab import TIMEOUT_SECONDS, learner_environment, start_jupyterlab
from support.fakes.lab_api import RunCli, StubLabApi

pytestmark = marks.isolated_cli

CODESPACE = {
    "CODESPACES": "true",
    "CODESPACE_NAME": "fuzzy-disco-x1",
    "GITHUB_CODESPACES_PORT_FORWARDING_DOMAIN": "app.github.dev",
}


class Browser:
    """Sends requests with a browser's cookies and the headers that a proxy would forward."""

    def __init__(self, port: int, host: str, origin: str) -> None:
        self.local = f"127.0.0.1:{port}"
        self.headers = {"Host": host, "Origin": origin}
        self.cookies = CookieJar()
        self.opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(self.cookies))

    def request(self, path: str, body: dict[str, str] | None = None) -> str:
        cookies = {cookie.name: cookie.value or "" for cookie in self.cookies}
        headers = self.headers | ({"X-XSRFToken": cookies["_xsrf"]} if body is not None else {})
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"http://{self.local}/{path}", data, headers)
        with self.opener.open(request, timeout=TIMEOUT_SECONDS) as response:
            return str(response.read().decode())

    def open_kernel(self) -> None:
        """Start a kernel, and open its websocket with nothing but the cookies."""
        kernel = json.loads(self.request("api/kernels", {"name": "python3"}))
        cookies = "; ".join(f"{cookie.name}={cookie.value}" for cookie in self.cookies)
        websocket.create_connection(
            f"ws://{self.local}/api/kernels/{kernel['id']}/channels",
            timeout=TIMEOUT_SECONDS,
            host=self.headers["Host"],
            origin=self.headers["Origin"],
            cookie=cookies,
        ).close()


@pytest.fixture
def port() -> Iterator[int]:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        free_port = probe.getsockname()[1]
    yield free_port


def error_status(browser: Browser, path: str) -> int:
    with pytest.raises(urllib.error.HTTPError) as raised:
        browser.request(path)
    raised.value.close()
    return raised.value.code


@pytest.mark.slow
def test_codespace_url_works_and_foreign_host_or_origin_is_rejected(
    region: StubLabApi, tmp_path: Path, port: int
) -> None:
    public_host = f"fuzzy-disco-x1-{port}.app.github.dev"
    environ = {**learner_environment(tmp_path), **CODESPACE}
    with start_jupyterlab(
        tmp_path, environ, "--port", str(port), url_prefix=f"https://{public_host}/lab/tree/Home.md"
    ) as lab:
        page = urlsplit(lab.url)._replace(scheme="", netloc="").geturl().lstrip("/")
        # Codespaces forwards Host and rewrites Origin. Other proxies may rewrite neither, or only Host.
        for host, origin in (
            (public_host, f"http://localhost:{port}"),
            (public_host, f"https://{public_host}"),
            (f"localhost:{port}", f"https://{public_host}"),
        ):
            browser = Browser(port, host, origin)
            assert error_status(browser, "api/contents") == 403, "a request without the token is rejected"
            assert "JupyterLab" in browser.request(page)
            browser.open_kernel()
            browser.headers["Origin"] = "https://elsewhere.example"
            with pytest.raises((urllib.error.HTTPError, websocket.WebSocketException)) as raised:
                browser.open_kernel()
            if isinstance(raised.value, urllib.error.HTTPError):
                raised.value.close()
        wrong_host = Browser(port, f"other-{port}.app.github.dev", f"https://{public_host}")
        assert error_status(wrong_host, page) == 403
    assert region.calls == []


def test_address_variable_sets_public_url_and_allowed_origin() -> None:
    assert detect_reverse_proxy({}) is None
    assert detect_reverse_proxy({**CODESPACE, "CODESPACES": ""}) is None
    proxy = detect_reverse_proxy({**CODESPACE, ADDRESS_VARIABLE: "https://{port}--lab.example.org/"})
    assert proxy is not None
    assert proxy.public_url(8889) == "https://8889--lab.example.org"
    pattern = str(proxy.jupyter_settings(8889)["ServerApp.allow_origin_pat"])
    assert re.fullmatch(pattern, "https://8889--lab.example.org")
    assert not re.fullmatch(pattern, "https://8889--labxexample.org")


@pytest.mark.parametrize(
    "address", ["lab.example.org", "https://", "https://lab.example.org/user/ana", "https://[", "ftp://a"]
)
def test_invalid_proxy_address_is_rejected_before_startup(address: str, run_cli: RunCli) -> None:
    with pytest.raises(CourseError, match="no path"):
        detect_reverse_proxy({ADDRESS_VARIABLE: address})
    result = run_cli("--no-browser", env={ADDRESS_VARIABLE: address})
    assert result.exit_code == 1
    assert repr(address) in result.stderr
