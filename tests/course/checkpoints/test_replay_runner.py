"""Tests how a replay handles errors, progress and the learner's files."""

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.checkpoints.replay import DEFINITIONS, Replay, ReplayCell
from aurora_lab.course.checkpoints.replay_runner import run_replay
from aurora_lab.course.places import CourseError
from aurora_lab.course.records.replay_record import ReplayRecord

WRITE_FILE = "%%writefile shop/cluster.tf\nsize = 2\n"


class Kernel:
    def __init__(self):
        self.statements = []
        self.messages = []

    def run(self, folder, *cells):
        replay = Replay("90.3", [ReplayCell(*cell, "") for cell in cells], {}, [])
        return run_replay(replay, Home(folder), folder, self._execute, self.messages.append)

    def _execute(self, code):
        self.statements.append(code)
        return f"{code} failed" if "fail" in code else ""


def test_replay_goes_on_after_an_error_and_reports_each_section(tmp_path):
    kernel = Kernel()
    errors = kernel.run(
        tmp_path,
        ("start()", "given", ""),
        ("fail()\nrestore()", "answer", "90.1"),
        ("fail(", "given", "90.1"),
        ("host = fail()", DEFINITIONS, "90.2"),
        ("!ls", "given", "90.3"),
    )
    assert errors == ["fail() failed", "fail( failed"]
    assert kernel.statements[2:-1] == ["restore()", "fail(", "host = fail()", "get_ipython().system('ls')"]
    assert kernel.messages == [
        "(1/3) Starting the lesson ...",
        "(2/3) Doing 90.1 ...",
        "(3/3) Preparing 90.3 ...",
    ]


def test_nothing_runs_after_an_error_in_the_first_cell(tmp_path):
    """Lesson 21's refuses a folder with the learner's own Terraform files, which the next cells would destroy."""
    kernel = Kernel()
    with pytest.raises(CourseError, match=r"90\.3 wasn't set up.* fail\(\) failed"):
        kernel.run(tmp_path, ("fail()\nmore()", "given", ""), (WRITE_FILE, "given", ""))
    assert kernel.statements == ["fail()"]


@pytest.mark.parametrize("cell", [WRITE_FILE, 'plan = ""\nPath("shop/cluster.tf").write_text(plan)'])
def test_edited_file_is_backed_up_before_a_cell_overwrites_it(tmp_path, cell):
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop" / "cluster.tf").write_text("size = 3\n")
    kernel = Kernel()
    kernel.run(tmp_path, (cell, "given", ""))
    (backup,) = tmp_path.glob("backups/*/shop/cluster.tf")
    assert backup.read_text() == "size = 3\n"
    assert str(backup.parents[1]) in kernel.messages[0]


def test_missing_file_and_file_that_a_cell_wrote_need_no_backup(tmp_path):
    Kernel().run(tmp_path, (WRITE_FILE, "given", ""))
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop" / "cluster.tf").write_text("size = 2\n")
    Kernel().run(tmp_path, (WRITE_FILE, "given", ""))
    assert not (tmp_path / "backups").exists()


def test_interrupted_replay_is_recorded_too(tmp_path, monkeypatch):
    def interrupt(_code):
        raise KeyboardInterrupt

    monkeypatch.setattr(ReplayRecord, "_fetch_owners", lambda _: {"cluster-A": "90"})
    replay = Replay("90.3", [ReplayCell("solve()", "answer", "90.1", "90.1")], {}, [], ("90.1",))
    with pytest.raises(KeyboardInterrupt):
        run_replay(replay, Home(tmp_path), tmp_path, interrupt, print)
    assert ReplayRecord(Home(tmp_path)).has_solved("90.1")
