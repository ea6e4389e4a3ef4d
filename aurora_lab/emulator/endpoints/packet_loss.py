"""Makes a socket drop the packets that reach it, like a host that has vanished or is behind a firewall.

A socket that merely isn't read still acknowledges data and answers keepalives, so a client's TCP timeouts never expire.
With IP_MINTTL at 255, Linux discards every packet with a lower TTL, and systems send with 64 or 128. Unlike a firewall
rule or a socket filter, this needs no privileges. macOS has no such option.

The forwarder's process imports this module, so it may use only the standard library.
"""

import socket
import struct
import sys
from contextlib import suppress
from functools import cache

from aurora_lab.common.ports import any_reachable_port

IP_MINTTL = 21
"""Linux's number for the option. Python's `socket` doesn't have it."""
MAX_TTL = 255
LINGER_RESET = struct.pack("ii", 1, 0)
"""The SO_LINGER value that makes `close` reset the connection."""
SELF_TEST_SECONDS = 0.2


def drop_incoming_packets(sock: socket.socket) -> None:
    """Drop all packets for a connection or a listener from now on, if this system can."""
    if sys.platform == "linux":
        with suppress(OSError):
            sock.setsockopt(socket.IPPROTO_IP, IP_MINTTL, MAX_TTL)


def reset_connection(sock: socket.socket) -> None:
    with sock, suppress(OSError):
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, LINGER_RESET)


@cache
def can_drop_packets() -> bool:
    """Return whether `drop_incoming_packets` has an effect. Some sandboxes accept the option and ignore it."""
    with socket.create_server(("127.0.0.1", any_reachable_port())) as listener:
        drop_incoming_packets(listener)
        try:
            socket.create_connection(listener.getsockname(), SELF_TEST_SECONDS).close()
        except TimeoutError:
            return True
    return False
