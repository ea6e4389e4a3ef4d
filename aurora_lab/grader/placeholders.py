"""Keeps a placeholder such as `version = ...` from erasing an answer that the learner wrote in a cell above it."""

import ast
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

from aurora_lab.course.formats.answers import CodeCell
from aurora_lab.course.formats.cell_matching import normalize_source
from aurora_lab.course.formats.lesson_source import LEARNER_ROLES
from aurora_lab.course.kernel.definitions import assigned_names
from aurora_lab.grader.missing_definitions import defined_and_used_names

GAP = re.compile(r'\.\.\.|"\?"')


class Placeholders:
    """Follows the cells that one kernel runs."""

    def __init__(self, blank_answers: Mapping[str, Sequence[CodeCell]]) -> None:
        self._blanks = {
            name: "\n".join(cell.source for cell in cells) for name, cells in blank_answers.items()
        }
        self._assigned: set[str] = set()
        """The names that the learner's cells have assigned, unless that was for an earlier exercise."""

    def is_untouched(self, cell: CodeCell) -> bool:
        return normalize_source(cell.source) == normalize_source(self._blanks.get(cell.exercise, ""))

    def skip_answered(self, cell: CodeCell) -> str:
        """Return the source of the next cell to run, without the placeholders for which the kernel has an answer."""
        source = cell.source
        blank = self._blanks.get(cell.exercise, "")
        if cell.role == "check":
            self._assigned -= defined_and_used_names(blank)[0]
        elif cell.role in LEARNER_ROLES:
            for statement, names in _find_placeholders(blank):
                # The cell may fill the placeholder in further down, as in `costs["storage"] = 5`.
                if names <= self._assigned and not any(f"\n{name}[" in source for name in names):
                    source = re.sub(rf"(?m)^{re.escape(statement)}(?= *(#.*)?$)", "pass", source)
            self._assigned |= defined_and_used_names(source)[0]
        return source


def _find_placeholders(blank: str) -> Iterator[tuple[str, set[str]]]:
    """Yield each definition that has a gap, with the names that it assigns."""
    with suppress(SyntaxError):  # a cell in another language
        for statement in ast.parse(blank).body:
            text = ast.get_source_segment(blank, statement) or ""
            names = assigned_names(statement)
            if names and isinstance(statement, ast.Assign | ast.FunctionDef) and GAP.search(text):
                yield text, names
