"""The GitHub workflow that grades: which course it takes, where GitHub passes no variables."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Any

import pytest
import yaml

from aurora_lab.course.places import find_places
from support.commands import run_command
from support.grader.graded_class import GradedClass

JOB: dict[str, Any] = yaml.safe_load(
    (find_places().root / "docker" / "grading" / "grade.yml").read_text(encoding="utf-8")
)["jobs"]["grade"]
REFUSALS = [step for step in JOB["steps"] if "exit 1" in step.get("run", "")]


def applies(condition: str, **known: Any) -> bool:
    """An expression of GitHub's: a name that isn't there is empty."""
    python = condition.replace("&&", "and")
    names = re.sub(
        r"[a-z_]+(?:\.[a-zA-Z_]+)+", lambda name: repr(known.get(name[0].replace(".", "_"), "")), python
    )
    return bool(eval(names))


@pytest.mark.parametrize(
    ("event", "refused"),
    [
        ({}, []),
        ({"github_event_repository_fork": True}, ["Set the repository variable"]),
        ({"github_event_repository_fork": True, "env_COURSE_REPOSITORY": "a/b"}, []),
        ({"github_event_pull_request_head_repo_fork": True}, ["into grade.yml itself"]),
        ({"github_event_pull_request_head_repo_fork": True, "env_COURSE_REPOSITORY": "a/b"}, []),
    ],
)
def test_a_fork_is_graded_by_a_course_that_was_named(event: dict[str, Any], refused: list[str]) -> None:
    said = []
    for step in REFUSALS:
        if applies(step["if"], **event):
            done = run_command(["bash", "-e", "-c", step["run"]], timeout=10)
            assert done.returncode == 1
            said.append(done.stdout)
    assert len(said) == len(refused)
    assert all(words in line for words, line in zip(refused, said, strict=True))


@pytest.mark.parametrize(("mark", "solved", "code"), [("", 0, 1), ("", 5, 0), ("80%", 5, 1), ("0", 0, 0)])
def test_job_fails_below_the_pass_mark(tmp_path: Path, mark: str, solved: int, code: int) -> None:
    taught = GradedClass(tmp_path)
    taught.submit("ann/05_hands_on_psql.ipynb", solved, "05")
    (step,) = (step for step in JOB["steps"] if step["name"] == "Grade")
    options = step["run"].partition("aurora-lab grade")[2].partition("--report")[0]
    words = run_command(
        ["bash", "-c", f"printf '%s\\n' {options}"], env={**os.environ, "PASS_MARK": mark}, timeout=10
    )
    assert taught.grade(*words.stdout.splitlines()).exit_code == code


def test_a_course_that_is_written_into_the_file_is_taken() -> None:
    assert set(JOB["env"]) == {"COURSE_REPOSITORY", "COURSE_REF", "PASS_MARK"}
    assert "vars." not in str(JOB["steps"])
