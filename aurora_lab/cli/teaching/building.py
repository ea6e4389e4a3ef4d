"""`build`, `notes` and `handout`: notebooks, notes and class folders from the lessons' sources."""

from __future__ import annotations

from pathlib import Path

import click

from aurora_lab.cli.failure import CommandError
from aurora_lab.course.places import CourseError, CoursePaths, find_places


@click.command("build")
@click.argument("lessons", nargs=-1, metavar="[LESSON]…")
@click.option(
    "--check", is_flag=True, help="Build nothing; fail where a notebook is not what its source gives."
)
@click.option(
    "--keep-outputs",
    is_flag=True,
    help="Execute no solved notebook whose code is as it was; only prose has changed.",
)
@click.option(
    "--film", is_flag=True, help="Only film the live map during a failover, for the project's README."
)
def build_command(lessons: tuple[str, ...], check: bool, keep_outputs: bool, film: bool) -> None:
    """Build lessons/NN_slug.ipynb and solutions/NN_slug.ipynb from solutions/NN_slug.py.

    LESSON is a number; without one, all. The solved notebook is executed on a region of its own.
    """
    from aurora_lab.cli.authoring.build import build  # noqa: PLC0415 - notebooks take their time
    from aurora_lab.course.lesson_source import SourceError  # noqa: PLC0415 - so does this

    places = find_places()
    if film:
        from aurora_lab.cli.authoring import film as filming  # noqa: PLC0415 - see above

        target = places.lessons / filming.FILE
        target.parent.mkdir(exist_ok=True)
        target.write_text(filming.film(places), encoding="utf-8")
        click.echo(f"{target} is new.")
        return
    faults = []
    for number in _numbers(places, lessons):
        click.echo(f"Lesson {number}: {'checking' if check else 'building'} ...", err=True)
        try:
            faults += build(places, number, check=check, keep=keep_outputs)
        except SourceError as error:
            faults.append(str(error))
    if faults:
        raise CommandError("\n".join(faults))


@click.command("notes")
@click.argument("lesson")
def notes_command(lesson: str) -> None:
    """Print the instructor's notes of LESSON (a number) as Markdown: timing, answers, known mistakes."""
    from aurora_lab.cli.authoring.handout import instructor_notes  # noqa: PLC0415
    from aurora_lab.course.exercises import load_lesson  # noqa: PLC0415 - see above
    from aurora_lab.course.lesson_source import SourceError, read_source  # noqa: PLC0415

    places = find_places()
    (number,) = _numbers(places, (lesson,))
    try:
        source = read_source(places.source_path(number))
    except SourceError as error:
        raise CommandError(str(error)) from error
    click.echo(instructor_notes(source, load_lesson(places.checks_path(number))), nl=False)


@click.command("handout")
@click.argument("folder", type=click.Path(path_type=Path))
@click.option(
    "--roster",
    "roster_file",
    type=click.Path(path_type=Path),
    help="The class's list as CSV: each learner gets a course of their own, with other names in it.",
)
@click.option("--seed", default="", help="With --roster: any word. Keep it, since `grade` needs it, too.")
@click.option(
    "--like",
    type=click.Path(path_type=Path, exists=True, dir_okay=False),
    help="With --roster: Moodle's grading worksheet, or the zip of what was handed in for an assignment. FOLDER "
    "gets an upload.zip, from which the platform gives each learner their own course.",
)
def handout_command(folder: Path, roster_file: Path | None, seed: str, like: Path | None) -> None:
    """Write the course to a new FOLDER without solutions, notes and wrong answers: for a class that is graded."""
    from aurora_lab.cli.authoring.handout import hand_out, hand_out_to  # noqa: PLC0415 - see above
    from aurora_lab.grader.submissions.people import RosterError, read_roster  # noqa: PLC0415
    from aurora_lab.grader.submissions.uploads import places_on_platform, zip_for_platform  # noqa: PLC0415

    if bool(roster_file) != bool(seed):
        raise CommandError("--roster and --seed go together: they decide which names each learner gets.")
    if like and not roster_file:
        raise CommandError("--like needs the class's list, too: --roster FILE.")
    folder = folder.expanduser()
    try:
        if roster_file is not None:
            roster = read_roster(roster_file)
            places = places_on_platform(like, roster) if like else {}
            made = hand_out_to(find_places(), folder, roster, seed)
            click.echo(f"{folder} has a course for each of {len(made)} learners.")
            if like:
                zip_for_platform(dict(zip(roster.people(), made, strict=True)), places, folder / "upload.zip")
                click.echo(
                    f"{folder / 'upload.zip'} has those of {len(places)}, for the platform of {like.name}."
                )
            return
        hand_out(find_places(), folder)
    except (CourseError, RosterError) as error:
        raise CommandError(str(error)) from error
    click.echo(f"{folder} is for your learners. They start it as the README says, with `uv run aurora-lab`.")


def _numbers(places: CoursePaths, wanted: tuple[str, ...]) -> list[str]:
    """The numbers of the named lessons, or of all that have a source. Raises CommandError."""
    there = places.lesson_numbers()
    chosen = [word.partition("_")[0].zfill(2) for word in wanted]
    if not there:
        raise CommandError(
            "This needs the lessons' sources, which are in the project's repository and are not installed with "
            f"aurora-lab: there are none in {places.solutions}."
        )
    if unknown := [word for word, number in zip(wanted, chosen, strict=True) if number not in there]:
        raise CommandError(
            f"There is no source of lesson {', '.join(unknown)}. There are: {', '.join(there)}."
        )
    return chosen or there
