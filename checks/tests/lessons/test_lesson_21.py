"""Tests what lesson 21's checks see without running Terraform: a replaced cluster, lost orders, and other fixes."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import pytest

from aurora_lab.course import notebooks
from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places
from support.plugins.terraform_lessons import terraform_lessons

PLACES = find_places()
LESSON = load_lesson(PLACES.checks_path("21"))
ORIGINAL_ID = "cluster-FIRST"


@dataclass
class FakeRegion:
    resource_id: str = ORIGINAL_ID
    stored_orders: int = 40
    is_deleted: bool = False

    def cluster(self, name: str) -> dict[str, Any] | None:
        document = {
            "DBClusterIdentifier": name,
            "DbClusterResourceId": self.resource_id,
            "Status": "available",
            "EngineVersion": "17.11",
            "DBClusterMembers": [{"DBInstanceIdentifier": "toyshop-1", "IsClusterWriter": True}],
        }
        return None if self.is_deleted else document

    def find_renamed_cluster(self, _name: str) -> None:
        return None

    def instance(self, _name: str) -> dict[str, str]:
        return {"DBInstanceStatus": "available"}

    def sql(self, *_arguments: str, database: str) -> list[tuple[int, int]]:
        assert database == "toyshop"
        return [(self.stored_orders, self.stored_orders)]

    def snapshots(self) -> dict[str, dict[str, str]]:
        return {"toyshop-final": {"DbClusterResourceId": self.resource_id}}


def run_check(exercise: str, region: FakeRegion, version: str = "17.11") -> str:
    """Return the name of the mistake for a plan that changes nothing but the version, or `passed`."""
    resource = {"type": "aws_rds_cluster", "actions": ["update"], "arguments": ["engine_version"]}
    plan = {
        "error": "",
        "resources": [resource | {"values": {"engine_version": version}}],
        "prevent_destroy": True,
        "ignores_all": False,
        "orders": 40,
    }
    evidence = dict.fromkeys(LESSON[exercise].variables, plan) | {"resource_id": ORIGINAL_ID}
    try:
        LESSON[exercise].check(region, evidence)
    except Mistake as mistake:
        return mistake.name
    return "passed"


@pytest.mark.parametrize("exercise", ["21.2", "21.3", "21.4", "21.5", "21.6"])
def test_replaced_cluster_and_lost_orders_fail_every_plan_check(exercise: str) -> None:
    assert run_check(exercise, FakeRegion(resource_id="cluster-SECOND")) == "replaced"
    assert run_check(exercise, FakeRegion(stored_orders=39)) == "orders-lost"


@pytest.mark.parametrize(
    ("version", "outcome"), [("17.11", "passed"), ("17", "passed"), ("17.1", "downgrade"), ("18", "upgrade")]
)
def test_version_must_match_the_running_one(version: str, outcome: str) -> None:
    assert run_check("21.5", FakeRegion(), version) == outcome


def test_final_snapshot_must_come_from_the_original_cluster() -> None:
    assert run_check("21.7", FakeRegion(is_deleted=True)) == "passed"
    assert run_check("21.7", FakeRegion("cluster-SECOND", is_deleted=True)) == "no-snapshot"


def test_learners_get_terraform_files_without_the_sources_comment_marks() -> None:
    cells = {cell.id: cell.source for cell in notebooks.read(PLACES.notebook_path("21")).cells}
    assert cells["answer-21-2"].startswith('%%writefile toyshop/cluster.tf\nresource "aws_rds_cluster"')
    assert cells["answer-21-2"].endswith("\n  # Your answer goes here.\n}")


def test_lessons_that_need_terraform_are_left_to_few_ci_runs() -> None:
    lessons = {number: load_lesson(PLACES.checks_path(number)) for number in PLACES.lesson_numbers()}
    assert terraform_lessons() == {number for number, lesson in lessons.items() if lesson.needs_terraform}
    assert "21" in terraform_lessons()
