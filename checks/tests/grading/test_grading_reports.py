"""`aurora-lab grade` and what it writes; nothing here needs a region."""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from types import SimpleNamespace
from xml.etree import ElementTree

import pytest
import yaml
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.course import notebooks
from aurora_lab.course.places import find_places
from aurora_lab.grader import grade
from aurora_lab.grader import grade as grade_module
from aurora_lab.grader.batch import default_job_count, grade_notebooks
from aurora_lab.grader.grade import GradeError, GradeOptions, Result
from aurora_lab.grader.report import Submission, write_reports
from support.commands import run_command
from support.waiting import eventually

HOSTILE = "<img src=x> ![p](http://h/x) | \u202e `"

WORKFLOW = Path(__file__).resolve().parents[3] / "docker" / "grading" / "grade.yml"


def result(exercise: str, points: int, seen: str = "seen") -> Result:
    name = "" if points else "a-mistake"
    title = f"{exercise} A title"
    return Result(
        "x", title, "05", "exercise", exercise, bool(points), name, seen, "this", "why", points, 2, ()
    )


def test_reports_hold_points_and_cannot_be_written_by_a_learner(tmp_path: Path) -> None:
    graded = Submission("a|b.ipynb", "(user) apart", [result("05.1", 2), result("05.2", 0, HOSTILE)])
    lost = Submission("c.ipynb", trouble="It could not be graded.")
    write_reports(tmp_path / "new", [graded, lost])
    found = json.loads((tmp_path / "new" / "grades.json").read_text())
    assert [(item["points"], item["of"], item["trouble"]) for item in found] == [
        (2, 4, ""),
        (0, 0, "It could not be graded."),
    ]
    assert found[0]["exercises"][1]["name"] == "a-mistake"
    suites = ElementTree.fromstring((tmp_path / "new" / "grades.xml").read_text())
    assert [(suite.get("tests"), suite.get("failures"), suite.get("errors")) for suite in suites] == [
        ("2", "1", "0"),
        ("1", "0", "1"),
    ]
    failure = suites[0][1][0]
    assert (failure.get("type"), failure.get("message")) == ("a-mistake", HOSTILE)
    text = (tmp_path / "new" / "grades.md").read_text()
    assert "| a\\|b.ipynb | 2 of 4 |" in text
    assert "<img" not in text
    assert "![" not in text
    assert "- [x] 05.1 A title" in text


def test_the_command_grades_what_cannot_be_read(tmp_path: Path) -> None:
    paths = [str(tmp_path / name) for name in ("05_one.ipynb", "two.ipynb")]
    for path in paths:
        Path(path).write_text("{")
    (tmp_path / "05_empty.ipynb").write_text(notebooks.dumps(notebooks.new_notebook()))
    (tmp_path / "essay.ipynb").write_text(
        json.dumps({**notebooks.new_notebook(), "cells": [notebooks.new_markdown_cell("Hi", "a")]})
    )
    done = CliRunner().invoke(main, ["grade", str(tmp_path), "--report", str(tmp_path / "r")])
    assert done.exit_code == 1
    assert f"{paths[0]}: not graded. 05_one.ipynb is not a notebook" in done.output
    found = json.loads((tmp_path / "r" / "grades.json").read_text())
    assert {Path(item["notebook"]).name: item["trouble"][:20] for item in found} == {
        "05_one.ipynb": "05_one.ipynb is not ",
        "two.ipynb": "two.ipynb is not a n",
        "05_empty.ipynb": "It is empty.",
        "essay.ipynb": "Its lesson can't be ",
    }
    assert [item["exercises"] for item in found] == [[]] * 4


def test_a_missing_notebook_is_one_sentence() -> None:
    done = CliRunner().invoke(main, ["grade", "nowhere.ipynb"])
    assert done.exit_code == 1
    assert done.output == "aurora-lab: There is no notebook nowhere.ipynb.\n"


@pytest.mark.ci("long scenes")
def test_a_notebook_whose_process_is_lost_does_not_take_the_others_with_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    paths = [tmp_path / f"05_{name}.ipynb" for name in "abc"]
    for path in paths:
        path.write_text("{")
    monkeypatch.setattr("aurora_lab.grader.grade.MAX_NOTEBOOK_BYTES", 1)
    paths[1].unlink()
    told: list[str] = []
    found = grade_notebooks(
        paths, GradeOptions(sandbox="limits", runtime="embedded"), 1, lambda item: told.append(item.name)
    )
    assert [item.max_points for item in found] == [10, 0, 10]
    assert found[1].trouble.endswith("cannot be read (No such file or directory).")
    assert told == [str(path) for path in paths]


@pytest.mark.ci("long scenes")
def test_half_a_grading_is_no_grade(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The report is written after each exercise: this is what a process leaves that is lost before the last."""
    paths = [tmp_path / "05_whole.ipynb", tmp_path / "05_lost.ipynb"]
    for path in paths:
        path.write_text("{")
    run = grade.run_pytest

    def lost(arguments: Sequence[str], folder: Path, seconds: float, server: Path | None) -> str:
        output = run(arguments, folder, seconds, server)
        report = json.loads((folder / "report.json").read_text())
        left = [line for line in report["results"] if not line["item"].startswith("05.9 ")]
        if "05_lost" in arguments[-1]:
            (folder / "report.json").write_text(json.dumps({**report, "results": left}))
        return output

    monkeypatch.setattr(grade, "run_pytest", lost)
    found = [
        grade_notebooks([path], GradeOptions(sandbox="limits", runtime="embedded"), 1)[0] for path in paths
    ]
    assert [(item.max_points, item.trouble[:29]) for item in found] == [
        (10, ""),
        (0, "It was not graded to its end."),
    ]
    with pytest.raises(GradeError, match="was not graded to its end"):
        grade_module.grade_notebook(paths[1], GradeOptions(sandbox="limits", runtime="embedded"))


def test_the_workflow_is_valid_and_asks_for_no_rights() -> None:
    found = yaml.safe_load(WORKFLOW.read_text())
    # YAML takes the word `on` for a truth value; GitHub does not.
    assert set(found) == {"name", True, "permissions", "jobs"}
    assert found["permissions"] == {"contents": "read"}
    assert "pull_request_target" not in found[True]
    steps = found["jobs"]["grade"]["steps"]
    assert all(("uses" in step) != ("run" in step) for step in steps)
    checkouts = [step["with"] for step in steps if step.get("uses", "").startswith("actions/checkout")]
    assert all(step["persist-credentials"] is False for step in checkouts)


@pytest.mark.ci("long scenes")
@pytest.mark.skipif(shutil.which("uv") is None, reason="uv is not on the path")
def test_the_workflows_commands_grade(tmp_path: Path) -> None:
    steps = {step["name"]: step for step in yaml.safe_load(WORKFLOW.read_text())["jobs"]["grade"]["steps"]}
    (tmp_path / "course").symlink_to(WORKFLOW.parents[2])
    learner = tmp_path / "handed-in" / "submissions" / "a learner"
    learner.mkdir(parents=True)
    (learner / "05_hands_on_psql.ipynb").write_text("{")
    (learner / "05_link.ipynb").symlink_to("/etc/passwd")
    environment = {**os.environ, "GITHUB_STEP_SUMMARY": str(tmp_path / "summary")}
    for name in ("Grade", "Show the grades"):
        folder = tmp_path / steps[name].get("working-directory", ".")
        command = steps[name]["run"]
        # The folder is reached by a link here: `..` must mean the place of the link.
        command = command.replace("../", f"{tmp_path}/")
        done = run_command(["bash", "-e", "-c", command], cwd=folder, env=environment, timeout=120)
        assert done.returncode == (name == "Grade"), done.stderr
        assert name != "Grade" or "05_link.ipynb: it is a link" in done.stderr
    assert "a learner/05_hands_on_psql.ipynb | not graded |" in (tmp_path / "summary").read_text()
    assert "05_link" not in (tmp_path / "summary").read_text()


@pytest.mark.ci("long scenes")
def test_ctrl_c_keeps_what_is_whole_and_the_next_run_does_the_rest(tmp_path: Path) -> None:
    tmp_path.chmod(0o755)
    for name in "abcdef":
        (tmp_path / "class" / name).mkdir(parents=True)
        shutil.copy(find_places().source_path("00").with_suffix(".ipynb"), tmp_path / "class" / name)
    command = [sys.executable, "-m", "aurora_lab.cli", "grade", "class", "--report", "grades", "--jobs", "1"]
    environ = {**os.environ, "TMPDIR": str(tmp_path)}
    first = subprocess.Popen(
        command, cwd=tmp_path, env=environ, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )
    eventually(lambda: _results(tmp_path) > 7, "the second notebook is being graded", 120.0)
    first.send_signal(signal.SIGINT)
    said, _ = first.communicate(timeout=60)
    assert first.returncode == 130
    kept = [item["notebook"] for item in json.loads((tmp_path / "grades" / "grades.json").read_text())]
    assert 0 < len(kept) < 6
    assert said.count("6 of 6 points") == len(kept)
    again = run_command(command, cwd=tmp_path, env=environ, timeout=300)
    assert again.returncode == 0, again.stderr
    assert again.stdout.count("as before") == len(kept)
    assert again.stdout.count("6 of 6 points") == 6


def _results(folder: Path) -> int:
    reports = [json.loads(path.read_text()) for path in folder.glob("aurora-lab-grade-*/report.json")]
    return sum(len(report["results"]) for report in reports)


@pytest.mark.parametrize(("free", "expected"), [(8 << 30, 4), (1500 << 20, 2), (0, 1)])
def test_as_many_at_a_time_as_there_is_room_for(
    monkeypatch: pytest.MonkeyPatch, free: int, expected: int
) -> None:
    monkeypatch.setattr("os.sched_getaffinity", lambda _pid: {0, 1}, raising=False)
    monkeypatch.setattr("os.cpu_count", lambda: 2)
    monkeypatch.setattr("psutil.virtual_memory", lambda: SimpleNamespace(available=free))
    assert default_job_count() == expected
