"""Bills as SVG: the costs of each design by section, and where Standard and I/O-Optimized cross. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from fractions import Fraction
from html import escape
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Final

from aurora_lab.course.views.picture import DIM, GROUND, INK, THEME, image, text
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.metering import (
    CloudWatchMetrics,
    MeteredUsage,
    MetricSource,
    measure_cluster_usage,
)
from aurora_lab.emulator.controlplane.home import DUMMY_KEY, DUMMY_SECRET, Home
from aurora_lab.models.billing import SECTIONS, Bill, BreakEven, bill, break_even, shown
from aurora_lab.models.price_book import PriceBook

WIDTH = 760
LEFT, RIGHT = 130, 110
BAR, GAP = 26, 14
LETTER = 7
"""The approximate width of a letter in the legend."""
CHART_HEIGHT = 220
BEYOND = Fraction(9, 5)
"""The end of the chart, as a multiple of the crossing."""
COLOURS: Final[Mapping[str, str]] = MappingProxyType(
    dict(
        zip(
            SECTIONS,
            ("#4a84d8", "#2f9e77", "#d4682a", "#9a72d8", "#d64560", "#b8892b", "#8a919c"),
            strict=True,
        )
    )
)
STANDARD, OPTIMIZED = "#d4682a", "#4a84d8"


def bill_svg(bills: Sequence[Bill], compared: BreakEven | None = None) -> str:
    """One bar for each bill, on one scale; below, both storage types over the I/Os, if they were compared."""
    parts, top = [*_bars(bills)], 44.0 + len(bills) * (BAR + GAP) + 34
    if compared is not None and compared.io_spend:
        parts.append(f"<g transform='translate(0 {top:g})'>{''.join(_crossing(compared))}</g>")
        top += CHART_HEIGHT + 90
    title = escape(", ".join(each.title for each in bills))
    return (
        f"<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {WIDTH} {top:g}' width='{WIDTH}' height='{top:g}' "
        f"role='img' style=\"max-width:100%;height:auto;{THEME}\" "
        f"font-family='system-ui, sans-serif'><title>Bill of {title}</title>"
        f"<rect width='{WIDTH}' height='{top:g}' rx='8' fill='{GROUND}'/>"
        f"{''.join(parts)}</svg>\n"
    )


def bill_image(bills: Sequence[Bill], compared: BreakEven | None = None) -> str:
    """The bills as HTML for a notebook. The amounts must also be in the text beside it."""
    titles = ", ".join(each.title for each in bills)
    return image(bill_svg(bills, compared), WIDTH, f"bill of {titles}")


def _bars(bills: Sequence[Bill]) -> Iterator[str]:
    hours = float(bills[0].hours)
    yield text(LEFT, 26, f"Dollars in {hours:,.4g} h, by what they are for", 14, INK, bold=True)
    most = max((each.total for each in bills), default=Fraction(0)) or Fraction(1)
    room = WIDTH - LEFT - RIGHT
    top = 44.0
    for each in bills:
        yield text(LEFT - 10, top + BAR * 0.7, _short(each.title), 13, INK, anchor="end")
        x = float(LEFT)
        for name, cost in each.sections().items():
            width = float(cost / most) * room
            yield (
                f"<rect x='{x:.1f}' y='{top:g}' width='{width:.1f}' height='{BAR}' fill='{COLOURS[name]}' "
                f"stroke='{GROUND}'><title>{escape(name)} {_money(cost)}</title></rect>"
            )
            if width > LETTER * len(name) + 12:  # for people who can't see the colors
                yield text(x + width / 2, top + BAR * 0.66, name, 12, "#fff", anchor="middle")
            x += width
        yield text(x + 8, top + BAR * 0.7, _money(each.total), 13, INK)
        top += BAR + GAP
    x = float(LEFT)
    for name in [name for name in SECTIONS if any(each.section(name) for each in bills)]:
        yield f"<rect x='{x:g}' y='{top + 2:g}' width='11' height='11' fill='{COLOURS[name]}'/>"
        yield text(x + 16, top + 12, name, 12, DIM)
        x += 34 + LETTER * len(name)


def _crossing(compared: BreakEven) -> Iterator[str]:
    """Standard's cost rises with the I/Os, I/O-Optimized's doesn't; a point marks where they are equal."""
    level, spent = compared.io_optimized.total, compared.spent
    fixed = compared.standard.total - spent
    widest = max(compared.io_spend * BEYOND, spent * Fraction(11, 10))
    highest = max(fixed + widest, level) * Fraction(21, 20)
    room, base = WIDTH - LEFT - RIGHT, CHART_HEIGHT + 30.0

    def at(spend: Fraction, cost: Fraction) -> tuple[float, float]:
        return LEFT + float(spend / widest) * room, base - float(cost / highest) * CHART_HEIGHT

    yield text(LEFT, 14, "Standard or I/O-Optimized, over the I/Os", 14, INK, bold=True)
    yield f"<path d='M{LEFT} {base - CHART_HEIGHT:g} V{base:g} H{WIDTH - RIGHT}' fill='none' stroke='{DIM}'/>"
    # Moves overlapping labels apart.
    apart = max(0.0, 15 - float((level - fixed) / highest) * CHART_HEIGHT)
    lines = ((STANDARD, "Standard", fixed, fixed + widest), (OPTIMIZED, "I/O-Optimized", level, level))
    for colour, name, first, last in lines:
        (x1, y1), (x2, y2) = at(Fraction(0), first), at(widest, last)
        dashes = " stroke-dasharray='7 4'" if name != "Standard" else ""
        yield (
            f"<line x1='{x1:.1f}' y1='{y1:.1f}' x2='{x2:.1f}' y2='{y2:.1f}' stroke='{colour}' stroke-width='2.5'"
            f"{dashes}/>"
        )
        yield text(x2 + 6, y2 + 4, name, 12, colour)
        yield text(LEFT - 10, y1 + 4 + apart * (name == "Standard"), _money(first), 12, DIM, anchor="end")
    x, y = at(compared.io_spend, level)
    yield f"<circle cx='{x:.1f}' cy='{y:.1f}' r='5' fill='{INK}'/>"
    yield f"<line x1='{x:.1f}' y1='{y:.1f}' x2='{x:.1f}' y2='{base:g}' stroke='{DIM}' stroke-dasharray='2 3'/>"
    yield text(x, base + 18, f"the same at {ios(compared.ios)} I/Os", 12, INK, anchor="middle")
    if spent:
        x, y = at(spent, fixed + spent)
        yield f"<circle cx='{x:.1f}' cy='{y:.1f}' r='5' fill='{STANDARD}' stroke='{INK}'/>"
        yield text(x, base + 36, f"yours: {ios(spent / compared.io_price)}", 12, STANDARD, anchor="middle")


def ios(count: Fraction) -> str:
    """A rounded number of I/Os: `2.36 billion`."""
    for size, word in ((10**12, "trillion"), (10**9, "billion"), (10**6, "million")):
        if count >= size:
            return f"{float(count / size):.3g} {word}"
    return f"{float(count):,.0f}"


def _money(amount: Fraction) -> str:
    return shown(amount, fine=0 < amount < 1)


def _short(title: str) -> str:
    return title if len(title) <= 17 else title[:16] + "…"


# The bill of a cluster of the running region, as far as the region has measured its usage.

if TYPE_CHECKING:
    from aurora_lab.emulator.controlplane.home import RegionInfo


@dataclass(frozen=True, slots=True)
class ClusterBill:
    """A cluster's usage and its price."""

    metered: MeteredUsage
    bill: Bill
    break_even: BreakEven

    def __repr__(self) -> str:
        fine = self.bill.total < 1
        lines = [f"{self.bill.title}, {float(self.bill.hours):.4g} lab hours: {shown(self.bill.total, fine)}"]
        lines += [
            f"  {shown(line.cost, fine)}  {line.what}: {float(line.quantity):.4g} {line.price.unit}"
            f" at ${line.price.price:f} [{line.price.fact}]"
            for line in self.bill.lines
        ]
        lines += [f"  not measured: {missing}" for missing in self.bill.not_measured]
        return "\n".join([*lines, *(f"  {sentence}" for sentence in self.metered.assumptions)])

    def _repr_mimebundle_(self, **_: object) -> dict[str, str]:
        drawn = bill_image([self.bill], self.break_even)
        # JupyterLab would take text between two dollar signs for a formula.
        lines = f'<pre class="mathjax_ignore">{escape(repr(self))}</pre>'
        return {"text/plain": repr(self), "text/html": drawn + lines}


def cluster_bill(
    home: Home,
    cluster: str,
    book: PriceBook,
    *,
    metrics: MetricSource | None = None,
    since: datetime | None = None,
    last_hours: Fraction | None = None,
) -> ClusterBill:
    """Price a cluster's usage, even if it is deleted, at `book`'s prices.

    `since`: a moment of the real clock; `last_hours`: lab hours. `metrics`: by default the region's.
    Raises RegionError, UnknownClusterError, PriceBookError.
    """
    ledger = client.call_lab_api(home, "ledger")
    if metrics is None:
        info = home.info()
        assert info is not None, "it has just answered"
        metrics = CloudWatchMetrics(_cloudwatch(info))
    metered = measure_cluster_usage(
        ledger, metrics, cluster, since=since, last_hours=last_hours, bytes_now=_bytes_now(home, cluster)
    )
    parts = (book, metered.usage, metered.start, metered.end)
    return ClusterBill(metered, bill(*parts), break_even(*parts))


def _bytes_now(home: Home, cluster: str) -> int | None:
    for item in client.call_lab_api(home, "live")["clusters"]:
        if item["id"] == cluster.lower() and (volume := item.get("volume")):
            # 0 means that it hasn't been counted yet.
            return int(volume["bytes_used"]) or None
    return None


def _cloudwatch(info: RegionInfo) -> Any:
    import botocore.session  # noqa: PLC0415 - it takes its time
    from botocore.config import Config  # noqa: PLC0415

    return botocore.session.Session().create_client(
        "cloudwatch",
        region_name=info.region,
        endpoint_url=info.url,
        aws_access_key_id=DUMMY_KEY,
        aws_secret_access_key=DUMMY_SECRET,
        config=Config(proxies={}),
    )
