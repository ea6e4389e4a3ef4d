"""Tests that the folders and processes of a dead owner are recognized as orphans, and no others."""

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

CREATE_FOLDERS_SCRIPT = """
import sys, tempfile
from pathlib import Path
from aurora_lab.emulator.runtime import ownership

print(tempfile.mkdtemp(prefix=ownership.temp_prefix("grade")), flush=True)
making = ownership.staging_path(Path(tempfile.gettempdir(), "mysql-8.4"))
making.mkdir()
print(making, flush=True)
sys.stdin.read()
"""
WAIT_SCRIPT = "import sys; print(flush=True); sys.stdin.read()"


@pytest.fixture(autouse=True)
def temp_dir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", None)
    return tmp_path


@pytest.fixture
def start_python() -> Iterator[Callable[..., subprocess.Popen[str]]]:
    """Yield a function that starts a Python script. The process is killed when the test ends."""
    with ExitStack() as stack:

        def start(text: str, *arguments: str, **options: object) -> subprocess.Popen[str]:
            command = [sys.executable, "-c", text, *arguments]
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
            process = stack.enter_context(subprocess.Popen(command, text=True, **pipes, **options))
            stack.callback(process.kill)
            return process

        yield start


def test_folders_become_orphans_only_when_owner_dies(
    temp_dir: Path, start_python: Callable[..., subprocess.Popen[str]]
) -> None:
    (temp_dir / "aurora-lab-grade-0123abcd").mkdir()  # no owner in its name
    owner = start_python(CREATE_FOLDERS_SCRIPT)
    assert owner.stdout is not None
    folders = {Path(owner.stdout.readline().strip()) for _ in range(2)}
    assert all(path.is_dir() for path in folders)
    assert set(ownership.find_orphaned_paths([temp_dir, temp_dir / "missing"])) == set()
    owner.kill()
    # The owner is still a zombie here. In a container without an init process, it would stay one.
    eventually(
        lambda: set(ownership.find_orphaned_paths([temp_dir])) == folders,
        "the dead owner's folders count as orphans",
    )


def test_folder_with_same_pid_but_other_start_time_is_orphan(temp_dir: Path) -> None:
    name = ownership.temp_prefix("grade")
    (temp_dir / f"{name}0").mkdir()
    namespace, pid, started = ownership.processes.current_owner_id().split(":")
    other = temp_dir / f"aurora-lab-grade-{namespace}_{pid}_{started}1-0"
    other.mkdir()
    assert list(ownership.find_orphaned_paths([temp_dir])) == [other]


def test_temp_prefix_omits_owner_id_inside_owned_folder(monkeypatch: pytest.MonkeyPatch) -> None:
    outer = tempfile.mkdtemp(prefix=ownership.temp_prefix("grade"))
    monkeypatch.setattr(tempfile, "tempdir", outer)
    assert ownership.temp_prefix("run") == "aurora-lab-run-"
    assert ownership.temp_prefix("run", "/tmp") != "aurora-lab-run-"


def test_terminate_kills_only_marked_processes_using_folder_or_recorded_group(
    start_python: Callable[..., subprocess.Popen[str]],
) -> None:
    folder = Path(tempfile.mkdtemp(prefix=ownership.temp_prefix("drill")))
    marked = {**os.environ, **ownership.owner_environment()}
    by_argument = start_python(WAIT_SCRIPT, str(folder / "home"), env=marked)
    by_cwd = start_python(WAIT_SCRIPT, cwd=folder, env=marked)
    unmarked = start_python(WAIT_SCRIPT, str(folder / "region.log"), cwd=folder)
    unrelated = start_python(WAIT_SCRIPT, env=marked, start_new_session=True)
    group = start_python(WAIT_SCRIPT, env=marked, start_new_session=True)
    children = [by_argument, by_cwd, unmarked, unrelated, group]
    for child in children:
        assert child.stdout is not None
        child.stdout.readline()
    ownership.terminate_owned_processes(folder)
    assert [is_alive(psutil.Process(child.pid)) for child in children] == [False, False, True, True, True]
    group_record = ownership.record_process_group(group.pid)
    ownership.terminate_owned_processes(group_record)
    assert [is_alive(psutil.Process(child.pid)) for child in children] == [False, False, True, True, False]


def test_owner_stays_alive_after_clock_change_without_procfs(monkeypatch: pytest.MonkeyPatch) -> None:
    """On macOS, psutil shifts `create_time` when the system clock is set."""
    monkeypatch.setattr(processes, "_read_state_and_start_time", lambda _pid: (False, ""))
    owner_id = processes.current_owner_id()
    create_time = psutil.Process.create_time
    monkeypatch.setattr(psutil.Process, "create_time", lambda self: create_time(self) + 3600)
    assert processes.is_owner_alive(owner_id)
    assert not processes.is_owner_alive(f"{owner_id}1"), (
        "an owner with the same PID but another start time counts as dead"
    )


def test_zombie_owner_counts_as_dead_without_procfs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(processes, "_read_state_and_start_time", lambda _pid: (False, ""))
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        namespace = processes.current_owner_id().partition(":")[0]
        owner_id = f"{namespace}:{child.pid}:{processes._start_time(child.pid)}"
        assert processes.is_owner_alive(owner_id)
        child.kill()
        eventually(
            lambda: not processes.is_owner_alive(owner_id),
            "the killed owner counts as dead before it is reaped",
            10,
        )


def test_terminate_kills_process_whose_id_was_reused(start_python, monkeypatch):
    marked = {**os.environ, **ownership.owner_environment()}
    child = start_python(WAIT_SCRIPT, env=marked, start_new_session=True)
    child.stdout.readline()
    # What psutil has cached after an earlier process with the same id.
    earlier = psutil.Process(child.pid)
    earlier._ident = (child.pid, 1.0)
    monkeypatch.setattr(psutil, "_pmap", {child.pid: earlier})
    ownership.terminate_owned_processes(ownership.record_process_group(child.pid))
    assert child.poll() is not None
