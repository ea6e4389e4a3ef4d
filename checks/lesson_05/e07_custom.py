from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_cluster
from .common import CLUSTER, DELETE_ENDPOINT_CODE, create_endpoint_code, query_value


@exercise(
    "05.7",
    "A custom endpoint",
    hints=[
        "A list of members is static: readers that you add later aren't on it.",
        "The arguments are `DBClusterIdentifier`, `DBClusterEndpointIdentifier`, `EndpointType`, and `StaticMembers`.",
        "Nearly all of it:\n"
        'rds.create_db_cluster_endpoint(DBClusterIdentifier="library",\n'
        '    DBClusterEndpointIdentifier="library-reports", EndpointType=..., StaticMembers=[...])',
    ],
    wrong={
        "other-type": Wrong(
            create_endpoint_code("ANY", 'StaticMembers=["library-3"]'),
            "An endpoint with the type ANY keeps a member that becomes the writer; one with the type READER drops it "
            "[3.15]. Reports shouldn't end up on the writer. Use `rds.modify_db_cluster_endpoint`.",
            DELETE_ENDPOINT_CODE,
        ),
        "list-of-exceptions": Wrong(
            create_endpoint_code("READER", 'ExcludedMembers=["library-2"]'),
            "Today, that's only library-3. But a list of exceptions lets in every reader you add later [3.15].",
            DELETE_ENDPOINT_CODE,
        ),
        "other-members": Wrong(
            create_endpoint_code("READER", 'StaticMembers=["library-2", "library-3"]'),
            "With both readers behind it, the report still slows library-2 down. Use "
            "`rds.modify_db_cluster_endpoint`.",
            DELETE_ENDPOINT_CODE,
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
            f"The endpoint leads to every reader except {format_names(endpoint['ExcludedMembers'])}.",
            "A list of members with `library-3` in it.",
        )
    if endpoint["StaticMembers"] != ["library-3"]:
        members = endpoint["StaticMembers"]
        seen = f"holds {format_names(members)}" if members else "is empty, so every reader is behind it"
        raise Mistake(
            "other-members", f"The endpoint's list of members {seen}.", "`library-3`, and nothing else."
        )
    instance = query_value(region, endpoint["Endpoint"], "select aurora_db_instance_identifier()")
    if instance != "library-3":
        raise Mistake(
            "other-instance", f"The instance behind the endpoint is {instance}.", "It's `library-3`."
        )
    return Passed(f"{endpoint['Endpoint']} leads to {instance}.")
