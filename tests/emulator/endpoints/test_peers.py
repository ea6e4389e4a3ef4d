"""Identifying the user at the other end of a local connection."""

import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from types import SimpleNamespace

import psutil
import pytest

from aurora_lab.emulator.endpoints import peers
from support.other_user import machine_address
from support.waiting import eventually


@pytest.fixture(params=["sock_diag", "without sock_diag", "processes"])
def method(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    if request.param == "processes":
        monkeypatch.setattr(peers, "sys", SimpleNamespace(platform="darwin"))
    elif sys.platform != "linux":
        pytest.skip("only Linux tells who owns a socket")
    elif request.param == "without sock_diag":
        monkeypatch.setattr(peers, "NETLINK_SOCK_DIAG", -1)


@pytest.fixture
def listener() -> Iterator[socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server


@pytest.mark.usefixtures("method")
@pytest.mark.parametrize("host", ["127.0.0.1", "::ffff:127.0.0.1"], ids=["IPv4", "as in Java"])
def test_owner_is_admitted_only_while_the_socket_is_open(listener: socket.socket, host: str) -> None:
    try:
        client = socket.create_connection((host, listener.getsockname()[1]))
    except OSError:
        pytest.skip("this machine has no IPv6")
    with client, listener.accept()[0] as accepted:
        assert peers.unauthorized_peer_uid(accepted) is None
        client.close()
        eventually(lambda: peers.unauthorized_peer_uid(accepted) == peers.UNKNOWN_UID, "closed", 5)


@pytest.mark.usefixtures("method")
def test_self_test_passes() -> None:
    assert peers.can_identify_peers()


@pytest.mark.parametrize("answer", [os.geteuid(), peers.UNKNOWN_UID], ids=["anybody", "nobody"])
def test_self_test_fails_if_every_peer_looks_the_same(monkeypatch: pytest.MonkeyPatch, answer: int) -> None:
    monkeypatch.setattr(peers, "socket_owner_uid", lambda *_: answer)
    assert not peers.can_identify_peers()


@pytest.mark.root
@pytest.mark.usefixtures("method")
@pytest.mark.parametrize("is_bound", [False, True], ids=["from loopback", "from the machine's address"])
def test_other_user_is_refused(listener: socket.socket, is_bound: bool) -> None:
    source = machine_address() if is_bound else ""
    program = (
        "import encodings.idna, os, socket; os.setuid(4711); "
        f"client = socket.create_connection({listener.getsockname()}, 5, ({source!r}, 0)); "
        "client.settimeout(None); client.recv(1)"
    )
    with subprocess.Popen([sys.executable, "-IS", "-c", program]), listener.accept()[0] as accepted:
        # In a container, not even root may inspect another user's processes.
        assert peers.unauthorized_peer_uid(accepted) in (4711, peers.UNKNOWN_UID)


def test_search_begins_with_the_last_peer(listener: socket.socket, monkeypatch: pytest.MonkeyPatch) -> None:
    inspected = []
    process = psutil.Process
    monkeypatch.setattr(psutil, "pids", lambda: [os.getpid(), os.getppid()])
    monkeypatch.setattr(psutil, "Process", lambda pid: inspected.append(pid) or process(pid))
    monkeypatch.setattr(peers, "_search_order", {})
    with socket.create_connection(listener.getsockname()) as client:
        for _ in range(2):
            assert peers.uid_from_processes(client.getsockname(), client.getpeername()) == os.geteuid()
    assert inspected == [os.getppid(), os.getpid(), os.getpid()]


def test_unidentified_peer_is_not_called_another_user() -> None:
    text = " ".join(peers.access_denied_message(peers.UNKNOWN_UID))
    assert "given up" in text
    assert "another user" not in text
    assert "guests" not in text


@pytest.mark.parametrize(("family", "uid"), [(socket.AF_INET, peers.UNKNOWN_UID), (socket.AF_UNIX, None)])
def test_only_a_tcp_socket_without_a_peer_is_refused(family: int, uid: int | None) -> None:
    with socket.socket(family) as connection:
        assert peers.unauthorized_peer_uid(connection) == uid
