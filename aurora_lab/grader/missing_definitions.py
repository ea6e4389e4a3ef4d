"""Gives an answer the definitions that it needs from elsewhere in the learner's notebook.

A learner's kernel remembers an import that was added to one of the lesson's own cells, or a function defined at the end
of the notebook. The grader runs neither before the answer. So if an answer reads a name that no earlier cell defines,
the grader first runs the defining statement, provided that the statement does nothing else.
"""

import ast
import builtins
import functools
import re
import textwrap
import warnings
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress

from aurora_lab.course.formats.answers import CodeCell, ExerciseBlock
from aurora_lab.course.kernel.definitions import assigned_names, cell_definitions
from aurora_lab.grader.copied_values import MAX_CELL_CHARACTERS

IPYTHON_LINE_PATTERN = re.compile(r"^([ \t]*(?:\w+ *= *)?)[!%](?:.*\\\n)*.*", re.MULTILINE)
"""Matches a shell escape or a magic."""
PARSE_ERRORS = (SyntaxError, ValueError, RecursionError, MemoryError)
"""The errors that parsing untrusted code may raise. The kernel reports them when it runs the cell."""
DEFINITION_NODES = (ast.Import, ast.ImportFrom, ast.FunctionDef, ast.ClassDef)


def add_missing_definitions(blocks: Iterable[ExerciseBlock], sources: Sequence[str]) -> None:
    """Insert before each answer the definitions that it lacks. `sources` are all code cells of the submission."""
    definitions = functools.cache(lambda: _find_definitions(sources))
    known_names = set(dir(builtins))
    for block in blocks:
        for cell in (*block.before_answer, *block.answer, *block.after_answer):
            known_names |= defined_and_used_names(cell.source)[0]
        missing_names = {
            name
            for cell in (*block.answer, *block.retry_cells)
            for name in defined_and_used_names(cell.source)[1]
        } - known_names
        if missing_names and (
            statements := list(_resolve_definitions(missing_names, definitions(), known_names))
        ):
            source = "\n".join(["# From other cells of this notebook:", *statements])
            block.before_answer.append(CodeCell(source, "answer", block.exercise))
        for cell in block.below_check:
            known_names |= defined_and_used_names(cell.source)[0]


def _resolve_definitions(
    missing_names: set[str], definitions: Mapping[str, str], known_names: set[str]
) -> Iterator[str]:
    """Yield the statements that define `missing_names`, dependencies first, and add them to `known_names`."""
    stack = [(name, False) for name in sorted(missing_names)]
    while stack:
        name, is_resolved = stack.pop()
        if is_resolved:
            # After an unsolved exercise, the grader runs the solved lesson, which may already have defined the name.
            yield f"if {name!r} not in globals():\n{textwrap.indent(definitions[name], '    ')}"
        elif name in definitions and name not in known_names:
            defined, used = defined_and_used_names(definitions[name])
            known_names.add(name)
            stack += [(name, True), *((dependency, False) for dependency in sorted(used - defined))]


def _find_definitions(sources: Iterable[str]) -> dict[str, str]:
    """Map each name to the first statement that defines it and does nothing else."""
    definitions: dict[str, str] = {}
    tracked_names: set[str] = set()
    for source in sources:
        with warnings.catch_warnings(action="ignore"), suppress(*PARSE_ERRORS):
            for statement in cell_definitions(source, _to_plain_python, tracked_names):
                for name in assigned_names(statement):
                    definitions.setdefault(name, ast.unparse(statement))
    return definitions


def defined_and_used_names(source: str) -> tuple[set[str], set[str]]:
    """Return the names that a cell defines and those that it uses.

    If the cell doesn't parse, every word counts as defined.
    """
    with warnings.catch_warnings(action="ignore"), suppress(*PARSE_ERRORS):
        nodes = list(ast.walk(ast.parse(_to_plain_python(source))))
        defined = {
            name for node in nodes if isinstance(node, DEFINITION_NODES) for name in assigned_names(node)
        }
        defined |= {node.arg for node in nodes if isinstance(node, ast.arg)}
        used = [node for node in nodes if isinstance(node, ast.Name)]
        defined |= {node.id for node in used if not isinstance(node.ctx, ast.Load)}
        return defined, {node.id for node in used}
    return set(re.findall(r"\w+", source[:MAX_CELL_CHARACTERS])), set()


def _to_plain_python(source: str) -> str:
    """Replace shell escapes and magics with calls. Raise ValueError if the cell is implausibly long."""
    if len(source) > MAX_CELL_CHARACTERS:
        raise ValueError(len(source))
    return (
        ""
        if source.startswith(("%%bash", "%%drill"))
        else IPYTHON_LINE_PATTERN.sub(r"\1get_ipython()", source)
    )
