"""Tests finding, starting and stopping a region whose process runs but doesn't respond."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace

import psutil
import pytest

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client import client
from support import marks
from support.fakes.lab_api import RunCli
from support.fakes.script import patch_imports

pytestmark = [pytest.mark.extended, marks.isolated_cli]

UNRESPONSIVE_PROGRAM = """
import signal, socket, sys, time
from filelock import FileLock
lock, answers, ends = sys.argv[1:]
if ends == "never":
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
with FileLock(lock), socket.create_server(("127.0.0.1", 0)) as server:
    port = server.getsockname()[1]
    if answers == "refuses":
        server.close()
    print(port, flush=True)
    if answers == "resets":
        server.accept()[0].close()
    time.sleep(600)
"""


class UnresponsiveRegion:
    """Holds a home's lock like a region, and accepts connections without ever responding."""

    def __init__(self, home: Home, how: str = "waits", ends: str = "on SIGTERM") -> None:
        home.folder.mkdir(exist_ok=True)
        self.process = subprocess.Popen(
            [sys.executable, "-c", UNRESPONSIVE_PROGRAM, str(home.lock_file), how, ends],
            stdout=subprocess.PIPE,
            text=True,
        )
        assert self.process.stdout is not None
        port = int(self.process.stdout.readline())
        home.write_info(
            RegionInfo(self.process.pid, port, "127.0.0.1", 1, "token", "us-west-2", "embedded", "key")
        )

    def close(self) -> None:
        assert self.process.stdout is not None
        self.process.stdout.close()
        self.process.kill()
        self.process.wait(30.0)


@pytest.fixture(autouse=True)
def short_probe_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client, "PROBE_TIMEOUT_SECONDS", 0.2)


@pytest.fixture
def unresponsive(home: Home) -> Iterator[UnresponsiveRegion]:
    with closing(UnresponsiveRegion(home)) as process:
        yield process


def test_client_raises_unresponsive_error_with_pid(home: Home, unresponsive: UnresponsiveRegion) -> None:
    for function in (client.find_running_region, client.find_region_with_status, client.start_region):
        with pytest.raises(
            client.RegionUnresponsiveError, match=rf"running \(process {unresponsive.process.pid}\)"
        ):
            function(home)


def test_start_waits_for_a_killed_region_that_resets_the_connection(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    class LaunchedError(Exception):
        pass

    def launch(*_arguments: object) -> client.RegionProcess:
        raise LaunchedError

    def finish_exiting(_step: str) -> None:
        exiting.close()

    monkeypatch.setattr(client, "PROBE_TIMEOUT_SECONDS", 60.0)
    with closing(UnresponsiveRegion(home, "resets")) as exiting, pytest.raises(LaunchedError):
        client.start_region(home, progress=finish_exiting, launcher=launch)


@pytest.mark.parametrize("command", ["status", "events", "start", "env"])
def test_commands_report_unresponsive_region_and_suggest_stop(
    run_cli: RunCli, unresponsive: UnresponsiveRegion, command: str
) -> None:
    result = run_cli(command)
    assert result.exit_code == 1
    assert f"is running (process {unresponsive.process.pid}) but is not responding." in result.stderr
    assert "You can still stop it with `aurora-lab stop`" in result.stderr


@pytest.mark.parametrize("ends", ["on SIGTERM", "never"])
def test_stop_region_ends_process_even_if_it_ignores_sigterm(
    home: Home, ends: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(client, "STOP_TIMEOUT_SECONDS", 0.3 if ends == "never" else 60.0)
    with closing(UnresponsiveRegion(home, ends=ends)) as silent:
        assert client.stop_region(home)
        assert not psutil.pid_exists(silent.process.pid)
    assert client.find_running_region(home) is None
    assert not client.stop_region(home)


def test_stop_region_ends_suspended_process(home: Home, unresponsive: UnresponsiveRegion) -> None:
    os.kill(unresponsive.process.pid, signal.SIGSTOP)
    assert client.stop_region(home)
    assert not psutil.pid_exists(unresponsive.process.pid)


def test_start_waits_for_locked_region_that_refuses_connections(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(client, "START_STALL_SECONDS", 0.3)
    messages: list[str] = []
    with (
        closing(UnresponsiveRegion(home, "refuses")),
        pytest.raises(client.RegionError, match="stalled before it was ready"),
    ):
        client.start_region(home, progress=messages.append)
    assert set(messages) == {"waiting for a region that is being stopped"}


class NeverReadyProcess:
    def __init__(self) -> None:
        reads, self._writes = os.pipe()
        self.stdout = os.fdopen(reads, "rb")

    def kill(self) -> None:
        os.close(self._writes)

    def wait(self) -> int:
        return -signal.SIGKILL

    def detach(self) -> None:
        raise AssertionError("a process that never became ready must not be detached")


def test_start_does_not_time_out_while_download_progresses(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    byte_counts = iter(range(50))
    monkeypatch.setattr(client, "WATCHDOG_POLL_SECONDS", 0.001)
    monkeypatch.setattr(client, "START_STALL_SECONDS", 0.02)
    patch_imports(monkeypatch, client, download_heartbeat=lambda: next(byte_counts, 50))
    with pytest.raises(client.RegionError, match="exited before it was ready"):
        client.start_region(home, launcher=lambda *_: NeverReadyProcess())
    assert next(byte_counts, None) is None


def test_reused_pid_is_not_treated_as_region(home: Home, unresponsive: UnresponsiveRegion) -> None:
    """The region has died, and the PID in its info file now belongs to an unrelated process."""
    info = home.info()
    assert info is not None
    unresponsive.close()
    home.write_info(replace(info, pid=os.getppid()))
    assert client.find_running_region(home) is None
    assert not client.stop_region(home)
