"""Tests that a region starts beside a user's files without changing them."""

from unittest.mock import Mock

import pytest

from aurora_lab.common import home_layout
from aurora_lab.common.home import Home
from aurora_lab.common.home_layout import OVERWRITTEN_AT_START, inspect_home, list_resource_folders
from aurora_lab.emulator.client.launchers import update_aws_launcher, write_aws_launcher


@pytest.mark.parametrize("name", OVERWRITTEN_AT_START)
def test_first_start_refuses_a_folder_in_which_it_would_overwrite_a_file(tmp_path, name):
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).write_text("mine")
    with pytest.raises(FileExistsError, match=f"would overwrite {tmp_path / name}"):
        Home(tmp_path).ensure_private()
    assert inspect_home(tmp_path).own == []


def test_users_files_keep_their_modes(tmp_path):
    (tmp_path / "region.csv").write_text("mine")
    (tmp_path / "region.csv").chmod(0o644)
    tmp_path.chmod(0o755)
    Home(tmp_path).ensure_private()
    assert [path.stat().st_mode & 0o777 for path in (tmp_path / "region.csv", tmp_path)] == [0o644, 0o755]


def test_users_program_named_aws_is_neither_replaced_nor_removed(tmp_path):
    (tmp_path / "aws").write_text("mine")
    write_aws_launcher(tmp_path / "aws", "/usr/bin/aws")
    update_aws_launcher(tmp_path, {"PATH": ""})
    assert (tmp_path / "aws").read_text() == "mine"


def test_only_folders_with_a_resource_id_can_be_stale(tmp_path):
    for name in ("snapshot-" + "a" * 26, "snapshot-monday"):
        (tmp_path / name).mkdir()
    assert [path.name for path in list_resource_folders(tmp_path)] == ["snapshot-" + "a" * 26]


@pytest.mark.parametrize(
    ("name", "content", "expected"),
    [
        ("region.lock", b"", True),
        ("region.lock", b"x", False),
        ("region.sqlite3", b"SQLite format 3\0\n... CREATE TABLE resource (\n kind TEXT", True),
        ("region.sqlite3", b"SQLite format 3\0\n... CREATE TABLE customers (", False),
    ],
)
def test_home_is_recognized_by_an_empty_lock_file_or_by_its_state_file(tmp_path, name, content, expected):
    (tmp_path / name).write_bytes(content)
    assert home_layout.is_home(tmp_path) == expected


def test_entry_of_the_wrong_type_or_one_that_cannot_be_read_is_the_users(tmp_path, monkeypatch):
    for name in ("folder", "script", "name"):
        (tmp_path / name).write_text("#!")
    monkeypatch.setattr(type(tmp_path), "open", Mock(side_effect=PermissionError))
    inventory = home_layout.inspect_folder(tmp_path, {"folder": {}, "script": b"#!", "name": None})
    assert (inventory.own, inventory.others) == (
        [tmp_path / "name"],
        [tmp_path / "folder", tmp_path / "script"],
    )


def test_files_of_an_existing_home_are_no_conflicts(tmp_path):
    (tmp_path / "region.log").write_text("x")
    (tmp_path / "region.lock").touch()
    assert home_layout.find_conflicts(tmp_path) == []
