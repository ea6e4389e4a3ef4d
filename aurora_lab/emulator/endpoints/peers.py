"""Finds the user at the other end of a connection: Linux knows it for connections within this machine.

Clients of the region use dummy keys, and passwords from the lessons. So the region excludes other users of
the machine by their user ids, not by their credentials.
"""

from __future__ import annotations

import ipaddress
import os
import pwd
import socket
import struct
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

GONE = -1
"""Stands for the user if the other end was closed before it could be identified."""

SOCK_DIAG, BY_FAMILY, REQUEST = 4, 20, 1
"""Netlink's numbers: the protocol, the type of request and answer, and a request's flag."""
_HEADER, _ASKED = struct.Struct("=LHHLL"), struct.Struct("=BBBBL")
_PORTS, _REST = struct.Struct("!HH"), struct.Struct("=LLL")
_FOUND = struct.Struct("=LLLLL")
"""The fields after the address: expiry, bytes to read and to send, user, and inode."""
_ADDRESS_BYTES = 48

admits: Callable[[int], bool] = lambda _user: False  # noqa: E731
"""Whether this process serves a user other than its own and root. Set when the region starts."""


def stranger(connection: socket.socket) -> int | None:
    """The user at the other end of an accepted connection, if the region doesn't serve them.

    None if it does, or if the user can't be identified, as on macOS.
    """
    if connection.family != socket.AF_INET:
        return None
    try:
        local, peer = connection.getsockname(), connection.getpeername()
    except OSError:
        return GONE
    user = user_of(peer, local)
    return None if user is None or _is_served(user) else user


def name_of(user: int) -> str:
    """The name of a user of this machine, or the number if there is none."""
    with suppress(KeyError, OverflowError):
        return pwd.getpwuid(user).pw_name
    return str(user)


def why_refused(user: int) -> tuple[str, str]:
    """The message for a refused user: the reason, and what to do."""
    owner = name_of(os.geteuid())
    return (
        f"this local Aurora region belongs to another user of this machine, {owner}",
        f"Start one of your own with `aurora-lab start`. {owner} can let you in with the line `user {name_of(user)}` "
        "in the file `guests` in the region's folder.",
    )


def _is_served(user: int) -> bool:
    if user in (0, os.geteuid()):
        return True
    # The user who has started the region with sudo may also use it without.
    by_sudo = os.geteuid() == 0 and os.environ.get("SUDO_UID") == str(user)
    return user != GONE and (by_sudo or admits(user))


def user_of(end: tuple[str, int], other: tuple[str, int]) -> int | None:
    """The user of the socket at `end` of a TCP connection over IPv4's loopback; None if unknown."""
    if sys.platform != "linux" or not _is_loopback(end[0]):
        return None
    found = None
    with suppress(OSError):
        found = _ask_kernel(end, other)
    # Not every kernel supports the request. The table in /proc takes longer with each connection.
    return _read_table(end, other) if found is None else found


def _is_loopback(host: str) -> bool:
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return False
    return address.version == 4 and address.is_loopback


def _ask_kernel(end: tuple[str, int], other: tuple[str, int]) -> int | None:
    """The kernel's answer; None if it knows no such socket, or no such requests. Raises OSError."""
    question = (
        _ASKED.pack(socket.AF_INET, socket.IPPROTO_TCP, 0, 0, 0xFFFFFFFF)
        + _PORTS.pack(end[1], other[1])
        + socket.inet_aton(end[0]).ljust(16, b"\0")
        + socket.inet_aton(other[0]).ljust(16, b"\0")
        + _REST.pack(0, 0xFFFFFFFF, 0xFFFFFFFF)  # any interface, no cookie
    )
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, SOCK_DIAG) as kernel:
        kernel.sendto(_HEADER.pack(_HEADER.size + len(question), BY_FAMILY, REQUEST, 1, 0) + question, (0, 0))
        answer = kernel.recv(4096, socket.MSG_DONTWAIT)
    if _HEADER.unpack_from(answer)[1] != BY_FAMILY:
        return None
    *_, user, inode = _FOUND.unpack_from(answer, _HEADER.size + 4 + _ADDRESS_BYTES)
    # A socket that its program has closed has no inode any more, and appears to be root's.
    return int(user) if inode else GONE


def _read_table(end: tuple[str, int], other: tuple[str, int]) -> int | None:
    """The user in the tables in /proc. The second one has IPv6 sockets that are used for IPv4."""
    wanted = (_as_in_table(end), _as_in_table(other))
    seen = False
    for name in ("tcp", "tcp6"):
        with suppress(OSError), Path("/proc/net", name).open(encoding="ascii") as table:
            seen = True
            for line in table:
                words = line.split()
                if len(words) > 9 and (words[1][-13:], words[2][-13:]) == wanted:
                    return int(words[7]) if words[9] != "0" else GONE
    return GONE if seen else None


def _as_in_table(address: tuple[str, int]) -> str:
    (number,) = struct.unpack("=L", socket.inet_aton(address[0]))
    return f"{number:08X}:{address[1]:04X}"
