"""Becomes another program, which sees a hosts file of its own: `python own_hosts.py FILE COMMAND…`.

The file is mounted over /etc/hosts in a mount namespace of the program's own, which ends with it. For users other
than root, a user namespace allows that; the program keeps its user and has no rights that it had not before.
"""

from __future__ import annotations

import ctypes
import os
import sys

NEW_MOUNTS, NEW_USERS = 0x20000, 0x10000000
BIND, RECURSIVE, PRIVATE = 4096, 16384, 1 << 18


def main() -> None:
    file, *command = sys.argv[1:]
    user, group = os.geteuid(), os.getegid()
    if user != 0:
        _call("unshare", NEW_USERS | NEW_MOUNTS)
        for name, text in (
            ("setgroups", "deny"),
            ("uid_map", f"{user} {user} 1"),
            ("gid_map", f"{group} {group} 1"),
        ):
            with open(f"/proc/self/{name}", "w", encoding="ascii") as opened:  # noqa: PTH123 - starts in half the time
                opened.write(text)
    else:
        _call("unshare", NEW_MOUNTS)
    _call("mount", b"none", b"/", None, RECURSIVE | PRIVATE, None)
    _call("mount", file.encode(), os.path.realpath("/etc/hosts").encode(), None, BIND, None)
    os.execvp(command[0], command)


def _call(name: str, *arguments: object) -> None:
    """A call of the C library. Raises OSError."""
    library = ctypes.CDLL(None, use_errno=True)
    known = [ctypes.c_ulong(item) if isinstance(item, int) else item for item in arguments]
    if getattr(library, name)(*known) != 0:
        number = ctypes.get_errno()
        raise OSError(number, f"{name}: {os.strerror(number)}")


if __name__ == "__main__":
    main()
