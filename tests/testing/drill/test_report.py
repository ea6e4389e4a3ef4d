"""Tests the drill's reports: the table, JSON and JUnit XML."""

import io
from typing import Any
from xml.etree import ElementTree

import pytest
from rich.console import Console

from aurora_lab.testing.drill import report
from aurora_lab.testing.drill.findings import example_lines, record_mistakes, summarize
from aurora_lab.testing.drill.outcome import Limits, Outcome

OUTCOMES = [
    Outcome("cut", "…", downtime=1.0, gap=1.25, duration=21.5, strikes=3, confirmed=1),
    Outcome("crash", "…", lost=["orders 7"], duplicate_count=1, strikes=2),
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


@pytest.mark.parametrize(
    ("outcomes", "verdict", "counts"),
    [
        (OUTCOMES[:1], "✓ The program passed the drill.", (1, 0, 0, 0, "")),
        (
            [Outcome("cut", "…")],
            "? Nothing failed, but the drill couldn't check: lost rows.",
            (0, 0, 1, 0, ""),
        ),
        (OUTCOMES, "✗ The program failed the drill.", (1, 1, 0, 0, ", 1 skipped, 1 not completed")),
        (OUTCOMES[2:3], "✗ No incident ran, so the drill checked nothing.", (0, 0, 0, 0, ", 1 skipped")),
        (
            [OUTCOMES[0], Outcome("az", "…", skipped="ended", went_wrong=True, was_reached=False)],
            "- The drill is incomplete.",
            (1, 0, 0, 1, ""),
        ),
    ],
)
def test_verdict_counts_each_incident_once(
    outcomes: list[Outcome], verdict: str, counts: tuple[Any, ...]
) -> None:
    template = "{} Incidents: {} passed, {} failed, {} passed with something not checked, {} not reached{}."
    assert report.describe_verdict(outcomes) == template.format(verdict, *counts)


def test_summary_wraps_at_spaces_and_keeps_code_whole() -> None:
    outcome = Outcome(
        "a", "…", duplicate_count=1, repeated=["It wrote cart (id = :smile:)."], mistakes=["stores twice"]
    )
    console = Console(file=io.StringIO(), width=40, soft_wrap=True)
    report.print_summary(outcome, console, "1 of 1")
    prose, code = console.file.getvalue().split("With any driver:")
    assert max(map(len, prose.splitlines())) <= 40
    assert " ".join(summarize(outcome).split()) in " ".join(prose.split())
    assert all(line in code for line in example_lines(outcome)[1:])


def test_sparkline_shows_dots_for_intervals_without_commits() -> None:
    assert report.format_sparkline([4, 8, 0, 0, 1]) == "▄█··▁"
    assert report.format_sparkline([0]) == "·"


def test_sparkline_shows_every_commit_and_is_limited_in_length() -> None:
    assert report.format_sparkline([1, 1000]) == "▁█"
    assert len(report.format_sparkline([1, 0] * report.MAX_BUCKETS)) == report.MAX_BUCKETS


def test_sparkline_of_a_long_outage_still_shows_its_end() -> None:
    assert report.format_sparkline([8] * 12 + [0] * 150 + [4, 8]) == "████████████·····…·····▄█"


def test_junit_report_counts_incidents_and_not_mistakes() -> None:
    assert len(OUTCOMES[1].mistakes) == 2
    suite = ElementTree.fromstring(report.build_junit_report(OUTCOMES, 7))
    counts = {"tests": "4", "failures": "1", "errors": "1", "skipped": "1"}
    assert suite.attrib == {"name": "aurora-lab drill, seed 7", **counts}
    assert [
        (case.get("name"), case.get("time"), *(child.tag for child in case))
        for case in suite.iter("testcase")
    ] == [
        ("cut", "21.500"),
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
        (
            {"downtime": 1.0, "gap": 2.0, "transactions": [1, 0]},
            "? cut 1.0 s 2.0 s not checked none found █·",
        ),
        ({"confirmed": 5, "unanswered": 1, "strikes": 2}, "✓ cut 2 of 2 0.0 s 0.0 s 0 none found"),
        (
            {"confirmed": 5, "unchecked": ["orders"], "undecided": ["why"]},
            "? cut 0.0 s 0.0 s not checked not checked",
        ),
        (
            {"lost": ["jobs 1"], "unchecked": ["orders"], "duplicate_count": 2, "undecided": ["why"]},
            "✗ cut 0.0 s 0.0 s 1 2",
        ),
        ({"wrote_again": False}, "✗ cut 0.0 s ongoing not checked none found"),
        ({"confirmed": 5, "is_retry_untested": True}, "? cut 0.0 s 0.0 s 0 not checked"),
        ({"confirmed": 5, "undecided": ["why"], "invariants_held": 1}, "✓ cut 0.0 s 0.0 s 0 none found"),
        ({"skipped": "no reader"}, "- cut skipped"),
        ({"skipped": "oh", "went_wrong": True}, "- cut not completed"),
        ({"skipped": "ended", "went_wrong": True, "was_reached": False}, "- cut not reached"),
    ],
)
def test_table_tells_zero_from_not_checked(fields: dict[str, Any], row: str) -> None:
    outcome, output = Outcome("cut", "…", **fields), io.StringIO()
    record_mistakes(outcome, Limits())
    report.print_table([outcome], Console(file=output, width=200, color_system=None))
    assert " ".join(output.getvalue().splitlines()[2].split()) == row


def test_summary_json_and_junit_say_what_a_pass_leaves_unchecked() -> None:
    outcome = Outcome("cut", "…", undecided=["why"])
    assert "Not checked: duplicates." in summarize(outcome)
    assert "No duplicate" not in summarize(outcome)
    assert list(report.build_json_report([outcome], 1)["incidents"][0]["not_checked"]) == [
        "lost rows",
        "duplicates",
    ]
    cases = ElementTree.fromstring(report.build_junit_report([outcome], 1)).findall("testcase[skipped]")
    assert [case.get("name") for case in cases] == ["cut: lost rows", "cut: duplicates"]


@pytest.mark.parametrize(
    ("fields", "downtime", "sentences"),
    [
        ({"held_downtime": 2}, None, ["The longest outage lasted 2.5 s."]),
        ({"longest_downtime": 30.2}, None, ["The longest outage lasted 30.2 s."]),
        ({"held_downtime": 2}, 2, ["The outage was held for 2 s in: crash."]),
        (
            {"refuses_connections": False},
            None,
            ["The longest outage", "Not covered: refused connections."],
        ),
        ({"refuses_connections": False, "driver": "psycopg"}, None, ["The longest outage"]),
        ({"sees_lookups": False}, None, ["The longest outage", "Not covered: DNS caching."]),
        ({"invariant_count": 0}, None, ["The longest outage", "Not covered: your data's own rules."]),
        ({"skipped": "no reader"}, 2, []),
    ],
)
def test_reports_say_which_outage_was_tried(
    fields: dict[str, Any], downtime: float | None, sentences: list[str]
) -> None:
    outcomes = [Outcome("crash", "…", downtime=2.5, **{"invariant_count": 1, **fields})]
    conditions = report.build_json_report(outcomes, 1, downtime)["conditions"]
    assert all(text.startswith(start) for text, start in zip(conditions, sentences, strict=True))
    suite = ElementTree.fromstring(report.build_junit_report(outcomes, 1, downtime))
    assert suite.findtext("system-out") == "\n".join(conditions)


def test_summary_says_if_outage_lasted_much_longer_than_it_was_held() -> None:
    assert "held for 5 s, but this machine took 20 s" in summarize(
        Outcome("crash", "…", downtime=20, held_downtime=5)
    )
    assert "held" not in summarize(Outcome("crash", "…", downtime=6, held_downtime=5))


def test_table_is_followed_by_unchecked_subjects_that_have_no_column() -> None:
    output = io.StringIO()
    outcome = Outcome("failover", "…", has_cached_address=True, stuck=["jobs 7"])
    report.print_table([outcome], Console(file=output, width=200, color_system=None))
    assert output.getvalue().splitlines()[-1] == "Not checked in failover: unfinished work, DNS caching."


def test_json_and_junit_have_the_fields_that_programs_read() -> None:
    failed = Outcome(
        "a",
        "…",
        downtime=1,
        gap=9,
        duration=14,
        held_downtime=1,
        strikes=3,
        mistakes=["hangs"],
        driver="psycopg",
    )
    unchecked = Outcome("b", "…", gap=0.5, duration=7)
    outcomes = [
        failed,
        unchecked,
        Outcome("c", "…", skipped="why"),
        Outcome("d", "…", skipped="oh", went_wrong=True),
    ]
    data = report.build_json_report(outcomes, 7, 1)
    incident = data.pop("incidents")[0]
    conditions = report.describe_conditions(outcomes, 1)
    assert data.pop("verdict") == report.describe_verdict(outcomes)
    assert data == {"seed": 7, "passed": False, "downtime": 1, "conditions": conditions}
    expected = {
        "away": 1,
        "gap": 9,
        "delay": 8,
        "held": 2,
        "twice": 0,
        "errors_go_on": False,
        "refusals_go_on": False,
        "passed": False,
        "examples": example_lines(failed),
    }
    assert incident.items() >= {**expected, "sentence": summarize(failed)}.items()
    document = report.build_junit_report(outcomes, 7, 1)
    suite = ElementTree.fromstring(document)
    assert (document[:5], suite.tag, suite.findtext("system-out")) == (
        b"<?xml",
        "testsuite",
        "\n".join(conditions),
    )
    assert [
        (case.get("name"), float(case.get("time")), [(child.tag, child.get("message")) for child in case])
        for case in suite.findall("testcase[@classname='aurora-lab.drill']")
    ] == [
        ("a", 14, [("failure", summarize(failed))]),
        ("b", 7, []),
        ("b: lost rows", 0, [("skipped", summarize(unchecked).splitlines()[1])]),
        ("c", 0, [("skipped", "why")]),
        ("d", 0, [("error", "oh")]),
    ]


@pytest.mark.parametrize(
    ("fields", "mark"),
    [({"confirmed": 1}, "✓"), ({}, "?"), ({"mistakes": ["ended"]}, "✗"), ({"skipped": "why"}, "-")],
)
def test_summary_starts_with_the_verdict(fields: dict[str, Any], mark: str) -> None:
    console = Console(file=io.StringIO())
    report.print_summary(Outcome("a", "…", **fields), console, "1 of 1")
    assert console.file.getvalue().startswith(f"{mark} a ")
