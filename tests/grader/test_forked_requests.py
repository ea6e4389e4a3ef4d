"""Tests the fork server's client against a socket that replies as the test says."""

import json
import os
import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from aurora_lab.emulator.client import client
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ServerStartError, ToolError
from aurora_lab.grader import forked
from aurora_lab.grader.forked import (
    ForkServerError,
    SharedResources,
    fork_program,
    persistent_region_launcher,
)
from support.fakes.script import patch_everywhere, patch_imports
from support.temp_folders import temporary_server_folder

GIBIBYTE = 1 << 30


class FakeForkServer:
    def __init__(self, path: Path, listener: socket.socket) -> None:
        self.path = path
        self.listener = listener

    def answer(self, reply: bytes) -> dict:
        """Take a request, write each descriptor's position to it, send `reply`, and hang up."""
        with self.listener.accept()[0] as connection, connection.makefile("rb") as lines:
            for position, fd in enumerate(socket.recv_fds(connection, 1, 2)[1]):
                os.write(fd, b"%d" % position)
                os.close(fd)
            request = json.loads(lines.readline())
            connection.sendall(reply)
        return request


@pytest.fixture
def server():
    with (
        temporary_server_folder() as folder,
        socket.socket(socket.AF_UNIX) as listener,
        ThreadPoolExecutor() as pool,
    ):
        (folder / "own").mkdir()
        listener.settimeout(60)
        listener.bind(str(folder / "own" / "socket"))
        listener.listen()
        fake = FakeForkServer(folder / "own" / "socket", listener)
        fake.expect = lambda reply: pool.submit(fake.answer, reply)
        yield fake


@pytest.fixture
def log(tmp_path):
    with (tmp_path / "log").open("w+b", buffering=0) as file:
        yield file


@pytest.mark.parametrize(("reply", "code"), [(b"4711\n3\n", 3), (b"4711\n", -signal.SIGKILL)])
def test_program_has_its_exit_code_or_counts_as_killed_without_one(server, log, reply, code):
    request = server.expect(reply)
    process = fork_program(server.path, ("tool", "-v"), Path("/work"), {"A": "b"}, (log.fileno(),) * 2)
    assert (process.pid, process.wait(), process.poll()) == (4711, code, code)
    process.disconnect()
    expected = {
        "program": ["tool", "-v"],
        "environment": {"A": "b"},
        "folder": "/work",
        "ends_with_server": False,
    }
    assert request.result() == expected


@pytest.mark.parametrize(("reply", "message"), [(b"", "closed the connection"), (b"busy\n", "busy")])
def test_reply_without_a_pid_is_an_error(server, log, reply, message):
    server.expect(reply)
    with pytest.raises(ForkServerError, match=message):
        fork_program(server.path, ["tool"], Path(), {}, (log.fileno(),) * 2)


@pytest.mark.parametrize(
    ("runtime", "free", "memory"),
    [
        ("embedded", 8 * GIBIBYTE + 1, 2 * GIBIBYTE),
        ("embedded", 8 * GIBIBYTE, 0),
        ("containers", 64 * GIBIBYTE, 0),
    ],
)
def test_graded_region_is_in_memory_only_if_it_is_embedded_and_there_is_room(
    server, log, monkeypatch, *, runtime, free, memory
):
    patch_imports(monkeypatch, forked, psutil, virtual_memory=lambda: SimpleNamespace(available=free))
    request = server.expect(b"4711\n0\n")
    region = SharedResources(None, server.path).region_launcher()([runtime], Path("/home"), {"A": "b"}, log)
    with region.stdout:
        assert (region.stdout.read(1), region.wait(), Path(log.name).read_text()) == (b"0", 0, "1")
    expected = {
        "region": [client.DAEMON_MODULE, runtime, "--short-lived"],
        "environment": {"A": "b"},
        "folder": "/home",
        "memory": memory,
    }
    assert request.result() == expected


def test_learners_region_is_an_ordinary_program_that_copies_the_hubs_template(server, log):
    request = server.expect(b"4711\n")
    region = persistent_region_launcher(server.path)(["--scale=5"], Path("/home"), {"A": "b"}, log)
    region.stdout.close()
    region.detach()
    templates = str(server.path.parents[1] / "templates")
    assert request.result() == {
        "program": ["aurora_lab.emulator.controlplane.daemon", "--scale=5", "--template-from", templates],
        "environment": {"A": "b"},
        "folder": "/home",
    }


def test_region_starts_as_a_subprocess_if_the_server_is_gone(server, log, monkeypatch):
    patch_everywhere(monkeypatch, client, launch_subprocess=lambda *arguments: arguments)
    server.path.unlink()
    arguments = (["--scale=5"], Path("/home"), {"A": "b"}, log)
    assert persistent_region_launcher(server.path)(*arguments) == (*arguments, client.DAEMON_MODULE)


@pytest.mark.parametrize(
    "error",
    [RuntimeUnavailableError, ToolError, ServerStartError, ClusterError, OSError],
)
def test_grading_goes_on_without_a_template_that_cannot_be_created(tmp_path, monkeypatch, error):
    def fail(*_):
        raise error.__new__(error)

    patch_imports(monkeypatch, forked, select_runtime=fail)
    assert (forked.create_shared_templates(tmp_path, "embedded"), list(tmp_path.iterdir())) == (None, [])
