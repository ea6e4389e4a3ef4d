"""Tests the GitHub Actions workflow that lesson 12 shows, and the checks of its branch and its loans."""

import re
from datetime import timedelta
from types import SimpleNamespace
from typing import Any
from unittest.mock import create_autospec

import boto3
import pytest
import yaml
from botocore.stub import Stubber

from aurora_lab.course.exercises import Mistake, Pending, load_lesson
from aurora_lab.course.places import find_places
from support.course.replay import Edits, replay_edited

pytestmark = pytest.mark.extended


def workflow_script(action: str) -> str:
    """Return the workflow's Python step with GitHub's expressions substituted."""
    text = find_places().source_path("12").read_text(encoding="utf-8")
    match = re.search(r"^# ```yaml\n(.*?)^# ```", text, re.DOTALL | re.MULTILINE)
    assert match
    workflow = yaml.load(re.sub(r"^# ?", "", match[1], flags=re.MULTILINE), yaml.BaseLoader)
    assert action in workflow["on"]["pull_request"]["types"]
    (step,) = (each for each in workflow["jobs"]["branch"]["steps"] if each.get("shell") == "python")
    return (
        str(step["run"])
        .replace("${{ github.event.number }}", "7")
        .replace("${{ github.event.action }}", action)
    )


@pytest.mark.parametrize(
    ("action", "operation", "cluster"),
    [
        ("opened", "create_branch", "SourceDBClusterIdentifier"),
        ("reopened", "create_branch", "SourceDBClusterIdentifier"),
        ("closed", "delete_branch", "DBClusterIdentifier"),
    ],
)
def test_workflow_creates_branch_on_pr_open_and_deletes_on_close(
    action: str, operation: str, cluster: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    rds = boto3.client("rds", "eu-central-1", aws_access_key_id="none", aws_secret_access_key="none")
    monkeypatch.setattr(boto3, "client", create_autospec(boto3.client, return_value=rds))
    with Stubber(rds) as stub:
        stub.add_response(operation, {}, {"BranchName": "pr-7", cluster: "library"})
        exec(workflow_script(action), {})
        stub.assert_no_pending_responses()


@pytest.mark.parametrize(("status", "is_pending"), [("creating", True), ("deleting", False)])
def test_branch_check_waits_only_for_a_branch_that_can_become_available(
    status: str, is_pending: bool
) -> None:
    region: Any = SimpleNamespace(
        cluster=lambda name: {"DBClusterIdentifier": name}, branches=lambda _: {"pr-7": {"Status": status}}
    )
    with pytest.raises(Mistake) as raised:
        load_lesson(find_places().checks_path("12"))["12.8"].check(region, {})
    assert isinstance(raised.value, Pending) == is_pending


def without_loans(*numbers: int) -> Edits:
    return {'"library-1", "select number': lambda rows: [row for row in rows if row[0] not in numbers]}


@pytest.mark.parametrize(
    ("edits", "mistake"),
    [
        (without_loans(*range(41, 61)), "too-few"),
        (without_loans(60), "too-few"),
        (without_loans(61), "new-ones-lost"),
        (without_loans(80), "new-ones-lost"),
        ({"number, extract": lambda rows: [*rows, (81, rows[0][1])]}, ""),
        ({"number, extract": lambda rows: [(81 if n == 80 else n, at) for n, at in rows]}, "new-ones-lost"),
        (
            {"from diary": lambda _: [(1e9,)], "number, extract": lambda rows: [(n, 1e9) for n, _ in rows]},
            "made-up",
        ),
        ({"from diary": lambda _: [(None,)]}, "no-friday"),
        (
            {'"library-1", "select number, book': lambda rows: [(1, "Other", rows[0][2]), *rows[1:]]},
            "constant",
        ),
        ({'cluster("library-friday")': lambda _: None}, ""),
        ({'cluster("library-friday")': lambda cluster: cluster | {"DBClusterMembers": []}}, ""),
    ],
)
def test_every_loan_must_be_back_unchanged(edits: Edits, mistake: str) -> None:
    assert replay_edited("12.2", edits).name == mistake


def test_final_snapshot_from_before_the_lesson_started_over_does_not_pass() -> None:
    def recreate(cluster):
        return cluster | {"ClusterCreateTime": cluster["ClusterCreateTime"] + timedelta(days=1)}

    assert replay_edited("12.3", {'cluster("library")': recreate}).name == "older-snapshot"
