"""A lesson as a text file, for any editor: cells begin with `# %%`, and are written as a notebook shows them.

The marks are those of a lesson's source (`source.py`): `# %% exercise="05.1"`, `predict=`, `check=`. Unlike there,
nothing is commented out: a cell that begins with `%%bash` holds bare shell lines, so that a learner types what
a terminal takes.
"""

from __future__ import annotations

import contextlib
import math
import re
import subprocess
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from queue import Empty
from typing import Any

from nbval.kernel import CURRENT_ENV_KERNEL_NAME, start_new_kernel  # type: ignore[import-untyped]

from aurora_lab.course import notebooks
from aurora_lab.course.notebooks import Notebook
from aurora_lab.course.source import GIVEN, REAL_AWS, ROLES
from aurora_lab.course.views.live_map import VARIABLE
from aurora_lab.emulator.runtime.environment import jupyter_environment
from aurora_lab.emulator.runtime.timeouts import StallTimeout

MARKS = {role: mark for mark, role in ROLES.items()}
HEAD = """\
# Lesson {lesson} as text, for `aurora-lab watch {lesson} --text`: it runs and checks what you changed when you save.
# Write your answers where it says so. Leave the lines that part the cells as they are.
"""


def to_text(notebook: Notebook, lesson: str) -> str:
    """A notebook's cells as text; outputs and pictures stay behind."""
    parts = [HEAD.format(lesson=lesson)]
    for cell in notebook.cells:
        if cell.cell_type == "markdown":
            prose = re.sub(
                r"(?:<img [^>]*attachment:[^>]*>|!\[[^]]*\]\(attachment:[^)]*\))\n*", "", cell.source
            )
            parts.append(
                "# %% [markdown]\n" + "".join(f"# {line}".rstrip() + "\n" for line in prose.splitlines())
            )
        elif cell.cell_type == "code":
            mark = notebooks.mark(cell)
            role, exercise = mark.get("role", ""), mark.get("exercise", "")
            head = (
                f' {MARKS[role]}="{exercise}"'
                if role in MARKS
                else ' tags=["real-aws"]'
                if role == REAL_AWS
                else ""
            )
            parts.append(f"# %%{head}\n{cell.source}\n")
    return "\n".join(parts)


def cells_of(text: str) -> Iterator[tuple[str, str, str]]:
    """The code cells of such a text: role, exercise and source. A cell without a mark is `given`."""
    for part in re.split(r"^# %%(?!%)", text, flags=re.MULTILINE)[1:]:
        head, _, body = part.partition("\n")
        if "[markdown]" in head:
            continue
        marks = [
            (role, match[1])
            for role, mark in MARKS.items()
            if (match := re.search(rf'{mark}="([^"]*)"', head))
        ]
        role, exercise = marks[0] if marks else (REAL_AWS if REAL_AWS in head else GIVEN, "")
        yield role, exercise, body.strip("\n")


def to_notebook(text: str) -> Notebook:
    """The notebook that such a text stands for, to be graded like any other."""
    notebook = notebooks.new()
    for number, (role, exercise, source) in enumerate(cells_of(text)):
        cell = notebooks.code(source, id=f"text-{number}")
        if role in MARKS:
            cell.id = f"{role}-{exercise.replace('.', '-')}"
            cell.metadata["aurora_lab"] = {"role": role, "id": cell.id, "exercise": exercise}
        notebook.cells.append(cell)
    return notebook


def replace_answer(text: str, exercise: str, source: str) -> str:
    """The text with another answer to one exercise."""
    pattern = rf'(^# %%[^\n]*\bexercise="{re.escape(exercise)}"[^\n]*\n)(.*?)(?=^# %%(?!%)|\Z)'
    return re.sub(
        pattern, lambda found: f"{found[1]}{source}\n\n", text, count=1, flags=re.MULTILINE | re.DOTALL
    )


# Runs a lesson's cells for a learner who writes them in a text file, in a kernel that uses the running region.

LOOK_SECONDS = 0.25
"""How often a silent kernel is looked at."""

INTERRUPT_SECONDS = 10.0
"""How long a cell that was interrupted may take to end."""

Say = Callable[[str], None]


class Runner:
    """A kernel of this Python. What cells print goes to `write`, as it comes."""

    def __init__(self, folder: Path, environment: Mapping[str, str], lesson: str, write: Say) -> None:
        self._folder = folder
        self._environment = dict(environment)
        self._lesson = lesson
        self._write = write
        self._kernel: Any = None
        self._client: Any = None

    def run(self, source: str) -> bool:
        """Run one cell; whether it ended without an error. An interrupt of ours is passed on to it."""
        self._ready()
        request = self._send(source)
        try:
            return self._follow(request)
        except KeyboardInterrupt as stop:
            if type(stop) is not KeyboardInterrupt:  # SIGTERM or a closed terminal: nobody goes on after that
                raise
            self._kernel.interrupt_kernel()
            self._follow(request, INTERRUPT_SECONDS)
            self._write("\nInterrupted.\n")
            return False

    def close(self) -> None:
        if self._kernel is not None:
            self._client.stop_channels()
            self._kernel.shutdown_kernel(now=True)
            self._kernel = None

    def _ready(self) -> None:
        if self._kernel is not None and self._kernel.is_alive():
            return
        self.close()
        # Without the user's own startup files.
        ipython = Path(self._environment.get("AURORA_LAB_HOME", self._folder), "course", "ipython")
        ipython.mkdir(parents=True, exist_ok=True)
        self._kernel, self._client = start_new_kernel(
            # The user's own `python3` may be the kernel of another environment.
            kernel_name=CURRENT_ENV_KERNEL_NAME,
            cwd=str(self._folder),
            # Its maps are lines on a terminal.
            env={**jupyter_environment(self._environment), "IPYTHONDIR": str(ipython), VARIABLE: "still"},
            # Cells' outputs come as messages; the rest is about the kernel itself.
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        # From then on it keeps the variables that are evidence, for the checks.
        self._follow(self._send(f"from aurora_lab import lab\nlab.follow({self._lesson!r})\ndel lab"))

    def _send(self, source: str) -> str:
        # A kernel drops what comes soon after an error, unless it is told not to.
        return str(self._client.execute(source, allow_stdin=False, stop_on_error=False))

    def _follow(self, request: str, seconds: float = math.inf) -> bool:
        """Show what a request prints until it is done; whether that was without an error."""
        good, patience = True, StallTimeout(seconds)
        while not patience.expired():
            try:
                message = self._client.get_iopub_msg(timeout=LOOK_SECONDS)
            except Empty:
                if not self._kernel.is_alive():
                    self._write("The kernel has ended. The next cell starts a new one.\n")
                    return False
                continue
            if message["parent_header"].get("msg_id") != request:
                continue
            kind, content = message["msg_type"], message["content"]
            if kind == "status" and content["execution_state"] == "idle":
                return good
            good = good and kind != "error"
            self._show(kind, content)
        return False

    def _show(self, kind: str, content: Mapping[str, Any]) -> None:
        if kind == "stream":
            self._write(content["text"])
        elif kind in ("execute_result", "display_data"):
            with contextlib.suppress(KeyError):
                self._write(content["data"]["text/plain"] + "\n")
        elif kind == "error":
            # The last lines say what is wrong; the others are mostly our own code.
            text = re.sub(r"\x1b\[[0-9;]*m", "", "\n".join(content["traceback"]))
            self._write("\n".join(text.splitlines()[-4:]) + "\n")
