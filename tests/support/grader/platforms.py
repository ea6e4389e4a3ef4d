"""Fake learning platforms, which export a roster and submissions, and import marks.

The layouts follow public examples of each platform's files. Each assignment has 20 points.
"""

# ruff: noqa: ARG002 - only some exports depend on the week

import csv
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from zipfile import ZipFile

NAMES = ("Ann Smith", "Bo Lee", "Cy Young", "Di Wu")
LOGINS = ("asmith", "b_lee", "lee", "dwu")
ANN, BO, CY, DI = PEOPLE = range(4)
TEST_STUDENT = 4
TITLES = ("Homework A", "Homework B", "Homework C")
Table = list[list[str]]


@dataclass(frozen=True)
class Upload:
    week: int
    person: int
    number: int
    """It grows with each upload."""
    files: Mapping[str, str]

    @property
    def time(self) -> datetime:
        return datetime(2026, 11, 1 + 7 * self.week, 8 + self.number % 12, 5).astimezone()


@dataclass
class Platform:
    """An instructor's own list, and a folder for each learner."""

    marks: dict[tuple[int, int], str] = field(default_factory=dict)
    """By week and person."""
    uploads: list[Upload] = field(default_factory=list)
    keeps_attempts = False
    """Whether a download has each learner's earlier attempts, too."""
    feedback_zip = ""

    def submit(self, week: int, person: int, files: Mapping[str, str]) -> None:
        self.uploads.append(Upload(week, person, sum(item.week == week for item in self.uploads), files))

    def latest(self, week: int) -> dict[int, Upload]:
        return {upload.person: upload for upload in self.uploads if upload.week == week}

    def download(self, week: int) -> dict[str, str]:
        uploads = self.uploads if self.keeps_attempts else self.latest(week).values()
        return {
            self.path(upload, name): content
            for upload in uploads
            if upload.week == week
            for name, content in upload.files.items()
        }

    def path(self, upload: Upload, name: str) -> str:
        return f"{NAMES[upload.person]}/{name}"

    def header(self, week: int) -> str:
        return f"{TITLES[week]} (20 points)"

    def options(self, week: int) -> list[str]:
        """What the first run for an assignment needs."""
        return ["--column", TITLES[week]]

    def cells(self, person: int, empty: str = "") -> list[str]:
        return [self.marks.get((week, person), empty) for week in range(3)]

    def export(self, week: int) -> Table:
        rows = ([NAMES[n], LOGINS[n], *self.cells(n), "- sits in front"] for n in PEOPLE)
        return [["Name", "Login", *map(self.header, range(3)), "Notes"], *rows]


class Ilias(Platform):
    feedback_zip = "feedback-ilias.zip"

    def path(self, upload: Upload, name: str) -> str:
        first, last = NAMES[upload.person].split()
        return f"{TITLES[upload.week]}/Abgaben/{last}_{first}_{LOGINS[upload.person]}_{60 + upload.person}/{name}"

    def download(self, week: int) -> dict[str, str]:
        return {**super().download(week), f"{TITLES[week]}/{TITLES[week]}.xlsx": "PK"}


class Sakai(Platform):
    def path(self, upload: Upload, name: str) -> str:
        first, last = NAMES[upload.person].split()
        return (
            f"{TITLES[upload.week]}/{last}, {first}({LOGINS[upload.person]})/Submission attachment(s)/{name}"
        )


@dataclass
class Canvas(Platform):
    """Follows instructure/canvas-lms. Each method names the part of its source."""

    feedback_zip = "feedback-canvas.zip"
    missing_policy: bool = False
    late_deduction: float = 0
    """The points that the Late policy takes from any late submission."""
    has_test_student: bool = False
    deadlines: dict[int, int] = field(default_factory=dict)
    """The number of each week's first late upload."""

    def pass_deadline(self, week: int) -> None:
        """`Submission#score_missing`: the 0 is an ordinary score, and stays when the work arrives."""
        self.deadlines[week] = sum(upload.week == week for upload in self.uploads)
        for person in PEOPLE:
            if self.missing_policy and person not in self.latest(week):
                self.marks.setdefault((week, person), "0.00")

    def is_late(self, upload: Upload) -> bool:
        return upload.number >= self.deadlines.get(upload.week, len(self.uploads))

    def file_id(self, upload: Upload, name: str) -> int:
        return 9000 + 1000 * upload.week + 10 * upload.number + list(upload.files).index(name)

    def path(self, upload: Upload, name: str) -> str:
        user = "".join((*NAMES, "Test Student")[upload.person].lower().split()[::-1])
        late = "_LATE" if self.is_late(upload) else ""
        return f"{user}{late}_{11 + upload.person}_{self.file_id(upload, name)}_{name}"

    def header(self, week: int) -> str:
        return f"{TITLES[week]} ({501 + week})"

    def export(self, week: int) -> Table:
        """`GradebookExporter`: scores are after the late deduction, and the Test Student comes last."""
        names = [", ".join(name.split()[::-1]) for name in NAMES]
        test_student = [
            "Student, Test",
            str(11 + TEST_STUDENT),
            "",
            "4c96" * 10,
            *self.cells(TEST_STUDENT),
            "",
        ]
        return [
            ["Student", "ID", "SIS User ID", "SIS Login ID", *map(self.header, range(3)), "Current Score"],
            ["    Points Possible", "", "", "", "20.00", "20.00", "20.00", "(read only)"],
            *([names[n], str(11 + n), str(14 - n), LOGINS[n], *self.cells(n), "50.00"] for n in PEOPLE),
            *([test_student] if self.has_test_student else []),
        ]

    def import_gradebook(self, path: Path) -> None:
        """`GradebookImporter` skips unchanged scores. `Submission#score_late_or_none` deducts from the others."""
        _, *rows = csv.DictReader(path.read_text(encoding="utf-8-sig").splitlines())
        for row in rows:
            person = int(row["ID"]) - 11
            for week in range(3):
                cell = row[self.header(week)]
                score = cell if cell in ("", "EX") else f"{float(cell):.2f}"
                if score != self.marks.get((week, person), ""):
                    upload = self.latest(week).get(person)
                    if upload and self.is_late(upload) and score not in ("", "EX"):
                        score = f"{max(float(score) - self.late_deduction, 0):.2f}"
                    self.marks[week, person] = score

    def reupload(self, week: int, path: Path) -> dict[int, dict[str, bytes]]:
        """Return the files that each person gets, by name.

        `infer_comment_context_from_filename` ignores a file unless its ids are those of a file in the person's
        submission, and gives it that file's name.
        """
        names = {
            (11 + person, self.file_id(upload, name)): name
            for person, upload in self.latest(week).items()
            for name in upload.files
        }
        received: dict[int, dict[str, bytes]] = {}
        with ZipFile(path) as archive:
            for member in archive.namelist():
                user, file = [int(part) for part in member.split("_") if re.fullmatch(r"\d+", part)][:2]
                if (user, file) in names:
                    received.setdefault(user - 11, {})[names[user, file]] = archive.read(member)
        return received


class Moodle(Platform):
    feedback_zip = "feedback-moodle.zip"

    def path(self, upload: Upload, name: str) -> str:
        return f"{NAMES[upload.person]}_{800 + 10 * upload.week + upload.person}_assignsubmission_file/{name}"

    def header(self, week: int) -> str:
        return "Grade"

    def options(self, week: int) -> list[str]:
        return []

    def export(self, week: int) -> Table:
        header = ["Identifier", "Full name", "Email address", "Status", "Grade", "Maximum grade"]
        table = [[*header, "Last modified (submission)", "Feedback comments"]]
        for n in PEOPLE:
            upload = self.latest(week).get(n)
            person = [f"Participant {800 + 10 * week + n}", NAMES[n], f"{LOGINS[n]}@example.org"]
            status = "Submitted for grading -  - " if upload else "No submission -  - "
            time = f"{upload.time:%A, %d %B %Y, %I:%M %p}" if upload else "-"
            table.append([*person, status, self.cells(n)[week], "20.00", time, "- see me"])
        return table


class Blackboard(Platform):
    keeps_attempts = True

    def path(self, upload: Upload, name: str) -> str:
        return f"{TITLES[upload.week]}_{LOGINS[upload.person]}_attempt_{upload.time:%Y-%m-%d-%H-%M-%S}_{name}"

    def header(self, week: int) -> str:
        return f"{TITLES[week]} [Total Pts: 20 Score] |{901 + week}"

    def export(self, week: int) -> Table:
        table = [["Last Name", "First Name", "Username", *map(self.header, range(3))]]
        for n in PEOPLE:
            cells = [self.marks.get((w, n), "Needs Grading" if n in self.latest(w) else "") for w in range(3)]
            table.append([*NAMES[n].split()[::-1], LOGINS[n], *cells])
        return table


class Brightspace(Platform):
    keeps_attempts = True
    feedback_zip = "feedback-brightspace.zip"

    def path(self, upload: Upload, name: str) -> str:
        time = f"{upload.time:%b} {upload.time.day}, 2026 {f'{upload.time:%I%M %p}'.lstrip('0')}"
        return f"{1003 - upload.person}-{815 + upload.week} - {NAMES[upload.person]} - {time}/{name}"

    def download(self, week: int) -> dict[str, str]:
        # Newest first, so that the zip's order doesn't give the answer.
        return {"index.html": "<html>", **dict(reversed(super().download(week).items()))}

    def header(self, week: int) -> str:
        return f"{TITLES[week]} Points Grade <Numeric MaxPoints:20>"

    def export(self, week: int) -> Table:
        header = [
            "OrgDefinedId",
            "Last Name",
            "First Name",
            *map(self.header, range(3)),
            "End-of-Line Indicator",
        ]
        return [header, *([f"#{1000 + n}", *NAMES[n].split()[::-1], *self.cells(n), "#"] for n in PEOPLE)]


class Gradescope(Platform):
    def path(self, upload: Upload, name: str) -> str:
        return f"assignment_{upload.week}_export/submission_{9000 + 100 * upload.week + upload.number}/{name}"

    def download(self, week: int) -> dict[str, str]:
        entries = (
            f"{self.path(upload, '').split('/')[1]}:\n  :submitters:\n  - :name: {NAMES[n]}\n    :sid: '00{n + 1}'\n"
            f"  :created_at: {upload.time:%Y-%m-%d %H:%M:%S.000000000 %z}\n"
            for n, upload in self.latest(week).items()
        )
        return {
            **super().download(week),
            f"assignment_{week}_export/submission_metadata.yml": "".join(entries),
        }

    def header(self, week: int) -> str:
        return "Total Score"

    def options(self, week: int) -> list[str]:
        return []

    def export(self, week: int) -> Table:
        table = [["Name", "SID", "Total Score", "Max Points", "Status"]]
        for n in PEOPLE:
            score, status = ("0.0", "Ungraded") if n in self.latest(week) else ("", "Missing")
            if (week, n) in self.marks:
                score, status = self.marks[week, n], "Graded"
            table.append([NAMES[n], f"00{n + 1}", score, "20.0", status])
        return table


class GitHubClassroom(Platform):
    def path(self, upload: Upload, name: str) -> str:
        return f"week-{upload.week}-submissions/week-{upload.week}-{LOGINS[upload.person]}/{name}"

    def header(self, week: int) -> str:
        return "points_awarded"

    def options(self, week: int) -> list[str]:
        return []

    def export(self, week: int) -> Table:
        table = [
            [
                "github_username",
                "roster_identifier",
                "submission_timestamp",
                "points_awarded",
                "points_available",
            ]
        ]
        for n in PEOPLE:
            upload = self.latest(week).get(n)
            time = f"{upload.time:%Y-%m-%d %H:%M:%S %z}" if upload else ""
            table.append([LOGINS[n], NAMES[n], time, self.cells(n, "0")[week], "20"])
        return table


PLATFORMS = (Canvas, Moodle, Blackboard, Brightspace, Gradescope, GitHubClassroom, Ilias, Sakai, Platform)
