"""Idle processes and small scripts that take the place of servers and tools."""

import os
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime.files import ServerUser


@contextmanager
def idle_process(
    program: str,
    *arguments: str,
    setup: str = ":",
    cwd: Path | None = None,
    env: Mapping[str, str] | None = None,
) -> Iterator[subprocess.Popen[bytes]]:
    """Run a shell that is listed as `program` with `arguments`, and that exits when its input is closed."""
    with subprocess.Popen(
        [program, "-c", f"{setup}; echo; read", *arguments],
        executable="/bin/bash",
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        cwd=cwd,
        env=env,
        start_new_session=True,
    ) as process:
        try:
            process.stdout.readline()
            yield process
        finally:
            process.kill()


def write_script(file: Path, script: str) -> Path:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(f"#!/bin/sh\n{script}\n")
    file.chmod(0o755)
    return file


def run_servers_as_current_user(patch: pytest.MonkeyPatch) -> None:
    """Keep root from dropping to `nobody`, who can't enter pytest's temporary folders."""
    patch.setattr(
        ServerUser, "current", lambda: ServerUser(os.geteuid(), os.getegid(), drop_privileges=False)
    )
