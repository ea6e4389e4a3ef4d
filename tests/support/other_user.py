"""Runs small programs as another user of this machine. Only root can do that."""

import socket
import sys
from pathlib import Path

import psutil
import pytest

import aurora_lab
from support.commands import run_command

_DROP_PRIVILEGES = """
import encodings.idna, http.client, os, socket, ssl, sys
user = int(sys.argv.pop(1))
os.setgroups([])
os.setresgid(user, user, user)
os.setresuid(user, user, user)
exec(sys.argv.pop(1))
"""
"""Root's Python may be in a folder that others can't enter, so modules are imported before switching users."""
READ_GREETING = """
client = socket.create_connection(("127.0.0.1", int(sys.argv[1])), 20, (sys.argv[2], 0))
print(client.recv(100))
"""
"""Connects to a loopback port from a source address, and prints what the server sends first."""


def run_as_user(uid: int, program: str, *arguments: str, stdin: str = "") -> str:
    """Run Python source as `uid` and return its stdout. It can import only what `_DROP_PRIVILEGES` has loaded."""
    command = [sys.executable, "-I", "-S", "-c", _DROP_PRIVILEGES, str(uid), program, *arguments]
    return run_command(command, input=stdin, check=True, cwd="/", timeout=None).stdout


def machine_address() -> str:
    """Return an IPv4 address of this machine outside loopback, or skip the test."""
    addresses = [
        item.address
        for items in psutil.net_if_addrs().values()
        for item in items
        if item.family == socket.AF_INET
    ]
    return next((item for item in addresses if not item.startswith("127.")), "") or pytest.skip(
        "there is only loopback"
    )


def skip_unless_world_accessible(python: Path | None = None) -> None:
    """Skip the test unless other users can reach this checkout, its packages and, if given, `python`."""
    paths = [Path(aurora_lab.__file__), Path(sys.prefix), *([python] if python else [])]
    if not all(parent.stat().st_mode & 0o001 for path in paths for parent in path.parents):
        pytest.skip("this checkout or its Python is in a folder that other users can't access")


def create_accessible_python(folder: Path) -> str:
    """Return a Python with our packages that isn't reached through a link in root's home, as pyenv's is."""
    real = Path(sys.executable).resolve()
    (folder / "bin").mkdir(parents=True)
    (folder / "bin" / "python").symlink_to(real)
    (folder / "lib").symlink_to(Path(sys.prefix, "lib"))
    (folder / "pyvenv.cfg").write_text(f"home = {real.parent}\n")
    return str(folder / "bin" / "python")
