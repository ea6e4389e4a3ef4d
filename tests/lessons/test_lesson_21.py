"""Tests what lesson 21's checks see without running Terraform: a replaced cluster, lost orders, and other fixes."""

from dataclasses import dataclass
from typing import Any

import pytest

from aurora_lab.course.checking.verdicts import Verdict, run_check
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.iac.terraform_plans import summarize_plan
from aurora_lab.course.places import find_places
from support.course.recordings import load_case
from support.course.replay import replay_edited
from support.plugins.terraform_lessons import terraform_lessons

pytestmark = pytest.mark.extended

PLACES = find_places()
LESSON = load_lesson(PLACES.checks_path("21"))
ORIGINAL_ID = "cluster-FIRST"


@dataclass
class FakeRegion:
    resource_id: str = ORIGINAL_ID
    stored_orders: int = 40
    is_deleted: bool = False
    is_protected: bool = False
    instance_status: str = "available"
    """Empty if the cluster has no instance."""

    def cluster(self, name: str) -> dict[str, Any] | None:
        document = {
            "DBClusterIdentifier": name,
            "DbClusterResourceId": self.resource_id,
            "Status": "available",
            "EngineVersion": "17.11",
            "DeletionProtection": self.is_protected,
            "DBClusterMembers": [
                {"DBInstanceIdentifier": instance, "IsClusterWriter": True}
                for instance in self.instances(name)
            ],
        }
        return None if self.is_deleted else document

    def find_renamed_cluster(self, _name: str) -> None:
        return None

    def instance(self, _name: str) -> dict[str, str]:
        return {"DBInstanceStatus": self.instance_status}

    def instances(self, _cluster: str) -> dict[str, dict[str, str]]:
        return {"toyshop-1": self.instance("toyshop-1")} if self.instance_status else {}

    def sql(self, *_arguments: str, database: str) -> list[tuple[int, int]]:
        assert database == "toyshop"
        return [(self.stored_orders, self.stored_orders)]

    def snapshots(self) -> dict[str, dict[str, str]]:
        return {"toyshop-final": {"DbClusterResourceId": self.resource_id}}


def get_verdict(exercise: str, region: FakeRegion, error: str = "", **values: object) -> Verdict:
    """Check a plan that updates the cluster with `values`."""
    resource = {"type": "aws_rds_cluster", "actions": ["update"], "arguments": ["engine_version"]}
    plan = {
        "error": error,
        "resources": [resource | {"values": values}],
        "prevent_destroy": True,
        "ignores_all": False,
        "orders": 40,
    }
    evidence = dict.fromkeys(LESSON[exercise].variables, plan) | {"resource_id": ORIGINAL_ID}
    return run_check(LESSON[exercise], region, evidence)


def get_outcome(exercise: str, region: FakeRegion, **values: Any) -> str:
    """Return the name of the mistake, or `passed`."""
    return get_verdict(exercise, region, **values).name or "passed"


@pytest.mark.parametrize("exercise", ["21.2", "21.3", "21.4", "21.5", "21.6"])
def test_replaced_cluster_and_lost_orders_fail_every_plan_check(exercise: str) -> None:
    assert get_outcome(exercise, FakeRegion(resource_id="cluster-SECOND")) == "replaced"
    assert get_outcome(exercise, FakeRegion(stored_orders=39)) == "orders-lost"


@pytest.mark.parametrize(
    ("version", "outcome"),
    [
        ("17.11", "passed"),
        ("17", "passed"),
        ("17.1", "downgrade"),
        ("18", "upgrade"),
        ("latest", "not-a-version"),
    ],
)
def test_version_must_match_the_running_one(version: str, outcome: str) -> None:
    assert get_outcome("21.5", FakeRegion(), engine_version=version) == outcome


def test_final_snapshot_must_come_from_the_original_cluster() -> None:
    assert get_outcome("21.7", FakeRegion(is_deleted=True)) == "passed"
    assert get_outcome("21.7", FakeRegion("cluster-SECOND", is_deleted=True)) == "no-snapshot"


def test_snapshot_skipped_in_earlier_exercise_costs_only_that_point() -> None:
    assert get_outcome("21.6", FakeRegion(), skip_final_snapshot=True) == "skips-snapshot"
    verdict = get_verdict("21.7", FakeRegion("cluster-OTHER", is_deleted=True), skip_final_snapshot=True)
    assert verdict.passed
    assert "no final snapshot" in verdict.seen
    assert get_outcome("21.7", FakeRegion(), skip_final_snapshot=True) == "instance-left"


@pytest.mark.parametrize(
    ("region", "outcome"),
    [
        (FakeRegion(is_protected=True), "protected"),
        (FakeRegion(instance_status="deleting"), "instance-deleting"),
        (FakeRegion(instance_status=""), "cluster-left"),
    ],
)
def test_card_names_what_blocks_the_deletion(region: FakeRegion, outcome: str) -> None:
    assert get_outcome("21.7", region) == outcome


@pytest.mark.parametrize(
    ("exercise", "advice"), [("21.2", "apply tfplan"), ("21.3", "apply tfplan"), ("21.6", "add_instance")]
)
def test_card_explains_how_to_recover_from_a_deleted_writer(exercise: str, advice: str) -> None:
    verdict = get_verdict(exercise, FakeRegion(instance_status=""))
    assert verdict.name == "no-instance"
    assert advice in verdict.explanation


@pytest.mark.parametrize(
    ("cluster_actions", "error", "advice"),
    [
        (["update"], "", "Your new plan recreates the writer"),
        (["delete", "create"], "", "fix your file"),
        (["update"], "Invalid reference", "fix your file"),
    ],
)
def test_card_asks_only_for_the_apply_once_the_plan_recreates_the_writer(
    cluster_actions: list[str], error: str, advice: str
) -> None:
    resources = [
        {"type": "aws_rds_cluster", "actions": cluster_actions},
        {"type": "aws_rds_cluster_instance", "actions": ["create"]},
    ]
    evidence = {"review_plan": {"error": error, "resources": resources}, "resource_id": ORIGINAL_ID}
    assert advice in run_check(LESSON["21.3"], FakeRegion(instance_status=""), evidence).explanation


@pytest.mark.parametrize(
    ("error", "advice"),
    [
        ("Unsupported attribute", "no argument with that name"),
        ("Unsupported argument", "underscores"),
        ("Unexpected comma after argument", "without a comma"),
        ("Invalid reference", "double quotes"),
        ("Invalid expression", "square brackets"),
        ("Unclosed configuration block", "closing `}`"),
        ("Some other error", "Read the whole error"),
    ],
)
def test_card_explains_common_syntax_errors(error: str, advice: str) -> None:
    verdict = get_verdict("21.6", FakeRegion(), error)
    assert error in verdict.seen
    assert advice in verdict.explanation


def test_learners_get_terraform_files_without_the_sources_comment_marks() -> None:
    cells = {cell.id: cell.source for cell in notebooks.read(PLACES.notebook_path("21")).cells}
    assert cells["answer-21-2"].startswith('%%writefile toyshop/cluster.tf\nresource "aws_rds_cluster"')
    assert cells["answer-21-2"].endswith("\n  # Your answer goes here.\n}")


def test_terraform_lessons_are_found_without_loading_their_checks() -> None:
    lessons = {number: load_lesson(PLACES.checks_path(number)) for number in PLACES.lesson_numbers()}
    assert terraform_lessons() == {number for number, lesson in lessons.items() if lesson.needs_terraform}
    assert "21" in terraform_lessons()


@pytest.mark.parametrize(
    ("ignored", "mistake"), [("storage_encrypted", "hidden"), ("master_username", "hidden"), ("tags", "")]
)
def test_replacing_change_hidden_in_ignore_changes_fails(ignored: str, mistake: str) -> None:
    text = f'resource "aws_rds_cluster" "a" {{\n lifecycle {{\n ignore_changes = [port,\n {ignored}]\n}}\n}}'
    plan = load_case("21.3", "solution").evidence["review_plan"]
    plan["ignored"] = summarize_plan({}, text)["ignored"]
    assert replay_edited("21.3", {}, review_plan=plan).name == mistake
