"""Tests that each submission gets a uid that nobody else has."""

import os
import pwd
import random
import sys

import pytest

from aurora_lab.grader.sandbox import users
from support.fakes.script import patch_imports

FREE, WITH_ACCOUNT = 4_000_000, 4_000_001


@pytest.fixture(autouse=True)
def lock_folder(tmp_path, monkeypatch):
    monkeypatch.setattr(users, "LOCK_FOLDER", tmp_path / "run" / "lock")
    patch_imports(monkeypatch, users, pwd, getpwuid={WITH_ACCOUNT: "ann"}.__getitem__)
    patch_imports(monkeypatch, users, random, sample=lambda uids, count: uids[:count])


def test_leased_uid_is_skipped_until_it_is_released(monkeypatch):
    monkeypatch.setattr(users, "DYNAMIC_UIDS", [WITH_ACCOUNT, FREE, FREE + 2])
    first, second = users.lease_unused_uid(), users.lease_unused_uid()
    with pytest.raises(RuntimeError, match="no unused uid is left"):
        users.lease_unused_uid()
    first.release()
    third = users.lease_unused_uid()
    first.release()  # must not close the descriptor that `third` has now
    with pytest.raises(RuntimeError, match="no unused uid is left"):
        users.lease_unused_uid()
    second.release()
    third.release()
    assert (first.uid, second.uid, third.uid) == (FREE, FREE + 2, FREE)
    assert (users.LOCK_FOLDER / f"aurora-lab-user-{FREE}").stat().st_mode & 0o777 == 0o600


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux lists its processes in /proc")
def test_uid_with_a_running_process_is_skipped(monkeypatch):
    monkeypatch.setattr(users, "DYNAMIC_UIDS", [os.geteuid(), FREE])
    lease = users.lease_unused_uid()
    lease.release()
    assert lease.uid == FREE
