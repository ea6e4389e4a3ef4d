"""Writes the page that JupyterLab opens first.

For a new learner, it introduces Aurora and offers the paths. Later, it shows the next exercise, due review questions,
the last shift and the progress on the chosen path. It is a file in the learner's folder, rewritten at each start and
after each chosen path, solved exercise, answered question and shift.
"""

import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from aurora_lab.common.home import Home
from aurora_lab.common.wording import escape_markdown, pluralize
from aurora_lab.course.course_file import Course
from aurora_lab.course.formats import notebooks
from aurora_lab.course.learner_files import is_lab_file, set_learners_file_aside
from aurora_lab.course.learning_paths import LearningPath
from aurora_lab.course.lesson_notebooks import read_learner_catalog
from aurora_lab.course.overview.progress_cards import describe_next_step, describe_unsolved
from aurora_lab.course.overview.review import ReviewSchedule, format_due_count
from aurora_lab.course.places import (
    GLOSSARY_PAGE,
    HOME_PAGE,
    WORKSPACE_ENV_VAR,
    Catalog,
    CatalogEntry,
    CourseError,
    CoursePaths,
    find_places,
)
from aurora_lab.course.real_aws.ledger import format_reminders
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import (
    ProgressLog,
    SolvedAt,
    alternative_lesson,
    count_required,
    format_marks,
    list_skipped,
    next_exercise,
)
from aurora_lab.course.shift.record import REQUIRED_LESSONS, ShiftRecord, load_recent_shift

ReadRecord = Callable[[str], Mapping[str, Mapping[str, Any]]]
"""Returns a lesson's `LessonRecord.entries`."""
QUESTIONS_NOTEBOOK = "Questions.ipynb"
CONSOLE_LINK = "#open-console"
"""page_plugins.js opens the console for a click on a link to this address."""
FOOTER = f"""\
[Open the console]({CONSOLE_LINK}) to create, watch and change clusters by clicking.

How lessons and commands work: [README](README.md). What the terms mean: [Glossary]({GLOSSARY_PAGE}).
"""
REVIEW_CELL = "from aurora_lab import lab\n\nlab.review()"
INTRODUCTION = """\
**Amazon Aurora** is a database that AWS runs for you, and that is compatible with PostgreSQL or MySQL. Its servers
keep no data themselves, but share one storage volume that has six copies in three locations. So you can add a
server without copying data, and when one fails, another takes over without losing a commit.

![One writer and two readers, in three locations, share one storage volume with six copies](pictures/aurora.svg)

This course is for engineers who know SQL and a little Python, and are new to AWS. You create clusters, break them and
repair them in a simulation, so you need no AWS account, and it costs nothing."""


def write_home_page(home: Home, paths: CoursePaths, folder: Path) -> tuple[str, str]:
    """Write the page to the learner's folder. Raises OSError.

    Return the messages about a file that was renamed and about due questions. Either may be empty.
    """
    lessons = read_learner_catalog(paths.lessons, folder)
    progress = ProgressLog(home)
    solved_at = progress.solved_exercises()
    due_line = format_due_count(len(ReviewSchedule(home, lessons).due_exercises()))
    notice = set_learners_file_aside(folder / HOME_PAGE, _is_home_page)
    (folder / HOME_PAGE).write_text(
        render_home_page(
            lessons,
            solved_at,
            due_line,
            load_recent_shift(home),
            progress.followed_path(lessons),
            read_record=lambda lesson: LessonRecord(home, lesson).entries(),
            aws_reminders=format_reminders(),
            course=paths.course,
        ),
        encoding="utf-8",
    )
    if solved_at and not (folder / QUESTIONS_NOTEBOOK).exists():
        (folder / QUESTIONS_NOTEBOOK).write_text(
            notebooks.dumps(_build_questions_notebook()), encoding="utf-8"
        )
    return notice, due_line


def _is_home_page(content: bytes) -> bool:
    """Recognize a home page by its last line, or by its title and its links to notebooks."""
    titles = (
        rb"# (Your lessons|Learn Amazon Aurora, hands on|You've (completed|reached the end of) your path)\n"
    )
    return content.endswith(FOOTER.encode()) or (bool(re.match(titles, content)) and b".ipynb" in content)


def clear_review_outputs(folder: Path) -> None:
    """Clear the outputs of the questions notebook, because they reveal answers. Raises OSError."""
    path = folder / QUESTIONS_NOTEBOOK
    original = _build_questions_notebook()
    with suppress(notebooks.NotebookError):
        if [cell.source for cell in notebooks.read(path).cells] == [cell.source for cell in original.cells]:
            path.write_text(notebooks.dumps(original), encoding="utf-8")


def record_solved(home: Home, exercise: str) -> None:
    """Record that an exercise is solved, and refresh the home page. Raises OSError."""
    ProgressLog(home).record_pass(exercise)
    refresh_home_page(home)


def refresh_home_page(home: Home, folder: Path | None = None) -> None:
    """Rewrite the home page, if it exists, after the learner's progress has changed."""
    folder = folder or Path(os.environ.get(WORKSPACE_ENV_VAR) or os.devnull)
    with suppress(OSError, CourseError):
        if is_lab_file(folder / HOME_PAGE, _is_home_page):
            write_home_page(home, find_places(), folder)


def render_home_page(
    lessons: Catalog,
    solved_at: SolvedAt,
    due_line: str,
    shift: ShiftRecord | None = None,
    path: LearningPath | None = None,
    *,
    read_record: ReadRecord = lambda _lesson: {},
    aws_reminders: Iterable[str] = (),
    course: Course | None = None,
) -> str:
    """Return the page as Markdown. `due_line` comes from `format_due_count`, and `shift` is the most recent shift."""
    course = course or find_places().course
    if path is None and shift is None and not solved_at:
        first_path = next(iter(course.paths.values()), None)
        first_lessons = first_path.select(lessons) if first_path else lessons
        sections = [
            f"# {escape_markdown(course.title)}",
            *(_start_button("Start", first, first_path) for first in first_lessons[:1]),
            INTRODUCTION,
        ]
        if first_path:
            sections += [
                "## Choose a path",
                f"**Start** puts you on the first path, “{escape_markdown(first_path.title)}”. You can change your "
                "path at any time.",
                _format_paths(course, lessons),
            ]
        sections += ["## All lessons", _format_lessons(lessons, solved_at)]
    else:
        sections = list(
            _format_next_steps(
                lessons, solved_at, due_line, shift, path, course=course, read_record=read_record
            )
        )
        on_path = path.select(lessons, solved_at) if path else list(lessons)
        if path:
            sections += [
                f"## Your path: {escape_markdown(path.title)}",
                _format_path_progress(on_path, solved_at),
            ]
        sections.append(_format_lessons(on_path, solved_at))
        if others := [lesson for lesson in lessons if lesson not in on_path]:
            sections += ["## Other lessons", _format_lessons(others, solved_at)]
        if course.paths:
            heading = "## Change your path" if path else "## Choose a path"
            sections += [heading, _format_paths(course, lessons, path)]
        sections += ["## What is Aurora?", INTRODUCTION]
    sections[1:1] = (f"> **On real AWS:** {_escape(reminder)}" for reminder in aws_reminders)
    return "\n\n".join([*sections, FOOTER])


def _format_next_steps(
    lessons: Catalog,
    solved_at: SolvedAt,
    due_line: str,
    shift: ShiftRecord | None,
    path: LearningPath | None,
    *,
    course: Course,
    read_record: ReadRecord,
) -> Iterator[str]:
    if exercise := next_exercise(lessons, solved_at, path):
        lesson = next(entry for entry in lessons if exercise in entry.exercises)
        # A link to the first exercise would skip the cell that sets the lesson up.
        is_started = len(lesson.unsolved(solved_at)) < len(lesson.exercises)
        link = _exercise_link(lesson, exercise) if is_started else _lesson_link(lesson)
        button = _start_button("Continue" if solved_at else "Start", lesson)
        yield "# Your lessons"
        yield f"**Next:** {link}, {_format_time_remaining(lesson, solved_at)} &emsp; {button}"
        for other in lessons:
            if other.number == alternative_lesson(lesson, path) and not is_started:
                yield f"If you prefer clicking to typing, take {_lesson_link(other)} instead."
    elif path and path.has_closing_page:
        yield from _format_ending(course, lessons, solved_at, path, read_record)
    else:
        yield "# Your lessons"
        yield describe_next_step(lessons, solved_at, path)
    if due_line:
        yield f"**{due_line[0].upper()}{due_line[1:]}:** [answer here]({QUESTIONS_NOTEBOOK})"
    elif solved_at:
        yield f"In a few days, [{QUESTIONS_NOTEBOOK}]({QUESTIONS_NOTEBOOK}) will have review questions for you."
    if shift and (shift.outcomes or shift.again):
        yield _format_last_shift(shift)
    elif {lesson.number for lesson in lessons if not lesson.upcoming(solved_at)}.issuperset(REQUIRED_LESSONS):
        yield "**You're ready for a night on call:** type `aurora-lab shift` in a terminal."


def _format_ending(
    course: Course, catalog: Catalog, solved_at: SolvedAt, path: LearningPath, read_record: ReadRecord
) -> Iterator[str]:
    """Yield one screen for a path that has ended: the learner's skills and numbers, and the next step."""
    on_path = path.select(catalog, solved_at)
    unsolved = describe_unsolved(on_path, list_skipped(on_path, solved_at))
    yield f"# You've {'reached the end of' if unsolved else 'completed'} your path"
    yield f"{unsolved} {'You can now:' if path.skills else ''}".strip()
    yield "\n".join(f"- {escape_markdown(skill)}" for skill in path.skills)

    entries = {name: entry for lesson in on_path for name, entry in read_record(lesson.number).items()}
    solved, total = count_required(on_path, solved_at)
    figures = {"exercises solved": f"{solved} of {total}"}
    for figure in path.figures:
        value = entries.get(figure.exercise, {}).get("evidence", {}).get(figure.variable)
        while isinstance(value, list) and len(value) == 1:  # a query's rows
            (value,) = value
        if figure.exercise in solved_at and isinstance(value, int | float):
            figures[escape_markdown(figure.caption)] = escape_markdown(figure.format.format(value))
    rows = (figures.values(), [":--"] * len(figures), figures)
    yield from (
        '<div class="aurora-lab-figures">',
        "\n".join(f"| {' | '.join(row)} |" for row in rows),
        "</div>",
    )

    following = course.paths.get(path.continues_with, path)
    if ahead := [lesson for lesson in following.select(catalog, solved_at) if lesson.upcoming(solved_at)]:
        yield "## Your next step"
        if outcome := escape_markdown(following.outcome.removeprefix("also ")):
            yield f"You can stop here. If you'll use Aurora at work, the next path teaches you to {outcome}."
        yield _start_button(f"Continue with lesson {ahead[0].number}, {ahead[0].title}", ahead[0], following)
    if surprises := [entry["surprise"] for entry in entries.values() if entry.get("surprise")]:
        yield f"<details><summary>Look back at {pluralize(len(surprises), 'result')} that surprised you</summary>"
        yield from ("\n".join(f"- {_escape(text)}" for text in surprises), "</details>")


def _escape(text: object) -> str:
    """Keep a result from being read as Markdown, HTML or a formula, except for its code spans."""
    parts = " ".join(str(text).split()).split("`")
    parts[::2] = map(escape_markdown, parts[::2])
    return "`".join(parts)


def _start_button(label: str, lesson: CatalogEntry, path: LearningPath | None = None) -> str:
    """Return a link that looks like a button. It opens the lesson, and chooses `path` if there is one."""
    classes = f"aurora-lab-start aurora-lab-path-{path.id}" if path else "aurora-lab-start"
    return f'<a class="{classes}" href="{lesson.link}">{escape_markdown(label)}</a>'


def _format_paths(course: Course, catalog: Catalog, chosen: LearningPath | None = None) -> str:
    """Return a table of the paths. course_plugins.js recognizes a link by its class, and records the choice."""
    rows = ["| Path | You learn to | Lessons |", "|:--|:--|:--|"]
    for path in course.paths.values():
        if lessons := path.select(catalog):
            title = escape_markdown(path.title)
            link = f'<a class="aurora-lab-path-{path.id}" href="{lessons[0].link}">{title}</a>'
            numbers = (
                ", ".join(
                    " or ".join(filter(None, (lesson.number, alternative_lesson(lesson, path))))
                    for lesson in lessons
                )
                if not path.has_all_lessons
                else f"all {len(lessons)}"
            )
            label = f"**{title}** (your path)" if path == chosen else link
            rows.append(f"| {label} | {escape_markdown(path.outcome)} | {numbers} |")
    return "\n".join(rows)


def _format_path_progress(lessons: Catalog, solved_at: SolvedAt) -> str:
    """Describe the progress on a path. Optional exercises don't count."""
    solved, total = count_required(lessons, solved_at)
    done = sum(not lesson.unsolved_required(solved_at) for lesson in lessons)
    return f"{done} of {len(lessons)} lessons done, {solved} of {total} exercises solved"


def _format_lessons(lessons: Catalog, solved_at: SolvedAt) -> str:
    rows = ["| Lesson | Minutes | Solved |", "|:--|--:|:--|"]
    for lesson in lessons:
        state = "" if lesson.unsolved_required(solved_at) else "✓ "
        rows.append(
            f"| {state}{_lesson_link(lesson)} | {lesson.minutes} | {format_marks(lesson, solved_at)} |"
        )
    return "\n".join(rows)


def _lesson_link(lesson: CatalogEntry) -> str:
    return f"[{lesson.number} {escape_markdown(lesson.title)}]({lesson.link})"


def _format_last_shift(shift: ShiftRecord) -> str:
    successes = sum(not outcome.is_missed for outcome in shift.outcomes)
    next_step = (
        "`aurora-lab shift --missed` replays the incidents that you missed"
        if shift.missed_incidents()
        else "`aurora-lab shift` starts a new night"
    )
    return (
        f"**Your last night on call:** {successes} of {shift.planned} went well. In a terminal, {next_step}, and "
        "`aurora-lab shift --last` prints your last report."
    )


def _exercise_link(lesson: CatalogEntry, exercise: str) -> str:
    """A link to the exercise's notebook, which opens at its next exercise."""
    return f"[{lesson.titles.get(exercise, exercise)}]({lesson.link}) in *{escape_markdown(lesson.title)}*"


def _format_time_remaining(lesson: CatalogEntry, solved_at: SolvedAt) -> str:
    """Estimate how long the rest of a lesson takes."""
    share = len(lesson.upcoming(solved_at)) / max(1, len(lesson.unsolved_required(())))
    minutes = max(5, 5 * round(lesson.minutes * share / 5))
    return f"{minutes} minutes" if share == 1 else f"about {minutes} minutes left"


def _build_questions_notebook() -> notebooks.Notebook:
    notebook = notebooks.new_notebook()
    notebook.metadata["kernelspec"] = dict(notebooks.KERNELSPEC)
    prose = "Run the cell (Shift+Enter). It asks a few questions from lessons that you've done, and costs nothing."
    notebook.cells = [notebooks.new_markdown_cell(prose, "how"), notebooks.new_code_cell(REVIEW_CELL, "ask")]
    return notebook
