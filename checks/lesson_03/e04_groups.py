from collections import Counter
from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_counts, format_names, require_cluster
from .common import CLUSTER, NEW_READER, REPORT_READER, require_custom_endpoint

CONNECTIONS_PER_SAMPLE = 12
_ADD_READER = 'tickets.add_instance("tickets-4", "us-west-2a")\n'
_SAMPLE_BOTH = 'sample_endpoint("report", "website")\n'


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
    "Separate the report from the website",
    hints=[
        "Two calls to `create_db_cluster_endpoint`, with different names and lists, and one to `tickets.add_instance`.",
        "The report takes `StaticMembers`, the website `ExcludedMembers`. Both lists contain tickets-3.",
        "Almost the whole answer:\n"
        "rds.create_db_cluster_endpoint(\n"
        '    DBClusterIdentifier="tickets", DBClusterEndpointIdentifier="report",\n'
        '    EndpointType="READER", StaticMembers=[...])\n'
        "... the same for website, with ExcludedMembers\n"
        'tickets.add_instance("tickets-4", "us-west-2a")',
    ],
    wrong={
        "skipped-reader": Wrong(
            _CREATE_REPORT + _CREATE_WEBSITE,
            "The endpoints are correct. Step 3 adds tickets-4, with `tickets.add_instance`. If your cell ended with "
            "an error, read the message.",
        ),
        "websites-list": Wrong(
            _CREATE_REPORT + _create_endpoint_code("website", 'StaticMembers=["tickets-1"]') + _ADD_READER,
            "The website needs an exclusion list, so that it gets new readers. Create it with only tickets-3 in "
            "`ExcludedMembers`.",
        ),
        "reports-list": Wrong(
            _create_endpoint_code("report", 'ExcludedMembers=["tickets-1"]') + _CREATE_WEBSITE + _ADD_READER,
            "The report needs a static list, so that it doesn't get new readers. Create it with only tickets-3 in "
            "`StaticMembers`.",
        ),
        "shared": Wrong(
            _CREATE_REPORT
            + _create_endpoint_code("website", 'ExcludedMembers=["tickets-1"]')
            + _ADD_READER
            + _SAMPLE_BOTH
            + 'rds.modify_db_cluster_endpoint(DBClusterEndpointIdentifier="website", ExcludedMembers=["tickets-3"])\n',
            "The lists are right now, but they were different during the last test. Keep the test with "
            "`sample_endpoint` at the end of the cell.",
        ),
        "other-type": Wrong(
            _create_endpoint_code("report", 'StaticMembers=["tickets-3"]', "ANY")
            + _CREATE_WEBSITE
            + _ADD_READER,
            "An endpoint with the type ANY keeps a member that becomes the writer, and then the report would slow "
            'down sales. Use `EndpointType="READER"` for both.',
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "An exclusion list includes readers that are added later; a static list doesn't [3.15].",
        tempting="**a**. A new reader is a reader, so it should be in every endpoint.",
        ask="Which of the two lists would you rather maintain for three years?",
    ),
)
def check_custom_endpoints(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that both custom endpoints have the right type and members, and that both were sampled.

    The new reader must exist, and the website must have reached it.
    """
    cluster = require_cluster(region, CLUSTER)
    since = cluster["ClusterCreateTime"]
    report = require_custom_endpoint(region, "report")
    website = require_custom_endpoint(region, "website")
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
        raise Mistake("reports-list", f"`report` points to {seen}.", f"The static list [{REPORT_READER}].")
    if website["ExcludedMembers"] != [REPORT_READER]:
        seen = (
            format_names(website["StaticMembers"])
            if website["StaticMembers"]
            else f"all readers (excluded: {format_names(website['ExcludedMembers'])})"
        )
        raise Mistake(
            "websites-list", f"`website` points to {seen}.", f"The exclusion list [{REPORT_READER}]."
        )
    if NEW_READER not in region.instances(CLUSTER):
        raise Mistake("skipped-reader", f"There's no instance `{NEW_READER}`.", f"The reader `{NEW_READER}`.")
    report_counts, website_counts = (
        _count_recent_connections(region, item["Endpoint"], since) for item in (report, website)
    )
    seen = (
        f"The lab counted the report's connections ({format_counts(report_counts)}) and the website's "
        f"({format_counts(website_counts)})."
    )
    if not report_counts or not website_counts[NEW_READER]:
        raise Mistake(
            "not-sampled",
            seen,
            f"Connections to both, including one that reaches {NEW_READER}.",
            "Run `sample_endpoint('report')` and `sample_endpoint('website')` once the new reader is "
            "available.",
        )
    if set(report_counts) & set(website_counts):
        raise Mistake("shared", seen, "No instance serves both.")
    return Passed(seen)


def _count_recent_connections(region: RegionView, host: str, since: datetime) -> Counter[str]:
    """Count the connections of the latest sample of `host` by instance, ignoring those before `since`."""
    instances = [connection.instance for connection in region.connections(host) if connection.at >= since]
    return Counter(instances[-CONNECTIONS_PER_SAMPLE:])
