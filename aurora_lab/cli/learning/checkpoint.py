"""`aurora-lab checkpoint`: moves the region and the notebook to the start of a lesson or exercise."""

import os
import re
from collections.abc import Collection, Mapping
from datetime import datetime
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.learning.open import prepare_workspace
from aurora_lab.cli.learning.removal_prompt import remove_lessons_clusters
from aurora_lab.cli.options import home_option, startup_options, workspace_option
from aurora_lab.course.kernel.kernel_connection import print_to_stderr
from aurora_lab.course.left_out_lessons import read_adapted
from aurora_lab.course.places import CatalogEntry, CoursePaths, find_places
from aurora_lab.course.records.checkpoint_record import record_checkpoint
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.workspace import Workspace, find_lesson
lazy from aurora_lab.course.checkpoints import checkpoint
lazy from aurora_lab.course.exercises import load_lesson
lazy from aurora_lab.course.formats import notebooks
lazy from aurora_lab.course.formats.editions import read_edition, select_edition_of_file
lazy from aurora_lab.course.kernel.kernel_runner import KernelRunner
lazy from aurora_lab.course.kernel.request_author import lesson_environment
lazy from aurora_lab.course.lesson_notebooks import find_notebook
lazy from aurora_lab.workshop.handed_out import find_replay


@click.command("checkpoint")
@click.argument("lesson")
@click.option("--yes", is_flag=True, help="Do not ask before databases are removed.")
@workspace_option
@startup_options
@home_option
def checkpoint_command(
    *, lesson: str, yes: bool, workspace: Path | None, runtime: str, scale: float | None
) -> None:
    """Move the region and your notebook to the start of LESSON (a number or a name), or of an exercise such as 05.6.

    This removes what that lesson has made, with its data, ends outages, and creates what the lesson needs. For an
    exercise, the earlier ones are solved for you. Later ones that a checkpoint has filled in are emptied again.
    Your progress, your answers, your own resources and those of other lessons are kept. If one of those has
    a name that the lesson needs, nothing is changed.

    To start a lesson over, use `aurora-lab reset LESSON`.
    """
    paths = find_places()
    exercise = lesson if re.fullmatch(r"\d\d?\.\d+", lesson) else ""
    selected_lesson = find_lesson(lesson.partition(".")[0] if exercise else lesson)
    number = selected_lesson.number
    definition = load_lesson(paths.checks_path(number))
    learner_workspace = prepare_workspace(workspace)
    notebook = find_notebook(learner_workspace.folder, selected_lesson)
    edition = select_edition_of_file(paths, number, notebook)
    replay = find_replay(edition, definition, f"{number}.{exercise.partition('.')[2]}") if exercise else None
    home = context.get_home()
    context.activate_region_environment(home, context.start_region(home, runtime, scale))
    remove_lessons_clusters(definition, yes)
    LessonRecord(home, number).discard_unsolved_evidence()
    if definition.setup_cell:
        click.echo(f"Setting up lesson {number} ...", err=True)
    environment = {**os.environ, **lesson_environment(number)}
    runner = KernelRunner(
        notebook.parent, environment, number, lambda text: click.echo(text, nl=False, err=True)
    )
    checkpoint.run_lesson_setup(definition, runner)
    answers = replay.answers if replay else {}
    if replay:
        checkpoint.replay_in_new_kernel(replay, home, notebook, environment, print_to_stderr)
        for name in answers:
            # Record each exercise, because `lab.resume()` restores definitions only up to the last recorded one. Record
            # hidden variables as None, so that it doesn't restore the solutions' results.
            hidden = set(replay.hidden_variables).intersection(definition[name].variables)
            LessonRecord(home, number).record_evidence(name, dict.fromkeys(hidden))
    solved = ProgressLog(home).solved_exercises().keys()
    _fill_in_answers(
        learner_workspace,
        selected_lesson,
        notebook,
        edition=edition,
        answers=answers,
        solved_exercises=solved,
    )
    record_checkpoint(home, replay.exercise if replay else number)
    click.echo(f"The region is now at the start of {exercise or f'lesson {number}'}.")
    click.echo(f"If the notebook is open: {checkpoint.reload_instructions(exercise)}")
    if exercise:
        click.echo("Answers that were filled in for you earn no points when graded, unless you change them.")


def _fill_in_answers(
    workspace: Workspace,
    lesson: CatalogEntry,
    path: Path,
    *,
    edition: CoursePaths,
    answers: Mapping[str, str],
    solved_exercises: Collection[str],
) -> None:
    """Back up the learner's notebook and insert the solved answers. Raise OSError on failure.

    An unreadable notebook is first replaced with the original.
    """
    now = datetime.now().astimezone()
    original = read_edition(edition, lesson.number)
    try:
        filled_text = checkpoint.fill_in_solutions(path, original, answers, solved_exercises)
        backup = workspace.back_up(path, now) if filled_text else None
    except notebooks.NotebookError:
        click.echo(f"Your notebook {path.name} can't be read, so it is replaced with the lesson's original.")
        backup = workspace.move_to_backups(path, now) if path.exists() else None
        path.write_bytes(read_adapted(lesson.path, edition))
        filled_text = checkpoint.fill_in_solutions(
            path, notebooks.read(lesson.path), answers, solved_exercises
        )
    if filled_text:
        path.write_text(filled_text, encoding="utf-8")
    if backup is not None:
        click.echo(f"Your notebook was backed up to {backup}.")
