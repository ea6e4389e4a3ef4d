from collections.abc import Iterable

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import Document, RegionView

from ..common import count_connections, format_names, require_cluster, require_writer
from .common import CLUSTER, REPORT_READER, last_failover_time, require_custom_endpoint

_RUN_REPORT = '!psql -h "$REPORT" -c "select count(*) from sold"\n'


def _modify_endpoint_code(name: str, arguments: str) -> str:
    return f'rds.modify_db_cluster_endpoint(DBClusterEndpointIdentifier="{name}", {arguments})\n'


_RESET_ENDPOINTS = _modify_endpoint_code(
    "report", 'EndpointType="READER", StaticMembers=["tickets-3"]'
) + _modify_endpoint_code("website", 'ExcludedMembers=["tickets-3"]')


@exercise(
    "03.5",
    "Repair the report",
    hints=[
        "tickets-2 is now a reader. Two members of a group are never promoted at the same time.",
        "Give the report a second member, and put the same two on the website's list of exceptions.",
        "Nearly all of it:\n"
        "rds.modify_db_cluster_endpoint(\n"
        '    DBClusterEndpointIdentifier="report", StaticMembers=["tickets-2", ...])\n'
        'rds.modify_db_cluster_endpoint(DBClusterEndpointIdentifier="website", ...)',
    ],
    wrong={
        "on-the-writer": Wrong(
            _modify_endpoint_code("report", 'EndpointType="ANY"')
            + "time.sleep(lab.dns_ttl())\n"
            + _RUN_REPORT,
            "It runs, but on the writer, where all the tickets are sold. That's exactly where it shouldn't be. "
            "Change the type back to READER, and give it a reader.",
            _RESET_ENDPOINTS,
        ),
        "one-member": Wrong(
            _modify_endpoint_code("report", 'StaticMembers=["tickets-2"]')
            + _modify_endpoint_code("website", 'ExcludedMembers=["tickets-2", "tickets-3"]')
            + _RUN_REPORT,
            "That works until that member is promoted. Then the report is stuck again, just like tonight. Give its "
            "group a second member.",
            _RESET_ENDPOINTS,
        ),
        "shared-with-the-website": Wrong(
            _modify_endpoint_code("report", 'StaticMembers=["tickets-2", "tickets-3"]') + _RUN_REPORT,
            "The report has its two instances, but the website uses one of them as well. Put both on the website's "
            "list of exceptions.",
            _RESET_ENDPOINTS,
        ),
        "report-gets-more": Wrong(
            _modify_endpoint_code("report", 'ExcludedMembers=["tickets-1", "tickets-4"]')
            + _modify_endpoint_code("website", 'ExcludedMembers=["tickets-2", "tickets-3"]')
            + _RUN_REPORT,
            "The groups are separate today. But both lists let in every reader you add, so next year they'd share "
            "one. Give the report a list of members.",
            _RESET_ENDPOINTS,
        ),
        "website-gets-no-more": Wrong(
            _modify_endpoint_code("report", 'StaticMembers=["tickets-2", "tickets-3"]')
            + _modify_endpoint_code("website", 'StaticMembers=["tickets-1", "tickets-4"]')
            + _RUN_REPORT,
            "The groups are separate. But the website has lost its list of exceptions, and with it every reader you "
            "add from now on. Put the report's members on that list.",
            _RESET_ENDPOINTS,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "An endpoint with the type READER drops a member that becomes the writer [3.15].",
        tempting="**a**. The name of the machine hasn't changed, so why should the endpoint?",
        ask="What's worse on a busy evening: a report that fails, or a report that slows down every sale?",
    ),
)
def check_report_after_promotion(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the report ran on a reader, and has two or more instances that the website doesn't use."""
    writer = require_writer(require_cluster(region, CLUSTER))
    since = last_failover_time(region, REPORT_READER)
    if since is None or writer != REPORT_READER:
        raise Mistake(
            "not-promoted",
            f"The writer is {writer}.",
            f"{REPORT_READER}, after it was promoted.",
            "Run the cell above first.",
        )
    report, website = require_custom_endpoint(region, "report"), require_custom_endpoint(region, "website")
    instances = set(region.instances(CLUSTER))
    report_targets, website_targets = (
        _resolve_custom_endpoint(report, writer, instances),
        _resolve_custom_endpoint(website, writer, instances),
    )
    if writer in report_targets or report["CustomEndpointType"] != "READER":
        raise Mistake(
            "on-the-writer",
            f"`report` has the type {report['CustomEndpointType']}, and leads to {format_names(report_targets)}.",
            "It leads only to readers.",
        )
    if not report_targets:
        raise Mistake("nobody-there", "There's no reader behind `report`.", "A reader behind `report`.")
    report_members = set(report["StaticMembers"]) & instances or instances - set(report["ExcludedMembers"])
    if len(report_members) < 2:
        raise Mistake(
            "one-member",
            f"The report's group is {format_names(report_members)}.",
            "A group that survives one promotion.",
        )
    website_members = _resolve_custom_endpoint(website, "", instances)
    if report_targets & website_targets or report_members & website_members:
        raise Mistake(
            "shared-with-the-website",
            f"The report's group: {format_names(report_members)}. The website's group: "
            f"{format_names(website_members)}.",
            "Groups with no instance in common.",
        )
    if not report["StaticMembers"]:
        raise Mistake(
            "report-gets-more",
            f"The report gets every reader except {format_names(report['ExcludedMembers'])}.",
            "A list of members for `report`.",
        )
    if website["StaticMembers"]:
        raise Mistake(
            "website-gets-no-more",
            f"The website has the members {format_names(website['StaticMembers'])}.",
            "A list of exceptions for `website`.",
        )
    if not website_targets:
        raise Mistake(
            "no-website",
            "There's no reader behind `website`.",
            "A reader for the website, too.",
            "The report has taken all the readers. Leave some for the website.",
        )
    report_connections = count_connections(region, report["Endpoint"], since)
    if not report_connections:
        raise Mistake(
            "did-not-run",
            f"`report` leads to {format_names(report_targets)}, but nobody has connected since {REPORT_READER} "
            "was promoted.",
            "A report that runs again.",
            "Run the line below your answer: it queries through `$REPORT`.",
        )
    return Passed(
        f"The report ran on {format_names(report_connections)}; its group is {format_names(report_members)}. "
        f"The website has {format_names(website_targets)}."
    )


def _resolve_custom_endpoint(endpoint: Document, writer: str, instances: Iterable[str]) -> set[str]:
    """Return the instances that a custom endpoint resolves to, given its type and member lists (FACTS 3.15)."""
    members = (
        set(endpoint["StaticMembers"]) & set(instances)
        if endpoint["StaticMembers"]
        else set(instances) - set(endpoint["ExcludedMembers"])
    )
    if endpoint["CustomEndpointType"] == "READER":
        return members - {writer}
    return members & {writer} if endpoint["CustomEndpointType"] == "WRITER" else members
