from collections import Counter
from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_counts, format_names, require_cluster
from .common import CLUSTER, NEW_READER, REPORT_READER, require_custom_endpoint

CONNECTIONS_PER_VISIT = 12
_ADD_READER = 'add("tickets-4", "us-west-2a")\n'
_VISIT_BOTH = 'visit(host_of("report"), 2)\nvisit(host_of("website"))\n'
_DELETE_ENDPOINTS = """
for name in ("report", "website"):
    rds.delete_db_cluster_endpoint(DBClusterEndpointIdentifier=name)
"""
_DELETE_READER = """
rds.delete_db_instance(DBInstanceIdentifier="tickets-4")
rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier="tickets-4")
"""


def _create_endpoint_code(name: str, members: str, endpoint_type: str = "READER") -> str:
    return f"""
rds.create_db_cluster_endpoint(
    DBClusterIdentifier="tickets", DBClusterEndpointIdentifier="{name}", EndpointType="{endpoint_type}", {members}
)
"""


_CREATE_REPORT = _create_endpoint_code("report", 'StaticMembers=["tickets-3"]')
_CREATE_WEBSITE = _create_endpoint_code("website", 'ExcludedMembers=["tickets-3"]')


@exercise(
    "03.4",
    "Report and website",
    hints=[
        "Two calls to `create_db_cluster_endpoint`, with different names and lists, and one to `add`.",
        "The report takes `StaticMembers`, the website `ExcludedMembers`. Both lists contain tickets-3.",
        "Nearly all of it:\n"
        "rds.create_db_cluster_endpoint(\n"
        '    DBClusterIdentifier="tickets", DBClusterEndpointIdentifier="report",\n'
        '    EndpointType="READER", StaticMembers=[...])\n'
        "... the same for website, with ExcludedMembers\n"
        'add("tickets-4", "us-west-2a")',
    ],
    wrong={
        "no-new-reader": Wrong(
            _CREATE_REPORT + _CREATE_WEBSITE,
            "The endpoints are right. To find out whether they'll still be right next year, add a new reader: "
            "tickets-4.",
            _DELETE_ENDPOINTS,
        ),
        "websites-list": Wrong(
            _CREATE_REPORT + _create_endpoint_code("website", 'StaticMembers=["tickets-1"]') + _ADD_READER,
            "A list of members never changes on its own, so next year's readers would sit idle. Give this endpoint "
            "the other kind of list: `rds.modify_db_cluster_endpoint(..., ExcludedMembers=...)`.",
            _DELETE_ENDPOINTS + _DELETE_READER,
        ),
        "reports-list": Wrong(
            _create_endpoint_code("report", 'ExcludedMembers=["tickets-1"]') + _CREATE_WEBSITE + _ADD_READER,
            "A list of exceptions lets in every reader you add, so the report would end up next to the website. "
            "Give this endpoint the other kind of list: `rds.modify_db_cluster_endpoint(..., StaticMembers=...)`.",
            _DELETE_ENDPOINTS + _DELETE_READER,
        ),
        "shared": Wrong(
            _CREATE_REPORT
            + _create_endpoint_code("website", 'ExcludedMembers=["tickets-1"]')
            + _ADD_READER
            + _VISIT_BOTH
            + 'rds.modify_db_cluster_endpoint(DBClusterEndpointIdentifier="website", ExcludedMembers=["tickets-3"])\n',
            "The lists are right now, but they were different when you visited. Visit both again: "
            "`visit(host_of(...))`.",
            _DELETE_ENDPOINTS + _DELETE_READER,
        ),
        "other-type": Wrong(
            _create_endpoint_code("report", 'StaticMembers=["tickets-3"]', "ANY")
            + _CREATE_WEBSITE
            + _ADD_READER,
            "An endpoint with the type ANY keeps a member that becomes the writer, and then the report would slow "
            "down sales. Use `rds.modify_db_cluster_endpoint(..., EndpointType=...)`.",
            _DELETE_ENDPOINTS + _DELETE_READER,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "A list of exceptions lets in readers that are added later; a list of members doesn't [3.15].",
        tempting="**a**. A new reader is a reader, so it should be in every endpoint.",
        ask="Which of the two lists would you rather maintain for three years?",
    ),
)
def check_custom_endpoints(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that both custom endpoints have the right type and members, and that both were visited.

    The new reader must exist, and the website must have reached it.
    """
    cluster = require_cluster(region, CLUSTER)
    since = cluster["ClusterCreateTime"]
    report, website = require_custom_endpoint(region, "report"), require_custom_endpoint(region, "website")
    for name, endpoint in (("report", report), ("website", website)):
        if endpoint["CustomEndpointType"] != "READER":
            raise Mistake(
                "other-type", f"`{name}` has the type {endpoint['CustomEndpointType']}.", "The type READER."
            )
    if report["StaticMembers"] != [REPORT_READER]:
        seen = (
            f"the members {format_names(report['StaticMembers'])}"
            if report["StaticMembers"]
            else f"all readers except {format_names(report['ExcludedMembers'])}"
        )
        raise Mistake("reports-list", f"`report` leads to {seen}.", f"The list of members [{REPORT_READER}].")
    if website["ExcludedMembers"] != [REPORT_READER]:
        seen = format_names(website["StaticMembers"]) if website["StaticMembers"] else "every reader"
        raise Mistake(
            "websites-list", f"`website` leads to {seen}.", f"The list of exceptions [{REPORT_READER}]."
        )
    if NEW_READER not in region.instances(CLUSTER):
        raise Mistake("no-new-reader", f"There's no instance `{NEW_READER}`.", f"The reader `{NEW_READER}`.")
    report_counts, website_counts = (
        _count_recent_connections(region, item["Endpoint"], since) for item in (report, website)
    )
    seen = f"The report reached {format_counts(report_counts)}; the website reached {format_counts(website_counts)}."
    if not report_counts or not website_counts[NEW_READER]:
        raise Mistake(
            "not-visited",
            seen,
            f"Visits to both, and {NEW_READER} among the instances that answer.",
            "To visit, run `visit(host_of('report'))` and `visit(host_of('website'))`, once the new reader is "
            "available.",
        )
    if set(report_counts) & set(website_counts):
        raise Mistake("shared", seen, "No instance serves both.")
    return Passed(seen)


def _count_recent_connections(region: RegionView, host: str, since: datetime) -> Counter[str]:
    """Count the connections of the latest visit to `host` by instance, ignoring those before `since`."""
    instances = [connection.instance for connection in region.connections(host) if connection.at >= since]
    return Counter(instances[-CONNECTIONS_PER_VISIT:])
