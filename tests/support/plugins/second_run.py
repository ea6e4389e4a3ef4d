"""A plugin for the grader's pytest that runs each correct answer a second time, without an undo, and checks it."""

import json
import os
from collections.abc import Generator
from contextlib import suppress
from pathlib import Path

import pytest

from aurora_lab.grader.items import CellAbortedError, ExerciseItem

OUTPUT_VARIABLE = "AURORA_LAB_TEST_SECOND_RUNS"
"""The environment variable with the path of the verdicts' file, which has one JSON object a line."""


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None]:
    yield
    if not isinstance(item, ExerciseItem):
        return
    with suppress(CellAbortedError):
        item.notebook.run_cells([*item.block.answer, *item.block.after_answer])
    with Path(os.environ[OUTPUT_VARIABLE]).open("a") as file:
        print(json.dumps(item.notebook.check_exercise(item.exercise).as_dict()), file=file)
    # The second run may have broken the region. After an unsolved exercise, the grader can start a new one.
    item.notebook.first_unsolved = item.exercise.id
