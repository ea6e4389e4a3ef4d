"""Tests the endpoint of the Points button, with a fake `aurora-lab points`."""

import atexit
import json
import subprocess
import sys
from types import SimpleNamespace

import pytest

from aurora_lab.jupyter import points_server
from support.fakes.jupyter_server import ExtensionServer
from support.fakes.script import patch_imports

REQUEST = {"path": "mine.ipynb"}


@pytest.fixture
def points(monkeypatch):
    """What the command prints, and what each poll of it returns."""
    fake = SimpleNamespace(commands=[], stdout=b"", stderr=b"", polls=[0], at_exit=[], running_at_exit=[])

    def start(command, stdin, stdout, stderr):
        assert stdin == subprocess.DEVNULL
        fake.commands.append(command)
        stdout.write(fake.stdout)
        stderr.write(fake.stderr)
        return SimpleNamespace(poll=poll, terminate="terminate")

    def poll():
        fake.running_at_exit = list(fake.at_exit)
        return fake.polls.pop(0)

    patch_imports(monkeypatch, points_server, subprocess, Popen=start)
    patch_imports(
        monkeypatch, points_server, atexit, register=fake.at_exit.append, unregister=fake.at_exit.remove
    )
    monkeypatch.setattr(points_server, "POLL_SECONDS", 0)
    return fake


@pytest.fixture
def server(tmp_path) -> ExtensionServer:
    (tmp_path / "work").mkdir()
    for name in ("work/mine.ipynb", "outside.ipynb"):
        (tmp_path / name).touch()
    return ExtensionServer(points_server, tmp_path / "work", ("execute", "kernels"))


@pytest.mark.parametrize(
    ("code", "stdout", "response"),
    [
        (0, b"<div>\xff</div>\n", {"cards": "<div>\ufffd</div>"}),
        (0, b"", {"cards": ""}),
        (1, b"<div>not graded</div>", {"cards": "<div>not graded</div>"}),
        (1, b"\n", {"message": "It is no notebook."}),
        (143, b"<div>half", {"message": "It is no notebook."}),
    ],
)
def test_response_has_the_cards_or_else_the_last_error(server, points, tmp_path, *, code, stdout, response):
    points.polls, points.stdout = [None, code], stdout
    points.stderr = b"Running aurora-lab: mine\naurora-lab: It is no notebook.\n"
    assert server.call("points", REQUEST) == (200, response)
    path = str(tmp_path / "work" / "mine.ipynb")
    assert points.commands == [
        [sys.executable, "-X", "utf8", "-P", "-m", "aurora_lab.cli", "points", "--html", path]
    ]
    assert (points.running_at_exit, points.at_exit) == (["terminate"], [])


def test_slow_grading_sends_spaces_so_that_proxies_keep_the_connection(server, points, monkeypatch):
    monkeypatch.setattr(points_server, "KEEPALIVE_SECONDS", 0)
    points.polls = [None] * 20 + [0]
    response = server.request("points", REQUEST)
    assert (response.body[:1], json.loads(response.body)) == (b" ", {"cards": ""})
    assert (response.headers["Content-Type"], response.headers.get("Content-Length")) == (
        "application/json",
        None,
    )


@pytest.mark.parametrize(
    ("body", "status"),
    [
        ([], 400),
        ({"path": 5}, 400),
        *(({"path": path}, 404) for path in ("../outside.ipynb", "none", ".", "\0")),
    ],
)
def test_only_a_file_in_the_workspace_is_graded(server, points, body, status):
    assert (server.call("points", body)[0], points.commands) == (status, [])


def test_grading_needs_a_login_and_the_permission_to_run_code(server, points, tmp_path):
    assert server.call("points", REQUEST, Authorization="")[0] == 403
    reader = ExtensionServer(points_server, tmp_path / "work", ("write", "kernels"), ("execute", "contents"))
    assert (reader.call("points", REQUEST)[0], points.commands) == (403, [])
