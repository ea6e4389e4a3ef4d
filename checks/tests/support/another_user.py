"""Small programs that another user of this machine runs. Only root can start them."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

import aurora_lab
from support.running import ran

_BECOME = """
import encodings.idna, http.client, os, socket, ssl, sys
user = int(sys.argv.pop(1))
os.setgroups([])
os.setresgid(user, user, user)
os.setresuid(user, user, user)
exec(sys.argv.pop(1))
"""
"""Root's Python may lie where nobody else may enter. So root starts it, and it has read these modules before it becomes
somebody else."""


def printed_by(user: int, program: str, *arguments: str, given: str = "") -> str:
    """What a program prints as that user. It may import what stands above."""
    command = [sys.executable, "-I", "-S", "-c", _BECOME, str(user), program, *arguments]
    return ran(command, input=given, check=True, cwd="/", timeout=None).stdout


def skip_unless_let_in(python: Path | None = None) -> None:
    """Skip a test whose other user has to read this checkout and its packages, and `python` if he starts it himself."""
    ways = [Path(aurora_lab.__file__), Path(sys.prefix), *([python] if python else [])]
    if not all(parent.stat().st_mode & 0o001 for way in ways for parent in way.parents):
        pytest.skip("this checkout or its Python lies in a folder that other users may not enter")
