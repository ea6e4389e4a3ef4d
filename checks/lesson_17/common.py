"""Shared by the checks of lesson 17: queries on the auction house's cluster, and runs of its report."""

from dataclasses import dataclass

from aurora_lab.course.exercises import Mistake
from aurora_lab.course.region_view import Document, RegionView, Row

from ..common import query_instance, require_available_writer, require_cluster

GIVEN_NAMES = ["cluster hammer", "instance hammer-[1-9]", "endpoint visitors", "parameter group hammer-[1-9]"]
CLUSTER = "hammer"
DATABASE = "house"
REPORT_READER = "hammer-3"
"""The reader that hosts both the report and the programs that keep transactions open."""
CELL_SECONDS = 60  # a `page` without a timeout waits for 14 seconds


@dataclass(frozen=True, slots=True)
class Report:
    """A run of the report, and the visitors who came during it."""

    outcome: str
    host: str
    visitors: int
    on_report_reader: int
    """The number of visitors that the report's instance served."""
    on_writer: int
    answered: int
    """The number of visitors who got a page without an error."""

    @property
    def is_finished(self) -> bool:
        return self.outcome == "finished"


def require_auction_cluster(region: RegionView) -> Document:
    return require_cluster(region, CLUSTER)


def query_writer(region: RegionView, query: str, *parameters: object) -> list[Row]:
    """Run a query in the auction house's database. Raise Mistake if the writer isn't available."""
    return query_instance(
        region,
        require_available_writer(region, require_auction_cluster(region)),
        DATABASE,
        query,
        *parameters,
    )


def latest_report(region: RegionView) -> Report:
    """Return the latest run of the report. Raise Mistake `no-report` or `no-answers`."""
    rows = query_writer(
        region,
        "select ended, host, count(*), count(*) filter (where by = %s), count(*) filter (where by = %s), "
        "count(*) filter (where by = any(%s)) from reports join visits on report = reports.id "
        "where reports.id = (select max(id) from reports) group by 1, 2",
        REPORT_READER,
        require_available_writer(region, require_auction_cluster(region)),
        list(region.instances(CLUSTER)),
    )
    if not rows:
        raise Mistake(
            "no-report",
            "The report hasn't run yet.",
            "`auction.run_report_during_ddl(VISITORS)`, in your answer cell.",
            "Run your answer cell. If it ends with an error, fix that first.",
        )
    outcome, host, *counts = rows[0]
    report = Report(str(outcome), str(host), *map(int, counts))
    if not report.answered:
        raise Mistake(
            "no-answers",
            f"None of the {report.visitors} visitors got a page from {report.host[:100]!r}.",
            "A host name that resolves to a reader.",
            (
                'The legend of the plot shows their error. Is `VISITORS` the `"Endpoint"` of your custom endpoint, '
                "and does that endpoint still include a reader?"
            ),
        )
    return report


def require_no_blocked_visitors(report: Report) -> None:
    """Raise Mistake `waited` if a visitor was routed to the report's instance."""
    if report.on_report_reader:
        raise Mistake(
            "waited",
            f"{report.on_report_reader} of {report.visitors} visitors were routed to `{REPORT_READER}`.",
            f"None are routed to `{REPORT_READER}`.",
        )
