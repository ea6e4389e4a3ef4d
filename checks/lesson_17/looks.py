from dataclasses import dataclass

from aurora_lab.course.exercises import Mistake
from aurora_lab.course.region_view import Document, RegionView, Row

from ..looks import cluster_of, rows_of, running_writer

CLUSTER, DATABASE = "hammer", "house"
LAST = "hammer-3"
"""The reader with the report, and with the programs that keep transactions open."""
CELL_SECONDS = 60  # a `page` that never gives up waits for 14 seconds


@dataclass(frozen=True, slots=True)
class Report:
    """The newest report, and the visitors who came meanwhile."""

    ended: str
    host: str
    visitors: int
    led_to_it: int
    """How many of them wanted something from the same instance."""
    by_writer: int
    answered: int
    """How many got a page, and no error."""

    @property
    def finished(self) -> bool:
        return self.ended == "finished"


def the_cluster(region: RegionView) -> Document:
    return cluster_of(region, CLUSTER)


def ask(region: RegionView, query: str, *values: object) -> list[Row]:
    """Rows of the house's tables, as the writer has them. Raises Mistake."""
    return rows_of(region, running_writer(region, the_cluster(region)), DATABASE, query, *values)


def the_report(region: RegionView) -> Report:
    """The newest one. Raises Mistake `no-report`."""
    found = ask(
        region,
        "select ended, host, count(*), count(*) filter (where by = %s), count(*) filter (where by = %s), "
        "count(*) filter (where by = any(%s)) from reports join visits on report = reports.id "
        "where reports.id = (select max(id) from reports) group by 1, 2",
        LAST,
        running_writer(region, the_cluster(region)),
        list(region.instances(CLUSTER)),
    )
    if not found:
        raise Mistake(
            "no-report",
            "There has been no report yet.",
            "`hammer.report(VISITORS)`, in your answer cell.",
            "Run your answer cell. If it ends with an error, fix that first.",
        )
    ended, host, *counts = found[0]
    report = Report(str(ended), str(host), *map(int, counts))
    if not report.answered:
        raise Mistake(
            "no-answers",
            f"None of the {report.visitors} visitors got a page from {report.host[:100]!r}.",
            "A host name that leads to a reader.",
            'The legend of the plot has their error. Is `VISITORS` the `"Endpoint"` of your custom endpoint, and does '
            "that leave a reader to lead to?",
        )
    return report


def nobody_waited(report: Report) -> None:
    """Raises Mistake `waited`."""
    if report.led_to_it:
        raise Mistake(
            "waited",
            f"{report.led_to_it} of {report.visitors} visitors were led to `{LAST}`, by {report.host}.",
            f"None are led to `{LAST}`.",
        )
