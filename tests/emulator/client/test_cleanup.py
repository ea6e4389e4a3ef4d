"""Tests what is stopped and removed after an owner was killed, with fakes in place of the processes."""

from types import SimpleNamespace

import psutil
import pytest

from aurora_lab.common import home as common_home
from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client import cleanup, client
from aurora_lab.emulator.controlplane import orphans
from aurora_lab.emulator.endpoints import hosts_file
from aurora_lab.emulator.runtime import ownership
from support.fakes.script import patch_everywhere, patch_imports


@pytest.fixture
def machine(tmp_path, monkeypatch):
    """A machine on which `orphans` has the paths that each search finds. `steps` has paths relative to `tmp_path`."""
    machine = SimpleNamespace(orphans=[], steps=[], error=None, is_running=False)

    def record(step):
        def run(target, *arguments):
            machine.steps.append(
                (step, str(getattr(target, "folder", target).relative_to(tmp_path)), *arguments)
            )
            if machine.error and step != "terminate":
                raise machine.error
            return machine.is_running

        return run

    patch_imports(
        monkeypatch,
        cleanup,
        ownership,
        find_orphaned_paths=lambda _folders: machine.orphans.pop(0) if machine.orphans else [],
        terminate_owned_processes=record("terminate"),
    )
    patch_imports(monkeypatch, cleanup, common_home, Home=lambda folder: Home(folder, tmp_path / "data"))
    patch_imports(monkeypatch, cleanup, orphans, stop_orphans=record("stop servers"))
    patch_imports(monkeypatch, cleanup, orphans, kill_orphans=record("kill"))
    patch_everywhere(monkeypatch, client, stop_region=record("stop"))
    monkeypatch.setattr(hosts_file, "HOSTS_PATH", tmp_path / "system")
    (tmp_path / "data").mkdir()
    return machine


def test_regions_are_stopped_and_the_search_repeats_until_it_finds_nothing_new(machine, tmp_path):
    for home in ("first/home", "first/aurora-lab-inner/home"):
        (tmp_path / home).mkdir(parents=True)
    machine.orphans = [[tmp_path / "first"], [tmp_path / "first", tmp_path / "gone"], [tmp_path / "gone"]]
    cleanup.clean_up_orphans()
    for home in ("first/home", "first/aurora-lab-inner/home"):
        assert {("stop", home), ("stop servers", home)} <= set(machine.steps)
        assert machine.steps.index(("stop", home)) < machine.steps.index(("kill", "first"))
    assert {("terminate", "first"), ("terminate", "gone"), ("kill", "gone")} <= set(machine.steps)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("error", [PermissionError(), psutil.AccessDenied()], ids=["OS", "psutil"])
def test_files_are_removed_although_processes_cannot_be_stopped(machine, tmp_path, error):
    (tmp_path / "folder/home").mkdir(parents=True)
    (tmp_path / "file").touch()
    machine.orphans = [[tmp_path / "folder", tmp_path / "file"]]
    machine.error = error
    cleanup.clean_up_orphans()
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("current", "restored"), [("installed", "original"), ("edited since", "edited since")]
)
def test_hosts_file_is_restored_only_if_nobody_has_edited_it(machine, tmp_path, current, restored):
    (tmp_path / "folder").mkdir()
    for name, text in {"system": current, "folder/hosts": "installed", "folder/before": "original"}.items():
        (tmp_path / name).write_text(text)
    machine.orphans = [[tmp_path / "folder"]]
    cleanup.clean_up_orphans()
    assert (tmp_path / "system").read_text() == restored


@pytest.mark.parametrize(("is_running", "has_info"), [(True, True), (False, True), (False, False)])
def test_servers_of_a_temporary_region_are_stopped_if_it_has_crashed(machine, tmp_path, is_running, has_info):
    home = Home(tmp_path, tmp_path / "data")
    if has_info:
        home.write_info(RegionInfo(1, 1, "127.0.0.1", 1, "token", "us-west-2", "containers"))
    machine.is_running = is_running
    cleanup.destroy_temporary_region(home)
    servers = [("stop servers", ".", ("containers",))] if has_info and not is_running else []
    assert machine.steps == [("stop", "."), *servers, ("kill", "data")]
    assert not home.data.exists()
