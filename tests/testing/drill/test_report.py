"""Tests the drill's JUnit report and sparkline."""

from __future__ import annotations

from xml.etree import ElementTree

from aurora_lab.testing.drill import report
from aurora_lab.testing.drill.findings import Limits, Outcome, record_mistakes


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
