"""A server admits only its own user and root, whatever program it is."""

import os
import shutil
import socket
import subprocess
import sys
from functools import partial
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import embedded, peer_check
from aurora_lab.emulator.runtime.base import ServerSpec, ServerStartError
from aurora_lab.emulator.runtime.binaries import Binaries
from aurora_lab.emulator.runtime.errors import PermanentStartError
from support.fakes.processes import run_servers_as_current_user, write_script
from support.other_user import READ_GREETING, machine_address, run_as_user

SERVER = """import contextlib, socket
listener = socket.socket(fileno=0)
while True:
    with contextlib.suppress(OSError), listener.accept()[0] as client:
        client.sendall(b"hello")
"""


@pytest.fixture(autouse=True)
def _forget_self_tests(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(peer_check, "_library_by_program", {})


def checked_environment() -> dict[str, str] | None:
    popen = partial(subprocess.Popen, [sys.executable, "--version"])
    return peer_check.with_peer_check(sys.executable, os.geteuid(), {}, popen)


@pytest.mark.root
@pytest.mark.parametrize("is_bound", [False, True], ids=["from loopback", "from the machine's address"])
def test_other_user_gets_nothing_from_the_server(is_bound: bool) -> None:
    source = machine_address() if is_bound else ""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = str(listener.getsockname()[1])
        server = subprocess.Popen(
            [sys.executable, "-IS", "-c", SERVER], stdin=listener, env=checked_environment()
        )
        try:
            greetings = [run_as_user(uid, READ_GREETING, port, source) for uid in (4711, 0)]
        finally:
            server.kill()
            server.wait()
    assert greetings == ["b''\n", "b'hello'\n"]


def test_library_works_in_a_folder_with_a_space(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    folder = shutil.copytree(peer_check.FOLDER, tmp_path / "my lab")
    monkeypatch.setattr(peer_check, "FOLDER", folder)
    monkeypatch.setattr(peer_check.package_cache, "packages_folder", lambda: folder)
    assert "my lab" in " ".join((checked_environment() or {}).values())


def test_server_without_the_library_starts_only_if_everybody_is_a_guest(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    run_servers_as_current_user(monkeypatch)
    monkeypatch.setattr(peer_check, "SELF_TEST_VARIABLE", "IGNORED")  # as if the loader ignored the library
    write_script(tmp_path / "bin/postgres", "echo it has started")
    runtime = embedded.EmbeddedRuntime(Binaries(tmp_path / "bin", "17.10", "a test", {}))
    spec = ServerSpec("db-one", tmp_path, tmp_path / "data", 6001)
    spec.data.mkdir()
    with pytest.raises(PermanentStartError, match=r"can't keep other users out.*`user \*`"):
        runtime.start(spec)
    assert not spec.log_file.exists()
    monkeypatch.setattr(embedded, "admits_everybody", lambda: True)
    with pytest.raises(ServerStartError, match="it has started"):
        runtime.start(spec)
