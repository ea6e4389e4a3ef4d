"""Tests forwarding between two sockets, in a thread with each poller and in a separate process."""

import contextlib
import itertools
import random
import resource
import select
import socket
import struct
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import psutil
import pytest

from aurora_lab.emulator.endpoints.forwarder import BUFFER_BYTES, ForwarderThread
from aurora_lab.emulator.endpoints.forwarder_process import ForwarderProcess
from aurora_lab.emulator.endpoints.poller import EpollPoller, SelectorPoller
from aurora_lab.emulator.endpoints.router import increase_open_files_limit
from aurora_lab.emulator.runtime import relay
from support.fakes.script import patch_everywhere
from support.waiting import eventually

pytestmark = pytest.mark.extended

SOCKET_BUFFER_BYTES = 64 * 1024
"""Small, so that a test can fill a socket's buffers quickly."""


AnyForwarder = ForwarderThread | ForwarderProcess
FORWARDERS: dict[str, Callable[[], AnyForwarder]] = {
    "epoll": lambda: ForwarderThread(EpollPoller),
    "selectors": lambda: ForwarderThread(SelectorPoller),
    "process": ForwarderProcess,
}


@dataclass
class ForwardedPair:
    """A client socket, a server socket, and the forwarder between them."""

    client: socket.socket
    server: socket.socket
    forwarder: AnyForwarder


def make_forwarder(name: str) -> AnyForwarder:
    """Create a forwarder of this kind, or skip the test if the system doesn't support it."""
    if name != "selectors" and not hasattr(select, "epoll"):
        pytest.skip("this system has no epoll, which this forwarder needs")
    return FORWARDERS[name]()


@pytest.fixture(params=FORWARDERS)
def forwarder(request: pytest.FixtureRequest) -> Iterator[AnyForwarder]:
    instance = make_forwarder(request.param)
    yield instance
    instance.close()


def tcp_pair() -> tuple[socket.socket, socket.socket]:
    """Return both ends of a loopback TCP connection. Unlike a socketpair, it has TCP's half-close and reset."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        near = socket.create_connection(listener.getsockname())
        far, _ = listener.accept()
    for sock in (near, far):
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, SOCKET_BUFFER_BYTES)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, SOCKET_BUFFER_BYTES)
        sock.settimeout(10)
    return near, far


@contextlib.contextmanager
def forwarded_pair(forwarder: AnyForwarder, label: str = "one") -> Iterator[ForwardedPair]:
    client, near = tcp_pair()
    server, far = tcp_pair()
    for sock in (near, far):
        sock.setblocking(False)
    forwarder.add_connection(near, far, label)
    with client, server:
        yield ForwardedPair(client, server, forwarder)


@pytest.fixture
def pair(forwarder: AnyForwarder) -> Iterator[ForwardedPair]:
    with forwarded_pair(forwarder) as sockets:
        yield sockets


def read_all(sock: socket.socket) -> bytes:
    chunks = []
    while chunk := sock.recv(65536):
        chunks.append(chunk)
    return b"".join(chunks)


def fill_buffers(sock: socket.socket) -> int:
    """Send until the socket stays blocked, and return the number of bytes sent."""
    sock.setblocking(False)
    sent, idle_since = 0, time.monotonic()
    while time.monotonic() - idle_since < 0.2:
        try:
            sent += sock.send(bytes(16384))
            idle_since = time.monotonic()
        except BlockingIOError:
            time.sleep(0.005)
    sock.settimeout(10)
    return sent


def wait_for_no_connections(forwarder: AnyForwarder) -> None:
    eventually(lambda: forwarder.count_connections() == {}, "the connection is closed")


def test_bytes_are_forwarded_in_both_directions(pair: ForwardedPair) -> None:
    for number in range(50):
        pair.client.sendall(b"question %d" % number)
        assert pair.server.recv(100) == b"question %d" % number
        pair.server.sendall(b"answer %d" % number)
        assert pair.client.recv(100) == b"answer %d" % number
    assert pair.forwarder.count_connections() == {"one": 1}


def test_simultaneous_large_streams_arrive_intact(pair: ForwardedPair) -> None:
    data = random.Random(5).randbytes(3_000_000)
    received: dict[str, bytes] = {}

    def send(sock: socket.socket) -> None:
        sock.sendall(data)
        sock.shutdown(socket.SHUT_WR)

    def receive(name: str, sock: socket.socket) -> None:
        received[name] = read_all(sock)

    threads = [
        threading.Thread(target=send, args=(pair.client,)),
        threading.Thread(target=send, args=(pair.server,)),
        threading.Thread(target=receive, args=("client", pair.client)),
        threading.Thread(target=receive, args=("server", pair.server)),
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert received == {"client": data, "server": data}
    wait_for_no_connections(pair.forwarder)


def test_slow_client_applies_backpressure_only_to_its_server(pair: ForwardedPair) -> None:
    sent = fill_buffers(pair.server)
    # One forwarder buffer, plus the kernel's buffers of four sockets: each a little over twice the requested size.
    assert sent < BUFFER_BYTES + 4 * 3 * SOCKET_BUFFER_BYTES
    # The other direction isn't blocked.
    pair.client.sendall(b"still here")
    assert pair.server.recv(100) == b"still here"
    # Neither are other connections.
    with forwarded_pair(pair.forwarder) as other:
        other.client.sendall(b"x")
        assert other.server.recv(1) == b"x"
    pair.server.shutdown(socket.SHUT_WR)
    assert len(read_all(pair.client)) == sent


def cpu_seconds(forwarder: AnyForwarder) -> float:
    """Return the CPU time of the forwarder's thread or process alone."""
    if isinstance(forwarder, ForwarderProcess):
        return sum(psutil.Process(forwarder.pid).cpu_times()[:2])
    assert forwarder._thread.ident is not None
    return time.clock_gettime(time.pthread_getcpuclockid(forwarder._thread.ident))


def test_forwarder_with_full_buffers_does_not_busy_loop(pair: ForwardedPair) -> None:
    fill_buffers(pair.server)
    fill_buffers(pair.client)
    before = cpu_seconds(pair.forwarder)
    time.sleep(0.3)
    assert cpu_seconds(pair.forwarder) - before < 0.1


def test_half_closed_connection_still_forwards_response(pair: ForwardedPair) -> None:
    pair.client.sendall(b"last question")
    pair.client.shutdown(socket.SHUT_WR)
    assert read_all(pair.server) == b"last question"
    before = cpu_seconds(pair.forwarder)
    time.sleep(0.2)
    assert cpu_seconds(pair.forwarder) - before < 0.1, "a closed stream isn't polled in a busy loop"
    pair.server.sendall(b"long answer" * 5000)
    pair.server.close()
    assert read_all(pair.client) == b"long answer" * 5000
    wait_for_no_connections(pair.forwarder)


def test_connection_closed_by_server_is_no_longer_counted(pair: ForwardedPair) -> None:
    """An idle client keeps its socket open, and auto-pause must not wait for it."""
    pair.server.sendall(b"terminated")
    pair.server.close()
    wait_for_no_connections(pair.forwarder)
    assert read_all(pair.client) == b"terminated"
    pair.client.close()
    with forwarded_pair(pair.forwarder):
        assert pair.forwarder.count_connections().total() == 1, "the count was decremented only once"


def test_client_close_is_propagated_to_server(pair: ForwardedPair) -> None:
    pair.client.close()
    assert read_all(pair.server) == b""
    pair.server.close()
    wait_for_no_connections(pair.forwarder)


def test_client_close_with_unread_data_fails_server_send(pair: ForwardedPair) -> None:
    fill_buffers(pair.server)
    pair.client.close()  # Closing with unread bytes sends a TCP reset.
    with pytest.raises(ConnectionError):
        while True:
            pair.server.send(bytes(65536))
    wait_for_no_connections(pair.forwarder)


def test_server_reset_closes_client_connection(pair: ForwardedPair) -> None:
    pair.server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    pair.server.close()
    with contextlib.suppress(ConnectionError):
        assert pair.client.recv(100) == b""
    wait_for_no_connections(pair.forwarder)


def test_final_server_message_reaches_client_that_is_still_sending(pair: ForwardedPair) -> None:
    """At shutdown, a server sends an error and closes, possibly while a query is in flight."""
    pair.server.sendall(b"FATAL: terminating connection")
    pair.server.close()
    with contextlib.suppress(ConnectionError):
        for _ in range(5):
            pair.client.sendall(b"SELECT 1")
    assert pair.client.recv(100) == b"FATAL: terminating connection"


@pytest.mark.parametrize("name", FORWARDERS)
def test_closing_forwarder_closes_all_connections(name: str) -> None:
    forwarder = make_forwarder(name)
    with (
        forwarded_pair(forwarder) as first,
        forwarded_pair(forwarder) as second,
        forwarded_pair(forwarder) as blocked,
    ):
        fill_buffers(blocked.server)
        first.client.sendall(b"x")
        assert first.server.recv(1) == b"x"
        forwarder.close()
        for sock in (first.client, first.server, second.client, second.server):
            with contextlib.suppress(ConnectionError):
                assert sock.recv(1) == b""
    assert forwarder.count_connections() == {}


def test_open_files_limit_falls_back_to_10240_if_higher_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    granted: list[int] = []

    def limit(_: int, limits: tuple[int, int]) -> None:
        if limits[0] > 10240:
            raise ValueError("current limit exceeds maximum limit")
        granted.append(limits[0])

    patch_everywhere(monkeypatch, resource, getrlimit=lambda _: (256, resource.RLIM_INFINITY))
    patch_everywhere(monkeypatch, resource, setrlimit=limit)
    increase_open_files_limit()
    assert granted == [10240]


@pytest.mark.parametrize("name", FORWARDERS)
def test_1000_idle_connections_add_no_threads_and_little_cpu(name: str) -> None:
    increase_open_files_limit()
    allowed = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    if allowed < 5000:
        pytest.skip(f"this user may open only {allowed} files")
    forwarder = make_forwarder(name)
    threads = threading.active_count()
    with contextlib.ExitStack() as stack:
        pairs = [
            stack.enter_context(forwarded_pair(forwarder, f"instance-{number % 3}")) for number in range(1000)
        ]
        eventually(
            lambda: sum(forwarder.count_connections().values()) == 1000,
            "the forwarder counts all 1000 connections",
        )
        assert set(forwarder.count_connections()) == {"instance-0", "instance-1", "instance-2"}
        assert threading.active_count() <= threads + 1, (
            "connections add no threads; only one that watches the forwarder process may be added"
        )
        before = time.process_time()
        for _ in range(200):
            for pair in (pairs[0], pairs[500]):
                pair.client.sendall(b"x")
                assert pair.server.recv(1) == b"x"
        assert time.process_time() - before < 1.0
        for pair in pairs:
            pair.client.sendall(b"y")
        for pair in pairs:
            assert pair.server.recv(1) == b"y"
    wait_for_no_connections(forwarder)
    forwarder.close()


@pytest.fixture
def process() -> Iterator[ForwarderProcess]:
    if not hasattr(select, "epoll"):
        pytest.skip("this system has no epoll, which the forwarder process needs")
    forwarder = ForwarderProcess()
    yield forwarder
    forwarder.close()


def test_killed_forwarder_process_is_restarted_for_next_connection(process: ForwarderProcess) -> None:
    with forwarded_pair(process) as lost:
        lost.client.sendall(b"x")
        assert lost.server.recv(1) == b"x"
        first = psutil.Process(process.pid)
        first.kill()
        with contextlib.suppress(ConnectionError):
            assert lost.client.recv(1) == b""
        assert process.count_connections() == {}
        with forwarded_pair(process) as pair:
            pair.client.sendall(b"y")
            assert pair.server.recv(1) == b"y"
            assert process.count_connections() == {"one": 1}
        assert process.pid != first.pid


def test_connection_over_file_limit_is_closed_and_others_continue(process: ForwarderProcess) -> None:
    with forwarded_pair(process) as first:
        eventually(lambda: process.count_connections() == {"one": 1}, "the process has the connection")
        used = {int(file.name) for file in Path(f"/proc/{process.pid}/fd").iterdir()}
        free = next(number for number in itertools.count() if number not in used)
        resource.prlimit(process.pid, resource.RLIMIT_NOFILE, (free + 1, free + 1))
        with forwarded_pair(process) as second:
            with contextlib.suppress(ConnectionError):
                assert second.client.recv(1) == b""
            first.client.sendall(b"x")
            assert first.server.recv(1) == b"x"
        assert process.count_connections() == {"one": 1}


def test_forwarder_process_exits_when_control_socket_closes() -> None:
    """If the parent is killed, the closed control socket is the only sign of it that the forwarder process gets."""
    forwarder = make_forwarder("process")
    assert isinstance(forwarder, ForwarderProcess)
    with forwarded_pair(forwarder):
        running = psutil.Process(forwarder.pid)
        forwarder._control.close()
        assert running.wait(10) == 0
    forwarder.close()


def test_forwarder_process_starts_on_demand_and_exits_when_idle(
    process: ForwarderProcess, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("aurora_lab.emulator.endpoints.forwarder_process.IDLE_SECONDS", 0.01)
    queries, query = [], process._query
    monkeypatch.setattr(process, "_query", lambda question: queries.append(question) or query(question))
    assert process.pid is None and process.count_connections() == {}
    for _ in range(2):
        with forwarded_pair(process) as pair:
            first = process.pid
            process.blackhole("other")
            queries.clear()
            eventually(lambda: len(queries) > 2, "the process has been asked whether it is idle")
            pair.client.sendall(b"x")
            assert pair.server.recv(1) == b"x" and process.pid == first
        eventually(lambda: process.pid is None and not psutil.pid_exists(first), "the process has exited")  # noqa: B023


def test_blackhole_hangs_existing_connections_and_resets_them_at_end(pair: ForwardedPair) -> None:
    pair.forwarder.blackhole("one")
    wait_for_no_connections(pair.forwarder)
    pair.server.close()
    pair.client.sendall(b"are you there?")
    pair.client.settimeout(0.2)
    with pytest.raises(TimeoutError):
        pair.client.recv(1)
    with forwarded_pair(pair.forwarder) as later:
        later.client.sendall(b"x")
        assert later.server.recv(1) == b"x", "later connections aren't affected"
    pair.forwarder.end_blackhole("one")
    pair.client.settimeout(10)
    with pytest.raises(ConnectionError):
        pair.client.recv(1)


def test_forwarder_process_loads_c_relay_library() -> None:
    forwarder = make_forwarder("process")
    (client, near), (far, server) = tcp_pair(), tcp_pair()
    with client, server, contextlib.closing(forwarder):
        forwarder.add_connection(near, far, "writer")
        client.sendall(b"ping")
        assert server.recv(4) == b"ping"
        assert any(
            Path(each.path).parent == relay.FOLDER for each in psutil.Process(forwarder.pid).memory_maps()
        )
