"""Tests what `--prove` tells its kernel. `tests/lessons/test_lessons.py` has the real rollbacks."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from aurora_lab.course.formats.answers import CodeCell
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCells
from aurora_lab.course.places import find_places
from aurora_lab.grader.items import WRONG_ANSWER_ROLE
from aurora_lab.grader.notebook import SubmissionCollector

pytest_plugins = ["pytester"]


@pytest.fixture
def collector(pytester, monkeypatch):
    """The collector of lesson 00. Its `sent` has the id of each cell that ran, and `errors` those to raise."""

    def run(self, _cell):
        self.sent.append(self.kernel.kc.session.metadata["cellId"])
        self.kernel.reply = {"ename": self.errors.pop(0) if self.errors else ""}
        return self.kernel.reply["ename"]

    monkeypatch.setattr(SubmissionCollector, "_start_region", lambda _self: None)
    monkeypatch.setattr(SubmissionCollector, "_run_with_nbval", run)
    notebook = pytester.path / "solved.ipynb"
    notebook.write_bytes(find_places().solved_notebook_path("00").read_bytes())
    collector = pytester.inline_genitems("--grade", "--prove", "-p", "no:randomly", notebook)[0][0].parent
    collector.environment = Mock()
    collector.kernel = SimpleNamespace(kc=SimpleNamespace(session=SimpleNamespace()))
    collector.sent = []
    collector.errors = []
    return collector


def test_wrong_answer_runs_in_the_answer_cell_of_the_kernels_notebook(collector, tmp_path):
    collector._start_region()
    path = tmp_path / "lesson.ipynb"
    path.write_text(collector.environment.enable_undo.call_args.args[0], encoding="utf-8")
    block = collector.blocks[0]
    given = next(cell for cell in block.before_answer if cell.role == "given")
    wrong = CodeCell("version = 17", WRONG_ANSWER_ROLE, "00.1")
    for cell in (given, wrong, block.answer[0], block.after_answer[-1]):
        collector._run_with_nbval(cell)
    cells = [LessonCells(path).cells.get(cell_id) for cell_id in collector.sent]
    assert [cell and (cell.role, cell.source) for cell in cells] == [
        ("given", given.source),
        ("answer", block.answer[0].source),
        ("answer", block.answer[0].source),
        None,
    ]


@pytest.mark.extended
@pytest.mark.parametrize(
    ("errors", "failure", "runs"),
    [
        (["CellNotRunError"], "", 2),
        (["CellNotRunError"] * 3, "CellNotRunError", 2),
        (["KeyError"], "KeyError", 1),
    ],
)
def test_question_before_a_rollback_is_confirmed_once(collector, errors, failure, runs):
    collector._start_region()
    collector.errors = list(errors)
    assert collector._run_with_nbval(collector.blocks[0].answer[0]) == failure
    assert len(collector.sent) == runs


def test_lesson_with_inverse_code_gets_no_rollback(collector):
    wrong = collector.lesson["00.3"].wrong
    wrong["other-name"] = replace(wrong["other-name"], undo="delete()")
    collector._start_region()
    collector.environment.enable_undo.assert_not_called()
