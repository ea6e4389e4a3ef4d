"""Tests the system calls that give a program its own hosts file, with a fake of the C library."""

import ctypes
import errno
import os
from types import SimpleNamespace

import pytest

from aurora_lab.testing import private_hosts

# As in Linux's sched.h and mount.h.
NEW_MOUNTS = 0x00020000
NEW_USERS = 0x10000000
MOUNTS = [
    ("mount", b"none", b"/", None, 0x44000, None),
    ("mount", b"mine", b"real:/etc/hosts", None, 0x1000, None),
]


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Run the script as a user, and return its calls. What it writes to /proc goes to `tmp_path`."""

    def run(uid, result=0):
        calls = []

        def function(name):
            def call(*arguments):
                calls.append((name, *(getattr(argument, "value", argument) for argument in arguments)))
                return result

            return call

        def open_file(path, *arguments, **options):
            return (tmp_path / path.removeprefix("/proc/self/").lstrip("/")).open(*arguments, **options)

        libc = SimpleNamespace(unshare=function("unshare"), mount=function("mount"))
        fakes = {
            "open": open_file,
            "sys": SimpleNamespace(argv=["script", "mine", "psql", "-l"]),
            "ctypes": SimpleNamespace(
                CDLL=lambda _name, use_errno: use_errno and libc,
                c_ulong=ctypes.c_ulong,
                get_errno=lambda: errno.EPERM,
            ),
            "os": SimpleNamespace(
                geteuid=lambda: uid,
                getegid=lambda: 20,
                execvp=function("exec"),
                strerror=os.strerror,
                path=SimpleNamespace(realpath="real:{}".format),
            ),
        }
        for name, fake in fakes.items():
            monkeypatch.setattr(private_hosts, name, fake, raising=False)
        private_hosts.main()
        return calls

    return run


@pytest.mark.parametrize(
    ("uid", "flags", "files"),
    [
        (0, NEW_MOUNTS, {}),
        (1000, NEW_MOUNTS | NEW_USERS, {"setgroups": "deny", "uid_map": "1000 1000 1", "gid_map": "20 20 1"}),
    ],
)
def test_mounts_are_made_private_first_and_a_user_keeps_their_ids(run, tmp_path, uid, flags, files):
    assert run(uid) == [("unshare", flags), *MOUNTS, ("exec", "psql", ["psql", "-l"])]
    assert {file.name: file.read_text() for file in tmp_path.iterdir()} == files


def test_refused_namespace_stops_the_script_before_it_mounts(run):
    with pytest.raises(PermissionError, match="unshare: Operation not permitted"):
        run(0, result=-1)
