"""`lab.resume()`: defines again what the lesson's own cells had defined before the kernel was restarted.

Cells that make clusters, break something or measure aren't run again: only those statements of given cells are executed
that define something, and at most ask what there is. The region keeps the rest.
"""

from __future__ import annotations

import ast
import os
import re
from collections.abc import Callable, Collection, Iterator, MutableMapping
from pathlib import Path
from typing import Any

from aurora_lab.course import notebooks
from aurora_lab.course.cards import Card, Mood
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.course.progress import LessonRecord
from aurora_lab.emulator.controlplane.home import Home

HARMLESS = re.compile(
    r"boto3\.client|os\.environ\.(update|get)|lab\.(cluster|minute|dns_ttl)|re\.compile|json\.loads|ConnectionPool|create_engine"
    r"|[\w.\[\]()'\"]+\.(describe_\w+|list_\w+|about|instances|get|get_cluster|proxy|generate_db_auth_token|get_secret_value|items|keys|values|split|strip|lower|upper|join|format)"
    r"|str|int|float|bool|list|dict|set|tuple|sorted|len|range|max|min|sum|zip|enumerate|round|abs|next|iter"
    r"|Counter|datetime|timedelta|Path|partial|Fraction"
)
"""Calls that only look or compute."""
DEFINING = (ast.Import, ast.ImportFrom, ast.FunctionDef, ast.ClassDef, ast.Assign, ast.AnnAssign)

SHOWN = 12
"""Names that a card lists at most."""

Transform = Callable[[str], str]
"""A cell as Python: IPython's own lines (`!psql …`) become calls."""


def resume(home: Home, lesson: str, shell: Any) -> Card:
    """Define in the notebook what the lesson had defined where the learner was. Raises CourseError."""
    lesson = lesson.zfill(2) if lesson else _open_lesson() or _last_lesson(home)
    if shell is None:
        raise CourseError("This works in a notebook: run it in a cell.")
    entries = LessonRecord(home, lesson).all()
    source = find_places().lesson(lesson)
    namespace = shell.user_ns
    skipped: set[str] = set()
    until = max(entries, default=f"{lesson}.0")
    known, missing = define(statements(source, until, shell.transform_cell, skipped), namespace)
    for entry in entries.values():
        for name, value in entry.get("evidence", {}).items():
            if value is not None and name not in namespace:
                namespace[name] = _numbered(value)
                known.append(name)
    missing += sorted(skipped - set(missing) - set(namespace))
    rows = [("Defined", _listed(known))]
    if missing:
        rows.append(("Missing", f"{_listed(missing)}. If you need one of them, run the cell that sets it."))
    return Card(Mood.NOTE, f"Lesson {lesson}: this kernel has your definitions back.", tuple(rows))


def _numbered(value: Any) -> Any:
    """The evidence as it was, with numbers as keys, which JSON has turned into text."""
    if isinstance(value, dict) and value and all(re.fullmatch("-?[0-9]+", key) for key in value):
        return {int(key): item for key, item in value.items()}
    return value


def by_checkpoint(exercise: str) -> bool:
    """Whether the notebook that's open, as it was saved last, has a checkpoint's answer to an exercise."""
    notebook = Path(os.environ.get("JPY_SESSION_NAME", ""))
    if not notebook.is_file():
        return False
    try:
        cells = notebooks.read(notebook).cells
    except notebooks.NotebookError:
        return False
    return any(
        notebooks.mark(cell).get("exercise") == exercise and notebooks.is_filled_in(cell) for cell in cells
    )


def _open_lesson() -> str:
    """The lesson whose notebook this kernel belongs to, as Jupyter tells it; empty elsewhere."""
    notebook = Path(os.environ.get("JPY_SESSION_NAME", "")).name
    found = re.match(r"(\d\d)_.*\.ipynb$", notebook)
    return found[1] if found and found[1] in find_places().numbers() else ""


def _last_lesson(home: Home) -> str:
    """The lesson that was worked on last. Raises CourseError."""
    records = (home.folder / "course").glob("lesson-[0-9][0-9].json")
    newest = max(records, key=lambda path: path.stat().st_mtime, default=None)
    if newest is None:
        raise CourseError('There is no record of your work yet. Name the lesson: `lab.resume("05")`.')
    return newest.stem.removeprefix("lesson-")


def _listed(found: list[str]) -> str:
    more = f" and {len(found) - SHOWN} more" if len(found) > SHOWN else ""
    return (", ".join(f"`{name}`" for name in found[:SHOWN]) or "nothing") + more


def statements(
    lesson: Path, until: str, transform: Transform, skipped: set[str] | None = None
) -> Iterator[ast.stmt]:
    """What the given cells define, up to the answer of the exercise behind `until` (as `08.3`).

    `skipped` gets the names that only an experiment sets.
    """
    looking: set[str] = set()  # the lesson's own functions that change nothing
    for cell in notebooks.read(lesson).cells:
        about = cell.metadata.get("aurora_lab", {})
        if about.get("role") == "answer" and about.get("exercise", "") > until:
            return
        if cell.cell_type == "code" and about.get("role") == "given":
            yield from defining(cell.source, transform, looking, skipped)


def defining(
    source: str, transform: Transform, looking: set[str], skipped: set[str] | None = None
) -> Iterator[ast.stmt]:
    """What a cell defines. `looking` has the functions so far that change nothing, and gets those of this cell."""
    try:
        body = ast.parse(transform(source)).body
    except (SyntaxError, ValueError):
        return  # a cell in another language
    for each in body:
        if isinstance(each, ast.FunctionDef) and _only_looks(each, looking):
            looking.add(each.name)
        if _defines(each, looking):
            yield each
        elif skipped is not None and isinstance(each, ast.Assign):
            skipped |= names(each)


def names(statement: ast.AST) -> set[str]:
    """The names that a statement gives a value to."""
    if isinstance(statement, ast.Import | ast.ImportFrom):
        return {(each.asname or each.name).partition(".")[0] for each in statement.names}
    if isinstance(statement, ast.FunctionDef | ast.ClassDef):
        return {statement.name}
    return {
        each.id
        for each in ast.walk(statement)
        if isinstance(each, ast.Name) and isinstance(each.ctx, ast.Store)
    }


def define(found: Iterator[ast.stmt], namespace: MutableMapping[str, Any]) -> tuple[list[str], list[str]]:
    """Execute statements in a notebook's namespace; returns the names that it has now, and those that failed."""
    there: dict[str, bool] = {}
    for statement in found:
        code = compile(ast.Module([statement], []), "<lab.resume>", "exec")
        try:
            exec(code, namespace)  # type: ignore[arg-type]
        except Exception:
            # It needs something that only an experiment makes.
            there |= dict.fromkeys(names(statement) - set(namespace), False)
        else:
            there |= dict.fromkeys(names(statement), True)
    return [name for name in there if there[name]], [name for name in there if not there[name]]


def _defines(statement: ast.stmt, looking: Collection[str] = ()) -> bool:
    update = isinstance(statement, ast.Expr) and ast.unparse(statement).startswith("os.environ.update(")
    if not update and not isinstance(statement, DEFINING):
        return False
    if isinstance(statement, ast.FunctionDef | ast.ClassDef):
        return True
    return _only_looks(statement, looking)


def _only_looks(statement: ast.stmt, looking: Collection[str]) -> bool:
    """Whether everything that it calls is harmless, or one of these functions."""
    calls = (ast.unparse(each.func) for each in ast.walk(statement) if isinstance(each, ast.Call))
    return all(HARMLESS.fullmatch(each) or each in looking for each in calls)
