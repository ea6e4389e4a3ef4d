"""Tests the GitHub Actions workflow that lesson 12 shows."""

from __future__ import annotations

import re
from unittest.mock import create_autospec

import boto3
import pytest
import yaml
from botocore.stub import Stubber

from aurora_lab.course.places import find_places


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
