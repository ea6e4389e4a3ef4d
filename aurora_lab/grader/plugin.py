"""A pytest plugin on top of nbval that adds `pytest --grade NOTEBOOK…` and runs lessons under nbval's options.

With `--grade`, each exercise is one test item, named by its id and title. The grader inserts the learner's answers
into the lesson's original cells, and nbval runs them in a sandboxed kernel against a fresh region. The checks run in
pytest's process and inspect that region.

With `--prove`, the notebook must be a solved one. Before each solution, the grader tries the unanswered cell and all
known wrong answers. Each must fail, and a wrong answer must fail with its own mistake's name.

For nbval's own options, see `nbval_lesson.py`.
"""

import re
import shlex
from collections import Counter
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.grader.stash_keys import HAS_RESULT_KEY, POSITION_KEY, REPORT_KEY

# The default cell timeouts of nbval and of the grader.
NBVAL_CELL_TIMEOUT_SECONDS = 2000
CELL_TIMEOUT_SECONDS = 30

CHECKS_PATH_PATTERN = re.compile(r"/checks/lesson_(\d\d)\b")
HAS_NBVAL_LESSONS_KEY = pytest.StashKey[bool]()


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("aurora-lab", "grading of Aurora lessons")
    group.addoption("--grade", action="store_true", help="grade lesson notebooks, with one test per exercise")
    group.addoption("--prove", action="store_true", help="with --grade: try every known wrong answer too")
    group.addoption(
        "--no-wrong-answers", action="store_true", help="with --prove: skip the known wrong answers"
    )
    group.addoption(
        "--grade-lesson", metavar="LESSON", default="", help="the lesson's number, overriding the notebook's"
    )
    group.addoption(
        "--grade-until", metavar="EXERCISE", default="", help="the last exercise to grade, such as 05.2"
    )
    group.addoption(
        "--grade-without-solutions",
        action="store_true",
        help="don't retry a failed answer in a region that was prepared with the lesson's solutions",
    )
    group.addoption(
        "--grade-report", metavar="FILE", type=Path, help="write the results to this file, as JSON"
    )
    group.addoption(
        "--grade-scale",
        metavar="FACTOR",
        type=float,
        help="how many times faster than on AWS the lab clock runs (default: 100 with --grade, 10 with nbval; "
        "lesson 11 is graded at 10 or less)",
    )
    group.addoption(
        "--grade-runtime",
        metavar="RUNTIME",
        default="auto",
        help="how to run the database servers: auto, embedded or containers",
    )
    group.addoption(
        "--grade-memory",
        metavar="MIB",
        type=int,
        default=2048,
        help="the memory limit per submission, in MiB",
    )
    group.addoption(
        "--grade-patience",
        metavar="FACTOR",
        type=float,
        default=1.0,
        help="multiply the timeouts of cells by this factor",
    )
    group.addoption(
        "--grade-templates",
        metavar="FOLDER",
        type=Path,
        help="a folder with a cluster template that several graders share",
    )
    group.addoption(
        "--grade-forkserver",
        metavar="SOCKET",
        type=Path,
        help="the socket of a fork server that several graders share",
    )
    group.addoption(
        "--grade-sandbox",
        metavar="SANDBOX",
        default="auto",
        help="how to isolate submissions: auto, container, user, landlock, seatbelt or limits",
    )
    group.addoption(
        "--grade-probed",
        action="store_true",
        help="skip the sandbox's probe, which `aurora-lab grade` runs once for all notebooks",
    )


def pytest_configure(config: pytest.Config) -> None:
    config.stash[REPORT_KEY] = {"sandbox": "", "results": [], "planned": {}}
    if config.option.grade and config.option.nbval_cell_timeout == NBVAL_CELL_TIMEOUT_SECONDS:
        config.option.nbval_cell_timeout = CELL_TIMEOUT_SECONDS
    if _uses_nbval(config):
        config.pluginmanager.register(_NbvalLessonPlugin())


def pytest_collect_file(file_path: Path, parent: pytest.Collector) -> pytest.Collector | None:
    if parent.config.option.grade and file_path.suffix == ".ipynb":
        # Every pytest run in this environment loads the plugin, so import these only when they are needed.
        from aurora_lab.course.formats.cell_matching import is_shift_notebook
        from aurora_lab.grader.notebook import SubmissionCollector

        collector_class = SubmissionCollector
        if is_shift_notebook(file_path):
            from aurora_lab.grader.shift import ShiftCollector

            collector_class = ShiftCollector
        elif parent.config.option.prove:
            from aurora_lab.grader.proof import ProofCollector

            collector_class = ProofCollector
        collector: pytest.Collector = collector_class.from_parent(parent, path=file_path)
        return collector
    return None


class _NbvalLessonPlugin:
    """Registered only with nbval's options. A second `pytest_collect_file` hook needs its own plugin object."""

    @pytest.hookimpl(wrapper=True)
    def pytest_collect_file(
        self, file_path: Path, parent: pytest.Collector
    ) -> Generator[None, list[pytest.Collector], list[pytest.Collector]]:
        """Replace nbval's collector if the file is a lesson."""
        collectors = yield
        if file_path.suffix != ".ipynb" or not _is_lesson(file_path):
            return collectors
        from aurora_lab.grader.nbval_lesson import NbvalLessonCollector

        (nbval_class,) = NbvalLessonCollector.__bases__
        parent.config.stash[HAS_NBVAL_LESSONS_KEY] = True
        return [
            NbvalLessonCollector.from_parent(parent, path=file_path)
            if type(collector) is nbval_class
            else collector
            for collector in collectors
        ]


def pytest_collection_finish(session: pytest.Session) -> None:
    """Suggest the right command where pytest would only say "not found" or "no tests ran"."""
    options = session.config.option
    if session.items or session.testsfailed or options.grade or _uses_nbval(session.config):
        return
    for argument in session.config.args:
        if hint := _usage_hint(argument):
            raise pytest.UsageError(hint)


def _usage_hint(argument: str) -> str:
    path = Path(argument)
    if match := CHECKS_PATH_PATTERN.search(path.absolute().as_posix()):
        return (
            f"The checks of lesson {match[1]} need a notebook to check.\n"
            f"  For your notebook: aurora-lab points {match[1]}\n"
            "  For any notebook:  pytest --nbval-lax NOTEBOOK"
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
    from aurora_lab.course.kernel.kernel_guard import is_lesson_notebook

    return path.suffix == ".ipynb" and is_lesson_notebook(path)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Run each notebook from top to bottom, even if another plugin has shuffled the items."""
    notebook_items = [item for item in items if POSITION_KEY in item.stash]
    config.stash[REPORT_KEY]["planned"] = Counter(
        str(item.path) for item in notebook_items if item.stash[HAS_RESULT_KEY]
    )
    ordered = iter(sorted(notebook_items, key=lambda item: (str(item.path), item.stash[POSITION_KEY])))
    items[:] = [next(ordered) if POSITION_KEY in item.stash else item for item in items]


def pytest_terminal_summary(terminalreporter: Any, config: pytest.Config) -> None:
    if description := config.stash[REPORT_KEY]["sandbox"]:
        terminalreporter.write_line(f"graded {description}")
    if config.stash.get(HAS_NBVAL_LESSONS_KEY, False) and not config.option.nbval_lax:
        terminalreporter.write_line(
            "In lessons, the checks decide what passes. Outputs are compared only in cells marked # "
            "NBVAL_CHECK_OUTPUT."
        )
