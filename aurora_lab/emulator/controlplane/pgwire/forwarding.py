"""Forwards bytes between a client and a server without parsing them.

One thread serves both directions, because OpenSSL doesn't allow two threads to use the same connection.
"""

import select
import socket
import ssl
from dataclasses import dataclass, field

from aurora_lab.emulator.controlplane.pgwire.messages import RECV_BYTES, Channel

MAX_BUFFERED_BYTES = 16 * RECV_BYTES
"""The buffer limit for a slow reader. Until it catches up, nothing is read from the other side."""
FINAL_SEND_TIMEOUT_SECONDS = 5.0


@dataclass(eq=False)
class _Peer:
    connection: socket.socket
    unsent: bytearray = field(default_factory=bytearray)
    """Data from the other side that is yet to be sent to this one."""
    closed: bool = False

    def poll_events(self, other: _Peer) -> int:
        read_events = 0 if len(other.unsent) >= MAX_BUFFERED_BYTES else select.POLLIN
        return read_events | (select.POLLOUT if self.unsent else 0)

    def receive_into(self, other: _Peer) -> bool:
        """Receive data into the other side's buffer. Return False if there was none. Raise OSError."""
        if len(other.unsent) >= MAX_BUFFERED_BYTES:
            return False
        try:
            chunk = self.connection.recv(RECV_BYTES)
        except BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError:
            return False
        self.closed = not chunk
        other.unsent += chunk
        return True

    def send_buffered(self) -> bool:
        """Send buffered data. Return False if nothing could be sent. Raise OSError."""
        if not self.unsent:
            return False
        try:
            sent = self.connection.send(self.unsent)
        except BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError:
            return False
        del self.unsent[:sent]
        return sent > 0


def forward_until_closed(client: Channel, server: Channel) -> None:
    """Forward data in both directions until one side closes. Raise OSError if a connection breaks."""
    sides = _Peer(client.connection), _Peer(server.connection)
    client_side, server_side = sides
    server_side.unsent += client.take_buffered()
    client_side.unsent += server.take_buffered()
    poll = select.poll()
    for side in sides:
        side.connection.setblocking(False)
        poll.register(side.connection, select.POLLIN)
    while not (client_side.closed or server_side.closed):
        # Try to receive and send on both sockets before polling, because `poll` doesn't report data that OpenSSL has
        # already buffered.
        if any(
            [
                client_side.receive_into(server_side),
                server_side.receive_into(client_side),
                client_side.send_buffered(),
                server_side.send_buffered(),
            ]
        ):
            continue
        poll.modify(client_side.connection, client_side.poll_events(server_side))
        poll.modify(server_side.connection, server_side.poll_events(client_side))
        poll.poll()
    for side in sides:
        if side.unsent and not side.closed:
            # This may be the last message, such as why a server has ended the session.
            side.connection.settimeout(FINAL_SEND_TIMEOUT_SECONDS)
            side.connection.sendall(side.unsent)
