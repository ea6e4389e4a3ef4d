"""Grades a learner's notebook, and explains on cards why its points may differ from the checks."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.learning.watch import print_card
from aurora_lab.cli.sanitize import escape_controls
from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.wording import pluralize
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.exercises import Exercise, load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answers import merge_answers, read_stored_output
from aurora_lab.course.formats.cell_matching import detect_lesson, read_shift_seed
from aurora_lab.course.formats.cell_roles import CHECK, place_cells
from aurora_lab.course.formats.editions import RETIRED_EDITION_MESSAGE, read_edition, select_edition
from aurora_lab.course.formats.notebooks import Notebook, NotebookError
from aurora_lab.course.formats.own_words import (
    VARIANT_METADATA_KEY,
    build_word_substitution,
    parse_submission_key,
    submission_file_name,
)
from aurora_lab.course.formats.plaintext import read_lesson_file
from aurora_lab.course.places import CoursePaths
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.emulator.client.cleanup import clean_up_orphans
from aurora_lab.emulator.runtime.select import resolve_auto_runtime
from aurora_lab.grader.batch import grade_notebooks
from aurora_lab.grader.counting import format_breakdown, is_counted, sum_counted
from aurora_lab.grader.forked import SharedResources, create_shared_templates, temporary_folder
from aurora_lab.grader.grade import GradeOptions, Result
from aurora_lab.grader.items import BY_CHECKPOINT
from aurora_lab.grader.lesson_info import describe_name_mismatch, extra_exercise_ids
from aurora_lab.grader.report import exercise_title
from aurora_lab.grader.sandbox.base import SandboxError
from aurora_lab.grader.written_order import read_as_written

GRADING_OPTIONS = GradeOptions(sandbox="limits", use_solutions=False)
"""Learners run their own code here, so it needs no isolation and no container image."""
PASSED_ONLY_LOCALLY_MESSAGE = (
    "It passed in your own region. Points runs only this notebook, from the top, in an empty region. Steps that "
    "you did elsewhere, or that `lab.set_up` did for you, are missing there, and a measurement that you typed in may "
    "no longer fit."
)
NOT_IN_NOTEBOOK_MESSAGE = (
    "It passed in your own region, but the saved notebook doesn't have the answer. Put its commands into the answer "
    "cell. The console's are under Code history."
)
CELL_CHANGED_MESSAGE = (
    "You've changed the cell that begins with `{}`. It tests your answer, so Points runs the original."
)
TRY_AGAIN_MESSAGE = (
    "That says nothing about your answer. Try again; if it fails again, run `aurora-lab doctor`."
)
FIRST_FAILURE_MESSAGE = "The exercises run in order, in one region. Start with {}, the first one that failed."
SHELL_ERROR = re.compile(r"CalledProcessError\b.*?(?:exit status (\d+)\.?)?$", re.DOTALL)
"""Python's report of a failed `%%bash` cell, which quotes the whole script as bytes."""


class PartlyGradedError(Exception):
    """The grader itself failed on some exercises. `cards` lists those exercises and shows the points for the others."""

    def __init__(self, cards: list[Card]) -> None:
        super().__init__()
        self.cards = cards


def print_points(path: Path, paths: CoursePaths, fork_server: Path | None, *, html: bool) -> None:
    """Grade a notebook and print its cards. Raise CommandError or CourseError."""
    try:
        cards = grade_to_cards(path, paths, ProgressLog(context.get_home()).solved_exercises(), fork_server)
    except (NotebookError, SandboxError) as error:
        raise CommandError(str(error)) from error
    except PartlyGradedError as error:
        _print_cards(error.cards, html=html)
        raise CommandError(
            f"{path.name} was not graded: the grader itself failed. This isn't caused by your answer."
        ) from error
    _print_cards(cards, html=html)


def _print_cards(cards: Sequence[Card], *, html: bool) -> None:
    if html:  # in the browser, the reader starts at the top, so put the total first
        click.echo("\n".join(card.mime_bundle()["text/html"] for card in (cards[-1], *cards[:-1])))
    else:
        for card in cards:
            print_card(card)


def grade_to_cards(
    path: Path, paths: CoursePaths, solved: Collection[str], fork_server: Path | None = None
) -> list[Card]:
    """Grade a notebook, and return the cards of its exercises, with the core first, and one for the total.

    `solved` lists the exercises that passed in the learner's region. Raise CommandError, CourseError, NotebookError,
    PartlyGradedError or SandboxError.
    """
    notebook = read_lesson_file(path)
    if read_shift_seed(notebook) is not None:
        results = _grade_copy(path, notebook, "night.ipynb", GRADING_OPTIONS, fork_server)
        return _append_total(
            [_result_card(result, passed_locally=False, changed_cells=()) for result in results],
            _total_card(path, results),
            results,
        )
    if not (number := detect_lesson(notebook, path.name)):
        raise CommandError(
            f"{path.name} is not the notebook of a lesson. Specify a lesson's notebook or number."
        )
    original, copy_name = _original_notebook(notebook, number, paths)
    # An earlier edition may lack exercises, and isn't graded on them.
    known = load_lesson(paths.checks_path(number)).exercises
    names = (block.exercise for block in merge_answers(original, original))
    exercises = {name: known[name] for name in names if name in known}
    answered = _answered_exercises(notebook, original)
    passed_locally = {*solved, *_exercises_with_passed_output(notebook, original)}
    results = []
    if answered:
        # Work for an exercise may stand above it, in the cells of an earlier one.
        order = [block.exercise for block in read_as_written(notebook, original)]
        last = max({*answered, *passed_locally}.intersection(order), key=order.index)
        options = replace(GRADING_OPTIONS, lesson=number, until="" if "" in answered else last)
        results = _grade_copy(path, notebook, copy_name, options, fork_server)
    graded = {result.exercise: result for result in results}
    changed_tests = _find_changed_tests(notebook, original)
    optional = original.metadata.get("aurora_lab", {}).get("extras", ())
    cards = {}
    for name, exercise in exercises.items():
        changed = changed_tests.get(name, [])
        if name in graded and (name in answered or graded[name].passed or graded[name].error):
            cards[name] = _result_card(
                graded[name], passed_locally=name in passed_locally, changed_cells=changed
            )
        elif name not in optional or name in passed_locally:
            cards[name] = _unanswered_card(
                exercise, passed_locally=name in passed_locally, changed_cells=changed
            )
    core_first = [cards[name] for name in sorted(cards, key=lambda name: name in optional)]
    if untried := [name for name in exercises if name not in cards]:
        core_first.append(
            Card(Status.PENDING, "", (("", f"Optional, and not answered: {', '.join(untried)}."),))
        )
    max_points = {name: exercise.points for name, exercise in exercises.items()}
    return _append_total(core_first, _total_card(path, results, number, max_points, answered), results)


def _append_total(cards: list[Card], total: Card, results: Sequence[Result]) -> list[Card]:
    """Return `cards` followed by `total`. Raise PartlyGradedError if the grader failed on an exercise."""
    if failed := [result.exercise for result in results if result.error]:
        title = f"Not graded: the grader has failed on {', '.join(failed)}."
        raise PartlyGradedError([*cards, Card(Status.INFO, title, (("", TRY_AGAIN_MESSAGE),))])
    return [*cards, total]


def _original_notebook(notebook: Notebook, number: str, paths: CoursePaths) -> tuple[Notebook, str]:
    """Return the lesson as this learner received it, and the file name that identifies that variant.

    Raise CourseError or NotebookError if it can't be read.
    """
    if (edition := select_edition(paths, number, notebook)).is_retired:
        raise NotebookError(RETIRED_EDITION_MESSAGE)
    lesson = read_edition(edition, number)
    name = submission_file_name(number, str(notebook.metadata.get(VARIANT_METADATA_KEY)))
    key = parse_submission_key(Path(name))
    # The lessons of a personalized course already contain the learner's names.
    if (
        key is None
        or key != notebook.metadata.get(VARIANT_METADATA_KEY)
        or lesson.metadata.get(VARIANT_METADATA_KEY)
    ):
        return lesson, submission_file_name(number, "")
    personalize = build_word_substitution(paths.checks, number, key)
    for cell in lesson.cells:
        cell.source = personalize(cell.source)
    return lesson, name


def _answered_exercises(notebook: Notebook, original: Notebook) -> set[str]:
    """Return the exercises in which any of the grader's runs finds an answer, and "" for code below the last one."""
    blank = {block.exercise: block.answer for block in merge_answers(original, original)}
    return {
        block.exercise
        for block in (*read_as_written(notebook, original), *merge_answers(notebook, original))
        if block.is_answered(blank.get(block.exercise, ()))
    }


def _exercises_with_passed_output(notebook: Notebook, original: Notebook) -> Iterator[str]:
    for item in place_cells(notebook, original):
        if item.stands_for(CHECK) and read_stored_output(item.cell or {}).startswith(Status.PASS.value[0]):
            yield item.exercise


def _find_changed_tests(notebook: Notebook, original: Notebook) -> dict[str, list[str]]:
    """Return the original source of the given cells between an answer and its check that the learner has changed."""
    return {
        item.exercise: tests
        for item in place_cells(notebook, original)
        if item.has_own_code and (tests := [cell.source for cell in item.originals if cell.is_test])
    }


def _grade_copy(
    path: Path, notebook: Notebook, name: str, options: GradeOptions, fork_server: Path | None
) -> list[Result]:
    """Grade a copy called `name`, so that the learner can keep working. Raise CommandError on failure."""
    click.echo(
        f"Running {escape_controls(str(path))} in a new region. That can take a few minutes.", err=True
    )
    clean_up_orphans()
    with temporary_folder("class") as folder:
        runtime = resolve_auto_runtime(options.runtime)
        templates = create_shared_templates(folder, runtime, copy_from=context.get_home().data / "template")
        options = replace(options, runtime=runtime, shared=SharedResources(templates, fork_server))
        copy = folder / name
        write_atomically(copy, notebooks.dumps(notebook), mode=0o600)
        retry_message = "Something timed out. Trying again with more time."
        (graded,) = grade_notebooks(
            [copy], options, 1, on_retry=lambda _notebooks: click.echo(retry_message, err=True)
        )
    if graded.trouble and not graded.partial:
        raise CommandError(graded.trouble.replace(name, path.name))
    return list(graded.results or graded.partial)


def _result_card(result: Result, *, passed_locally: bool, changed_cells: Collection[str]) -> Card:
    if result.error:
        return Card(
            Status.INFO,
            f"{exercise_title(result)}: not graded",
            (("Why", _reword_shell_error(result.error)),),
        )
    title = f"{exercise_title(result)}: {_format_points(result.points, result.of)}"
    if not result.answered:
        return Card(Status.PENDING, title, (("", result.seen),))
    if result.passed:
        return Card(Status.PASS, title, passed=True)
    rows = [("Error", f"In {failure}") for failure in dict.fromkeys(result.cells)]
    # A check's explanation assumes that the cells ran to their ends, and that the answer is wrong.
    rows += [
        ("Seen", result.seen),
        ("Expected", result.expected),
        ("Why", "" if rows or passed_locally else result.explanation),
    ]
    rows.append(("Note", result.note))
    if passed_locally and result.name != BY_CHECKPOINT:
        rows += [("Note", PASSED_ONLY_LOCALLY_MESSAGE), *_changed_cell_rows(changed_cells)]
    return Card(Status.FAIL, title, tuple((label, _reword_shell_error(text)) for label, text in rows if text))


def _reword_shell_error(text: str) -> str:
    return SHELL_ERROR.sub(
        lambda match: f"a shell command failed{f' with exit code {match[1]}' if match[1] else ''}.", text
    )


def _unanswered_card(exercise: Exercise, *, passed_locally: bool, changed_cells: Collection[str]) -> Card:
    extra = " (optional)" if exercise.id in extra_exercise_ids(exercise.lesson) else ""
    title = f"{exercise.id} {exercise.title}{extra}: no answer in the notebook"
    if not passed_locally:
        return Card(Status.PENDING, title)
    return Card(Status.FAIL, title, (("Note", NOT_IN_NOTEBOOK_MESSAGE), *_changed_cell_rows(changed_cells)))


def _changed_cell_rows(changed_cells: Collection[str]) -> list[tuple[str, str]]:
    first_lines = (
        next(line for line in source.splitlines() if line.strip() and not line.startswith("%%bash"))
        for source in changed_cells
    )
    return [("Changed", CELL_CHANGED_MESSAGE.format(line)) for line in first_lines]


def _total_card(
    path: Path,
    results: list[Result],
    lesson: str = "",
    max_points: Mapping[str, int] | None = None,
    answered: Collection[str] = (),
) -> Card:
    earned = {result.exercise: result.points for result in results}
    max_points = max_points or {result.exercise: result.of for result in results}
    core = results[0].core if results else ()
    failed = [
        result.exercise
        for result in results
        if not result.passed and (result.answered or is_counted(result.exercise, core))
    ]
    rows = (
        [("", FIRST_FAILURE_MESSAGE.format(failed[0]))]
        if any(name in answered for name in failed[1:])
        else []
    )
    if mismatch := describe_name_mismatch(path.name, lesson):
        rows.append(("", f"Is this the right file? {mismatch}"))
    points = int(sum_counted(earned, core))
    maximum = int(sum_counted(max_points, core))
    total = f"{_format_points(points, maximum)}{format_breakdown(earned, max_points, core)}"
    title = f"{escape_controls(path.name)} would get {total}."
    is_done = points == maximum
    return Card(Status.PASS if is_done and not mismatch else Status.INFO, title, tuple(rows))


def _format_points(earned: int, maximum: int) -> str:
    return f"{earned} of {pluralize(maximum, 'point')}"
