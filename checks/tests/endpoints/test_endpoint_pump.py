"""Bytes between two sockets: the pump, with each of its pollers, and in a process of its own."""

from __future__ import annotations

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
from support.waiting import eventually

SMALL = 64 * 1024
"""Bytes that a socket of these tests keeps, so that it is soon full."""


AnyPump = ForwarderThread | ForwarderProcess
PUMPS: dict[str, Callable[[], AnyPump]] = {
    "epoll": lambda: ForwarderThread(EpollPoller),
    "selectors": lambda: ForwarderThread(SelectorPoller),
    "process": ForwarderProcess,
}


@dataclass
class Joined:
    """A client and a server, and the pump between them."""

    client: socket.socket
    server: socket.socket
    pump: AnyPump


def made(name: str) -> AnyPump:
    """A pump with this poller, where the system has it."""
    if name != "selectors" and not hasattr(select, "epoll"):
        pytest.skip("this system has no epoll, and hands no sockets over")
    return PUMPS[name]()


@pytest.fixture(params=PUMPS)
def pump(request: pytest.FixtureRequest) -> Iterator[AnyPump]:
    chosen = made(request.param)
    yield chosen
    chosen.close()


def tcp_pair() -> tuple[socket.socket, socket.socket]:
    """Two ends of a connection over loopback: real TCP, with half-close and reset."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        near = socket.create_connection(listener.getsockname())
        far, _ = listener.accept()
    for end in (near, far):
        end.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, SMALL)
        end.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, SMALL)
        end.settimeout(10)
    return near, far


@contextlib.contextmanager
def joined(pump: AnyPump, label: str = "one") -> Iterator[Joined]:
    client, near = tcp_pair()
    server, far = tcp_pair()
    for end in (near, far):
        end.setblocking(False)
    pump.add_connection(near, far, label)
    with client, server:
        yield Joined(client, server, pump)


@pytest.fixture
def pair(pump: AnyPump) -> Iterator[Joined]:
    with joined(pump) as one:
        yield one


def read_all(end: socket.socket) -> bytes:
    parts = []
    while part := end.recv(65536):
        parts.append(part)
    return b"".join(parts)


def fill(end: socket.socket) -> int:
    """Send until nobody takes more for a while; the number of bytes."""
    end.setblocking(False)
    sent, idle_since = 0, time.monotonic()
    while time.monotonic() - idle_since < 0.2:
        try:
            sent += end.send(bytes(16384))
            idle_since = time.monotonic()
        except BlockingIOError:
            time.sleep(0.005)
    end.settimeout(10)
    return sent


def gone(pump: AnyPump) -> None:
    eventually(lambda: pump.count_connections() == {}, "the connection is closed")


def test_bytes_go_both_ways(pair: Joined) -> None:
    for number in range(50):
        pair.client.sendall(b"question %d" % number)
        assert pair.server.recv(100) == b"question %d" % number
        pair.server.sendall(b"answer %d" % number)
        assert pair.client.recv(100) == b"answer %d" % number
    assert pair.pump.count_connections() == {"one": 1}


def test_large_streams_both_ways_at_once(pair: Joined) -> None:
    data = random.Random(5).randbytes(3_000_000)
    received: dict[str, bytes] = {}

    def send(end: socket.socket) -> None:
        end.sendall(data)
        end.shutdown(socket.SHUT_WR)

    def receive(name: str, end: socket.socket) -> None:
        received[name] = read_all(end)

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
    gone(pair.pump)


def test_a_slow_client_holds_its_server_back(pair: Joined) -> None:
    sent = fill(pair.server)
    # What the kernel keeps for four sockets (twice what it is asked for, and some more), and one buffer.
    assert sent < BUFFER_BYTES + 4 * 3 * SMALL
    # The other direction is not held up.
    pair.client.sendall(b"still here")
    assert pair.server.recv(100) == b"still here"
    # And other connections are not.
    with joined(pair.pump) as other:
        other.client.sendall(b"x")
        assert other.server.recv(1) == b"x"
    pair.server.shutdown(socket.SHUT_WR)
    assert len(read_all(pair.client)) == sent


def processor_seconds(pump: AnyPump) -> float:
    """What the pump's thread or process has used: what others of this process do does not count."""
    if isinstance(pump, ForwarderProcess):
        return sum(psutil.Process(pump.pid).cpu_times()[:2])
    assert pump._thread.ident is not None
    return time.clock_gettime(time.pthread_getcpuclockid(pump._thread.ident))


def test_a_blocked_relay_does_not_spin(pair: Joined) -> None:
    fill(pair.server)
    fill(pair.client)
    before = processor_seconds(pair.pump)
    time.sleep(0.3)
    assert processor_seconds(pair.pump) - before < 0.1


def test_a_half_closed_connection_goes_on(pair: Joined) -> None:
    pair.client.sendall(b"last question")
    pair.client.shutdown(socket.SHUT_WR)
    assert read_all(pair.server) == b"last question"
    before = processor_seconds(pair.pump)
    time.sleep(0.2)
    assert processor_seconds(pair.pump) - before < 0.1, (
        "a stream that has ended is not looked at again and again"
    )
    pair.server.sendall(b"long answer" * 5000)
    pair.server.close()
    assert read_all(pair.client) == b"long answer" * 5000
    gone(pair.pump)


def test_a_session_that_the_server_ended_is_not_open(pair: Joined) -> None:
    """An idle client doesn't notice, and keeps its socket: a pause must not wait for it."""
    pair.server.sendall(b"terminated")
    pair.server.close()
    gone(pair.pump)
    assert read_all(pair.client) == b"terminated"
    pair.client.close()
    with joined(pair.pump):
        assert pair.pump.count_connections().total() == 1, "it was counted off once"


def test_a_client_that_leaves(pair: Joined) -> None:
    pair.client.close()
    assert read_all(pair.server) == b""
    pair.server.close()
    gone(pair.pump)


def test_a_client_that_leaves_while_much_is_sent_to_it(pair: Joined) -> None:
    fill(pair.server)
    pair.client.close()  # with bytes unread: a reset
    with pytest.raises(ConnectionError):
        while True:
            pair.server.send(bytes(65536))
    gone(pair.pump)


def test_a_reset_ends_the_other_side(pair: Joined) -> None:
    pair.server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    pair.server.close()
    with contextlib.suppress(ConnectionError):
        assert pair.client.recv(100) == b""
    gone(pair.pump)


def test_a_servers_last_words_arrive(pair: Joined) -> None:
    """A server that is shut down says why and closes, while the client's question is on its way."""
    pair.server.sendall(b"FATAL: terminating connection")
    pair.server.close()
    with contextlib.suppress(ConnectionError):
        for _ in range(5):
            pair.client.sendall(b"SELECT 1")
    assert pair.client.recv(100) == b"FATAL: terminating connection"


@pytest.mark.parametrize("name", PUMPS)
def test_closing_the_relay_closes_connections(name: str) -> None:
    pump = made(name)
    with joined(pump) as first, joined(pump) as second, joined(pump) as blocked:
        fill(blocked.server)
        first.client.sendall(b"x")
        assert first.server.recv(1) == b"x"
        pump.close()
        for end in (first.client, first.server, second.client, second.server):
            with contextlib.suppress(ConnectionError):
                assert end.recv(1) == b""
    assert pump.count_connections() == {}


def test_a_mac_grants_fewer_files_than_it_says(monkeypatch: pytest.MonkeyPatch) -> None:
    granted: list[int] = []

    def limit(_: int, limits: tuple[int, int]) -> None:
        if limits[0] > 10240:
            raise ValueError("current limit exceeds maximum limit")
        granted.append(limits[0])

    monkeypatch.setattr(resource, "getrlimit", lambda _: (256, resource.RLIM_INFINITY))
    monkeypatch.setattr(resource, "setrlimit", limit)
    increase_open_files_limit()
    assert granted == [10240]


@pytest.mark.parametrize("name", PUMPS)
def test_a_thousand_idle_connections(name: str) -> None:
    increase_open_files_limit()
    allowed = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    if allowed < 5000:
        pytest.skip(f"this user may open only {allowed} files")
    pump = made(name)
    threads = threading.active_count()
    with contextlib.ExitStack() as stack:
        pairs = [stack.enter_context(joined(pump, f"instance-{number % 3}")) for number in range(1000)]
        eventually(lambda: sum(pump.count_connections().values()) == 1000, "all are open")
        assert set(pump.count_connections()) == {"instance-0", "instance-1", "instance-2"}
        assert threading.active_count() <= threads + 1, (
            "one thread watches the process; connections cost none"
        )
        before = time.process_time()
        for _ in range(200):
            for one in (pairs[0], pairs[500]):
                one.client.sendall(b"x")
                assert one.server.recv(1) == b"x"
        assert time.process_time() - before < 1.0
        for one in pairs:
            one.client.sendall(b"y")
        for one in pairs:
            assert one.server.recv(1) == b"y"
    gone(pump)
    pump.close()


@pytest.fixture
def process() -> Iterator[ForwarderProcess]:
    if not hasattr(select, "epoll"):
        pytest.skip("this system hands no sockets over")
    made = ForwarderProcess()
    yield made
    made.close()


def test_a_pump_that_died_is_replaced(process: ForwarderProcess) -> None:
    with joined(process) as lost:
        lost.client.sendall(b"x")
        assert lost.server.recv(1) == b"x"
        first = psutil.Process(process.pid)
        first.kill()
        with contextlib.suppress(ConnectionError):
            assert lost.client.recv(1) == b""
        assert process.count_connections() == {}
        with joined(process) as one:
            one.client.sendall(b"y")
            assert one.server.recv(1) == b"y"
            assert process.count_connections() == {"one": 1}
        assert process.pid != first.pid


def test_a_connection_too_many_ends_and_the_others_go_on(process: ForwarderProcess) -> None:
    with joined(process) as first:
        eventually(lambda: process.count_connections() == {"one": 1}, "it is taken over")
        used = {int(file.name) for file in Path(f"/proc/{process.pid}/fd").iterdir()}
        free = next(number for number in itertools.count() if number not in used)
        resource.prlimit(process.pid, resource.RLIMIT_NOFILE, (free + 1, free + 1))
        with joined(process) as second:
            with contextlib.suppress(ConnectionError):
                assert second.client.recv(1) == b""
            first.client.sendall(b"x")
            assert first.server.recv(1) == b"x"
        assert process.count_connections() == {"one": 1}


def test_the_process_ends_with_whoever_started_it() -> None:
    """Also where nobody could tell it to."""
    pump = made("process")
    assert isinstance(pump, ForwarderProcess)
    with joined(pump):
        running = psutil.Process(pump.pid)
        pump._control.close()
        assert running.wait(10) == 0
    pump.close()


def test_the_process_is_there_only_for_connections(
    process: ForwarderProcess, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("aurora_lab.emulator.endpoints.forwarder_process.IDLE_SECONDS", 0.01)
    asked, ask = [], process._query
    monkeypatch.setattr(process, "_query", lambda question: asked.append(question) or ask(question))
    assert process.pid is None and process.count_connections() == {}
    for _ in range(2):
        with joined(process) as one:
            first = process.pid
            process.blackhole("other")
            asked.clear()
            eventually(lambda: len(asked) > 2, "the process has been asked whether it is idle")
            one.client.sendall(b"x")
            assert one.server.recv(1) == b"x" and process.pid == first
        eventually(lambda: process.pid is None and not psutil.pid_exists(first), "it has ended")  # noqa: B023


def test_a_server_that_vanishes_leaves_its_clients_waiting(pair: Joined) -> None:
    pair.pump.blackhole("one")
    gone(pair.pump)
    pair.server.close()
    pair.client.sendall(b"are you there?")
    pair.client.settimeout(0.2)
    with pytest.raises(TimeoutError):
        pair.client.recv(1)
    with joined(pair.pump) as later:
        later.client.sendall(b"x")
        assert later.server.recv(1) == b"x", "only connections of that moment are abandoned"
    pair.pump.end_blackhole("one")
    pair.client.settimeout(10)
    with pytest.raises(ConnectionError):
        pair.client.recv(1)


def test_the_pump_process_forwards_in_c() -> None:
    pump = made("process")
    (client, near), (far, server) = tcp_pair(), tcp_pair()
    with client, server, contextlib.closing(pump):
        pump.add_connection(near, far, "writer")
        client.sendall(b"ping")
        assert server.recv(4) == b"ping"
        assert any(Path(each.path).parent == relay.FOLDER for each in psutil.Process(pump.pid).memory_maps())
