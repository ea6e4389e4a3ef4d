"""Formats a drill's results for the terminal, as JSON and as JUnit XML."""

import textwrap
from collections.abc import Sequence
from dataclasses import asdict
from itertools import groupby
from xml.etree import ElementTree

from rich.console import Console
from rich.table import Table

from aurora_lab.common.type_aliases import Document
from aurora_lab.common.xml_text import strip_invalid_xml
from aurora_lab.testing.drill.findings import (
    DNS_CACHING,
    DUPLICATES,
    LOST_ROWS,
    RECOVERY,
    describe_fault_age,
    example_lines,
    explain_unchecked,
    list_warnings,
    summarize,
)
from aurora_lab.testing.drill.outcome import BUCKET_SECONDS, Outcome

SPARKLINE_LEVELS = " ▁▂▃▄▅▆▇█"
EMPTY_BUCKET = "·"
MAX_BUCKETS = 60
MAX_RUN = 12
MAX_TEXT_WIDTH = 100
NOT_CHECKED = "not checked"
NOT_CHECKED_EXIT_CODE = 3
MARK_COLORS = {"✓": "green", "?": "yellow", "✗": "red"}
LIBPQ_DRIVERS = ("psycopg", "libpq")
"""These report a refused connection and SQLSTATE 57P03 with the same kind of error."""
JSON_NAMES = {
    "downtime": "away",
    "hangs_connections": "mute",
    "reported_closed_connections": "woke",
    "has_indistinct_transactions": "alike",
    "duplicate_count": "twice",
    "errors_continue": "errors_go_on",
    "refusals_continue": "refusals_go_on",
}
"""The fields of `Outcome` that have another name in the JSON report, whose names must not change."""


def format_sparkline(transactions: Sequence[int]) -> str:
    """Return one bar for each time bucket, scaled to its number of transactions, or a dot for an empty bucket.

    The middle of a long run of bars or of dots is left out, so that the end of an outage still fits on the line.
    """
    peak = max(transactions, default=0)
    line = ""
    for has_commits, counts in groupby(transactions, bool):
        run = "".join(
            SPARKLINE_LEVELS[max(1, round(count / peak * 8))] if has_commits else EMPTY_BUCKET
            for count in counts
        )
        line += run if len(run) <= MAX_RUN else f"{run[:5]}…{run[-5:]}"
    return line[:MAX_BUCKETS]


def describe_conditions(outcomes: Sequence[Outcome], downtime: float | None) -> list[str]:
    """Return sentences that say which outage the drill has tried, and what its verdict leaves open."""
    tried = [outcome for outcome in outcomes if not outcome.skipped]
    if not tried:
        return []
    if held := [outcome.incident for outcome in tried if downtime and outcome.held_downtime]:
        sentences = [f"The outage was held for {downtime:g} s in: {', '.join(held)}."]
    else:
        longest = max(max(outcome.downtime, outcome.longest_downtime) for outcome in tried)
        sentences = [
            f"The longest outage lasted {longest:.1f} s. On AWS, a failover can take a minute. To try that, add "
            "--only crash --downtime 60."
        ]
    if any(not outcome.refuses_connections and outcome.driver not in LIBPQ_DRIVERS for outcome in tried):
        sentences.append(
            "Not covered: refused connections. On this machine, an instance that is down answers with SQLSTATE "
            "57P03. On AWS, the program gets a socket error first."
        )
    if not all(outcome.sees_lookups for outcome in tried):
        sentences.append(
            f"Not covered: {DNS_CACHING}. On this machine, the drill can't see whether the program resolves the "
            "endpoint again. On AWS, its IP address changes in a failover."
        )
    if any(outcome.positions_struck and outcome.passed for outcome in tried):
        hint = (
            ""
            if any(outcome.strikes_needed or outcome.mistakes for outcome in tried)
            else " To strike them all, add --only cut."
        )
        sentences.append(f"A ✓ covers only the positions that its incident lists as struck.{hint}")
    if not tried[0].invariant_count:
        sentences.append(
            "Not covered: your data's own rules. The search can miss duplicates, so add a query such as "
            '--check "select (select cups from sales) = (select count(*) from orders)".'
        )
    elif tried[-1].invariants_held and tried[-1].checks_use_time:
        sentences.append(describe_fault_age(tried[-1]))
    return sentences + [
        f"{warning} ({outcome.incident})" for outcome in tried for warning in list_warnings(outcome)
    ]


def has_passed(outcomes: Sequence[Outcome], *, strict: bool = False) -> bool:
    return all(outcome.passed and not (strict and explain_unchecked(outcome)) for outcome in outcomes)


def exit_code(outcomes: Sequence[Outcome], *, strict: bool) -> int:
    if not has_passed(outcomes) or all(outcome.skipped for outcome in outcomes):
        return 1
    return 0 if has_passed(outcomes, strict=strict) else NOT_CHECKED_EXIT_CODE


def describe_verdict(outcomes: Sequence[Outcome]) -> str:
    """Return the closing line, which counts each incident once."""
    passed = [outcome for outcome in outcomes if outcome.passed and not outcome.skipped]
    failed = sum(bool(outcome.mistakes) for outcome in outcomes)
    unchecked = sum(bool(explain_unchecked(outcome)) for outcome in passed)
    counts = {
        "passed": len(passed) - unchecked,
        "failed": failed,
        "passed with something not checked": unchecked,
        "not reached": sum(not outcome.was_reached for outcome in outcomes),
    }
    rare_counts = {
        "skipped": sum(outcome.passed and bool(outcome.skipped) for outcome in outcomes),
        "not completed": sum(outcome.went_wrong and outcome.was_reached for outcome in outcomes),
    }
    counts |= {name: count for name, count in rare_counts.items() if count}
    if failed:
        verdict = "✗ The program failed the drill."
    elif any(outcome.went_wrong for outcome in outcomes):
        verdict = "- The drill is incomplete."
    elif not passed:
        verdict = "✗ No incident ran, so the drill checked nothing."
    elif subjects := dict.fromkeys(subject for outcome in outcomes for subject in explain_unchecked(outcome)):
        verdict = f"? Nothing failed, but the drill couldn't check: {', '.join(subjects)}."
    else:
        verdict = (
            f"✓ The program passed the drill{', with a warning' if any(map(list_warnings, passed)) else ''}."
        )
    return f"{verdict} Incidents: {', '.join(f'{count} {name}' for name, count in counts.items())}."


def wrap(text: str, width: int, indent: str = "") -> str:
    """Wrap each line at spaces, so that keys and options stay whole."""
    wrapper = textwrap.TextWrapper(
        min(width, MAX_TEXT_WIDTH), indent, indent, break_long_words=False, break_on_hyphens=False
    )
    return "\n".join(map(wrapper.fill, text.splitlines()))


def print_summary(outcome: Outcome, console: Console, position: str) -> None:
    """Print the verdict on one incident, with code that fixes the mistakes."""
    heading = f"{_format_mark(outcome)} {outcome.incident} (incident {position}). When {outcome.what}:"
    console.print(wrap(heading, console.width), style="bold", markup=False)
    lines = [
        f"  {line}" if line.startswith(" ") else wrap(line, console.width, "  ")  # code is indented
        for line in (summarize(outcome), *example_lines(outcome))
    ]
    console.print(*lines, "", sep="\n", markup=False, emoji=False)


def _format_mark(outcome: Outcome) -> str:
    if outcome.skipped:
        return "-"
    if outcome.mistakes:
        return "✗"
    return "?" if explain_unchecked(outcome) else "✓"


def print_table(outcomes: Sequence[Outcome], console: Console) -> None:
    has_repeats = any(outcome.strikes > 1 for outcome in outcomes)
    table = Table(box=None, pad_edge=False, header_style="bold", padding=(0, 2, 0, 0))
    table.add_column("incident")
    if has_repeats:
        table.add_column("faults\nsurvived", justify="right")
    for name in ("database\ndowntime", "program\ndowntime", "lost\nrows", "duplicates"):
        table.add_column(name, justify="right")
    table.add_column(f"\ncommits per {BUCKET_SECONDS:g} s")
    for outcome in outcomes:
        if outcome.skipped:
            state = "not completed" if outcome.went_wrong else "skipped"
            table.add_row(
                f"- {outcome.incident}", state if outcome.was_reached else "not reached", style="dim"
            )
            continue
        unchecked = explain_unchecked(outcome)
        recovery_time = f"{outcome.gap:.1f} s" if outcome.wrote_again else "ongoing"
        mark = _format_mark(outcome)
        table.add_row(
            f"[{MARK_COLORS[mark]}]{mark}[/] {outcome.incident}",
            *([f"{outcome.injections_survived} of {outcome.strikes}"] if has_repeats else []),
            f"{outcome.downtime:.1f} s",
            NOT_CHECKED if RECOVERY in unchecked else recovery_time,
            NOT_CHECKED if LOST_ROWS in unchecked else str(len(outcome.lost)),
            NOT_CHECKED if DUPLICATES in unchecked else str(outcome.duplicate_count or "none found"),
            format_sparkline(outcome.transactions),
        )
    console.print(table)
    for outcome in outcomes:
        if others := [
            subject
            for subject in explain_unchecked(outcome)
            if subject not in (LOST_ROWS, DUPLICATES, outcome.incident)
        ]:
            console.print(f"Not checked in {outcome.incident}: {', '.join(others)}.", markup=False)


def build_json_report(
    outcomes: Sequence[Outcome], seed: int, downtime: float | None = None, *, strict: bool = False
) -> Document:
    incidents = [
        {
            **{JSON_NAMES.get(name, name): value for name, value in asdict(outcome).items()},
            "delay": outcome.recovery_delay,
            "held": outcome.injections_survived,
            "passed": has_passed([outcome], strict=strict),
            "not_checked": explain_unchecked(outcome),
            "warnings": list_warnings(outcome),
            "examples": example_lines(outcome),
            "sentence": summarize(outcome),
        }
        for outcome in outcomes
    ]
    return {
        "seed": seed,
        "passed": not exit_code(outcomes, strict=strict),
        "downtime": downtime,
        "verdict": describe_verdict(outcomes),
        "conditions": describe_conditions(outcomes, downtime),
        "incidents": incidents,
    }


def build_junit_report(
    outcomes: Sequence[Outcome], seed: int, downtime: float | None = None, *, strict: bool = False
) -> bytes:
    """Return JUnit XML with one test case per incident, and one for whatever a pass leaves unchecked."""
    suite = ElementTree.Element("testsuite", name=f"aurora-lab drill, seed {seed}")

    def add_case(name: str, seconds: float, result: str = "", message: str = "") -> None:
        case = ElementTree.SubElement(
            suite, "testcase", classname="aurora-lab.drill", name=name, time=f"{seconds:.3f}"
        )
        if result:
            ElementTree.SubElement(case, result, message=strip_invalid_xml(message))

    ran = not all(outcome.skipped for outcome in outcomes)
    for outcome in outcomes:
        if outcome.skipped:
            result = "skipped" if ran and has_passed([outcome], strict=strict) else "error"
            add_case(outcome.incident, outcome.duration, result, outcome.skipped)
        elif outcome.mistakes:
            add_case(outcome.incident, outcome.duration, "failure", summarize(outcome))
        else:
            add_case(outcome.incident, outcome.duration)
            for subject, reason in explain_unchecked(outcome).items():
                add_case(
                    f"{outcome.incident}: {subject}",
                    0,
                    "failure" if strict else "skipped",
                    f"Not checked: {subject}. {reason}",
                )
    for attribute, path in {
        "tests": "*",
        "failures": "*/failure",
        "errors": "*/error",
        "skipped": "*/skipped",
    }.items():
        suite.set(attribute, str(len(suite.findall(path))))
    ElementTree.SubElement(suite, "system-out").text = "\n".join(describe_conditions(outcomes, downtime))
    return bytes(ElementTree.tostring(suite, encoding="utf-8", xml_declaration=True))
