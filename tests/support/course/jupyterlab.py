"""Starts JupyterLab with `aurora-lab --no-browser`, and calls its API as a browser would."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import threading
import urllib.request
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

import websocket

from aurora_lab.common.timeouts import StallTimeout

TIMEOUT_SECONDS = 90.0


@dataclass
class JupyterLab:
    """A JupyterLab that `aurora-lab --no-browser` started."""

    process: subprocess.Popen[str]
    url: str
    stderr_file: Path

    @property
    def token(self) -> str:
        return parse_qs(urlsplit(self.url).query)["token"][0]

    @property
    def root(self) -> str:
        return f"http://{urlsplit(self.url).netloc}"

    def call_api(self, path: str, body: dict[str, Any] | None = None, token: str | None = None) -> Any:
        request = urllib.request.Request(
            f"{self.root}/{path}",
            data=None if body is None else json.dumps(body).encode(),
            headers={"Authorization": f"token {self.token if token is None else token}"},
        )
        with urllib.request.urlopen(request, timeout=30) as response:
            text = response.read().decode()
        return json.loads(text) if response.headers.get_content_type() == "application/json" else text

    def open_websocket(self, path: str) -> websocket.WebSocket:
        url = f"ws{self.root.removeprefix('http')}/{path}?token={self.token}"
        return websocket.create_connection(url, timeout=TIMEOUT_SECONDS)

    def shut_down(self, signum: int = signal.SIGINT) -> str:
        """Send a signal, by default that of Ctrl-C. Wait for the exit, and return the process's stderr."""
        self.process.send_signal(signum)
        self.process.wait(TIMEOUT_SECONDS)
        return self.stderr_file.read_text()


@contextlib.contextmanager
def start_jupyterlab(
    folder: Path,
    environ: dict[str, str],
    *arguments: str,
    user: int | None = None,
    url_prefix: str = "http://127.0.0.1:",
) -> Iterator[JupyterLab]:
    """Run `aurora-lab --no-browser` until the block ends. Its URL must start with `url_prefix`."""
    stderr_file = folder / "stderr"
    command = [sys.executable, "-m", "aurora_lab.cli", "--no-browser", *arguments]
    with stderr_file.open("w") as stderr:
        process = subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=stderr,
            env=environ,
            text=True,
            cwd=folder,
            user=user,
            extra_groups=None if user is None else [],
        )
    assert process.stdout is not None
    watchdog = threading.Timer(TIMEOUT_SECONDS, process.kill)
    watchdog.start()
    try:
        with process.stdout as lines:
            url = next((line.strip() for line in lines), "")
            assert url.startswith(url_prefix), stderr_file.read_text()
            watchdog.cancel()
            yield JupyterLab(process, url, stderr_file)
    finally:
        watchdog.cancel()
        process.terminate()
        try:
            process.wait(30)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def learner_environment(folder: Path) -> dict[str, str]:
    """Return a learner's environment, with a missing home folder and settings that must not reach the lab."""
    inherited = ("AURORA_LAB_HOME", "AURORA_LAB_COURSE", "AURORA_LAB_WORKSPACE", "LANG", "TMPDIR")
    return {
        **{name: os.environ[name] for name in inherited if name in os.environ},
        # The PATH that `uv run` sets, however the tests were started.
        "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}",
        "HOME": str(folder / "no such home"),
        "SHELL": shutil.which("bash") or "/bin/sh",
        "AWS_PROFILE": "work",
        "AWS_SECRET_ACCESS_KEY": "a-real-secret",
        "PGSERVICE": "production",
        "JUPYTER_TOKEN": "not-this-one",
        "JUPYTER_NO_CONFIG": "1",
    }


def run_in_kernel(lab: JupyterLab, code: str) -> str:
    """Run `code` in a new kernel, as a notebook would, and return what it prints."""
    kernel = lab.call_api("api/kernels", {"name": "python3"})
    connection = lab.open_websocket(f"api/kernels/{kernel['id']}/channels")
    request = {"msg_id": uuid.uuid4().hex, "msg_type": "execute_request", "username": "", "session": "s"}
    content = {"code": code, "silent": False, "store_history": False, "user_expressions": {}}
    message = {"header": request, "parent_header": {}, "metadata": {}, "content": content}
    connection.send(json.dumps({**message, "channel": "shell", "buffers": []}))
    printed = ""
    timeout = StallTimeout(TIMEOUT_SECONDS)
    try:
        while not timeout.expired(printed):
            reply = json.loads(connection.recv())
            if reply.get("parent_header", {}).get("msg_id") != request["msg_id"]:
                continue
            if reply["msg_type"] == "stream":
                printed += reply["content"]["text"]
            assert reply["msg_type"] != "error", reply["content"]
            if reply["msg_type"] == "status" and reply["content"]["execution_state"] == "idle":
                return printed
        raise AssertionError(f"the kernel did not answer; it had printed {printed!r}")
    finally:
        connection.close()


def run_in_terminal(lab: JupyterLab, command: str, until: str) -> str:
    """Type `command` into a new terminal, and return the output once it contains `until`."""
    name = lab.call_api("api/terminals", {})["name"]
    connection = lab.open_websocket(f"terminals/websocket/{name}")
    connection.send(json.dumps(["set_size", 50, 500]))
    connection.send(json.dumps(["stdin", f"{command}\r"]))
    output = ""
    timeout = StallTimeout(TIMEOUT_SECONDS)
    try:
        while until not in output and not timeout.expired(output):
            kind, *text = json.loads(connection.recv())
            output += "".join(text) if kind == "stdout" else ""
        return output
    finally:
        connection.close()
