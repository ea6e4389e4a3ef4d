"""A kernel that is driven as JupyterLab or VS Code drives it: it knows its notebook, and each cell's id."""

import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from ipykernel.kernelspec import get_kernel_dict
from jupyter_client.kernelspec import KernelSpec
from jupyter_client.manager import KernelManager

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import strip_solution_markers
from aurora_lab.course.places import find_places
from aurora_lab.course.views.live_map import MAP_MODE_ENV_VAR
from aurora_lab.emulator.client.client import stop_region
from support.live.region import LocalRegion, start_local_region

CELL_TIMEOUT_SECONDS = 900


@dataclass
class Output:
    text: str = ""
    error: str = ""


class LearnerKernel:
    def __init__(self, region: LocalRegion, lesson: str, *, names_notebook: bool = True) -> None:
        places = find_places()
        self._names_notebook = names_notebook
        self.region = region
        self.folder = region.home.folder.parent / "workspace"
        self.folder.mkdir(exist_ok=True)
        self.path = Path(shutil.copy(places.notebook_path(lesson), self.folder))
        solved = notebooks.read(places.solved_notebook_path(lesson)).cells
        self.cells = [cell for cell in solved if notebooks.cell_mark(cell).get("role") in ("given", "answer")]
        self.solutions = {cell.id: strip_solution_markers(cell.source) for cell in self.cells}
        self._ids = [cell.id for cell in solved]
        self._manager = self._client = None
        self._solved_count = 0
        self.restart()

    def restart(self) -> None:
        self.close()
        self._manager = KernelManager()
        self._manager._kernel_spec = KernelSpec(**get_kernel_dict())
        environment = {
            **os.environ,
            "AURORA_LAB_HOME": str(self.region.home.folder),
            "JPY_SESSION_NAME": str(self.path) if self._names_notebook else "",
            "IPYTHONDIR": str(self.folder / ".ipython"),
            MAP_MODE_ENV_VAR: "still",
        }
        self._manager.start_kernel(cwd=self.folder, env=environment, stderr=subprocess.DEVNULL)
        self._client = self._manager.client()
        self._client.start_channels()
        self._client.wait_for_ready(CELL_TIMEOUT_SECONDS)

    def come_back(self, exercise: str) -> str:
        """Stop the kernel and the region, start both, and press "Go on from here". Return what that shows."""
        self.close()
        stop_region(self.region.home)
        self.region.start()
        self.restart()
        output = self.run(f'from aurora_lab import lab\nlab._go_on("{exercise}")', "")
        assert not output.error, output.text
        return output.text

    def close(self) -> None:
        if self._manager is not None:
            self._client.stop_channels()
            self._manager.shutdown_kernel(now=True)
            self._manager = None

    def run(self, source: str, cell_id: str = "added-by-the-learner") -> Output:
        content = {"code": source, "silent": False, "store_history": True, "stop_on_error": False}
        request = self._client.session.msg("execute_request", content, metadata={"cellId": cell_id})
        self._client.shell_channel.send(request)
        output = Output()
        while True:
            message = self._client.get_iopub_msg(timeout=CELL_TIMEOUT_SECONDS)
            if message["parent_header"].get("msg_id") != request["header"]["msg_id"]:
                continue
            kind, content = message["msg_type"], message["content"]
            if kind == "status" and content["execution_state"] == "idle":
                return output
            if kind == "error":
                output.error = content["ename"]
                output.text += re.sub(r"\x1b\[[0-9;]*m", "", "\n".join(content["traceback"])) + "\n"
            elif kind == "stream":
                output.text += content["text"]
            elif "data" in content and "text/plain" in content["data"]:
                output.text += " ".join(content["data"]["text/plain"].split()) + "\n"

    def answer(self, exercise: str, source: str | None = None) -> Output:
        """Run `source`, or else the solution, in the exercise's answer cell."""
        cell_id = f"answer-{exercise.replace('.', '-')}"
        return self.run(self.solutions[cell_id] if source is None else source, cell_id)

    def check(self, exercise: str) -> str:
        return self.run(f'lab.check("{exercise}")', f"check-{exercise.replace('.', '-')}").text

    def cells_before_check(self, exercise: str) -> list[str]:
        """Return the ids of the given cells between the exercise's answer and its check."""
        answer, check = (
            self._ids.index(f"{role}-{exercise.replace('.', '-')}") for role in ("answer", "check")
        )
        return [name for name in self._ids[answer + 1 : check] if name in self.solutions]

    def solve_up_to(self, exercise: str, *, from_the_top: bool = False) -> None:
        """Run the cells before the exercise's answer, by default starting where the last call stopped."""
        if from_the_top:
            self._solved_count = 0
        while notebooks.cell_mark(cell := self.cells[self._solved_count]).get("exercise") != exercise:
            self._solved_count += 1
            output = self.run(self.solutions[cell.id], cell.id)
            assert not output.error, output.text

    def solve(self, exercise: str) -> None:
        """Run the cells up to the exercise's check."""
        self.solve_up_to(exercise)
        for cell_id in (self.cells[self._solved_count].id, *self.cells_before_check(exercise)):
            self._solved_count += 1
            output = self.run(self.solutions[cell_id], cell_id)
            assert not output.error, output.text


@contextmanager
def start_learner_kernel(lesson: str, *, names_notebook: bool = True) -> Iterator[LearnerKernel]:
    with start_local_region() as region:
        kernel = LearnerKernel(region, lesson, names_notebook=names_notebook)
        try:
            yield kernel
        finally:
            kernel.close()
