"""Tests of grading on a Dask cluster, whose scheduler and workers run on this machine."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.course.places import find_places
from support.commands import run_command
from support.waiting import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]


@pytest.fixture
def worker_count() -> int:
    return 2


@pytest.fixture
def scheduler(tmp_path: Path, worker_count: int) -> Iterator[str]:
    log = tmp_path / "log"
    with log.open("wb") as log_file:
        command = [sys.executable, "-m", "distributed.cli.dask_scheduler"]
        options = ["--host", "127.0.0.1", "--port", "0", "--no-dashboard"]
        processes = [subprocess.Popen([*command, *options], stdout=log_file, stderr=log_file, cwd=tmp_path)]
        try:
            match = eventually(
                lambda: re.search(r"Scheduler at: +(tcp://[\d.:]+)", log.read_text()),
                "the scheduler has logged its address",
                60.0,
            )
            worker_command = [
                sys.executable,
                "-m",
                "distributed.cli.dask_worker",
                match[1],
                "--nthreads",
                "1",
            ]
            worker_command += ["--no-dashboard", "--host", "127.0.0.1"]
            processes += [
                subprocess.Popen(worker_command, stdout=log_file, stderr=log_file, cwd=tmp_path)
                for _ in range(worker_count)
            ]
            yield match[1]
        finally:
            for process in reversed(processes):
                process.terminate()
                process.wait(30)


def test_dask_workers_grade_class_and_command_prints_all_points(tmp_path: Path, scheduler: str) -> None:
    for number in range(11):  # more submissions than fit into one worker's batch
        folder = tmp_path / "class" / f"learner{number:02}"
        folder.mkdir(parents=True)
        lesson = (
            find_places().notebook_path("00")
            if number
            else find_places().source_path("00").with_suffix(".ipynb")
        )
        shutil.copy(lesson, folder)
    result = CliRunner().invoke(main, ["grade", str(tmp_path / "class"), "--on", scheduler])
    assert result.exit_code == 0, result.output
    assert result.output.count(": 6 of 6 points") == 1
    assert result.output.count(": 0 of 6 points") == 10


@pytest.mark.parametrize("worker_count", [0])
def test_scheduler_without_workers_prints_hint_and_times_out(
    tmp_path: Path, scheduler: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("aurora_lab.grader.distributed.NOTIFY_AFTER_SECONDS", 0.2)
    monkeypatch.setattr("aurora_lab.grader.distributed.WORKER_TIMEOUT_SECONDS", 0.6)
    shutil.copy(find_places().notebook_path("00"), tmp_path)
    result = CliRunner().invoke(main, ["grade", str(tmp_path), "--on", scheduler, "--jobs", "2"])
    assert result.exit_code == 1
    assert "--jobs doesn't apply with --on" in result.stderr
    hint, error = result.output.strip().splitlines()[-2:]
    assert (
        f"has no workers. To start one on any machine: uv run --group machines dask worker {scheduler}"
        in hint
    )
    assert "no workers for 0.01 minutes" in error


def test_unreachable_scheduler_prints_error(tmp_path: Path) -> None:
    """The command gets its own process, because a Dask client that can't connect leaves its thread behind."""
    shutil.copy(find_places().notebook_path("00"), tmp_path)
    command = [sys.executable, "-m", "aurora_lab.cli", "grade", tmp_path, "--on", "tcp://127.0.0.1:9"]
    result = run_command(command, timeout=300)
    assert result.returncode == 1
    assert "Can't connect to a Dask scheduler at tcp://127.0.0.1:9" in result.stderr
