"""Computes the bill for a cluster of the running region, from the usage that the region has metered."""

from dataclasses import dataclass, replace
from datetime import datetime
from fractions import Fraction

from aurora_lab.common.home import Home
from aurora_lab.course.display.cards import MimeBundle
from aurora_lab.course.views.bill_picture import bill_mime_bundle
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.boto_client import create_region_client
from aurora_lab.emulator.client.metering import (
    CloudWatchMetrics,
    MeteredUsage,
    measure_cluster_usage,
)
from aurora_lab.models.billing import Bill, bill
from aurora_lab.models.break_even import BreakEven, compute_break_even
from aurora_lab.models.money import format_money, format_price
from aurora_lab.models.price_book import PriceBook


@dataclass(frozen=True, slots=True)
class ClusterBill:
    """A cluster's usage and its price."""

    metered: MeteredUsage
    bill: Bill
    break_even: BreakEven

    def __repr__(self) -> str:
        lines = [
            f"{self.bill.title}, {float(self.bill.hours):.4g} lab hours: {format_money(self.bill.total)}"
        ]
        lines += [
            f"  {format_money(cost)}  {line.what}: {float(line.quantity):.4g} {line.price.unit}"
            f" at {format_price(line.price.price)} [{line.price.fact}]"
            for line, cost in self.bill.rounded_lines
        ]
        lines += [f"  not measured: {missing}" for missing in self.bill.not_measured]
        lines.append(f"  {self.bill.not_included_note}")
        return "\n".join([*lines, *(f"  {assumption}" for assumption in self.metered.assumptions)])

    def _repr_mimebundle_(self, **_: object) -> MimeBundle:
        return bill_mime_bundle([self.bill], repr(self))


def compute_cluster_bill(
    home: Home,
    cluster: str,
    book: PriceBook,
    *,
    since: datetime | None = None,
    last_hours: Fraction | None = None,
) -> ClusterBill:
    """Price a cluster's usage at `book`'s prices, even if the cluster was deleted.

    `since` is a time on the real clock, and `last_hours` is in lab hours.
    Raises RegionError, UnknownClusterError, PriceBookError.
    """
    ledger = client.call_lab_api(home, "ledger")
    info = home.info()
    assert info is not None, "the region has just responded"
    metrics = CloudWatchMetrics(create_region_client(info, "cloudwatch"))
    metered = measure_cluster_usage(
        ledger,
        metrics,
        cluster,
        since=since,
        last_hours=last_hours,
        bytes_now=_current_volume_bytes(home, cluster),
    )
    arguments = (book, metered.usage, metered.start, metered.end)
    result = bill(*arguments)
    # The ledger doesn't say whether the cluster was in a global database.
    result = replace(result, designs=result.designs | {"global"})
    return ClusterBill(metered, result, compute_break_even(*arguments))


def _current_volume_bytes(home: Home, cluster: str) -> int | None:
    for item in client.call_lab_api(home, "live")["clusters"]:
        if item["id"] == cluster.lower() and (volume := item.get("volume")):
            # 0 means that it hasn't been counted yet.
            return int(volume["bytes_used"]) or None
    return None
