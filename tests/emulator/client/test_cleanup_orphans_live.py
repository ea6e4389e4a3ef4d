"""Tests that a killed region's servers are found by their command lines, even if their files are gone."""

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

pytestmark = pytest.mark.extended

MAKE_TEMP_FOLDER = (
    "import tempfile; from aurora_lab.emulator.runtime import ownership; "
    "print(tempfile.mkdtemp(prefix=ownership.temp_prefix('grade')))"
)
Start = Callable[[Path], subprocess.Popen[bytes]]


@pytest.fixture
def fake_mysqld() -> Iterator[Start]:
    """Start processes with a server's command line. Like servers in a private mount, they have no visible files."""
    with ExitStack() as stack:

        def start(data: Path) -> subprocess.Popen[bytes]:
            command = ["mysqld", "-c", "read line", f"--datadir={data.resolve()}", "--port=1"]
            process = stack.enter_context(
                subprocess.Popen(command, executable="/bin/sh", stdin=subprocess.PIPE)
            )
            stack.callback(process.kill)
            return process

        yield start


def test_cleanup_removes_servers_and_folders_of_dead_owners_only(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, fake_mysqld: Start
) -> None:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", None)
    dead = Path(subprocess.check_output([sys.executable, "-c", MAKE_TEMP_FOLDER], text=True).strip())
    living = Path(tempfile.mkdtemp(prefix=ownership.temp_prefix("grade")))
    subfolders = ("aurora-lab-run-a/home/data/clusters/c/volume/seed", "templates/mysql.making-1/data")
    orphans = [fake_mysqld(dead / place) for place in subfolders]
    other = fake_mysqld(living / subfolders[0])
    clean_up_orphans()
    assert [server.poll() is None for server in (*orphans, other)] == [False, False, True]
    assert (dead.exists(), living.exists()) == (False, True)


@pytest.mark.slow
def test_fresh_region_stops_servers_on_exit_after_region_was_killed(fake_mysqld: Start) -> None:
    with fresh_region(runtime="embedded") as region:
        server = fake_mysqld(region.home.data / "clusters" / "c" / "volume" / "seed")
        psutil.Process(region.info.pid).kill()
    assert server.poll() is not None
