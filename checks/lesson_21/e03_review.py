from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names
from .common import (
    CLUSTER_TYPE,
    LIFECYCLE,
    SAFE_CHANGES,
    cluster_cell,
    require_prevent_destroy,
    require_resource,
    require_safe_plan,
)

_WANTED = {"backup_retention_period": 7, "copy_tags_to_snapshot": True, "deletion_protection": True}
_FORCE_REPLACEMENT = {"master_username", "storage_encrypted"}


@exercise(
    "21.3",
    "Keep the safe changes",
    variables=["review_plan", "resource_id"],
    hints=[
        "In the plan above, which lines end with `forces replacement`?",
        "Of the five changes, two force a replacement. The other three are updates in place.",
        "Copy the lines about backups, tags and deletion protection from your colleague's file.",
    ],
    wrong={
        "destroys": Wrong(
            cluster_cell(*SAFE_CHANGES, "storage_encrypted = true", LIFECYCLE),
            "AWS can't modify that setting, so Terraform would replace the whole cluster. Undo that change.",
        ),
        "incomplete": Wrong(
            cluster_cell(SAFE_CHANGES[0], LIFECYCLE),
            "Only the changes marked `forces replacement` are dangerous. Copy all the others with your colleague's "
            "values.",
        ),
        "unprotected": Wrong(
            cluster_cell(*SAFE_CHANGES, "lifecycle {", "ignore_changes = [availability_zones]", "}"),
            "Deletion protection doesn't stop a plan, so Terraform would still delete the instances first. Keep "
            "`prevent_destroy` too.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "You can't change the encryption of an existing cluster [11.13]. Terraform doesn't copy data: it would destroy "
        "the cluster, and create an empty one. Only `prevent_destroy` stopped this plan.",
        tempting="**c**. That is the right way to do it, but you have to do it yourself.",
        ask="How could a reviewer have seen this in the pull request, without the plan?",
        question="You add `storage_encrypted = true` to an existing Aurora cluster in Terraform. What does it plan?",
    ),
)
def check_safe_changes(region: RegionView, evidence: Evidence) -> Passed:
    plan, shop = require_safe_plan(region, evidence, "review_plan")
    values = require_resource(plan, CLUSTER_TYPE)["values"]
    if missing := [name for name, value in _WANTED.items() if values.get(name) != value]:
        raise Mistake(
            "incomplete",
            f"The plan is missing {len(missing)} of your colleague's {len(_WANTED)} safe changes.",
            "Every change that works in place.",
        )
    if hidden := set(plan.get("ignored", ())) & _FORCE_REPLACEMENT:
        raise Mistake(
            "hidden",
            f"`ignore_changes` lists {format_names(hidden)}.",
            "A file that describes the cluster as it is.",
            "That hides the change from the plan, but the cluster doesn't get it. An auditor who reads the file would "
            "be misled. Leave the change out.",
        )
    require_prevent_destroy(plan)
    return Passed(f"The plan has all {len(_WANTED)} safe changes, and destroys nothing. {shop}")
