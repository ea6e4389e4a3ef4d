"""Tests which lesson `aurora-lab open` chooses, and what `aurora-lab progress` prints."""

import json
from pathlib import Path

import pytest

from aurora_lab.cli.learning.open import choose_lesson
from aurora_lab.common.home import Home
from aurora_lab.course.records.progress import ProgressLog
from support import marks
from support.fakes.lab_api import RunCli

pytestmark = [marks.isolated_cli, pytest.mark.user]


def test_choose_lesson_defaults_to_first_unfinished_lesson(course: Path, home: Home) -> None:
    path = course / "05_hands_on_psql.ipynb"
    notebook = json.loads(path.read_text())
    mark = {"aurora_lab": {"role": "check", "exercise": "05.1"}}
    notebook["cells"].append({"cell_type": "code", "metadata": mark, "source": ""})
    path.write_text(json.dumps(notebook))
    before = choose_lesson(None)
    ProgressLog(home).record_pass("05.1")
    after, named = choose_lesson(None), choose_lesson("5")
    assert [item and item.number for item in (before, after, named)] == ["05", "07", "05"]


def test_progress_lists_lessons_and_prints_file_path(run_cli: RunCli, home: Home) -> None:
    result = run_cli("progress")
    assert "05 hands on psql:" in result.stdout
    assert f"Saved in {home.folder / 'progress.txt'}." in result.stderr
