"""Tests that a new lesson of two files works with every command, without being added to any list."""

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import boto3
import pexpect  # type: ignore[import-untyped]
import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.kernel.kernel_runner import KernelRunner
from aurora_lab.course.kernel.request_author import attributed_to, install_request_hook
from aurora_lab.course.places import COURSE_ENV_VAR, CoursePaths, first_unfinished_lesson, read_catalog
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.emulator.client.environment import activation_change, program_folders
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.grader.items import BY_CHECKPOINT, NO_ANSWER
from aurora_lab.workshop.progress import read_class_status
from support.commands import run_command
from support.course.lesson_runs import grade_notebook
from support.live.region import LocalRegion, start_local_region

TIMEOUT_SECONDS = 180.0

SOURCE_HEADER = """# ---
# jupyter:
#   aurora_lab:
#     lesson: "98"
#     title: A tiny lesson
#     minutes: 10
#     objectives: [count]
#     when_late: Nothing.
# ---

# %% [markdown]
# An Aurora cluster has one writer [1.1].

# %% [markdown] tags=["instructor"]
# Nobody fails here.

# %%
from aurora_lab import lab
"""
EXERCISE_TEMPLATE = """
# %% exercise="98.{number}"
x{number} = 0
### BEGIN SOLUTION
x{number} = {number} * 1000
### END SOLUTION

# %% check="98.{number}"
lab.check("98.{number}")
"""
SOURCE_FOOTER = """
# %% [markdown]
# | real here | simulated here | only on AWS |
# |---|---|---|
# | counting | nothing | bills |

# %% [markdown]
# And then?
"""
CHECKS = """
from aurora_lab.course.exercises import Mistake, Passed, Wrong, exercise, need

BEGIN = '''
import boto3
rds = boto3.client("rds")
rds.create_db_cluster(DBClusterIdentifier="tiny", Engine="aurora-postgresql",
                      MasterUsername="teacher", MasterUserPassword="quiet-please")
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="tiny")
'''

def make(number):
    wrong = {f"not-{value}": Wrong(f"x{number} = {value}", f"{value} is too small.") for value in (1, 2, 3)}
    @exercise(f"98.{number}", f"Number {number}", hints=["a", "b", "c"], wrong=wrong, variables=[f"x{number}"])
    def check(region, evidence):
        found = need(evidence, f"x{number}")
        if found != number * 1000:
            raise Mistake(f"not-{found}", f"It is {found}.", f"{number * 1000}")
        return Passed(f"It is {found}.")
    return check

for number in range(1, 7):
    globals()[f"check_{number}"] = make(number)
"""

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


@pytest.fixture(scope="module")
def course(tmp_path_factory: pytest.TempPathFactory) -> Iterator[CoursePaths]:
    """A built course that has only the new lesson."""
    root = tmp_path_factory.mktemp("course")
    places = CoursePaths(root)
    for folder in (places.lessons, places.checks, places.solutions):
        folder.mkdir()
    exercises = "".join(EXERCISE_TEMPLATE.format(number=number) for number in range(1, 7))
    (places.solutions / "98_tiny.py").write_text(SOURCE_HEADER + exercises + SOURCE_FOOTER)
    (places.checks / "lesson_98.py").write_text(CHECKS)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(COURSE_ENV_VAR, str(root))
        result = run_aurora_lab("build", "--no-wrong-answers")
        assert result.returncode == 0, result.stderr
        yield places


@pytest.fixture
def region() -> Iterator[LocalRegion]:
    with start_local_region(scale=50.0) as local_region:
        yield local_region


def run_aurora_lab(*arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    return run_command(
        [sys.executable, "-m", "aurora_lab.cli", *arguments],
        env={
            **os.environ,
            **variables,
            "PATH": os.pathsep.join([*program_folders(None), os.environ["PATH"]]),
        },
        stdin=subprocess.DEVNULL,
        timeout=TIMEOUT_SECONDS,
    )


def test_build_creates_both_notebooks_and_check_detects_drift(course: CoursePaths) -> None:
    assert course.notebook_path("98").exists()
    solved = notebooks.read(course.source_path("98").with_suffix(".ipynb"))
    checks = [cell for cell in solved.cells if notebooks.cell_mark(cell).get("role") == "check"]
    assert all("passed" in cell.outputs[-1].data["text/plain"] for cell in checks)
    assert run_aurora_lab("build", "--check").returncode == 0
    course.source_path("98").write_text(
        course.source_path("98").read_text().replace("one writer", "1 writer")
    )
    assert "98_tiny.ipynb doesn't match 98_tiny.py" in run_aurora_lab("build", "98", "--check").stderr
    course.source_path("98").write_text(
        course.source_path("98").read_text().replace("1 writer", "one writer")
    )


def test_new_lesson_is_in_catalog_and_opened_first(course: CoursePaths) -> None:
    (entry,) = read_catalog(course.lessons)
    assert (entry.number, entry.title, len(entry.exercises)) == ("98", "A tiny lesson", 6)
    assert first_unfinished_lesson([entry], set()) == entry


def test_grader_passes_solutions_and_proves_wrong_answers(course: CoursePaths) -> None:
    results = grade_notebook(
        course.source_path("98").with_suffix(".ipynb"),
        GradeOptions(prove=True, runtime="embedded", scale=50.0),
    )
    solved = [result for result in results if result.kind == "exercise"]
    assert [result.passed for result in solved] == [True] * 6
    assert {result.name for result in results if result.kind == "wrong"} == {"not-1", "not-2", "not-3"}


@pytest.mark.parametrize(
    "checks_source",
    [f"{CHECKS}\nCELL_SECONDS = 60\n", CHECKS.replace('hints=["a"', 'cell_seconds=60, hints=["a"')],
    ids=["set for the lesson", "set for the exercise"],
)
def test_cell_seconds_of_lesson_or_exercise_extends_cell_timeout(
    course: CoursePaths, tmp_path: Path, checks_source: str
) -> None:
    checks, slow_notebook = course.checks_path("98"), tmp_path / "98_tiny.ipynb"
    notebook = notebooks.read(course.source_path("98").with_suffix(".ipynb"))
    answer = next(cell for cell in notebook.cells if cell.id == "answer-98-1")
    answer.source += "\nimport time\ntime.sleep(3)"
    slow_notebook.write_text(notebooks.dumps(notebook))
    checks.write_text(checks_source)
    results = grade_notebook(
        slow_notebook, GradeOptions(runtime="embedded", scale=50.0, cell_timeout_seconds=2.0)
    )
    checks.write_text(CHECKS)
    assert [result.passed for result in results] == [True] * 6


def test_lesson_checkpoint_needs_yes_then_resets_region_and_notebook(
    course: CoursePaths, region: LocalRegion, tmp_path: Path
) -> None:
    install_request_hook()
    in_lesson = boto3.Session("a", "b", region_name=region.info.region)
    rds, dsql = (in_lesson.client(name, endpoint_url=region.info.url) for name in ("rds", "dsql"))
    name = "left"
    with attributed_to("98"):
        login = {"MasterUsername": "me", "MasterUserPassword": "first-steps-1"}
        rds.create_db_cluster(
            DBClusterIdentifier=name, Engine="aurora-postgresql", DeletionProtection=True, **login
        )
        dsql.create_cluster(deletionProtectionEnabled=True)
        # A protected cluster that the user has changed would be kept.
        for number in (1, 2):
            rds.create_db_instance(
                DBInstanceIdentifier=f"{name}-{number}",
                DBClusterIdentifier=name,
                Engine="aurora-postgresql",
                DBInstanceClass="db.r6g.large",
            )
        region.wait_available(name)
        rds.create_db_cluster_endpoint(
            DBClusterIdentifier=name,
            DBClusterEndpointIdentifier="custom",
            EndpointType="READER",
            StaticMembers=[f"{name}-2"],
        )
    own = region.create_cluster(0, "own")
    work = tmp_path / "work"
    work.mkdir()
    (work / "98_tiny.ipynb").write_text("my work")
    LessonRecord(region.home, "98").record_prediction("98.1", "a")
    ProgressLog(region.home).record_pass("98.1")
    variables = {"AURORA_LAB_HOME": str(region.home.folder), "AURORA_LAB_WORKSPACE": str(work)}

    refused = run_aurora_lab("checkpoint", "98", **variables)
    assert refused.returncode == 1
    (other,) = dsql.list_clusters()["clusters"]
    assert f"the cluster `{name}` and the DSQL cluster `{other['identifier']}`, with all" in refused.stderr
    assert own not in refused.stderr
    assert "--yes" in refused.stderr
    assert region.describe_cluster(name)["Status"] == "available"
    assert (work / "98_tiny.ipynb").read_text() == "my work"

    result = run_aurora_lab("checkpoint", "98", "--yes", **variables)
    assert result.returncode == 0, result.stderr
    clusters = region.rds.describe_db_clusters()["DBClusters"]
    assert [cluster["DBClusterIdentifier"] for cluster in clusters] == [own, "tiny"]
    assert region.rds.describe_db_instances()["DBInstances"] == []
    assert dsql.list_clusters()["clusters"] == []
    assert (work / "98_tiny.ipynb").read_bytes() == course.notebook_path("98").read_bytes()
    (backup,) = (work / "backups").iterdir()
    assert backup.read_text() == "my work"
    assert list(ProgressLog(region.home).solved_exercises()) == ["98.1"]
    assert LessonRecord(region.home, "98").entry("98.1")["prediction"] == "a"


def test_exercise_checkpoint_keeps_learner_answers_and_gives_no_credit(
    course: CoursePaths, region: LocalRegion, tmp_path: Path
) -> None:
    """98.1 is solved, 98.2 is answered but unchecked, and 98.3 is unanswered. Checkpoints then advance to 98.4."""
    learner = tmp_path / "ann"
    (learner / "region").parent.mkdir()
    (learner / "region").symlink_to(region.home.folder)
    work = learner / "aurora-lab"
    variables = {"AURORA_LAB_HOME": str(region.home.folder), "AURORA_LAB_WORKSPACE": str(work)}
    notebook = notebooks.read(course.notebook_path("98"))
    learner_answers = {"answer-98-1": "x1 = 10 * 100", "answer-98-2": "x2 = 2 * 10 ** 3"}
    for cell in notebook.cells:
        cell.source = learner_answers.get(cell.id, cell.source)
    work.mkdir()
    path = work / course.notebook_path("98").name
    path.write_text(notebooks.dumps(notebook))
    record = LessonRecord(region.home, "98")
    record.record_pass("98.1")
    ProgressLog(region.home).record_pass("98.1")

    for target in ("98.3", "98.4"):
        result = run_aurora_lab("checkpoint", target, "--yes", **variables)
        assert result.returncode == 0, result.stderr
    assert "Doing 98.3 ..." in result.stderr
    answers = {cell.id: cell.source for cell in notebooks.read(path).cells}
    assert {name: answers[name] for name in learner_answers} == learner_answers
    assert answers["answer-98-3"].splitlines()[:-1] == ["x3 = 0", "x3 = 3 * 1000"]
    assert "Your answer goes here" in answers["answer-98-4"]
    assert "x2 = 2 * 1000" in answers["solution-98-2"]
    assert "solution-98-1" not in answers

    (status,) = read_class_status(tmp_path, "98")
    assert [name for name, each in status.attempts.items() if each.passed] == ["98.1"]
    assert not any(each.prediction for each in status.attempts.values())
    assert list(ProgressLog(region.home).solved_exercises()) == ["98.1"]
    graded = grade_notebook(path, GradeOptions(runtime="embedded", scale=50.0, until="98.4"))
    assert [(each.passed, each.name) for each in graded] == [
        (True, ""),
        (True, ""),
        (False, BY_CHECKPOINT),
        (False, NO_ANSWER),
    ]
    assert "has no exercise 98.99" in run_aurora_lab("checkpoint", "98.99", "--yes", **variables).stderr


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no pseudo-terminals of this kind")
def test_watch_checks_saved_notebook_with_variables_of_its_kernel(
    course: CoursePaths, region: LocalRegion, tmp_path: Path
) -> None:
    work = tmp_path / "work"
    variables = {**os.environ, "AURORA_LAB_HOME": str(region.home.folder), "AURORA_LAB_WORKSPACE": str(work)}
    terminal = pexpect.spawn(
        sys.executable, ["-m", "aurora_lab.cli", "watch", "98"], env=variables, encoding="utf-8", timeout=60
    )
    environ = activation_change(region.home, region.info, None, variables, save_secrets=False).apply(
        variables
    )
    output: list[str] = []
    kernel = KernelRunner(tmp_path, environ, "98", output.append)
    try:
        terminal.expect_exact("Now 98.1")
        file = work / course.notebook_path("98").name
        for number, value, expected in ((1, 2, "98.1 Number 1: not yet"), (1, 1000, "98.1 Number 1: passed")):
            assert not kernel.run("1 / 0"), "an error must not abort the next cell"
            # As JupyterLab does: the kernel runs the cell, then the file is saved.
            assert kernel.run(f"x{number} = {value}"), output
            notebook = notebooks.read(file)
            for cell in notebook.cells:
                if cell.id == f"answer-98-{number}":
                    cell.source = f"x{number} = {value}"
            file.write_text(notebooks.dumps(notebook))
            terminal.expect_exact(expected)
        terminal.send("q")
        terminal.expect_exact("stay as they are")
        terminal.expect(pexpect.EOF)
    finally:
        kernel.close()
        terminal.close(force=True)


def test_checkpoint_of_unknown_lesson_prints_error(course: CoursePaths) -> None:
    assert "There is no lesson '42'" in run_aurora_lab("checkpoint", "42").stderr
    assert course.root.exists()
