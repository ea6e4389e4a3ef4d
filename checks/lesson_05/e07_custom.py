from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_cluster
from .common import CLUSTER, INSTANCE_QUERY, bash_cell, query_value


def _create_endpoint(endpoint_type: str, members: str) -> str:
    return (
        "aws rds create-db-cluster-endpoint --db-cluster-identifier library \\\n"
        f"  --db-cluster-endpoint-identifier library-reports --endpoint-type {endpoint_type} {members}\n"
    )


@exercise(
    "05.7",
    "Create a custom endpoint",
    needs=("05.4",),
    hints=[
        "Which of the two lists keeps out a reader that you add later?",
        "The last blank is an option and its value: `--static-members`, followed by the instance's name.",
        "Fill in the rest:\n" + _create_endpoint("READER", "--static-members ..."),
    ],
    wrong={
        "other-type": Wrong(
            bash_cell(_create_endpoint("ANY", "--static-members library-3")),
            "Only an endpoint of the type READER drops a member that becomes the writer [3.15]. Correct "
            "`--endpoint-type`.",
        ),
        "list-of-exceptions": Wrong(
            bash_cell(_create_endpoint("READER", "--excluded-members library-2")),
            "With an exclusion list, every reader that you add later joins the endpoint [3.15]. Use "
            "`--static-members`.",
        ),
        "other-members": Wrong(
            bash_cell(_create_endpoint("READER", "--static-members library-2 library-3")),
            "With this endpoint, the report could run on an instance other than library-3. List only that one.",
        ),
    },
)
def check_custom_endpoint(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the custom endpoint has the type READER, lists only library-3, and resolves to it."""
    require_cluster(region, CLUSTER)
    endpoints = {item.get("DBClusterEndpointIdentifier"): item for item in region.endpoints(CLUSTER)}
    endpoint = endpoints.get("library-reports")
    if endpoint is None:
        raise Mistake(
            "no-endpoint",
            f"`{CLUSTER}` has no endpoint `library-reports`.",
            "A custom endpoint with this name.",
        )
    if endpoint["CustomEndpointType"] != "READER":
        raise Mistake(
            "other-type",
            f"The endpoint's type is {endpoint['CustomEndpointType']}.",
            "The type READER: reports only read.",
        )
    if endpoint["ExcludedMembers"]:
        raise Mistake(
            "list-of-exceptions",
            f"The endpoint points to every reader except {format_names(endpoint['ExcludedMembers'])}.",
            "A list of members with `library-3` in it.",
        )
    if endpoint["StaticMembers"] != ["library-3"]:
        members = endpoint["StaticMembers"]
        seen = f"holds {format_names(members)}" if members else "is empty, so it includes every reader"
        raise Mistake(
            "other-members", f"The endpoint's list of members {seen}.", "`library-3`, and nothing else."
        )
    instance = query_value(region, endpoint["Endpoint"], INSTANCE_QUERY)
    if instance != "library-3":
        raise Mistake("other-instance", f"The endpoint points to {instance}.", "It points to `library-3`.")
    return Passed(f"{endpoint['Endpoint']} points to {instance}.")
