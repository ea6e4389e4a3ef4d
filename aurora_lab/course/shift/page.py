"""The page that is left of a night: Markdown that can be read in a terminal, too."""

from __future__ import annotations

import re
from collections.abc import Sequence

from aurora_lab.course.shift.cures import cure
from aurora_lab.course.shift.incidents import KNOWN
from aurora_lab.course.shift.record import Night, Outcome, marks

HEAD = ("at", "what was wrong", "lesson", "you said", "fixed", "harmed", "cost")
PLAIN = re.compile(r"[A-Za-z0-9 ,.:-]*")


def page(night: Night, *, is_graded: bool = False) -> str:
    """All of it. A night that is graded keeps its cures to itself."""
    outcomes = night.outcomes
    named = sum(each.is_named for each in outcomes)
    fixed = sum(each.fixed for each in outcomes)
    careful = sum(each.fixed and not each.harmed for each in outcomes)
    many = night.planned
    ended = ""
    if night.closed:
        ended = f". **It ended early, and nobody could sell any more: {night.closed}.**"
    elif len(outcomes) < many:
        ended = f". **It was cut short after {len(outcomes)} of {many} incidents.**"
    which = "what was missed before" if night.again else f"seed {night.seed}"
    lines = [
        "# A night on call",
        "",
        f"{night.day}, {which}, up to {night.minutes:g} minutes{ended}",
        "",
        f"- Causes named: **{named} of {many}**",
        f"- Fixed in time: **{fixed} of {many}**",
        f"- Fixed without harming anybody: **{careful} of {many}**",
        f"- Income: **${night.earned:,} of ${night.expected:,}**",
        f"- Cost of the incidents: **${sum(each.cost for each in outcomes):,}**",
        *([f"- Income by the minute: `{marks(night.income)}`"] if night.income else []),
        "",
        *_table([HEAD, *map(_row, outcomes)]),
    ]
    if not is_graded:
        lines += _cures([each for each in outcomes if each.is_missed])
    if night.missed():
        lines += ["", "`aurora-lab shift --missed` plays a night of only what you missed."]
    return "\n".join(lines) + "\n"


def _cures(missed: Sequence[Outcome]) -> list[str]:
    lines = ["", "## What would have fixed it"] if missed else []
    for outcome in missed:
        incident = KNOWN[outcome.name]
        truth, words = incident.truth.format(outcome.program), f"{outcome.program} {incident.cause}"
        lines += ["", f"At {clock(outcome.began)}, {truth} (`{words}`):", ""]
        lines += [f"    {line}" for line in cure(outcome.name, outcome.program)]
    return lines


def clock(seconds: float) -> str:
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def _row(outcome: Outcome) -> tuple[str, ...]:
    incident = KNOWN[outcome.name]
    return (
        clock(outcome.began),
        incident.truth.format(outcome.program),
        incident.lesson,
        f"{' '.join(outcome.answer) or 'nothing'} {'✓' if outcome.is_named else '✗'}",
        f"after {clock(outcome.lasted)}" if outcome.fixed else "no",
        "; ".join(map(_text, outcome.harmed)) or "nobody",
        f"${outcome.cost:,}",
    )


def _text(text: str) -> str:
    """What may have somebody else's text in it: as code, which Markdown and HTML leave alone, unless it's plain."""
    if PLAIN.fullmatch(text):
        return text
    printable = "".join(letter if letter.isprintable() else " " for letter in text)
    return f"`{printable.replace('`', chr(39)).replace('|', chr(92) + '|')}`"


def _table(rows: Sequence[Sequence[str]]) -> list[str]:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    head, *body = (
        "| " + " | ".join(text.ljust(width) for text, width in zip(row, widths, strict=True)) + " |"
        for row in rows
    )
    return [head, "|" + "|".join("-" * (width + 2) for width in widths) + "|", *body]
