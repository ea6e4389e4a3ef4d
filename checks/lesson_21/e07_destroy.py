from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_cluster
from .common import CLUSTER, read_resource_id

_EXPECTED = f"`{CLUSTER}` is gone, and its final snapshot exists."


@exercise(
    "21.7",
    "Finish the deletion",
    variables=["resource_id", "unlock_plan"],
    needs=("21.1", "21.2", "21.6"),
    hints=[
        "Terraform can't delete an instance that isn't in its state. Which other tool can?",
        "Use `aws rds delete-db-instance`, then `aws rds wait db-instance-deleted`, and then Terraform.",
        'Both CLI commands take `--db-instance-identifier "$NAME"`. The last command is the one that failed above.',
    ],
    wrong={
        "instance-left": Wrong(
            "%%bash\ncd toyshop\nterraform destroy -auto-approve\n",
            "Terraform only deletes what is in its state, so delete this instance with the AWS CLI first, and wait "
            "until it is gone. If you tried that, read the CLI's error above.",
        ),
        "stopped": Wrong(
            'rds = boto3.client("rds")\nrds.stop_db_cluster(DBClusterIdentifier="toyshop")\n'
            'shop.cluster.wait_for_status("stopped")\n',
            "A stopped cluster still exists, and so do its instances. Instead of stopping it, delete the instance.",
            'rds.start_db_cluster(DBClusterIdentifier="toyshop")\nshop.cluster.wait_until_available()\n',
        ),
        "cluster-left": Wrong(
            "shop.cluster.delete_instances(*shop.cluster.instances())\n",
            "A cluster without instances still stores its data, and costs money. Run `terraform destroy "
            "-auto-approve` in the folder `toyshop`, and read any error that it prints.",
            'shop.cluster.add_instance("application-autoscaling-1")\n',
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "Auto scaling created that instance, so it isn't in Terraform's state. AWS refuses to delete a cluster that "
        "still has an instance [20.6].",
        tempting="**a**. The instance belongs to a cluster that Terraform manages.",
        ask="What else might exist in your account that no plan ever shows?",
        question="An Aurora cluster's only remaining instance was added by auto scaling. What does `terraform "
        "destroy` do?",
    ),
)
def check_destroyed(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the cluster is gone, and that a snapshot comes from the cluster on which the shop opened."""
    resource_id = read_resource_id(evidence)
    if region.cluster(CLUSTER) or region.find_renamed_cluster(CLUSTER):
        cluster = require_cluster(region, CLUSTER)
        status = cluster["Status"]
        if status == "deleting":
            raise Pending("deleting", f"`{CLUSTER}` is being deleted.", _EXPECTED, "Check again in a moment.")
        if status in ("stopping", "stopped"):
            raise Mistake("stopped", f"`{CLUSTER}` is {status}.", _EXPECTED)
        if cluster.get("DeletionProtection"):
            raise Mistake(
                "protected",
                f"`{CLUSTER}` still has deletion protection.",
                _EXPECTED,
                "The plan from 21.6 hasn't been applied. Solve 21.6, and run the cell below its check.",
            )
        if instances := region.instances(CLUSTER):
            if all(instance["DBInstanceStatus"] == "deleting" for instance in instances.values()):
                raise Mistake(
                    "instance-deleting",
                    f"{format_names(instances)} is still being deleted.",
                    _EXPECTED,
                    "AWS deletes an instance in the background. Wait for that with `aws rds wait db-instance-deleted`, "
                    "and then run `terraform destroy -auto-approve`.",
                )
            raise Mistake("instance-left", f"`{CLUSTER}` still has {format_names(instances)}.", _EXPECTED)
        raise Mistake("cluster-left", f"`{CLUSTER}` has no instances, but it still exists.", _EXPECTED)
    for name, snapshot in region.snapshots().items():
        if snapshot.get("DbClusterResourceId") == resource_id:
            return Passed(
                f"`{CLUSTER}` is gone. The snapshot `{name}` is a backup of the shop's original cluster."
            )
    if _skips_snapshot(evidence.get("unlock_plan")):  # that mistake has already cost the point for 21.6
        return Passed(
            f"`{CLUSTER}` is gone. It has no final snapshot, because your plan in 21.6 skipped it. In production, "
            "the orders would be lost."
        )
    raise Mistake(
        "no-snapshot",
        f"`{CLUSTER}` is gone, but there is no snapshot of the shop's original cluster.",
        _EXPECTED,
        "In production, the orders would be lost. Let `terraform destroy` delete the cluster, because it takes the "
        "final snapshot.",
    )


def _skips_snapshot(plan: object) -> bool:
    resources = plan.get("resources") if isinstance(plan, dict) else None
    return isinstance(resources, list) and any(
        isinstance(item, dict) and item["values"].get("skip_final_snapshot") is True for item in resources
    )
