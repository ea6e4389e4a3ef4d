"""What a kernel sees and may do at each level of confinement."""

from __future__ import annotations

import json
import os
import shutil
import socket
import sys
import tempfile
import threading
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.course.places import find_places
from aurora_lab.emulator.endpoints.addresses import ALL_INTERFACES
from aurora_lab.grader.forked import NOTHING_SHARED
from aurora_lab.grader.sandbox.base import ResourceLimits, Sandbox, SandboxError, SandboxJob
from aurora_lab.grader.sandbox.bridge import NetworkBridge
from aurora_lab.grader.sandbox.factory import create_sandbox
from aurora_lab.grader.submission_environment import read_untrusted_file
from support.live.region import eventually

pytestmark = pytest.mark.user

SECRET = "do-not-tell"
LOOK = """
import json, os, pathlib, socket, sys
def can(path):
    try:
        return bool(os.listdir(path) if os.path.isdir(path) else open(path).read())
    except OSError:
        return False
def says(port):
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=5) as s:
            return s.recv(100).decode()
    except OSError as error:
        return type(error).__name__
import aurora_lab.course.lab
linux = sys.platform == "linux"  # elsewhere there is no /proc, and no level that these two matter to
seen = {
    "user": os.getuid(),
    "groups": os.getgroups(),
    "environment": sorted(os.environ),
    "processes": linux and len([n for n in os.listdir("/proc") if n.isdigit()]),
    "readable": [path for path in json.loads(sys.argv[2]) if can(path)],
    "region": says(int(sys.argv[3])),
    "other": says(int(sys.argv[4])),
    "capabilities": linux and [l.split()[1] for l in open("/proc/self/status") if l.startswith("CapEff")][0],
}
pathlib.Path(sys.argv[1]).write_text(json.dumps(seen))
"""


WITH_BRIDGE = [
    pytest.param("user", marks=pytest.mark.root),
    pytest.param("user forked", marks=pytest.mark.root),
    pytest.param("container", marks=pytest.mark.containers),
]
"""The levels with a network of their own."""


@pytest.fixture(params=["limits", "limits forked", *WITH_BRIDGE])
def sandbox(request: pytest.FixtureRequest) -> Iterator[Sandbox]:
    level, _, forked = request.param.partition(" ")
    if level == "container" and (why := request.getfixturevalue("container_skip_reason")):
        pytest.skip(f"containers cannot run here: {why}")
    if forked and sys.platform != "linux":
        pytest.skip("there is no fork server here")
    try:
        found = create_sandbox(
            level, request.getfixturevalue("shared_fork_server") if forked else NOTHING_SHARED
        )
    except SandboxError as error:
        pytest.skip(f"not possible here: {error}")
    yield found
    found.close()


@pytest.fixture
def folder() -> Iterator[Path]:
    path = Path(tempfile.mkdtemp(prefix="al-box-")).resolve()
    path.chmod(0o755)
    yield path
    shutil.rmtree(path)


class Speaker:
    """A server that says one thing to whoever connects."""

    def __init__(self, word: str) -> None:
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.port = self.socket.getsockname()[1]
        self._word = word.encode()
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self) -> None:
        while True:
            try:
                client, _ = self.socket.accept()
            except OSError:
                return
            with client:
                client.sendall(self._word)

    def close(self) -> None:
        self.socket.shutdown(socket.SHUT_RDWR)
        self.socket.close()


def job(sandbox: Sandbox, folder: Path, *command: str, **more: Any) -> SandboxJob:
    """A job that may write to `folder/share`."""
    share, private = folder / "share", folder / "private"
    share.mkdir()
    private.mkdir(mode=0o700)
    sandbox.chown_to_user(share)
    environment = {"PATH": "/usr/bin:/bin", "HOME": str(share)}
    return SandboxJob(command, environment, share, (share,), private, **more)


def test_a_kernel_sees_its_region_and_little_else(sandbox: Sandbox, folder: Path) -> None:
    (folder / "secret").write_text(SECRET)
    places = find_places()
    hidden = [str(folder / "secret"), str(places.solutions), str(places.checks_path("05")), "/etc/shadow"]
    with closing(Speaker("region")) as region, closing(Speaker("other")) as other:
        bridge = (
            NetworkBridge(folder / "b", [("127.0.0.1", region.port)]) if sandbox.has_private_network else None
        )
        out = folder / "share" / "seen.json"
        command = [
            sys.executable,
            "-c",
            LOOK,
            str(out),
            json.dumps(hidden),
            str(region.port),
            str(other.port),
        ]
        plan = job(
            sandbox,
            folder,
            *command,
            doors=[("127.0.0.1", region.port)],
            bridge=bridge.path if bridge else None,
        )
        if bridge:
            plan = replace(plan, writable=(*plan.writable, bridge.path))
        kernel = sandbox.start(plan)
        try:
            eventually(lambda: not kernel.is_alive(), "the look is over")
            assert kernel.exit_reason() == "It ended itself."
        finally:
            kernel.terminate()
            if bridge:
                bridge.close()
    seen = json.loads(out.read_text())
    assert seen["region"] == "region"
    assert not {"PYTEST_CURRENT_TEST", "PYTHONPATH"} & set(seen["environment"])
    if sandbox.level == "limits":
        assert (seen["user"], seen["other"]) == (os.getuid(), "other")
        assert "can read what you can read" in sandbox.description
        return
    assert int(seen["capabilities"], 16) == 0
    assert (seen["user"] == os.getuid()) == (os.getuid() != 0)
    if sandbox.has_private_network:
        assert (seen["readable"], seen["other"]) == ([], "ConnectionRefusedError")
        assert seen["processes"] <= 2


@pytest.mark.parametrize(
    ("script", "says"),
    [
        ("x = bytearray(b'1') * (400 << 20); import time; time.sleep(60)", "MiB of memory"),
        (
            "import subprocess\n"
            "while True:\n"
            "    try: subprocess.Popen(['sleep', '60'], start_new_session=True)\n"
            "    except OSError: pass",
            "processes, and all were ended",
        ),
        ("import os; os.kill(os.getpid(), 9)", "SIGKILL"),
        ("import os; os._exit(5)", "exit code 5"),
        ("import os, time\nfor n in range(60): os.mkdir(str(n))\ntime.sleep(60)", "more than 50 files"),
    ],
    ids=["memory", "processes", "killed", "exit", "files"],
)
def test_what_ended_a_kernel_is_said(sandbox: Sandbox, folder: Path, script: str, says: str) -> None:
    limits = ResourceLimits(memory_bytes=256 << 20, processes=30, files=50)
    kernel = sandbox.start(job(sandbox, folder, sys.executable, "-c", script, limits=limits))
    try:
        eventually(lambda: not kernel.is_alive(), "it has ended")
        assert says in kernel.exit_reason()
    finally:
        kernel.terminate()
        kernel.terminate()


@pytest.mark.parametrize("sandbox", WITH_BRIDGE, indirect=True)
def test_a_door_on_all_addresses_leads_only_to_endpoints(sandbox: Sandbox, folder: Path) -> None:
    """MySQL's endpoints have addresses of their own, and the grader's machine may have a MySQL on the same port."""
    if not sandbox.has_private_network:
        pytest.skip("this machine allows no network namespaces")
    with closing(Speaker("region")) as region, closing(Speaker("other")) as other:
        doors = [(ALL_INTERFACES, region.port), (ALL_INTERFACES, other.port)]
        out = folder / "share" / "seen.json"
        command = [sys.executable, "-c", LOOK, str(out), "[]", str(region.port), str(other.port)]
        with closing(NetworkBridge(folder / "b", doors, lambda: [("127.0.0.1", region.port)])) as bridge:
            plan = job(sandbox, folder, *command, doors=doors, bridge=bridge.path)
            kernel = sandbox.start(replace(plan, writable=(*plan.writable, bridge.path)))
            try:
                eventually(lambda: not kernel.is_alive(), "it has ended")
            finally:
                kernel.terminate()
    seen = json.loads(out.read_text())
    assert (seen["region"], seen["other"]) == ("region", "")


@pytest.mark.parametrize("sandbox", WITH_BRIDGE, indirect=True)
def test_a_kernel_ends_with_its_grader(sandbox: Sandbox, folder: Path) -> None:
    if not sandbox.has_private_network:
        pytest.skip("this machine allows no network namespaces")
    with closing(Speaker("region")) as region:
        bridge = NetworkBridge(folder / "b", [("127.0.0.1", region.port)])
        doors = [("127.0.0.1", region.port)]
        plan = job(sandbox, folder, "/bin/sleep", "600", doors=doors, bridge=bridge.path)
        kernel = sandbox.start(replace(plan, writable=(*plan.writable, bridge.path)))
        try:
            eventually(lambda: len(bridge._open_sockets) == 2, "the doors are open")
            assert kernel.is_alive()
            # As the system does when the grader's process is killed.
            bridge.close()
            eventually(lambda: not kernel.is_alive(), "it has ended")
        finally:
            kernel.terminate()


def test_an_unknown_level_is_refused() -> None:
    with pytest.raises(SandboxError, match="no sandbox level 'cellar'"):
        create_sandbox("cellar")


@pytest.mark.not_root
def test_an_ordinary_user_cannot_be_another() -> None:
    with pytest.raises(SandboxError, match="only root"):
        create_sandbox("user")


def test_a_claim_is_read_with_care(tmp_path: Path) -> None:
    there = tmp_path / "there"
    there.mkdir()
    (there / "plain").write_text("1")
    (there / "link").symlink_to(there / "plain")
    os.mkfifo(there / "pipe")
    (there / "large").write_bytes(bytes(1_000_001))
    (tmp_path / "way").symlink_to(there)
    found = {
        name: read_untrusted_file(tmp_path, ("there", name))
        for name in ("plain", "link", "pipe", "large", "none")
    }
    assert found == {"plain": b"1", "link": b"", "pipe": b"", "large": b"", "none": b""}
    assert read_untrusted_file(tmp_path, ("way", "plain")) == b""
