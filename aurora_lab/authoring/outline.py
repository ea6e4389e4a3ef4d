"""Extracts from a lesson's source what slides and instructors' notes show."""

import re
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from aurora_lab.course.exercises import Exercise, Lesson
from aurora_lab.course.formats.lesson_source import (
    GIVEN,
    INSTRUCTOR,
    SOLUTION_BEGIN,
    SOLUTION_END,
    LessonSource,
    is_optional_heading,
)
from aurora_lab.course.overview.review import parse_prediction

SUMMARY_HEADING = "Summary"
COMMANDS_HEADING = "Commands to use at work"
MINUTES_TABLE = re.compile(r"^\| exercise \|(.+)\|\n.*\n\| minutes \|(.+)\|$", re.MULTILINE)
PREDICTION = re.compile(r"\*\*Predict\b.*?^- \*\*a\*\* .*?(?=\n\n(?!- )|\Z)", re.DOTALL | re.MULTILINE)
PICTURE = re.compile(r"!\[([^]]*)\]\(attachment:[^)]*\)")
CODE_OR_CITATION = re.compile(
    r"((`+).+?\2)|\s*\[\d+\.\d+\]|\s*<span class=\"other-editors\">.*?</span>", re.DOTALL
)
OPTIONAL = "Optional"


@dataclass(frozen=True, slots=True)
class Step:
    """An exercise, with the text that introduces it."""

    exercise: Exercise
    task: str
    """Markdown."""
    minutes: int | None
    is_optional: bool
    question: str
    """The prediction's question as Markdown, or ""."""
    options: Mapping[str, str]
    solution: str
    """Only what the learner has to write, without the starter code."""
    language: str

    @property
    def solution_block(self) -> str:
        return f"```{self.language}\n{self.solution}\n```"


def read_steps(source: LessonSource, lesson: Lesson) -> Iterator[Step]:
    """Yield the exercises in the notebook's order."""
    minutes = read_minutes(source)
    prose: list[str] = []
    predictions: dict[str, tuple[str, dict[str, str]]] = {}
    is_optional = False
    for cell in source.cells:
        if cell.kind == "markdown" and cell.role == GIVEN:
            prose.append(cell.source)
            if headings := re.findall(r"^## (.*)", cell.source, re.MULTILINE):
                is_optional = is_optional_heading(headings[-1])
        elif cell.role == "prediction" and prose:
            predictions[cell.exercise] = parse_prediction(prose[-1])
        elif cell.role == "answer":
            exercise = lesson[cell.exercise]
            question, options = predictions.get(exercise.id, ("", {}))
            # A slide has no text around it, like a review question.
            standalone_question = exercise.prediction.question if exercise.prediction else ""
            yield Step(
                exercise,
                _extract_task("\n\n".join(prose), exercise.id),
                minutes.get(exercise.id),
                is_optional,
                standalone_question or question,
                options,
                _extract_solution(cell.source),
                "bash" if cell.source.startswith("%%bash") else "python",
            )
            prose = []


def number_steps(steps: Sequence[Step]) -> dict[str, str]:
    """Return "3 of 7" or OPTIONAL by exercise id, as the notebook shows it."""
    core = [step.exercise.id for step in steps if not step.is_optional]
    numbers = {name: f"{number} of {len(core)}" for number, name in enumerate(core, 1)}
    return {step.exercise.id: OPTIONAL for step in steps} | numbers


def strip_citations(markdown: str) -> str:
    """Remove the notes for other editors, and the citations, which would look like exercise ids."""
    return CODE_OR_CITATION.sub(r"\1", markdown)


def read_minutes(source: LessonSource) -> dict[str, int]:
    """Return each exercise's minutes from the table in the notes for instructors."""
    for cell in source.cells:
        if cell.role == INSTRUCTOR and (match := MINUTES_TABLE.search(cell.source)):
            return {
                identifier[0]: int(minutes[0])
                for heading, value in zip(match[1].split("|"), match[2].split("|"), strict=False)
                if (identifier := re.search(r"\d+\.\d+", heading)) and (minutes := re.search(r"\d+", value))
            }
    return {}


def read_section(source: LessonSource, heading: str) -> str:
    """Return the Markdown under a `##` heading, up to the next heading or the end of its cell, or ""."""
    for cell in source.cells:
        if cell.kind == "markdown" and cell.role == GIVEN:
            _, found, rest = f"\n{cell.source}".partition(f"\n## {heading}\n")
            if found:
                return rest.partition("\n## ")[0].strip()
    return ""


def _extract_task(prose: str, exercise: str) -> str:
    _, found, rest = prose.rpartition(f"### {exercise} ")
    task = rest.partition("\n")[2] if found else prose.rpartition("\n\n")[2]
    return re.sub(r"\n{3,}", "\n\n", PICTURE.sub("", PREDICTION.sub("", task))).strip()


def _extract_solution(cell: str) -> str:
    solution = cell.partition(SOLUTION_BEGIN)[2].partition(SOLUTION_END)[0]
    return textwrap.dedent(solution).strip("\n").rstrip()
