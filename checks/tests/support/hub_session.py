"""A JupyterHub for a class, and its learners, who sign in and then ask the hub and their own JupyterLab."""

from __future__ import annotations

import json
import os
import re
import signal
import socket
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from http.cookiejar import CookieJar
from pathlib import Path
from typing import Any

import websocket

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import Home
from support.jupyter_session import SECONDS, environment
from support.server_place import server_place
from support.waiting import eventually

WORKSHOP = Path(__file__).resolve().parents[3] / "docker" / "workshop"


@dataclass(frozen=True)
class Learner:
    """Somebody who has signed in. Has what `run_in_kernel` and `run_in_terminal` need."""

    hub: str
    """The hub's address."""
    name: str
    token: str
    browser: urllib.request.OpenerDirector
    """Has the cookies."""

    def ask(self, path: str, body: dict[str, Any] | None = None, token: str | None = None) -> Any:
        return self._call(f"user/{self._quoted}/{path}", body, token=token)

    def socket(self, path: str) -> websocket.WebSocket:
        url = f"ws{self.hub.removeprefix('http')}/user/{self._quoted}/{path}"
        header = {"Authorization": f"token {self.token}"}
        return websocket.create_connection(url, timeout=SECONDS, header=header)

    def begin(self) -> None:
        """Have the hub start the learner's server if it does not run; wait until it answers."""
        if not self._ready():
            self._call(f"hub/api/users/{self._quoted}/server", {})
        eventually(self._ready, f"the server of {self.name} starts", SECONDS)

    def ask_hub(self, path: str, body: dict[str, Any] | None = None) -> Any:
        """Call the hub's REST interface about this learner."""
        return self._call(f"hub/api/users/{self._quoted}/{path}", body)

    def page(self, path: str) -> str:
        with self.browser.open(f"{self.hub}/{path}", timeout=SECONDS) as answer:
            return str(answer.read().decode())

    def _ready(self) -> bool:
        servers = self._call(f"hub/api/users/{self._quoted}")["servers"]
        return bool(servers.get("", {}).get("ready"))

    @property
    def _quoted(self) -> str:
        return urllib.parse.quote(self.name)

    def _call(self, path: str, body: dict[str, Any] | None = None, token: str | None = None) -> Any:
        request = urllib.request.Request(
            f"{self.hub}/{path}",
            data=None if body is None else json.dumps(body).encode(),
            headers={"Authorization": f"token {token or self.token}"},
        )
        with urllib.request.urlopen(request, timeout=SECONDS) as answer:
            text = answer.read().decode()
        return json.loads(text) if answer.headers.get_content_type() == "application/json" else text


def sign_in(hub: str, name: str, password: str) -> Learner:
    """Fill in the hub's form. Raises HTTPError where it lets nobody in."""
    browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(CookieJar()))
    with browser.open(f"{hub}/hub/login", timeout=SECONDS) as page:
        found = re.search(r'name="_xsrf" value="([^"]+)"', page.read().decode())
    assert found, "no form"
    fields = {"username": name, "password": password, "_xsrf": found[1]}
    # Where it leads next starts the learner's server, which `begin` does.
    form = urllib.parse.urlencode(fields).encode()
    with browser.open(f"{hub}/hub/login?next=/hub/home", form, timeout=SECONDS) as page:
        home = page.read().decode()
    xsrf = re.search(r'xsrf_token: "([^"]+)"', home)
    user = re.search(r'user: ("[^"]+")', home)
    assert xsrf and user, home
    called = json.loads(user[1])
    request = urllib.request.Request(
        f"{hub}/hub/api/users/{urllib.parse.quote(called)}/tokens",
        data=b"{}",
        headers={"X-XSRFToken": xsrf[1], "Content-Type": "application/json"},
    )
    with browser.open(request, timeout=SECONDS) as answer:
        return Learner(hub, called, json.load(answer)["token"], browser)


@dataclass
class Hub:
    process: subprocess.Popen[bytes]
    url: str
    folder: Path

    def home(self, name: str) -> Home:
        return Home(self.folder / "learners" / name / "region")


@contextmanager
def running_hub(config: Path = WORKSHOP / "jupyterhub_config.py") -> Iterator[Hub]:
    """The hub as jupyterhub_config.py has it, on ports of the test's own."""
    with server_place() as folder:
        yield from _hub(folder, config)


def _hub(folder: Path, config: Path) -> Iterator[Hub]:
    with socket.socket() as one, socket.socket() as two, socket.socket() as three:
        for probe in (one, two, three):
            probe.bind(("127.0.0.1", 0))
        public, inner, routes = (probe.getsockname()[1] for probe in (one, two, three))
    url = f"http://127.0.0.1:{public}"
    command = [sys.executable, "-m", "jupyterhub", "-f", str(config)]
    command += [f"--JupyterHub.bind_url={url}", f"--JupyterHub.hub_port={inner}"]
    command += [f"--ConfigurableHTTPProxy.api_url=http://127.0.0.1:{routes}"]
    own = environment(folder)
    path = os.pathsep.join((str(Path(sys.executable).parent), own["PATH"]))
    said = folder / "said"
    with said.open("wb") as log:
        process = subprocess.Popen(
            command, env={**own, "PATH": path, "WORKSHOP_FOLDER": str(folder)}, stdout=log, stderr=log
        )
    try:

        def is_running() -> bool:
            assert process.poll() is None, said.read_text()
            return "JupyterHub is now running" in said.read_text()

        eventually(is_running, f"the hub starts; see {said}", SECONDS)
        yield Hub(process, url, folder)
    finally:
        process.send_signal(signal.SIGINT)
        try:
            process.wait(SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
        for home in folder.glob("learners/*/region"):
            client.stop_region(Home(home))
