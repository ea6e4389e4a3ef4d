"""`points`: what a grader would say of a learner's notebook, and why that may not be what the notebook says."""

from __future__ import annotations

import tempfile
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.harmless import harmless
from aurora_lab.cli.learning.watching import show
from aurora_lab.cli.learning.workspace import chosen_workspace, find_lesson, list_lessons
from aurora_lab.cli.options import home_option, workspace_option
from aurora_lab.course import notebooks
from aurora_lab.course.answers import changed_given_cells, merge_answers, read_stored_output
from aurora_lab.course.cards import Card, Status
from aurora_lab.course.cell_matching import detect_lesson, read_shift_seed
from aurora_lab.course.exercises import Exercise, load_lesson
from aurora_lab.course.notebooks import Notebook, NotebookError
from aurora_lab.course.own_words import (
    VARIANT_METADATA_KEY,
    build_word_substitution,
    parse_submission_key,
    submission_file_name,
)
from aurora_lab.course.places import CoursePaths, find_places
from aurora_lab.course.plaintext import text_to_notebook
from aurora_lab.course.progress import ProgressLog
from aurora_lab.emulator.client.cleanup import clean_up_orphans
from aurora_lab.emulator.runtime import ownership
from aurora_lab.grader.confinement import SandboxError
from aurora_lab.grader.grade import Options, Result
from aurora_lab.grader.items import BY_CHECKPOINT
from aurora_lab.grader.lessons import breakdown, extras_of, name_mismatch
from aurora_lab.grader.many import grade_class
from aurora_lab.grader.report import title_of

OPTIONS = Options(sandbox="limits", solutions=False)
"""It's the learner's own code, so nothing has to be kept from it, and no container has to be fetched."""
ONLY_AT_HOME = (
    "It passed in your own region. But a grader starts with nothing, and goes from top to bottom. Did it take "
    "something that isn't in this answer: an earlier try, a terminal, a file, a cell further down, or a number "
    "that you measured and typed in?"
)
NOT_IN_THE_NOTEBOOK = (
    "It passed in your own region, but only the notebook is graded. Did you solve it in a terminal? Paste the "
    "commands into the answer cell, below a first line `%%bash`. Otherwise, is the notebook saved?"
)
CHANGED = (
    "You've changed the lesson's cell that begins with `{}`. A grader runs it as it was, so put your changes "
    "into a cell of your own."
)
TRY_AGAIN = (
    "That says nothing about your answer. Try again; if it fails again, show your teacher this message."
)
AFTER_A_MISTAKE = (
    "An exercise may have failed only because an earlier one did. A grader who has the solutions tries it again "
    "from the solved lesson, so you may get more."
)


class PartlyGradedError(Exception):
    """The grader has failed on some exercises. The cards say on which, and what the others earn."""

    def __init__(self, cards: list[Card]) -> None:
        super().__init__()
        self.cards = cards


@click.command("points")
@click.argument("notebook", required=False)
@click.option("--html", is_flag=True, help="Print the cards as HTML, as the button in JupyterLab shows them.")
@workspace_option
@home_option
def points_command(*, notebook: str | None, html: bool, workspace: Path | None) -> None:
    """Would this get the points? Run your saved notebook in a new region, as a grader would.

    NOTEBOOK is a file or a lesson's number; by default, the lesson that you saved last. Your own region and your
    progress stay as they are.
    """
    places = find_places()
    path = _find(notebook, chosen_workspace(workspace), places)
    try:
        cards = cards_for(path, places, ProgressLog(context.home()).solved_exercises())
    except (NotebookError, SandboxError) as error:
        raise CommandError(str(error)) from error
    except PartlyGradedError as error:
        _print(error.cards, html=html)
        raise CommandError(f"{path.name} was not graded: the grader has failed, not your answer.") from error
    _print(cards, html=html)


def _print(cards: Sequence[Card], *, html: bool) -> None:
    if html:  # a page is read from its top, so the sum comes first
        click.echo("\n".join(card.mime_bundle()["text/html"] for card in (cards[-1], *cards[:-1])))
    else:
        for card in cards:
            show(card)


def _find(wanted: str | None, folder: Path, places: CoursePaths) -> Path:
    """The file that was named, or the learner's notebook of a lesson. Raises CommandError."""
    if wanted is not None:
        if found := next((path for path in (Path(wanted), folder / wanted) if path.is_file()), None):
            return found
        if Path(wanted).suffix in (".ipynb", ".py") or Path(wanted).is_dir():
            raise CommandError(f"There is no notebook {wanted}. Name its file, or a lesson's number.")
    lessons = list_lessons(places.lessons) if wanted is None else [find_lesson(places.lessons, wanted)]
    # `watch --text` keeps the answers in a text beside the notebook.
    files = [(folder / lesson.name).with_suffix(suffix) for lesson in lessons for suffix in (".ipynb", ".py")]
    if not (there := [path for path in files if path.is_file()]):
        raise CommandError(
            f"There is no notebook of {'a' if wanted is None else 'this'} lesson in {folder}. "
            "Name its file, or your folder with --workspace."
        )
    return max(there, key=lambda path: path.stat().st_mtime_ns)


def cards_for(path: Path, places: CoursePaths, solved: Collection[str]) -> list[Card]:
    """A card for each exercise, and one for the sum. `solved` is the learner's own progress.

    Raises CommandError, CourseError, NotebookError, PartlyGradedError, SandboxError.
    """
    notebook = _read(path)
    if read_shift_seed(notebook) is not None:
        results = _grade(path, notebook, "night.ipynb", OPTIONS)
        return _with_sum(
            [_card(each, green=False, changed=()) for each in results], _sum(path, results), results
        )
    if not (number := detect_lesson(notebook, path.name)):
        raise CommandError(f"{path.name} is not the notebook of a lesson. Name one that is, or its number.")
    handed_out, copy = _handed_out(notebook, number, places)
    exercises = load_lesson(places.checks_path(number)).exercises
    answered = _answered(notebook, handed_out)
    graded: dict[str, Result] = {}
    if answered:
        options = replace(OPTIONS, lesson=number, until=answered[-1])
        graded = {each.exercise: each for each in _grade(path, notebook, copy, options)}
    green, changed = {*solved, *_shown_as_passed(notebook)}, changed_given_cells(notebook, handed_out)
    cards, above = [], []
    for name, exercise in exercises.items():
        above += [source for source, follows in changed.items() if follows == name]
        if name in graded and (name in answered or graded[name].passed or graded[name].error):
            cards.append(_card(graded[name], green=name in green, changed=above))
        else:
            cards.append(_unanswered(exercise, green=name in green, changed=above))
    worth = {name: exercise.points for name, exercise in exercises.items()}
    results = list(graded.values())
    return _with_sum(cards, _sum(path, results, number, worth, answered), results)


def _with_sum(cards: list[Card], total: Card, results: Sequence[Result]) -> list[Card]:
    """Raises PartlyGradedError if there is no sum."""
    if failed := [each.exercise for each in results if each.error]:
        title = f"Not graded: the grader has failed on {', '.join(failed)}."
        raise PartlyGradedError([*cards, Card(Status.INFO, title, (("", TRY_AGAIN),))])
    return [*cards, total]


def _read(path: Path) -> Notebook:
    """Raises NotebookError."""
    if path.suffix == ".py":
        return text_to_notebook(path.read_text(encoding="utf-8-sig", errors="replace"))
    return notebooks.read(path)


def _handed_out(notebook: Notebook, number: str, places: CoursePaths) -> tuple[Notebook, str]:
    """The lesson as this learner got it, and the name that tells a grader so. Raises CourseError, NotebookError."""
    lesson = notebooks.read(places.notebook_path(number))
    name = submission_file_name(number, str(notebook.metadata.get(VARIANT_METADATA_KEY)))
    key = parse_submission_key(Path(name))
    # A course with words of the learner's own has them in its lessons already.
    if (
        key is None
        or key != notebook.metadata.get(VARIANT_METADATA_KEY)
        or lesson.metadata.get(VARIANT_METADATA_KEY)
    ):
        return lesson, submission_file_name(number, "")
    change = build_word_substitution(places.checks, number, key)
    for cell in lesson.cells:
        cell.source = change(cell.source)
    return lesson, name


def _answered(notebook: Notebook, handed_out: Notebook) -> list[str]:
    """The exercises for which the learner has written something, in the lesson's order."""
    return [
        theirs.exercise
        for theirs, bare in zip(
            merge_answers(notebook, handed_out), merge_answers(handed_out, handed_out), strict=True
        )
        if theirs.is_answered(bare.answer)
    ]


def _shown_as_passed(notebook: Notebook) -> Iterator[str]:
    for cell in notebook.cells:
        mark = notebooks.cell_mark(cell)
        if mark.get("role") == "check" and read_stored_output(cell).startswith(Status.PASS.value[0]):
            yield mark.get("exercise", "")


def _grade(path: Path, notebook: Notebook, name: str, options: Options) -> list[Result]:
    """The grader's results for a copy with this name: the learner may go on working. Raises CommandError."""
    click.echo(f"Running {harmless(str(path))} in a new region. That can take a few minutes.", err=True)
    clean_up_orphans()
    with tempfile.TemporaryDirectory(
        prefix=ownership.temp_prefix("class"), ignore_cleanup_errors=True
    ) as folder:
        copy = Path(folder) / name
        copy.write_text(notebooks.dumps(notebook), encoding="utf-8")
        late = "Something ran out of time. Trying again with more, as a grader would."
        (graded,) = grade_class([copy], options, 1, late=lambda _notebooks: click.echo(late, err=True))
    if graded.trouble and not graded.partial:
        raise CommandError(graded.trouble.replace(name, path.name))
    return list(graded.results or graded.partial)


def _card(result: Result, *, green: bool, changed: Collection[str]) -> Card:
    if result.error:
        return Card(Status.INFO, f"{title_of(result)}: not graded", (("Why", result.error),))
    title = f"{title_of(result)}: {_points(result.points, result.of)}"
    if not result.answered:
        return Card(Status.PENDING, title, (("", result.seen),))
    if result.passed:
        return Card(Status.PASS, title, passed=True)
    rows = [("Seen", result.seen), ("Expected", result.expected), ("Why", result.explanation)]
    rows += [
        ("Error", f"In {failure}" if failure.startswith("the ") else failure)
        for failure in dict.fromkeys(result.cells)
    ]
    if green and result.name != BY_CHECKPOINT:
        rows += [("But", ONLY_AT_HOME), *_changes(changed)]
    return Card(Status.FAIL, title, tuple(row for row in rows if row[1]))


def _unanswered(exercise: Exercise, *, green: bool, changed: Collection[str]) -> Card:
    extra = " (extra)" if exercise.id in extras_of(exercise.lesson) else ""
    title = f"{exercise.id} {exercise.title}{extra}: no answer in the notebook"
    if not green:
        return Card(Status.PENDING, title)
    return Card(Status.FAIL, title, (("But", NOT_IN_THE_NOTEBOOK), *_changes(changed)))


def _changes(changed: Collection[str]) -> list[tuple[str, str]]:
    firsts = (
        next(line for line in source.splitlines() if line.strip() and line != "%%bash") for source in changed
    )
    return [("Changed", CHANGED.format(line)) for line in firsts]


def _sum(
    path: Path,
    results: list[Result],
    lesson: str = "",
    worth: Mapping[str, int] | None = None,
    answered: Collection[str] = (),
) -> Card:
    earned = {each.exercise: each.points for each in results}
    worth = worth or {each.exercise: each.of for each in results}
    failed = [each.exercise for each in results if not each.passed]
    rows = [("", AFTER_A_MISTAKE)] if any(name in answered for name in failed[1:]) else []
    if mismatch := name_mismatch(path.name, lesson):
        rows.append(("", f"Is this the right file? {mismatch}"))
    total = _points(sum(earned.values()), sum(worth.values()))
    title = f"{harmless(path.name)} would get {total}{breakdown(lesson, earned, worth)}."
    is_done = all(earned.get(name, 0) == worth[name] for name in worth.keys() - extras_of(lesson))
    return Card(Status.PASS if is_done and not mismatch else Status.INFO, title, tuple(rows))


def _points(earned: int, of: int) -> str:
    return f"{earned} of {of} point{'' if of == 1 else 's'}"
