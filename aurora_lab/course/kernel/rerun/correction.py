"""Recognizes the one edit that needs no undo: of literals and arithmetic that the rest of the cell doesn't use."""

import ast
import re
from collections.abc import Collection, Sequence

from aurora_lab.course.kernel.definitions import Namespace, assigned_names

VALUE_NODES = (
    *(ast.Assign, ast.Name, ast.Constant, ast.Tuple, ast.List, ast.Dict, ast.expr_context),
    *(ast.BinOp, ast.UnaryOp, ast.operator, ast.unaryop),
)


def plan_correction(
    old: str, new: str, earlier_cells: Sequence[str], unchanged: Namespace
) -> list[ast.stmt] | None:
    """Return the assignments to repeat, or None if the cell has to run in full.

    `old` is the code of the cell's last run, which has succeeded. `unchanged` has the variables that it didn't set.
    """
    try:
        before = ast.parse(old).body
        after = ast.parse(new).body
    except SyntaxError, ValueError:
        return None
    edited = [item for item, other in zip(after, before, strict=False) if ast.dump(item) != ast.dump(other)]
    if not edited or list(map(assigned_names, before)) != list(map(assigned_names, after)):
        return None
    numbers = {name for name, value in unchanged.items() if isinstance(value, int | float)}
    numbers = numbers.difference(*map(assigned_names, after))
    values, old_values = (_find_unused_values(body, earlier_cells, numbers) for body in (after, before))
    is_same_rest = list(map(after.index, values)) == list(map(before.index, old_values))
    return values if is_same_rest and all(item in values for item in edited) else None


def _find_unused_values(
    body: list[ast.stmt], earlier_cells: Sequence[str], numbers: Collection[str]
) -> list[ast.stmt]:
    """Return the assignments that depend only on each other and on `numbers`, and that nothing else mentions."""
    values = [item for item in body if all(isinstance(node, VALUE_NODES) for node in ast.walk(item))]
    while True:
        rest = [ast.unparse(item) for item in body if item not in values]
        # A function of an earlier cell may read the variable.
        words = set(re.findall(r"\w+", "\n".join([*rest, *earlier_cells])))
        known = set(numbers)
        unused = []
        for item in values:
            loaded = {
                node.id
                for node in ast.walk(item)
                if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load)
            }
            if loaded <= known and not assigned_names(item) & words:
                unused.append(item)
                known |= assigned_names(item)
        if unused == values:
            return values
        values = unused
