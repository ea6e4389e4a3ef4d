"""Finds the TCP connections whose requests haven't reached a server, in Linux's /proc/net/tcp.

Other systems have no such table, so the result is empty there.

A request that waits for a vanished writer counts as a mistake only if it is still pending in one of the program's open
connections, and the program prints an error when the drill breaks that connection. With only one of the two, the drill
reports a question: some drivers are slow to close a connection after a timeout, and pools report errors of idle
connections, too.
"""

import socket
from collections.abc import Collection
from pathlib import Path

from aurora_lab.emulator.endpoints.addresses import SocketAddress

TCP_ESTABLISHED = "01"
IPV4_ADDRESS_CHARACTERS = len("0100007F:1538")


def clients_with_pending_requests(clients: Collection[SocketAddress]) -> set[SocketAddress]:
    """Return the clients, as (address, port), that have sent data that their server hasn't acknowledged or read."""
    senders: set[str] = set()
    for table in ("tcp", "tcp6"):  # Java connects to IPv4 addresses through IPv6 sockets
        try:
            lines = Path("/proc/net", table).read_text(encoding="ascii").splitlines()[1:]
        except OSError:
            continue
        for line in lines:
            _, local, remote, state, queues, *_ = line.split()
            # The send queue has data from this end, and the receive queue has data from the other.
            for sender, size in zip((local, remote), queues.split(":"), strict=True):
                if state == TCP_ESTABLISHED and int(size, 16):
                    senders.add(sender[-IPV4_ADDRESS_CHARACTERS:])
    return {client for client in clients if _format_proc_address(*client) in senders}


def _format_proc_address(address: str, port: int) -> str:
    return f"{int.from_bytes(socket.inet_aton(address), 'little'):08X}:{port:04X}"
