"""Names the files that `grade` writes to a report folder, and keeps it from overwriting the instructor's."""

from collections.abc import Iterable
from pathlib import Path

from aurora_lab.grader.report import JUNIT_SUITES_NAME
from aurora_lab.grader.submissions.grade_store import GRADES_FILE, GradeStoreError
from aurora_lab.grader.submissions.roster import BRIGHTSPACE, CANVAS, ILIAS, MOODLE

GRADEBOOK_FILE = "gradebook.csv"
READY_FILE = "grades-ready.csv"
FEEDBACK_FOLDER = "feedback"
FEEDBACK_ZIPS = tuple(f"feedback-{platform}.zip" for platform in (BRIGHTSPACE, CANVAS, ILIAS, MOODLE))
OUTPUT_PATTERNS = (
    "grades.csv",
    "grades.md",
    "grades.xml",
    "entered.json",
    "alike-[0-9][0-9].txt",
    "alike-[0-9][0-9].json",
    GRADEBOOK_FILE,
    READY_FILE,
    *FEEDBACK_ZIPS,
)
"""The files that a run replaces, whatever they hold."""


def validate_report_folder(folder: Path, roster: Path | None, other_inputs: Iterable[Path | None]) -> None:
    """Raise GradeStoreError if a run would replace one of its input files, or a file that no run has written.

    The gradebook may be its own roster, since it keeps the roster's cells.
    """
    inputs = [path for path in (roster, *other_inputs) if path and path.exists()]
    is_report_folder = _is_report_folder(folder)
    in_the_way = []
    for output in (path for pattern in OUTPUT_PATTERNS for path in folder.glob(pattern) if path.exists()):
        used_as = [path for path in inputs if path.samefile(output)]
        is_own_roster = output.name == GRADEBOOK_FILE and roster in used_as
        if not is_own_roster and (used_as or not is_report_folder):
            in_the_way.append(str(output))
    if in_the_way:
        raise GradeStoreError(
            f"The reports would overwrite your {', '.join(in_the_way)}. Move what you want to keep, or choose "
            "another folder with --report. Nothing was graded."
        )


def _is_report_folder(folder: Path) -> bool:
    """Check grades.xml too, since GRADES_FILE may have been deleted."""
    junit = folder / "grades.xml"
    return (folder / GRADES_FILE).exists() or (
        junit.is_file() and f'name="{JUNIT_SUITES_NAME}"'.encode() in junit.read_bytes()
    )
