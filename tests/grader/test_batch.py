"""Tests of grading several notebooks: unreadable files, lost processes, Ctrl-C and the job count."""

import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import find_places
from aurora_lab.grader import grade
from aurora_lab.grader.batch import default_job_count, grade_notebooks
from aurora_lab.grader.grade import GradeOptions
from support.commands import run_command
from support.fakes.script import patch_everywhere
from support.waiting import eventually


def test_unreadable_notebooks_are_reported_as_not_graded(tmp_path: Path) -> None:
    paths = [str(tmp_path / name) for name in ("05_one.ipynb", "two.ipynb")]
    for path in paths:
        Path(path).write_text("{")
    (tmp_path / "05_empty.ipynb").write_text(notebooks.dumps(notebooks.new_notebook()))
    (tmp_path / "essay.ipynb").write_text(
        json.dumps({**notebooks.new_notebook(), "cells": [notebooks.new_markdown_cell("Hi", "a")]})
    )
    result = CliRunner().invoke(main, ["grade", str(tmp_path), "--report", str(tmp_path / "r")])
    assert result.exit_code == 1
    assert f"{paths[0]}: not graded. 05_one.ipynb is not a notebook" in result.output
    report = json.loads((tmp_path / "r" / "grades.json").read_text())
    assert {Path(item["notebook"]).name: item["trouble"][:20] for item in report} == {
        "05_one.ipynb": "05_one.ipynb is not ",
        "two.ipynb": "two.ipynb is not a n",
        "05_empty.ipynb": "It is empty.",
        "essay.ipynb": "Its lesson can't be ",
    }
    assert [item["exercises"] for item in report] == [[]] * 4


def test_missing_notebook_prints_one_line_error() -> None:
    result = CliRunner().invoke(main, ["grade", "nowhere.ipynb"])
    assert result.exit_code == 1
    assert result.output == "aurora-lab: There is no notebook nowhere.ipynb.\n"


@pytest.mark.slow
def test_vanished_notebook_does_not_stop_grading_of_others(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    paths = [tmp_path / f"05_{name}.ipynb" for name in "abc"]
    for path in paths:
        path.write_text("{")
    monkeypatch.setattr("aurora_lab.grader.grade.MAX_NOTEBOOK_BYTES", 1)
    paths[1].unlink()
    reported: list[str] = []
    submissions = grade_notebooks(
        paths, GradeOptions(sandbox="limits", runtime="embedded"), 1, lambda item: reported.append(item.name)
    )
    assert [item.max_points for item in submissions] == [16, 0, 16]
    assert submissions[1].trouble.endswith("cannot be read (No such file or directory).")
    assert reported == [str(path) for path in paths]


@pytest.mark.slow
def test_incomplete_report_counts_as_not_graded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The report is written after each exercise, so a process that dies early leaves an incomplete report."""
    paths = [tmp_path / "05_whole.ipynb", tmp_path / "05_lost.ipynb"]
    for path in paths:
        path.write_text("{")
    run = grade.run_pytest

    def run_and_drop_result(
        arguments: Sequence[str], folder: Path, seconds: float, server: Path | None
    ) -> str:
        output = run(arguments, folder, seconds, server)
        report = json.loads((folder / "report.json").read_text())
        remaining = [line for line in report["results"] if not line["item"].startswith("05.9 ")]
        if "05_lost" in arguments[-1]:
            (folder / "report.json").write_text(json.dumps({**report, "results": remaining}))
        return output

    monkeypatch.setattr(grade, "run_pytest", run_and_drop_result)
    submissions = [
        grade_notebooks([path], GradeOptions(sandbox="limits", runtime="embedded"), 1)[0] for path in paths
    ]
    assert [(item.max_points, item.trouble[:29]) for item in submissions] == [
        (16, ""),
        (0, "Grading stopped unexpectedly."),
    ]
    assert "test session starts" not in submissions[1].trouble


@pytest.mark.slow
def test_ctrl_c_keeps_finished_grades_and_next_run_grades_remainder(tmp_path: Path) -> None:
    tmp_path.chmod(0o755)
    for name in "abc":
        (tmp_path / "class" / name).mkdir(parents=True)
        shutil.copy(find_places().source_path("00").with_suffix(".ipynb"), tmp_path / "class" / name)
    command = [sys.executable, "-m", "aurora_lab.cli", "grade", "class", "--report", "grades", "--jobs", "1"]
    environ = {**os.environ, "TMPDIR": str(tmp_path)}
    first = subprocess.Popen(
        command, cwd=tmp_path, env=environ, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )
    eventually(lambda: _count_results(tmp_path) > 7, "the second notebook is being graded", 120.0)
    first.send_signal(signal.SIGINT)
    output, _ = first.communicate(timeout=60)
    assert first.returncode == 130
    finished = [item["notebook"] for item in json.loads((tmp_path / "grades" / "grades.json").read_text())]
    assert 0 < len(finished) < 3
    assert output.count("6 of 6 points") == len(finished)
    second = run_command(command, cwd=tmp_path, env=environ, timeout=300)
    assert second.returncode == 0, second.stderr
    assert second.stdout.count("as before") == len(finished)
    assert second.stdout.count("6 of 6 points") == 3


def _count_results(folder: Path) -> int:
    reports = [json.loads(path.read_text()) for path in folder.glob("aurora-lab-grade-*/report.json")]
    return sum(len(report["results"]) for report in reports)


@pytest.mark.parametrize(("free", "expected"), [(8 << 30, 4), (1500 << 20, 2), (0, 1)])
def test_default_job_count_is_limited_by_cpus_and_free_memory(
    monkeypatch: pytest.MonkeyPatch, free: int, expected: int
) -> None:
    monkeypatch.setattr("os.sched_getaffinity", lambda _pid: {0, 1}, raising=False)
    monkeypatch.setattr("os.cpu_count", lambda: 2)
    patch_everywhere(monkeypatch, psutil, virtual_memory=lambda: SimpleNamespace(available=free))
    assert default_job_count() == expected
