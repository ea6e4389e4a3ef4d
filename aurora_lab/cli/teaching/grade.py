"""`aurora-lab grade`: grades lesson notebooks and writes the reports."""

from __future__ import annotations

import re
import sys
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

import click

from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.options import RUNTIMES
from aurora_lab.course.formats.own_words import lessons_with_variants
from aurora_lab.course.places import find_places
from aurora_lab.grader.batch import default_job_count
from aurora_lab.grader.distributed import DistributedGradingError
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.grader.report import Submission, exercise_title
from aurora_lab.grader.sandbox.base import SandboxError
from aurora_lab.grader.sandbox.factory import SANDBOX_LEVELS
from aurora_lab.grader.submissions.autograder import (
    AUTOGRADER_FORMATS,
    autograder_results_path,
    write_autograder_results,
)
from aurora_lab.grader.submissions.column_maxima import parse_points
from aurora_lab.grader.submissions.csv_tables import TableError
from aurora_lab.grader.submissions.discovery import TooManyFilesError
from aurora_lab.grader.submissions.grade_store import GradeStore, GradeStoreError
from aurora_lab.grader.submissions.gradebook import GradebookOptions, lesson_titles
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.matching import describe_matches
from aurora_lab.grader.submissions.mismatches import merged_attempt_warnings, wrong_lesson_warnings
from aurora_lab.grader.submissions.outliers import LessonOutlier, find_lesson_outliers
from aurora_lab.grader.submissions.results import write_class_results
from aurora_lab.grader.submissions.roster import Roster, RosterError, read_roster
from aurora_lab.grader.submissions.run import (
    GradingSummary,
    PreparedRun,
    grade_submissions,
    mark_late_files,
    prepare_run,
)
from aurora_lab.grader.submissions.scoring import BEST_ATTEMPT, LAST_ATTEMPT
from aurora_lab.grader.submissions.similarity import find_similar_submissions
from aurora_lab.grader.submissions.teams import Teams, read_teams

EXIT_INTERRUPTED = 130
"""The shell's conventional exit code after Ctrl-C."""


@dataclass(frozen=True, slots=True)
class PassMark:
    """A number of points, or a percentage of a lesson's core points."""

    value: float
    is_percentage: bool

    def format_shortfall(self, submission: Submission) -> str:
        """Return a message if the submission is below the pass mark, or an empty string."""
        if self.is_percentage:
            core = submission.without_extras
            is_below = 100 * core.points < self.value * core.max_points
            detail = f"{core.points} of {core.max_points} core points, and needs {self.value:g}%"
        else:
            is_below = submission.points < self.value
            detail = f"{submission.points} of {submission.max_points} points, and needs {self.value:g}"
        return f"Below the pass mark: {submission.name} has {detail}." if is_below else ""


def _parse_pass_mark(_context: click.Context, _parameter: click.Parameter, text: str) -> PassMark:
    match = re.fullmatch(r"(\d+(?:\.\d+)?) ?(%?)", text.strip())
    if match is None or (float(match[1]) > 100 if match[2] else "." in match[1]):
        raise click.BadParameter(
            f"{text!r} is neither a whole number of points, such as 5, nor a percentage, such as 80%."
        )
    return PassMark(float(match[1]), bool(match[2]))


@click.command("grade")
@click.argument("notebooks", nargs=-1, required=True, type=click.Path(path_type=Path))
@click.option(
    "--report",
    type=click.Path(path_type=Path),
    help="Write the grades to this folder, and merge them with earlier ones.",
)
@click.option("--lesson", default="", help="Grade as this lesson, whatever the notebooks' metadata says.")
@click.option(
    "--sandbox",
    type=click.Choice(["auto", *SANDBOX_LEVELS]),
    default="auto",
    help="How to isolate submissions. auto picks the strongest available sandbox and reports it.",
)
@click.option(
    "--runtime", type=click.Choice(RUNTIMES), default="embedded", help="How to run the database servers."
)
@click.option(
    "--cell-seconds",
    type=click.FloatRange(1, 3600),
    default=30.0,
    help="The timeout for one cell, in seconds.",
)
@click.option(
    "--memory",
    type=click.IntRange(256),
    default=2048,
    help="The memory limit per submission, in MiB (default 2048).",
)
@click.option(
    "--jobs",
    type=click.IntRange(1, 64),
    default=None,
    help="How many notebooks this machine grades in parallel (default: two per CPU, if memory allows).",
)
@click.option(
    "--on",
    "scheduler_address",
    default="",
    metavar="ADDRESS",
    help="Grade on the workers of a Dask scheduler, such as tcp://HOST:8786.",
)
@click.option(
    "--need",
    default="0",
    callback=_parse_pass_mark,
    metavar="POINTS|PERCENT%",
    help="The pass mark: exit code 1 if a notebook has fewer points, or a smaller share of the core points.",
)
@click.option(
    "--roster",
    type=click.Path(path_type=Path),
    help=(
        "The class roster, as CSV exported from your learning platform. gradebook.csv is a copy with the points "
        "added."
    ),
)
@click.option(
    "--column",
    "columns",
    multiple=True,
    metavar="LESSON=NAME",
    help=(
        "The roster column for a lesson's points, such as 05=Homework (default: matched by the lesson's title and "
        "number)."
    ),
)
@click.option(
    "--out-of",
    "maxima",
    multiple=True,
    metavar="LESSON=NUMBER",
    help="The maximum of a lesson's column, to which points are scaled (default: what the roster says).",
)
@click.option(
    "--due",
    type=click.DateTime(["%Y-%m-%d %H:%M", "%Y-%m-%dT%H:%M", "%Y-%m-%d %H:%M%z", "%Y-%m-%dT%H:%M%z"]),
    metavar="TIME",
    help="The deadline, such as 2026-12-01T18:00, for exports that have times but don't mark late work.",
)
@click.option(
    "--dry-run", is_flag=True, help="Only match files, learners and columns. Grade and write nothing."
)
@click.option("--overwrite", is_flag=True, help="Also overwrite points that others have entered.")
@click.option(
    "--adjustments",
    type=click.Path(path_type=Path),
    help="Manual adjustments, as CSV (default: adjustments.csv in the --report folder).",
)
@click.option(
    "--teams",
    "teams_file",
    type=click.Path(path_type=Path),
    help="Team membership, as CSV. One member's submission counts for the whole team.",
)
@click.option("--seed", default="", help="The seed that `handout` used to personalize the courses.")
@click.option(
    "--attempt",
    type=click.Choice([BEST_ATTEMPT, LAST_ATTEMPT]),
    default=BEST_ATTEMPT,
    help="Which submission counts if a learner has several.",
)
@click.option("--again", is_flag=True, help="Regrade everything, even if unchanged since the last report.")
@click.option(
    "--results-for",
    "platform",
    type=click.Choice(list(AUTOGRADER_FORMATS)),
    help="Also write the autograder results file for this platform.",
)
def grade_command(
    *,
    notebooks: tuple[Path, ...],
    report: Path | None,
    lesson: str,
    sandbox: str,
    runtime: str,
    cell_seconds: float,
    memory: int,
    jobs: int | None,
    scheduler_address: str,
    need: PassMark,
    roster: Path | None,
    columns: tuple[str, ...],
    maxima: tuple[str, ...],
    due: datetime | None,
    dry_run: bool,
    overwrite: bool,
    adjustments: Path | None,
    teams_file: Path | None,
    seed: str,
    attempt: str,
    again: bool,
    platform: str | None,
) -> None:
    """Grade NOTEBOOKS, each in a fresh region. A folder or a zip file stands for every notebook in it.

    The lesson's original cells and checks are used, even if a notebook has changed them. Points depend on the state
    of the region afterwards. With --report, unchanged submissions keep their grades, and new ones are added.
    """
    if missing := [path for path in notebooks if not path.exists()]:
        raise CommandError(f"There is no notebook {missing[0]}.")
    _validate_option_dependencies(
        bool(report or dry_run),
        roster,
        adjustments,
        needs_roster=bool(seed or columns or maxima or overwrite or teams_file),
    )
    if jobs and scheduler_address:
        click.echo("--jobs doesn't apply with --on: each worker uses all of its own CPUs.", err=True)
    options = GradeOptions(
        lesson=lesson, runtime=runtime, sandbox=sandbox, cell_timeout_seconds=cell_seconds, memory_mib=memory
    )
    try:
        class_roster = read_roster(roster) if roster else None
        grades = GradeStore(report, regrade=again)
        teams = Teams(report, class_roster)
        members = read_teams(teams_file, class_roster) if teams_file and class_roster else None
        column_names = dict(map(_parse_column, columns))
        column_maxima = dict(map(_parse_maximum, maxima))
        with prepare_run(
            notebooks, grades, lesson=lesson, reports=report, roster=class_roster, seed=seed
        ) as run:
            if not run.files and not platform:
                raise CommandError(
                    f"{notebooks[0]} contains no notebook of a lesson, such as 05_hands_on_psql.ipynb."
                )
            if members is not None:
                teams.set_teams(run.lessons, members)
            gradebook_options = GradebookOptions(column_names, run.lessons, overwrite, column_maxima)
            announced = _announce_matches(
                run, grades, class_roster, teams=teams, options=gradebook_options, folder=report, due=due
            )
            if dry_run:
                return
            teams.save()
            try:
                graded = grade_submissions(
                    run,
                    grades,
                    options,
                    jobs or default_job_count(),
                    on_result=_print_grade,
                    notify=lambda message: click.echo(message, err=True),
                    scheduler_address=scheduler_address,
                )
            finally:
                grades.save()
    except (RosterError, GradeStoreError, TooManyFilesError, DistributedGradingError) as error:
        raise CommandError(str(error)) from error
    except SandboxError as error:
        raise CommandError(f"That sandbox can't be used: {error}.") from error
    except KeyboardInterrupt:
        resume_hint = (
            f" The grades so far are in {report}; run the same command again to resume." if report else ""
        )
        click.echo(f"Stopped.{resume_hint}", err=True)
        sys.exit(EXIT_INTERRUPTED)
    is_complete = not run.skipped and not any(item.trouble for item in graded.submissions)
    outliers = _report_suspicious_files(run, graded, grades, class_roster, teams, report=report)
    if report is not None:
        is_complete &= _write_reports(
            report,
            grades.all_submissions(),
            class_roster,
            gradebook_options,
            attempt=attempt,
            adjustments=adjustments,
            teams=teams,
            outliers=outliers,
            left_out=run.left_out,
            announced=announced,
        )
    if platform:
        _write_platform_results(platform, graded)
        is_complete = (
            True  # the results file lists what is missing, and the platform reads it only after exit code 0
        )
    below_pass_mark = [item for item in graded.submissions if need.format_shortfall(item)]
    _print_notes(*(need.format_shortfall(item) for item in below_pass_mark if item.results))
    if below_pass_mark or not is_complete:
        sys.exit(1)


def _announce_matches(
    run: PreparedRun,
    grades: GradeStore,
    roster: Roster | None,
    *,
    teams: Teams,
    options: GradebookOptions,
    folder: Path | None,
    due: datetime | None,
) -> set[str]:
    """Print how files, learners and columns match, and return the messages. Raise RosterError or CommandError."""
    without_due = mark_late_files(run, roster, options.columns, due and due.astimezone())
    current = [item.submission for item in run.files]
    if without_due and len(without_due) == sum(not item.trouble for item in current):
        raise CommandError(
            "--due applies to none of these files, because their platform marks late work itself or gives no times. "
            "It needs the export of Blackboard or Gradescope, or GitHub Classroom's grades as the roster."
        )
    replaced = {stored.place for item in current if (stored := grades.find_previous(item.name))}
    earlier = [
        item
        for item in grades.all_submissions()
        if item.place not in replaced and (item.student or item.results)
    ]
    _print_notes(*(f"Left out: {name}: {reason}." for name, reason in run.skipped.items()))
    messages = set()
    for message in describe_matches(current, earlier, roster, teams=teams, options=options, folder=folder):
        _print_notes(message)
        messages.add(message)
    if without_due:
        _print_notes(f"--due doesn't apply to: {', '.join(without_due)}.")
    return messages


def _report_suspicious_files(
    run: PreparedRun,
    graded: GradingSummary,
    grades: GradeStore,
    roster: Roster | None,
    teams: Teams,
    *,
    report: Path | None,
) -> list[LessonOutlier]:
    """Warn of wrong lessons, merged attempts and similar work. Return the submissions of a wrong lesson."""
    submitted, all_learners = (
        LearnerIndex(graded.submissions, roster),
        LearnerIndex(grades.all_submissions(), roster),
    )
    assigned_lessons, outliers = find_lesson_outliers(submitted)
    current_names = {
        stored.name for item in graded.submissions if (stored := grades.find_previous(item.name))
    }
    _print_notes(
        *wrong_lesson_warnings(submitted),
        *merged_attempt_warnings(all_learners, current_names),
        *_withdrawn_grade_notes(grades, current_names),
    )
    _print_notes(
        *dict.fromkeys(outlier.teacher_message() for outlier in outliers),
        *teams.describe_team_sizes(assigned_lessons),
    )
    _report_similar_submissions(
        assigned_lessons, all_learners, teams, run, report, has_seed=run.variants is not None
    )
    return outliers


def _withdrawn_grade_notes(grades: GradeStore, current: set[str]) -> list[str]:
    """Return a note for each earlier submission whose grade was withdrawn because a check had crashed."""
    return [
        f"{item.name} no longer has a grade, because an earlier release counted a crashed check as 0 points. "
        "Grade it again."
        for item in grades.all_submissions()
        if item.partial and item.name not in current
    ]


def _validate_option_dependencies(
    has_output: bool, roster: Path | None, adjustments: Path | None, *, needs_roster: bool
) -> None:
    if (roster or adjustments) and not has_output:
        raise CommandError("Also specify a folder with --report, for the gradebook and the feedback.")
    if needs_roster and not roster:
        raise CommandError(
            "--seed, --teams, --column, --out-of and --overwrite need the class roster, too: --roster FILE."
        )
    if adjustments and not adjustments.exists():
        raise CommandError(f"There is no file {adjustments}.")


def _write_reports(
    folder: Path,
    submissions: list[Submission],
    roster: Roster | None,
    gradebook_options: GradebookOptions,
    *,
    attempt: str,
    adjustments: Path | None,
    teams: Teams,
    outliers: list[LessonOutlier],
    left_out: dict[str, str],
    announced: set[str],
) -> bool:
    """Write the feedback and the gradebook, and print the notes that are new. Return whether there were no problems."""
    remarks = {outlier.content_hash: outlier.learner_message() for outlier in outliers}
    try:
        result = write_class_results(
            folder,
            submissions,
            roster,
            policy=attempt,
            gradebook_options=gradebook_options,
            adjustments_file=adjustments,
            teams=teams,
            remarks=remarks,
            left_out=left_out,
        )
    except TableError as error:
        raise CommandError(f"{error} The grades are saved. Run the same command again to resume.") from error
    notes = [note for note in result.notes if note not in announced]
    _print_notes(*notes, *result.errors, f"The grades are in {folder}.")
    return not result.errors


def _print_notes(*messages: str) -> None:
    for message in messages:
        click.echo(message, err=True)


def _report_similar_submissions(
    lessons: set[str],
    learners: LearnerIndex,
    teams: Teams,
    run: PreparedRun,
    folder: Path | None,
    *,
    has_seed: bool,
) -> None:
    """Report similar submissions. They go in a separate file, because learners may see the other reports."""
    paths = find_places()
    # Skip personalized lessons, where two learners who got the same names would look similar.
    personalized = lessons_with_variants(paths.checks) if has_seed else ()
    for lesson in sorted(lessons.intersection(paths.lesson_numbers()).difference(personalized)):
        submissions = [item for item in learners.submissions if item.lesson == lesson]
        by_author = [(teams.find_team(item) or learners.learner_for(item).name, item) for item in submissions]
        similarities = (
            find_similar_submissions(lesson, by_author, run.fingerprints) if len(by_author) > 1 else []
        )
        text = "\n".join(
            [
                *similarities,
                "Similarity proves nothing, and no points were changed. Compare these submissions side by side.",
            ]
        )
        if similarities:
            click.echo(text, err=True)
        if folder and similarities:
            (folder / f"alike-{lesson}.txt").write_text(f"{text}\n", encoding="utf-8")
        elif folder:
            (folder / f"alike-{lesson}.txt").unlink(missing_ok=True)


def _write_platform_results(platform: str, graded: GradingSummary) -> None:
    """Write a platform's results file. If the grader itself failed, raise CommandError instead, because the platform
    would record the failure as zero points.
    """
    if graded.failed:
        autograder_results_path(platform).unlink(missing_ok=True)
        raise CommandError(
            f"No results were written for {platform}, because the grader has failed on "
            f"{', '.join(graded.failed)}, and that would count "
            "as no points. Run the autograder again."
        )
    path = write_autograder_results(platform, graded.submissions)
    click.echo(f"The results for {platform} are in {path}.", err=True)


def _parse_column(text: str) -> tuple[str, str]:
    """Parse LESSON=NAME into a lesson number and a column name. Raise CommandError if it is malformed."""
    lesson, equals, name = text.partition("=")
    if not equals or not name.strip() or not lesson.strip().isdecimal():
        raise CommandError(f"--column {text} is not of the form LESSON=NAME, such as 05=Homework.")
    return lesson.strip().zfill(2), name.strip()


def _parse_maximum(text: str) -> tuple[str, float]:
    lesson, _, number = text.partition("=")
    if not lesson.strip().isdecimal() or not (maximum := parse_points(number)):
        raise CommandError(f"--out-of {text} is not of the form LESSON=NUMBER, such as 05=20.")
    if (lesson := lesson.strip().zfill(2)) not in lesson_titles():
        raise CommandError(f"--out-of {text}: there is no lesson {lesson}.")
    return lesson, maximum


def _print_grade(submission: Submission, is_cached: bool) -> None:
    if submission.trouble:
        click.echo(f"{submission.name}: not graded. {submission.trouble}")
        return
    lines = [
        f"{submission.name}: {submission.points} of {submission.max_points} "
        f"points{submission.points_breakdown}{', as before' if is_cached else ''}"
    ]
    lines += [
        f"  {exercise_title(result)}: {result.seen} [{result.name}]"
        for result in submission.results
        if not (result.passed or is_cached)
    ]
    click.echo("\n".join(lines))
