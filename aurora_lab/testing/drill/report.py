"""Formats a drill's results for the terminal, as JSON and as JUnit XML."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict
from typing import Any
from xml.etree import ElementTree

from rich.console import Console
from rich.table import Table

from aurora_lab.testing.drill.findings import Outcome
from aurora_lab.testing.drill.run import BUCKET_SECONDS

SPARKLINE_LEVELS = " ▁▂▃▄▅▆▇█"
EMPTY_BUCKET = "·"
MAX_BUCKETS = 60
NOT_APPLICABLE = "-"
JSON_NAMES = {
    "downtime": "away",
    "hangs_connections": "mute",
    "reported_closed_connections": "woke",
    "has_indistinct_transactions": "alike",
}
"""The fields of `Outcome` that have another name in the JSON report, whose names must not change."""


def format_sparkline(transactions: Sequence[int]) -> str:
    """Return one bar for each time bucket, scaled to its number of transactions, or a dot for an empty bucket."""
    buckets = transactions[:MAX_BUCKETS]
    peak = max(buckets, default=0)
    return "".join(
        SPARKLINE_LEVELS[max(1, round(count / peak * 8))] if count else EMPTY_BUCKET for count in buckets
    )


def _format_lost_count(outcome: Outcome) -> str:
    if outcome.lost or (outcome.confirmed and not outcome.unchecked):
        return str(len(outcome.lost))
    return "not checked" if outcome.unchecked else NOT_APPLICABLE


def _format_duplicate_count(outcome: Outcome) -> str:
    if outcome.has_indistinct_transactions and not outcome.twice:
        return "not checked"
    return str(outcome.twice) if outcome.twice or outcome.unanswered else NOT_APPLICABLE


def print_report(outcomes: Sequence[Outcome], console: Console, *, examples: bool = True) -> None:
    """Print a table with one row per incident, then each incident's summary.

    With `examples`, add code that fixes the mistakes.
    """
    has_repeats = any(outcome.strikes > 1 for outcome in outcomes)
    table = Table(box=None, pad_edge=False, header_style="bold", padding=(0, 2, 0, 0))
    table.add_column("incident")
    if has_repeats:
        table.add_column("passed", justify="right")
    for name in ("database\ndowntime", "program\ndowntime", "lost\nrows", "duplicates"):
        table.add_column(name, justify="right")
    table.add_column(f"\ncommits per {BUCKET_SECONDS:g} s")
    for outcome in outcomes:
        if outcome.skipped:
            table.add_row(f"[dim]- {outcome.incident}[/]")
            continue
        recovery_time = f"{outcome.gap:.1f} s" if outcome.wrote_again else "ongoing"
        table.add_row(
            f"[{'red' if outcome.mistakes else 'green'}]{'✗' if outcome.mistakes else '✓'}[/] {outcome.incident}",
            *([f"{outcome.injections_survived} of {outcome.strikes}"] if has_repeats else []),
            f"{outcome.downtime:.1f} s",
            recovery_time,
            _format_lost_count(outcome),
            _format_duplicate_count(outcome),
            format_sparkline(outcome.transactions),
        )
    console.print(table)
    for outcome in outcomes:
        console.print()
        console.print(f"When {outcome.what}:", style="bold", markup=False)
        lines = [*outcome.summary.splitlines(), *(outcome.examples if examples else ())]
        console.print(*(f"  {line}" for line in lines), sep="\n", markup=False)


def build_json_report(outcomes: Sequence[Outcome], seed: int) -> dict[str, Any]:
    incidents = [
        {
            **{JSON_NAMES.get(name, name): value for name, value in asdict(outcome).items()},
            "delay": outcome.recovery_delay,
            "held": outcome.injections_survived,
            "passed": outcome.passed,
            "examples": outcome.examples,
            "sentence": outcome.summary,
        }
        for outcome in outcomes
    ]
    return {"seed": seed, "passed": all(outcome.passed for outcome in outcomes), "incidents": incidents}


def build_junit_report(outcomes: Sequence[Outcome], seed: int) -> bytes:
    """Return JUnit XML with one test case per incident."""
    failed = sum(bool(outcome.mistakes) for outcome in outcomes)
    suite = ElementTree.Element(
        "testsuite", name=f"aurora-lab drill, seed {seed}", tests=str(len(outcomes)), failures=str(failed)
    )
    suite.set("errors", str(sum(outcome.went_wrong for outcome in outcomes)))
    for outcome in outcomes:
        case = ElementTree.SubElement(
            suite, "testcase", classname="aurora-lab.drill", name=outcome.incident, time=f"{outcome.gap:.3f}"
        )
        if outcome.skipped:
            kind = "error" if outcome.went_wrong else "skipped"
            ElementTree.SubElement(case, kind, message=_strip_unprintable(outcome.skipped))
        if outcome.mistakes:
            ElementTree.SubElement(case, "failure", message=_strip_unprintable(outcome.summary))
    return bytes(ElementTree.tostring(suite, encoding="utf-8", xml_declaration=True))


def _strip_unprintable(text: str) -> str:
    """Remove the characters that XML doesn't allow, such as terminal escape codes."""
    return "".join(character for character in text if character.isprintable() or character in "\n\t")
