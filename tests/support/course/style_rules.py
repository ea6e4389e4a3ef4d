"""The style of our own lessons, which `aurora-lab build` doesn't ask of other authors."""

import re
from collections.abc import Iterator

from aurora_lab.authoring.outline import read_minutes
from aurora_lab.course.exercises import Exercise, Lesson
from aurora_lab.course.facts import load_facts
from aurora_lab.course.formats.lesson_source import (
    GIVEN,
    INSTRUCTOR,
    LEARNER_ROLES,
    FrontMatter,
    LessonSource,
    SourceCell,
    find_solution,
    strip_solution,
)
from aurora_lab.course.real_aws.errors import RealAwsError
from aurora_lab.course.real_aws.plan import MAGIC, magic_arguments, parse_plan

MAX_CODE_LINES = 25
MAX_CODE_WIDTH = 92
"""The number of characters per line that JupyterLab shows with its file browser open."""
MAX_PROSE_WORDS = 120
MIN_EXERCISES = 6
MIN_HINTS = 3
MIN_WRONG_ANSWERS = 3
ALLOWED_MINUTES = range(5, 91)
CITATION_PATTERN = re.compile(r"\[\d+\.\d+\]")
CITATION_LIKE_PATTERN = re.compile(r"\[\d+\.\d+(?:\s*[,;]\s*\d+\.\d+)*\]|[\[(]FACTS?[^\])]*[\])]")
"""Matches anything that looks like a citation, even a malformed one."""
PRICE_PATTERN = re.compile(r"\$\d")
UNESCAPED_DOLLAR_PATTERN = re.compile(r"(?<!\\)\$")
"""JupyterLab renders the text between two dollar signs in a paragraph as a formula."""
DATE_PATTERN = re.compile(r"\b20\d\d-\d\d\b")
QUANTITY_PATTERN = re.compile(r"\b\d[\d.,]*\s?(?:%|(?:[KMGTP]i?B|ACUs?|IOPS|vCPUs?|years?|days?)\b)")
"""Matches the kind of number that AWS publishes and may change."""


def lint_style(source: LessonSource, lesson: Lesson) -> list[str]:
    """Return the problems in a lesson's source and checks."""
    name = source.path.name
    in_file = [
        *_lint_front_matter(source.front_matter),
        *_lint_exercise_count(lesson),
        *_lint_structure(source),
        *_lint_minutes(source, lesson),
    ]
    problems = [f"{name}: {problem}" for problem in in_file]
    for number, cell in enumerate(source.cells, start=1):
        problems += [f"{name}, cell {number}: {problem}" for problem in _lint_cell(cell)]
    for exercise in lesson.exercises.values():
        problems += [f"exercise {exercise.id}: {problem}" for problem in _lint_exercise(source, exercise)]
    return problems


def _lint_front_matter(front: FrontMatter) -> Iterator[str]:
    if front.minutes not in ALLOWED_MINUTES:
        yield (
            f"{front.minutes} minutes, but must be at least {ALLOWED_MINUTES[0]} and at most "
            f"{ALLOWED_MINUTES[-1]}."
        )
    if not any(item.strip() for item in front.objectives):
        yield "the front matter names no objective."
    if not front.when_late.strip():
        yield "the front matter does not say what to leave out when late."


def _lint_minutes(source: LessonSource, lesson: Lesson) -> Iterator[str]:
    minutes = read_minutes(source)
    for exercise in lesson.exercises:
        if minutes and not minutes.get(exercise):
            yield f"{exercise} has no time on the agenda. Add it to the table of minutes in the instructor cell."


def _lint_cell(cell: SourceCell) -> Iterator[str]:
    if cell.kind == "code":
        yield from _lint_code(cell)
    elif cell.kind == "markdown":
        yield from _lint_prose(cell)
        yield from _lint_citations(cell.source)


def _lint_code(cell: SourceCell) -> Iterator[str]:
    if cell.source.startswith(MAGIC) and (plan := magic_arguments(cell.source)):
        try:
            parse_plan(plan)
        except RealAwsError as error:
            yield str(error)
    visible_source = strip_solution(cell.source) if cell.role in LEARNER_ROLES else cell.source
    line_count = len(visible_source.splitlines())
    if line_count > MAX_CODE_LINES:
        yield f"{line_count} lines of code, but at most {MAX_CODE_LINES} are allowed."
    max_width = max(map(len, cell.source.splitlines()), default=0)
    if max_width > MAX_CODE_WIDTH:
        yield f"a line of code of {max_width} characters, but at most {MAX_CODE_WIDTH} are allowed."


def _lint_prose(cell: SourceCell) -> Iterator[str]:
    word_count = len(re.findall(r"\w+", re.sub(r"`[^`]*`|\([^)]*\)|\|", " ", cell.source)))
    if cell.role != INSTRUCTOR and word_count > MAX_PROSE_WORDS:
        yield f"{word_count} words of prose, but at most {MAX_PROSE_WORDS} are allowed."
    prose = re.sub(r"```.*?```|`[^`]*`", "", cell.source, flags=re.DOTALL)
    if any(len(UNESCAPED_DOLLAR_PATTERN.findall(paragraph)) > 1 for paragraph in re.split(r"\n\s*\n", prose)):
        yield "two dollar signs in a paragraph are shown as a formula; write \\$ for each."


def _lint_citations(text: str) -> Iterator[str]:
    """Check that citations are valid, that prices are cited and dated, and that AWS's figures are cited."""
    for citation in CITATION_LIKE_PATTERN.findall(text):
        if not CITATION_PATTERN.fullmatch(citation):
            yield f"{citation} is not a citation; write each as [3.11]."
    for citation in CITATION_PATTERN.findall(text):
        if citation.strip("[]") not in load_facts().rows:
            yield f"{citation} is not in the fact table."
    for paragraph in re.split(r"\n\s*\n", text):
        has_citation = bool(CITATION_PATTERN.search(paragraph))
        if PRICE_PATTERN.search(paragraph) and not (has_citation and DATE_PATTERN.search(paragraph)):
            yield "a price needs its citation and its date (2026-03)."
        for sentence in re.split(r"(?<=[.?!])\s", paragraph):
            quantity = QUANTITY_PATTERN.search(sentence)
            if quantity and re.search(r"\b(?:AWS|Aurora)\b", sentence) and not has_citation:
                yield f"{quantity[0]!r} is an AWS figure and needs a citation, such as [3.11]."


def _lint_exercise_count(lesson: Lesson) -> Iterator[str]:
    if len(lesson.exercises) < MIN_EXERCISES:
        yield f"{len(lesson.exercises)} exercises, but at least {MIN_EXERCISES} are required."


def _lint_exercise(source: LessonSource, exercise: Exercise) -> Iterator[str]:
    if len(exercise.hints) < MIN_HINTS:
        yield f"{len(exercise.hints)} hints, but at least {MIN_HINTS} are required."
    if len({hint.strip() for hint in exercise.hints} - {""}) < len(exercise.hints):
        yield "a hint is empty or repeated."
    if len(exercise.wrong) < MIN_WRONG_ANSWERS:
        yield (f"{len(exercise.wrong)} wrong answers, but at least {MIN_WRONG_ANSWERS} are required.")
    for name, wrong in exercise.wrong.items():
        if not wrong.explanation.strip():
            yield f"the wrong answer {name!r} is not explained."
    answer = " ".join(find_solution(source, exercise.id).split())
    if any(answer and answer in " ".join(hint.split()) for hint in exercise.hints):
        yield "a hint is the whole solution; even the last must leave something to do."


def _lint_structure(source: LessonSource) -> Iterator[str]:
    cells = [cell for cell in source.cells if cell.role != INSTRUCTOR]
    prose = "\n".join(cell.source for cell in cells if cell.kind == "markdown")
    if not CITATION_PATTERN.search(prose):
        yield "no fact is cited. Add a citation such as [3.11]."
    if "real here" not in prose.lower() or "only on aws" not in prose.lower():
        yield "the honesty table is missing (real here, simulated here, only on AWS)."
    last = cells[-1]
    if last.kind != "markdown" or last.role != GIVEN or "?" not in last.source:
        yield "the lesson does not end with a question that leads to the next lesson."
