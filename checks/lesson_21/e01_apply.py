from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_available_writer, require_cluster
from .common import CLUSTER

_DELETE_CLUSTER = """%%bash
aws rds wait db-cluster-available --db-cluster-identifier toyshop
aws rds delete-db-cluster --db-cluster-identifier toyshop --skip-final-snapshot
aws rds wait db-cluster-deleted --db-cluster-identifier toyshop
"""


@exercise(
    "21.1",
    "Apply the plan",
    hints=[
        "A plan changes nothing. Which command makes the changes?",
        "`terraform apply` takes the name of a saved plan. The cell above saved it with `-out`.",
        "Write `terraform apply`, followed by the plan's file name. If Terraform says that the plan is stale, go "
        "back to the cell with `terraform plan`.",
    ],
    wrong={
        "no-cluster": Wrong(
            "%%bash\ncd toyshop\nterraform apply\n",
            "Only an apply creates resources. Pass it the saved plan, `tfplan`. Otherwise, it asks for "
            "confirmation, which you can't type in a notebook.",
        ),
        "not-terraform": Wrong(
            "%%bash\naws rds create-db-cluster --db-cluster-identifier toyshop --engine aurora-postgresql "
            "--master-username owner --master-user-password wooden-trains-21\n",
            "Terraform only manages what is in its state, and a cluster from the CLI or the console isn't. Apply "
            "the plan instead.",
            _DELETE_CLUSTER,
        ),
        "no-instance": Wrong(
            "%%bash\ncd toyshop\nterraform apply -auto-approve -target=aws_rds_cluster.toyshop\n",
            "The cluster and its instance are two resources, and only the first was created. Apply the whole "
            "plan.",
            f"{_DELETE_CLUSTER}cd toyshop\nterraform plan -out=tfplan\n",
        ),
    },
)
def check_created(region: RegionView, _evidence: Evidence) -> Passed:
    """Check for the cluster, its writer, and the tag that the provider's block adds to every resource."""
    cluster = require_cluster(region, CLUSTER)
    if {"Key": "ManagedBy", "Value": "terraform"} not in cluster.get("TagList", ()):
        raise Mistake(
            "not-terraform",
            f"`{CLUSTER}` doesn't have the tag `ManagedBy` from `main.tf`.",
            "A cluster that Terraform created from the lesson's files.",
        )
    return Passed(
        f"Terraform has created `{CLUSTER}` and its writer, `{require_available_writer(region, cluster)}`."
    )
