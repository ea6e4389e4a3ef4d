"""Tests `aurora-lab reset` for the region and for one lesson."""

import re
from pathlib import Path

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.records.run_journal import journal_path, write_journal
from support import marks
from support.fakes.lab_api import RunCli

pytestmark = [marks.isolated_cli, pytest.mark.user]
CLUSTER = "clusters/cluster-" + "a" * 26


def test_reset_asks_then_moves_home_to_dated_backup(run_cli: RunCli, home: Home) -> None:
    home.ensure_private()
    (home.folder / "region.sqlite3").write_text("state")
    assert run_cli("reset", input="n\n").exit_code == 130
    assert home.folder.exists()
    result = run_cli("reset", "--yes")
    assert result.exit_code == 0
    (backup,) = home.folder.parent.glob("home.20*")
    assert re.fullmatch(r"home\.\d{4}-\d\d-\d\d-\d{6}", backup.name)
    assert str(backup) in result.stdout
    assert (backup / "region.sqlite3").read_text() == "state"
    assert not home.folder.exists()


def test_reset_also_backs_up_data_folder_outside_home(
    run_cli: RunCli, home: Home, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    data_folder = tmp_path / "apart" / "data"
    (data_folder / CLUSTER).mkdir(parents=True)
    home.ensure_private()
    monkeypatch.setattr(Home, "data", property(lambda _: data_folder))
    result = run_cli("reset", "--yes")
    (backup,) = data_folder.parent.glob("data.20*")
    assert (backup / CLUSTER).exists()
    assert str(backup) in result.stdout


def test_reset_leaves_the_users_files_where_they_are(run_cli: RunCli, home: Home) -> None:
    home.ensure_private()
    (home.folder / "data" / CLUSTER).mkdir(parents=True)
    mine = ["app.py", "data/customers.csv", "progress.txt"]
    for name in mine:
        (home.folder / name).write_text("mine")
    assert run_cli("reset", "--yes").exit_code == 0
    (backup,) = home.folder.parent.glob("home.20*")
    assert sorted(str(path.relative_to(home.folder)) for path in home.folder.rglob("*.*")) == mine
    assert not (home.folder / "data" / CLUSTER).exists()
    assert (backup / "data" / CLUSTER).is_dir()


def test_folder_that_was_never_a_home_is_not_reset(run_cli: RunCli, home: Home) -> None:
    home.folder.mkdir()
    (home.folder / "region.log").write_text("mine")
    assert "nothing to reset" in run_cli("reset", "--yes").stdout
    assert (home.folder / "region.log").exists()


def test_reset_without_home_reports_nothing_to_reset(run_cli: RunCli) -> None:
    result = run_cli("reset", "--yes")
    assert result.exit_code == 0
    assert "nothing to reset" in result.stdout


def test_lesson_reset_backs_up_notebook_and_prints_path(run_cli: RunCli, workspace: Path) -> None:
    workspace.mkdir()
    (workspace / "05_hands_on_psql.ipynb").write_text("my work")
    result = run_cli("reset", "05")
    (backup,) = (workspace / "backups").iterdir()
    assert backup.read_text() == "my work"
    assert str(backup) in result.stdout


def test_lesson_reset_backs_up_record_and_clears_only_its_progress(run_cli: RunCli, home: Home) -> None:
    LessonRecord(home, "05").record_prediction("05.1", "a")
    for exercise in ("05.1", "07.1"):
        ProgressLog(home).record_pass(exercise)
    result = run_cli("reset", "05")
    assert LessonRecord(home, "05").entries() == {}
    (backup,) = (home.folder / "course").glob("lesson-05.*.json")
    assert "prediction" in backup.read_text()
    assert str(backup) in result.stdout
    assert list(ProgressLog(home).solved_exercises()) == ["07.1"]


def test_lesson_reset_ends_the_try(run_cli: RunCli, home: Home, workspace: Path) -> None:
    write_journal(home, "05", [])
    workspace.mkdir()
    (offered := workspace / "05_hands_on_psql.updated.ipynb").write_text("my work")
    run_cli("reset", "05")
    assert (journal_path(home, "05").exists(), offered.exists()) == (False, False)
    assert [path.read_text() for path in (workspace / "backups").iterdir()] == ["my work"]


def test_region_reset_keeps_progress(run_cli: RunCli, home: Home) -> None:
    ProgressLog(home).record_pass("05.1")
    home.ensure_private()
    home.log.write_text("a region was here")
    run_cli("reset", "--yes")
    assert not home.log.exists()
    assert list(ProgressLog(home).solved_exercises()) == ["05.1"]
    assert "nothing to reset" in run_cli("reset", "--yes").stdout
