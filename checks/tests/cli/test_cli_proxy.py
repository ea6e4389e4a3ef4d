"""JupyterLab behind a proxy: a browser that comes by the proxy's name works there, and nobody else gets in by it."""

from __future__ import annotations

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

from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.learning.reverse_proxy import ADDRESS_VARIABLE, detect_reverse_proxy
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
    """A browser's requests as they arrive here: with the headers that the proxy passes on, and its cookies."""

    def __init__(self, port: int, host: str, origin: str) -> None:
        self.local = f"127.0.0.1:{port}"
        self.headers = {"Host": host, "Origin": origin}
        self.cookies = CookieJar()
        self.opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(self.cookies))

    def ask(self, path: str, body: dict[str, str] | None = None) -> str:
        known = {cookie.name: cookie.value or "" for cookie in self.cookies}
        headers = self.headers | ({"X-XSRFToken": known["_xsrf"]} if body is not None else {})
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"http://{self.local}/{path}", data, headers)
        with self.opener.open(request, timeout=TIMEOUT_SECONDS) as answer:
            return str(answer.read().decode())

    def open_kernel(self) -> None:
        """Start a kernel, and open its websocket with nothing but the cookies."""
        kernel = json.loads(self.ask("api/kernels", {"name": "python3"}))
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
        found = probe.getsockname()[1]
    yield found


def refused(browser: Browser, path: str) -> int:
    with pytest.raises(urllib.error.HTTPError) as refusal:
        browser.ask(path)
    refusal.value.close()
    return refusal.value.code


@pytest.mark.ci("long scenes")
def test_a_codespace_prints_the_address_that_works_there(
    region: StubLabApi, tmp_path: Path, port: int
) -> None:
    outside = f"fuzzy-disco-x1-{port}.app.github.dev"
    environ = {**learner_environment(tmp_path), **CODESPACE}
    with start_jupyterlab(
        tmp_path, environ, "--port", str(port), url_prefix=f"https://{outside}/lab/tree/05_"
    ) as lab:
        page = urlsplit(lab.url)._replace(scheme="", netloc="").geturl().lstrip("/")
        # Codespaces passes the name on and rewrites the page's own origin; another proxy may do neither, or both.
        for host, origin in (
            (outside, f"http://localhost:{port}"),
            (outside, f"https://{outside}"),
            (f"localhost:{port}", f"https://{outside}"),
        ):
            browser = Browser(port, host, origin)
            assert refused(browser, "api/contents") == 403, "the token is asked for"
            assert "JupyterLab" in browser.ask(page)
            browser.open_kernel()
            browser.headers["Origin"] = "https://elsewhere.example"
            with pytest.raises((urllib.error.HTTPError, websocket.WebSocketException)) as stranger:
                browser.open_kernel()
            if isinstance(stranger.value, urllib.error.HTTPError):
                stranger.value.close()
        stranger_name = Browser(port, f"other-{port}.app.github.dev", f"https://{outside}")
        assert refused(stranger_name, page) == 403
    assert region.calls == []


def test_a_setting_names_any_other_proxy() -> None:
    assert detect_reverse_proxy({}) is None
    assert detect_reverse_proxy({**CODESPACE, "CODESPACES": ""}) is None
    proxy = detect_reverse_proxy({**CODESPACE, ADDRESS_VARIABLE: "https://{port}--lab.example.org/"})
    assert proxy is not None
    assert proxy.public_url(8889) == "https://8889--lab.example.org"
    pattern = str(proxy.jupyter_settings(8889)["ServerApp.allow_origin_pat"])
    assert re.fullmatch(pattern, "https://8889--lab.example.org")
    assert not re.fullmatch(pattern, "https://8889--labxexample.org")


@pytest.mark.parametrize(
    "given", ["lab.example.org", "https://", "https://lab.example.org/user/ana", "https://[", "ftp://a"]
)
def test_an_address_that_is_none_is_refused_before_anything_starts(given: str, run_cli: RunCli) -> None:
    with pytest.raises(CommandError, match="no path"):
        detect_reverse_proxy({ADDRESS_VARIABLE: given})
    said = run_cli("--no-browser", env={ADDRESS_VARIABLE: given})
    assert said.exit_code == 1
    assert repr(given) in said.stderr
