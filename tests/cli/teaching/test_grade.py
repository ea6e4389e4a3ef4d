"""Tests what `aurora-lab grade` asks of the grader, and what it prints while it grades or when it is stopped."""

from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace

import pytest

from aurora_lab.cli.teaching import grade
from aurora_lab.grader.distributed import DistributedGradingError
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.grader.report import Submission
from aurora_lab.grader.sandbox.base import SandboxError
from aurora_lab.grader.submissions import run
from support.fakes.script import patch_imports
from support.grader.graded_class import make_results, scored_notebook

FILE = "class/ann/work.ipynb"
DEFAULTS = GradeOptions(runtime="embedded", sandbox="user", cell_timeout_seconds=30)


@pytest.fixture(autouse=True)
def grader(monkeypatch, tmp_path):
    fake = SimpleNamespace(results=make_results("01", 9), trouble="", error=None, retries=False, requests=[])

    def grade_notebooks(paths, options, jobs, on_graded, on_retry):
        fake.requests.append((options, jobs))
        if fake.retries:
            on_retry(paths)
        if fake.error:
            raise fake.error
        for path in paths:
            on_graded(
                Submission(str(path), "(user) apart", () if fake.trouble else fake.results, fake.trouble)
            )

    def grade_on_dask(address, paths, options, on_graded, notify):
        notify("No workers yet.")
        grade_notebooks(paths, options, address, on_graded, None)

    def create_sandbox(level):
        return SimpleNamespace(level=level, description="apart", close=lambda: None)

    def prepare_grading(options):
        return nullcontext(replace(options, sandbox=options.sandbox.replace("auto", "user")))

    monkeypatch.chdir(tmp_path)
    (tmp_path / FILE).parent.mkdir(parents=True)
    (tmp_path / FILE).write_text(scored_notebook(0, "01"), encoding="utf-8")
    patch_imports(monkeypatch, grade, default_job_count=lambda: 3)
    patch_imports(monkeypatch, run, clean_up_orphans=lambda: None, create_sandbox=create_sandbox)
    patch_imports(monkeypatch, run, grade_notebooks=grade_notebooks, grade_on_dask=grade_on_dask)
    patch_imports(monkeypatch, run, prepare_grading=prepare_grading)
    return fake


@pytest.mark.parametrize(
    ("arguments", "options", "workers", "notice"),
    [
        ("", DEFAULTS, 3, "Each notebook is graded apart."),
        (
            "--lesson 1 --sandbox limits --runtime containers --cell-seconds 3600 --memory 256 --jobs 64",
            GradeOptions("01", "containers", sandbox="limits", cell_timeout_seconds=3600, memory_mib=256),
            64,
            "Each notebook is graded apart.",
        ),
        (
            "--cell-seconds 1 --jobs 1",
            replace(DEFAULTS, cell_timeout_seconds=1),
            1,
            "Each notebook is graded apart.",
        ),
        ("--on tcp://dask.test", replace(DEFAULTS, sandbox="auto"), "tcp://dask.test", "No workers yet."),
    ],
)
def test_options_reach_the_grader(run_cli, grader, *, arguments, options, workers, notice):
    result = run_cli("grade", "class", *arguments.split())
    assert (result.exit_code, grader.requests) == (0, [(options, workers)])
    assert result.stderr.splitlines()[-1] == notice


@pytest.mark.parametrize(
    "option", ["--cell-seconds=0.9", "--cell-seconds=3601", "--memory=255", "--jobs=0", "--jobs=65"]
)
def test_limit_out_of_range_is_refused(run_cli, grader, option):
    assert "is not in the range" in run_cli("grade", "class", option).stderr
    assert grader.requests == []


def test_mistakes_are_printed_once_and_untried_optional_exercises_never(run_cli, grader):
    first, second, third, fourth = make_results("01", 1)[:4]
    grader.results = [first, second, replace(third, answered=False), replace(fourth, answered=False)]
    score = f"{FILE}: 1 of 2 points (optional: 0 of 2)"
    assert run_cli("grade", "class", "--report", "grades").stdout.splitlines() == [
        score,
        "  01.2 A title (optional): seen [a-mistake]",
        "  01.4 A title: seen [a-mistake]",
    ]
    assert run_cli("grade", "class", "--report", "grades").stdout == f"{score}, as before\n"


def test_retry_and_failure_are_reported_under_the_learners_file_and_keep_the_grades(run_cli, grader):
    run_cli("grade", "class", "--report", "grades")
    grader.retries, grader.trouble = True, "Too busy."
    result = run_cli("grade", "class", "--report", "grades", "--again")
    assert f"will be retried one at a time with longer timeouts: {FILE}.\n" in result.stderr
    assert (result.exit_code, result.stdout) == (
        1,
        f"{FILE}: not graded. Too busy. The previous grades are kept.\n",
    )


@pytest.mark.parametrize(
    ("error", "options", "code", "message"),
    [
        (KeyboardInterrupt(), [], 130, "Stopped."),
        (
            KeyboardInterrupt(),
            ["--report", "grades"],
            130,
            "Stopped. The grades so far are in grades; run the same command again to resume.",
        ),
        (SandboxError("Nothing was graded."), [], 1, "aurora-lab: Nothing was graded."),
        (DistributedGradingError("No scheduler."), [], 1, "aurora-lab: No scheduler."),
    ],
)
def test_grading_that_stops_says_why(run_cli, grader, *, error, options, code, message):
    grader.error = error
    result = run_cli("grade", "class", *options)
    assert (result.exit_code, result.stderr.splitlines()[-1]) == (code, message)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("class --roster roster.csv", "Also specify a folder with --report"),
        ("class --adjustments mine.csv", "Also specify a folder with --report"),
        ("class --report grades --adjustments mine.csv", "There is no file mine.csv."),
        *(
            (f"class {option}", "need the class roster")
            for option in ("--seed=a", "--column=a", "--out-of=5", "--overwrite", "--teams=teams.csv")
        ),
        *(
            (f"--report class --lesson 01 {option}", "need the NOTEBOOKS")
            for option in ("--again", "--need=1", "--results-for=classroom50")
        ),
        ("--report missing --lesson 01", "Name the NOTEBOOKS"),
        ("--report class", "Name the NOTEBOOKS"),
    ],
)
def test_option_without_what_it_needs_is_refused(run_cli, grader, arguments, message):
    assert message in run_cli("grade", *arguments.split()).stderr
    assert grader.requests == []


@pytest.mark.parametrize(
    ("name", "content", "message"),
    [
        ("work.ipynb", b"", "It is empty."),
        (
            "work.ipynb",
            b'{"cells": [], "metadata": {}, "nbformat": 4, "nbformat_minor": 5}',
            "Its lesson can't be detected.",
        ),
        (
            "01_what_aurora_is.ipynb",
            b'{"cells": [], "metadata": {}, "nbformat": 4, "nbformat_minor": 5}',
            "It is empty.",
        ),
    ],
)
def test_file_without_a_lessons_cells_is_not_graded(run_cli, tmp_path, name, content, message):
    (tmp_path / "class" / "bo").mkdir()
    (tmp_path / "class" / "bo" / name).write_bytes(content)
    result = run_cli("grade", "class")
    assert f"class/bo/{name}: not graded. {message}" in result.stdout
    assert result.exit_code == 1
