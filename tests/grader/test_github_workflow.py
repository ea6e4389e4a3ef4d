"""Tests of `docker/grading/grade.yml`, the GitHub workflow that grades submissions."""

import os
import re
import shutil
from pathlib import Path
from typing import Any

import pytest
import yaml

from aurora_lab.course.places import find_places
from support.commands import run_command
from support.grader.graded_class import GradedClass, scored_notebook, stub_grading

WORKFLOW = find_places().root / "docker" / "grading" / "grade.yml"
JOB: dict[str, Any] = yaml.safe_load(WORKFLOW.read_text(encoding="utf-8"))["jobs"]["grade"]
GUARD_STEPS = [step for step in JOB["steps"] if "exit 1" in step.get("run", "") and "if" in step]


def evaluate_condition(condition: str, **context: Any) -> bool:
    """Evaluate a GitHub expression. As on GitHub, an undefined name is empty."""
    python = condition.replace("&&", "and")
    expression = re.sub(
        r"[a-z_]+(?:\.[a-zA-Z_]+)+", lambda name: repr(context.get(name[0].replace(".", "_"), "")), python
    )
    return bool(eval(expression))


@pytest.mark.parametrize(
    ("event", "messages"),
    [
        ({}, []),
        ({"github_event_repository_fork": True}, ["Set the repository variable"]),
        ({"github_event_repository_fork": True, "env_COURSE_REPOSITORY": "a/b"}, []),
    ],
)
def test_workflow_in_fork_fails_unless_course_repository_is_set(
    event: dict[str, Any], messages: list[str]
) -> None:
    outputs = []
    for step in GUARD_STEPS:
        if evaluate_condition(step["if"], **event):
            result = run_command(["bash", "-e", "-c", step["run"]], timeout=10)
            assert result.returncode == 1
            outputs.append(result.stdout)
    assert len(outputs) == len(messages)
    assert all(message in line for message, line in zip(messages, outputs, strict=True))


@pytest.mark.parametrize(
    ("mark", "solved", "exit_code"), [("", 0, 1), ("", 5, 0), ("80%", 5, 1), ("0", 0, 0)]
)
def test_job_fails_below_the_pass_mark(tmp_path: Path, mark: str, solved: int, exit_code: int) -> None:
    graded_class = GradedClass(tmp_path)
    graded_class.submit("ann/05_hands_on_psql.ipynb", solved, "05")
    (step,) = (step for step in JOB["steps"] if step["name"] == "Grade")
    options = step["run"].partition("aurora-lab grade")[2].partition("--report")[0]
    arguments = run_command(
        ["bash", "-c", f"printf '%s\\n' {options}"], env={**os.environ, "PASS_MARK": mark}, timeout=10
    )
    assert graded_class.grade(*arguments.stdout.splitlines()).exit_code == exit_code


def test_steps_read_settings_from_job_env_and_not_from_repository_variables() -> None:
    assert set(JOB["env"]) == {"COURSE_REPOSITORY", "COURSE_REF", "PASS_MARK", "LESSON", "COLUMN"}
    assert "vars." not in str(JOB["steps"])


def test_only_checkouts_get_the_secret_and_submissions_run_in_a_container() -> None:
    assert "secrets." not in str(JOB["env"])
    assert [step["name"] for step in JOB["steps"] if "secrets." in str(step)] == [
        "Take the submissions",
        "Take the course",
    ]
    commands = [step["run"] for step in JOB["steps"] if "run" in step]
    assert not any("${{" in command for command in commands)
    assert ["--sandbox container" in command for command in commands if "aurora-lab grade" in command] == [
        True
    ]


def test_teachers_files_come_from_the_workflows_own_commit() -> None:
    (step,) = (step for step in JOB["steps"] if step.get("with", {}).get("path") == "teacher")
    assert step["with"] == {"path": "teacher", "sparse-checkout": "grading", "persist-credentials": False}


@pytest.mark.parametrize("has_files", [True, False])
@pytest.mark.parametrize(("repository", "name"), [("", "asmith/a.ipynb"), ("asmith/homework", "a.ipynb")])
def test_only_the_teachers_roster_and_adjustments_are_used(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, repository: str, name: str, has_files: bool
) -> None:
    stub_grading(monkeypatch)
    files = {f"handed-in/submissions/{name}": scored_notebook(4), "course/README.md": ""}
    for folder, points in (("handed-in", 6), ("course", 6), ("teacher", 5))[: 2 + has_files]:
        files[f"{folder}/grading/roster.csv"] = "Name,github_username,Week 1 /12\nAnn Smith,asmith,\n"
        files[f"{folder}/grading/adjustments.csv"] = f"learner,exercise,points\nasmith,00,{points}\n"
    for path, text in files.items():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(text, encoding="utf-8")
    (step,) = (step for step in JOB["steps"] if step["name"] == "Grade")
    script = f"uv() {{ printf '%s\\n' \"${{@:5}}\"; }}\n{step['run']}"  # prints what follows `grade`
    variables = {"REPOSITORY": repository, "LESSON": "00", "COLUMN": "Week 1" if has_files else ""}
    printed = run_command(
        ["bash", "-e", "-c", script], cwd=tmp_path / "course", env={**os.environ, **variables}, timeout=10
    )
    graded_class = GradedClass(tmp_path)
    result = graded_class.grade(*printed.stdout.splitlines(), paths=[], subfolder="course")
    assert result.exit_code == 0, result.output
    row = "| Ann Smith | 00 | 5 of 6 | 10 of 12 |" if has_files else "| 00 | 4 of 6 |\n"
    assert row in graded_class.read_report("grades.md")


@pytest.mark.parametrize("is_link", [True, False])
def test_submissions_folder_must_not_be_a_link(tmp_path: Path, is_link: bool) -> None:
    (tmp_path / "handed-in").mkdir()
    folder = tmp_path / "handed-in" / "submissions"
    folder.symlink_to("../course/solutions") if is_link else folder.mkdir()
    (step,) = (step for step in JOB["steps"] if "link" in step["name"])
    assert run_command(["bash", "-e", "-c", step["run"]], cwd=tmp_path, timeout=10).returncode == is_link


def test_workflow_is_valid_and_has_read_only_permissions() -> None:
    workflow = yaml.safe_load(WORKFLOW.read_text())
    # YAML parses the key `on` as a boolean. GitHub doesn't.
    assert set(workflow) == {"name", True, "permissions", "jobs"}
    assert workflow["permissions"] == {"contents": "read"}
    assert set(workflow[True]) == {"push", "workflow_dispatch"}  # A learner can start neither.
    steps = workflow["jobs"]["grade"]["steps"]
    assert all(("uses" in step) != ("run" in step) for step in steps)
    checkouts = [step["with"] for step in steps if step.get("uses", "").startswith("actions/checkout")]
    assert all(step["persist-credentials"] is False for step in checkouts)


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("uv") is None, reason="uv is not on the path")
def test_workflow_commands_write_summary_and_skip_symlinks(tmp_path: Path) -> None:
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
        # The folder is a symlink here, and `..` must mean the link's parent.
        command = command.replace("../", f"{tmp_path}/").replace("--sandbox container", "")
        result = run_command(["bash", "-e", "-c", command], cwd=folder, env=environment, timeout=120)
        assert result.returncode == (name == "Grade"), result.stderr
        assert name != "Grade" or "05_link.ipynb: it is a link" in result.stderr
    summary = (tmp_path / "summary").read_text()
    assert "| a learner |  | not graded |" in summary
    assert "05_link.ipynb" in summary.partition("## Left out")[2]
    assert "root:" not in summary
