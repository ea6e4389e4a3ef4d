"""Executes a command with a private hosts file: `python private_hosts.py FILE COMMAND…`.

The file is bind-mounted over /etc/hosts in a new mount namespace, which ends with the program. Users other than root
also need a user namespace for that. The program keeps its user ID and gains no privileges.
"""

import ctypes
import os
import sys

CLONE_NEWNS = 0x20000
CLONE_NEWUSER = 0x10000000
MS_BIND = 4096
MS_REC = 16384
MS_PRIVATE = 1 << 18


def main() -> None:
    file, *command = sys.argv[1:]
    uid = os.geteuid()
    gid = os.getegid()
    if uid != 0:
        _call_libc("unshare", CLONE_NEWUSER | CLONE_NEWNS)
        for name, text in (
            ("setgroups", "deny"),
            ("uid_map", f"{uid} {uid} 1"),
            ("gid_map", f"{gid} {gid} 1"),
        ):
            with open(f"/proc/self/{name}", "w", encoding="ascii") as stream:  # noqa: PTH123 - importing pathlib would double the startup time
                stream.write(text)
    else:
        _call_libc("unshare", CLONE_NEWNS)
    _call_libc("mount", b"none", b"/", None, MS_REC | MS_PRIVATE, None)
    _call_libc("mount", file.encode(), os.path.realpath("/etc/hosts").encode(), None, MS_BIND, None)
    os.execvp(command[0], command)


def _call_libc(name: str, *arguments: object) -> None:
    """Call a function of the C library. Raise OSError if it fails."""
    libc = ctypes.CDLL(None, use_errno=True)
    c_arguments = [
        ctypes.c_ulong(argument) if isinstance(argument, int) else argument for argument in arguments
    ]
    if getattr(libc, name)(*c_arguments) != 0:
        errno = ctypes.get_errno()
        raise OSError(errno, f"{name}: {os.strerror(errno)}")


if __name__ == "__main__":
    main()
