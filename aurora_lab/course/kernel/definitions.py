"""Finds the statements of a cell that only define something, and runs them in another kernel."""

import ast
import builtins
from collections.abc import Callable, Collection, Iterator
from typing import Any

Namespace = dict[str, Any]
"""A notebook's variables, by name."""

READ_ONLY_FUNCTIONS = frozenset(
    """
    str int float bool list dict set tuple sorted len range max min sum zip enumerate round abs next iter
    Counter datetime timedelta Path partial Fraction re.compile json.loads
    os.environ.update boto3.client ConnectionPool create_engine lab.cluster lab.minute lab.dns_ttl
    """.split()  # noqa: SIM905
)
"""Functions that change nothing outside the kernel."""
READ_ONLY_METHODS = frozenset(
    """
    items keys values split strip removeprefix lower upper join format
    describe about instances proxy wait_for_proxy get_cluster get_secret_value generate_db_auth_token
    """.split()  # noqa: SIM905
)
"""Such methods of dictionaries and strings, and of the lab's clusters and AWS's clients."""
READ_ONLY_METHOD_PREFIXES = ("describe_", "list_")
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
    except SyntaxError, ValueError:
        return  # a cell in another language
    for statement in body:
        if isinstance(statement, ast.FunctionDef) and _is_read_only(statement, read_only_functions):
            read_only_functions.add(statement.name)
        if _is_safe_definition(statement, read_only_functions):
            yield statement
        elif skipped is not None and isinstance(statement, ast.Assign):
            skipped |= assigned_names(statement)


def without_pools(definitions: Iterator[ast.stmt], openers: set[str]) -> Iterator[ast.stmt]:
    """Leave out the statements that open a pool, and add the functions that open one to `openers`."""
    for statement in definitions:
        called = {ast.unparse(node.func) for node in ast.walk(statement) if isinstance(node, ast.Call)}
        if called.isdisjoint({"ConnectionPool", *openers}):
            yield statement
        elif isinstance(statement, ast.FunctionDef | ast.ClassDef):
            openers.add(statement.name)
            yield statement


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
    calls = (node for node in ast.walk(statement) if isinstance(node, ast.Call))
    return all(ast.unparse(call.func) in read_only_functions or _only_reads(call) for call in calls)


def _only_reads(call: ast.Call) -> bool:
    name = ast.unparse(call.func)
    if name in READ_ONLY_FUNCTIONS:
        return True
    if not isinstance(call.func, ast.Attribute):
        return name.endswith("Scenario")
    method = call.func.attr
    if method == "get":
        return bool(call.args)  # A dictionary's takes a key. A queue's takes none, and removes an item.
    return method in READ_ONLY_METHODS or method.startswith(READ_ONLY_METHOD_PREFIXES)


def only_computes(python: str) -> bool:
    """Return whether a cell calls nothing but built-in functions, and so can't depend on the region."""
    try:
        calls = [node.func for node in ast.walk(ast.parse(python)) if isinstance(node, ast.Call)]
    except SyntaxError, ValueError:
        return True  # It won't run.
    return all(isinstance(call, ast.Name) and hasattr(builtins, call.id) for call in calls)
