"""The options of the region's process, and what it tells its parent when it can't start."""

import errno
import faulthandler
import json
import os
import shutil
import signal
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from aurora_lab.common import home as common_home
from aurora_lab.common import private_umask
from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane import daemon
from aurora_lab.emulator.controlplane.home_lock import HomeLock, HomeLockedError
from aurora_lab.emulator.controlplane.store import StateFileError
from aurora_lab.emulator.endpoints import peers
from aurora_lab.emulator.endpoints.addresses import PublishedPorts
from aurora_lab.emulator.runtime import embedded, select
from support.fakes.dataplane import fail_with
from support.fakes.runtime import FakeRuntime
from support.fakes.script import patch_everywhere, patch_imports

DISK_FULL = (
    "There is no space left on the disk of HOME or HOME/data. "
    "Free some space, or choose another home with --home."
)


@pytest.fixture(autouse=True)
def _restore_who_may_connect(monkeypatch):
    for module, name in ((peers, "is_guest"), (peers, "server_uid"), (embedded, "admits_everybody")):
        monkeypatch.setattr(module, name, getattr(module, name))


@pytest.fixture
def run_main(tmp_path, monkeypatch, capsys):
    """Run `main` with a stand-in for the region. Return the exit code and the reports to the parent."""
    home = tmp_path / "temporary" / "home"
    home.mkdir(parents=True)
    patch_imports(monkeypatch, daemon, common_home, Home=lambda folder: Home(folder, folder / "data"))
    # These two would change the process that runs the tests.
    patch_imports(monkeypatch, daemon, private_umask, set_private_umask=lambda: None)
    monkeypatch.setattr(daemon, "_configure_logging", lambda _home: None)

    def run(*options, run_region=lambda *_args, **_options: None, free_bytes=64 * 2**20):
        monkeypatch.setattr(daemon, "run_region", run_region)
        patch_everywhere(monkeypatch, shutil, disk_usage=lambda _path: SimpleNamespace(free=free_bytes))
        code = daemon.main(["--home", str(home), *options])
        lines = capsys.readouterr().out.replace(str(home), "HOME").splitlines()
        return code, [json.loads(line) for line in lines]

    return run


@pytest.mark.parametrize(
    ("error", "message"),
    [
        (StateFileError("The state file is damaged."), "The state file is damaged."),
        (
            PermissionError(errno.EACCES, "Permission denied", "state"),
            "The home HOME cannot be used: Permission denied (state). Choose another with --home.",
        ),
        (KeyError("bug"), "The region failed. See HOME/region.log for the cause."),
    ],
)
def test_failure_is_reported_as_a_full_disk_only_if_little_space_is_left(run_main, error, message):
    assert run_main(run_region=fail_with(error)) == (1, [{"error": message}])
    assert run_main(run_region=fail_with(error), free_bytes=64 * 2**20 - 1) == (1, [{"error": DISK_FULL}])


def test_error_of_a_full_disk_is_believed_although_there_is_space_now(run_main):
    error = OSError(errno.ENOSPC, "No space left on device")
    assert run_main(run_region=fail_with(error)) == (1, [{"error": DISK_FULL}])


def test_locked_home_has_its_own_exit_code(run_main):
    report = {"error": "A region is already running in HOME.", "running": True}
    assert run_main(run_region=fail_with(HomeLockedError())) == (3, [report])


def test_options_reach_the_region(run_main):
    def run_region(_home, *settings, short_lived, published, is_owner_alive):
        assert settings == ("containers", 2.5, Path("shared"), Path("copied"))
        assert (short_lived, is_owner_alive()) == (True, True)
        assert published == PublishedPorts(4566, {5432: "shop", 5433: "reports"})

    options = "--runtime containers --scale 2.5 --templates shared --template-from copied --short-lived"
    ports = "--publish-api 4566 --publish 5432=shop --publish 5433=reports"
    assert run_main(*options.split(), *ports.split(), run_region=run_region) == (0, [])


def test_home_is_removed_only_if_its_owner_has_exited(run_main, tmp_path, monkeypatch):
    for options in ([], ["--owner", str(os.getpid())]):
        assert run_main(*options) == (0, [])
        assert (tmp_path / "temporary" / "home").is_dir()
    with monkeypatch.context() as patch:
        patch_everywhere(patch, psutil, Process=fail_with(psutil.NoSuchProcess(1)))
        assert run_main("--owner", "1") == (0, [])
    assert not (tmp_path / "temporary").exists()


def test_failure_to_build_the_region_unlocks_the_home(tmp_path, monkeypatch):
    home = Home(tmp_path, tmp_path / "data")
    patch_everywhere(monkeypatch, signal, signal=lambda *_: None)
    patch_everywhere(monkeypatch, faulthandler, register=lambda *_: None)
    patch_imports(monkeypatch, daemon, select, select_runtime=lambda _name, _folder: (FakeRuntime(), ""))
    home.state.write_text("not a database")
    with pytest.raises(StateFileError):
        daemon.run_region(
            home, "auto", 60, None, None, short_lived=True, published=None, is_owner_alive=lambda: True
        )
    HomeLock(home).release()


def test_region_that_cannot_identify_peers_starts_only_if_everybody_is_a_guest(
    run_main, monkeypatch, tmp_path
):
    monkeypatch.setattr(peers, "socket_owner_uid", lambda *_: peers.UNKNOWN_UID)
    guests = tmp_path / "temporary" / "home" / "guests"

    def start(home, *_args, **_options):
        daemon._restrict_to_owner(home)

    guests.write_text("user -1\n")
    code, (report,) = run_main(run_region=start)
    assert code == 1
    assert report["error"].endswith("add the line `user *` to the file HOME/guests.")
    guests.write_text("user *\n")
    assert run_main(run_region=start) == (0, [])
