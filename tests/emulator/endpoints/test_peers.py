"""Identifying the user at the other end of a local connection."""

from __future__ import annotations

import os
import socket
import sys

import pytest

from aurora_lab.emulator.endpoints import peers
from support.waiting import eventually


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells who owns a socket")
@pytest.mark.parametrize("has_sock_diag", [True, False])
def test_owner_is_known_while_the_peers_socket_is_open(
    monkeypatch: pytest.MonkeyPatch, has_sock_diag: bool
) -> None:
    if not has_sock_diag:
        monkeypatch.setattr(peers, "NETLINK_SOCK_DIAG", -1)
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.create_connection(listener.getsockname()) as client,
    ):
        accepted, peer = listener.accept()
        with accepted:
            # A read of /proc/net/tcp can miss a line while other sockets close.
            eventually(
                lambda: peers.socket_owner_uid(peer, accepted.getsockname()) == os.geteuid(), "owner", 5
            )
            client.close()
            eventually(lambda: peers.unauthorized_peer_uid(accepted) == peers.CLOSED_PEER_UID, "closed", 5)


@pytest.mark.parametrize("host", ["192.0.2.1", "::1", "a name"])
def test_owner_is_unknown_unless_the_address_is_ipv4_loopback(host: str) -> None:
    assert peers.socket_owner_uid((host, 1), ("127.0.0.1", 2)) is None


@pytest.mark.parametrize(("family", "uid"), [(socket.AF_INET, peers.CLOSED_PEER_UID), (socket.AF_UNIX, None)])
def test_only_a_tcp_socket_without_a_peer_is_refused(family: int, uid: int | None) -> None:
    with socket.socket(family) as connection:
        assert peers.unauthorized_peer_uid(connection) == uid
