"""Keeps a lesson's cells away from the user's AWS account and databases, whichever cell runs first.

`from aurora_lab import lab` connects a kernel to the region, but people skip cells, restart kernels, and use tools
that reorder cells. This module is therefore an IPython extension. `etc/ipython/ipython_kernel_config.json` in the
lab's Python environment loads it into every kernel, in any front end. Before a lesson's first cell, it takes the
kernel offline until `lab` is imported. In other notebooks' kernels, it changes nothing and imports very little.

With or without `lab`, it also lets cells run again (`kernel/rerun/`), and keeps a cell from repeating calls
that were inserted from the console.

A startup file wouldn't work, because IPython skips it if one of the user's startup files has failed.
"""

import json
import os
import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import cache
from importlib import import_module
from operator import not_
from pathlib import Path
from typing import Any

from aurora_lab.common.environment import NO_DOTFILES_VARIABLE
from aurora_lab.course.formats.answer_insertion import BLOCK_START
from aurora_lab.course.formats.last_save import read_last_save
from aurora_lab.course.kernel.notebook_name import (
    MAX_NOTEBOOK_BYTES,
    find_notebook_name,
    follow_rename,
    is_notebook_lost,
    possible_paths,
)
lazy from aurora_lab.common.home import Home, default_home
lazy from aurora_lab.course.display import error_advice
lazy from aurora_lab.course.exercises import Lesson, load_lesson
lazy from aurora_lab.course.kernel.bash_magic import accept_lab_option
lazy from aurora_lab.course.kernel.console_calls import CallSkipper
lazy from aurora_lab.course.kernel.kernel_environment import disconnect_from_account
lazy from aurora_lab.course.kernel.rerun.lesson_cells import LessonCells
lazy from aurora_lab.course.kernel.rerun.runner import CellRunner
lazy from aurora_lab.course.places import CourseError, find_builtin_course, find_places

CHECK_CALL = re.compile(r"""\blab\.check\(\s*["']\d\d\.\d+["']""")


def load_ipython_extension(shell: Any) -> None:
    """Inspect each cell before it runs, and isolate the kernel at the first cell of a lesson."""
    started_by_the_lab = NO_DOTFILES_VARIABLE in os.environ

    is_isolated = False

    def before_cell(info: Any) -> None:
        nonlocal is_isolated
        is_lost = is_notebook_lost(shell.user_ns) and not follow_rename(shell)
        if not is_isolated and (started_by_the_lab or _is_running_lesson(shell, info.raw_cell)):
            is_isolated = True
            _isolate_kernel(shell)
            _explain_errors(shell)
        if is_isolated and not is_lost:  # Otherwise, a later cell may show where the file is.
            shell.events.unregister("pre_run_cell", before_cell)
            if (lesson := _read_lesson(shell)) is not None:
                runner = CellRunner(shell, Home(default_home()), *lesson)
                shell.events.register("pre_run_cell", runner.before_cell)
                runner.before_cell(info)

    @cache
    def get_call_skipper() -> Any:
        return CallSkipper(shell, Home(default_home()))

    def skip_console_calls(lines: list[str]) -> list[str]:
        if not any(line.startswith(BLOCK_START) for line in lines):
            return lines
        return list(get_call_skipper().transform(lines))

    # With this attribute, IPython doesn't call it when it only tests whether the input is complete.
    skip_console_calls.has_side_effects = True  # type: ignore[attr-defined]
    shell.input_transformers_cleanup.insert(0, skip_console_calls)
    shell.events.register("pre_run_cell", before_cell)
    # The first cell's imports take a second, which can pass while the learner reads.
    if _read_lesson(shell):
        import_module("aurora_lab.course.kernel.rerun.runner")


def find_cell_runner(shell: Any) -> Any:
    """Return the kernel's `CellRunner`, or None. Undo takes a front end that names its notebook."""
    return next((item for item in shell.ast_transformers if hasattr(item, "before_cell")), None)


def can_undo(shell: Any) -> bool:
    return find_cell_runner(shell) is not None


def is_lesson_notebook(path: Path) -> bool:
    """Return whether a file is a notebook of the course, even if its metadata was lost."""
    return bool(_read_lesson_cells(path))


def _explain_errors(shell: Any) -> None:
    """Add advice to errors, if a person is at this kernel. Graders and nbval don't name their notebook."""
    if find_notebook_name(shell.user_ns):
        error_advice.shorten_script_tracebacks()
        error_advice.show_advice_after_errors(
            shell, lambda: _read_lesson_cells(Path(find_notebook_name(shell.user_ns)))
        )


def _read_lesson(shell: Any) -> tuple[LessonCells, Lesson] | None:
    """Return the notebook's cells and checks, or None if no person is running a lesson in this kernel."""
    name = find_notebook_name(shell.user_ns)
    path = next((path for path in possible_paths(name) if is_lesson_notebook(path)), None)
    if path is None or not hasattr(shell, "get_parent"):
        return None
    _search_working_folder_last()
    try:
        cells = LessonCells(path.absolute())
    except OSError, ValueError:
        return None
    cells.folder = Path.cwd()  # Cells write their files there, even if the notebook has moved.
    lesson = Lesson(cells.lesson)
    with suppress(CourseError):  # `lab.check` says what is wrong with the checks.
        lesson = load_lesson(find_places().checks_path(cells.lesson))
    return cells, lesson


def _is_running_lesson(shell: Any, source: str) -> bool:
    notebook_name = find_notebook_name(shell.user_ns)
    if notebook_name and (is_lesson := _is_lesson_by_name(notebook_name)) is not None:
        return is_lesson
    # nbconvert and nbclient don't tell a kernel which notebook it runs.
    return source.strip() in _all_lesson_cells()


@cache
def _is_lesson_by_name(name: str) -> bool | None:
    """Return whether the named notebook is a lesson, or None if it doesn't exist, such as after a rename."""
    paths = possible_paths(name)
    return next(
        (is_lesson_notebook(path) for path in paths if path.suffix == ".ipynb" and path.is_file()), None
    )


@cache
def _all_lesson_cells() -> frozenset[str]:
    """Return the code cells of the lessons in the working folder and of those installed with the lab."""
    folders = [Path()]
    with suppress(CourseError):
        folders += {find_places().lessons, find_builtin_course().lessons}
    cells = (
        cell for folder in folders for path in folder.glob("*.ipynb") for cell in _read_lesson_cells(path)
    )
    return frozenset(filter(_has_code, cells))


def _has_code(source: str) -> bool:
    return any(line.strip() and not line.lstrip().startswith("#") for line in source.splitlines())


def _read_lesson_cells(path: Path) -> list[str]:
    """Return the sources of a lesson's code cells, or [] for any other file."""
    try:
        if not path.is_file() or path.stat().st_size > MAX_NOTEBOOK_BYTES:
            return []
        content = read_last_save(path).content
        if json.detect_encoding(content).startswith("utf-8") and not re.search(
            rb"aurora_lab|lab\.check", content
        ):
            return []
        notebook = json.loads(content)
        cells = [cell for cell in notebook["cells"] if cell["cell_type"] == "code"]
        sources = ["".join(cell["source"] or "").replace("\r\n", "\n").strip() for cell in cells]
        marked = any("aurora_lab" in (part.get("metadata") or {}) for part in (notebook, *cells))
    except OSError, ValueError, KeyError, TypeError, AttributeError, RecursionError:
        return []
    return sources if marked or any(map(CHECK_CALL.search, sources)) else []


def _search_working_folder_last() -> None:
    """A learner's boto3.py or psycopg.py next to the notebook would shadow the real module."""
    sys.path.sort(key=not_)


def _isolate_kernel(shell: Any) -> None:
    _search_working_folder_last()
    disconnect_from_account(os.environ)
    # A startup file may have created a client under a name that lessons also use, such as `rds`.
    for name in list(_non_lab_client_names(shell.user_ns.items())):
        del shell.user_ns[name]
    accept_lab_option(shell)


def _non_lab_client_names(variables: Iterable[tuple[str, Any]]) -> Iterator[str]:
    """Yield the names of variables that hold AWS clients for an endpoint other than the lab's."""
    if (botocore := sys.modules.get("botocore.client")) is not None:
        lab_url = os.environ["AWS_ENDPOINT_URL"]
        for name, value in variables:
            if isinstance(value, botocore.BaseClient) and value.meta.endpoint_url != lab_url:
                yield name
