"""Tests that a killed command leaves no process, folder or mount after the next command has run."""

import os
import random
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from aurora_lab.common.home import SHARED_MEMORY_DIR, Home
from aurora_lab.emulator.client import client
from aurora_lab.emulator.runtime.processes import is_alive
from support import ROOT, marks
from support.temp_folders import temporary_server_folder
from support.waiting import eventually

CLI_COMMAND = [sys.executable, "-m", "aurora_lab.cli"]
WRITING_PROGRAM = """
import os, subprocess, sys, time, psycopg

if len(sys.argv) == 1:  # as `uv run` or npm, which only start the program
    sys.exit(subprocess.run([sys.executable, *sys.argv, "itself"]).returncode)
session = None
while True:
    try:
        session = session or psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, connect_timeout=2)
        session.execute("create table if not exists orders (number serial primary key)")
        session.execute("insert into orders default values")
    except psycopg.Error:
        session = None
    time.sleep(0.02)
"""
DOWNLOADING_REGION = """
import sys
from pathlib import Path
from aurora_lab.emulator.controlplane import daemon
from aurora_lab.emulator.runtime import installer as installer_module, package_cache

place, installer = sys.argv[1:]
package_cache.SHARED_CACHE = Path(place)
package_cache.cache_folder = lambda: package_cache.SHARED_CACHE
installer_module._installer_command = lambda: ["sh", "-c", installer]
sys.exit(daemon.main(["--home", f"{place}/home", "--runtime", "embedded"]))
"""
SLOW_FORK = """
import os, time

os.register_at_fork(after_in_parent=lambda: time.sleep(1))
"""
"""Code that slows down a fork, so that the signal arrives during Python's fork handlers, as it can on a busy machine.

Python ignores exceptions in fork handlers, including one that a signal handler raises.
"""
STARTUP_SECONDS = {"drill": 24.0, "shift": 20.0, "grade": 24.0, "open": 8.0}
"""The startup time of each command on an idle machine. The signal comes within this time."""
READY_MESSAGES = {
    "drill": "To repeat this drill",
    "shift": "The pizzeria is open",
    "open": "Leave this window open",
}
"""The message that each command prints once it has started or finished."""
SIGNALS = (signal.SIGTERM, signal.SIGHUP, signal.SIGKILL)

pytestmark = [
    marks.isolated_cli,
    pytest.mark.extended,
]


class Machine:
    """Runs commands with a private home and temporary folder, and finds what they leave behind."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.temporary = folder / "tmp"
        self.temporary.mkdir()
        self.temporary.chmod(0o1777)
        self.home = Home(folder / "home")
        program, submissions = folder / "orders.py", folder / "class"
        program.write_text(WRITING_PROGRAM)
        submissions.mkdir()
        for name in ("ada", "grace"):
            shutil.copy(ROOT / "solutions/00_start_here.ipynb", submissions / f"{name}_00_start_here.ipynb")
        self.commands = {
            "drill": [
                "drill",
                "--only",
                "cut",
                "--strikes",
                "1",
                "--no-strict",
                "--",
                sys.executable,
                str(program),
            ],
            "shift": ["shift", "--seed", "7", "--minutes", "3", "--page", str(folder / "night.md")],
            "grade": ["grade", "--sandbox", "auto", str(submissions)],
            "open": ["open", "--no-browser", "--workspace", str(folder / "notebooks")],
        }
        self._started_pids: set[int] = set()

    def start(self, *arguments: str) -> subprocess.Popen[bytes]:
        environment = {
            name: value for name, value in os.environ.items() if not name.startswith("AURORA_LAB_")
        }
        environment |= {"AURORA_LAB_HOME": str(self.home.folder), "TMPDIR": str(self.temporary)}
        with (self.folder / "output").open("wb") as log:
            process = subprocess.Popen(
                [*CLI_COMMAND, *arguments],
                cwd=self.folder,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
            )
        self._started_pids.add(process.pid)
        return process

    def output(self) -> str:
        return (self.folder / "output").read_text(errors="replace")

    def signal_after(self, seconds: float, number: signal.Signals, *arguments: str) -> int:
        """Run a command, send it a signal after `seconds`, and return its exit code."""
        process = self.start(*arguments)
        try:
            return process.wait(seconds)
        except subprocess.TimeoutExpired:
            process.send_signal(number)
        return process.wait(60)

    def leftovers(self) -> list[str]:
        """Return the processes, folders and mounts of all commands so far, except the home's region."""
        markers = {str(self.temporary), *self._folders_of_commands(SHARED_MEMORY_DIR)}
        region = self.home.info()
        leftovers = [str(path) for path in self.temporary.glob("aurora-lab-*")] + self._folders_of_commands(
            SHARED_MEMORY_DIR
        )
        leftovers += [
            line
            for line in Path("/proc/self/mountinfo").read_text().splitlines()
            if str(self.temporary) in line
        ]
        for process in psutil.process_iter():
            try:
                strings = [*process.cmdline(), *process.environ().values()]
                if not any(name in word for name in markers for word in strings):
                    continue
                # The region starts programs at any time, so a list of its children would be out of date.
                ancestors = {each.pid for each in (process, *process.parents())}
                if not (region and region.pid in ancestors) and is_alive(process):
                    leftovers.append(f"{process.pid} {process.cmdline()}")
            except psutil.Error:
                continue
        return leftovers

    def _folders_of_commands(self, parent: Path) -> list[str]:
        """Return the folders in a shared directory whose names have the PID of one of these commands."""
        return [
            str(path)
            for path in parent.glob("aurora-lab-*")
            if any(f"_{pid}_" in path.name for pid in self._started_pids)
        ]


@pytest.fixture(scope="module")
def machine() -> Iterator[Machine]:
    with temporary_server_folder() as folder:
        machine = Machine(folder)
        try:
            yield machine
        finally:
            client.stop_region(machine.home)
            shutil.rmtree(machine.home.data, ignore_errors=True)


def assert_signal_leaves_nothing(machine: Machine, kind: str, number: signal.Signals, moment: float) -> None:
    code = machine.signal_after(moment * STARTUP_SECONDS[kind], number, *machine.commands[kind])
    output = machine.output()
    assert code in (-number, 128 + number, 0), output
    assert "Traceback" not in output
    assert machine.start("start").wait(120) == 0, machine.output()
    assert machine.leftovers() == [], f"{kind}, {number.name} at {moment}: {output}"


@pytest.mark.parametrize(("kind", "number"), [("drill", signal.SIGKILL), ("grade", signal.SIGTERM)])
def test_killed_drill_or_grade_leaves_no_processes_folders_or_mounts(
    machine: Machine, kind: str, number: signal.Signals
) -> None:
    assert_signal_leaves_nothing(machine, kind, number, 0.8)


@pytest.mark.parametrize("before", ["", SLOW_FORK], ids=["waiting", "forking"])
def test_sigterm_during_postgresql_download_stops_region_and_installer(tmp_path: Path, before: str) -> None:
    pid_file = tmp_path / "note"
    command = [
        sys.executable,
        "-c",
        before + DOWNLOADING_REGION,
        str(tmp_path),
        f"echo $$ >{pid_file}; exec sleep 600",
    ]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as region:
        installer = psutil.Process(
            int(eventually(lambda: pid_file.exists() and pid_file.read_text(), "the installer has started"))
        )
        region.terminate()
        try:
            assert region.wait(30) == 1
        finally:
            region.kill()
    eventually(lambda: not is_alive(installer), "the installer has exited")
    assert not list((tmp_path / "packages").glob(".*.new-*"))


@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("kind", STARTUP_SECONDS)
def test_command_works_again_after_signals_at_random_moments(machine: Machine, kind: str) -> None:
    rng = random.Random(f"{kind} 0")
    for number in rng.sample(SIGNALS, len(SIGNALS)):
        assert_signal_leaves_nothing(machine, kind, number, rng.random())
    process = machine.start(*machine.commands[kind])
    if kind in READY_MESSAGES:
        eventually(lambda: READY_MESSAGES[kind] in machine.output() or process.poll(), f"{kind} works")
        assert READY_MESSAGES[kind] in machine.output()
        process.terminate()
        process.wait(60)
    else:
        assert process.wait(120) == 0, machine.output()
