from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_cluster
from .common import CLUSTER_TYPE, read_plan, require_valid_plan

CATALOG = "catalog"
_IMPORT = 'import {\n  to = aws_rds_cluster.catalog\n  id = "catalog"\n}\n'
_EXPECTED = "A plan with 1 to import, and 0 to destroy."


def _answer(user: str, block: str) -> str:
    return f"""%%writefile toyshop/cluster.tf
resource "aws_rds_cluster" "catalog" {{
  cluster_identifier = "catalog"
  engine             = "aurora-postgresql"
  master_username    = "{user}"
}}
{block}"""


@exercise(
    "21.8",
    "Import it without replacing it",
    variables=["import_plan"],
    hints=[
        "The `import` block stands next to the resource block, not inside it. It has no type and no name.",
        "Look for `forces replacement` in the plan, and compare that setting with the cell above.",
        "Write `import {`, the two arguments on their own lines, and `}`. The master user is in the printed settings.",
    ],
    wrong={
        "not-imported": Wrong(
            _answer("owner", ""),
            "Terraform doesn't look for existing resources by itself. Add the `import` block.",
        ),
        "replaces": Wrong(
            _answer("postgres", _IMPORT),
            "The file has to describe the cluster as it is. Copy that value from the printed settings.",
        ),
        "no-cluster-block": Wrong(
            "%%writefile toyshop/cluster.tf\n# Nothing yet\n",
            "Keep the resource block that the cell came with, and add the `import` block below it.",
        ),
    },
)
def check_import(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the plan knows the existing cluster, and neither creates nor replaces it."""
    require_cluster(
        region, CATALOG, "The cell above this exercise creates it, and the cell below deletes it."
    )
    plan = read_plan(evidence, "import_plan")
    clusters = [item for item in plan["resources"] if item["type"] == CLUSTER_TYPE]
    for item in clusters:
        if "delete" in item["actions"]:
            cause = f", because of {format_names(item['forced_by'])}" if item["forced_by"] else ""
            raise Mistake("replaces", f"The plan would destroy `{item['address']}`{cause}.", _EXPECTED)
    require_valid_plan(plan)
    item = next((item for item in clusters if item["values"].get("cluster_identifier") == CATALOG), None)
    if item is None:
        raise Mistake("no-cluster-block", f"The plan has no cluster `{CATALOG}`.", _EXPECTED)
    if "create" in item["actions"]:
        raise Mistake(
            "not-imported", f"The plan would create `{item['address']}`, which already exists.", _EXPECTED
        )
    return Passed(f"The plan manages the existing cluster as `{item['address']}`, and destroys nothing.")
