"""A running region whose home or installation is moved, deleted or emptied."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane import home_lock
from aurora_lab.emulator.runtime.processes import is_alive
from support.live.region import LocalRegion, eventually, make_short_temp_folder, template_folder

pytestmark = [pytest.mark.extended, pytest.mark.user]


@pytest.fixture
def folder() -> Iterator[Path]:
    """A folder for homes. Their regions are stopped after the test."""
    folder = make_short_temp_folder()
    yield folder
    for home in folder.iterdir():
        client.stop_region(Home(home))
        shutil.rmtree(Home(home).data, ignore_errors=True)
    shutil.rmtree(folder)


def start_region_at(home: Path) -> tuple[LocalRegion, psutil.Process]:
    region = LocalRegion(home, templates=template_folder())
    return region, psutil.Process(region.start().pid)


def find_servers(folder: Path) -> list[psutil.Process]:
    return [
        process
        for process in psutil.process_iter(["cmdline"])
        if str(folder) in " ".join(process.info["cmdline"] or ())
    ]


def test_region_exits_when_home_is_renamed_and_restarts_from_new_path(folder: Path) -> None:
    old, process = start_region_at(folder / "home")
    name = old.create_cluster()
    endpoint = old.describe_cluster(name)["Endpoint"]
    old.query(endpoint, "CREATE TABLE kept AS SELECT 42 AS answer")
    (folder / "home").rename(folder / "moved")
    newer, _ = start_region_at(folder / "home")
    eventually(lambda: not is_alive(process), "the region has ended")
    assert find_servers(folder / "home/data/clusters") == []
    # The old path now belongs to the new region, which is unaffected.
    assert newer.info.pid != process.pid
    assert newer.rds.describe_db_clusters()["DBClusters"] == []
    assert not Home(folder / "moved").info_file.exists()
    client.stop_region(newer.home)

    moved, _ = start_region_at(folder / "moved")
    eventually(
        lambda: not moved.connection_error(endpoint), "the cluster in the moved home accepts connections"
    )
    assert moved.query(endpoint, "SELECT answer FROM kept") == [(42,)]


def test_region_and_servers_exit_when_home_is_deleted(folder: Path) -> None:
    region, process = start_region_at(folder / "home")
    region.create_cluster()
    data = region.home.data
    assert find_servers(data)
    shutil.rmtree(folder / "home", ignore_errors=True)
    eventually(lambda: not is_alive(process), "the region has ended")
    eventually(lambda: not find_servers(data), "its servers have ended")
    shutil.rmtree(folder / "home", ignore_errors=True)


def test_region_recreates_deleted_info_and_lock_files(folder: Path) -> None:
    region, process = start_region_at(folder / "home")
    before = region.info
    region.home.info_file.unlink()
    region.home.lock_file.unlink()
    eventually(lambda: region.home.info() == before, "region.json is back")
    assert region.start().pid == process.pid
    assert region.home.lock_file.exists()


def test_refresh_fails_when_installation_is_missing_beyond_grace_period(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    home, program = Home(tmp_path), tmp_path / "program.py"
    home.state.touch()
    monkeypatch.setattr(home_lock, "INSTALLED_FILE", program)
    lock, info = home_lock.HomeLock(home), RegionInfo(0, 0, "", 0, "", "", "")
    assert lock.refresh(info), (
        "the missing installation is tolerated at first, because a reinstall may be in progress"
    )
    monkeypatch.setattr(home_lock, "REINSTALL_GRACE_SECONDS", 0.0)
    assert not lock.refresh(info)
    program.touch()
    assert lock.refresh(info)
    lock.release()
    assert not home.info_file.exists()
