"""A drill's result for people, for programs, and for CI."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict
from typing import Any
from xml.etree import ElementTree

from rich.console import Console
from rich.table import Table

from aurora_lab.testing.drill.findings import Outcome
from aurora_lab.testing.drill.run import MARK_SECONDS

LEVELS = " ▁▂▃▄▅▆▇█"
NOTHING = "·"
MOST_MARKS = 60
NOT_LOOKED_FOR = "-"


def picture(transactions: Sequence[int]) -> str:
    """A mark for each piece of time: the higher, the more was stored; a dot where nothing was."""
    shown = transactions[:MOST_MARKS]
    most = max(shown, default=0)
    return "".join(LEVELS[max(1, round(each / most * 8))] if each else NOTHING for each in shown)


def _lost(outcome: Outcome) -> str:
    if outcome.lost or (outcome.confirmed and not outcome.unchecked):
        return str(len(outcome.lost))
    return "not checked" if outcome.unchecked else NOT_LOOKED_FOR


def _twice(outcome: Outcome) -> str:
    if outcome.alike and not outcome.twice:
        return "not checked"
    return str(outcome.twice) if outcome.twice or outcome.unanswered else NOT_LOOKED_FOR


def show(outcomes: Sequence[Outcome], console: Console, *, examples: bool = True) -> None:
    """A line for each incident, then what is to be said of each; with `examples`, code that mends its mistakes."""
    several = any(outcome.strikes > 1 for outcome in outcomes)
    table = Table(box=None, pad_edge=False, header_style="bold", padding=(0, 2, 0, 0))
    table.add_column("incident")
    if several:
        table.add_column("held", justify="right")
    for name in ("database\naway", "your program\nback after", "lost", "twice"):
        table.add_column(name, justify="right")
    table.add_column(f"\nstored transactions, a mark for {MARK_SECONDS:g} s")
    for outcome in outcomes:
        if outcome.skipped:
            table.add_row(f"[dim]- {outcome.incident}[/]")
            continue
        back = f"{outcome.gap:.1f} s" if outcome.wrote_again else "not back"
        table.add_row(
            f"[{'red' if outcome.mistakes else 'green'}]{'✗' if outcome.mistakes else '✓'}[/] {outcome.incident}",
            *([f"{outcome.held} of {outcome.strikes}"] if several else []),
            f"{outcome.away:.1f} s",
            back,
            _lost(outcome),
            _twice(outcome),
            picture(outcome.transactions),
        )
    console.print(table)
    for outcome in outcomes:
        console.print()
        console.print(f"When {outcome.what}:", style="bold", markup=False)
        lines = [*outcome.sentence.splitlines(), *(outcome.examples if examples else ())]
        console.print(*(f"  {line}" for line in lines), sep="\n", markup=False)


def as_data(outcomes: Sequence[Outcome], seed: int) -> dict[str, Any]:
    listed = [
        {
            **asdict(outcome),
            "delay": outcome.delay,
            "held": outcome.held,
            "passed": outcome.passed,
            "examples": outcome.examples,
            "sentence": outcome.sentence,
        }
        for outcome in outcomes
    ]
    return {"seed": seed, "passed": all(outcome.passed for outcome in outcomes), "incidents": listed}


def as_junit(outcomes: Sequence[Outcome], seed: int) -> bytes:
    """A test for each incident."""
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
            ElementTree.SubElement(case, kind, message=_printable(outcome.skipped))
        if outcome.mistakes:
            ElementTree.SubElement(case, "failure", message=_printable(outcome.sentence))
    return bytes(ElementTree.tostring(suite, encoding="utf-8", xml_declaration=True))


def _printable(text: str) -> str:
    """The text without characters that XML can't have, such as a terminal's colors."""
    return "".join(character for character in text if character.isprintable() or character in "\n\t")
