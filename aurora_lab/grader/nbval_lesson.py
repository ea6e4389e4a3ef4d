"""Runs a lesson under `pytest --nbval` or `--nbval-lax`, where each cell is a test.

The cells run from top to bottom in a temporary region, and a failed check fails its cell. Outputs are compared only
in cells marked `# NBVAL_CHECK_OUTPUT`, because host names, ports and times differ in every region.
"""

import re
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from typing import Any

from aurora_lab.course.formats import light_schema  # noqa: F401 - must precede any import of jsonschema

# isort: split

import pytest
from nbval.kernel import CURRENT_ENV_KERNEL_NAME  # type: ignore[import-untyped]
from nbval.plugin import IPyNbCell, IPyNbFile, NbCellError, find_comment_markers, find_metadata_tags  # type: ignore[import-untyped]

from aurora_lab.common.environment import isolated_environment, use_environment
from aurora_lab.course.exercises import Lesson, load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.cell_matching import detect_lesson, read_shift_seed
from aurora_lab.course.formats.notebooks import NotebookError
from aurora_lab.course.lab import CHECK_MODE_ENV_VAR, CheckFailedError
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.region_view import RegionView
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.controlplane.state.clock import DEFAULT_SCALE
from aurora_lab.grader.fresh_region import fresh_region
from aurora_lab.grader.stash_keys import HAS_RESULT_KEY, POSITION_KEY
from aurora_lab.grader.waiter import OperationWaiter

CHECK_CELL_PATTERN = re.compile(r"""\s*lab\.check\(["'](\d\d\.\d+)["']\)\s*""")
OUTPUT_TIMEOUT_SECONDS = 60
"""How long to wait for a cell's outputs after its reply. nbval's five seconds are too short on a busy machine."""
AWS_OPT_IN_PATTERN = re.compile(r"^[^#\n]*\buse_real_aws\s*\(", re.MULTILINE)
AWS_CELL_PATTERN = re.compile(r"^\s*%%real_aws|^[^#\n]*\blab\.aws\b", re.MULTILINE)


class NbvalLessonCollector(IPyNbFile):  # type: ignore[misc]
    """nbval's collector, adapted to a lesson notebook."""

    def collect(self) -> Iterator[NbvalLessonCell]:
        try:
            self.nb = notebooks.read(self.path)
        except NotebookError as error:
            raise self.CollectError(str(error)) from error
        if read_shift_seed(self.nb) is not None:
            raise self.CollectError(
                "nbval can't run a night on call, because it can't inject the incidents. Use: aurora-lab "
                f"grade {self.path}"
            )
        # --nbval-kernel-name overrides this.
        self.nb.metadata["kernelspec"] = {"name": CURRENT_ENV_KERNEL_NAME}
        self.cells: list[NbvalLessonCell] = []
        code_cells = [cell for cell in self.nb.cells if cell.cell_type == "code"]
        uses_aws = any(AWS_OPT_IN_PATTERN.search(cell.source) for cell in code_cells)
        for number, cell in enumerate(code_cells):
            if cell.setdefault("execution_count", None) is None:
                # Under a check that hasn't run, the lesson shows a sample card. nbval rejects outputs of a cell that
                # hasn't run.
                cell.outputs = []
            options = defaultdict(
                bool, [*find_metadata_tags(cell.metadata), *find_comment_markers(cell.source)]
            )
            # Nobody is there to read the price, or to delete what a failed run leaves.
            if uses_aws and (AWS_OPT_IN_PATTERN.search(cell.source) or AWS_CELL_PATTERN.search(cell.source)):
                options["skip"] = True
            item = NbvalLessonCell.from_parent(
                self, name=f"Cell {number}", cell_num=number, cell=cell, options=options
            )
            item.stash[POSITION_KEY] = number
            item.stash[HAS_RESULT_KEY] = False
            self.cells.append(item)
            yield item

    def setup(self) -> None:
        options = self.config.option
        self.outcomes: list[BaseException | None] = []
        self.timed_out = False
        self._region_stack = ExitStack()
        try:
            region = self._region_stack.enter_context(
                fresh_region(options.grade_scale or DEFAULT_SCALE, options.grade_runtime)
            )
        except RegionError as error:
            pytest.fail(f"The lesson's temporary region didn't start. {error}", pytrace=False)
        # nbval's kernel inherits this process's environment.
        with use_environment({**region.environment(), CHECK_MODE_ENV_VAR: "raise"}):
            super().setup()
        self._home = region.home
        self.waiter = OperationWaiter(RegionView.from_home(region.home))
        self._run_setup_cell()

    def teardown(self) -> None:
        with self._region_stack:
            super().teardown()

    def passes_after_waiting(self, exercise: str) -> bool:
        """Return whether a failed check passes once the operations in progress have finished."""
        if self._lesson is None or exercise not in self._lesson.exercises:
            return False
        evidence = LessonRecord(self._home, self._lesson.id).entry(exercise).get("evidence", {})
        with isolated_environment():
            return self.waiter.check_with_retries(self._lesson[exercise], evidence).passed

    def _run_setup_cell(self) -> None:
        """Run the lesson's setup cell, if it has one."""
        self._lesson: Lesson | None = None
        with suppress(CourseError):  # the check's own cell reports the error
            self._lesson = load_lesson(find_places().checks_path(detect_lesson(self.nb, self.path.name)))
        if self._lesson and self._lesson.setup_cell:
            cell = notebooks.new_code_cell(self._lesson.setup_cell, "begin")
            IPyNbCell.from_parent(
                self, name="begin", cell_num=-1, cell=cell, options=defaultdict(bool)
            ).runtest()


class NbvalLessonCell(IPyNbCell):  # type: ignore[misc]
    """A cell that first runs the cells above it if `-k`, `--last-failed` or pytest-xdist deselected them."""

    parent: NbvalLessonCollector

    def runtest(self) -> None:
        outcomes = self.parent.outcomes
        for cell in self.parent.cells[len(outcomes) : self.cell_num + 1]:
            outcomes.append(cell.run_with_check_retry())
        if (error := outcomes[self.cell_num]) is not None:
            raise error

    def run_with_check_retry(self) -> BaseException | None:
        """Run the cell, and return the exception if it failed or was skipped."""
        error = self._run_and_catch()
        # A learner pauses between cells and reruns a failed check. Do the same here, or every answer would need a
        # boto3 waiter.
        if match := CHECK_CELL_PATTERN.fullmatch(self.cell.source):
            if error and self.parent.passes_after_waiting(match[1]):
                error = self._run_and_catch()
            self.parent.waiter.wait_until_idle()
        return error

    def _run_and_catch(self) -> BaseException | None:
        self.output_timeout = OUTPUT_TIMEOUT_SECONDS
        try:
            super().runtest()
        except (Exception, pytest.skip.Exception) as error:
            return error
        return None

    def repr_failure(self, excinfo: pytest.ExceptionInfo[BaseException], style: Any = None) -> Any:  # noqa: ARG002
        """Name the exercise in the first line, which pytest repeats in its summary."""
        errors = [
            output for output in self.test_outputs or () if output.get("ename") == CheckFailedError.__name__
        ]
        if isinstance(excinfo.value, NbCellError) and errors:
            return str(errors[0]["evalue"]).strip()
        if isinstance(excinfo.value, pytest.fail.Exception):
            return str(excinfo.value)
        report = super().repr_failure(excinfo)
        for item in self.parent.cells[self.cell_num :]:
            if check := CHECK_CELL_PATTERN.search(item.cell.source):
                return f"{check[1]}: a cell above its check failed\n{report}"
        return report
