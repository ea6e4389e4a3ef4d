"""Whoever ends a command at any moment, even by `kill -9`, leaves nothing that outlives the next command."""

from __future__ import annotations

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

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import SHARED_MEMORY_DIR, Home
from aurora_lab.emulator.runtime.processes import is_alive, process_tree
from support import marks
from support.temp_folders import temporary_server_folder
from support.waiting import eventually

ROOT = Path(__file__).parents[3]
LAB = [sys.executable, "-m", "aurora_lab.cli"]
WRITES = """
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
FETCHES = """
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
"""As on a busy machine: the signal comes while Python runs its fork handlers, whose exceptions it ignores."""
SECONDS = {"drill": 24.0, "shift": 20.0, "grade": 24.0, "open": 8.0}
"""How long each command takes on a quiet machine until all of it is there; it's ended within that time."""
LAST_WORDS = {
    "drill": "To repeat this drill",
    "shift": "The pizzeria is open",
    "open": "Leave this window open",
}
"""What each prints once it has come through its start, or to its end."""
SIGNALS = (signal.SIGTERM, signal.SIGHUP, signal.SIGKILL)

pytestmark = [
    marks.isolated_cli,
    marks.slow(
        "aurora_lab/emulator/runtime/ownership.py", "aurora_lab/emulator/client/", "aurora_lab/cli/signals.py"
    ),
]


class Machine:
    """Commands with a home and a temporary folder of their own, and what they have left."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.temporary = folder / "tmp"
        self.temporary.mkdir()
        self.temporary.chmod(0o1777)
        self.home = Home(folder / "home")
        program, handed_in = folder / "orders.py", folder / "class"
        program.write_text(WRITES)
        handed_in.mkdir()
        for name in ("ada", "grace"):
            shutil.copy(ROOT / "solutions/00_start_here.ipynb", handed_in / f"{name}_00_start_here.ipynb")
        self.commands = {
            "drill": ["drill", "--only", "cut", "--strikes", "1", "--", sys.executable, str(program)],
            "shift": ["shift", "--seed", "7", "--minutes", "3", "--page", str(folder / "night.md")],
            "grade": ["grade", "--sandbox", "auto", str(handed_in)],
            "open": ["open", "--no-browser", "--workspace", str(folder / "notebooks")],
        }
        self._begun: set[int] = set()

    def begin(self, *words: str) -> subprocess.Popen[bytes]:
        environment = {
            name: value for name, value in os.environ.items() if not name.startswith("AURORA_LAB_")
        }
        environment |= {"AURORA_LAB_HOME": str(self.home.folder), "TMPDIR": str(self.temporary)}
        with (self.folder / "said").open("wb") as said:
            process = subprocess.Popen(
                [*LAB, *words],
                cwd=self.folder,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=said,
                stderr=subprocess.STDOUT,
            )
        self._begun.add(process.pid)
        return process

    def said(self) -> str:
        return (self.folder / "said").read_text(errors="replace")

    def end_at(self, seconds: float, number: signal.Signals, *words: str) -> int:
        """The exit code of a command that gets a signal after so many seconds."""
        process = self.begin(*words)
        try:
            return process.wait(seconds)
        except subprocess.TimeoutExpired:
            process.send_signal(number)
        return process.wait(60)

    def left(self) -> list[str]:
        """Programs, folders and mounts of all commands so far, but for the learner's own region."""
        own = {str(self.temporary), *self._named(SHARED_MEMORY_DIR)}
        region = self.home.info()
        kept = [] if region is None else [each.pid for each in process_tree(psutil.Process(region.pid))]
        found = [str(path) for path in self.temporary.glob("aurora-lab-*")] + self._named(SHARED_MEMORY_DIR)
        found += [
            line
            for line in Path("/proc/self/mountinfo").read_text().splitlines()
            if str(self.temporary) in line
        ]
        for process in psutil.process_iter():
            try:
                about = [*process.cmdline(), *process.environ().values()]
            except psutil.Error:
                continue
            if (
                process.pid not in kept
                and is_alive(process)
                and any(name in word for name in own for word in about)
            ):
                found.append(f"{process.pid} {process.cmdline()}")
        return found

    def _named(self, place: Path) -> list[str]:
        """Folders in a place that others use, too, whose name says that a command here has made them."""
        return [
            str(path)
            for path in place.glob("aurora-lab-*")
            if any(f"_{pid}_" in path.name for pid in self._begun)
        ]


@pytest.fixture(scope="module")
def machine() -> Iterator[Machine]:
    with temporary_server_folder() as folder:
        found = Machine(folder)
        try:
            yield found
        finally:
            client.stop_region(found.home)
            shutil.rmtree(found.home.data, ignore_errors=True)


def end_and_go_on(machine: Machine, kind: str, number: signal.Signals, moment: float) -> None:
    code = machine.end_at(moment * SECONDS[kind], number, *machine.commands[kind])
    said = machine.said()
    assert code in (-number, 128 + number, 0), said
    assert "Traceback" not in said
    assert machine.begin("start").wait(120) == 0, machine.said()
    assert machine.left() == [], f"{kind}, {number.name} at {moment}: {said}"


@pytest.mark.parametrize(("kind", "number"), [("drill", signal.SIGKILL), ("grade", signal.SIGTERM)])
def test_a_command_that_was_ended_leaves_nothing(machine: Machine, kind: str, number: signal.Signals) -> None:
    end_and_go_on(machine, kind, number, 0.8)


@pytest.mark.parametrize("before", ["", SLOW_FORK], ids=["waiting", "forking"])
def test_a_region_that_still_fetches_postgresql_ends_at_once(tmp_path: Path, before: str) -> None:
    note = tmp_path / "note"
    command = [sys.executable, "-c", before + FETCHES, str(tmp_path), f"echo $$ >{note}; exec sleep 600"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as region:
        installer = psutil.Process(
            int(eventually(lambda: note.exists() and note.read_text(), "it is fetched"))
        )
        region.terminate()
        try:
            assert region.wait(30) == 1
        finally:
            region.kill()
    eventually(lambda: not is_alive(installer), "nobody fetches it any more")
    assert not list((tmp_path / "packages").glob(".*.new-*"))


@pytest.mark.ci("commands ended at random moments")
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("kind", SECONDS)
@pytest.mark.parametrize("seed", range(3))
def test_after_any_end_the_next_command_works(machine: Machine, kind: str, seed: int) -> None:
    chance = random.Random(f"{kind} {seed}")
    for number in chance.sample(SIGNALS, len(SIGNALS)):
        end_and_go_on(machine, kind, number, chance.random())
    process = machine.begin(*machine.commands[kind])
    if kind in LAST_WORDS:
        eventually(lambda: LAST_WORDS[kind] in machine.said() or process.poll(), f"{kind} works")
        assert LAST_WORDS[kind] in machine.said()
        process.terminate()
        process.wait(60)
    else:
        assert process.wait(120) == 0, machine.said()
