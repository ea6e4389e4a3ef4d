"""Tests of the JSON, JUnit XML and Markdown grade reports."""

import json
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

from aurora_lab.grader.grade import Result
from aurora_lab.grader.report import Submission, escape_markdown, write_reports

HOSTILE = "<img src=x> ![p](http://h/x) | \u202e `"


def make_result(exercise: str, points: int, seen: str = "seen") -> Result:
    name = "" if points else "a-mistake"
    title = f"{exercise} A title"
    return Result(
        "x", title, "05", "exercise", exercise, bool(points), name, seen, "this", "why", points, 2, ()
    )


def test_json_xml_and_markdown_reports_have_points_and_escape_learner_text(tmp_path: Path) -> None:
    graded = Submission(
        "a|b.ipynb", "(user) apart", [make_result("05.1", 2), make_result("05.2", 0, HOSTILE)]
    )
    ungraded = Submission("c.ipynb", trouble="It could not be graded.")
    write_reports(tmp_path / "new", [graded, ungraded])
    report = json.loads((tmp_path / "new" / "grades.json").read_text())
    assert [(item["points"], item["of"], item["trouble"]) for item in report] == [
        (2, 4, ""),
        (0, 0, "It could not be graded."),
    ]
    assert report[0]["exercises"][1]["name"] == "a-mistake"
    suites = ElementTree.fromstring((tmp_path / "new" / "grades.xml").read_text())
    assert [(suite.get("tests"), suite.get("failures"), suite.get("errors")) for suite in suites] == [
        ("2", "1", "0"),
        ("1", "0", "1"),
    ]
    failure = suites[0][1][0]
    assert (failure.get("type"), failure.get("message")) == ("a-mistake", HOSTILE)
    text = (tmp_path / "new" / "grades.md").read_text()
    assert "| a\\|b.ipynb | 2 of 4 |" in text
    assert "<img" not in text
    assert "![" not in text
    assert "- [x] 05.1 A title" in text


def test_junit_report_drops_only_the_characters_that_xml_forbids(tmp_path: Path) -> None:
    raw = "\x1b[31mred\x00\x08\x0b\x0c\x0e\x1f\uffff\t6:00\u202fPM\n"
    result = replace(make_result("05.1", 0, raw), cells=(raw,))
    write_reports(tmp_path, [Submission(raw, results=[result]), Submission("b", trouble=raw)])
    graded, ungraded = ElementTree.parse(tmp_path / "grades.xml").getroot()
    clean = "[31mred\t6:00\u202fPM\n"
    assert graded.get("name") == clean
    assert (graded[0][0].get("message"), graded[0][0].text) == (clean, f"this\nwhy\n{clean}")
    assert ungraded[0][0].get("message") == clean


def test_backslash_cannot_undo_the_escaping_of_a_link() -> None:
    assert escape_markdown(r"\[x](y)") == r"\\\[x](y)"
