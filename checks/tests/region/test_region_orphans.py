"""Servers whose region was killed are found by their command lines, wherever their files are or were."""

from __future__ import annotations

import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import psutil
import pytest

from aurora_lab.emulator.client.cleanup import clean_up_orphans
from aurora_lab.emulator.runtime import ownership
from aurora_lab.grader.fresh_region import fresh_region
from support import marks

MAKES = (
    "import tempfile; from aurora_lab.emulator.runtime import ownership; "
    "print(tempfile.mkdtemp(prefix=ownership.temp_prefix('grade')))"
)
Start = Callable[[Path], subprocess.Popen[bytes]]


@pytest.fixture
def fake_mysqld() -> Iterator[Start]:
    """Starts a process with the command line of a server. Like one in a private mount, it has no visible files."""
    with ExitStack() as stack:

        def start(data: Path) -> subprocess.Popen[bytes]:
            command = ["mysqld", "-c", "read line", f"--datadir={data.resolve()}", "--port=1"]
            process = stack.enter_context(
                subprocess.Popen(command, executable="/bin/sh", stdin=subprocess.PIPE)
            )
            stack.callback(process.kill)
            return process

        yield start


def test_sweep_ends_servers_in_folders_of_dead_owners(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, fake_mysqld: Start
) -> None:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", None)
    dead = Path(subprocess.check_output([sys.executable, "-c", MAKES], text=True).strip())
    living = Path(tempfile.mkdtemp(prefix=ownership.temp_prefix("grade")))
    places = ("aurora-lab-run-a/home/data/clusters/c/volume/seed", "templates/mysql.making-1/data")
    orphans = [fake_mysqld(dead / place) for place in places]
    other = fake_mysqld(living / places[0])
    clean_up_orphans()
    assert [server.poll() is None for server in (*orphans, other)] == [False, False, True]
    assert (dead.exists(), living.exists()) == (False, True)


@marks.grading
def test_servers_of_a_crashed_temporary_region_end_with_it(fake_mysqld: Start) -> None:
    with fresh_region(runtime="embedded") as region:
        server = fake_mysqld(region.home.data / "clusters" / "c" / "volume" / "seed")
        psutil.Process(region.info.pid).kill()
    assert server.poll() is not None
