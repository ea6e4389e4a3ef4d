"""Takes a week's homework to a platform and back.

Lesson 00 has 6 points. Lesson 01's core is its exercises 1, 4 and 5. The assignment has 20 points.
"""

import csv
import html
import json
import re
from dataclasses import dataclass, replace
from io import BytesIO, StringIO
from pathlib import Path
from zipfile import ZipFile

import pytest
from markdown_it import MarkdownIt

from aurora_lab.course.formats import notebooks
from aurora_lab.grader import batch
from aurora_lab.grader.grade import BatchResult
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.feedback_files import Feedback, choose_file
from support.fakes.script import patch_imports
from support.grader.graded_class import GradedClass, make_results, scored_notebook, stub_grading
from support.grader.platforms import (
    ANN,
    BO,
    CY,
    DI,
    PEOPLE,
    PLATFORMS,
    TEST_STUDENT,
    Blackboard,
    Canvas,
    Platform,
    Table,
)

pytestmark = pytest.mark.extended

WEEK = ("--lesson", "00,01", "--column", "Homework A")
PERFECT = {"00": 6, "01": 5}


def to_csv(table: Table) -> str:
    text = StringIO()
    csv.writer(text).writerows(table)
    return text.getvalue()


@dataclass
class Week:
    platform: Platform
    graded: GradedClass

    def submit(self, person: int, solved: dict[str, int], week: int = 0) -> None:
        note = str(len(self.platform.uploads))
        files = {f"{lesson}.ipynb": scored_notebook(count, lesson, note) for lesson, count in solved.items()}
        self.platform.submit(week, person, files)

    def adjust(self, *rows: str) -> None:
        (self.graded.folder / "grades" / "adjustments.csv").write_text(
            "\n".join(["learner,exercise,points,reason", *rows])
        )

    def grade(self, *options: str, week: int = 0, exit_code: int = 0) -> str:
        result = self.graded.grade_download(
            self.platform.download(week), to_csv(self.platform.export(week)), *options
        )
        assert result.exit_code == exit_code, result.output
        return result.output

    def upload(self, week: int = 0) -> list[str]:
        """Import the gradebook into Canvas, and return the marks that it then has."""
        self.platform.import_gradebook(self.graded.folder / "grades" / "gradebook.csv")
        return [self.platform.marks.get((week, person), "") for person in PEOPLE]

    def receive(self, person: int) -> dict[str, bytes]:
        return self.platform.reupload(0, self.graded.folder / "grades" / "feedback-canvas.zip").get(
            person, {}
        )

    def read_feedback(self, person: int) -> str:
        ((name, content),) = self.receive(person).items()
        assert name.endswith(".ipynb")
        notebook = notebooks.loads(content.decode())
        notebooks.validate(notebook)
        return html.unescape(" ".join(cell.source for cell in notebook.cells))


@pytest.fixture
def week(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Week:
    stub_grading(monkeypatch)
    return Week(Canvas(missing_policy=True, has_test_student=True), GradedClass(tmp_path))


def test_week_with_two_lessons_a_late_notebook_and_an_appeal(week: Week) -> None:
    week.platform.late_deduction = 2
    week.platform.marks[0, DI] = "EX"
    week.submit(ANN, {"00": 5, "01": 4})
    week.submit(BO, {"00": 6})
    week.platform.pass_deadline(0)
    output = week.grade(*WEEK)
    assert (
        "No submission for lesson 00: Young, Cy.\nNo submission for lesson 01: Lee, Bo; Young, Cy.\n"
        in output
    )
    assert week.upload() == ["15.56", "13.33", "0.00", "EX"]
    assert "Lessons 00 and 01 together: 6 of 9 points" in week.read_feedback(BO)

    week.platform.marks[0, BO] = "18.00"
    week.submit(CY, PERFECT)
    output = week.grade(*WEEK, exit_code=1)
    assert "may have entered for missing work: Young, Cy has 0.00 in the gradebook but earned 20." in output
    assert "--overwrite" not in output
    assert "automatic mark for missing work" in week.read_feedback(CY)
    assert week.upload() == ["15.56", "18.00", "0.00", "EX"]

    (line,) = re.findall(r'^(  "Young.*)', output, re.MULTILINE)
    week.adjust(line, "Ann Smith,00.6,1,Her answer is right too.")
    for _ in range(2):
        week.grade(*WEEK)
        assert week.upload() == ["17.78", "18.00", "18.00", "EX"]
    assert "20 of 20, before any late penalty that Canvas deducts" in week.read_feedback(CY)
    assert "Her answer is right too." in week.read_feedback(ANN)

    week.platform.marks[1, CY] = "0.00"
    week.submit(CY, {"05": 11}, week=1)
    assert "out of date" not in week.grade("--lesson", "05", "--column", "Homework B", week=1, exit_code=1)
    assert week.upload(1) == ["", "", "0.00", ""]


@pytest.mark.parametrize("platform_type", PLATFORMS)
def test_two_lessons_get_one_mark_on_each_platform(week: Week, platform_type: type[Platform]) -> None:
    week.platform = platform_type()
    week.submit(ANN, PERFECT)
    week.submit(BO, {"00": 3, "01": 1})
    week.submit(CY, {"01": 5})
    for options in (["--lesson", "00,01", *week.platform.options(0)], [], ["--lesson", "01"]):
        week.grade(*options)
        assert week.graded.read_marks(week.platform.header(0))[:3] == ["20", "8.89", "6.67"]

    week.platform.marks |= {(0, ANN): "1.00", (0, BO): "7.00"}
    output = week.grade()
    week.adjust(*re.findall(r"^  (.*Lee.*,earned,)$", output, re.MULTILINE))
    week.grade()
    assert week.graded.read_marks(week.platform.header(0))[1] == "8.89"


@pytest.mark.parametrize(
    ("cell", "row", "mark"),
    [
        ("19.00", "Ann Smith,Homework A,17 of 20", "17.00"),
        ("EX", "Ann Smith,00+01,17 of 20", "17.00"),
        ("19.00", "Ann Smith,Homework A,earned", "13.33"),
        ("5.00", "Ann Smith,Homework A,0", "0.00"),
        ("19.00", "Ann Smith,00.6,1", "19.00"),
        ("19.00", "Ann Smith,01,3 of 3", "19.00"),
        ("5.00", "Ann Smith,00.6,1", "15.56"),
        ("5.00", "Ann Smith,01.9,1", "5.00"),
        ("0.00", "Ann Smith,00,on time", "13.33"),
        ("0.00", "Ann Smith,,on time", "13.33"),
        ("5.00", "Ann Smith,,on time", "5.00"),
        ("5.00", "everybody,00.6,1", "5.00"),
    ],
)
def test_adjustment_replaces_only_its_learners_mark(week: Week, cell: str, row: str, mark: str) -> None:
    week.submit(ANN, {"00": 4, "01": 4})
    week.submit(BO, PERFECT)
    week.platform.marks |= {(0, ANN): cell, (0, BO): "1.00"}
    week.grade(*WEEK, exit_code=cell == "0.00")
    week.adjust(row)
    output = week.grade(*WEEK)
    assert week.upload() == [mark, "1.00", "", ""]
    assert (
        f"Smith, Ann has {cell} in the gradebook" if mark == cell else f"Smith, Ann from {cell}"
    ) in output


@pytest.mark.parametrize(
    ("row", "message"),
    [
        ("Ann Smith,00,17 of 20", "To set it, write `Homework A` instead of 00."),
        ("Ann Smith,Homework A,5", "add the maximum: `5 of 20`"),
        ("late,,50%", "Canvas deducts its own Late policy"),
    ],
)
def test_row_that_could_give_a_wrong_mark_is_refused(week: Week, row: str, message: str) -> None:
    week.platform.deadlines[0] = 0
    week.submit(ANN, PERFECT)
    week.grade(*WEEK)
    week.adjust(row)
    assert message in week.grade(*WEEK, exit_code=1)
    assert week.upload()[ANN] == "20.00"


@pytest.mark.parametrize(
    ("text", "mark"),
    [
        ("", "13.33"),
        ("learner,exercise,points,reason\neverybody,Homework A,110% of earned,Curve.\n", "14.67"),
        ("points;last name;first name;lesson\n50% of earned;Young;Cy;\n", "6.67"),
        ("learner\texercise\tpoints\nlate without policy\t\t50%\nCy Young\t01\t3\n", "11.11"),
    ],
)
def test_pasted_line_enters_the_announced_mark(week: Week, text: str, mark: str) -> None:
    week.platform.pass_deadline(0)
    week.platform.marks[0, CY] = "19.00"
    week.submit(CY, {"00": 4, "01": 4})
    (week.graded.folder / "mine.csv").write_text(text)
    options = [*WEEK, "--adjustments", "mine.csv"] if text else WEEK
    output = week.grade(*options)
    assert f"but earned {mark}." in output
    week.graded.paste(output)
    week.grade(*options)
    assert week.upload()[CY] == mark


def test_late_row_applies_if_canvas_has_no_policy(week: Week) -> None:
    week.platform.deadlines[0] = 0
    week.submit(ANN, PERFECT)
    week.submit(BO, PERFECT)
    week.grade(*WEEK)
    week.adjust("late without policy,,50%", "Bo Lee,01,on time")
    week.grade(*WEEK)
    assert week.upload()[:2] == ["10.00", "20.00"]


def test_canvas_deduction_stays_and_is_not_taken_for_the_teachers_mark(week: Week) -> None:
    week.platform.deadlines[0] = 0
    week.platform.late_deduction = 2
    week.submit(ANN, PERFECT)
    for _ in range(2):
        output = week.grade(*WEEK)
        assert week.upload()[ANN] == "18.00"
    assert "as its Late policy would cause" in output
    assert "18 of 20, lowered from 20" in week.read_feedback(ANN)


def test_notebook_that_cannot_be_graded_is_not_a_lesson_with_no_points(week: Week) -> None:
    week.submit(BO, PERFECT)
    week.platform.submit(0, ANN, {"a.ipynb": scored_notebook(6), "b.ipynb": "{"})
    assert "get no mark until" in week.grade(*WEEK, exit_code=1)
    assert week.upload()[:2] == ["", "20.00"]
    week.adjust("Ann Smith,01,0")
    week.grade(*WEEK)
    assert week.upload()[ANN] == "13.33"


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (WEEK, "No notebook is of lesson 00."),
        (("--lesson", "05", "--column", "Homework A"), "has the marks for lessons 00 and 01, not lesson 05."),
        (("--column", "Homework A"), "has the marks for lessons 00 and 01, not lesson 05."),
    ],
)
def test_another_weeks_download_is_refused(week: Week, options: tuple[str, ...], message: str) -> None:
    for person in (ANN, BO):
        week.submit(person, PERFECT)
        week.submit(person, {"05": 3}, week=1)
    week.grade(*WEEK)
    before = [week.graded.read_report(name) for name in ("assignments.json", "grades.json", "gradebook.csv")]
    assert message in week.grade(*options, week=1, exit_code=1)
    assert [
        week.graded.read_report(name) for name in ("assignments.json", "grades.json", "gradebook.csv")
    ] == before


def test_lesson_can_join_an_assignment_and_leave_it(week: Week) -> None:
    week.submit(ANN, {"00": 6, "01": 1})
    week.grade("--lesson", "01", "--column", "Homework A")
    assert week.upload()[ANN] == "6.67"
    week.grade(*WEEK)
    assert week.upload()[ANN] == "15.56"
    roster = to_csv(week.platform.export(0))
    week.graded.grade_download({}, roster, "--lesson", "01", "--column", "Homework B")
    assert week.upload(1)[ANN] == "6.67"
    week.graded.grade_download({}, to_csv(week.platform.export(0)), "--lesson", "00")
    assert week.upload()[ANN] == "20.00"


def test_test_student_gets_a_mark_but_is_not_in_the_statistics(week: Week) -> None:
    week.submit(ANN, {"00": 5})
    week.submit(BO, {"00": 6})
    assert "Test" not in week.grade("--column", "Homework A") + week.graded.read_report("grades.md")
    week.submit(TEST_STUDENT, {"00": 0})
    output = week.grade()
    assert "of 2 learners and the Test Student. The roster has 4 learners." in output
    assert "Most missed: 00.6 A title (1 of 2). " in output
    assert week.graded.read_marks("Homework A (501)")[TEST_STUDENT] == "0"


@pytest.mark.parametrize(("attempt", "first", "second"), [("best", 1, 0), ("last", 0, 1)])
def test_feedback_on_a_resubmission_leads_with_the_attempt_that_counts(
    week: Week, attempt: str, first: int, second: int
) -> None:
    for solved in (4, 3):
        week.submit(ANN, {"00": solved})
        week.grade("--column", "Homework A", "--attempt", attempt)
    counted, other = week.read_feedback(ANN).split("An attempt that doesn't count")
    assert f"graded 2 of your attempts. The {attempt} one counts." in counted
    assert f"00.4 A title: {first} of 1" in counted
    assert f"00.4 A title: {second} of 1" in other


def test_feedback_has_the_points_of_a_replaced_file_that_counts(week: Week) -> None:
    week.platform = Platform()
    for solved in (4, 3):
        week.submit(ANN, {"00": solved})
        week.grade("--column", "Homework A")
    counted, _ = week.graded.read_report("feedback/Ann_Smith.html").split("An attempt that doesn't count")
    assert "00.4: 1 of 1" in counted


def test_feedback_has_the_format_of_the_learners_upload(week: Week) -> None:
    upload = BytesIO()
    with ZipFile(upload, "w") as archive:
        archive.writestr("work/00.ipynb", scored_notebook(2))
    week.platform.submit(0, ANN, {"all.zip": upload.getvalue()})
    week.platform.submit(0, BO, {"00.ipynb.txt": scored_notebook(3)})
    week.platform.submit(0, CY, {"00.pdf": "%PDF"})
    week.grade("--column", "Homework A", exit_code=1)
    with ZipFile(BytesIO(week.receive(ANN)["all.zip"])) as archive:
        assert b"2 of 6 points" in archive.read("feedback.html")
    text = week.receive(BO)["00.ipynb.txt"].decode()
    assert "# Lesson 00: 3 of 6 points\n" in text
    assert "<" not in text
    assert week.receive(CY) == {}


def test_learners_text_stays_text_in_a_notebooks_markdown() -> None:
    answer = "a = '$1 $2'\n\n# *no* ![heading](x) <b>\\(x\\)"
    submission = Submission("lee_1_901_a.ipynb", feedback="canvas/lee_1_901_feedback.html")
    (text,) = choose_file(
        "canvas", [submission], Feedback("Bo", [f"<pre>{html.escape(answer)}</pre>"])
    ).values()
    page = MarkdownIt().render(notebooks.loads(text).cells[1].source)
    assert re.findall(r"<(\w+)", page) == ["div", "pre"]
    assert answer in html.unescape(page)


def test_new_column_for_blackboard_comes_with_a_warning(week: Week) -> None:
    week.platform = Blackboard()
    week.submit(ANN, {"00": 6})
    output = week.grade("--column", "00 Start here")
    assert "Its maximum is 6, like the lesson's. Blackboard may not import a new column as points." in output


def test_first_run_counts_the_core_of_the_notebooks_edition(
    week: Week, monkeypatch: pytest.MonkeyPatch
) -> None:
    results = [replace(item, core=("03.1", "03.2", "03.3")) for item in make_results("03", 2)]
    patch_imports(monkeypatch, batch, grade_batch=lambda *_: BatchResult((results,), "", ""))
    week.submit(ANN, {"03": 2})
    output = week.grade(
        "--column", "Homework A", "--need", "100%", "--results-for", "classroom50", exit_code=1
    )
    assert ": 2 of 3 points" in output
    report = json.loads((week.graded.folder / "result.json").read_text())
    assert (report["score"], report["max-score"]) == (2, 3)
    assert json.loads(week.graded.read_report("grades.json"))[0]["counted"] == {"points": 2, "of": 3}
    assert week.upload()[ANN] == "13.33"


def test_autograders_maximum_includes_a_lesson_that_is_missing(week: Week) -> None:
    name = week.graded.download({"a.ipynb": scored_notebook(6)})
    week.graded.grade("--lesson", "00,01", "--results-for", "classroom50", paths=[name])
    report = json.loads((week.graded.folder / "result.json").read_text())
    assert (report["score"], report["max-score"]) == (6, 9)
