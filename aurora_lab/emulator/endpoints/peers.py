"""Identifies the Unix user at the other end of a local TCP connection.

Clients of the region use dummy keys, and passwords from the lessons. So the region keeps out other users of the
machine by their user ids, not by their credentials. Linux reports the owner of any socket. Elsewhere, the peer is
searched among the processes that this user may inspect. A peer that neither method identifies is refused.
"""

import os
import pwd
import socket
import struct
import sys
import time
from collections.abc import Callable
from contextlib import suppress

import psutil

from aurora_lab.emulator.endpoints.addresses import LOOPBACK, SocketAddress

UNKNOWN_UID = -1
"""The user id of a peer that can't be identified: it has closed its socket, or its process is hidden from this user."""

# See sock_diag(7).
NETLINK_SOCK_DIAG = 4
SOCK_DIAG_BY_FAMILY = 20
NLM_F_REQUEST = 1

_NLMSGHDR = struct.Struct("=LHHLL")
_INET_DIAG_REQ_HEAD = struct.Struct("=BBBBL")
_SOCKID_PORTS = struct.Struct("!HH")
_SOCKID_TAIL = struct.Struct("=LLL")
_INET_DIAG_MSG_TAIL = struct.Struct("=LLLLL")
"""The fields after the socket id: expiry, receive queue, send queue, user id and inode."""
_SOCKID_BYTES = 48

is_guest: Callable[[int], bool] = lambda _user: False  # noqa: E731
"""Return whether a user id other than the owner's and root's is allowed. Set when the region starts."""
server_uid: int | None = None
"""The user that the region's servers run as. They connect to endpoints for subscriptions and foreign tables."""
_search_order: dict[int, float] = {}
"""For each process of the last search, the time when it was first listed or last was a peer."""


def unauthorized_peer_uid(connection: socket.socket, *, allow_servers: bool = True) -> int | None:
    """Return the user id of an accepted connection's peer, if that user may not use the region.

    Return None if the user is allowed, or has connected to a port that was published for other machines.
    """
    if connection.family != socket.AF_INET:
        return None
    try:
        local = connection.getsockname()
        peer = connection.getpeername()
    except OSError:
        return UNKNOWN_UID
    # The peer's address doesn't matter, because a local client may bind to any address of the machine.
    if not local[0].startswith("127."):
        return None
    uid = socket_owner_uid(peer, local)
    return None if (allow_servers and uid == server_uid) or _is_allowed(uid) else uid


def can_identify_peers() -> bool:
    """Return whether this process recognizes its own connection, and doesn't recognize a closed one. Raise OSError."""
    with socket.create_server((LOOPBACK, 0)) as listener:
        with socket.create_connection(listener.getsockname()) as client:
            ends = client.getsockname(), client.getpeername()
            uid = socket_owner_uid(*ends)
        return uid == os.geteuid() and socket_owner_uid(*ends) == UNKNOWN_UID


def user_name(uid: int) -> str:
    """Return the login name for a user id, or the id as a string if it has no name."""
    with suppress(KeyError, OverflowError):
        return pwd.getpwuid(uid).pw_name
    return str(uid)


def access_denied_message(uid: int) -> tuple[str, str]:
    """Return the error message and the hint for a user who may not use the region."""
    owner = user_name(os.geteuid())
    if uid == UNKNOWN_UID:
        return (
            f"this local Aurora region answers only {owner}, and found no program of that user on this connection",
            "The client may have given up already. Other users can start their own region with `aurora-lab start`.",
        )
    return (
        f"this local Aurora region belongs to another user of this machine, {owner}",
        (
            f"Start your own region with `aurora-lab start`, or ask {owner} to add the line `user {user_name(uid)}` "
            "to the file `guests` in this region's folder."
        ),
    )


def _is_allowed(uid: int) -> bool:
    if uid in (0, os.geteuid()):
        return True
    # A user who started the region with sudo may also use it without sudo.
    is_sudo_user = os.geteuid() == 0 and os.environ.get("SUDO_UID") == str(uid)
    return is_sudo_user or is_guest(uid)


def socket_owner_uid(local: SocketAddress, remote: SocketAddress) -> int:
    """Return the user id that owns the `local` end of an IPv4 TCP connection within this machine, or UNKNOWN_UID."""
    if sys.platform == "linux":
        with suppress(OSError):
            if found := query_socket(local, remote):
                # A closed socket has no inode, and is reported as belonging to root.
                return found[0] if found[1] else UNKNOWN_UID
            # Not every kernel supports sock_diag. This one does if it knows the other end.
            if query_socket(remote, local):
                return UNKNOWN_UID
    return uid_from_processes(local, remote)


def uid_from_processes(local: SocketAddress, remote: SocketAddress) -> int:
    """Return the user id of the process that holds the `local` end of a connection, or UNKNOWN_UID.

    Listing every process's sockets is slow, so new processes and recent peers come first.
    """
    global _search_order  # noqa: PLW0603 - replaced as a whole, because several threads search
    now = time.monotonic()
    _search_order = order = {pid: _search_order.get(pid, now) for pid in reversed(psutil.pids())}
    for pid in sorted(order, key=order.__getitem__, reverse=True):
        with suppress(psutil.Error, OSError):
            process = psutil.Process(pid)
            for connection in process.net_connections("tcp"):
                # Java uses IPv6 sockets for IPv4.
                ends = [
                    (end.ip.removeprefix("::ffff:"), end.port)
                    for end in (connection.laddr, connection.raddr)
                    if end
                ]
                if ends == [local, remote]:
                    order[pid] = time.monotonic()
                    return process.uids().effective
    return UNKNOWN_UID


def query_socket(local: SocketAddress, remote: SocketAddress) -> tuple[int, int] | None:
    """Return the user id and inode of a TCP socket, or of the listener that would accept it. Raise OSError.

    Return None if the kernel has no such socket, or doesn't support sock_diag.
    """
    request = (
        _INET_DIAG_REQ_HEAD.pack(socket.AF_INET, socket.IPPROTO_TCP, 0, 0, 0xFFFFFFFF)
        + _SOCKID_PORTS.pack(local[1], remote[1])
        + socket.inet_aton(local[0]).ljust(16, b"\0")
        + socket.inet_aton(remote[0]).ljust(16, b"\0")
        + _SOCKID_TAIL.pack(0, 0xFFFFFFFF, 0xFFFFFFFF)  # any interface, no cookie
    )
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as netlink:
        netlink.sendto(
            _NLMSGHDR.pack(_NLMSGHDR.size + len(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, 1, 0) + request,
            (0, 0),
        )
        response = netlink.recv(4096, socket.MSG_DONTWAIT)
    if _NLMSGHDR.unpack_from(response)[1] != SOCK_DIAG_BY_FAMILY:
        return None
    *_, uid, inode = _INET_DIAG_MSG_TAIL.unpack_from(response, _NLMSGHDR.size + 4 + _SOCKID_BYTES)
    return uid, inode
