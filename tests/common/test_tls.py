"""A broken TLS connection leaves the thread's other connections alone."""

import select
import socket
import ssl
from contextlib import ExitStack, closing, suppress
from queue import SimpleQueue
from threading import Event

import pytest

from aurora_lab.emulator.controlplane.pgwire.listener import PostgresListener
from aurora_lab.emulator.controlplane.pgwire.login import connect_to_server
from support.waiting import eventually

EMPTY_STARTUP_PACKET = b"\0\0\0\x09\0\3\0\0\0"
TIMEOUT_SECONDS = 30


class HandOverListener(PostgresListener):
    """Lets another thread serve its clients, as a proxy's listener does."""

    def __init__(self, authority):
        self.clients = SimpleQueue()
        self.done = Event()
        super().__init__("test", authority.certificate, authority.key)

    def serve_client(self, channel, _host, _options):
        channel.connection.sendall(b"x")
        self.clients.put(channel.connection)
        self.done.wait()

    def cancel_statement(self, cancel_key):
        raise AssertionError(cancel_key)


@pytest.fixture(params=["client", "server"])
def connect(request, authority):
    """Connects, and returns the socket of the side under test, and its peer's."""
    with closing(HandOverListener(authority)) as listener, ExitStack() as stack:
        stack.callback(listener.done.set)

        def connect_pair():
            client = stack.enter_context(connect_to_server(listener.address).connection)
            client.sendall(EMPTY_STARTUP_PACKET)
            assert client.recv(1) == b"x"
            server = listener.clients.get(timeout=TIMEOUT_SECONDS)
            return (client, server) if request.param == "client" else (server, client)

        yield connect_pair


def has_error(connection):
    poll = select.poll()
    poll.register(connection, select.POLLIN)
    return any(events & (select.POLLERR | select.POLLHUP) for _, events in poll.poll(0))


@pytest.mark.parametrize(
    ("method", "argument"), [("recv", 1), ("recv_into", bytearray(1)), ("sendall", b"x")]
)
def test_broken_connection_does_not_break_an_idle_one(connect, method, argument):
    idle, _ = connect()
    idle.setblocking(False)
    broken, peer = connect()
    peer.shutdown(socket.SHUT_RDWR)
    peer.close()
    broken.sendall(b"x")
    eventually(lambda: has_error(broken), "the peer has reset the connection")

    with suppress(OSError):  # Some versions of OpenSSL report the end of the data instead.
        getattr(broken, method)(argument)

    with pytest.raises(ssl.SSLWantReadError):
        idle.recv(1)
