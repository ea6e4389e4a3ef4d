"""Tests `aurora-lab bench grade`, on a lesson of four cells, with graders that take a known time."""

import json
import os
import runpy
import shutil
import subprocess
import sys
import zipfile
from contextlib import contextmanager, nullcontext
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest
from click.testing import CliRunner

from aurora_lab.cli.contributing.bench import bench_command
from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import COURSE_ENV_VAR
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.harness.bench import grade
from support.fakes.clock import FakeClock
from support.fakes.script import patch_imports

pytestmark = pytest.mark.extended

SOURCES = {
    "given": "import boto3",
    "prediction": "guess = 'a'",
    "answer": "x = 1",
    "check": "lab.check('05.1')",
}
REGION_ENVIRONMENT = {"AWS_REGION": "us-west-2", "VIRTUAL_ENV": "ours"}


def write_notebook(path, sources):
    notebook = notebooks.new_notebook()
    for role, source in sources.items():
        notebook.cells.append(notebooks.new_code_cell(source, role))
        notebook.cells[-1].metadata["aurora_lab"] = {"role": role, "id": role, "exercise": "05.1"}
    path.parent.mkdir(parents=True)
    path.write_text(notebooks.dumps(notebook), encoding="utf-8")


def read_sources(path):
    return [cell.source for cell in notebooks.read(path).cells]


@pytest.fixture
def solved(tmp_path, monkeypatch):
    root = tmp_path / "course"
    write_notebook(root / "solutions/05_shop.ipynb", SOURCES)
    (root / "solutions/05_shop.py").touch()
    (root / "docker/grading").mkdir(parents=True)
    (root / "docker/grading/nbgrader_config.py").touch()
    monkeypatch.setenv(COURSE_ENV_VAR, str(root))
    return root / "solutions/05_shop.ipynb"


class Graders:
    """The three graders, on a machine that uses 1.75 CPU seconds in each second."""

    def __init__(self, clock, solved):
        self.clock = clock
        self._solved = solved
        self.seconds = {"ours": [4, 6], "nbgrader": 15, "otter": 20}
        """For each submission."""
        self.errors = {}
        self.sandbox = "auto"
        self._start_seconds = iter([9, 2, 1] * 2)

    def cpu_times(self):
        return SimpleNamespace(user=self.clock.now, system=self.clock.now / 2, nice=self.clock.now / 4)

    @contextmanager
    def fresh_region(self, scale, runtime, shared=None):
        assert (scale, runtime) == (100, "embedded")
        self.clock.sleep(next(self._start_seconds) if shared else 30)
        yield SimpleNamespace(environment=REGION_ENVIRONMENT.copy)

    def grade_notebooks(self, paths, options, jobs):
        assert (set(paths), jobs) == ({self._solved}, 2)
        assert options == GradeOptions(lesson="05", runtime="embedded", sandbox=self.sandbox)
        assert "PYTHONDONTWRITEBYTECODE" not in os.environ
        self.clock.sleep(len(paths) * self.seconds["ours"].pop(0))
        return [SimpleNamespace(points=7.5, trouble=self.errors.get("ours"), sandbox="user") for _ in paths]

    def run(self, command, cwd, env, **_options):
        tool = "nbgrader" if command[:3] == [sys.executable, "-m", "nbgrader"] else "otter"
        assert env["AWS_REGION"] == "us-west-2"
        if tool in self.errors:
            return subprocess.CompletedProcess(command, 1, "", self.errors[tool])
        getattr(self, f"_run_{tool}")(command, cwd, env)
        return subprocess.CompletedProcess(command, 0, "", "")

    def _run_nbgrader(self, command, folder, environment):
        assert (folder / "nbgrader_config.py").exists()
        assert environment["AURORA_LAB_CHECKS"] == "raise"
        for name in ("JUPYTER_CONFIG_DIR", "JUPYTER_DATA_DIR"):
            assert Path(environment[name]).parent == folder
        submissions = sorted(folder.glob("submitted/learner*/lesson/05_shop.ipynb"))
        if command[3:] == ["generate_assignment", "lesson"]:
            assert read_sources(folder / "source/lesson/05_shop.ipynb") == list(SOURCES.values())
            write_notebook(folder / "release/lesson/05_shop.ipynb", dict.fromkeys(SOURCES, "released"))
            self.clock.sleep(100)
        elif command[3:] == ["autograde", "lesson"]:
            for path in submissions:
                assert read_sources(path) == ["released", "guess = 'a'", "x = 1", "released"]
                self.clock.sleep(self.seconds["nbgrader"])
        else:
            assert command[3:] == ["export"]
            scores = "".join(f"learner,{7 + number}\n" for number in range(len(submissions)))
            (folder / "grades.csv").write_text(f"student_id,score\n{scores}")

    def _run_otter(self, command, folder, environment):
        assert "VIRTUAL_ENV" not in environment
        if "--version" in command:
            self.clock.sleep(100)
            return
        assert {str(folder / "autograder.zip"), str(folder / "submission.ipynb")} < set(command)
        self.clock.sleep(self.seconds["otter"])
        (folder / "results.json").write_text(
            json.dumps({"tests": [{"name": "all"}, {"score": 7}, {"score": 0.5}]})
        )


@pytest.fixture
def graders(solved, monkeypatch):
    fakes = Graders(FakeClock(monkeypatch, grade, exact=True), solved)
    patch_imports(monkeypatch, grade, psutil, cpu_times=fakes.cpu_times)
    patch_imports(monkeypatch, grade, fresh_region=fakes.fresh_region)
    patch_imports(monkeypatch, grade, grade_notebooks=fakes.grade_notebooks)
    patch_imports(monkeypatch, grade, sharing={"embedded": nullcontext("templates")}.get)
    patch_imports(monkeypatch, grade, default_job_count=lambda: 2, compile_packages=lambda: None)
    patch_imports(monkeypatch, grade, subprocess, run=fakes.run)
    patch_imports(monkeypatch, grade, shutil, which={"uv": "uv"}.get)
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    monkeypatch.setenv("COLUMNS", "200")
    for name in ("FORCE_COLOR", "TTY_COMPATIBLE"):
        monkeypatch.delenv(name, raising=False)
    return fakes


def run_bench(*options):
    return CliRunner().invoke(bench_command, ["grade", "--count=2", *options], catch_exceptions=False)


def test_json_has_the_mean_of_our_two_runs_and_each_other_grader(graders):
    graders.sandbox = "limits"
    result = run_bench("--json", "--sandbox=limits")
    keys = ("how", "seconds", "points", "cpu", "note", "per_minute")
    assert json.loads(result.stdout) == [
        dict(zip(keys, values, strict=True))
        for values in [
            ("ours, a region for each, 2 at a time", 5, 7.5, 8.75, "user", 12),
            ("ours, without starting and stopping regions", 4, 7.5, 5.25, "user", 15),
            ("nbgrader autograde", 15, 7.5, 26.25, grade.NBGRADER_NOTE, 4),
            ("otter run", 20, 7.5, 35, grade.OTTER_NOTE, 3),
        ]
    ]
    assert result.stderr.splitlines() == [
        "Grading 2 submissions of lesson 05 four times.",
        "With our grader …",
        "With nbgrader …",
        "With our grader …",
        "With otter …",
    ]
    assert result.exit_code == 0


@pytest.mark.usefixtures("graders")
def test_table_says_how_many_times_as_fast_our_grader_is():
    lines = run_bench().stdout.splitlines()
    rows = [line.replace("┃", "│").split("│")[1:-1] for line in lines if line[0] in "│┃"]
    assert [[cell.strip() for cell in row] for row in rows] == [
        ["how", "per minute", "s each", "CPU s each", "ours is", "points"],
        ["ours, a region for each, 2 at a time", "12.0", "5.0", "8.8", "", "7.5"],
        ["ours, without starting and stopping regions", "15.0", "4.0", "5.2", "", "7.5"],
        ["nbgrader autograde", "4.0", "15.0", "26.2", "3.00 x as fast", "7.5"],
        ["otter run", "3.0", "20.0", "35.0", "4.00 x as fast", "7.5"],
    ]
    assert (rows[-1][0][:6], rows[-1][1][-5:]) == (" otter", " 3.0 "), (
        "names are on the left, numbers on the right"
    )
    assert lines[0].rstrip() == "2 submissions of lesson 05"
    assert lines[-4:] == [
        "ours, a region for each, 2 at a time: user.",
        f"nbgrader autograde: {grade.NBGRADER_NOTE}.",
        f"otter run: {grade.OTTER_NOTE}.",
        "Target: at least 3 x as fast as each other tool: met.",
    ]


@pytest.mark.parametrize("options", [[], ["--json"]])
@pytest.mark.parametrize(
    ("seconds", "errors", "exit_code"),
    [
        ({}, {}, 0),
        ({"nbgrader": 14.5}, {}, 1),
        ({"otter": 14.5}, {}, 1),
        ({}, {"otter": "offline"}, 0),
        ({}, {"otter": "offline", "nbgrader": "not installed"}, 1),
    ],
)
def test_target_needs_another_grader_and_a_speedup_over_each(graders, options, seconds, errors, exit_code):
    graders.seconds |= seconds
    graders.errors = errors
    result = run_bench(*options)
    assert result.exit_code == exit_code
    assert options or result.stdout.endswith(": NOT MET.\n" if exit_code else ": met.\n")
    assert {line for line in result.stderr.splitlines() if "not measured" in line} == {
        f"{tool} was not measured: {error}" for tool, error in errors.items()
    }


def test_submission_that_our_grader_cannot_grade_gives_no_result(graders):
    graders.errors["ours"] = "The region didn't start."
    os.environ.pop("PYTHONDONTWRITEBYTECODE")
    with pytest.raises(grade.NotMeasuredError, match="The region didn't start"):
        grade.measure_our_grader(1, "auto")


@pytest.mark.usefixtures("graders")
def test_otter_gets_a_test_in_place_of_each_check(tmp_path):
    grade.measure_otter(tmp_path, REGION_ENVIRONMENT, 1)
    assert read_sources(tmp_path / "submission.ipynb") == [
        "import otter\ngrader = otter.Notebook()",
        *list(SOURCES.values())[:3],
        'grader.check("q3")',
    ]
    case = {"code": ">>> lab.check('05.1').passed\nTrue", "hidden": False, "locked": False}
    test_file = runpy.run_path(str(tmp_path / "tests/q3.py"))
    assert test_file["OK_FORMAT"] is True
    assert test_file["test"] == {"name": "q3", "points": 1, "suites": [{"type": "doctest", "cases": [case]}]}
    with zipfile.ZipFile(tmp_path / "autograder.zip") as archive:
        assert archive.namelist() == ["otter_config.json", "tests/q3.py"]
        assert json.loads(archive.read("otter_config.json")) == {"lang": "python", "show_stdout": True}


@pytest.mark.usefixtures("solved")
@pytest.mark.parametrize(
    ("script", "message"),
    [
        (None, "^uv is needed to install it temporarily, but was not found$"),
        ("#!/bin/sh\necho out; printf '1\\n2\\n3\\n4\\n' >&2; exit 1", "^2 3 4$"),
        ('#!/bin/sh\necho "$AWS_REGION" tests/*; exit 2', "^us-west-2 tests/q3.py$"),
        ("#!/no/such/shell\n", "No such file"),
    ],
)
def test_tool_that_cannot_run_is_not_measured_and_says_why(tmp_path, monkeypatch, script, message):
    if script:
        (tmp_path / "uv").write_text(script)
        (tmp_path / "uv").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(grade.NotMeasuredError, match=message):
        grade.measure_otter(tmp_path, REGION_ENVIRONMENT, 1)
