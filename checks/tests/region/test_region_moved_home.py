"""A region's folder is moved, deleted or emptied while it runs: the region ends, and leaves a newer one alone."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane import home_lock
from aurora_lab.emulator.controlplane.home import Home, RegionInfo
from aurora_lab.emulator.runtime.processes import is_alive
from support.live.region import LocalRegion, eventually, make_short_temp_folder, template_folder

pytestmark = pytest.mark.user


@pytest.fixture
def folder() -> Iterator[Path]:
    """Every region below it is stopped in the end."""
    folder = make_short_temp_folder()
    yield folder
    for home in folder.iterdir():
        client.stop_region(Home(home))
        shutil.rmtree(Home(home).data, ignore_errors=True)
    shutil.rmtree(folder)


def begun(home: Path) -> tuple[LocalRegion, psutil.Process]:
    region = LocalRegion(home, templates=template_folder())
    return region, psutil.Process(region.start().pid)


def servers(below: Path) -> list[psutil.Process]:
    return [
        each
        for each in psutil.process_iter(["cmdline"])
        if str(below) in " ".join(each.info["cmdline"] or ())
    ]


def test_a_region_whose_folder_is_renamed_ends_and_goes_on_in_the_new_place(folder: Path) -> None:
    old, process = begun(folder / "home")
    name = old.create_cluster()
    endpoint = old.describe_cluster(name)["Endpoint"]
    old.query(endpoint, "CREATE TABLE kept AS SELECT 42 AS answer")
    (folder / "home").rename(folder / "moved")
    newer, _ = begun(folder / "home")
    eventually(lambda: not is_alive(process), "the region has ended")
    assert servers(folder / "home/data/clusters") == []
    # What is there now is another one's.
    assert newer.info.pid != process.pid
    assert newer.rds.describe_db_clusters()["DBClusters"] == []
    assert not Home(folder / "moved").info_file.exists()
    client.stop_region(newer.home)

    moved, _ = begun(folder / "moved")
    eventually(lambda: not moved.connection_error(endpoint), "its server is back")
    assert moved.query(endpoint, "SELECT answer FROM kept") == [(42,)]


def test_a_region_whose_folder_is_deleted_ends_with_its_servers(folder: Path) -> None:
    region, process = begun(folder / "home")
    region.create_cluster()
    data = region.home.data
    assert servers(data)
    shutil.rmtree(folder / "home", ignore_errors=True)
    eventually(lambda: not is_alive(process), "the region has ended")
    eventually(lambda: not servers(data), "its servers have ended")
    shutil.rmtree(folder / "home", ignore_errors=True)


def test_a_region_puts_back_what_its_clients_find_it_by(folder: Path) -> None:
    region, process = begun(folder / "home")
    before = region.info
    region.home.info_file.unlink()
    region.home.lock_file.unlink()
    eventually(lambda: region.home.info() == before, "region.json is back")
    assert region.start().pid == process.pid
    assert region.home.lock_file.exists()


def test_a_region_whose_program_stays_away_is_to_end(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    home, program = Home(tmp_path), tmp_path / "program.py"
    home.state.touch()
    monkeypatch.setattr(home_lock, "INSTALLED_FILE", program)
    own, info = home_lock.HomeLock(home), RegionInfo(0, 0, "", 0, "", "", "")
    assert own.refresh(info), "an installer may be at work"
    monkeypatch.setattr(home_lock, "REINSTALL_GRACE_SECONDS", 0.0)
    assert not own.refresh(info)
    program.touch()
    assert own.refresh(info)
    own.release()
    assert not home.info_file.exists()
