"""Tests that the client's own TCP stack decides whether it notices a blackhole."""

import errno
import select
import socket
from contextlib import ExitStack, closing

import pytest

from aurora_lab.emulator.endpoints.forwarder import ForwarderThread
from aurora_lab.emulator.endpoints.packet_loss import can_drop_packets

pytestmark = pytest.mark.skipif(not can_drop_packets(), reason="this system can't drop packets")


def tcp_pair(stack: ExitStack) -> tuple[socket.socket, socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return stack.enter_context(socket.create_connection(listener.getsockname())), listener.accept()[0]


@pytest.mark.slow
def test_only_matching_tcp_setting_detects_dropped_packets() -> None:
    with ExitStack() as stack:
        forwarder = stack.enter_context(closing(ForwarderThread()))
        clients = {}
        for name in ("keepalives, sending", "timeout, idle", "timeout, sending", "keepalives, idle"):
            client, near = tcp_pair(stack)
            forwarder.add_connection(near, tcp_pair(stack)[1], "writer")
            clients[name] = client
        forwarder.blackhole("writer")
        forwarder.count_connections()
        for name, client in clients.items():
            if name.startswith("timeout"):
                client.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 500)
            else:
                client.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
                for option in (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT):
                    client.setsockopt(socket.IPPROTO_TCP, option, 1)
            if name.endswith("sending"):
                client.sendall(b"insert")
        for name in ("timeout, sending", "keepalives, idle"):
            assert select.select([clients[name]], [], [], 30)[0]
            assert clients.pop(name).getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == errno.ETIMEDOUT
        assert select.select(clients.values(), [], [], 1)[0] == []
        forwarder.end_blackhole("writer")
