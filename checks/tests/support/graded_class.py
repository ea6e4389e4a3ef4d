"""A class whose notebooks are graded already: `aurora-lab grade` finds them unchanged, and needs no region."""

from __future__ import annotations

import csv
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from click.testing import CliRunner
from click.testing import Result as Done

from aurora_lab.cli.main import main
from aurora_lab.course import notebooks
from aurora_lab.course.places import find_places
from aurora_lab.grader.grade import Result
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.attribution import identify_submitters, is_late
from aurora_lab.grader.submissions.discovery import collect_submissions
from aurora_lab.grader.submissions.grade_store import GradeStore, content_hash, grading_digest
from aurora_lab.grader.submissions.scoring import max_points_by_exercise


def results(lesson: str, solved: int, *, seen: str = "seen", answer: str = "") -> list[Result]:
    """What grading says of a lesson whose first exercises are solved."""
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


def answered(folder: Path, lesson: str, answers: Mapping[str, str]) -> Path:
    """A learner's notebook with these answers, by exercise."""
    handed_out = find_places().notebook_path(lesson)
    notebook = notebooks.read(handed_out)
    for cell in notebook.cells:
        if (mark := notebooks.cell_mark(cell)).get("role") == "answer":
            cell.source = answers.get(mark["exercise"], cell.source)
    folder.mkdir(parents=True, exist_ok=True)
    (folder / handed_out.name).write_text(notebooks.dumps(notebook), encoding="utf-8")
    return folder / handed_out.name


@dataclass
class GradedClass:
    """Files in `class/`, and their grades in `grades/`."""

    folder: Path

    def hand_in(self, name: str, solved: int, lesson: str = "00", content: str = "") -> Path:
        path = self.folder / "class" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content or f"{name}: {solved}")
        return self.graded(path, solved, lesson)

    def graded(self, path: Path, solved: int, lesson: str = "00") -> Path:
        """Keep the grades of what is in a file or a zip."""
        grades = GradeStore(self.folder / "grades")
        scratch = self.folder / "unpacked"
        scratch.mkdir(exist_ok=True)
        found = collect_submissions([self.folder / "class"], scratch).files
        for file, person in zip(found, identify_submitters(found), strict=True):
            if file.name.startswith(str(path)):
                read = file.path.read_bytes()
                submission = Submission(
                    file.name,
                    results=results(lesson, solved),
                    student=person.name,
                    student_id=person.id,
                    digest=grading_digest(read, lesson),
                    content=content_hash(read),
                    late=is_late(file),
                    feedback=person.feedback_path,
                )
                grades.add(submission)
        grades.save()
        return path

    def grade(self, *options: str, given: Sequence[str] = ("class",), at: str = ".") -> Done:
        """Run the command in the class's folder, or in one below it."""
        before = Path.cwd()
        os.chdir(self.folder / at)
        try:
            return CliRunner().invoke(
                main, ["grade", *given, "--report", str(self.folder / "grades"), *options]
            )
        finally:
            os.chdir(before)

    def book(self, roster: str | bytes, *options: str) -> tuple[list[list[str]], str]:
        """The gradebook that a roster gives, and what was said."""
        path = self.folder / "roster.csv"
        path.write_bytes(roster if isinstance(roster, bytes) else roster.encode())
        done = self.grade("--roster", str(path), *options)
        return self.table("gradebook.csv"), done.output

    def table(self, name: str) -> list[list[str]]:
        text = (self.folder / "grades" / name).read_text(encoding="utf-8-sig")
        return list(csv.reader(text.splitlines()))
