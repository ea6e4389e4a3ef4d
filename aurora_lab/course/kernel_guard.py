"""Keeps a lesson's cells away from the user's own AWS account and databases, whichever cell runs first.

`from aurora_lab import lab` connects a kernel to the region, but people skip cells, restart kernels, and use tools that
change the order. So this module is an IPython extension, which `etc/ipython/ipython_kernel_config.json` of the lab's
Python environment loads into each of its kernels, in any front end. Before the first cell of a lesson, the kernel goes
offline until that import. Kernels of other notebooks aren't changed, and import little for it.

A startup file wouldn't do: IPython skips it if one of the user's own has failed.
"""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any

from aurora_lab.emulator.runtime.environment import NO_DOTFILES_VARIABLE

CHECK_CALL = re.compile(r"""\blab\.check\(\s*["']\d\d\.\d+["']""")
LARGEST_BYTES = 20_000_000


def load_ipython_extension(shell: Any) -> None:
    """Look at each cell before it runs, until one belongs to a lesson."""
    started_by_the_lab = NO_DOTFILES_VARIABLE in os.environ

    def before_cell(info: Any) -> None:
        if started_by_the_lab or _runs_lesson(shell, info.raw_cell):
            shell.events.unregister("pre_run_cell", before_cell)
            _protect(shell)

    shell.events.register("pre_run_cell", before_cell)


def is_lesson(path: Path) -> bool:
    """Whether a file is a notebook of the course, also if its metadata was lost."""
    return bool(_lesson_cells(path))


def _runs_lesson(shell: Any, source: str) -> bool:
    named = shell.user_ns.get("__vsc_ipynb_file__") or os.environ.get("JPY_SESSION_NAME")
    if named and (answer := _is_named_lesson(str(named))) is not None:
        return answer
    # nbconvert and nbclient don't tell a kernel which notebook it runs.
    return source.strip() in _known_cells()


@cache
def _is_named_lesson(name: str) -> bool | None:
    """None if there is no such notebook, as after it was renamed. Older servers name it relative to their own root."""
    paths = (Path(name), Path(Path(name).name))
    return next((is_lesson(path) for path in paths if path.suffix == ".ipynb" and path.is_file()), None)


@cache
def _known_cells() -> frozenset[str]:
    """The code of the lessons in the working folder, and of those that came with the lab."""
    from aurora_lab.course.places import CourseError, find_places  # noqa: PLC0415

    folders = [Path()]
    with suppress(CourseError):
        folders.append(find_places().lessons)
    cells = (cell for folder in folders for path in folder.glob("*.ipynb") for cell in _lesson_cells(path))
    return frozenset(filter(_has_code, cells))


def _has_code(source: str) -> bool:
    return any(line.strip() and not line.lstrip().startswith("#") for line in source.splitlines())


def _lesson_cells(path: Path) -> list[str]:
    """The sources of a lesson's code cells; empty for any other file."""
    try:
        if not path.is_file() or path.stat().st_size > LARGEST_BYTES:
            return []
        content = path.read_bytes()
        if json.detect_encoding(content).startswith("utf-8") and not re.search(
            rb"aurora_lab|lab\.check", content
        ):
            return []
        notebook = json.loads(content)
        cells = [cell for cell in notebook["cells"] if cell["cell_type"] == "code"]
        sources = ["".join(cell["source"] or "").replace("\r\n", "\n").strip() for cell in cells]
        marked = any("aurora_lab" in (part.get("metadata") or {}) for part in (notebook, *cells))
    except (OSError, ValueError, KeyError, TypeError, AttributeError, RecursionError):
        return []
    return sources if marked or any(map(CHECK_CALL.search, sources)) else []


def _protect(shell: Any) -> None:
    # A learner's own boto3.py or psycopg.py beside the notebook would hide the real one.
    if "" in sys.path:
        sys.path.remove("")
        sys.path.append("")
    from aurora_lab.course.kernel_environment import disconnect_from_account  # noqa: PLC0415

    disconnect_from_account(os.environ)
    # A startup file may have left a client under a name that lessons use, too, such as `rds`.
    for name in list(_foreign_clients(shell.user_ns.items())):
        del shell.user_ns[name]


def _foreign_clients(variables: Iterable[tuple[str, Any]]) -> Iterator[str]:
    """The names of AWS clients that don't call the lab."""
    if (botocore := sys.modules.get("botocore.client")) is not None:
        lab = os.environ["AWS_ENDPOINT_URL"]
        for name, value in variables:
            if isinstance(value, botocore.BaseClient) and value.meta.endpoint_url != lab:
                yield name
