"""Tests how a learner's home, also one with another owner, becomes their Unix user's."""

import os
import pwd
import shutil

import pytest

from aurora_lab.common.home import Home
from aurora_lab.workshop import accounts
from aurora_lab.workshop.accounts import ensure_account
from support.commands import run_command
from support.course.jupyterhub import workshop_folder

pytestmark = [pytest.mark.root, pytest.mark.extended]


class KilledError(Exception):
    pass


@pytest.fixture
def folder():
    with workshop_folder() as path:
        yield path


@pytest.fixture
def old_home(folder):
    """A home with links to what is the teacher's, and the clusters of a region that root has run."""
    home = folder / "learners" / "zoë: lee"
    (work := home / "aurora-lab").mkdir(parents=True)
    (home / "region").mkdir()
    (work / "mine.txt").write_text("mine")
    (work / "backup.txt").hardlink_to(work / "mine.txt")
    (folder / "teachers").mkdir()
    (secret := folder / "teachers" / "secret").write_text("secret")
    (work / "hard").hardlink_to(secret)
    (work / "file-link").symlink_to(secret)
    (work / "folder-link").symlink_to(secret.parent)
    os.mkfifo(work / "pipe")
    (outside := Home(home / "region").data_locations[2]).mkdir(parents=True)
    (outside / "rows").write_text("rows")
    yield home
    shutil.rmtree(outside, ignore_errors=True)


def assert_taken_over(home, folder):
    account = ensure_account(home)
    work = home / "aurora-lab"
    assert {path.lstat().st_uid for path in (home, *home.rglob("*"))} == {account.pw_uid}
    assert {path.stat().st_uid for path in (folder / "teachers", folder / "teachers/secret")} == {0}
    assert [(work / name).read_text() for name in ("mine.txt", "hard")] == ["mine", "secret"]
    assert (work / "mine.txt").samefile(work / "backup.txt")
    assert (home / "region/data/rows").read_text() == "rows"
    assert (list(home.parent.iterdir()), home.stat().st_mode & 0o777) == ([home], 0o700)


def test_old_home_changes_hands_but_nothing_that_it_links_to(old_home, folder):
    assert_taken_over(old_home, folder)
    assert not Home(old_home / "region").data_locations[2].exists()


@pytest.mark.parametrize("last_step", range(1, 7))
def test_migration_that_is_killed_after_any_step_is_finished_by_the_next(
    old_home, folder, monkeypatch, last_step
):
    steps = []

    def run_until_killed(*command, run_tool=accounts.run_tool):
        if command[0] == "chown":  # It is killed halfway.
            command = (*command[:-1], old_home / "aurora-lab")
        steps.append(run_tool(*command))
        if len(steps) == last_step:
            raise KilledError

    with monkeypatch.context() as patch:
        patch.setattr(accounts, "run_tool", run_until_killed)
        with pytest.raises(KilledError):
            ensure_account(old_home)
    assert_taken_over(old_home, folder)


def test_home_that_is_a_link_is_refused(folder):
    (teachers := folder / "teachers").mkdir()
    (home := folder / "ann").symlink_to(teachers)
    with pytest.raises(OSError, match="symbolic link"):
        ensure_account(home)
    assert teachers.stat().st_uid == 0


def test_work_returns_to_a_learner_whose_account_was_removed(folder):
    first = ensure_account(ann := folder / "ann")
    (ann / "mine.txt").write_text("mine")
    os.chown(ann / "mine.txt", first.pw_uid, first.pw_gid)
    run_command(["/usr/sbin/userdel", first.pw_name], check=True)
    bob = ensure_account(folder / "bob")  # He may get her uid.
    assert ensure_account(ann) == pwd.getpwuid((ann / "mine.txt").stat().st_uid) != bob
