"""A pytest plugin on top of nbval: `pytest --grade NOTEBOOK…`, and lessons under nbval's own options.

For the latter, see `grader/nbval_lesson.py`. With `--grade`, each exercise is one item, named by its id and title. The
cells are the lesson's own with the learner's answers put in (`restore`); nbval runs them, confined, in a kernel whose
region is fresh; the verdict is made here, in pytest's process, from what that region shows. With `--prove` the notebook
is a solved one, and before each solution the answer as it was handed out and every known wrong answer are tried: each
must fail, a wrong one by the name of its own mistake.
"""

from __future__ import annotations

import re
import shlex
from collections import Counter
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.grader.keys import HAS_RESULT, ITEM_PLACES, REPORT

NBVAL_CELL_SECONDS, CELL_SECONDS = 2000, 30
"""The default limits for a cell: nbval's own, and ours."""
CHECKS_OF_LESSON = re.compile(r"/checks/lesson_(\d\d)\b")
LESSONS_UNDER_NBVAL = pytest.StashKey[bool]()


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("aurora-lab", "grading of Aurora lessons")
    group.addoption("--grade", action="store_true", help="grade notebooks of lessons, one item an exercise")
    group.addoption("--prove", action="store_true", help="with --grade: try every known wrong answer too")
    group.addoption("--no-wrong-answers", action="store_true", help="with --prove: without them")
    group.addoption("--grade-lesson", default="", help="the lesson's number, whatever a notebook says")
    group.addoption("--grade-until", default="", help="the last exercise to grade, as 05.2")
    group.addoption("--grade-without-solutions", action="store_true", help="never start from solutions/")
    group.addoption("--grade-report", type=Path, help="write the results to this file, as JSON")
    group.addoption("--grade-scale", type=float, help="the lab clock's scale (else 100)")
    group.addoption("--grade-runtime", default="auto", help="auto, embedded or containers")
    group.addoption("--grade-memory", type=int, default=2048, help="MiB that one submission may take")
    group.addoption("--grade-patience", type=float, default=1.0, help="how many times as long cells may take")
    group.addoption("--grade-templates", type=Path, help="a folder with a cluster template, for all")
    group.addoption("--grade-forkserver", type=Path, help="the socket of a fork server")
    group.addoption("--grade-sandbox", default="auto", help="auto, container, user or limits")


def pytest_configure(config: pytest.Config) -> None:
    config.stash[REPORT] = {"sandbox": "", "results": [], "planned": {}}
    if config.option.grade and config.option.nbval_cell_timeout == NBVAL_CELL_SECONDS:
        config.option.nbval_cell_timeout = CELL_SECONDS
    if _uses_nbval(config):
        config.pluginmanager.register(_LessonsUnderNbval())


def pytest_collect_file(file_path: Path, parent: pytest.Collector) -> pytest.Collector | None:
    if parent.config.option.grade and file_path.suffix == ".ipynb":
        # The plugin is known to every pytest of this environment: it must cost nothing where it is not used.
        from aurora_lab.course.cell_matching import is_shift_notebook  # noqa: PLC0415
        from aurora_lab.grader.notebook import GradedNotebook  # noqa: PLC0415

        kind = GradedNotebook
        if is_shift_notebook(file_path):
            from aurora_lab.grader.night import GradedNight  # noqa: PLC0415

            kind = GradedNight
        collector: pytest.Collector = kind.from_parent(parent, path=file_path)
        return collector
    return None


class _LessonsUnderNbval:
    """Registered only with nbval's options. A second implementation of the hook needs a plugin object of its own."""

    @pytest.hookimpl(wrapper=True)
    def pytest_collect_file(
        self, file_path: Path, parent: pytest.Collector
    ) -> Generator[None, list[pytest.Collector], list[pytest.Collector]]:
        """Replace nbval's collector if the file is a lesson."""
        collectors = yield
        if file_path.suffix != ".ipynb" or not _is_lesson(file_path):
            return collectors
        from aurora_lab.grader.nbval_lesson import LessonFile  # noqa: PLC0415

        (nbvals,) = LessonFile.__bases__
        parent.config.stash[LESSONS_UNDER_NBVAL] = True
        return [
            LessonFile.from_parent(parent, path=file_path) if type(each) is nbvals else each
            for each in collectors
        ]


def pytest_collection_finish(session: pytest.Session) -> None:
    """Where pytest would only say "not found" or "no tests ran", name the command that was meant."""
    options = session.config.option
    if session.items or session.testsfailed or options.grade or _uses_nbval(session.config):
        return
    for argument in session.config.args:
        if advice := _advice(argument):
            raise pytest.UsageError(advice)


def _advice(argument: str) -> str:
    path = Path(argument)
    if lesson := CHECKS_OF_LESSON.search(path.absolute().as_posix()):
        return (
            f"The checks of lesson {lesson[1]} need a notebook to check.\n"
            f"  For your own: aurora-lab points {lesson[1]}\n"
            "  For any file: pytest --nbval-lax NOTEBOOK"
        )
    if any(map(_is_lesson, path.glob("*.ipynb") if path.is_dir() else [path])):
        name = shlex.quote(argument)
        return (
            f"pytest runs lessons only with one of these options.\n"
            f"  A test for each cell:     pytest --nbval-lax {name}\n"
            f"  A test for each exercise: pytest --grade {name}"
        )
    return ""


def _uses_nbval(config: pytest.Config) -> bool:
    return any(getattr(config.option, name, False) for name in ("nbval", "nbval_lax"))


def _is_lesson(path: Path) -> bool:
    from aurora_lab.course.kernel_guard import is_lesson_notebook  # noqa: PLC0415

    return path.suffix == ".ipynb" and is_lesson_notebook(path)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Run each notebook from top to bottom, even if another plugin has shuffled the items."""
    ours = [item for item in items if ITEM_PLACES in item.stash]
    config.stash[REPORT]["planned"] = Counter(str(item.path) for item in ours if item.stash[HAS_RESULT])
    ordered = iter(sorted(ours, key=lambda item: (str(item.path), item.stash[ITEM_PLACES])))
    items[:] = [next(ordered) if ITEM_PLACES in item.stash else item for item in items]


def pytest_terminal_summary(terminalreporter: Any, config: pytest.Config) -> None:
    if says := config.stash[REPORT]["sandbox"]:
        terminalreporter.write_line(f"graded {says}")
    if config.stash.get(LESSONS_UNDER_NBVAL, False) and not config.option.nbval_lax:
        terminalreporter.write_line(
            "In lessons, the checks decide. Outputs are compared only in cells marked # NBVAL_CHECK_OUTPUT."
        )
