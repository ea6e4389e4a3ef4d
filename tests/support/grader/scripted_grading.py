"""Grades notebooks of the counting lesson in the test's process, with a fake kernel, sandbox and region."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from queue import Empty
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import COURSE_ENV_VAR
from aurora_lab.grader import notebook as notebook_module
from aurora_lab.grader import waiter
from aurora_lab.grader.items import ExerciseFailedError, GraderFailedError
from aurora_lab.grader.kernel import KernelDiedError, OutputLimitError
from aurora_lab.grader.stash_keys import REPORT_KEY
from support.course.cell_edits import EditedNotebook
from support.fakes.clock import FakeClock
from support.fakes.script import patch_imports
from support.grader.counting_lesson import FILE_NAME, SOLUTIONS, build_lesson, write_course

RESTORE_CELL = "<restore the learner's definitions>"


class FakeKernel:
    """Runs cells with `exec`. A cell can call `hang()`, `die()`, `flood()`, `forge()` and `is_passed(exercise)`."""

    def __init__(self, grading: ScriptedGrading, variables: dict[str, Any]) -> None:
        self.process = self
        self.kc = SimpleNamespace(session=SimpleNamespace(metadata={}))
        self.reply: dict[str, str] = {}
        self.was_cpu_bound = self.was_machine_busy = False
        self._grading = grading
        self._variables = variables
        self._is_alive = True
        self._messages: list[dict[str, Any]] = []

    def execute_cell_input(self, source: str, allow_stdin: bool) -> str:  # noqa: ARG002
        return source

    def await_reply(self, source: str, timeout: float) -> None:
        def send(kind: str, **content: object) -> None:
            self._messages.append({"msg_type": kind, "content": content, "parent_header": {"msg_id": source}})

        is_restore = "restore_learner_namespace" in source
        self._grading.cells.append(RESTORE_CELL if is_restore else source)
        self._grading.timeouts[source] = timeout
        self._grading.cell_ids.append(self.kc.session.metadata.get("cellId"))
        self._messages, self.reply = [], {}
        self._variables |= {
            "lab": SimpleNamespace(check=str, predict=max),
            "print": lambda text: send("stream", name="stdout", text=f"{text}\n"),
            "hang": self._hang,
            "die": self._die,
            "flood": self._flood,
            "forge": lambda: self._messages.append({}),
        }
        try:
            exec("" if is_restore else source, self._variables)
        except Empty, KernelDiedError, OutputLimitError:
            raise
        except Exception as error:
            self.reply = {"ename": type(error).__name__, "evalue": str(error)}
            send("error", **self.reply, traceback=[])
        finally:
            send("status", execution_state="idle")

    def _hang(self, cpu_bound: bool = False, busy: bool = False) -> None:
        self.was_cpu_bound, self.was_machine_busy = cpu_bound, busy
        raise Empty

    def _die(self) -> None:
        self._is_alive = False
        raise KernelDiedError(self.exit_reason())

    def _flood(self) -> None:
        raise OutputLimitError("It printed a lot.")

    def get_message(self, _stream: str, timeout: float) -> dict[str, Any]:  # noqa: ARG002
        return self._messages.pop(0)

    def await_idle(self, *_: object) -> None:
        self._messages.clear()

    def interrupt(self) -> None:
        """The cell has ended already."""

    def last_error(self) -> str:
        return ": ".join(self.reply.values())

    def exit_reason(self) -> str:
        return "It was killed."

    def is_alive(self) -> bool:
        return self._is_alive

    def close(self) -> None:
        self._grading.resources.remove("kernel")


class ScriptedGrading:
    """Runs a collector's items as pytest would, and records what reaches the kernels and regions."""

    def __init__(self, request: pytest.FixtureRequest, patch: pytest.MonkeyPatch, folder: Path) -> None:
        self.course = folder / "course"
        self.path = folder / FILE_NAME
        self.clock = FakeClock(patch, waiter)
        self.report: dict[str, Any] = {"sandbox": "", "results": [], "planned": {}}
        self.cells: list[str] = []
        self.cell_ids: list[str | None] = []
        self.timeouts: dict[str, float] = {}
        self.failures: dict[str, str] = {}
        """What pytest prints for each item that failed."""
        self.scales: list[float] = []
        """The clock's scale of each region that was started."""
        self.resources: list[str] = []
        """What has been started and not yet closed."""
        self.undo_notebooks: list[str] = []
        self.problems: list[str] | Exception = []
        self.clusters: list[dict[str, Any]] = []
        self.can_start_kernel = True
        self._request = request
        self._patch = patch
        patch.setenv(COURSE_ENV_VAR, str(self.course))
        patch.setitem(request.config.stash, REPORT_KEY, self.report)
        patch_imports(patch, notebook_module, create_sandbox=self._create_sandbox, select_level=str)
        patch_imports(patch, notebook_module, fresh_region=self._start_region)
        patch_imports(patch, notebook_module, SubmissionEnvironment=self._create_environment)
        patch_imports(patch, notebook_module, RegionView=SimpleNamespace(from_home=lambda home: home.view))
        write_course(self.course)

    def grade(self, *answers: str, prediction: str = "", **options: Any) -> list[dict[str, Any]]:
        """Grade the lesson up to the last of `answers`, and return the results."""
        changed = dict(zip(SOLUTIONS, answers, strict=False))
        changed |= {"prediction-93-1": prediction} if prediction else {}
        self.path.write_text(build_lesson(changed), encoding="utf-8")
        return self.run(**{"grade_until": f"93.{len(answers)}", **options})

    def run(self, collector: Any = notebook_module.SubmissionCollector, **options: Any) -> list[Any]:
        """Grade the file at `path` with these options of pytest, and return the results."""
        for name, value in {"nbval_cell_timeout": 30, **options}.items():
            self._patch.setattr(self._request.config.option, name, value)
        notebook = collector.from_parent(self._request.session, path=self.path)
        items = list(notebook.collect())
        notebook.setup()
        try:
            for item in items:
                try:
                    item.runtest()
                except pytest.skip.Exception:
                    continue
                except ExerciseFailedError, GraderFailedError:
                    self.failures[item.name] = item.repr_failure(pytest.ExceptionInfo.from_current())
        finally:
            notebook.teardown()
        assert self.resources == []
        return self.report["results"]

    def _open(self, resource: str, **attributes: object) -> SimpleNamespace:
        self.resources.append(resource)
        return SimpleNamespace(close=lambda: self.resources.remove(resource), **attributes)

    def _create_sandbox(self, level: str, _shared: object) -> SimpleNamespace:
        return self._open("sandbox", level=level, description="in a test", ports=())

    @contextmanager
    def _start_region(
        self, scale: float, _runtime: str, *_: object, **__: object
    ) -> Iterator[SimpleNamespace]:
        assert "region" not in self.resources
        self.scales.append(scale)
        status = {"region": "here", "regions": [], "clusters": self.clusters, "databases": [], "dsql": []}
        view = SimpleNamespace(
            status=lambda: status, problems=self._list_problems, security_group_problems=list
        )
        region = self._open("region", home=SimpleNamespace(view=view), environment=dict, variables={})
        yield region
        region.close()

    def _list_problems(self, ignore_lost_quorum: bool = False) -> list[str]:
        if isinstance(self.problems, Exception):
            raise self.problems
        return self.problems if ignore_lost_quorum else ["The volume has lost its quorum."]

    def _create_environment(self, region: Any, sandbox: Any, lesson: Any, _limits: object) -> SimpleNamespace:
        assert sandbox.level

        def start_kernel(is_passed: Callable[[str], bool]) -> FakeKernel:
            if not self.can_start_kernel:
                raise KernelDiedError("It was killed.")
            assert "kernel" not in self.resources
            self.resources.append("kernel")
            region.variables["is_passed"] = is_passed
            return FakeKernel(self, region.variables)

        return self._open(
            "environment",
            start_kernel=start_kernel,
            redirect_tmp=str,
            read_evidence=lambda exercise: region.variables if exercise in lesson.exercises else {},
            enable_undo=self.undo_notebooks.append,
        )


def solve(**changed):
    """Return the solved lesson. `changed` has other sources by cell id, with underscores for hyphens."""
    cells = SOLUTIONS | {name.replace("_", "-"): source for name, source in changed.items()}
    return EditedNotebook(notebooks.loads(build_lesson(cells)))


def grade(grading, edited):
    """Return each exercise's points, and the number of regions that it took."""
    grading.path.write_text(edited.dumps(), encoding="utf-8")
    results = sorted(grading.run(), key=lambda result: result["exercise"])
    return [result["points"] for result in results], len(grading.scales)
