"""A region's process that runs and does not answer: it is called that, and it can be stopped."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace

import psutil
import pytest

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import Home, RegionInfo
from support import marks
from support.fakes.lab_api import RunCli

pytestmark = marks.isolated_cli

SILENT = """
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
    time.sleep(600)
"""


class Silent:
    """Holds a home's lock as a region does, and takes calls that it never answers."""

    def __init__(self, home: Home, how: str = "waits", ends: str = "when told") -> None:
        home.folder.mkdir(exist_ok=True)
        self.process = subprocess.Popen(
            [sys.executable, "-c", SILENT, str(home.lock_file), how, ends], stdout=subprocess.PIPE, text=True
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
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Nobody answers, however long one waits."""
    monkeypatch.setattr(client, "PROBE_TIMEOUT_SECONDS", 0.2)


@pytest.fixture
def silent(home: Home) -> Iterator[Silent]:
    with closing(Silent(home)) as found:
        yield found


def test_it_is_not_called_stopped(home: Home, silent: Silent) -> None:
    for ask in (client.find_running_region, client.find_region_with_status, client.start_region):
        with pytest.raises(client.RegionUnresponsiveError, match=rf"runs \(process {silent.process.pid}\)"):
            ask(home)


@pytest.mark.parametrize("command", ["status", "events", "start", "env"])
def test_commands_say_what_to_do(run_cli: RunCli, silent: Silent, command: str) -> None:
    failed = run_cli(command)
    assert failed.exit_code == 1
    assert f"The region runs (process {silent.process.pid}) and does not answer." in failed.stderr
    assert "`aurora-lab stop` still stops it" in failed.stderr


@pytest.mark.parametrize("ends", ["when told", "never"])
def test_it_can_be_stopped(home: Home, ends: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client, "STOP_TIMEOUT_SECONDS", 0.3 if ends == "never" else 60.0)
    with closing(Silent(home, ends=ends)) as silent:
        assert client.stop_region(home)
        assert not psutil.pid_exists(silent.process.pid)
    assert client.find_running_region(home) is None
    assert not client.stop_region(home)


def test_one_that_stands_still_can_be_stopped(home: Home, silent: Silent) -> None:
    os.kill(silent.process.pid, signal.SIGSTOP)
    assert client.stop_region(home)
    assert not psutil.pid_exists(silent.process.pid)


def test_one_that_takes_no_calls_yet_is_waited_for(home: Home, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client, "START_STALL_SECONDS", 0.3)
    waited: list[str] = []
    with closing(Silent(home, "refuses")), pytest.raises(client.RegionError, match="was not ready"):
        client.start_region(home, progress=waited.append)
    assert set(waited) == {"waiting for a region that is being stopped"}


class Hanging:
    """A region's process that never gets ready."""

    def __init__(self) -> None:
        reads, self._writes = os.pipe()
        self.stdout = os.fdopen(reads, "rb")

    def kill(self) -> None:
        os.close(self._writes)

    def wait(self) -> int:
        return -signal.SIGKILL

    def detach(self) -> None:
        raise AssertionError("it was never ready")


def test_a_region_may_take_its_time_to_start_while_something_is_fetched(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    fetched = iter(range(50))
    monkeypatch.setattr(client, "WATCHDOG_POLL_SECONDS", 0.001)
    monkeypatch.setattr(client, "START_STALL_SECONDS", 0.02)
    monkeypatch.setattr(client, "_downloaded_bytes", lambda: next(fetched, 50))
    with pytest.raises(client.RegionError, match="ended before it was ready"):
        client.start_region(home, launcher=lambda *_: Hanging())
    assert next(fetched, None) is None


def test_another_process_of_the_same_id_is_no_region(home: Home, silent: Silent) -> None:
    """Ids come round again: what has this one now may be anybody's."""
    info = home.info()
    assert info is not None
    silent.close()
    home.write_info(replace(info, pid=os.getppid()))
    assert client.find_running_region(home) is None
    assert not client.stop_region(home)
