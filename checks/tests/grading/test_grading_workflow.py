"""The GitHub workflow that grades: which course it takes, where GitHub passes no variables."""

from __future__ import annotations

import re
from typing import Any

import pytest
import yaml

from aurora_lab.course.places import find_places
from running import ran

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
            done = ran(["bash", "-e", "-c", step["run"]], timeout=10)
            assert done.returncode == 1
            said.append(done.stdout)
    assert len(said) == len(refused)
    assert all(words in line for words, line in zip(refused, said, strict=True))


def test_a_course_that_is_written_into_the_file_is_taken() -> None:
    assert set(JOB["env"]) == {"COURSE_REPOSITORY", "COURSE_REF", "PASS_MARK"}
    assert "vars." not in str(JOB["steps"])
