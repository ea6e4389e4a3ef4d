"""The pump: passes bytes between clients and servers, one loop for thousands of open connections.

Theory
======

A connection is two sockets, and a flow for each direction. A flow reads from its source and writes to its
sink at once, in the common case without any change to what is watched:

    source readable --> receive at most BUFFER bytes --> send --> all sent: wait for the next

What it costs
-------------

Each message takes two system calls and a wait, and each answer has two more processes to wake. On Linux, the
common case runs in C (`runtime/relay`), so nearly all of the time is the system's: `aurora-lab bench --only router`
measures it. Blocking threads, `splice`, spinning and another congestion control were no better.

Rules
-----

1. A flow keeps the bytes that its sink doesn't accept, and reads no more until they are written. So a slow
   client costs one buffer, and TCP slows down the sender, as without a router.
2. The end of a source's stream is passed on (half-close) after all its bytes. When both flows end, both
   sockets are closed.
3. An error of a socket ends the connection, after the broken side's last bytes are passed on: a server
   that is killed or shut down has often sent the reason.
4. A socket that needs neither reading nor writing isn't watched: a hang-up would make it always ready.
5. Only the thread that runs the loop uses flows and sockets. Other threads send it requests through a door.
"""

from __future__ import annotations

import contextlib
import json
import logging
import os
import queue
import select
import selectors
import socket
import struct
import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from aurora_lab.emulator.runtime.relay import Relay

# Waits for many sockets: with epoll if there is one, otherwise with `selectors`.
#
# The pump waits tens of thousands of times a second; `selectors` makes an object for each ready socket, which doubles
# the cost of the system call.

READ = 1
"""The same bit as EPOLLIN and selectors.EVENT_READ."""
WRITE = 4
"""The same bit as EPOLLOUT."""


class Poller(Protocol):
    """Finds the sockets that are ready, as long as they are (level-triggered)."""

    def watch(self, fd: int, before: int, wanted: int) -> None:
        """Change what `fd` is watched for, bits of READ and WRITE, from `before` to `wanted`.

        With 0, `fd` is not watched at all, not even for errors.
        """

    def wait(self) -> list[tuple[int, int]]:
        """Wait until sockets are ready. Returns pairs of fd and bits. An error sets all bits."""

    def close(self) -> None:
        """Release the system's object. The sockets stay open."""


class EpollPoller:
    def __init__(self) -> None:
        self._epoll = select.epoll()
        # A bound method of the C object, so that no Python code runs between the pump and the system call.
        self.wait = self._epoll.poll
        self.fileno = self._epoll.fileno
        assert (READ, WRITE) == (select.EPOLLIN, select.EPOLLOUT)

    def watch(self, fd: int, before: int, wanted: int) -> None:
        if not before:
            if wanted:
                self._epoll.register(fd, wanted)
        elif wanted:
            self._epoll.modify(fd, wanted)
        else:
            self._epoll.unregister(fd)

    def close(self) -> None:
        self._epoll.close()


class SelectorPoller:
    """A poller for every other system (kqueue, poll, select)."""

    def __init__(self) -> None:
        self._selector = selectors.DefaultSelector()

    def watch(self, fd: int, before: int, wanted: int) -> None:
        events = (selectors.EVENT_READ if wanted & READ else 0) | (
            selectors.EVENT_WRITE if wanted & WRITE else 0
        )
        if not before:
            if events:
                self._selector.register(fd, events)
        elif events:
            self._selector.modify(fd, events)
        else:
            self._selector.unregister(fd)

    def wait(self) -> list[tuple[int, int]]:
        return [
            (
                key.fd,
                (READ if events & selectors.EVENT_READ else 0)
                | (WRITE if events & selectors.EVENT_WRITE else 0),
            )
            for key, events in self._selector.select()
        ]

    def close(self) -> None:
        self._selector.close()


def new_poller() -> Poller:
    return EpollPoller() if hasattr(select, "epoll") else SelectorPoller()


# The pump itself.

BUFFER = 64 * 1024
"""Bytes moved at a time, and the most that a flow holds."""
LAST_WORDS = 64
"""The maximum number of buffers read from a broken socket."""

RESET = struct.pack("ii", 1, 0)
"""The option SO_LINGER with which a socket is reset when it's closed."""

log = logging.getLogger(__name__)


class Flow:
    """Bytes in one direction. `back`: the flow in the other direction, whose source is this one's sink."""

    __slots__ = (
        "back",
        "counts",
        "ended",
        "fd",
        "held",
        "label",
        "receive_into",
        "send",
        "source",
        "watched",
    )

    back: Flow

    def __init__(self, source: socket.socket, sink: socket.socket, label: str) -> None:
        self.source = source
        self.label = label
        self.fd = source.fileno()
        self.receive_into = source.recv_into
        self.send = sink.send
        self.held = b""
        """Bytes received that the sink has not taken yet."""
        self.ended = False
        """The source has closed its end."""
        self.watched = 0
        """The events for which the poller watches the source."""
        self.counts = False
        """The source is a server that hasn't ended the session: the connection counts as open."""

    @property
    def wanted(self) -> int:
        """The events to watch the source for: reading for this flow, writing for the other one."""
        return (0 if self.ended or self.held else READ) | (WRITE if self.back.held else 0)


class Pump:
    """Moves the bytes of the connections that it is given. Its methods are for the thread that runs it."""

    def __init__(self, poller: Callable[[], Poller] = new_poller, *, native: bool = False) -> None:
        """With `native`, the common case runs in C where that is possible."""
        self._poller = poller()
        self._flows: dict[int, Flow] = {}
        self._buffer = bytearray(BUFFER)
        self._view = memoryview(self._buffer)
        self._open: Counter[str] = Counter()
        self._abandoned: dict[str, list[socket.socket]] = {}
        self._relay: Relay | None = None
        if native and isinstance(self._poller, EpollPoller):
            with suppress(ImportError, OSError):  # a Python without ctypes, or another processor
                from aurora_lab.emulator.runtime import relay  # noqa: PLC0415 - only the pump's own process needs it

                self._relay = relay.Relay(self._poller.fileno(), self._buffer)

    def add(self, client: socket.socket, server: socket.socket, label: str) -> None:
        """Take over two connected, non-blocking sockets. The connection is counted under `label`."""
        up, down = Flow(client, server, label), Flow(server, client, label)
        up.back, down.back = down, up
        down.counts = True
        self._open[label] += 1
        for flow in (up, down):
            self._flows[flow.fd] = flow
            if self._relay:
                self._relay.set_route(flow.fd, flow.back.fd)
            self._watch(flow)

    def open(self) -> Counter[str]:
        """The number of open connections under each label."""
        return +self._open

    def idle(self) -> bool:
        """Whether it has no socket."""
        return not self._flows and not self._abandoned

    def abandon(self, label: str) -> None:
        """Let the servers under a label vanish: their clients wait for an answer, and hear nothing, not even an end."""
        for server in [flow for flow in self._flows.values() if flow.counts and flow.label == label]:
            # The duplicate keeps the connection open when its first descriptor is closed.
            self._abandoned.setdefault(label, []).append(server.back.source.dup())
            self._close(server)

    def release(self, label: str) -> None:
        """Reset the connections of the clients that were abandoned."""
        for client in self._abandoned.pop(label, []):
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET)
            client.close()

    def run(self, door: socket.socket, answer: Callable[[], bool]) -> None:
        """Move bytes, and call `answer` when `door` is readable, until it returns False. Then close all."""
        at_door, flows = door.fileno(), self._flows
        wait = self._relay_and_wait if self._relay else self._poller.wait
        buffer, view = self._buffer, self._view
        self._poller.watch(at_door, 0, READ)
        going = True
        while going:
            knocked = False
            for fd, events in wait():
                flow = flows.get(fd)
                if flow is None:  # the door, or a connection whose other side was just closed
                    knocked = knocked or fd == at_door
                    continue
                try:
                    if events != READ and not self._readable(flow, events):
                        continue
                    # Most of the time is spent here, so there is no method between the two system calls: it
                    # would cost a client 2 to 3 of 100 answers.
                    count = sent = 0
                    try:
                        count = flow.receive_into(buffer)
                        sent = flow.send(view[:count])
                    except OSError as error:
                        self._fail(flow, count, error)
                    else:
                        if sent != count or not count:
                            self._keep(flow, count, sent)
                except Exception:
                    self._close_after_bug(flow)
            if knocked:
                going = answer()
        for flow in list(flows.values()):
            self._close(flow)
        self._poller.close()

    def _relay_and_wait(self) -> list[tuple[int, int]]:
        assert self._relay is not None
        events, incomplete = self._relay.run()
        if incomplete:
            flow = self._flows[incomplete.source]
            try:
                if incomplete.error:
                    self._fail(flow, incomplete.received, incomplete.error)
                else:
                    self._keep(flow, incomplete.received, incomplete.sent)
            except Exception:
                self._close_after_bug(flow)
        return events

    def _close_after_bug(self, flow: Flow) -> None:
        """An error in one connection must not end all others."""
        log.exception("A connection to %s ended by an error of the router.", flow.label)
        self._close(flow)

    def _watch(self, flow: Flow) -> None:
        if (wanted := flow.wanted) != flow.watched:
            self._poller.watch(flow.fd, flow.watched, wanted)
            flow.watched = wanted

    def _readable(self, flow: Flow, events: int) -> bool:
        """Handle the rare events: the source can be written to again, or has an error."""
        if flow.back.held:
            self._flush(flow.back)
        return events != WRITE and not flow.ended and not flow.held and flow.fd in self._flows

    def _fail(self, flow: Flow, count: int, error: OSError) -> None:
        """Handle an error of reading (`count` is 0), or of writing."""
        if isinstance(error, BlockingIOError):
            if count:
                self._keep(flow, count, 0)
        elif count:
            self._break(flow.back)
        else:
            self._close(flow)

    def _keep(self, flow: Flow, count: int, sent: int) -> None:
        """Keep the bytes that the sink didn't accept; without any bytes, end the flow."""
        if not count:
            self._end(flow)
            return
        flow.held = bytes(self._view[sent:count])
        self._watch(flow)
        self._watch(flow.back)

    def _flush(self, flow: Flow) -> None:
        """Write the kept bytes, now that the sink accepts more."""
        try:
            flow.held = flow.held[flow.send(flow.held) :]
        except BlockingIOError:
            return
        except OSError:
            self._break(flow.back)
            return
        if not flow.held:
            self._watch(flow)
            self._watch(flow.back)

    def _end(self, flow: Flow) -> None:
        """End the flow after its source's stream. No bytes are kept, because the source was being read."""
        flow.ended = True
        if flow.counts:  # the client may stay for hours, but must not keep an instance awake
            self._uncount(flow)
        if flow.back.ended:
            self._close(flow)
            return
        self._watch(flow)
        try:
            flow.back.source.shutdown(socket.SHUT_WR)
        except OSError:
            self._break(flow.back)

    def _break(self, flow: Flow) -> None:
        """Close a source that failed during a write, after passing on the bytes that it had sent."""
        with contextlib.suppress(OSError):  # don't wait if it would block
            if flow.held:
                flow.held = flow.held[flow.send(flow.held) :]
            for _ in range(LAST_WORDS):
                count = flow.receive_into(self._buffer)
                if not count or flow.send(self._view[:count]) != count:
                    break
        self._close(flow)

    def _close(self, flow: Flow) -> None:
        for one in (flow, flow.back):
            if self._flows.pop(one.fd, None) is None:
                return
            if one.watched:
                self._poller.watch(one.fd, one.watched, 0)
            if self._relay:
                self._relay.set_route(one.fd, 0)
            one.source.close()
            if one.counts:
                self._uncount(one)

    def _uncount(self, flow: Flow) -> None:
        flow.counts = False
        self._open[flow.label] -= 1


# The pump in a thread of the region, for systems on which no socket can be sent to another process.


class PumpThread:
    """Runs a `Pump` in its own thread. Any thread may call the methods, which are the pump's."""

    def __init__(self, poller: Callable[[], Poller] = new_poller) -> None:
        self._pump = Pump(poller)
        self._wanted: queue.SimpleQueue[Callable[[], object] | None] = queue.SimpleQueue()
        self._waker, self._door = socket.socketpair()
        self._waker.setblocking(False)
        self._lock = threading.Lock()
        self._thread = threading.Thread(target=self._run, name="aurora-lab-pump", daemon=True)
        self._thread.start()

    def add(self, client: socket.socket, server: socket.socket, label: str) -> None:
        self._ask(lambda: self._pump.add(client, server, label))

    def open(self) -> Counter[str]:
        answers: queue.SimpleQueue[Counter[str]] = queue.SimpleQueue()
        with self._lock:
            if not self._thread.is_alive():
                return Counter()
            self._ask(lambda: answers.put(self._pump.open()))
            return answers.get()

    def abandon(self, label: str) -> None:
        self._ask(lambda: self._pump.abandon(label))

    def release(self, label: str) -> None:
        self._ask(lambda: self._pump.release(label))

    def close(self) -> None:
        """Close every connection and end the thread."""
        with self._lock:
            self._ask(None)
            self._thread.join()
            self._waker.close()
            self._door.close()

    def _ask(self, wanted: Callable[[], object] | None) -> None:
        self._wanted.put(wanted)
        # If the pipe is full, the pump wakes anyway.
        with contextlib.suppress(BlockingIOError):
            self._waker.send(b"\0")

    def _run(self) -> None:
        self._pump.run(self._door, self._answer)

    def _answer(self) -> bool:
        """Carry out all requests; False if the pump is to end."""
        self._door.recv(4096)
        with contextlib.suppress(queue.Empty):
            while True:
                wanted = self._wanted.get_nowait()
                if wanted is None:
                    return False
                wanted()
        return True


# The pump in its own process, so that databases answer as quickly while the region is busy.
#
# In the region's process, the pump would wait for Python's lock after each system call, for up to 5 ms. So the region
# sends both sockets of a connection to this process:
#
#     region → pump    a label, with two sockets      take over this connection
#     region → pump    a question, without sockets    how many connections are open under each label?
#     region → pump    ! or ~ and a label             abandon its clients, or release them
#     region → pump    a dot                          are all sockets closed?
#     pump → region    JSON                           the answer
#
# When the region ends in any way, its end of the line is closed, and the pump ends, too. The process takes 7 MiB, so
# it starts with the first connection, and the region ends it when there has been none for a while.

LONGEST = 64 * 1024
"""The most bytes of a message."""
END_SECONDS = 5.0
IDLE_SECONDS = 10.0
_QUESTION, _IDLE = b"?", b"."
_ABANDON, _RELEASE = b"!", b"~"


class PumpProcess:
    """Has the methods of a `PumpThread`. If it dies, so do its connections; the next starts another."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._process: subprocess.Popen[bytes] | None = None
        self._line: socket.socket | None = None
        self._ended = threading.Event()
        self._used = False

    @property
    def pid(self) -> int | None:
        """None while there is no process."""
        return process.pid if (process := self._process) else None

    def add(self, client: socket.socket, server: socket.socket, label: str) -> None:
        message = [label.encode()], [client.fileno(), server.fileno()]
        with self._lock, client, server:
            self._used = True
            line = self._line or self._start()
            try:
                socket.send_fds(line, *message)
            except OSError:
                self._end()
                socket.send_fds(self._start(), *message)

    def open(self) -> Counter[str]:
        with self._lock:
            return Counter(self._ask(_QUESTION) or {})

    def abandon(self, label: str) -> None:
        self._tell(_ABANDON, label)

    def release(self, label: str) -> None:
        self._tell(_RELEASE, label)

    def close(self) -> None:
        """Close every connection and end the process."""
        with self._lock:
            self._end()

    def _tell(self, what: bytes, label: str) -> None:
        with self._lock, suppress(OSError):  # without the process, there are no connections
            if self._line is not None:
                self._line.send(what + label.encode())

    def _ask(self, question: bytes) -> Any:
        """The process's answer; None without one."""
        with suppress(OSError):
            if self._line is not None:
                self._line.send(question)
                return json.loads(self._line.recv(LONGEST) or b"null")
        return None

    def _start(self) -> socket.socket:
        line, other = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with other, contextlib.ExitStack() as failed:
            failed.callback(line.close)
            # -S: it needs no other package, and starts in a third of the time without them.
            self._process = subprocess.Popen(
                [sys.executable, "-S", "-m", __name__, str(other.fileno())],
                pass_fds=[other.fileno()],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,  # the region's caller waits until its output ends
                cwd="/",
                env={**os.environ, "PYTHONPATH": str(Path(__file__).parents[3])},
                start_new_session=True,  # it hears no Ctrl-C, and ends with the region
            )
            failed.pop_all()
        self._line, self._ended = line, threading.Event()
        threading.Thread(target=self._end_when_idle, args=[self._ended], name="pump", daemon=True).start()
        return line

    def _end_when_idle(self, ended: threading.Event) -> None:
        while not ended.wait(IDLE_SECONDS):
            with self._lock:
                if not ended.is_set() and not self._used and self._ask(_IDLE) is not False:
                    self._end()
                self._used = False

    def _end(self) -> None:
        line, process, self._line, self._process = self._line, self._process, None, None
        if line is None or process is None:
            return
        self._ended.set()
        line.close()
        try:
            process.wait(END_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def new_pump() -> PumpThread | PumpProcess:
    """A process on Linux, where a message can contain sockets; on other systems a thread."""
    return PumpProcess() if sys.platform == "linux" else PumpThread()


def serve(line: socket.socket) -> None:
    """Pump the connections that the region sends, until it ends."""
    pump = Pump(native=True)

    def answer() -> bool:
        message, numbers, _, _ = socket.recv_fds(line, LONGEST, 2)
        if message == _QUESTION:
            line.send(json.dumps(pump.open()).encode())
        elif message == _IDLE:
            line.send(json.dumps(pump.idle()).encode())
        elif message[:1] == _ABANDON:
            pump.abandon(message[1:].decode())
        elif message[:1] == _RELEASE:
            pump.release(message[1:].decode())
        elif message:
            _take(pump, message.decode(), [socket.socket(fileno=number) for number in numbers])
        return bool(message)

    pump.run(line, answer)


def _take(pump: Pump, label: str, sockets: list[socket.socket]) -> None:
    """Add a connection, or close it if sockets are missing, because this process has no free files."""
    for one in sockets:
        one.setblocking(False)
    if len(sockets) == 2:
        pump.add(sockets[0], sockets[1], label)
    else:
        for one in sockets:
            one.close()


if __name__ == "__main__":
    serve(socket.socket(fileno=int(sys.argv[1])))
