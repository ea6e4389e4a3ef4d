"""`aurora-lab grade`: grades lesson notebooks and writes the reports."""

import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from datetime import datetime
from pathlib import Path

import click

from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.options import RUNTIMES
from aurora_lab.cli.teaching.grade_options import (
    PassMark,
    parse_column,
    parse_count_option,
    parse_lessons,
    parse_maximum,
    parse_pass_mark,
)
from aurora_lab.course.formats.own_words import lessons_with_variants
from aurora_lab.course.places import find_places
from aurora_lab.grader.batch import default_job_count
from aurora_lab.grader.distributed import DistributedGradingError
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.grader.lesson_info import lesson_titles
from aurora_lab.grader.report import Submission, exercise_title
from aurora_lab.grader.sandbox.base import SandboxError
from aurora_lab.grader.sandbox.factory import SANDBOX_LEVELS
from aurora_lab.grader.submissions.assignments import (
    BEST_ATTEMPT,
    LAST_ATTEMPT,
    Assignment,
    AssignmentError,
    AssignmentOptions,
    Assignments,
)
from aurora_lab.grader.submissions.autograder import (
    AUTOGRADER_FORMATS,
    autograder_results_path,
    write_autograder_results,
)
from aurora_lab.grader.submissions.changed_marks import describe_grader_notes, describe_regrading
from aurora_lab.grader.submissions.csv_tables import TableError
from aurora_lab.grader.submissions.discovery import TooManyFilesError
from aurora_lab.grader.submissions.grade_store import GradeStore, GradeStoreError
from aurora_lab.grader.submissions.gradebook_columns import assign_columns, with_joint_lessons
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.matching import describe_matches
from aurora_lab.grader.submissions.migration import WITHDRAWN_NOTE
from aurora_lab.grader.submissions.mismatches import merged_attempt_warnings, wrong_lesson_warnings
from aurora_lab.grader.submissions.proposal import choose_lessons
from aurora_lab.grader.submissions.report_folder import validate_report_folder
from aurora_lab.grader.submissions.results import write_class_results
from aurora_lab.grader.submissions.roster import Roster, RosterError, read_roster
from aurora_lab.grader.submissions.run import (
    GradingSummary,
    PreparedRun,
    apply_assignments,
    assign_files,
    grade_submissions,
    prepare_options,
    prepare_run,
)
from aurora_lab.grader.submissions.similarity import (
    ADVICE,
    find_similar_submissions,
    find_solution_copies,
    write_findings,
)
from aurora_lab.grader.submissions.teams import Teams, read_teams

EXIT_INTERRUPTED = 130
"""The shell's conventional exit code after Ctrl-C."""


@click.command("grade")
@click.argument("notebooks", nargs=-1, type=click.Path(path_type=Path))
@click.option(
    "--report",
    type=click.Path(path_type=Path),
    help="Write the grades to this folder, and merge them with earlier ones.",
)
@click.option(
    "--lesson",
    "lessons",
    default="",
    metavar="NUMBER",
    help="The assignment's lesson, or several: 05,06. With one --column, they get one mark. Other lessons give none.",
)
@click.option(
    "--count",
    multiple=True,
    metavar="core|all|EXERCISES",
    help="What counts: the core (default), all with the optional ones, or a list such as core,05.5 or 05.1,05.2.",
)
@click.option(
    "--sandbox",
    type=click.Choice(["auto", *SANDBOX_LEVELS]),
    default="auto",
    help="How to isolate submissions. auto picks the strongest sandbox that passes its probe, and never limits.",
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
    show_default=False,
)
@click.option(
    "--jobs",
    type=click.IntRange(1, 64),
    help="How many notebooks this machine grades in parallel (default: two per CPU, if memory allows).",
)
@click.option(
    "--on",
    "scheduler_address",
    default="",
    metavar="ADDRESS",
    help="Grade on the workers of a Dask scheduler with mutual TLS, such as tls://HOST:8786.",
)
@click.option(
    "--need",
    default="0",
    callback=parse_pass_mark,
    metavar="POINTS|PERCENT%",
    help="The pass mark: exit code 1 if a notebook has fewer of the points that count, or a smaller share.",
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
    metavar="[LESSON=]NAME",
    help="The assignment's column in the roster (default: the one named after the lesson).",
)
@click.option(
    "--out-of",
    "maxima",
    multiple=True,
    metavar="[LESSON=]NUMBER",
    help="The maximum of the assignment's column, to which points are scaled (default: what the roster says).",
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
@click.option(
    "--overwrite",
    is_flag=True,
    help="Replace all marks that others have entered. For one learner, use an adjustment.",
)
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
    help="Which submission counts if a learner has several (default: the best).",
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
    lessons: str,
    count: tuple[str, ...],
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
    attempt: str | None,
    again: bool,
    platform: str | None,
) -> None:
    """Grade NOTEBOOKS, each in a fresh region. A folder or a zip file stands for every notebook in it.

    A notebook runs from top to bottom, with the lesson's original checks. Points depend on the state of the region
    at each check. With --report, unchanged submissions keep their grades, and new ones are added.

    The report folder remembers each assignment's --count, --column, --out-of, --attempt and --due. With --lesson and
    no NOTEBOOKS, its reports are written again from the stored grades.
    """
    _validate_notebooks(
        notebooks,
        has_assignment=bool(report and report.is_dir() and lessons),
        needs_notebooks=bool(platform or need.value or again),
    )
    _validate_option_dependencies(
        bool(report or dry_run),
        roster,
        adjustments,
        needs_roster=bool(seed or columns or maxima or overwrite or teams_file),
    )
    if jobs and scheduler_address:
        click.echo("--jobs doesn't apply with --on: each worker uses all of its own CPUs.", err=True)
    wanted = AssignmentOptions(
        parse_lessons(lessons),
        parse_count_option(count),
        dict(map(parse_column, columns)),
        dict(map(parse_maximum, maxima)),
        attempt or "",
        due,
    )
    with _explain_errors(report):
        class_roster = read_roster(roster) if roster else None
        if report is not None:
            validate_report_folder(report, roster, (adjustments, teams_file))
        options = GradeOptions(
            runtime=runtime, sandbox=sandbox, cell_timeout_seconds=cell_seconds, memory_mib=memory
        )
        grades = GradeStore(report, regrade=again, options=options)
        assignments = Assignments(report, grades.inherited_lessons)
        wanted = replace(
            wanted, lessons=with_joint_lessons(wanted.lessons, assignments, class_roster, wanted.columns)
        )
        lesson = min(wanted.lessons) if len(wanted.lessons) == 1 else ""
        teams = Teams(report, class_roster)
        members = read_teams(teams_file, class_roster) if teams_file and class_roster else None
        with prepare_run(
            notebooks, grades, lesson=lesson, reports=report, roster=class_roster, seed=seed
        ) as run:
            if notebooks and not run.files and not platform:
                raise CommandError(
                    f"{notebooks[0]} contains no notebook of a lesson, such as 05_hands_on_psql.ipynb."
                )
            announcements = _set_up_assignments(run, grades, assignments, class_roster, wanted)
            if members is not None:
                teams.set_teams(run.lessons, members)
            _announce_left_out(run, has_report=bool(report))
            _print_notes(
                *_describe_matches(run, grades, class_roster, teams, assignments, dry_run=dry_run),
                *announcements,
            )
            if dry_run:
                return
            # Without a sandbox, nothing in the report folder changes.
            with prepare_options(run, options, is_remote=bool(scheduler_address)) as prepared:
                assignments.save()
                teams.save()
                try:
                    graded = grade_submissions(
                        run,
                        grades,
                        replace(prepared, lesson=lesson),
                        jobs or default_job_count(),
                        on_result=_print_grade,
                        notify=_print_notes,
                        scheduler_address=scheduler_address,
                    )
                finally:
                    grades.save()
    errors: Sequence[str] = sorted(
        {f"Not graded yet: {item.student or item.name}." for item in graded.ungraded}
    )
    _report_suspicious_files(run, graded, grades, class_roster, teams, report=report)
    if report is not None:
        try:
            result = write_class_results(
                report,
                grades.all_submissions(),
                class_roster,
                assignments=assignments,
                lessons=run.lessons,
                teams=teams,
                overwrite=overwrite,
                adjustments_file=adjustments,
                left_out={item.file.name: item.file.skip_reason for item in run.left_out},
                ungraded=graded.ungraded,
                announcements=announcements,
            )
        except TableError as error:
            raise CommandError(
                f"{error} The grades are saved. Run the same command again to resume."
            ) from error
        is_affected = result.is_adjusted and bool(platform or need.value)
        _print_notes(
            *["--need and --results-for use the points before adjustments."] * is_affected,
            *result.notes,
            f"The grades are in {report}.",
        )
        errors = result.errors
    if platform:
        _write_platform_results(platform, graded, [*map(assignments.get, sorted(wanted.lessons))])
    has_passed = _check_pass_mark(need, graded, assignments)
    _print_notes(*errors)
    # A platform's results file lists what is missing, and is read only after exit code 0.
    if not has_passed or (errors and not platform):
        sys.exit(1)


def _check_pass_mark(need: PassMark, graded: GradingSummary, assignments: Assignments) -> bool:
    """Print each notebook that is below the pass mark, and return whether none is."""
    shortfalls = [
        (item, message)
        for item in graded.submissions
        if (message := need.format_shortfall(item, assignments.get(item.expected_lesson)))
    ]
    _print_notes(*(message for item, message in shortfalls if item.results))
    return not shortfalls


@contextmanager
def _explain_errors(report: Path | None) -> Iterator[None]:
    try:
        yield
    except (
        AssignmentError,
        RosterError,
        GradeStoreError,
        TooManyFilesError,
        DistributedGradingError,
        SandboxError,
    ) as error:
        raise CommandError(str(error)) from error
    except KeyboardInterrupt:
        resume_hint = (
            f" The grades so far are in {report}; run the same command again to resume." if report else ""
        )
        click.echo(f"Stopped.{resume_hint}", err=True)
        sys.exit(EXIT_INTERRUPTED)


def _set_up_assignments(
    run: PreparedRun,
    grades: GradeStore,
    assignments: Assignments,
    roster: Roster | None,
    wanted: AssignmentOptions,
) -> list[str]:
    """Decide the run's assignments, apply them to its files, and describe them. Raise AssignmentError."""
    lessons = choose_lessons(run, grades, assignments, roster, wanted)
    assign_files(run, lessons, grades, assignments)
    assignments.apply_options(lessons, wanted)
    notes = []
    for lesson in sorted(lessons):
        rules = assignments.get(lesson).describe()
        if roster is not None or rules or len(lessons) > 1:
            subject = "The assignment is lesson" if len(lessons) == 1 else "Lesson"
            notes.append(f"{subject} {lesson}, {lesson_titles().get(lesson, '')}. {rules}".strip())
    if roster is not None:
        notes += assign_columns(roster, assignments, lessons, wanted)
    elif len(lessons) > 1 and not wanted.lessons:
        notes.append(
            "Each notebook is graded as its own lesson. If only one was assigned, name it with --lesson."
        )
    uses_due = apply_assignments(run, grades, assignments, roster)
    if wanted.due and not any(uses_due.values()):
        raise AssignmentError(
            "--due applies to none of these files. It needs a download that has times and doesn't mark late work "
            "itself: Blackboard's, Brightspace's, Gradescope's, or GitHub Classroom's with its grades as the roster."
        )
    if wanted.due and (without_due := [name for name, is_used in uses_due.items() if not is_used]):
        notes.append(f"--due doesn't apply to: {', '.join(without_due)}.")
    return notes


def _announce_left_out(run: PreparedRun, *, has_report: bool) -> None:
    # A repository may have hundreds of companion files, such as pictures, so list them only in grades.md.
    notable = [
        item for item in run.left_out if not (has_report and item.file.is_companion and item.submitter.name)
    ]
    for item in (*run.files, *notable):
        if item.file.skip_reason:
            _print_notes(f"Left out: {item.file.name}: {item.file.skip_reason}.")


def _describe_matches(
    run: PreparedRun,
    grades: GradeStore,
    roster: Roster | None,
    teams: Teams,
    assignments: Assignments,
    *,
    dry_run: bool,
) -> Iterator[str]:
    """Say how files and learners match. Raise RosterError."""
    current = [item.submission for item in run.files]
    replaced = {stored.place for item in current if (stored := grades.find_previous(item.name))}
    earlier = [
        item
        for item in grades.all_submissions()
        if item.place not in replaced
        and item.expected_lesson in run.lessons
        and (item.student or item.results)
    ]
    assigned = [assignments.get(lesson) for lesson in sorted(run.lessons)]
    return describe_matches(current, earlier, roster, teams=teams, assignments=assigned, dry_run=dry_run)


def _report_suspicious_files(
    run: PreparedRun,
    graded: GradingSummary,
    grades: GradeStore,
    roster: Roster | None,
    teams: Teams,
    *,
    report: Path | None,
) -> None:
    """Warn of misnamed files, merged attempts, changed marks and similar work."""
    all_learners = LearnerIndex(grades.all_submissions(), roster)
    current_names = {
        stored.name for item in graded.submissions if (stored := grades.find_previous(item.name))
    }
    _print_notes(
        *wrong_lesson_warnings(LearnerIndex(graded.submissions, roster)),
        *merged_attempt_warnings(all_learners, current_names),
        *_withdrawn_grade_notes(grades, current_names),
        *teams.describe_team_sizes(run.lessons),
        *describe_regrading(graded.regraded),
        *describe_grader_notes(graded.submissions),
    )
    # Without the files, the comparison would lose some of its findings.
    if run.files:
        _report_similar_submissions(all_learners, teams, run, report)


def _withdrawn_grade_notes(grades: GradeStore, current: set[str]) -> list[str]:
    """Return a note for each earlier submission whose grade was withdrawn because a check had crashed."""
    return [
        f"{item.name} {WITHDRAWN_NOTE} Grade it again."
        for item in grades.all_submissions()
        if item.partial and item.name not in current
    ]


def _validate_notebooks(notebooks: Sequence[Path], *, has_assignment: bool, needs_notebooks: bool) -> None:
    if not notebooks and not has_assignment:
        raise click.UsageError(
            "Name the NOTEBOOKS, or else an assignment's --lesson and its --report folder."
        )
    if not notebooks and needs_notebooks:
        raise click.UsageError("--results-for, --need and --again need the NOTEBOOKS, too.")
    if missing := [path for path in notebooks if not path.exists()]:
        raise CommandError(f"There is no notebook {missing[0]}.")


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


def _print_notes(*messages: str) -> None:
    for message in messages:
        click.echo(message, err=True)


def _report_similar_submissions(
    learners: LearnerIndex, teams: Teams, run: PreparedRun, folder: Path | None
) -> None:
    """Report similar submissions. `grades.md` gets them from the folder, and no feedback does."""
    paths = find_places()
    # In personalized lessons, two learners who got the same names would look similar.
    personalized = lessons_with_variants(paths.checks) if run.variants else ()
    for lesson in sorted(run.lessons.intersection(paths.lesson_numbers())):
        submissions = [item for item in learners.submissions if item.lesson == lesson]
        by_author = [(teams.find_team(item) or learners.learner_for(item).name, item) for item in submissions]
        similarities = find_solution_copies(lesson, by_author)
        if len(by_author) > 1 and lesson not in personalized:
            similarities |= find_similar_submissions(lesson, by_author, run.fingerprints)
        if similarities:
            _print_notes(*similarities, ADVICE)
        if folder:
            write_findings(folder, lesson, similarities)


def _write_platform_results(platform: str, graded: GradingSummary, assigned: Sequence[Assignment]) -> None:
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
    path = write_autograder_results(platform, graded.submissions, assigned)
    click.echo(f"The results for {platform} are in {path}.", err=True)


def _print_grade(submission: Submission, is_cached: bool) -> None:
    if submission.trouble:
        click.echo(f"{submission.name}: not graded. {submission.trouble}")
        return
    lines = [f"{submission.name}: {submission.format_score()}{', as before' if is_cached else ''}"]
    lines += [
        f"  {exercise_title(result)}: {result.seen} [{result.name}]"
        for result in submission.results
        if not (result.passed or is_cached) and (result.answered or submission.counts(result))
    ]
    click.echo("\n".join(lines))
