"""Finds the statements of a lesson that must run before a later section can start.

Three kinds are needed:

- statements that change the region permanently, such as `add("shop-2")` or `ask("create table …")`. Experiments don't
  count, because the region recovers from them;
- statements that assign a name which such a statement, or the section itself, uses;
- cheap definitions in given cells. Learners have read them, and may use them even if no solution does.
"""

from __future__ import annotations

import ast
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence, Set
from dataclasses import dataclass

from aurora_lab.course.kernel.definitions import DEFINING_NODES, READ_ONLY_CALLS, assigned_names

MUTATING_CALLS = re.compile(
    r"(authorize|create|modify|restore|delete|put|register|deregister|failover|switchover|promote|reboot|start|stop|enable)_\w+"
    r"|(open|allow)_(?!window)\w+|add|remove|create|delete|fail_over|fault|clock|mend|deploy|deployment|incident|proxy"
    r"|mysql|wait|wait_for|settle|becomes"
    r"|add_instance|inject_fault|set_up|ensure_mysql|describe_deployment|wait_for_deployment|wait_for_proxy|wait_until_available|wait_for_status"
    r"|set_connections|log_in_as"
)
"""Calls that change the region permanently, or wait for such a change."""
COMMAND_CALLS = frozenset({"ask", "query", "execute", "system", "getoutput", "run_cell_magic"})
"""Calls that run SQL or a shell command. Their effect depends on that text."""
WRITE_KEYWORDS = re.compile(
    r"\b(create|insert|update|delete|alter|drop|grant|truncate|copy|vacuum|analyze|modify|restore|failover"
    r"|pg_terminate_backend|pg_cancel_backend)\b",
    re.IGNORECASE,
)
READ_KEYWORDS = re.compile(r"\b(select|show|explain|table|describe)\b", re.IGNORECASE)
SHELL_VARIABLE = re.compile(r"\$\w+")
ENVIRONMENT_REFERENCE = re.compile(r"(?:\$|os\.environ\[')(\w+)")
MUTATING_METHODS = frozenset({"append", "extend", "insert", "update", "clear", "pop", "setdefault"})
"""Methods that modify a container in place."""
BLOCK_NODES = ast.For | ast.While | ast.If | ast.With | ast.Try | ast.ExceptHandler
DEFINITION_NODES = ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef


@dataclass(frozen=True, slots=True)
class ParsedCell:
    """A code cell of the lesson, as statements."""

    body: Sequence[ast.stmt]
    is_given: bool
    """Whether learners receive the cell, and so can use its definitions."""


@dataclass(frozen=True, slots=True)
class Section:
    """The cells of a lesson that belong to one exercise."""

    cells: Sequence[ParsedCell]
    shortcut: Sequence[ast.stmt] | None = None
    """Faster statements that leave the region in the same state as the section does, if the exercise declares any in
    `Exercise.leaves`.
    """


class PrerequisiteFinder:
    """Selects the statements of earlier sections that must run before a section, by liveness analysis."""

    def __init__(self, earlier: Sequence[Section], target: Section) -> None:
        self._earlier = earlier
        self._target = [statement for cell in target.cells for statement in cell.body]
        self._strings_by_name: dict[str, str] = defaultdict(str)
        self._free_names_by_function: dict[str, set[str]] = defaultdict(set)
        self._mutated_by_function: dict[str, set[str]] = defaultdict(set)
        self._command_calls = set(COMMAND_CALLS)
        self._mutating_calls = set[str]()
        earlier_statements = [
            statement for section in earlier for cell in section.cells for statement in cell.body
        ]
        # Two passes, because a function may call one that is defined after it.
        for statement in 2 * [*earlier_statements, *self._target]:
            self._index_definitions(statement)

    def required_statements(self, checked_names: Iterable[str]) -> list[ast.stmt]:
        """Return the statements to run, in order. `checked_names` are the variables that the check reads."""
        live = self._with_dependencies(checked_names)
        for statement in reversed(self._target):
            live = self._live_before(statement, live)
        selected: list[ast.stmt] = []
        for section in reversed(self._earlier):
            for statement, is_required, is_given in self._walk_backwards(section):
                # Assignments to os.environ always count, because child processes read the environment.
                if is_required or self._written_names(statement) & (live | {"os"}):
                    live = self._live_before(statement, live)
                    selected.append(statement)
                elif is_given and _is_cheap_definition(statement):
                    selected.append(statement)
        return selected[::-1]

    def _walk_backwards(self, section: Section) -> Iterator[tuple[ast.stmt, bool, bool]]:
        """Yield (statement, required for its side effect, in a given cell) for a section, last statement first."""
        shortcut = list(section.shortcut or ())
        shortcut_index = self._shortcut_index(section)
        set_by_shortcut = set().union(*map(assigned_names, shortcut))
        statements = [(statement, cell) for cell in section.cells for statement in cell.body]
        next_changing_cell: ParsedCell | None = None
        for index in range(len(statements), -1, -1):
            if index < len(statements):
                statement, cell = statements[index]
                changes = section.shortcut is None and self._changes_region(statement)
                # A sleep between two changes can matter.
                is_pause = next_changing_cell is cell and "time.sleep(" in ast.unparse(statement)
                if not assigned_names(statement) or assigned_names(statement) - set_by_shortcut:
                    yield statement, changes or is_pause, cell.is_given
                next_changing_cell = cell if changes else next_changing_cell
            if index == shortcut_index:
                yield from ((replacement, True, False) for replacement in reversed(shortcut))

    def _shortcut_index(self, section: Section) -> int:
        """Return the number of statements that run before the section's shortcut.

        The shortcut takes the place of the first change to the region, but follows the definitions that it uses.
        Names that it assigns get their values from the shortcut only.
        """
        statements = [statement for cell in section.cells for statement in cell.body]
        shortcut = section.shortcut or ()
        uses = set().union(*map(_free_names, shortcut)) - set().union(*map(assigned_names, shortcut))
        changing = [index for index, statement in enumerate(statements) if self._changes_region(statement)]
        defining = [
            index
            for index, statement in enumerate(statements, start=1)
            if _is_cheap_definition(statement) and assigned_names(statement) & uses
        ]
        return max([*changing[:1], *defining]) if changing else len(statements)

    def _index_definitions(self, statement: ast.stmt) -> None:
        """Record the strings that a statement assigns, and the effects of a function or class that it defines."""
        for node in ast.walk(statement):
            if isinstance(node, ast.Assign):
                for name in assigned_names(node) | set(
                    ENVIRONMENT_REFERENCE.findall(ast.unparse(node.targets[0]))
                ):
                    if (text := self._collect_strings(node.value)) not in self._strings_by_name[name]:
                        self._strings_by_name[name] += f" {text}"
        if isinstance(statement, DEFINITION_NODES):
            self._free_names_by_function[statement.name] |= (uses := _free_names(statement))
            self._mutated_by_function[statement.name] |= uses & _mutated_names(statement)
            for node in statement.body:
                changes, runs_unknown_command = self._classify_effects(node)
                if changes:
                    self._mutating_calls.add(statement.name)
                elif runs_unknown_command:  # its effect depends on the command that it is passed
                    self._command_calls.add(statement.name)

    def _written_names(self, statement: ast.stmt) -> set[str]:
        """Return the names that a statement assigns or mutates, also through the functions that it calls."""
        called = (
            set()
            if isinstance(statement, DEFINITION_NODES)
            else set(map(_callee_name, _direct_calls(statement)))
        )
        return _assigned_or_mutated_names(statement).union(
            *(self._mutated_by_function.get(name, ()) for name in called)
        )

    def _changes_region(self, statement: ast.stmt) -> bool:
        return not isinstance(statement, DEFINITION_NODES) and any(self._classify_effects(statement))

    def _classify_effects(self, node: ast.AST) -> tuple[bool, bool]:
        """Return whether the node changes the region, and whether it runs a command whose text is unknown."""
        changes = runs_unknown_command = False
        for call in _direct_calls(node):
            name = _callee_name(call)
            text = self._collect_strings(call)
            if name in self._mutating_calls or MUTATING_CALLS.fullmatch(name):
                changes = True
            elif name in self._command_calls:
                changes |= bool(WRITE_KEYWORDS.search(text))
                runs_unknown_command |= not (WRITE_KEYWORDS.search(text) or READ_KEYWORDS.search(text))
        return changes, runs_unknown_command

    def _collect_strings(self, node: ast.AST) -> str:
        """Join the string literals of an expression and of the variables that it uses, including `$TABLE`."""
        text = " ".join(
            child.value
            for child in ast.walk(node)
            if isinstance(child, ast.Constant) and isinstance(child.value, str)
        )
        used = {child.id for child in ast.walk(node) if isinstance(child, ast.Name)}
        used |= set(ENVIRONMENT_REFERENCE.findall(ast.unparse(node)))
        return " ".join(
            [SHELL_VARIABLE.sub("", text), *(self._strings_by_name.get(name, "") for name in sorted(used))]
        )

    def _live_before(self, statement: ast.stmt, live: Set[str]) -> set[str]:
        """Return the names that are live before a statement, given those that are live after it."""
        assigned = assigned_names(statement) if isinstance(statement, DEFINING_NODES) else set()
        # A function's free names are needed where it is called, not where it is defined.
        uses = set() if isinstance(statement, DEFINITION_NODES) else _free_names(statement)
        return (set(live) - assigned) | self._with_dependencies(uses)

    def _with_dependencies(self, roots: Iterable[str]) -> set[str]:
        """Return the names together with all names that their functions use, transitively."""
        closure: set[str] = set()
        pending = list(roots)
        while pending:
            if (name := pending.pop()) not in closure:
                closure.add(name)
                pending += self._free_names_by_function.get(name, ())
        return closure


def _assigned_or_mutated_names(statement: ast.stmt) -> set[str]:
    written = assigned_names(statement) | _mutated_names(statement)
    for node in ast.walk(statement):
        if isinstance(node, ast.comprehension):
            written -= assigned_names(node.target)
        elif isinstance(node, ast.Subscript | ast.Attribute) and isinstance(node.ctx, ast.Store):
            written |= _root_variable(node.value)
    return written


def _mutated_names(statement: ast.stmt) -> set[str]:
    """Return the names that a statement mutates through a method.

    Item assignment doesn't count: a function that sets `results[name]` only records a result.
    """
    calls = (
        node
        for node in ast.walk(statement)
        if isinstance(node, ast.Call) and _callee_name(node) in MUTATING_METHODS
    )
    return set().union(*(_root_variable(node.func) for node in calls))


def _root_variable(node: ast.AST) -> set[str]:
    """Return the variable that starts an expression: `passengers` in `passengers.pop()[0]`."""
    while isinstance(node, ast.Attribute | ast.Subscript | ast.Call):
        node = node.func if isinstance(node, ast.Call) else node.value
    return {node.id} if isinstance(node, ast.Name) else set()


def _free_names(node: ast.AST) -> set[str]:
    """Return the names that must be defined before the node runs."""
    if isinstance(node, BLOCK_NODES):
        free = set[str]()
        bound = set[str]()
        for child in ast.iter_child_nodes(node):
            free |= _free_names(child) - bound
            bound |= assigned_names(child)
        return free
    loaded = set[str]()
    local_names = set[str]()
    for descendant in ast.walk(node):
        if isinstance(descendant, ast.Name) and isinstance(descendant.ctx, ast.Load):
            loaded.add(descendant.id)
        elif isinstance(descendant, ast.arg):
            local_names.add(descendant.arg)
        elif isinstance(descendant, ast.comprehension):
            local_names |= assigned_names(descendant.target)
    return (
        loaded
        - local_names
        - (assigned_names(ast.Module(node.body, [])) if isinstance(node, DEFINITION_NODES) else set())
    )


def _is_cheap_definition(statement: ast.stmt) -> bool:
    if isinstance(statement, ast.Import | ast.ImportFrom):
        return "matplotlib" not in ast.unparse(statement)  # importing it takes 1.5 s
    if isinstance(statement, ast.Assign) and isinstance(statement.targets[0], ast.Attribute):
        return False  # it defines no name, and its object may not exist
    harmless = (READ_ONLY_CALLS.fullmatch(ast.unparse(call.func)) for call in _direct_calls(statement))
    return isinstance(statement, DEFINITION_NODES) or (
        isinstance(statement, DEFINING_NODES) and all(harmless)
    )


def _direct_calls(node: ast.AST) -> Iterator[ast.Call]:
    """Yield the calls that a statement makes, except in nested functions and lambdas, which only experiments run."""
    if isinstance(node, ast.Call):
        yield node
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, ast.Lambda | DEFINITION_NODES):
            yield from _direct_calls(child)


def _callee_name(call: ast.Call) -> str:
    """Return the last component of the called name: `watch` in `toll.watch(...)`."""
    return ast.unparse(call.func).rpartition(".")[2]
