"""A class of learners whose submissions have cached grades, so that `aurora-lab grade` doesn't need a region."""

import csv
import os
import re
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from zipfile import ZipFile, ZipInfo

import pytest
from click.testing import CliRunner
from click.testing import Result as CliResult

from aurora_lab.cli.main import main
from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import find_places
from aurora_lab.grader import batch
from aurora_lab.grader.forked import NOTHING_SHARED
from aurora_lab.grader.grade import BatchResult, GradeOptions, Result
from aurora_lab.grader.lesson_info import max_points_by_exercise
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions import run
from aurora_lab.grader.submissions.attribution import identify_submitters, read_canvas_upload
from aurora_lab.grader.submissions.discovery import collect_submissions
from aurora_lab.grader.submissions.grade_store import GradeStore, content_hash, grading_digest
from support.fakes.script import patch_imports


def make_results(lesson: str, solved: int, *, seen: str = "seen", answer: str = "") -> list[Result]:
    """Return the grading results of a lesson whose first `solved` exercises pass."""
    return [
        Result(
            *("x", f"{exercise} A title", lesson, "exercise", exercise, number < solved),
            *(
                "" if number < solved else "a-mistake",
                seen,
                "this",
                "why",
                points * (number < solved),
                points,
                (),
            ),
            answer,
        )
        for number, (exercise, points) in enumerate(max_points_by_exercise(lesson).items())
    ]


def write_answered_notebook(folder: Path, lesson: str, answers: Mapping[str, str]) -> Path:
    """Write a learner's notebook with `answers`, which are keyed by exercise, and return its path."""
    original = find_places().notebook_path(lesson)
    notebook = notebooks.read(original)
    for cell in notebook.cells:
        if (mark := notebooks.cell_mark(cell)).get("role") == "answer":
            cell.source = answers.get(mark["exercise"], cell.source)
    folder.mkdir(parents=True, exist_ok=True)
    (folder / original.name).write_text(notebooks.dumps(notebook), encoding="utf-8")
    return folder / original.name


@cache
def scored_notebook(solved: int, lesson: str = "00", note: str = "") -> str:
    """Return a lesson with a cell that tells `stub_grading` how many exercises pass. `note` makes it another file."""
    notebook = notebooks.read(find_places().notebook_path(lesson))
    notebook.cells = [cell for cell in notebook.cells if notebooks.cell_mark(cell).get("role") == "check"]
    notebook.cells[-1].source += f"\n# solved: {solved} of lesson {lesson} {note}"
    return notebooks.dumps(notebook)


def stub_grading(monkeypatch: pytest.MonkeyPatch, sandbox: str = "") -> list[GradeOptions]:
    """Grade each `scored_notebook` without a kernel or a region. Return a growing list of each batch's options."""
    used_options: list[GradeOptions] = []

    def grade_batch(paths: Sequence[Path], options: GradeOptions) -> BatchResult:
        used_options.append(options)
        pattern = re.compile(r"# solved: (\d+) of lesson (\d\d)")
        scores = [pattern.findall(path.read_text(encoding="utf-8"))[0] for path in paths]
        results = tuple(make_results(lesson, int(solved)) for solved, lesson in scores)
        return BatchResult(results=results, sandbox=sandbox, output="")

    patch_imports(monkeypatch, run, clean_up_orphans=lambda: None)
    patch_imports(monkeypatch, batch, select_level=lambda _level: "limits")
    patch_imports(monkeypatch, batch, grade_batch=grade_batch)
    patch_imports(monkeypatch, batch, sharing=lambda *_: nullcontext(NOTHING_SHARED))
    return used_options


@dataclass
class GradedClass:
    """A folder with submissions in `class/` and their grades in `grades/`."""

    folder: Path

    def submit(self, name: str, solved: int, lesson: str = "00", content: str = "") -> Path:
        path = self.folder / "class" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content or f"{name}: {solved}")
        return self.store_grades(path, solved, lesson)

    def store_grades(self, path: Path, solved: int, lesson: str = "00") -> Path:
        """Store grades for the submissions in a file or a zip archive."""
        grades = GradeStore(self.folder / "grades")
        scratch = self.folder / "unpacked"
        scratch.mkdir(exist_ok=True)
        files = collect_submissions([self.folder / "class"], scratch).files
        for file, person in zip(files, identify_submitters(files), strict=True):
            if file.name.startswith(str(path)):
                data = file.path.read_bytes()
                submission = Submission(
                    file.name,
                    results=make_results(lesson, solved),
                    student=person.name,
                    student_id=person.id,
                    digest=grading_digest(data, lesson),
                    content=content_hash(data),
                    late=read_canvas_upload(file)[0],
                    feedback=person.feedback_path,
                    platform=person.platform,
                )
                grades.add(submission)
        grades.save()
        return path

    def grade(self, *options: str, paths: Sequence[str] = ("class",), subfolder: str = ".") -> CliResult:
        """Run `aurora-lab grade` in the class's folder, or in a subfolder."""
        original_cwd = Path.cwd()
        os.chdir(self.folder / subfolder)
        try:
            return CliRunner().invoke(
                main, ["grade", *paths, "--report", str(self.folder / "grades"), *options]
            )
        finally:
            os.chdir(original_cwd)

    def grade_with_roster(self, roster: str | bytes, *options: str) -> tuple[list[list[str]], str]:
        """Return the rows of the gradebook for `roster`, and the command's output."""
        path = self.folder / "roster.csv"
        path.write_bytes(roster if isinstance(roster, bytes) else roster.encode())
        result = self.grade("--roster", str(path), *options)
        return self.read_csv("gradebook.csv"), result.output

    def download(self, files: Mapping[str, str | bytes], name: str = "download.zip") -> str:
        """Write a platform's zip, in which every file has the same time, and return its name."""
        with ZipFile(self.folder / name, "w") as archive:
            for member, content in files.items():
                archive.writestr(ZipInfo(member, (2026, 12, 3, 9, 0, 0)), content)
        return name

    def grade_download(self, files: Mapping[str, str | bytes], roster: str, *options: str) -> CliResult:
        """Grade a zip of `scored_notebook`s, which needs `stub_grading`. Without files, use the stored grades."""
        (self.folder / "roster.csv").write_bytes(roster.encode())
        return self.grade("--roster", "roster.csv", *options, paths=[self.download(files)] if files else [])

    def paste(self, output: str) -> None:
        """Append the lines that `grade` has printed for pasting to the file that it names."""
        ((path, lines),) = re.findall(r"line to (.+?\.csv).*:\n((?:  .*\n)+)", output)
        with (self.folder / path).open("a", encoding="utf-8") as file:
            file.write(lines)

    def read_marks(self, column: str) -> list[str]:
        """Return a column of the gradebook, without Canvas's row of maxima."""
        header, *rows = self.read_csv("gradebook.csv")
        return [row[header.index(column)] for row in rows if "Points Possible" not in row[0]]

    def read_report(self, name: str) -> str:
        return (self.folder / "grades" / name).read_text(encoding="utf-8")

    def read_csv(self, name: str) -> list[list[str]]:
        text = (self.folder / "grades" / name).read_text(encoding="utf-8-sig")
        return list(csv.reader(text.splitlines()))
