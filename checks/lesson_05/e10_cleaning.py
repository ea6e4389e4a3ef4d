from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, last_deleted_at
from .common import (
    CLUSTER,
    DELETE_ENDPOINT_CODE,
    create_endpoint_code,
    create_instances_code,
    delete_instances_code,
)

_RECREATE_INSTANCE = create_instances_code(("library-2", "us-west-2b"))


@exercise(
    "05.10",
    "Remove everything",
    hints=[
        "Try deleting the cluster first, and read what the API says.",
        "The calls are `delete_db_cluster_endpoint`, `delete_db_instance`, and `delete_db_cluster` with "
        "`SkipFinalSnapshot=True`.",
        "Nearly all of it:\n"
        'rds.delete_db_cluster_endpoint(DBClusterEndpointIdentifier="library-reports")\n'
        'rds.delete_db_instance(DBInstanceIdentifier="library-2")\n'
        "...wait until it is gone...\n"
        'rds.delete_db_cluster(DBClusterIdentifier="library", SkipFinalSnapshot=True)\n'
        'rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier="library")',
    ],
    wrong={
        "instances-left": Wrong(
            """
try:
    rds.delete_db_cluster(DBClusterIdentifier="library", SkipFinalSnapshot=True)
except rds.exceptions.InvalidDBClusterStateFault as error:
    print(error)
""",
            "The API refuses to delete a cluster that still has instances. Delete those first.",
        ),
        "endpoint-left": Wrong(
            delete_instances_code("library-2"),
            "Without instances, nothing can run a query anymore. But the cluster is still there, and you still pay "
            "for its volume [8.1]. Delete the custom endpoint and the cluster, too.",
            _RECREATE_INSTANCE,
        ),
        "cluster-left": Wrong(
            DELETE_ENDPOINT_CODE + "\n" + delete_instances_code("library-2"),
            "The volume belongs to the cluster and outlives the instances, and on AWS you keep paying for it [8.1]. "
            "Delete the cluster.",
            _RECREATE_INSTANCE + create_endpoint_code("READER", 'StaticMembers=["library-2"]'),
        ),
    },
)
def check_cleanup(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster was created, and has been deleted with its instances and endpoints."""
    cluster = region.cluster(CLUSTER)
    messages = " ".join(event["Message"] for event in region.events(CLUSTER)).lower()
    if cluster is None:
        if "deleted" not in messages or last_deleted_at(region, "library-2") is None:
            raise Mistake(
                "no-cluster",
                f"There's no cluster `{CLUSTER}`, and the event log doesn't show that a `library-2` was deleted.",
                "The cluster from 05.1 to 05.9, deleted.",
                "Do the earlier exercises first.",
            )
        return Passed(f"The event log says that `{CLUSTER}` was deleted. Nothing is left of it.")
    if cluster["Status"] == "deleting":
        raise Pending(
            "still-deleting",
            "The cluster is being deleted.",
            "It's gone.",
            "Wait a moment, then check again.",
        )
    remaining = region.instances(CLUSTER)
    if remaining:
        raise Mistake("instances-left", f"`{CLUSTER}` still has {format_names(remaining)}.", "No instances.")
    custom_endpoints = [
        endpoint for endpoint in region.endpoints(CLUSTER) if endpoint["EndpointType"] == "CUSTOM"
    ]
    if custom_endpoints:
        raise Mistake("endpoint-left", "The cluster and `library-reports` are still there.", "Both are gone.")
    raise Mistake("cluster-left", f"`{CLUSTER}` is still there, with no instances.", "The cluster is gone.")
