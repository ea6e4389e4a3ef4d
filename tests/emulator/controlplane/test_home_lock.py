"""When a region keeps its home, and when it has lost it."""

import pytest

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.controlplane.home_lock import HomeLock, HomeLockedError

INFO = RegionInfo(1, 4566, "127.0.0.1", 5432, "token", "us-west-2", "embedded")


@pytest.fixture
def home(tmp_path):
    home = Home(tmp_path, tmp_path / "data")
    home.state.touch()
    return home


def test_removed_lock_file_and_details_are_restored(home):
    lock = HomeLock(home)
    home.lock_file.unlink()
    assert lock.refresh(INFO)
    assert home.info_file.exists()
    with pytest.raises(HomeLockedError):
        HomeLock(home)
    lock.release()
    assert not home.info_file.exists()
    HomeLock(home).release()


def test_region_yields_to_one_that_has_locked_a_new_lock_file(home):
    old = HomeLock(home)
    home.lock_file.unlink()
    new = HomeLock(home)
    assert (new.refresh(INFO), old.refresh(INFO)) == (True, False)
    old.release()
    assert home.info_file.exists()
    new.release()


def test_home_is_lost_if_its_state_file_is_moved_or_replaced(home):
    lock = HomeLock(home)
    assert lock.refresh(INFO)
    home.state.rename(home.folder / "moved")
    assert not lock.refresh(INFO)
    home.state.touch()
    assert not lock.refresh(INFO)
    lock.release()
