"""Tests the whole text of a learner's feedback, and the formats in which Canvas gets it."""

import io
import re
from dataclasses import replace
from zipfile import ZipFile

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.grader.report import Attempt, Submission
from aurora_lab.grader.submissions.adjustments import Adjustments
from aurora_lab.grader.submissions.assignments import Assignments
from aurora_lab.grader.submissions.feedback import write_feedback_pages
from aurora_lab.grader.submissions.feedback_files import Feedback, choose_file, render_html
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.scoring import PointsChange, compute_final_grades
from support.grader.graded_class import make_results

SOLVED, OPTIONAL, _, FAILED, *_ = make_results("01", 1)
FEEDBACK = Feedback(
    "Ann <3", ["<h2>A &amp; B</h2>\n<table><tr><td>1</td><td>$2\\</td></tr></table>", "<pre>a\r\n\nb</pre>"]
)


def submit(name: str, *results, **fields) -> Submission:
    fields = {"student": "Ann", "content": name, "handed_in": "2026-12-01T10:00:00+00:00", **fields}
    return Submission(f"class/{name}", results=results, **fields)


def read_page(folder, submissions, changes=()) -> list[str]:
    """Write Ann's page, and return the text of its blocks, with a bar between table cells."""
    learners = LearnerIndex(submissions)
    grades = [
        replace(grade, changes=changes)
        for grade in compute_final_grades(learners, Assignments(), Adjustments())
    ]
    write_feedback_pages(folder, learners, grades, Assignments(), ())
    page = (folder / "Ann.html").read_text(encoding="utf-8").partition("</h1>")[2]
    page = re.sub(r"</t[hd]><t[hd]>", "|", re.sub(r"</(?:div|tr|summary|pre)>", "\n", page))
    return [line for line in re.sub(r"<[^>]*>", "", page).splitlines() if line]


def test_page_has_the_attempt_that_counts_then_the_others_then_unreadable_files(tmp_path):
    untried = replace(OPTIONAL, answered=False, seen="Not answered.")
    failed = replace(FAILED, cells=("the answer cell: OSError",), answer="add()", printed="no room")
    submissions = [
        submit("worse.ipynb", replace(FAILED, expected=""), late=True),
        submit("best.ipynb", replace(SOLVED, answer="crash()"), untried, failed, newer="It is empty."),
        submit("cut.ipynb", trouble="It is cut off."),
    ]
    assert read_page(tmp_path, submissions) == [
        "Summary|Points|Missed",
        "Lesson 01|1 / 2|01.4",
        "Lesson 01: 1 of 2 points (optional: 0 of 1)",
        "These exercises count: 01.1, 01.4.",
        "Your teacher has graded 2 of your attempts. The best one counts.",
        "best.ipynb, 1 of 2 points (optional: 0 of 1) from the checks. This one counts.",
        "A newer file could not be graded: It is empty.",
        *("✓ 01.1 A title: 1 of 1", "Seen: seen", "Your answer", "crash()"),
        *("○ 01.2 A title (optional): 0 of 1", "Not answered."),
        *("✗ 01.4 A title: 0 of 1", "Error: In the answer cell: OSError"),
        *("Seen: seen", "Expected: this", "Why: why", "Your answer", "add()", "It printed:", "no room"),
        "An attempt that doesn't count",
        "worse.ipynb, handed in late, 0 of 1 points from the checks. Another one counts.",
        *("✗ 01.4 A title: 0 of 1", "Seen: seen", "Why: why"),
        *("cut.ipynb", "Not graded: It is cut off."),
        "Hand in the lesson's .ipynb file as JupyterLab saves it, not an export.",
    ]


def test_each_change_by_the_teacher_is_explained(tmp_path):
    changes = [
        PointsChange("01.4", 0.5, "Nearly."),
        PointsChange("01", -1 / 3, "<Late>"),
        PointsChange("01", 0, "Checked."),
        PointsChange("01", 0, "Ill.", is_extension=True),
    ]
    assert read_page(tmp_path, [submit("work.ipynb", SOLVED, FAILED)], changes)[1:8] == [
        "Lesson 01|1.17 / 2|01.4",
        "Lesson 01: 1.17 of 2 points",
        "Changed by your teacher. 01.4: 0.5 instead of 0. Nearly.",
        "Changed by your teacher. -0.33 points. &lt;Late&gt;",
        "Your teacher's note on 01: Checked.",
        "Changed by your teacher. It counts as handed in on time. Ill.",
        "work.ipynb",
    ]


def test_replaced_file_that_counts_shows_its_points(tmp_path):
    earlier = Attempt("01", "2026-11-01T10:00:00+00:00", 2, {"01.1": 1, "01.4": 0}, "replaced")
    assert read_page(tmp_path, [submit("work.ipynb", FAILED, earlier=[earlier])])[4:6] == [
        "An earlier file counts, of which only the points are kept. 01.1: 1 of 1, 01.4: 0 of 1.",
        "An attempt that doesn't count",
    ]


def test_page_names_are_safe_and_never_replace_the_teachers_files(tmp_path):
    (tmp_path / "BO.html").write_bytes(b"my notes \xff")
    names = ["../Ann / Lee.", "Bo", "???", "x" * 101]
    write_feedback_pages(
        tmp_path, LearnerIndex([submit(name, student=name) for name in names]), [], Assignments(), ()
    )
    assert {path.stem for path in tmp_path.iterdir()} == {"Ann_Lee", "BO", "Bo_", "learner", "x" * 100}


def choose_for_canvas(*suffixes: str) -> dict:
    uploads = [
        Submission(f"ann_4711_{number}_work{suffix}", feedback=f"canvas/ann_{number}.html", sequence=number)
        for number, suffix in enumerate(suffixes)
    ]
    return choose_file("canvas", uploads, FEEDBACK)


@pytest.mark.parametrize("suffix", [".py", ".txt", ""])
def test_text_upload_gets_comments(suffix):
    text = "# Feedback for Ann <3\n# A & B\n# 1 $2\\\n#\n# a\n#\n# b\n"
    assert choose_for_canvas(".ipynb", suffix, ".pdf") == {f"ann_1{suffix}": text}


@pytest.mark.parametrize("suffix", [".ipynb", ".json"])
def test_notebook_upload_gets_html_that_markdown_leaves_alone(suffix):
    notebook = notebooks.loads(choose_for_canvas(suffix)[f"ann_0{suffix}"])
    heading, *sections = (cell.source.partition(">")[2] for cell in notebook.cells)
    assert (notebook.metadata.kernelspec.name, heading.startswith("<h1>Feedback for Ann &lt;3</h1>")) == (
        "python3",
        True,
    )
    assert sections == [
        "<h2>A &amp; B</h2>&#10;<table><tr><td>1</td><td>&#36;2&#92;</td></tr></table></div>",
        "<pre>a&#10;&#10;b</pre></div>",
    ]


def test_page_or_zip_upload_gets_the_page_and_a_pdf_gets_nothing():
    page = render_html(FEEDBACK)
    assert [choose_for_canvas(suffix) for suffix in (".html", ".htm", ".pdf")] == [
        {"ann_0.html": page},
        {"ann_0.htm": page},
        {},
    ]
    with ZipFile(io.BytesIO(choose_for_canvas(".zip")["ann_0.zip"])) as archive:
        assert {name: archive.read(name).decode() for name in archive.namelist()} == {"feedback.html": page}
