"""Gives an answer the definitions that it needs from elsewhere in the learner's notebook.

A kernel remembers an import that was added to a given cell, and a helper that stands at the notebook's end. A grader
runs neither before the answer. So if an answer reads a name that nothing above it defines, the statement that defines
it runs first, wherever it stands, as long as it does nothing else.
"""

from __future__ import annotations

import ast
import builtins
import functools
import re
import textwrap
import warnings
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress

from aurora_lab.course.answers import CodeCell, ExerciseBlock
from aurora_lab.course.resume import assigned_names, cell_definitions
from aurora_lab.grader.copied import LONGEST

IPYTHONS = re.compile(r"^([ \t]*(?:\w+ *= *)?)[!%](?:.*\\\n)*.*", re.MULTILINE)
"""A line for the shell, or a magic."""
UNREADABLE = (SyntaxError, ValueError, RecursionError, MemoryError)
"""What a stranger's code may do to a parser. Its kernel reports that."""
DEFINITIONS = (ast.Import, ast.ImportFrom, ast.FunctionDef, ast.ClassDef)


def borrow(blocks: Iterable[ExerciseBlock], notebook: Sequence[str]) -> None:
    """Put before each answer what it lacks. `notebook` has all code of the submission."""
    definitions = functools.cache(lambda: _definitions(notebook))
    known = set(dir(builtins))
    for block in blocks:
        for cell in (*block.before_answer, *block.answer, *block.after_answer):
            known |= _names(cell.source)[0]
        lacking = {
            name for cell in (*block.answer, *block.retry_cells) for name in _names(cell.source)[1]
        } - known
        if lacking and (found := list(_with_what_they_need(lacking, definitions(), known))):
            source = "\n".join(["# From other cells of this notebook:", *found])
            block.before_answer.append(CodeCell(source, "answer", block.exercise))
        for cell in block.below_check:
            known |= _names(cell.source)[0]


def _with_what_they_need(wanted: set[str], definitions: Mapping[str, str], known: set[str]) -> Iterator[str]:
    """The statements that define these names, each after those that it needs. Adds their names to `known`."""
    waiting = [(name, False) for name in sorted(wanted)]
    while waiting:
        name, is_due = waiting.pop()
        if is_due:
            # After an unsolved exercise, the solved lesson may have defined it.
            yield f"if {name!r} not in globals():\n{textwrap.indent(definitions[name], '    ')}"
        elif name in definitions and name not in known:
            defined, read = _names(definitions[name])
            known.add(name)
            waiting += [(name, True), *((each, False) for each in sorted(read - defined))]


def _definitions(notebook: Iterable[str]) -> dict[str, str]:
    """For each name, the first statement that defines it and does nothing else."""
    found: dict[str, str] = {}
    looking: set[str] = set()
    for source in notebook:
        with warnings.catch_warnings(action="ignore"), suppress(*UNREADABLE):
            for statement in cell_definitions(source, _python, looking):
                for name in assigned_names(statement):
                    found.setdefault(name, ast.unparse(statement))
    return found


def _names(source: str) -> tuple[set[str], set[str]]:
    """The names that a cell gives a value to, and those that it reads. If it isn't Python, it may define any word."""
    with warnings.catch_warnings(action="ignore"), suppress(*UNREADABLE):
        nodes = list(ast.walk(ast.parse(_python(source))))
        defined = {name for node in nodes if isinstance(node, DEFINITIONS) for name in assigned_names(node)}
        defined |= {node.arg for node in nodes if isinstance(node, ast.arg)}
        used = [node for node in nodes if isinstance(node, ast.Name)]
        defined |= {node.id for node in used if not isinstance(node.ctx, ast.Load)}
        return defined, {node.id for node in used}
    return set(re.findall(r"\w+", source[:LONGEST])), set()


def _python(source: str) -> str:
    """A cell with calls in the place of IPython's own lines. Raises ValueError if it's too long to be a learner's."""
    if len(source) > LONGEST:
        raise ValueError(len(source))
    return "" if source.startswith(("%%bash", "%%drill")) else IPYTHONS.sub(r"\1get_ipython()", source)
