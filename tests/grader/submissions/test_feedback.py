"""Tests of the feedback pages for learners, and of their zip archives for learning platforms."""

import re
from dataclasses import replace
from html.parser import HTMLParser
from pathlib import Path
from zipfile import ZipFile

import pytest

from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.adjustments import Adjustments
from aurora_lab.grader.submissions.assignments import Assignments
from aurora_lab.grader.submissions.feedback import write_feedback_pages
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.scoring import compute_final_grades
from support.grader.graded_class import GradedClass, make_results

HOSTILE = '</pre></details><script>alert(1)</script><img src=x onerror=alert(1)> `code` $x$ & "quotes"'

UPLOADS = {
    "moodle": (
        "Bo_de Lee_4711_assignsubmission_file/00_start_here.ipynb",
        "Bo de Lee_4711_assignsubmission_file/feedback.html",
    ),
    "canvas": ("submissions/leebo_LATE_4711_98765_00_start_here.ipynb", "leebo_4711_98765_feedback.ipynb"),
    "brightspace": (
        "4711-815 - Bo Lee - Dec 1, 2026 600 PM/00_start_here.ipynb",
        "4711-815 - Bo Lee - Dec 1, 2026 600 PM/feedback.html",
    ),
    "ilias": (
        "Abgaben/Lee_Bo_blee_4711/00_start_here.ipynb",
        "multi_feedback/Lee_Bo_blee_4711/feedback.html",
    ),
}


class ParsedPage(HTMLParser):
    """The tags and texts of an HTML page. Parsing fails on an event handler attribute."""

    def __init__(self, page: str) -> None:
        super().__init__()
        self.tags: set[str] = set()
        self.texts: list[str] = []
        self.feed(page)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        assert not [name for name, _ in attrs if name.startswith("on")]
        self.tags.add(tag)

    def handle_data(self, data: str) -> None:
        self.texts.append(data)


def test_page_shows_answer_and_output_as_escaped_text(tmp_path: Path) -> None:
    results = [replace(each, answer=HOSTILE, printed=f"{HOSTILE}!") for each in make_results("00", 1)[:2]]
    submission = Submission("00.ipynb", student="Ann", results=results, newer=HOSTILE)
    learners = LearnerIndex([submission])
    write_feedback_pages(
        tmp_path, learners, compute_final_grades(learners, Assignments(), Adjustments()), Assignments(), ()
    )
    page = (tmp_path / "Ann.html").read_text(encoding="utf-8")
    parsed = ParsedPage(page)
    assert not parsed.tags & {"script", "img"}
    assert parsed.texts.count(HOSTILE) == 2
    assert parsed.texts.count(f"{HOSTILE}!") == 2
    # A correct answer is collapsed, and a wrong one is expanded.
    assert re.findall(r"<details( open)?>", page) == ["", " open"]


def test_cell_error_in_passed_exercise_is_shown_as_remark(tmp_path: Path) -> None:
    first, *others = make_results("00", 2)
    results = [replace(first, cells=("the answer cell: NameError: name 'shopp' is not defined",)), *others]
    learners = LearnerIndex([Submission("00.ipynb", student="Ann", results=results)])
    write_feedback_pages(
        tmp_path, learners, compute_final_grades(learners, Assignments(), Adjustments()), Assignments(), ()
    )
    texts = " ".join(ParsedPage((tmp_path / "Ann.html").read_text(encoding="utf-8")).texts)
    assert (
        "No points were lost for an error in the answer cell: NameError: name 'shopp' is not defined" in texts
    )


def test_card_of_failed_exercise_leads_with_the_cells_error(tmp_path: Path) -> None:
    first, *others = make_results("00", 0)
    results = [replace(first, seen="No cluster.", cells=("the answer cell: KeyError: 1",)), *others]
    learners = LearnerIndex([Submission("00.ipynb", student="Ann", results=results)])
    write_feedback_pages(
        tmp_path, learners, compute_final_grades(learners, Assignments(), Adjustments()), Assignments(), ()
    )
    page = (tmp_path / "Ann.html").read_text(encoding="utf-8")
    assert page.index("In the answer cell: KeyError: 1") < page.index("No cluster.")


def test_page_under_former_learner_name_is_deleted(tmp_path: Path) -> None:
    graded_class = GradedClass(tmp_path)
    graded_class.submit("smithann_4711_815_00_start_here.ipynb", 2)
    graded_class.grade()
    feedback = tmp_path / "grades" / "feedback"
    (feedback / "mine.html").write_text("<p>notes")
    assert {path.name for path in feedback.iterdir()} == {"smithann.html", "mine.html"}
    graded_class.grade_with_roster("Name\nAnn Smith\n")
    assert {path.name for path in feedback.iterdir()} == {"Ann_Smith.html", "mine.html"}


@pytest.mark.parametrize("platform", UPLOADS)
def test_feedback_zip_has_one_page_per_learner_in_platform_layout(tmp_path: Path, platform: str) -> None:
    submitted_path, expected = UPLOADS[platform]
    graded_class = GradedClass(tmp_path)
    graded_class.submit(submitted_path, 2)
    graded_class.submit(submitted_path.replace("4711", "4712").replace("Bo", "Ann"), 4)
    assert graded_class.grade().exit_code == 0
    with ZipFile(tmp_path / "grades" / f"feedback-{platform}.zip") as archive:
        pages = {name: archive.read(name).decode() for name in archive.namelist()}
    assert set(pages) == {expected, expected.replace("4711", "4712").replace("Bo", "Ann")}
    assert "2 of 6 points" in pages[expected]
    assert "4 of 6 points" not in pages[expected]


def test_two_files_of_one_moodle_upload_share_one_feedback_page(tmp_path: Path) -> None:
    graded_class = GradedClass(tmp_path)
    graded_class.submit("Ann_4711_assignsubmission_file/00_start_here.ipynb", 2)
    graded_class.submit("Ann_4711_assignsubmission_file/05_hands_on_psql.ipynb", 2, "05")
    graded_class.submit("Ann_5822_assignsubmission_file/01_what_aurora_is.ipynb", 2, "01")
    graded_class.grade()
    with ZipFile(tmp_path / "grades" / "feedback-moodle.zip") as archive:
        lessons = [
            re.findall(r"Lesson (\d\d):", archive.read(name).decode()) for name in sorted(archive.namelist())
        ]
    assert lessons == [["00", "05"], ["01"]]
    assert [path.name for path in (tmp_path / "grades" / "feedback").iterdir()] == ["Ann.html"]
