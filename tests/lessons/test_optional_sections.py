"""Tests that each optional section works with the core alone, or says which exercises it needs."""

import ast
import re
from collections.abc import Iterator
from dataclasses import dataclass, field

import pytest

from aurora_lab.course.checkpoints.replay import to_python
from aurora_lab.course.formats.lesson_source import SourceCell, is_optional_heading, strip_solution_markers
from aurora_lab.course.places import find_places
from support.course.learner_kernel import start_learner_kernel
from support.course.lesson_sources import GRADING_TEST_TIMEOUT_SECONDS, load_source

pytestmark = pytest.mark.extended


@dataclass
class Section:
    is_optional: bool = False
    needs: list[str] = field(default_factory=list)
    cells: list[SourceCell] = field(default_factory=list)

    @property
    def exercises(self) -> list[str]:
        return [cell.exercise for cell in self.cells if cell.role == "check"]


def read_sections(lesson: str) -> list[Section]:
    sections = [Section()]
    for cell in load_source(lesson).cells:
        if cell.kind == "markdown" and (headings := re.findall(r"^## (.*)", cell.source, re.MULTILINE)):
            needs = " ".join(re.findall(r"^This section needs .*", cell.source, re.MULTILINE))
            sections.append(Section(is_optional_heading(headings[-1]), re.findall(r"\d\d\.\d+", needs)))
        elif cell.kind == "code" and cell.role != "real-aws":
            sections[-1].cells.append(cell)
    return sections


def list_cells_up_to(lesson: str, exercise: str) -> Iterator[SourceCell]:
    """Yield the code cells of a learner who opens only the exercise's section, and those that it says it needs."""
    sections = read_sections(lesson)
    target = next(section for section in sections if exercise in section.exercises)
    for section in sections[: sections.index(target) + 1]:
        if section is target or not section.is_optional or set(section.exercises) & set(target.needs):
            yield from section.cells


def find_names(cells: Iterator[SourceCell]) -> tuple[set[str], set[str]]:
    """Return the names that the cells define, and those that they read."""
    defined, read = set(), set()
    for node in (node for cell in cells for node in ast.walk(ast.parse(to_python(cell.source)))):
        if isinstance(node, ast.Name):
            (read if isinstance(node.ctx, ast.Load) else defined).add(node.id)
        elif isinstance(node, ast.arg):
            defined.add(node.arg)
        elif isinstance(node, ast.alias):
            defined.add(node.asname or node.name.partition(".")[0])
        elif isinstance(node, ast.FunctionDef | ast.ClassDef | ast.ExceptHandler):
            defined.add(node.name)
    return defined, read


OPTIONAL = [
    section.exercises[0]
    for lesson in find_places().lesson_numbers()
    for section in read_sections(lesson)
    if section.is_optional and section.exercises
]


@pytest.mark.parametrize("exercise", OPTIONAL)
def test_section_uses_no_name_of_a_section_that_may_be_folded(exercise):
    in_lesson, _ = find_names(cell for section in read_sections(exercise[:2]) for cell in section.cells)
    defined, read = find_names(list_cells_up_to(exercise[:2], exercise))
    assert (read & in_lesson) - defined == set()


@pytest.mark.slow
@pytest.mark.timeout(GRADING_TEST_TIMEOUT_SECONDS)
@pytest.mark.parametrize("exercise", ["03.6"])
def test_section_works_without_the_resources_of_the_folded_ones_above_it(exercise):
    with start_learner_kernel(exercise[:2]) as kernel:
        for cell in list_cells_up_to(exercise[:2], exercise):
            output = kernel.run(strip_solution_markers(cell.source), cell.id)
            print(output.text)
            assert not output.error
            assert cell.role != "check" or ": passed" in output.text
