from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import CLUSTER_TYPE, FINAL_SNAPSHOT, cluster_cell, require_resource, require_safe_plan

_LIFECYCLE = "lifecycle {\n    ignore_changes = [availability_zones, engine_version]\n  }"
_SNAPSHOT = f'final_snapshot_identifier = "{FINAL_SNAPSHOT}"'
_ADD_READER = (
    "The reader from the start of this part is missing too. To add an instance in its place, run "
    '`shop.cluster.add_instance("application-autoscaling-1")`, and then check again.'
)


@exercise(
    "21.6",
    "Prepare to delete the cluster",
    variables=["unlock_plan", "resource_id"],
    needs=("21.1", "21.2"),
    hints=[
        "The error above names the argument that is missing.",
        "You need two lines: one names the final snapshot, and one turns deletion protection off.",
        "Set `final_snapshot_identifier` to the name, in quotes, and `deletion_protection` to `false`.",
    ],
    wrong={
        "skips-snapshot": Wrong(
            cluster_cell("deletion_protection = false", "skip_final_snapshot = true", _LIFECYCLE),
            "That avoids the error, but you would lose the orders: by default, the automated backups are deleted with "
            "the cluster [11.5]. Remove that line, and name a snapshot instead.",
        ),
        "no-snapshot-name": Wrong(
            cluster_cell("deletion_protection = false", "skip_final_snapshot = false", _LIFECYCLE),
            "The provider doesn't generate a name for the snapshot. Set the argument that the error mentions.",
        ),
        "protected": Wrong(
            cluster_cell("deletion_protection = true", _SNAPSHOT, _LIFECYCLE),
            "The next destroy would fail again. Turn `deletion_protection` off, leave `prevent_destroy` out.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "Terraform deletes the instance first, and deletion protection covers only the cluster [1.30]. When the next "
        "step fails, nothing is rolled back. The shop stayed open only because Aurora promoted the reader.",
        tempting="**a**. Deletion protection sounds as if it covers everything in the cluster.",
        ask="What would the shop's customers have seen without the reader?",
        question="An Aurora cluster has deletion protection, but no `prevent_destroy`. What does `terraform destroy` "
        "delete?",
    ),
)
def check_unlocked(region: RegionView, evidence: Evidence) -> Passed:
    plan, shop = require_safe_plan(region, evidence, "unlock_plan", _ADD_READER)
    values = require_resource(plan, CLUSTER_TYPE)["values"]
    expected = f"A final snapshot named `{FINAL_SNAPSHOT}`."
    if values.get("skip_final_snapshot"):
        raise Mistake("skips-snapshot", "The plan sets `skip_final_snapshot`.", expected)
    if (name := values.get("final_snapshot_identifier")) != FINAL_SNAPSHOT:
        seen = f"The plan names the final snapshot `{name}`." if name else "The plan names no final snapshot."
        raise Mistake("no-snapshot-name", seen, expected)
    if values.get("deletion_protection") or plan["prevent_destroy"]:
        setting = "prevent_destroy" if plan["prevent_destroy"] else "deletion_protection"
        raise Mistake("protected", f"`{setting}` is still on.", "A cluster that can be deleted.")
    return Passed(f"The plan allows the deletion, with the final snapshot `{FINAL_SNAPSHOT}`. {shop}")
