"""Tells a learner how far they are: after an exercise, at the end of a lesson, and in the whole course."""

from collections.abc import Collection
from itertools import pairwise

from aurora_lab.common.wording import join_names, pluralize
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.learning_paths import LearningPath
from aurora_lab.course.places import HOME_PAGE, Catalog, CatalogEntry
from aurora_lab.course.records.progress import (
    ProgressLog,
    SolvedAt,
    alternative_lesson,
    count_required,
    format_marks,
    list_skipped,
    next_exercise,
)


def progress_card(catalog: Catalog, progress: ProgressLog) -> Card:
    """Return a card that shows how much of each lesson on the learner's path is done."""
    solved_at = progress.solved_exercises()
    path = progress.followed_path(catalog)
    on_path = path.select(catalog, solved_at) if path else list(catalog)
    started = [entry for entry in catalog if entry not in on_path and solved_at.keys() & set(entry.exercises)]
    rows = [
        (
            f"{entry.number} {entry.title}{'' if entry in on_path else ' (not on your path)'}",
            format_marks(entry, solved_at),
        )
        for entry in (*on_path, *started)
    ]
    solved, total = count_required(on_path, solved_at)
    return Card(
        Status.INFO if solved < total else Status.PASS,
        f"{solved} of {total} exercises solved{f' on your path ({path.title})' if path else ''}",
        (*rows, ("", describe_next_step(catalog, solved_at, path))),
    )


def lesson_card(lesson: CatalogEntry, catalog: Catalog, progress: ProgressLog) -> Card:
    """Return the card at the end of a lesson: its own progress, and what comes after it."""
    solved_at = progress.solved_exercises()
    unsolved = lesson.unsolved_required(solved_at)
    rows = [
        ("Exercises", f"{format_marks(lesson, solved_at)}. {describe_unsolved([lesson], unsolved)}".strip())
    ]
    path = progress.followed_path(catalog)
    leads_back = (next_exercise(catalog, solved_at, path) or lesson.number) < lesson.number
    if not lesson.upcoming(solved_at) and not (unsolved and leads_back):
        rows.append(("", describe_next_step(catalog, solved_at, path)))
    return Card(
        Status.INFO if unsolved else Status.PASS,
        f"Lesson {lesson.number}, {lesson.title}: {'not finished yet' if unsolved else 'done'}",
        tuple(rows),
    )


def format_lesson_progress(
    lesson: CatalogEntry,
    solved_at: SolvedAt,
    catalog: Catalog = (),
    path: LearningPath | None = None,
    *,
    passed: str = "",
    unrun: Collection[str] = (),
) -> str:
    """Describe how much of a lesson is done, and what is next in it. The end of a path is announced at once.

    `unrun` has the exercises whose answers have never run, or have been undone.
    """
    solved, total = count_required([lesson], solved_at)
    count = f"{solved} of {total} exercises solved."
    following = dict(pairwise(lesson.exercises)).get(passed, "")
    ahead = lesson.upcoming(solved_at)
    is_optional_alone = passed in lesson.optional_exercises and not solved
    if is_optional_alone:
        count = f"{pluralize(len(lesson.optional_exercises & solved_at.keys()), 'optional exercise')} solved."
    if ahead:
        order = lesson.exercises
        between = order[order.index(passed) + 1 : order.index(ahead[0])] if passed in order else ()
        undone = [name for name in between if name in unrun and name not in lesson.optional_exercises]
        first = f" Run the cells of {join_names(undone)} first." if undone else ""
        return f"{count} Next is {lesson.quote_title(ahead[0])}.{first}"
    if {passed, following} <= lesson.optional_exercises and following not in solved_at:
        return f"{count} The next optional exercise is {lesson.quote_title(following)}."
    if is_optional_alone:
        return count
    if path and not next_exercise(catalog, solved_at, path):
        return f"{count} {describe_next_step(catalog, solved_at, path)}"
    return (
        f"{count} {describe_unsolved([lesson], list_skipped([lesson], solved_at)) or 'The lesson is done.'}"
    )


def describe_next_step(catalog: Catalog, solved_at: SolvedAt, path: LearningPath | None) -> str:
    """Name the next lesson, or the next exercise of a lesson that is begun, or say that there is none."""
    exercise = next_exercise(catalog, solved_at, path)
    for lesson in catalog:
        if exercise in lesson.exercises:
            name = f"lesson {lesson.number}, {lesson.title}{'' if lesson.title.endswith('?') else '.'}"
            if solved_at.keys() & set(lesson.exercises):
                return f"Next is {lesson.quote_title(exercise)} in {name}"
            other = alternative_lesson(lesson, path)
            return (
                f"Next is {name}{f' If you prefer clicking to typing, take lesson {other}.' if other else ''}"
            )
    on_path = path.select(catalog, solved_at) if path else catalog
    unsolved = describe_unsolved(on_path, list_skipped(on_path, solved_at))
    if not (path and path.has_closing_page):
        return (
            f"You've reached the end of the course. {unsolved}" if unsolved else "You've solved everything."
        )
    end = f"reached the end of your path. {unsolved}" if unsolved else "completed your path."
    # course_plugins.js adds a button where a card quotes the home page's name.
    return f"You've {end} `{HOME_PAGE}` has your results and your next step."


def describe_unsolved(lessons: Catalog, exercises: list[str]) -> str:
    """Say which exercises are left, or return "". The learner may have skipped them, or tried and failed."""
    if not exercises:
        return ""
    lesson = next(entry for entry in lessons if exercises[0] in entry.exercises)
    first = lesson.quote_title(exercises[0]) + (f" in lesson {lesson.number}" if len(lessons) > 1 else "")
    if len(exercises) == 1:
        return f"{first} is still unsolved."
    return f"{len(exercises)} exercises are still unsolved, starting with {first}."
