"""Finds the statements of a cell that only define something, and runs them in another kernel."""

from __future__ import annotations

import ast
import builtins
import re
from collections.abc import Callable, Collection, Iterator
from typing import Any

Namespace = dict[str, Any]
"""A notebook's variables, by name."""

READ_ONLY_CALLS = re.compile(
    r"boto3\.client|os\.environ\.(update|get)|lab\.(cluster|minute|dns_ttl)|re\.compile|json\.loads|ConnectionPool|create_engine"
    r"|[\w.\[\]()'\"-]+\.(describe_\w+|list_\w+|describe|about|instances|get|get_cluster|proxy|create_proxy|wait_for_proxy|generate_db_auth_token|get_secret_value|items|keys|values|split|strip|removeprefix|lower|upper|join|format)"
    r"|str|int|float|bool|list|dict|set|tuple|sorted|len|range|max|min|sum|zip|enumerate|round|abs|next|iter"
    r"|Counter|datetime|timedelta|Path|partial|Fraction|\w+Scenario"
)
"""Calls that only read or compute."""
DEFINING_NODES = (
    ast.Import,
    ast.ImportFrom,
    ast.FunctionDef,
    ast.ClassDef,
    ast.Assign,
    ast.AnnAssign,
    ast.AugAssign,
)

Transform = Callable[[str], str]
"""Converts a cell to plain Python: IPython syntax (`!psql …`) becomes calls."""


def cell_definitions(
    source: str, transform: Transform, read_only_functions: set[str], skipped: set[str] | None = None
) -> Iterator[ast.stmt]:
    """Yield a cell's side-effect-free definitions, and add its read-only functions to `read_only_functions`."""
    try:
        body = ast.parse(transform(source)).body
    except (SyntaxError, ValueError):
        return  # a cell in another language
    for statement in body:
        if isinstance(statement, ast.FunctionDef) and _is_read_only(statement, read_only_functions):
            read_only_functions.add(statement.name)
        if _is_safe_definition(statement, read_only_functions):
            yield statement
        elif skipped is not None and isinstance(statement, ast.Assign):
            skipped |= assigned_names(statement)


def assigned_names(statement: ast.AST) -> set[str]:
    """Return the names that a statement assigns, imports or defines."""
    if isinstance(statement, ast.Import | ast.ImportFrom):
        return {(node.asname or node.name).partition(".")[0] for node in statement.names}
    if isinstance(statement, ast.FunctionDef | ast.ClassDef):
        return {statement.name}
    return {
        node.id
        for node in ast.walk(statement)
        if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)
    }


def execute_definitions(definitions: Iterator[ast.stmt], namespace: Namespace) -> tuple[list[str], list[str]]:
    """Execute statements in a notebook's namespace. Return the names that were defined, and those that failed."""
    is_defined: dict[str, bool] = {}
    for statement in definitions:
        code = compile(ast.Module([statement], []), "<lab.resume>", "exec")
        try:
            exec(code, namespace)
        except Exception:
            # The statement needs a value that only an experiment creates.
            is_defined |= dict.fromkeys(assigned_names(statement) - set(namespace), False)
        else:
            is_defined |= dict.fromkeys(assigned_names(statement), True)
    return [name for name in is_defined if is_defined[name]], [
        name for name in is_defined if not is_defined[name]
    ]


def _is_safe_definition(statement: ast.stmt, read_only_functions: Collection[str] = ()) -> bool:
    call = ast.unparse(statement) if isinstance(statement, ast.Expr) else ""
    if call.startswith("lab.clock("):  # A region starts with the default clock.
        return True
    if not call.startswith("os.environ.update(") and not isinstance(statement, DEFINING_NODES):
        return False
    if isinstance(statement, ast.FunctionDef | ast.ClassDef):
        return True
    return _is_read_only(statement, read_only_functions)


def _is_read_only(statement: ast.stmt, read_only_functions: Collection[str]) -> bool:
    """Return whether every call in the statement is in READ_ONLY_CALLS or `read_only_functions`."""
    calls = (ast.unparse(node.func) for node in ast.walk(statement) if isinstance(node, ast.Call))
    return all(READ_ONLY_CALLS.fullmatch(call) or call in read_only_functions for call in calls)


def only_computes(python: str) -> bool:
    """Return whether a cell calls nothing but built-in functions, and so can't depend on the region."""
    try:
        calls = [node.func for node in ast.walk(ast.parse(python)) if isinstance(node, ast.Call)]
    except (SyntaxError, ValueError):
        return True  # It won't run.
    return all(isinstance(call, ast.Name) and hasattr(builtins, call.id) for call in calls)
