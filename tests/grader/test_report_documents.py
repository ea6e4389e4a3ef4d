"""Tests the whole of each grade report, and that stored grades are read back without loss."""

import json
from dataclasses import replace

import pytest

from aurora_lab.grader.grade import Result
from aurora_lab.grader.report import (
    Attempt,
    Submission,
    format_junit,
    format_markdown,
    join_names,
    path_shortener,
    submission_from_dict,
)
from aurora_lab.grader.submissions.migration import migrate_submission

NAME = "class/ann/01.ipynb"
SOLVED = Result(NAME, "01.1 Crash", "01", "exercise", "01.1", True, "", "Crashed.", "", "", 1, 1, ())
FAILED = Result(
    *(
        NAME,
        "01.4 Replace",
        "01",
        "exercise",
        "01.4",
        False,
        "gone",
        "It is gone.",
        "It is there.",
        "Add it.",
    ),
    *(0, 2, ("the answer cell: OSError",), "delete()", "deleted"),
)
OPTIONAL = replace(SOLVED, item="01.2 Script", exercise="01.2", passed=False, name="no-answer", seen="None.")
OPTIONAL = replace(OPTIONAL, points=0, of=4, answered=False)
FIELDS = {
    "student": "Ann",
    "student_id": "4711",
    "handed_in": "2026-12-01T10:00:00+01:00",
    "digest": "d",
    "content": "c",
    "late": True,
    "graded": "2026-12-03T10:00:00+01:00",
    "place": "../class/ann/01.ipynb",
    "feedback": "moodle/ann/feedback.html",
    "newer": "It is empty.",
    "contains": "01",
    "assignment": "01",
    "partners": [["Bo", "4712"]],
    "platform": "canvas",
    "submitted": "2026-12-02T10:00:00+01:00",
    "sequence": 815,
    "upload": "u",
    "roster_id": "s42",
    "pending_lesson": "01",
    "predictions": {"01.1": "b"},
}
SUBMISSION = Submission(NAME, "(user) apart", [SOLVED, OPTIONAL, FAILED], **FIELDS)
UNGRADED = Submission("other/x.ipynb", trouble="It is [empty].")


def stored(submission: Submission = SUBMISSION) -> dict:
    return json.loads(json.dumps(submission.as_dict()))


def test_json_has_the_totals_and_every_field_of_a_result():
    document = stored()
    *_, failed = document.pop("exercises")
    assert document == FIELDS | {
        "notebook": NAME,
        "lesson": "01",
        "sandbox": "(user) apart",
        "points": 1,
        "of": 7,
        "counted": {"points": 1, "of": 3},
        "core": {"points": 1, "of": 3},
        "extras": {"points": 0, "of": 4},
        "mismatch": "",
        "trouble": "",
        "earlier": [],
    }
    assert failed == {
        "item": "01.4 Replace",
        "exercise": "01.4",
        "passed": False,
        "name": "gone",
        "seen": "It is gone.",
        "expected": "It is there.",
        "explanation": "Add it.",
        "points": 0,
        "of": 2,
        "cells": ["the answer cell: OSError"],
        "answer": "delete()",
        "printed": "deleted",
        "in_doubt": False,
        "note": "",
        "error": "",
        "answered": True,
        "extra": False,
        "counted": True,
    }


def test_stored_submission_is_read_back_with_its_attempts():
    attempt = Attempt(
        *("01", FIELDS["handed_in"], 7, {"01.1": 1, "01.2": 0, "01.4": 0}, "c", True),
        *(FIELDS["graded"], FIELDS["submitted"], 815, "u", []),
    )
    assert SUBMISSION.attempts == [attempt]
    submission = replace(SUBMISSION, earlier=[attempt])
    assert submission_from_dict(stored(submission)) == submission


def test_junit_skips_an_optional_exercise_and_explains_a_failure():
    assert format_junit([SUBMISSION, UNGRADED]).splitlines()[1:] == [
        '<testsuites name="aurora-lab grade">',
        f'  <testsuite name="{NAME}" tests="3" failures="1" errors="0">',
        f'    <testcase classname="{NAME}" name="01.1 Crash" />',
        f'    <testcase classname="{NAME}" name="01.2 Script">',
        '      <skipped message="It doesn\'t count. None." />',
        "      <properties>",
        '        <property name="extra" value="true" />',
        "      </properties>",
        "    </testcase>",
        f'    <testcase classname="{NAME}" name="01.4 Replace">',
        '      <failure type="gone" message="It is gone.">It is there.',
        "Add it.",
        "the answer cell: OSError</failure>",
        "    </testcase>",
        "  </testsuite>",
        '  <testsuite name="other/x.ipynb" tests="1" failures="0" errors="1">',
        '    <testcase classname="other/x.ipynb" name="grading">',
        '      <error message="It is [empty]." />',
        "    </testcase>",
        "  </testsuite>",
        "</testsuites>",
    ]


def test_markdown_lists_learners_by_name_and_then_files_without_an_owner():
    misnamed = Submission("in/lesson 5.ipynb", "(limits) as you", [SOLVED], student="Ängstrom")
    text = format_markdown(
        [UNGRADED, SUBMISSION, misnamed], [("Ann", "01.4", "+1", "a\n<b>")], ["Summary.", ""]
    )
    assert text.split("\n\n") == [
        "# Grades",
        "Summary.",
        "## Files",
        "| learner | file | points |\n|---|---|---|\n| Ängstrom | lesson 5.ipynb | 1 of 1 |\n"
        "| Ann | 01.ipynb | 1 of 3 (optional: 0 of 4) |\n|  | other/x.ipynb | not graded |",
        "Graded (user) apart (1 of the files).",
        "Graded (limits) as you (1 of the files).",
        "## Changed by hand",
        "| learner | exercise | points | reason |\n|---|---|---|---|\n| Ann | 01.4 | +1 | a &lt;b> |",
        "## Ängstrom: lesson 5.ipynb",
        "Is this the right file? Its name suggests lesson 05, but it contains lesson 01, so it was graded as "
        "lesson 01.",
        "- [x] 01.1 Crash: Crashed.",
        "## Ann: 01.ipynb",
        "A newer file could not be graded: It is empty.\n- [x] 01.1 Crash: Crashed.\n"
        "- [ ] 01.2 Script (optional): None.\n- [ ] 01.4 Replace: It is gone.\n  Add it.",
        "## other/x.ipynb",
        "It is \\[empty].\n",
    ]
    assert "\nGraded (user) apart.\n" in format_markdown([SUBMISSION, UNGRADED])


def test_path_keeps_as_many_folders_as_make_it_unique():
    paths = ["term/a/ann/x.ipynb", "term/b/ann/x.ipynb", "term/a/bo/x.ipynb", "x.ipynb"]
    assert list(map(path_shortener(paths * 2), paths)) == [
        "a/ann/x.ipynb",
        "b/ann/x.ipynb",
        "bo/x.ipynb",
        "x.ipynb",
    ]


@pytest.mark.parametrize(
    ("names", "text"), [(["Eva", "émile", "Bo"], "Bo, émile, Eva"), (["Lee, Bo", "Ann"], "Ann; Lee, Bo")]
)
def test_names_are_sorted_without_accents_and_stay_apart(names, text):
    assert join_names(names) == text


@pytest.mark.parametrize(
    ("name", "in_doubt"),
    [("gone", False), ("too-slow", True), ("region-gone", True), ("database-refused", True)],
)
def test_migrated_report_gets_defaults_and_doubts_what_it_may_have_got_wrong(name, in_doubt):
    old_fields = ("item", "exercise", "passed", "seen", "expected", "explanation", "points", "of", "cells")
    result = {field: stored()["exercises"][-1][field] for field in old_fields} | {"name": name}
    document = {"notebook": NAME, "lesson": "01", "sandbox": "", "trouble": "", "exercises": [result]}
    expected = replace(FAILED, name=name, answer="", printed="", in_doubt=in_doubt)
    assert submission_from_dict(migrate_submission(document)) == Submission(
        NAME, results=[expected], earlier=[]
    )
    assert (
        submission_from_dict(migrate_submission(document | {"feedback": "moodle/a/b"})).platform == "moodle"
    )
