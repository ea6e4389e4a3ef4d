"""A plugin for the grader's pytest that records what the check of each answer sees."""

import os
import re
import sys
import tempfile
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.grader.items import UNTOUCHED, ExerciseItem, WrongAnswerItem
from support import ROOT
from support.course import recordings

OUTPUT_VARIABLE = "AURORA_LAB_TEST_RECORDING"

_cases: dict[str, recordings.Case] = {}


def pytest_runtest_setup(item: pytest.Item) -> None:
    if not isinstance(item, ExerciseItem | WrongAnswerItem):
        return
    exercise = item.exercise
    answer = item.mistake if isinstance(item, WrongAnswerItem) else recordings.SOLUTION
    source = "" if answer in (UNTOUCHED, recordings.SOLUTION) else recordings.digest(item.wrong.source)

    def check(region: Any, evidence: Any) -> Any:
        # The grader may repeat a check. The last try decides, and replaces the earlier ones.
        view = recordings.RecordingView(region)
        _cases[f"{exercise.id} {answer}"] = recordings.Case(recordings.encode(evidence), view.calls, source)
        return exercise.check(view, evidence)

    item.exercise = replace(exercise, check=check)


def pytest_sessionfinish() -> None:
    # Error messages in the evidence may name this machine's folders.
    folders = (tempfile.gettempdir(), sys.prefix, sys.base_prefix, str(ROOT), str(Path.home()))
    text = re.sub(
        rf"(?<![\w/])(?:{'|'.join(map(re.escape, folders))})/", "/folder/", recordings.dumps(_cases)
    )
    Path(os.environ[OUTPUT_VARIABLE]).write_text(text, encoding="utf-8")
