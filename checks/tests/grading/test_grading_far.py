"""A class graded by the workers of a Dask cluster; two of them, on this machine."""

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
from support.waiting import eventually

pytestmark = [pytest.mark.ci("a class graded on several machines"), pytest.mark.timeout(400)]


@pytest.fixture
def workers() -> int:
    return 2


@pytest.fixture
def scheduler(tmp_path: Path, workers: int) -> Iterator[str]:
    log = tmp_path / "log"
    with log.open("wb") as said:
        command = [sys.executable, "-m", "distributed.cli.dask_scheduler"]
        own = ["--host", "127.0.0.1", "--port", "0", "--no-dashboard"]
        processes = [subprocess.Popen([*command, *own], stdout=said, stderr=said, cwd=tmp_path)]
        try:
            found = eventually(
                lambda: re.search(r"Scheduler at: +(tcp://[\d.:]+)", log.read_text()), "a scheduler", 60.0
            )
            worker = [sys.executable, "-m", "distributed.cli.dask_worker", found[1], "--nthreads", "1"]
            worker += ["--no-dashboard", "--host", "127.0.0.1"]
            processes += [
                subprocess.Popen(worker, stdout=said, stderr=said, cwd=tmp_path) for _ in range(workers)
            ]
            yield found[1]
        finally:
            for process in reversed(processes):
                process.terminate()
                process.wait(30)


def test_the_workers_grade_and_the_grades_are_here(tmp_path: Path, scheduler: str) -> None:
    for number in range(11):  # more than one worker takes at a time
        folder = tmp_path / "class" / f"learner{number:02}"
        folder.mkdir(parents=True)
        lesson = (
            find_places().notebook_path("00")
            if number
            else find_places().source_path("00").with_suffix(".ipynb")
        )
        shutil.copy(lesson, folder)
    done = CliRunner().invoke(main, ["grade", str(tmp_path / "class"), "--on", scheduler])
    assert done.exit_code == 0, done.output
    assert done.output.count(": 6 of 6 points") == 1
    assert done.output.count(": 0 of 6 points") == 10


@pytest.mark.parametrize("workers", [0])
def test_a_scheduler_without_workers_is_not_waited_for_in_silence(
    tmp_path: Path, scheduler: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("aurora_lab.grader.distributed.NOTIFY_AFTER_SECONDS", 0.2)
    monkeypatch.setattr("aurora_lab.grader.distributed.WORKER_TIMEOUT_SECONDS", 0.6)
    shutil.copy(find_places().notebook_path("00"), tmp_path)
    done = CliRunner().invoke(main, ["grade", str(tmp_path), "--on", scheduler])
    assert done.exit_code == 1
    told, ended = done.output.strip().splitlines()[-2:]
    assert (
        f"has no workers. To start one on any machine: uv run --group machines dask worker {scheduler}"
        in told
    )
    assert "no workers for 0.01 minutes" in ended


def test_where_nobody_answers_one_sentence_says_so(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("aurora_lab.grader.distributed.CONNECT_TIMEOUT_SECONDS", 1)
    shutil.copy(find_places().notebook_path("00"), tmp_path)
    done = CliRunner().invoke(main, ["grade", str(tmp_path), "--on", "tcp://127.0.0.1:9"])
    assert done.exit_code == 1
    assert "No Dask scheduler answers at tcp://127.0.0.1:9" in done.output
