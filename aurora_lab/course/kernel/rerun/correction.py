"""Recognizes an edit that leaves an answer's experiment as it is, such as a corrected number.

Only the edited part of such a cell has to run again. In doubt, the cell is undone and runs in full.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Sequence
from dataclasses import dataclass

from aurora_lab.course.kernel.definitions import Namespace, assigned_names, only_computes
from aurora_lab.course.kernel.rerun.read_only import only_reads

UNREPEATABLE = re.compile(
    r"\b(time|datetime|next|get_ipython)\b"
    r"|\.(add|append|clear|discard|extend|fetch\w+|pop\w*|reverse|setdefault|sort|update)\("
)
"""Matches code whose second run would give another result: it reads the clock, or changes an object."""
WAIT = re.compile(r"\.(get_waiter|wait_until_\w+|wait_for_status)\(")
"""A wait is a step of the experiment: once time has passed, an answer would also work without it."""


@dataclass(frozen=True, slots=True)
class Correction:
    kept: frozenset[int]
    """The positions of the cell's statements whose last run still holds."""
    stale_names: frozenset[str]
    """The variables that the other statements set again."""


def plan_correction(
    old: str, new: str, earlier_cells: Sequence[str], namespace: Namespace
) -> Correction | None:
    """Compare a cell's code with that of its last run, which has succeeded. Return None if it has to run in full."""
    try:
        before = ast.parse(old).body
        after = ast.parse(new).body
    except (SyntaxError, ValueError):
        return None
    if _dump(before) == _dump(after):
        return None  # The learner wants to repeat the experiment.
    old_experiment = _find_experiment(before, earlier_cells, namespace)
    experiment = _find_experiment(after, earlier_cells, namespace)
    if not experiment or _dump(old_experiment) != _dump(experiment):
        return None
    old_rest = [item for item in before if item not in old_experiment]
    rest = [item for item in after if item not in experiment]
    stale_names = {name for item in old_rest for name in assigned_names(item) - _loop_variables(item)}
    if not all(map(_is_repeatable, [*old_rest, *rest])) or not _sets_before_use(rest, stale_names):
        return None
    return Correction(frozenset(map(after.index, experiment)), frozenset(stale_names))


def insert_before_final_reads(module: ast.Module, code: str, namespace: Namespace) -> None:
    """Insert a statement where the experiment ends, if the cell has one and goes on after it."""
    index = _find_final_reads(module.body, namespace)
    if 0 < index < len(module.body):
        module.body[index:index] = ast.increment_lineno(ast.parse(code), module.body[index].lineno - 1).body


def _find_final_reads(body: Sequence[ast.stmt], namespace: Namespace) -> int:
    """Return the position after the last statement that changes something."""
    codes = map(ast.unparse, body)
    changing = [
        index for index, code in enumerate(codes) if WAIT.search(code) or not only_reads(code, namespace)
    ]
    return max(changing, default=-1) + 1


def _sets_before_use(statements: Sequence[ast.stmt], names: set[str]) -> bool:
    """Return whether the statements set all of these variables, without using their earlier values."""
    unset = set(names)
    for item in statements:
        if unset & (_loaded_names(item) - _loop_variables(item)):
            return False
        unset -= assigned_names(item) - _loop_variables(item)
    return not unset


def _find_experiment(
    body: list[ast.stmt], earlier_cells: Sequence[str], namespace: Namespace
) -> list[ast.stmt]:
    """Return the statements up to the last one that changes something, without the values that none of them uses."""
    candidates = body[: _find_final_reads(body, namespace)]
    values = [
        item for item in candidates if isinstance(item, ast.Assign) and only_computes(ast.unparse(item))
    ]
    while True:
        experiment = [item for item in candidates if item not in values]
        code = "\n".join(map(ast.unparse, experiment))
        # A function of an earlier cell may read the variable.
        words = set(re.findall(r"\w+", "\n".join([code, *earlier_cells])))
        outputs = {name for item in experiment for name in assigned_names(item)}
        unused = [
            item for item in values if not (assigned_names(item) & words or _loaded_names(item) & outputs)
        ]
        if unused == values:
            return experiment
        values = unused


def _is_repeatable(statement: ast.stmt) -> bool:
    if isinstance(statement, ast.Assign):
        parts = (node for target in statement.targets for node in ast.walk(target))
        if any(isinstance(node, ast.Attribute | ast.Subscript) for node in parts):
            return False
    elif not isinstance(statement, ast.Expr):
        return False
    return not UNREPEATABLE.search(ast.unparse(statement))


def _loaded_names(statement: ast.stmt) -> set[str]:
    return {
        node.id
        for node in ast.walk(statement)
        if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load)
    }


def _loop_variables(statement: ast.stmt) -> set[str]:
    loops = (node for node in ast.walk(statement) if isinstance(node, ast.comprehension))
    return {name for loop in loops for name in assigned_names(loop.target)}


def _dump(statements: Sequence[ast.stmt]) -> list[str]:
    return list(map(ast.dump, statements))
