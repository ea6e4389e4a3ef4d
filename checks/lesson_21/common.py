"""Shared by the checks of lesson 21: reading a plan's summary, and the proof that the cluster was never replaced.

Most exercises are checked between the plan and the apply, as a reviewer would. That also keeps wrong answers cheap.
"""

from aurora_lab.course.exercises import Evidence, Mistake
from aurora_lab.course.region_view import Document, RegionView, SqlError

from ..common import format_names, read_dict, read_string, require_available_writer, require_cluster

GIVEN_NAMES = ["cluster catalog", "instance toyshop-[1-9]", "instance catalog-[1-9]"]
ASKED_NAMES = ["cluster toyshop", "snapshot toyshop-final"]
TERRAFORM = True
CELL_SECONDS = 240
"""The provider waits for 30 seconds after each change, and one apply can make several."""
CLUSTER = DATABASE = "toyshop"
CLUSTER_TYPE = "aws_rds_cluster"
INSTANCE_TYPE = "aws_rds_cluster_instance"
FINAL_SNAPSHOT = "toyshop-final"
LIFECYCLE = "lifecycle {\n    ignore_changes  = [availability_zones]\n    prevent_destroy = true\n  }"
SAFE_CHANGES = ("backup_retention_period = 7", "copy_tags_to_snapshot = true", "deletion_protection = true")
_ONE_PER_LINE = "Write each setting on its own line, as `name = value`, without a comma at the end."
_ERROR_ADVICE = {
    "Unsupported argument": "Terraform doesn't know that argument in this block. Check its spelling: names use "
    "underscores. `ignore_changes` and `prevent_destroy` go inside `lifecycle { ... }`.",
    "Unsupported attribute": "The resource has no argument with that name. Copy the name from your file, or from the "
    "last plan that worked.",
    "Invalid reference": "Terraform read a value as the name of a resource. Put text in double quotes, and write "
    "`true` and `false` in lowercase.",
    "Invalid expression": "A value is missing or has the wrong form. A list needs square brackets even for one item, "
    f"as in `[port]`. {_ONE_PER_LINE}",
    "Unclosed configuration block": "Every `{` needs its own `}`. Is the resource's closing `}` still there?",
    "Invalid character": "Terraform doesn't accept one of the characters. Text needs double quotes, not single ones.",
    "Argument or block definition required": _ONE_PER_LINE,
    "Invalid single-argument block definition": _ONE_PER_LINE,
    "Unexpected comma after argument": _ONE_PER_LINE,
}
"""By the title of Terraform's error. Its own explanation is written for people who know the language."""
_APPLY_PLAN = (
    "run `cd toyshop && terraform apply tfplan` in a new `%%bash` cell, and repeat the plan and the check."
)
_RECREATE_WRITER = f"To recreate the writer, fix your file and plan again. Then {_APPLY_PLAN}"


def cluster_text(*lines: str, version: str = '"17.10"') -> str:
    """Return the lesson's cluster.tf, with more lines."""
    body = "\n  ".join(lines)
    return f"""resource "aws_rds_cluster" "toyshop" {{
  cluster_identifier = "toyshop"
  engine             = "aurora-postgresql"
  engine_version     = {version}
  database_name      = "toyshop"
  master_username    = "owner"
  master_password    = "wooden-trains-21"
  availability_zones = ["us-west-2a", "us-west-2b"]
  {body}
}}
"""


def cluster_cell(*lines: str, version: str = '"17.10"') -> str:
    return f"%%writefile toyshop/cluster.tf\n{cluster_text(*lines, version=version)}"


def read_resource_id(evidence: Evidence) -> str:
    if evidence.get("resource_id") is None:
        raise Mistake(
            "shop-not-open",
            "There is nothing in the variable `resource_id` yet.",
            "The resource ID that the cluster had when the shop opened.",
            "Run the cell after 21.1 that opens the shop.",
        )
    return read_string(evidence, "resource_id")


def require_safe_plan(
    region: RegionView, evidence: Evidence, variable: str, no_instance_advice: str = _RECREATE_WRITER
) -> tuple[Document, str]:
    """Return a plan's summary, and a sentence about the shop.

    Raise Mistake if the cluster has been replaced or has no instance, or if the plan is invalid or would destroy
    something.
    """
    cluster = require_cluster(region, CLUSTER, "You create it in 21.1.")
    if not cluster["DBClusterMembers"]:
        if _recreates_instance(evidence.get(variable)):
            no_instance_advice = f"Your new plan recreates the writer. To apply it, {_APPLY_PLAN}"
        raise Mistake(
            "no-instance",
            f"`{CLUSTER}` has no instance, so the shop is down.",
            "The cluster has a writer.",
            "Terraform deletes instances before their cluster, and doesn't roll back if the next step fails. The "
            f"orders are still in the cluster's storage. {no_instance_advice}",
        )
    plan = read_plan(evidence, variable)
    shop = _require_original_cluster(region, cluster, read_resource_id(evidence), plan["orders"])
    if destroyed := [item for item in plan["resources"] if "delete" in item["actions"]]:
        causes = destroyed[0]["forced_by"]
        raise Mistake(
            "destroys",
            f"The plan would destroy {format_names(item['address'] for item in destroyed)}"
            + (f", because of {format_names(causes)}." if causes else "."),
            "A plan with 0 to destroy.",
            "Look for `forces replacement` or `will be destroyed` in the plan, and undo that change.",
        )
    require_valid_plan(plan)
    return plan, shop


def read_plan(evidence: Evidence, variable: str) -> Document:
    if evidence.get(variable) is None:
        raise Mistake(
            "no-plan",
            f"There is no plan in `{variable}` yet.",
            "A plan for your changes.",
            "Run your answer cell, and then the cell with `shop.create_plan()`.",
        )
    return read_dict(evidence, variable, "error", "resources", "prevent_destroy", "ignores_all", "orders")


def require_valid_plan(plan: Document) -> None:
    if plan["error"]:
        advice = _ERROR_ADVICE.get(
            plan["error"], "Read the whole error in the plan's output, and fix your file."
        )
        raise Mistake(
            "invalid",
            f"The last plan failed with an error: {plan['error']}.",
            "A plan without errors.",
            f"{advice}",
        )
    if plan["ignores_all"]:
        raise Mistake(
            "ignores-all",
            "Your file has `ignore_changes = all`.",
            "Terraform still manages the other arguments.",
            "List only the arguments that Terraform should ignore.",
        )


def require_resource(plan: Document, kind: str) -> Document:
    """Return the plan's entry for the first resource of a type. It has one even if nothing changes."""
    for item in plan["resources"]:
        if item["type"] == kind and "create" not in item["actions"]:
            return dict(item)
    raise Mistake(
        "not-in-state",
        f"The plan has no existing `{kind}`.",
        "The resource that Terraform created in 21.1.",
        "Keep the resource block as it was given, and don't delete `terraform.tfstate`.",
    )


def require_prevent_destroy(plan: Document) -> None:
    if not plan["prevent_destroy"]:
        raise Mistake(
            "unprotected",
            "The cluster's block has no `prevent_destroy = true`.",
            "Terraform refuses any plan that destroys the cluster.",
            "Put it in the `lifecycle` block.",
        )


def _recreates_instance(plan: object) -> bool:
    """Return whether a plan creates an instance, and was saved because it has no error and destroys nothing."""
    if not isinstance(plan, dict) or plan.get("error"):
        return False
    changes = {(item["type"], action) for item in plan.get("resources", ()) for action in item["actions"]}
    return (INSTANCE_TYPE, "create") in changes and all(action != "delete" for _, action in changes)


def _require_original_cluster(region: RegionView, cluster: Document, resource_id: str, confirmed: int) -> str:
    """Raise Mistake `replaced` unless this is the cluster on which the shop opened, with all its orders."""
    advice = "Its orders are gone. To continue with the new cluster, run the cell that opens the shop again."
    if cluster["DbClusterResourceId"] != resource_id:
        raise Mistake(
            "replaced",
            f"`{CLUSTER}` has the resource ID {cluster['DbClusterResourceId']}, so it is a new cluster.",
            f"The original cluster, {resource_id}.",
            advice,
        )
    try:
        ((stored, last),) = region.sql(
            require_available_writer(region, cluster),
            "select count(*), coalesce(max(id), 0) from orders",
            database=DATABASE,
        )
    except SqlError as error:
        if error.sqlstate not in ("42P01", "3D000"):
            raise
        stored = last = 0
    if stored < max(last, confirmed, 1):
        raise Mistake(
            "orders-lost",
            f"The table `orders` has {stored:,} rows, but the shop has confirmed {max(last, confirmed):,}.",
            "Every confirmed order is in the table.",
            "To start over, drop the table if it exists. Then run the cell that opens the shop, and plan again.",
        )
    return f"The cluster is still the original one, with all {stored:,} orders."
