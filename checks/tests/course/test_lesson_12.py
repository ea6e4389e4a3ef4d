"""Lesson 12's workflow for GitHub creates a branch for each pull request, and deletes it."""

from __future__ import annotations

import re
from unittest.mock import create_autospec

import boto3
import pytest
import yaml
from botocore.stub import Stubber

from aurora_lab.course.places import find_places


def program(action: str) -> str:
    """The workflow's last step, as GitHub fills it in."""
    text = find_places().source_path("12").read_text(encoding="utf-8")
    found = re.search(r"^# ```yaml\n(.*?)^# ```", text, re.DOTALL | re.MULTILINE)
    assert found
    about = yaml.load(re.sub(r"^# ?", "", found[1], flags=re.MULTILINE), yaml.BaseLoader)
    assert action in about["on"]["pull_request"]["types"]
    (step,) = (each for each in about["jobs"]["branch"]["steps"] if each.get("shell") == "python")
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
def test_a_pull_request_has_a_branch_while_it_is_open(
    action: str, operation: str, cluster: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    rds = boto3.client("rds", "eu-central-1", aws_access_key_id="none", aws_secret_access_key="none")
    monkeypatch.setattr(boto3, "client", create_autospec(boto3.client, return_value=rds))
    with Stubber(rds) as answers:
        answers.add_response(operation, {}, {"BranchName": "pr-7", cluster: "library"})
        exec(program(action), {})
        answers.assert_no_pending_responses()
