"""Tests the one-line errors for unusable folders, full disks, taken ports and unknown lessons."""

import errno
import re
import shutil
import socket
from collections import namedtuple
from pathlib import Path

import pytest

from aurora_lab.cli import context
from aurora_lab.cli.errors import explain_os_error
from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client import client
from aurora_lab.jupyter import server
from support import marks
from support.fakes.lab_api import RunCli
from support.fakes.script import patch_everywhere, patch_imports
from support.temp_folders import fill_disk, mount_small_disk

pytestmark = [marks.isolated_cli, pytest.mark.user]

Usage = namedtuple("Usage", "total used free")


def error_line(stderr: str) -> str:
    lines = stderr.splitlines()
    assert len(lines) == 1, stderr
    assert lines[0].startswith("aurora-lab: ")
    return lines[0]


@pytest.mark.parametrize("command", [["start"], ["open", "--no-browser"]])
def test_home_that_cannot_be_created_suggests_home_option(
    run_cli: RunCli, tmp_path: Path, command: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    # `open` would go on importing JupyterLab in the background.
    patch_everywhere(monkeypatch, server, import_lab_app=lambda: None)
    (tmp_path / "file").touch()
    result = run_cli(*command, "--home", str(tmp_path / "file" / "home"))
    assert result.exit_code == 1
    assert re.search("cannot be written .*Choose another with --home", error_line(result.stderr))


def test_unwritable_home_reports_permission_denied(
    run_cli: RunCli, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise PermissionError(errno.EACCES, "Permission denied")

    patch_imports(monkeypatch, context, TemporaryFile=refuse)
    result = run_cli("start", "--home", str(tmp_path / "home"))
    assert result.exit_code == 1
    assert "cannot be written (permission denied)" in error_line(result.stderr)


def test_start_refuses_new_home_on_nearly_full_disk(run_cli: RunCli, monkeypatch: pytest.MonkeyPatch) -> None:
    patch_everywhere(monkeypatch, shutil, disk_usage=lambda _: Usage(10**9, 10**9, 3 * 2**20))
    result = run_cli("start")
    assert result.exit_code == 1
    assert "is full: 3 MB are free, and a small cluster needs 200 MB" in error_line(result.stderr)


def test_start_accepts_existing_home_on_nearly_full_disk(
    run_cli: RunCli, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise nobody could delete a cluster to free space."""
    home = Home(tmp_path / "home")
    home.folder.mkdir()
    home.state.touch()
    patch_everywhere(monkeypatch, shutil, disk_usage=lambda _: Usage(10**9, 10**9, 3 * 2**20))
    started = []
    info = RegionInfo(1, 1, "127.0.0.1", 5432, "", "us-west-2", "embedded")
    patch_everywhere(
        monkeypatch, client, start_region=lambda *args, **_: started.append(args[0].folder) or info
    )
    run_cli("start", "--home", str(home.folder))
    assert started == [home.folder]


@pytest.mark.root
def test_start_on_really_full_disk_prints_one_line_error(run_cli: RunCli) -> None:
    with mount_small_disk(0.0625) as disk:
        fill_disk(disk)
        result = run_cli("start", "--home", str(disk))
        assert result.exit_code == 1
        assert f"The disk that holds {disk} is full" in error_line(result.stderr)


@pytest.mark.usefixtures("region")
def test_unwritable_workspace_suggests_workspace_option(run_cli: RunCli, tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    result = run_cli("open", "--no-browser", "--workspace", str(tmp_path / "file" / "work"))
    assert result.exit_code == 1
    assert re.search("folder of notebooks .* cannot be written.*--workspace", error_line(result.stderr))


def test_unknown_lesson_error_lists_lessons(run_cli: RunCli) -> None:
    for command in (["open", "42"], ["42"], ["reset", "42"]):
        result = run_cli(*command)
        assert result.exit_code == 1
        assert "There is no lesson '42'. The lessons are: 05_hands_on_psql, 07" in error_line(result.stderr)


@pytest.mark.usefixtures("region")
def test_taken_port_suggests_port_option(run_cli: RunCli) -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        result = run_cli("open", "--no-browser", "--port", str(port))
    assert result.exit_code == 1
    assert f"Port {port} is taken. Choose another with --port" in error_line(result.stderr)


@pytest.mark.parametrize(
    ("error", "message"),
    [
        (OSError(errno.ENOSPC, "No space left on device"), "The disk is full."),
        (OSError(errno.ENOSPC, "No space left on device", "/x/y"), "The disk that holds /x/y is full."),
        (PermissionError(errno.EACCES, "Permission denied", "/x"), "You don't have permission to access /x."),
        (OSError(errno.EROFS, "Read-only file system", "/x"), "You don't have permission to access /x."),
        (NotADirectoryError(errno.ENOTDIR, "Not a directory", "/x"), "/x is in the way"),
    ],
)
def test_explain_os_error_describes_known_errnos(error: OSError, message: str) -> None:
    assert (explain_os_error(error) or "").startswith(message)


def test_explain_os_error_returns_none_for_unknown_errno() -> None:
    assert explain_os_error(OSError(errno.EIO, "Input/output error", "/x")) is None


def test_watch_without_terminal_prints_one_line_error(run_cli: RunCli) -> None:
    result = run_cli("watch")
    assert result.exit_code == 1
    assert "`watch` needs a terminal" in error_line(result.stderr)
