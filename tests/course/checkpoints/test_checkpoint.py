"""Tests how `checkpoint` runs a replay in its kernel."""

from unittest.mock import Mock

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.checkpoints import checkpoint
from aurora_lab.course.checkpoints.replay import Replay, ReplayCell


def test_ctrl_c_ends_the_replay_and_its_kernel(monkeypatch, tmp_path):
    runner = Mock(was_interrupted=True)
    runner.run.return_value = False
    monkeypatch.setattr(checkpoint, "KernelRunner", lambda *_: runner)
    replay = Replay("05.2", [ReplayCell("first()\nsecond()", "answer", "05.1", "05.1")], {}, [])
    with pytest.raises(KeyboardInterrupt):
        checkpoint.replay_in_new_kernel(replay, Home(tmp_path), tmp_path, {}, print)
    runner.run.assert_called_once_with("first()")
    runner.close.assert_called_once_with()


def test_errors_and_renamed_files_of_hidden_cells_are_reported(monkeypatch, tmp_path):
    (tmp_path / "earlier.yours.sql").touch()

    def create_runner(_folder, _environment, _lesson, write):
        def run(_code):
            (tmp_path / "shop.yours.dump").touch()
            write("Traceback\nSnapshotExists: friday\n")
            return False

        return Mock(was_interrupted=False, run=run)

    monkeypatch.setattr(checkpoint, "KernelRunner", create_runner)
    messages = []
    replay = Replay("12.4", [ReplayCell("snapshot()", "answer", "12.3", "12.3")], {}, [])
    checkpoint.replay_in_new_kernel(replay, Home(tmp_path), tmp_path, {}, messages.append)
    _progress, renamed, errors = messages
    assert renamed.endswith("is now shop.yours.dump.")
    assert errors.endswith("\n  SnapshotExists: friday")
