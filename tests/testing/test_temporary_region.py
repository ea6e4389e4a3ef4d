"""Tests how a temporary region is launched and removed, with a fake of its process."""

import os
from types import SimpleNamespace

import psutil
import pytest

from aurora_lab.emulator.client import client
from aurora_lab.emulator.runtime import ownership
from aurora_lab.testing import temporary_region as module
from support.fakes.script import patch_everywhere, patch_imports


@pytest.fixture
def machine(tmp_path, monkeypatch):
    machine = SimpleNamespace(steps=[], stop_error=client.RegionError)

    def start_region(home, _runtime, progress, launcher, **_options):
        progress("starting")
        machine.arguments, _, machine.environment, _ = launcher([], home.folder, {"OWN": "own"}, None)

    def stop_region(home):
        machine.steps.append(("stop", home.folder))
        raise machine.stop_error

    def create_shared_ca(*_):
        raise PermissionError

    (tmp_path / "memory").mkdir()
    monkeypatch.delenv("AURORA_LAB_MEMORY", raising=False)
    patch_imports(monkeypatch, module, SHARED_MEMORY_DIR=tmp_path / "memory", cache_folder=lambda: tmp_path)
    patch_imports(monkeypatch, module, clean_up_orphans=lambda: None, create_shared_ca=create_shared_ca)
    patch_imports(monkeypatch, module, kill_orphans=lambda folder: machine.steps.append(("kill", folder)))
    patch_everywhere(
        monkeypatch, ownership, terminate_owned_processes=lambda folder: machine.steps.append(("end", folder))
    )
    patch_everywhere(monkeypatch, client, start_region=start_region, stop_region=stop_region)
    patch_everywhere(monkeypatch, client, launch_subprocess=lambda *arguments: arguments)
    return machine


@pytest.mark.parametrize("stop_error", [client.RegionError, OSError, psutil.Error])
def test_region_is_owned_by_this_process_and_removed_even_if_it_cannot_be_stopped(
    machine, tmp_path, stop_error
):
    machine.stop_error = stop_error
    with module.temporary_region("drill", machine.steps.append) as home:
        folder = home.folder.parent
        assert (folder.parent, folder.stat().st_mode & 0o777) == (tmp_path / "memory", 0o755)
        assert "drill" in folder.name
        with pytest.raises(OSError, match="isn't running"):
            module.aws_client(home)
    assert f"--owner {os.getpid()}" in " ".join(machine.arguments)
    assert machine.environment == {"OWN": "own", **ownership.owner_environment()}
    assert {"starting", ("stop", home.folder), ("end", folder), ("kill", home.data)} == set(machine.steps)
    assert not folder.exists()
