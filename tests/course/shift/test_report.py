"""Tests the text of a shift's report."""

from aurora_lab.course.shift.incidents import INCIDENTS_BY_NAME
from aurora_lab.course.shift.record import Outcome, ShiftRecord
from aurora_lab.course.shift.remedies import remedy_commands
from aurora_lab.course.shift.report import render_shift_report


def test_report_has_a_row_for_each_incident_and_a_remedy_for_the_missed_one():
    fixed = Outcome("old password", "loyalty", 59, 61, True, ["loyalty", "password"], [], 0, 1500)
    missed = Outcome("old endpoint", "delivery", 600, 9, False, [], ["a was deleted", "b was deleted"], 1, 1)
    report = render_shift_report(ShiftRecord(7, 20, "2026-01-02", 2, [fixed, missed], 500, 2000))
    cause = "delivery used a custom endpoint that still pointed to the old writer"
    lines = report.split("\n")
    assert [[cell.strip() for cell in line.split("|")[1:-1]] for line in (lines[10], *lines[12:14])] == [
        ["at", "what was wrong", "lesson", "you said", "fixed", "harmed", "cost"],
        [
            "0:59",
            "the password of loyalty had expired",
            "14",
            "loyalty password ✓",
            "after 1:01",
            "nobody",
            "$1,500",
        ],
        ["10:00", cause, "03", "nothing ✗", "no", "a was deleted; b was deleted", "$0"],
    ]
    assert set(lines[11]) == {"|", "-"}
    assert len({tuple(index for index, char in enumerate(line) if char == "|") for line in lines[10:14]}) == 1
    assert lines[:10] + lines[14:] == [
        "# A night on call",
        "",
        "2026-01-02, seed 7, up to 20 minutes",
        "",
        "- Causes named: **1 of 2**",
        "- Fixed in time: **1 of 2**",
        "- Fixed without harming anybody: **1 of 2**",
        "- Income: **$500 of $2,000**",
        "- Cost of the incidents: **$1,500**",
        "",
        "",
        "## What would have fixed it",
        "",
        f"At 10:00, {cause} (`delivery reader`):",
        "",
        *(f"    {command}" for command in remedy_commands("old endpoint", "delivery")),
        "",
        INCIDENTS_BY_NAME["old endpoint"].advice,
        "",
        "`aurora-lab shift --missed` replays only the incidents that you missed.",
        "",
    ]
