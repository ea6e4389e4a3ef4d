"""What is left of a process that was killed is recognized, and nothing else."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import psutil
import pytest

from aurora_lab.emulator.runtime import ownership, processes
from aurora_lab.emulator.runtime.processes import is_alive
from support.waiting import eventually

MAKES = """
import sys, tempfile
from pathlib import Path
from aurora_lab.emulator.runtime import ownership

print(tempfile.mkdtemp(prefix=ownership.temp_prefix("grade")), flush=True)
making = ownership.staging_path(Path(tempfile.gettempdir(), "mysql-8.4"))
making.mkdir()
print(making, flush=True)
sys.stdin.read()
"""
WAITS = "import sys; print(flush=True); sys.stdin.read()"
Owner = tuple[subprocess.Popen[str], set[Path]]


@pytest.fixture(autouse=True)
def temporary(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", None)
    return tmp_path


@pytest.fixture
def begin() -> Iterator[Callable[..., subprocess.Popen[str]]]:
    """Starts Python with a program that goes on until it's killed, or until the test ends."""
    with ExitStack() as stack:

        def start(text: str, *words: str, **options: object) -> subprocess.Popen[str]:
            command = [sys.executable, "-c", text, *words]
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
            process = stack.enter_context(subprocess.Popen(command, text=True, **pipes, **options))
            stack.callback(process.kill)
            return process

        yield start


def test_what_a_living_process_owns_stays(
    temporary: Path, begin: Callable[..., subprocess.Popen[str]]
) -> None:
    (temporary / "aurora-lab-grade-0123abcd").mkdir()  # an earlier release's: nobody knows whose it is
    owner = begin(MAKES)
    assert owner.stdout is not None
    made = {Path(owner.stdout.readline().strip()) for _ in range(2)}
    assert all(path.is_dir() for path in made)
    assert set(ownership.find_orphaned_paths([temporary, temporary / "missing"])) == set()
    owner.kill()
    # Also before anybody waits for it, as nobody does in a container without an init.
    eventually(lambda: set(ownership.find_orphaned_paths([temporary])) == made, "its folders are recognized")


def test_a_later_process_with_the_same_id_is_not_the_owner(temporary: Path) -> None:
    name = ownership.temp_prefix("grade")
    (temporary / f"{name}0").mkdir()
    namespace, pid, started = ownership.processes.current_owner_id().split(":")
    other = temporary / f"aurora-lab-grade-{namespace}_{pid}_{started}1-0"
    other.mkdir()
    assert list(ownership.find_orphaned_paths([temporary])) == [other]


def test_a_folder_in_an_owned_one_has_a_short_name(monkeypatch: pytest.MonkeyPatch) -> None:
    outer = tempfile.mkdtemp(prefix=ownership.temp_prefix("grade"))
    monkeypatch.setattr(tempfile, "tempdir", outer)
    assert ownership.temp_prefix("run") == "aurora-lab-run-"
    assert ownership.temp_prefix("run", "/tmp") != "aurora-lab-run-"


def test_only_the_lab_s_own_programs_end(begin: Callable[..., subprocess.Popen[str]]) -> None:
    folder = Path(tempfile.mkdtemp(prefix=ownership.temp_prefix("drill")))
    marked = {**os.environ, **ownership.owner_environment()}
    ours = begin(WAITS, str(folder / "home"), env=marked)
    at_work = begin(WAITS, cwd=folder, env=marked)
    looks_into_it = begin(WAITS, str(folder / "region.log"), cwd=folder)
    goes_on_alone = begin(WAITS, env=marked, start_new_session=True)
    group = begin(WAITS, env=marked, start_new_session=True)
    everybody = [ours, at_work, looks_into_it, goes_on_alone, group]
    for each in everybody:
        assert each.stdout is not None
        each.stdout.readline()
    ownership.terminate_owned_processes(folder)
    assert [is_alive(psutil.Process(each.pid)) for each in everybody] == [False, False, True, True, True]
    note = ownership.record_process_group(group.pid)
    ownership.terminate_owned_processes(note)
    assert [is_alive(psutil.Process(each.pid)) for each in everybody] == [False, False, True, True, False]


def test_owner_stays_alive_when_the_clock_is_set_without_proc(monkeypatch: pytest.MonkeyPatch) -> None:
    """As on macOS, where psutil shifts `create_time` by the step."""
    monkeypatch.setattr(processes, "_read_state_and_start_time", lambda _pid: ("", ""))
    mark = processes.current_owner_id()
    create_time = psutil.Process.create_time
    monkeypatch.setattr(psutil.Process, "create_time", lambda self: create_time(self) + 3600)
    assert processes.is_owner_alive(mark)
    assert not processes.is_owner_alive(f"{mark}1"), "an earlier process with the same id"


def test_zombie_is_no_living_owner_without_proc(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(processes, "_read_state_and_start_time", lambda _pid: ("", ""))
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        namespace = processes.current_owner_id().partition(":")[0]
        mark = f"{namespace}:{child.pid}:{processes._start_time(child.pid)}"
        assert processes.is_owner_alive(mark)
        child.kill()
        eventually(lambda: not processes.is_owner_alive(mark), "it has ended, and isn't reaped yet", 10)
