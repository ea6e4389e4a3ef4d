"""File operations on systems without GNU cp or setpriv, and with failures."""

import errno
import os
import shutil
import subprocess
from functools import partial
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime.base import ToolError
from aurora_lab.emulator.runtime.files import ServerFiles, ServerUser
from support.fakes.dataplane import fail_with, read_files, write_files
from support.fakes.processes import write_script
from support.fakes.script import in_turn, patch_everywhere, resolve_answer

FILES = ServerFiles(ServerUser(0, 0, drop_privileges=False))


def test_failed_write_keeps_the_old_file_and_leaves_no_other(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    FILES.write(tmp_path / "state", "old")
    patch_everywhere(monkeypatch, os, fsync=fail_with(OSError(errno.EIO, "I/O error")))
    with pytest.raises(OSError, match="I/O error"):
        FILES.write(tmp_path / "state", "new", flush=True)
    assert read_files(tmp_path) == {"state": "old"}


@pytest.mark.parametrize("message", ["cp: unrecognized option", "cp: invalid option"])
def test_tree_is_copied_without_gnu_cp(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, message: str) -> None:
    monkeypatch.setenv("PATH", str(write_script(tmp_path / "cp", f"echo {message} >&2; exit 1").parent))
    source = write_files(tmp_path / "source", {"base/table": "rows"})
    (source / "link").symlink_to("nowhere")
    FILES.copy_tree(source, tmp_path / "copy")
    FILES.flush(tmp_path / "copy")
    assert (read_files(tmp_path / "copy"), (tmp_path / "copy/link").readlink()) == (
        {"base/table": "rows"},
        Path("nowhere"),
    )
    with pytest.raises(ToolError, match="copy already exists"):
        FILES.copy_tree(source, tmp_path / "copy")


def test_removal_is_retried_but_not_forever(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    error = OSError("Directory not empty")
    with monkeypatch.context() as patch:
        patch_everywhere(patch, shutil, rmtree=partial(resolve_answer, in_turn(error, None, error)))
        FILES.remove_tree(tmp_path)
        with pytest.raises(OSError, match="not empty"):
            FILES.remove_tree(tmp_path)


@pytest.mark.parametrize(
    ("uid", "error"), [(4321, FileNotFoundError()), (4322, subprocess.TimeoutExpired("setpriv", 10))]
)
def test_subprocess_drops_privileges_if_setpriv_does_not_work(
    monkeypatch: pytest.MonkeyPatch, uid: int, error: Exception
) -> None:
    patch_everywhere(monkeypatch, subprocess, run=fail_with(error))
    user = ServerUser(uid, 8765, drop_privileges=True)
    assert (user.wrap_command(["psql"]), user.popen_options) == (
        ["psql"],
        {"user": uid, "group": 8765, "extra_groups": []},
    )
