"""Tests the summary of a plan, and which plans are kept for an apply. A script stands in for Terraform."""

import json
from pathlib import Path

import pytest

from aurora_lab.common.type_aliases import Document
from aurora_lab.course.iac.terraform_plans import PLAN_FILE, create_plan, summarize_plan


def plan_document(*actions: str) -> Document:
    change = {
        "actions": actions,
        "before": {"engine_version": "17.11", "port": 5432},
        "after": {"engine_version": "17.10", "port": 5432, "master_password": "secret-1234", "tags": {}},
        "after_sensitive": {"master_password": True},
        "replace_paths": [["availability_zones"]] if "delete" in actions else [],
    }
    resource = {"address": "aws_rds_cluster.shop", "type": "aws_rds_cluster"}
    return {
        "resource_changes": [resource | {"change": change}],
        "configuration": {"root_module": {"resources": [resource | {"expressions": {"engine_version": {}}}]}},
    }


def test_summary_has_actions_causes_and_values_but_no_password() -> None:
    assert summarize_plan(plan_document("delete", "create"), "")["resources"] == [
        {
            "address": "aws_rds_cluster.shop",
            "type": "aws_rds_cluster",
            "actions": ("delete", "create"),
            "forced_by": ["availability_zones"],
            "values": {"engine_version": "17.10", "port": 5432},
            "arguments": ["engine_version"],
        }
    ]


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("lifecycle { prevent_destroy=true }", True),
        ('master_password = "a#b"\nlifecycle {\n prevent_destroy = true # yes\n}', True),
        ("lifecycle { prevent_destroy = false }", False),
        ("# prevent_destroy = true", False),
        ("/* lifecycle {\n prevent_destroy = true\n} */", False),
        ('}\nresource "aws_rds_cluster_instance" "first" {\nlifecycle { prevent_destroy = true }', False),
    ],
)
def test_prevent_destroy_counts_only_in_the_clusters_own_code(body: str, expected: bool) -> None:
    configuration = f'resource "aws_rds_cluster" "shop" {{\n{body}\n}}\n'
    assert summarize_plan({}, configuration)["prevent_destroy"] is expected


@pytest.mark.parametrize(
    ("actions", "script", "error", "is_kept"),
    [
        (["update"], f"touch {PLAN_FILE}", "", True),
        (["delete", "create"], f"touch {PLAN_FILE}", "", False),
        (["update"], "echo 'Error: Invalid character' >&2; exit 1", "Invalid character", False),
    ],
)
def test_only_a_valid_plan_that_destroys_nothing_is_kept(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    *,
    actions: list[str],
    script: str,
    error: str,
    is_kept: bool,
) -> None:
    (tmp_path / PLAN_FILE).write_text("an earlier plan")
    (tmp_path / "plan.json").write_text(json.dumps(plan_document(*actions)))
    (tmp_path / "terraform").write_text(f'#!/bin/sh\n[ "$1" = show ] && exec cat plan.json\n{script}\n')
    (tmp_path / "terraform").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    assert create_plan(tmp_path)["error"] == error
    assert (tmp_path / PLAN_FILE).exists() is is_kept
