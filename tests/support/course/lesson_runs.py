"""Grades a lesson's notebook with the timeouts that tests need."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest

from aurora_lab.course.places import find_places
from aurora_lab.grader import grade
from aurora_lab.grader.grade import run_pytest
from support import TESTS_FOLDER
from support.course.lesson_sources import skip_without_programs

OPTIONS = grade.GradeOptions(runtime="embedded", scale=50.0, cell_timeout_seconds=90.0)
"""Cells get more time than those of a submission, because other tests and their servers share the processors."""


def grade_lesson(
    lesson: str, notebook: Path | None = None, *, plugins: Sequence[ModuleType] = (), **options: Any
) -> list[grade.Result]:
    """Grade the solved notebook, or another one. `plugins` are modules of `support` for the grader's pytest."""
    skip_without_programs(lesson)
    with pytest.MonkeyPatch.context() as patch:
        if plugins:
            names = (plugin.__name__ for plugin in plugins)
            patch.setattr(grade, "PYTEST_PLUGINS", (*grade.PYTEST_PLUGINS, *names))
            patch.setenv("PYTHONPATH", str(TESTS_FOLDER))
            # A pytest from the fork server would ignore that variable.
            patch.setattr(grade, "run_pytest", lambda *arguments: run_pytest(*arguments[:-1], server=None))
        notebook = notebook or find_places().solved_notebook_path(lesson)
        return grade_notebook(notebook, replace(OPTIONS, **options))


def grade_notebook(notebook: Path, options: grade.GradeOptions) -> list[grade.Result]:
    batch = grade.grade_batch([notebook], options)
    assert batch.results[0], f"{notebook.name} was only partly graded:\n{batch.output[-4000:]}"
    return batch.results[0]
