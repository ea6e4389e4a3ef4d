"""Renders bills as SVG: each design's costs by section, and the break-even point of Standard and I/O-Optimized."""

from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from typing import Final

from aurora_lab.common.html_text import markup
from aurora_lab.course.display.cards import MimeBundle
from aurora_lab.course.views.drawing import (
    BACKGROUND_COLOR,
    DIM_TEXT_COLOR,
    TEXT_COLOR,
    THEME_CSS,
    html_image,
    svg_text,
)
from aurora_lab.models.billing import HOURS_PER_MONTH, SECTIONS, Bill
from aurora_lab.models.break_even import BreakEven
from aurora_lab.models.money import format_money

WIDTH = 760
LEFT_MARGIN = 130
RIGHT_MARGIN = 110
BAR_HEIGHT = 26
BAR_GAP = 14
CHAR_WIDTH = 7
"""The approximate width of a letter in the legend."""
CHART_HEIGHT = 220
X_AXIS_FACTOR = Fraction(9, 5)
"""The end of the x axis, as a multiple of the break-even point."""
SECTION_COLORS: Final[Mapping[str, str]] = frozendict(
    zip(SECTIONS, ("#4a84d8", "#2f9e77", "#d4682a", "#9a72d8", "#d64560", "#b8892b", "#8a919c"), strict=True)
)
"""In a bill's pictures, a color always means a section. The storage types are solid and dashed lines instead."""


def bill_svg(bills: Sequence[Bill], comparison: BreakEven | None = None) -> str:
    """Draw a bar for each bill on a common scale. With `comparison`, add a chart of both storage types' costs."""
    parts = [*_draw_bars(bills)]
    top = 44.0 + len(bills) * (BAR_HEIGHT + BAR_GAP) + 34
    if comparison is not None and comparison.io_spend:
        parts.append(f"<g transform='translate(0 {top:g})'>{''.join(_draw_break_even_chart(comparison))}</g>")
        top += CHART_HEIGHT + 90
    title = ", ".join(item.title for item in bills)
    return markup(
        t"<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {WIDTH} {top:g}' width='{WIDTH}' height='{top:g}' "
        t"role='img' style=\"max-width:100%;height:auto;{THEME_CSS}\" "
        t"font-family='system-ui, sans-serif'><title>Bill of {title}</title>"
        t"<rect width='{WIDTH}' height='{top:g}' rx='8' fill='{BACKGROUND_COLOR}'/>"
        t"{''.join(parts):safe}</svg>\n"
    )


def bill_image(bills: Sequence[Bill]) -> str:
    """Return the bills as an HTML image for a notebook. The accompanying text must also give the amounts."""
    titles = ", ".join(item.title for item in bills)
    return html_image(bill_svg(bills), WIDTH, f"bill of {titles}")


def bill_mime_bundle(bills: Sequence[Bill], text: str) -> MimeBundle:
    """Return a notebook's output: a bar for each bill, above a text with the amounts."""
    # JupyterLab would take text between two dollar signs for a formula.
    html = markup(t'{bill_image(bills):safe}<pre class="mathjax_ignore">{text}</pre>')
    return {"text/plain": text, "text/html": html}


def _draw_bars(bills: Sequence[Bill]) -> Iterator[str]:
    hours = bills[0].hours
    period = "one month" if hours == HOURS_PER_MONTH else _format_hours(hours)
    yield svg_text(LEFT_MARGIN, 26, f"The bill for {period}", 14, bold=True)
    max_total = max((item.total for item in bills), default=Fraction(0)) or Fraction(1)
    plot_width = WIDTH - LEFT_MARGIN - RIGHT_MARGIN
    top = 44.0
    for item in bills:
        yield svg_text(
            LEFT_MARGIN - 10,
            top + BAR_HEIGHT * 0.7,
            _truncate_title(item.title),
            13,
            anchor="end",
        )
        x = float(LEFT_MARGIN)
        for name, cost in item.section_totals().items():
            width = float(cost / max_total) * plot_width
            yield (
                markup(
                    t"<rect x='{x:.1f}' y='{top:g}' width='{width:.1f}' height='{BAR_HEIGHT}' "
                    t"fill='{SECTION_COLORS[name]}' "
                    t"stroke='{BACKGROUND_COLOR}'><title>{name} {format_money(cost)}</title></rect>"
                )
            )
            # Label the segment, for people who can't tell the colors apart.
            if width > CHAR_WIDTH * len(name) + 12:
                yield svg_text(x + width / 2, top + BAR_HEIGHT * 0.66, name, 12, "#fff", anchor="middle")
            x += width
        yield svg_text(x + 8, top + BAR_HEIGHT * 0.7, format_money(item.total), 13)
        top += BAR_HEIGHT + BAR_GAP
    x = float(LEFT_MARGIN)
    for name in [name for name in SECTIONS if any(item.section(name) for item in bills)]:
        yield f"<rect x='{x:g}' y='{top + 2:g}' width='11' height='11' fill='{SECTION_COLORS[name]}'/>"
        yield svg_text(x + 16, top + 12, name, 12, DIM_TEXT_COLOR)
        x += 34 + CHAR_WIDTH * len(name)


def _draw_break_even_chart(comparison: BreakEven) -> Iterator[str]:
    """Draw the cost lines of Standard and I/O-Optimized, and their intersection.

    Standard's cost rises with the number of I/Os, while I/O-Optimized's is constant.
    """
    optimized_cost = comparison.io_optimized.total
    spent = comparison.standard_io_cost
    fixed = comparison.standard.total - spent
    max_spend = max(comparison.io_spend * X_AXIS_FACTOR, spent * Fraction(11, 10))
    max_cost = max(fixed + max_spend, optimized_cost) * Fraction(21, 20)
    plot_width = WIDTH - LEFT_MARGIN - RIGHT_MARGIN
    axis_y = CHART_HEIGHT + 30.0

    def to_point(spend: Fraction, cost: Fraction) -> tuple[float, float]:
        return LEFT_MARGIN + float(spend / max_spend) * plot_width, axis_y - float(
            cost / max_cost
        ) * CHART_HEIGHT

    yield svg_text(LEFT_MARGIN, 14, "Standard or I/O-Optimized: cost by number of I/Os", 14, bold=True)
    yield (
        f"<path d='M{LEFT_MARGIN} {axis_y - CHART_HEIGHT:g} V{axis_y:g} H{WIDTH - RIGHT_MARGIN}' "
        f"fill='none' stroke='{DIM_TEXT_COLOR}'/>"
    )
    # Move overlapping labels apart.
    label_offset = max(0.0, 15 - float((optimized_cost - fixed) / max_cost) * CHART_HEIGHT)
    lines = (
        ("Standard", fixed, fixed + max_spend, "", label_offset),
        ("I/O-Optimized", optimized_cost, optimized_cost, " stroke-dasharray='7 4'", 0.0),
    )
    for name, first, last, dashes, offset in lines:
        (x1, y1) = to_point(Fraction(0), first)
        (x2, y2) = to_point(max_spend, last)
        yield (
            f"<line x1='{x1:.1f}' y1='{y1:.1f}' x2='{x2:.1f}' y2='{y2:.1f}' stroke='{TEXT_COLOR}' stroke-width='2.5'"
            f"{dashes}/>"
        )
        yield svg_text(x2 + 6, y2 + 4, name, 12)
        yield svg_text(
            LEFT_MARGIN - 10,
            y1 + 4 + offset,
            format_money(first),
            12,
            DIM_TEXT_COLOR,
            anchor="end",
        )
    x, y = to_point(comparison.io_spend, optimized_cost)
    yield f"<circle cx='{x:.1f}' cy='{y:.1f}' r='5' fill='{TEXT_COLOR}'/>"
    yield (
        f"<line x1='{x:.1f}' y1='{y:.1f}' x2='{x:.1f}' y2='{axis_y:g}' "
        f"stroke='{DIM_TEXT_COLOR}' stroke-dasharray='2 3'/>"
    )
    yield svg_text(
        x,
        axis_y + 18,
        f"same cost at {format_io_count(comparison.ios)} I/Os",
        12,
        anchor="middle",
    )
    if spent:
        x, y = to_point(spent, fixed + spent)
        yield f"<circle cx='{x:.1f}' cy='{y:.1f}' r='5' fill='{BACKGROUND_COLOR}' stroke='{TEXT_COLOR}'/>"
        yield svg_text(
            x,
            axis_y + 36,
            f"yours: {format_io_count(spent / comparison.io_price)}",
            12,
            anchor="middle",
        )


def _format_hours(hours: Fraction) -> str:
    return f"{float(hours):,.1f} hours" if hours >= 2 else f"{float(hours) * 60:.1f} minutes"


def format_io_count(count: Fraction) -> str:
    """Format a number of I/Os, rounded: `2.36 billion`."""
    for size, word in ((10**12, "trillion"), (10**9, "billion"), (10**6, "million")):
        if count >= size:
            return f"{float(count / size):.3g} {word}"
    return f"{float(count):,.0f}"


def _truncate_title(title: str) -> str:
    return title if len(title) <= 17 else title[:16] + "…"
