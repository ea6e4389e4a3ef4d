"""What learners are told: their answers and outputs as text, and forms that platforms take at once."""

from __future__ import annotations

import re
from dataclasses import replace
from html.parser import HTMLParser
from pathlib import Path
from zipfile import ZipFile

import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.feedback import write_feedback_pages
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.roster import Roster, RosterError
from aurora_lab.grader.submissions.scoring import BEST_ATTEMPT, compute_final_grades
from aurora_lab.grader.submissions.uploads import read_upload_paths, write_upload_zip
from support.grader.graded_class import GradedClass, make_results

HOSTILE = '</pre></details><script>alert(1)</script><img src=x onerror=alert(1)> `code` $x$ & "quotes"'


class Tags(HTMLParser):
    """The tags and the texts of a page."""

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


def test_a_page_has_the_answer_and_what_it_printed_as_text(tmp_path: Path) -> None:
    told = [replace(each, answer=HOSTILE, printed=f"{HOSTILE}!") for each in make_results("00", 1)[:2]]
    submission = Submission("00.ipynb", student="Ann", results=told, newer=HOSTILE)
    learners = LearnerIndex([submission])
    write_feedback_pages(tmp_path, learners, compute_final_grades(learners, BEST_ATTEMPT))
    page = (tmp_path / "Ann.html").read_text(encoding="utf-8")
    found = Tags(page)
    assert not found.tags & {"script", "img"}
    assert found.texts.count(HOSTILE) == 2
    assert found.texts.count(f"{HOSTILE}!") == 2
    # A wrong answer is open, a right one can be opened.
    assert re.findall(r"<details( open)?>", page) == ["", " open"]


def test_an_error_beside_a_right_answer_is_a_remark(tmp_path: Path) -> None:
    first, *others = make_results("00", 2)
    told = [replace(first, cells=("the answer cell: NameError: name 'shopp' is not defined",)), *others]
    learners = LearnerIndex([Submission("00.ipynb", student="Ann", results=told)])
    write_feedback_pages(tmp_path, learners, compute_final_grades(learners, BEST_ATTEMPT))
    texts = " ".join(Tags((tmp_path / "Ann.html").read_text(encoding="utf-8")).texts)
    assert "An error that cost nothing, in the answer cell: NameError: name 'shopp' is not defined" in texts


UPLOADS = {
    "moodle": (
        "Bo_de Lee_4711_assignsubmission_file/00_start_here.ipynb",
        "Bo de Lee_4711_assignsubmission_file/feedback.html",
    ),
    "canvas": ("submissions/leebo_LATE_4711_98765_00_start_here.ipynb", "leebo_4711_98765_feedback.html"),
    "ilias": (
        "Abgaben/Lee_Bo_blee_4711/00_start_here.ipynb",
        "multi_feedback/Lee_Bo_blee_4711/feedback.html",
    ),
}


@pytest.mark.parametrize("platform", UPLOADS)
def test_a_platform_takes_back_the_feedback_for_all(tmp_path: Path, platform: str) -> None:
    handed_in, taken = UPLOADS[platform]
    taught = GradedClass(tmp_path)
    taught.submit(handed_in, 2)
    taught.submit(handed_in.replace("4711", "4712").replace("Bo", "Ann"), 4)
    assert taught.grade().exit_code == 0
    with ZipFile(tmp_path / "grades" / f"feedback-{platform}.zip") as archive:
        pages = {name: archive.read(name).decode() for name in archive.namelist()}
    assert set(pages) == {taken, taken.replace("4711", "4712").replace("Bo", "Ann")}
    assert "2 of 6 points" in pages[taken]
    assert "4 of 6 points" not in pages[taken]


def test_two_files_of_one_upload_share_a_page(tmp_path: Path) -> None:
    taught = GradedClass(tmp_path)
    taught.submit("Ann_4711_assignsubmission_file/00_start_here.ipynb", 2)
    taught.submit("Ann_4711_assignsubmission_file/05_hands_on_psql.ipynb", 2, "05")
    taught.submit("Ann_5822_assignsubmission_file/01_what_aurora_is.ipynb", 2, "01")
    taught.grade()
    with ZipFile(tmp_path / "grades" / "feedback-moodle.zip") as archive:
        lessons = [
            re.findall(r"Lesson (\d\d):", archive.read(name).decode()) for name in sorted(archive.namelist())
        ]
    assert lessons == [["00", "05"], ["01"]]
    assert [path.name for path in (tmp_path / "grades" / "feedback").iterdir()] == ["Ann.html"]


def test_pages_under_a_learners_former_name_go(tmp_path: Path) -> None:
    taught = GradedClass(tmp_path)
    taught.submit("smithann_4711_815_00_start_here.ipynb", 2)
    taught.grade()
    feedback = tmp_path / "grades" / "feedback"
    (feedback / "mine.html").write_text("<p>notes")
    assert {path.name for path in feedback.iterdir()} == {"smithann.html", "mine.html"}
    taught.grade_with_roster("Name\nAnn Smith\n")
    assert {path.name for path in feedback.iterdir()} == {"Ann_Smith.html", "mine.html"}


ROSTER = Roster(["Name", "ID"], [["Ann Smith", "a1"], ["Lee, Bo", "b2"], ["Cy Fox", "c3"]])
WORKSHEET = 'Identifier,"Full name",Grade\n"Participant 4711","Ann Smith",\n"Participant 4712","Bo Lee",\n'


@pytest.mark.parametrize(
    ("names", "taken"),
    [
        (
            [],
            [
                "Ann Smith_4711_assignsubmission_file/course.zip",
                "Bo Lee_4712_assignsubmission_file/course.zip",
            ],
        ),
        (
            ["smithann_4711_98765_a.txt", "leebo_4712_98766_b.txt"],
            ["smithann_4711_98765_course.zip", "leebo_4712_98766_course.zip"],
        ),
        (
            [f"Group A-{name}_assignsubmission_file/a.txt" for name in ("Ann Smith_4711", "Bo Lee_4712")],
            [
                f"Group A-{name}_assignsubmission_file/course.zip"
                for name in ("Ann Smith_4711", "Bo Lee_4712")
            ],
        ),
        (
            ["multi_feedback_X/Smith_Ann_a1_7/", "multi_feedback_X/Lee_Bo_b2_8/"],
            ["multi_feedback/Smith_Ann_a1_7/course.zip", "multi_feedback/Lee_Bo_b2_8/course.zip"],
        ),
    ],
)
def test_a_platform_takes_a_course_for_each_learner(
    tmp_path: Path, names: list[str], taken: list[str]
) -> None:
    courses = {row: tmp_path / name for row, name in enumerate(("Ann", "Bo", "Cy"))}
    for folder in courses.values():
        folder.mkdir()
        (folder / "README.md").write_text(folder.name)
    like = tmp_path / ("download.zip" if names else "worksheet.csv")
    if names:
        with ZipFile(like, "w") as archive:
            for name in names:
                archive.writestr(name, "")
    else:
        like.write_text(WORKSHEET)
    places = read_upload_paths(like, ROSTER)
    assert places.keys() == {0, 1}
    write_upload_zip(courses, places, tmp_path / "upload.zip")
    with ZipFile(tmp_path / "upload.zip") as archive:
        assert archive.namelist() == taken
        with ZipFile(archive.open(taken[1])) as course:
            assert course.read("Bo/README.md") == b"Bo"


def test_a_download_that_names_nobody_is_refused(tmp_path: Path) -> None:
    (tmp_path / "list.csv").write_text("Name\nAnn Smith\n")
    with pytest.raises(RosterError, match="names nobody of the class"):
        read_upload_paths(tmp_path / "list.csv", ROSTER)


def test_the_command_packs_the_courses_for_the_platform(tmp_path: Path) -> None:
    (tmp_path / "worksheet.csv").write_text(WORKSHEET.rpartition('"Participant 4712"')[0])
    options = [
        "--roster",
        str(tmp_path / "worksheet.csv"),
        "--seed",
        "autumn",
        "--like",
        str(tmp_path / "worksheet.csv"),
    ]
    done = CliRunner().invoke(main, ["handout", str(tmp_path / "class"), *options])
    assert done.exit_code == 0, done.output
    with ZipFile(tmp_path / "class" / "upload.zip") as archive:
        assert archive.namelist() == ["Ann Smith_4711_assignsubmission_file/course.zip"]
        with ZipFile(archive.open(archive.namelist()[0])) as course:
            assert "Ann Smith/lessons/00_start_here.ipynb" in course.namelist()
