"""Tests the drill's reports: the table, JSON and JUnit XML."""

from __future__ import annotations

import io
from typing import Any
from xml.etree import ElementTree

import pytest
from rich.console import Console

from aurora_lab.testing.drill import report
from aurora_lab.testing.drill.findings import Limits, Outcome, record_mistakes

OUTCOMES = [
    Outcome("cut", "…", downtime=1.0, gap=1.25, strikes=3),
    Outcome("crash", "…", lost=["orders 7"], twice=1, strikes=2),
    Outcome("lag", "…", skipped="no reader"),
    Outcome("az", "…", skipped="interrupted", went_wrong=True),
]
record_mistakes(OUTCOMES[1], Limits())


def test_junit_report_is_valid_xml_despite_control_characters_in_output() -> None:
    outcome = Outcome(
        "failover", "…", downtime=1.0, gap=1.2, exit_code=1, last_line="\x1b[31m<Error> & \x00 more\x1b[0m"
    )
    record_mistakes(outcome, Limits())
    (failure,) = ElementTree.fromstring(report.build_junit_report([outcome], 1)).iter("failure")
    assert "[31m<Error> &  more" in str(failure.get("message"))


def test_sparkline_shows_dots_for_intervals_without_commits() -> None:
    assert report.format_sparkline([4, 8, 0, 0, 1]) == "▄█··▁"
    assert report.format_sparkline([0]) == "·"


def test_sparkline_shows_every_commit_and_is_limited_in_length() -> None:
    assert report.format_sparkline([1, 1000]) == "▁█"
    assert report.format_sparkline([1] * report.MAX_BUCKETS + [1000]) == "█" * report.MAX_BUCKETS


def test_junit_report_counts_incidents_and_not_mistakes() -> None:
    assert len(OUTCOMES[1].mistakes) == 2
    suite = ElementTree.fromstring(report.build_junit_report(OUTCOMES, 7))
    assert suite.attrib == {"name": "aurora-lab drill, seed 7", "tests": "4", "failures": "1", "errors": "1"}
    assert [(case.get("name"), case.get("time"), *(child.tag for child in case)) for case in suite] == [
        ("cut", "1.250"),
        ("crash", "0.000", "failure"),
        ("lag", "0.000", "skipped"),
        ("az", "0.000", "error"),
    ]


def test_json_report_passes_only_if_every_incident_does() -> None:
    result = report.build_json_report(OUTCOMES, 7)
    assert (result["seed"], result["passed"]) == (7, False)
    assert [(each["passed"], each["held"], each["away"], each["delay"]) for each in result["incidents"]] == [
        (True, 3, 1.0, 0.25),
        (False, 1, 0.0, 0.0),
        (True, 0, 0.0, 0.0),
        (False, 0, 0.0, 0.0),
    ]
    assert report.build_json_report(OUTCOMES[::2], 7)["passed"]


@pytest.mark.parametrize(
    ("fields", "row"),
    [
        ({"downtime": 1.0, "gap": 2.0, "transactions": [1, 0]}, "✓ cut 1.0 s 2.0 s - - █·"),
        ({"confirmed": 5, "unanswered": 1, "strikes": 2}, "✓ cut 2 of 2 0.0 s 0.0 s 0 0"),
        (
            {"confirmed": 5, "unchecked": ["orders"], "has_indistinct_transactions": True},
            "✓ cut 0.0 s 0.0 s not checked not checked",
        ),
        (
            {"lost": ["jobs 1"], "unchecked": ["orders"], "twice": 2, "has_indistinct_transactions": True},
            "✗ cut 0.0 s 0.0 s 1 2",
        ),
        ({"wrote_again": False}, "✗ cut 0.0 s ongoing - -"),
        ({"skipped": "no reader"}, "- cut"),
    ],
)
def test_table_tells_zero_from_unchecked_and_not_applicable(fields: dict[str, Any], row: str) -> None:
    outcome, output = Outcome("cut", "…", **fields), io.StringIO()
    record_mistakes(outcome, Limits())
    report.print_report([outcome], Console(file=output, width=200, color_system=None))
    assert " ".join(output.getvalue().splitlines()[2].split()) == row
