"""The commands for authors: new starts a course, and build, notes, kit and handout generate its material."""

from datetime import datetime
from functools import partial
from pathlib import Path

import click

from aurora_lab.cli.errors import CommandError
from aurora_lab.course.places import COURSE_FILE, CourseError, CoursePaths, find_builtin_course, find_places
lazy from aurora_lab.authoring import animation as readme_animation
lazy from aurora_lab.authoring.build import build_lesson_files
lazy from aurora_lab.authoring.generated_blocks import update_generated_blocks
lazy from aurora_lab.authoring.handout import write_handout, write_personal_handouts
lazy from aurora_lab.authoring.kit import write_kit
lazy from aurora_lab.authoring.notes import format_instructor_notes
lazy from aurora_lab.authoring.scaffold import write_course, write_lesson
lazy from aurora_lab.course.exercises import load_lesson
lazy from aurora_lab.course.formats.lesson_source import read_source
lazy from aurora_lab.grader.submissions.roster import RosterError, read_roster
lazy from aurora_lab.grader.submissions.uploads import describe_upload, read_upload_paths, write_upload_zip


@click.command("new")
@click.argument("folder", type=click.Path(path_type=Path, file_okay=False, resolve_path=True))
def new_command(folder: Path) -> None:
    """Start your own course in FOLDER, with an example lesson and a grading workflow. Nothing is overwritten.

    Inside a course, FOLDER is the name of a lesson to add, such as `backups`.
    """
    for course in (folder, *folder.parents):
        if (course / COURSE_FILE).is_file():
            if folder == course:
                raise CommandError(
                    f"{folder} is a course already. To add a lesson, run there: aurora-lab new NAME"
                )
            write_lesson(CoursePaths(course), folder.name)
            break
    else:
        write_course(folder)
    click.echo("Next, in the course's folder: uv run aurora-lab build")


@click.command("build")
@click.argument("lessons", nargs=-1, metavar="[LESSON]…")
@click.option("--check", is_flag=True, help="Build nothing; fail if a notebook differs from its source.")
@click.option(
    "--keep-outputs",
    is_flag=True,
    help="Run nothing for a lesson whose code is unchanged.",
)
@click.option("--no-wrong-answers", is_flag=True, help="Don't try unanswered cells and known wrong answers.")
@click.option("--film", is_flag=True, help="Only record the README's animation of a failover.")
def build_command(
    lessons: tuple[str, ...], check: bool, keep_outputs: bool, no_wrong_answers: bool, film: bool
) -> None:
    """Build lessons/NN_slug.ipynb and solutions/NN_slug.ipynb from solutions/NN_slug.py.

    LESSON is a number (default: all lessons). The solved notebook is executed in a temporary region. Then the checks
    are tried on the wrong answers, and on the previous edition's solution. The workshop agendas and the README's links
    are updated, too.
    """
    paths = find_places()
    if film:
        for target in readme_animation.write_animation(paths):
            click.echo(f"Wrote {target}.")
        return
    problems = []
    for number in _resolve_lesson_numbers(paths, lessons):
        if paths.owner(number) != paths:
            click.echo(f"Lesson {number} comes built with aurora-lab.", err=True)
            continue
        click.echo(f"Lesson {number}: {'checking' if check else 'building'} ...", err=True)
        try:
            problems += build_lesson_files(
                paths, number, check=check, keep_outputs=keep_outputs, wrong_answers=not no_wrong_answers
            )
        except CourseError as error:
            problems.append(str(error))
    if problems := problems or list(update_generated_blocks(paths, check=check)):
        raise CommandError("\n".join(problems))


@click.command("notes")
@click.argument("lesson")
def notes_command(lesson: str) -> None:
    """Print the instructor's notes of LESSON (a number) as Markdown: tasks, minutes, answers, known mistakes."""
    paths = find_places()
    (number,) = _resolve_lesson_numbers(paths, (lesson,))
    notes = format_instructor_notes(
        read_source(paths.source_path(number)), load_lesson(paths.checks_path(number))
    )
    click.echo(notes, nl=False)


@click.command("kit")
@click.argument("folder", type=click.Path(path_type=Path, file_okay=False))
@click.argument("lessons", nargs=-1, metavar="[PATH] [LESSON]…")
@click.option(
    "--start",
    type=click.DateTime(["%H:%M"]),
    metavar="HH:MM",
    help="When the agenda starts (default: 09:00).",
)
def kit_command(folder: Path, lessons: tuple[str, ...], start: datetime | None) -> None:
    """Write slides and printable notes to FOLDER. They work offline, in a browser.

    PATH is one of the course's paths, such as half-day, and stands for its lessons. One with an agenda adds slides for
    the welcome and the closing. LESSON is a number. An alternative takes its lesson's place on the agenda, as 19 does
    for 05. The default is all lessons.
    """
    paths = find_places()
    offered = paths.course.paths
    if (folder.name.isdecimal() or (str(folder) in offered and not lessons)) and not folder.exists():
        raise CommandError(
            f"Name the folder first, and then the lessons: aurora-lab kit FOLDER {folder.name}"
        )
    chosen = [offered[name] for name in lessons if name in offered]
    path = chosen[0] if chosen else None
    if len(chosen) > 1:
        raise CommandError("A kit has one agenda, so name only one path.")
    names = [name for name in lessons if name not in offered]
    if unknown := [name for name in names if not name[:1].isdecimal()]:
        raise CommandError(f"There is no path {unknown[0]}. The paths are: {', '.join(offered) or 'none'}.")
    if path:
        names = [*(path.lessons or paths.lesson_numbers()), *names]
    try:
        numbers = list(dict.fromkeys(_resolve_lesson_numbers(paths, tuple(names))))
        start_minutes = None if start is None else 60 * start.hour + start.minute
        index = write_kit(
            paths, numbers, folder.expanduser(), path, start_minutes, warn=partial(click.echo, err=True)
        )
    except OSError as error:
        raise CommandError(
            f"The kit can't be written to {folder} ({error}). Choose another folder."
        ) from error
    click.echo(f"Open {index} in a browser.")


@click.command("handout")
@click.argument("folder", type=click.Path(path_type=Path))
@click.option(
    "--roster",
    "roster_file",
    type=click.Path(path_type=Path),
    help="The class roster as CSV. Each learner gets a personalized course with different names.",
)
@click.option("--seed", default="", help="With --roster: any word. Keep it, because `grade` needs it, too.")
@click.option(
    "--like",
    type=click.Path(path_type=Path, exists=True, dir_okay=False),
    help=(
        "With --roster: Moodle's grading worksheet, or the zip of an assignment's submissions. Adds upload.zip to "
        "FOLDER, which the platform uses to give each learner their course."
    ),
)
@click.option(
    "--hub", is_flag=True, help="Write a copy to host a class from, with the solutions. Not for learners."
)
def handout_command(folder: Path, roster_file: Path | None, seed: str, like: Path | None, hub: bool) -> None:
    """Write a copy of the course for a graded class to a new FOLDER, without solutions, notes or wrong answers."""
    if bool(roster_file) != bool(seed):
        raise CommandError(
            "--roster and --seed must be used together, because they determine which names each learner gets."
        )
    if hub and roster_file:
        raise CommandError("A hub gives all learners the same course, so --hub can't be used with --roster.")
    if like and not roster_file:
        raise CommandError("--like needs the class roster, too: --roster FILE.")
    folder = folder.expanduser()
    paths = find_places()
    if paths != find_builtin_course():  # our tests do this for our own lessons
        for number in paths.own_lesson_numbers():
            if outdated := build_lesson_files(paths, number, check=True):
                raise CommandError(outdated[0])
    try:
        if roster_file is not None:
            roster = read_roster(roster_file)
            upload_paths = read_upload_paths(like, roster) if like else {}
            course_folders = write_personal_handouts(paths, folder, roster, seed)
            click.echo(f"{folder} has a course for each of {len(course_folders)} learners.")
            if like:
                write_upload_zip(
                    dict(zip(roster.person_rows(), course_folders, strict=True)),
                    upload_paths,
                    folder / "upload.zip",
                )
                click.echo(
                    f"{folder / 'upload.zip'} contains {len(upload_paths)} of these courses. Upload it to the "
                    f"platform that exported {like.name}. {describe_upload(upload_paths)}".strip()
                )
            return
        write_handout(paths, folder, for_hub=hub)
    except (CourseError, RosterError) as error:
        raise CommandError(str(error)) from error
    click.echo(
        f"{folder} has the solutions, so keep it from learners. To start a hub there, see docs/instructors/hosting.md."
        if hub
        else f"{folder} is for your learners. They start it as the README says, with `uv run aurora-lab`."
    )


def _resolve_lesson_numbers(paths: CoursePaths, names: tuple[str, ...]) -> list[str]:
    """Return the numbers of the named lessons, or of all. Raise CommandError if one has no source."""
    available = paths.lesson_numbers()
    numbers = [name.partition("_")[0].zfill(2) for name in names]
    if not available:
        raise CommandError(
            "This needs the lessons' sources, which are in the project's repository and are not installed with "
            f"aurora-lab. None were found in {paths.solutions}."
        )
    if unknown := [name for name, number in zip(names, numbers, strict=True) if number not in available]:
        raise CommandError(
            f"There is no source of lesson {', '.join(unknown)}. The lessons are: {', '.join(available)}."
        )
    return numbers or available
