"""Renders the report of a shift as Markdown that is also readable in a terminal."""

import re
from collections.abc import Sequence

from aurora_lab.course.shift.incidents import INCIDENTS_BY_NAME
from aurora_lab.course.shift.record import Outcome, ShiftRecord, income_sparkline
from aurora_lab.course.shift.remedies import remedy_commands

TABLE_HEADER = ("at", "what was wrong", "lesson", "you said", "fixed", "harmed", "cost")
SAFE_TEXT = re.compile(r"[A-Za-z0-9 ,.:-]*")


def render_shift_report(shift: ShiftRecord, *, is_graded: bool = False) -> str:
    """Return the report. For a graded shift, it omits the remedies."""
    outcomes = shift.outcomes
    diagnosed = sum(outcome.is_diagnosed for outcome in outcomes)
    fixed = sum(outcome.fixed for outcome in outcomes)
    harmless = sum(outcome.fixed and not outcome.harmed for outcome in outcomes)
    total = shift.planned
    early_end_note = ""
    if shift.closed:
        early_end_note = f". **It ended early, because sales stopped for good: {shift.closed}.**"
    elif len(outcomes) < total:
        early_end_note = f". **It was cut short after {len(outcomes)} of {total} incidents.**"
    description = "a replay of missed incidents" if shift.again else f"seed {shift.seed}"
    lines = [
        "# A night on call",
        "",
        f"{shift.day}, {description}, up to {shift.minutes:g} minutes{early_end_note}",
        "",
        f"- Causes named: **{diagnosed} of {total}**",
        f"- Fixed in time: **{fixed} of {total}**",
        f"- Fixed without harming anybody: **{harmless} of {total}**",
        f"- Income: **${shift.earned:,} of ${shift.expected:,}**",
        *_cost_lines(shift),
        *([f"- Income by the minute: `{income_sparkline(shift.income)}`"] if shift.income else []),
        "",
        *_markdown_table([TABLE_HEADER, *map(_outcome_row, outcomes)]),
    ]
    if not is_graded:
        lines += _remedy_section([outcome for outcome in outcomes if outcome.is_missed])
    if shift.missed_incidents():
        lines += ["", "`aurora-lab shift --missed` replays only the incidents that you missed."]
    return "\n".join(lines) + "\n"


def _cost_lines(shift: ShiftRecord) -> list[str]:
    """Return the lines for the incidents' cost, and for any sales lost outside the incidents."""
    cost = sum(outcome.cost for outcome in shift.outcomes)
    escalations = sum(outcome.extra for outcome in shift.outcomes)
    lost_sales = cost - escalations
    parts = (
        f" (${lost_sales:,} in lost sales, and ${escalations:,} for waking a colleague)"
        if escalations
        else ""
    )
    lines = [f"- Cost of the incidents: **${cost:,}**{parts}"]
    if (other := shift.expected - shift.earned - lost_sales) > 0:
        lines.append(f"- Sales lost at other times, such as before the phone rang: **${other:,}**")
    return lines


def _remedy_section(missed: Sequence[Outcome]) -> list[str]:
    lines = ["", "## What would have fixed it"] if missed else []
    for outcome in missed:
        incident = INCIDENTS_BY_NAME[outcome.name]
        root_cause = incident.root_cause.format(outcome.program)
        diagnosis = f"{outcome.program} {incident.cause}"
        lines += ["", f"At {format_elapsed(outcome.began)}, {root_cause} (`{diagnosis}`):", ""]
        lines += [f"    {line}" for line in remedy_commands(outcome.name, outcome.program)]
        lines += ["", incident.advice] if incident.advice else []
    return lines


def format_elapsed(seconds: float) -> str:
    """Format seconds as M:SS."""
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def _outcome_row(outcome: Outcome) -> tuple[str, ...]:
    incident = INCIDENTS_BY_NAME[outcome.name]
    return (
        format_elapsed(outcome.began),
        incident.root_cause.format(outcome.program),
        incident.explained_in or incident.lesson,
        f"{' '.join(outcome.answer) or 'nothing'} {'✓' if outcome.is_diagnosed else '✗'}",
        f"after {format_elapsed(outcome.lasted)}" if outcome.fixed else "no",
        "; ".join(map(_escape_untrusted, outcome.harmed)) or "nobody",
        f"${outcome.cost:,}",
    )


def _escape_untrusted(text: str) -> str:
    """Format text as code unless it is plainly safe, so that Markdown and HTML don't interpret it."""
    if SAFE_TEXT.fullmatch(text):
        return text
    printable = "".join(char if char.isprintable() else " " for char in text)
    return f"`{printable.replace('`', chr(39)).replace('|', chr(92) + '|')}`"


def _markdown_table(rows: Sequence[Sequence[str]]) -> list[str]:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    header, *body = (
        "| " + " | ".join(text.ljust(width) for text, width in zip(row, widths, strict=True)) + " |"
        for row in rows
    )
    return [header, "|" + "|".join("-" * (width + 2) for width in widths) + "|", *body]
