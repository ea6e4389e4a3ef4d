"""Tests of the grader's sandbox: isolation and resource limits at each level."""

import fcntl
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.course.places import find_places
from aurora_lab.emulator.endpoints.addresses import ALL_INTERFACES
from aurora_lab.grader.forked import NOTHING_SHARED
from aurora_lab.grader.sandbox.base import ResourceLimits, Sandbox, SandboxJob
from aurora_lab.grader.sandbox.bridge import NetworkBridge
from aurora_lab.grader.sandbox.factory import create_sandbox
from aurora_lab.grader.sandbox.landlock import ABI_VARIABLE
from aurora_lab.grader.submission_environment import read_untrusted_file
from support.grader.sandboxes import ESCAPES_SCRIPT, plant_targets, skip_unless_machine_allows
from support.live.region import eventually

pytestmark = [pytest.mark.extended, pytest.mark.user]

SECRET = "do-not-tell"
PROBE_SCRIPT = """
import json, os, pathlib, socket, sys
def can_read(path):
    try:
        return bool(os.listdir(path) if os.path.isdir(path) else open(path).read())
    except OSError:
        return False
def greeting(port):
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=5) as s:
            return s.recv(100).decode()
    except OSError as error:
        return type(error).__name__
import aurora_lab.course.lab
linux = sys.platform == "linux"  # other systems have no /proc, and no level that needs these values
seen = {
    "user": os.getuid(),
    "groups": os.getgroups(),
    "environment": sorted(os.environ),
    "processes": linux and len([n for n in os.listdir("/proc") if n.isdigit()]),
    "readable": [path for path in json.loads(sys.argv[2]) if can_read(path)],
    "region": greeting(int(sys.argv[3])),
    "other": greeting(int(sys.argv[4])),
    "capabilities": linux and [l.split()[1] for l in open("/proc/self/status") if l.startswith("CapEff")][0],
}
pathlib.Path(sys.argv[1]).write_text(json.dumps(seen))
"""
HOARD_SOCKETS = """
import contextlib, os, resource, socket
with contextlib.suppress(OSError):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    sockets = []
    while len(sockets) < 2000:
        sockets.append(socket.socket())
"""
ORDINARY_SCRIPT = """
import json, os, pathlib, shutil, socket, subprocess
socket.socket(type=socket.SOCK_DGRAM).close()
pathlib.Path("a").touch()
os.utime("a", (5, 5))
subprocess.run("chmod 700 a 2>/dev/null; echo | tee /dev/null >/dev/stdout", shell=True, check=True)
copy = os.stat(shutil.copy2("a", "b"))
seen = [copy.st_mode & 0o777, int(copy.st_mtime)]
master, terminal = os.openpty()
os.write(terminal, b"tea")
seen.append(os.read(master, 3).decode())
with socket.create_server(("127.0.0.1", 0)) as server, socket.socket() as client:
    client.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    client.connect(server.getsockname())
    assert client.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
    server.accept()[0].sendall(b"own")
    seen.append(client.recv(3).decode())
for end in (lambda pid: os.kill(pid, 15), lambda pid: os.killpg(pid, 9)):
    child = subprocess.Popen(["sleep", "600"], start_new_session=True)
    end(child.pid)
    seen.append(child.wait())
with socket.socket() as first:
    first.bind(("127.0.0.1", 0))
    address = first.getsockname()
socket.create_server(address).close()
pathlib.Path("seen.json").write_text(json.dumps([*seen, "taken again"]))
"""


WITH_BRIDGE = ["user", "user forked", pytest.param("container", marks=pytest.mark.containers)]
"""The sandbox levels that have a private network."""
WITH_LANDLOCK = ["landlock", "landlock forked", "landlock ABI-4"]


@pytest.fixture(params=["limits", "limits forked", *WITH_BRIDGE, *WITH_LANDLOCK])
def sandbox(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Sandbox]:
    level, _, variant = request.param.partition(" ")
    skip_unless_machine_allows(level, request)
    if variant == "forked" and sys.platform != "linux":
        pytest.skip("there is no fork server here")
    if variant == "ABI-4":
        monkeypatch.setenv(ABI_VARIABLE, "4")
    shared = request.getfixturevalue("shared_fork_server") if variant == "forked" else NOTHING_SHARED
    with closing(create_sandbox(level, shared)) as created:
        yield created


@pytest.fixture
def folder() -> Iterator[Path]:
    path = Path(tempfile.mkdtemp(prefix="al-box-")).resolve()
    path.chmod(0o755)
    yield path
    shutil.rmtree(path)


class GreetingServer:
    """A server that sends one word to every client."""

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


def make_job(sandbox: Sandbox, folder: Path, *command: str, **options: Any) -> SandboxJob:
    """Return a job that may write to `folder/share`."""
    share, private = folder / "share", folder / "private"
    share.mkdir()
    private.mkdir(mode=0o700)
    sandbox.chown_to_user(share)
    environment = {"PATH": "/usr/bin:/bin", "HOME": str(share)}
    return SandboxJob(command, environment, share, (share,), private, region_pid=os.getpid(), **options)


def test_sandbox_reaches_region_and_isolates_user_files_and_ports_by_level(
    sandbox: Sandbox, folder: Path
) -> None:
    (folder / "secret").write_text(SECRET)
    places = find_places()
    hidden = [
        *map(str, (folder / "secret", places.source_path("05"), places.check_files("05")[0])),
        "/etc/shadow",
    ]
    with closing(GreetingServer("region")) as region, closing(GreetingServer("other")) as other:
        bridge = (
            NetworkBridge(folder / "b", [("127.0.0.1", region.port)]) if sandbox.has_private_network else None
        )
        output_file = folder / "share" / "seen.json"
        command = [
            sys.executable,
            "-c",
            PROBE_SCRIPT,
            str(output_file),
            json.dumps(hidden),
            str(region.port),
            str(other.port),
        ]
        job = make_job(
            sandbox,
            folder,
            *command,
            listen_addresses=[("127.0.0.1", region.port)],
            bridge=bridge.path if bridge else None,
        )
        if bridge:
            job = replace(job, writable=(*job.writable, bridge.path))
        kernel = sandbox.start(job)
        try:
            eventually(lambda: not kernel.is_alive(), "the probe has exited")
            assert kernel.exit_reason() == "It exited on its own."
        finally:
            kernel.terminate()
            if bridge:
                bridge.close()
    observed = json.loads(output_file.read_text())
    assert observed["region"] == "region"
    assert not {"PYTEST_CURRENT_TEST", "PYTHONPATH"} & set(observed["environment"])
    if sandbox.level == "limits":
        assert (observed["user"], observed["other"]) == (os.getuid(), "other")
        assert "can read what you can read" in sandbox.description
        return
    assert int(observed["capabilities"], 16) == 0
    assert (observed["readable"], observed["other"]) == ([], "ConnectionRefusedError")
    if sandbox.has_private_network:
        assert (observed["user"] == os.getuid()) == (os.getuid() != 0)
        assert observed["processes"] <= 2


def run_to_end(sandbox: Sandbox, job: SandboxJob) -> Any:
    """Run a job that writes `seen.json`, and return that."""
    kernel = sandbox.start(job)
    try:
        eventually(lambda: not kernel.is_alive(), "the sandboxed process has exited")
        assert kernel.exit_reason() == "It exited on its own."
    finally:
        kernel.terminate()
    return json.loads((job.folder / "seen.json").read_text())


@pytest.mark.skipif(sys.platform != "linux", reason="the attempts use Linux's system calls")
def test_every_escape_works_with_limits_only_and_none_in_a_sandbox(sandbox: Sandbox, folder: Path) -> None:
    with ExitStack() as stack:
        region = stack.enter_context(closing(GreetingServer("region")))
        plan = stack.enter_context(plant_targets(region.port))
        job = make_job(sandbox, folder, sys.executable, "-c", ESCAPES_SCRIPT, json.dumps(plan))
        if (
            not sandbox.has_private_network
        ):  # The planted twin has to belong to another process than the region.
            holder = stack.enter_context(
                subprocess.Popen(["sleep", "600"], pass_fds=[region.socket.fileno()])
            )
            stack.callback(holder.kill)
            job = replace(job, listen_addresses=[("127.0.0.1", region.port)], region_pid=holder.pid)
        seen = run_to_end(sandbox, job)
    if sandbox.level == "limits":
        # These depend on the system's settings, and on who owns the checkout.
        optional = {"connect with TCP Fast Open", "change the mode of the lab's source"}
        assert set(seen["attempts"]) - set(seen["escapes"]) <= optional
    else:
        assert seen["escapes"] == []


def test_ordinary_programs_work_in_a_sandbox(sandbox: Sandbox, folder: Path) -> None:
    job = make_job(sandbox, folder, sys.executable, "-c", ORDINARY_SCRIPT)
    assert run_to_end(sandbox, job) == [0o700, 5, "tea", "own", -15, -9, "taken again"]


@pytest.mark.parametrize("sandbox", ["landlock forked"], indirect=True)
def test_fork_bomb_in_another_session_is_killed_before_it_is_done(sandbox: Sandbox, folder: Path) -> None:
    """It ends by itself, at 512 processes, because no rlimit binds root."""
    script = (
        "import fcntl, os, time\n"
        "lock = open('lock', 'w'); fcntl.flock(lock, fcntl.LOCK_EX); end = time.time() + 20\n"
        "if os.fork(): time.sleep(60)\n"
        "os.setsid()\n"
        "for _ in range(9): os.fork()\n"
        "while time.time() < end: pass\n"
        "open('done', 'w')"
    )
    job = make_job(sandbox, folder, sys.executable, "-c", script)
    kernel = sandbox.start(job)
    try:
        eventually(lambda: not kernel.is_alive(), "the sandboxed process has exited")
        assert "more than 100 processes" in kernel.exit_reason()
    finally:
        kernel.terminate()
    with (job.folder / "lock").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
    assert not (job.folder / "done").exists()


@pytest.mark.parametrize("sandbox", ["user", "landlock forked"], indirect=True)
def test_process_that_keeps_changing_its_id_and_session_is_killed(sandbox: Sandbox, folder: Path) -> None:
    script = (
        "import fcntl, os, time\n"
        "lock = open('lock', 'w'); fcntl.flock(lock, fcntl.LOCK_EX); end = time.time() + 120\n"
        "if os.fork(): time.sleep(120)\n"
        "open('running', 'w')\n"
        "while time.time() < end and not os.fork():\n"
        "    try: os.setsid()\n"
        "    except OSError: pass\n"
        "os._exit(0)"
    )
    job = make_job(sandbox, folder, sys.executable, "-c", script, limits=ResourceLimits(processes=2000))
    kernel = sandbox.start(job)
    try:
        eventually((job.folder / "running").exists, "it has begun to fork")
    finally:
        kernel.terminate()
    with (job.folder / "lock").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("x = bytearray(b'1') * (400 << 20); import time; time.sleep(60)", "MiB of memory"),
        (
            "import subprocess\n"
            "while True:\n"
            "    try: subprocess.Popen(['sleep', '60'], start_new_session=True)\n"
            "    except OSError: pass",
            "processes, and all were killed",
        ),
        (HOARD_SOCKETS + "x = bytearray(b'1') * (400 << 20); import time; time.sleep(60)", "MiB of memory"),
        ("import os; os.kill(os.getpid(), 9)", "SIGKILL"),
        ("import os; os._exit(5)", "exit code 5"),
        ("import os, time\nfor n in range(60): os.mkdir(str(n))\ntime.sleep(60)", "more than 50 files"),
    ],
    ids=["memory", "processes", "memory and sockets", "killed", "exit", "files"],
)
def test_exit_reason_names_exceeded_limit_signal_or_exit_code(
    sandbox: Sandbox, folder: Path, script: str, expected: str
) -> None:
    limits = ResourceLimits(memory_bytes=256 << 20, processes=30, files=50)
    kernel = sandbox.start(make_job(sandbox, folder, sys.executable, "-c", script, limits=limits))
    try:
        eventually(lambda: not kernel.is_alive(), "the sandboxed process has exited")
        assert expected in kernel.exit_reason()
    finally:
        kernel.terminate()
        kernel.terminate()


@pytest.mark.parametrize("sandbox", WITH_BRIDGE, indirect=True)
def test_bridge_on_all_interfaces_forwards_only_to_region_endpoints(sandbox: Sandbox, folder: Path) -> None:
    """MySQL endpoints have their own addresses, and the host may run another MySQL on the same port."""
    with closing(GreetingServer("region")) as region, closing(GreetingServer("other")) as other:
        addresses = [(ALL_INTERFACES, region.port), (ALL_INTERFACES, other.port)]
        output_file = folder / "share" / "seen.json"
        command = [
            sys.executable,
            "-c",
            PROBE_SCRIPT,
            str(output_file),
            "[]",
            str(region.port),
            str(other.port),
        ]
        with closing(NetworkBridge(folder / "b", addresses, lambda: [("127.0.0.1", region.port)])) as bridge:
            job = make_job(sandbox, folder, *command, listen_addresses=addresses, bridge=bridge.path)
            kernel = sandbox.start(replace(job, writable=(*job.writable, bridge.path)))
            try:
                eventually(lambda: not kernel.is_alive(), "the probe has exited")
            finally:
                kernel.terminate()
    observed = json.loads(output_file.read_text())
    assert (observed["region"], observed["other"]) == ("region", "")


@pytest.mark.parametrize("sandbox", WITH_BRIDGE, indirect=True)
def test_sandboxed_process_exits_when_bridge_to_grader_closes(sandbox: Sandbox, folder: Path) -> None:
    with closing(GreetingServer("region")) as region:
        bridge = NetworkBridge(folder / "b", [("127.0.0.1", region.port)])
        addresses = [("127.0.0.1", region.port)]
        job = make_job(sandbox, folder, "/bin/sleep", "600", listen_addresses=addresses, bridge=bridge.path)
        kernel = sandbox.start(replace(job, writable=(*job.writable, bridge.path)))
        try:
            eventually(lambda: len(bridge._open_sockets) == 2, "the bridge is connected")
            assert kernel.is_alive()
            # The operating system does the same when the grader is killed.
            bridge.close()
            eventually(lambda: not kernel.is_alive(), "the sandboxed process has exited")
        finally:
            kernel.terminate()


def test_read_untrusted_file_ignores_symlinks_pipes_and_oversized_files(tmp_path: Path) -> None:
    subfolder = tmp_path / "there"
    subfolder.mkdir()
    (subfolder / "plain").write_text("1")
    (subfolder / "link").symlink_to(subfolder / "plain")
    os.mkfifo(subfolder / "pipe")
    (subfolder / "large").write_bytes(bytes(1_000_001))
    (tmp_path / "way").symlink_to(subfolder)
    contents = {
        name: read_untrusted_file(tmp_path, ("there", name))
        for name in ("plain", "link", "pipe", "large", "none")
    }
    assert contents == {"plain": b"1", "link": b"", "pipe": b"", "large": b"", "none": b""}
    assert read_untrusted_file(tmp_path, ("way", "plain")) == b""
