"""`grade`: points for notebooks of lessons, decided outside of them."""

from __future__ import annotations

import re
import sys
from dataclasses import dataclass
from pathlib import Path

import click

from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.options import RUNTIMES
from aurora_lab.course.own_words import lessons_with_variants
from aurora_lab.course.places import find_places
from aurora_lab.grader.confinement import SandboxError
from aurora_lab.grader.far import ElsewhereError
from aurora_lab.grader.grade import Options
from aurora_lab.grader.many import at_a_time
from aurora_lab.grader.report import Submission, title_of
from aurora_lab.grader.sandbox import LEVELS
from aurora_lab.grader.submissions.alike import alike
from aurora_lab.grader.submissions.counting import BEST, LAST
from aurora_lab.grader.submissions.files import TooManyFilesError
from aurora_lab.grader.submissions.gradebook import Wishes, columns_for
from aurora_lab.grader.submissions.kept import Grades, GradesError
from aurora_lab.grader.submissions.mismatches import merged_files, wrong_lessons
from aurora_lab.grader.submissions.odd_ones import OddOne, odd_ones
from aurora_lab.grader.submissions.people import Learners, Roster, RosterError, read_roster
from aurora_lab.grader.submissions.platforms import PLATFORMS, platforms_file, write_platforms_file
from aurora_lab.grader.submissions.results import write_results
from aurora_lab.grader.submissions.run import Graded, grade_all
from aurora_lab.grader.submissions.tables import TableError
from aurora_lab.grader.submissions.teams import Teams, read_teams

INTERRUPTED = 130
"""The exit code after Ctrl-C, as shells have it."""


@dataclass(frozen=True, slots=True)
class PassMark:
    """A number of points, or a percentage of a lesson's core points."""

    value: float
    is_percentage: bool

    def shortfall(self, item: Submission) -> str:
        """A sentence if a graded notebook is below the mark."""
        if self.is_percentage:
            core = item.core
            is_below = 100 * core.points < self.value * core.of
            has = f"{core.points} of {core.of} core points, and needs {self.value:g}%"
        else:
            is_below = item.points < self.value
            has = f"{item.points} of {item.of} points, and needs {self.value:g}"
        return f"Below the pass mark: {item.name} has {has}." if is_below else ""


def _pass_mark(_context: click.Context, _parameter: click.Parameter, text: str) -> PassMark:
    found = re.fullmatch(r"(\d+(?:\.\d+)?) ?(%?)", text.strip())
    if found is None or (float(found[1]) > 100 if found[2] else "." in found[1]):
        raise click.BadParameter(f"{text!r} is neither a whole number of points, as 5, nor a share, as 80%.")
    return PassMark(float(found[1]), bool(found[2]))


@click.command("grade")
@click.argument("notebooks", nargs=-1, required=True, type=click.Path(path_type=Path))
@click.option(
    "--report", type=click.Path(path_type=Path), help="Write the grades there, and take up those of before."
)
@click.option("--lesson", default="", help="The lesson's number, whatever the notebooks say.")
@click.option(
    "--sandbox",
    type=click.Choice(["auto", *LEVELS]),
    default="auto",
    help="How submissions are kept apart; auto takes the strongest that works here, and says which.",
)
@click.option(
    "--runtime", type=click.Choice(RUNTIMES), default="embedded", help="How PostgreSQL servers are run."
)
@click.option(
    "--cell-seconds", type=click.FloatRange(1, 3600), default=30.0, help="The longest for one cell."
)
@click.option(
    "--memory", type=click.IntRange(256), default=2048, help="MiB for one submission (default 2048)."
)
@click.option(
    "--jobs",
    type=click.IntRange(1, 64),
    default=None,
    help="Notebooks at a time (default: 3 for 2 processors).",
)
@click.option(
    "--on",
    "machines",
    default="",
    metavar="ADDRESS",
    help="Grade on the workers of a Dask scheduler, as tcp://HOST:8786.",
)
@click.option(
    "--need",
    default="0",
    callback=_pass_mark,
    metavar="POINTS|PERCENT%",
    help="The pass mark: exit code 1 if a notebook has fewer points, or a smaller share of the core points.",
)
@click.option(
    "--roster",
    type=click.Path(path_type=Path),
    help="The class's list as CSV, as your learning platform exports it: gradebook.csv is the same with the points.",
)
@click.option(
    "--column",
    "columns",
    multiple=True,
    metavar="LESSON=NAME",
    help="The roster's column for a lesson's points, as 05=Homework; else its title and its number decide.",
)
@click.option("--overwrite", is_flag=True, help="Write over points that others have filled in, too.")
@click.option(
    "--adjustments",
    type=click.Path(path_type=Path),
    help="What you have changed by hand, as CSV; without it, adjustments.csv in the folder of --report.",
)
@click.option(
    "--teams",
    "team_list",
    type=click.Path(path_type=Path),
    help="Who is in which team, as CSV: what one member hands in counts for each.",
)
@click.option("--seed", default="", help="The word with which `handout` gave each learner other names.")
@click.option(
    "--attempt",
    type=click.Choice([BEST, LAST]),
    default=BEST,
    help="Which counts where somebody handed in several.",
)
@click.option(
    "--again", is_flag=True, help="Grade all anew, also what has not changed since the last report."
)
@click.option(
    "--results-for",
    "platform",
    type=click.Choice(list(PLATFORMS)),
    help="Also write the file that this platform reads after its autograder.",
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
    machines: str,
    need: PassMark,
    roster: Path | None,
    columns: tuple[str, ...],
    overwrite: bool,
    adjustments: Path | None,
    team_list: Path | None,
    seed: str,
    attempt: str,
    again: bool,
    platform: str | None,
) -> None:
    """Grade NOTEBOOKS, each in a fresh region. A folder or a zip means every notebook in it.

    Given cells and checks are the lesson's own, whatever a notebook has made of them. What counts is what the
    region shows afterwards. With --report, what has not changed keeps its grades, and others are added.
    """
    if missing := [path for path in notebooks if not path.exists()]:
        raise CommandError(f"There is no notebook {missing[0]}.")
    _refuse_what_lacks_its_other_half(
        report, roster, adjustments, needs_roster=bool(seed or columns or overwrite or team_list)
    )
    options = Options(
        lesson=lesson, runtime=runtime, sandbox=sandbox, cell_seconds=cell_seconds, memory=memory
    )
    try:
        people = read_roster(roster) if roster else None
        grades = Grades(report, anew=again)
        teams = Teams(report, people)
        members = read_teams(team_list, people) if team_list and people else None
        names = dict(map(_column, columns))
        if people:
            columns_for(people, {}, (), names)  # a mistake is said before the grading, and not after it
        try:
            graded = grade_all(
                notebooks,
                grades,
                options,
                jobs or at_a_time(),
                show=_show,
                tell=lambda sentence: click.echo(sentence, err=True),
                machines=machines,
                reports=report,
                roster=people,
                seed=seed,
            )
        finally:
            grades.save()
    except (RosterError, GradesError, TooManyFilesError, ElsewhereError) as error:
        raise CommandError(str(error)) from error
    except SandboxError as error:
        raise CommandError(f"Submissions cannot be kept apart that way: {error}.") from error
    except KeyboardInterrupt:
        kept = f" The grades so far are in {report}; the same command goes on from there." if report else ""
        click.echo(f"Stopped.{kept}", err=True)
        sys.exit(INTERRUPTED)
    if not graded.submissions and not graded.left_out and not platform:
        raise CommandError(f"In {notebooks[0]} there is no notebook of a lesson, as 05_hands_on_psql.ipynb.")
    _note(*(f"Left out: {name}: {why}." for name, why in graded.left_out.items()))
    is_whole = not graded.left_out and not any(item.trouble for item in graded.submissions)
    handed_in, everybody = Learners(graded.submissions, people), Learners(grades.all(), people)
    newest, odd = odd_ones(handed_in)
    current = {stored.name for item in graded.submissions if (stored := grades.before(item.name))}
    _note(*wrong_lessons(handed_in), *merged_files(everybody, current), *_still_not_graded(grades, current))
    if members is not None:
        teams.choose(newest, members)
    _note(*dict.fromkeys(each.for_teacher() for each in odd), *teams.notes(newest))
    _compare(newest, everybody, teams, graded, report, has_seed=bool(seed))
    if report is not None:
        is_whole &= _report(
            report,
            grades.all(),
            people,
            Wishes(names, newest, overwrite),
            attempt=attempt,
            adjustments=adjustments,
            teams=teams,
            odd=odd,
        )
    if platform:
        _tell_platform(platform, graded)
        is_whole = True  # the file says what is missing, and is read only after exit code 0
    below = [item for item in graded.submissions if need.shortfall(item)]
    _note(*(need.shortfall(item) for item in below if item.results))
    if below or not is_whole:
        sys.exit(1)


def _still_not_graded(grades: Grades, current: set[str]) -> list[str]:
    """Names the files of earlier runs whose points were withdrawn just now, because a check had crashed on them."""
    return [
        f"{item.name} has no grade any more: an earlier release counted a crashed check as 0 points. Grade it again."
        for item in grades.all()
        if item.partial and item.name not in current
    ]


def _refuse_what_lacks_its_other_half(
    report: Path | None, roster: Path | None, adjustments: Path | None, *, needs_roster: bool
) -> None:
    if (roster or adjustments) and not report:
        raise CommandError("Name a folder with --report, too: the gradebook and the feedback go there.")
    if needs_roster and not roster:
        raise CommandError(
            "--seed, --teams, --column and --overwrite need the class's list, too: --roster FILE."
        )
    if adjustments and not adjustments.exists():
        raise CommandError(f"There is no file {adjustments}.")


def _report(
    folder: Path,
    submissions: list[Submission],
    roster: Roster | None,
    wishes: Wishes,
    *,
    attempt: str,
    adjustments: Path | None,
    teams: Teams,
    odd: list[OddOne],
) -> bool:
    """Write the results for people and spreadsheets, and print notes for the teacher. Returns whether all is well."""
    remarks = {each.content: each.for_learner() for each in odd}
    try:
        said = write_results(
            folder,
            submissions,
            roster,
            which=attempt,
            wishes=wishes,
            adjusted=adjustments,
            teams=teams,
            remarks=remarks,
        )
    except TableError as error:
        raise CommandError(f"{error} The grades are kept: the same command goes on from there.") from error
    _note(*said.notes, *said.faults, f"The grades are in {folder}.")
    return not said.faults


def _note(*sentences: str) -> None:
    for sentence in sentences:
        click.echo(sentence, err=True)


def _compare(
    lessons: set[str],
    learners: Learners,
    teams: Teams,
    graded: Graded,
    folder: Path | None,
    *,
    has_seed: bool,
) -> None:
    """Say which hand-ins are alike. They get a file of their own, since learners may see the other reports."""
    places = find_places()
    # Where learners have names of their own, two who got the same would seem alike.
    with_own_names = lessons_with_variants(places.checks) if has_seed else ()
    for lesson in sorted(lessons.intersection(places.lesson_numbers()).difference(with_own_names)):
        items = [item for item in learners.submissions if item.lesson == lesson]
        owned = [(teams.of(item) or learners.of(item).name, item) for item in items]
        found = alike(lesson, owned, graded.traces) if len(owned) > 1 else []
        text = "\n".join([*found, "That proves nothing, and changes no points: read them side by side."])
        if found:
            click.echo(text, err=True)
        if folder and found:
            (folder / f"alike-{lesson}.txt").write_text(f"{text}\n", encoding="utf-8")
        elif folder:
            (folder / f"alike-{lesson}.txt").unlink(missing_ok=True)


def _tell_platform(platform: str, graded: Graded) -> None:
    """Write a platform's file. Raises CommandError if it would have a score that nobody has earned."""
    if graded.failed:
        platforms_file(platform).unlink(missing_ok=True)
        raise CommandError(
            f"{platform} gets no results: the grader has failed on {', '.join(graded.failed)}, and that would count "
            "as no points. Run the autograder again."
        )
    path = write_platforms_file(platform, graded.submissions)
    click.echo(f"The results for {platform} are in {path}.", err=True)


def _column(text: str) -> tuple[str, str]:
    """A lesson and the name of its column. Raises CommandError."""
    lesson, equals, name = text.partition("=")
    if not equals or not name.strip() or not lesson.strip().isdecimal():
        raise CommandError(f"--column {text} is not of the form LESSON=NAME, as 05=Homework.")
    return lesson.strip().zfill(2), name.strip()


def _show(item: Submission, before: bool) -> None:
    if item.trouble:
        click.echo(f"{item.name}: not graded. {item.trouble}")
        return
    lines = [
        f"{item.name}: {item.points} of {item.of} points{item.breakdown}{', as before' if before else ''}"
    ]
    lines += [
        f"  {title_of(result)}: {result.seen} [{result.name}]"
        for result in item.results
        if not (result.passed or before)
    ]
    click.echo("\n".join(lines))
