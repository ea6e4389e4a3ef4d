"""Forwards bytes between clients and backends, in one loop for thousands of connections.

A connection is two sockets, with a flow for each direction. A flow reads from its source and immediately writes
to its sink. In the common case, the poller's registrations don't change:

    source readable --> receive at most BUFFER_BYTES --> send --> all sent: wait for the next event

Performance
-----------

Each message takes two system calls and a wait, and each round trip wakes two more processes. On Linux, the common
case runs in C (`runtime/relay`), so nearly all time is spent in the kernel. `aurora-lab bench --only router` measures
it. Blocking threads, `splice`, busy polling and a different congestion control algorithm were no faster.

Rules
-----

1. A flow buffers the bytes that its sink doesn't accept, and reads no more until they are written. So a slow client
   costs one buffer, and TCP slows down the sender, as it would without a router.
2. EOF from a source is forwarded as a half-close after all its bytes. When both flows end, both sockets are closed.
3. A socket error closes the connection after the broken side's last bytes are forwarded, because a server that is
   killed or shut down has often sent the reason.
4. A socket that needs neither reading nor writing isn't polled, because a hang-up would make it always ready.
5. Only the loop's thread uses flows and sockets. Other threads send it requests through a control socket.
"""

import contextlib
import logging
import queue
import socket
import threading
from collections import Counter
from collections.abc import Callable
from contextlib import suppress

from aurora_lab.emulator.endpoints.packet_loss import drop_incoming_packets, reset_connection
from aurora_lab.emulator.endpoints.poller import READ, WRITE, EpollPoller, Poller, create_poller
lazy from aurora_lab.emulator.runtime import relay
lazy from aurora_lab.emulator.runtime.relay import Relay

log = logging.getLogger(__name__)


BUFFER_BYTES = 64 * 1024
"""The size of one read, and so the most that a flow buffers."""
MAX_DRAIN_READS = 64
"""The maximum number of buffers read from a broken socket."""


class Flow:
    """One direction of a connection. `back` is the opposite flow, whose source is this one's sink."""

    __slots__ = (
        "at_eof",
        "back",
        "fd",
        "is_counted",
        "label",
        "polled_events",
        "receive_into",
        "send",
        "source",
        "unsent",
    )

    back: Flow

    def __init__(self, source: socket.socket, sink: socket.socket, label: str) -> None:
        self.source = source
        self.label = label
        self.fd = source.fileno()
        self.receive_into = source.recv_into
        self.send = sink.send
        self.unsent = b""
        """Bytes received that the sink has not taken yet."""
        self.at_eof = False
        """The source has closed its end."""
        self.polled_events = 0
        """The events that the source is currently polled for."""
        self.is_counted = False
        """Whether the connection counts as open: the source is a server that hasn't ended the session."""

    @property
    def needed_events(self) -> int:
        """The events to poll the source for: READ for this flow, WRITE for the opposite one."""
        return (0 if self.at_eof or self.unsent else READ) | (WRITE if self.back.unsent else 0)


class Forwarder:
    """Forwards the bytes of established connections. Only the thread that runs it may call its methods."""

    def __init__(self, poller_factory: Callable[[], Poller] = create_poller, *, native: bool = False) -> None:
        """With `native`, the common case runs in C if this platform supports it."""
        self._poller = poller_factory()
        self._flows: dict[int, Flow] = {}
        self._buffer = bytearray(BUFFER_BYTES)
        self._view = memoryview(self._buffer)
        self._open_counts: Counter[str] = Counter()
        self._blackholed: dict[str, list[socket.socket]] = {}
        self._relay: Relay | None = None
        if native and isinstance(self._poller, EpollPoller):
            with suppress(ImportError, OSError):  # ctypes is missing, or the CPU architecture is unsupported
                self._relay = relay.Relay(self._poller.fileno(), self._buffer)

    def add_connection(self, client: socket.socket, server: socket.socket, label: str) -> None:
        """Take over two connected, non-blocking sockets. The connection is counted under `label`."""
        to_server = Flow(client, server, label)
        to_client = Flow(server, client, label)
        to_server.back = to_client
        to_client.back = to_server
        to_client.is_counted = True
        self._open_counts[label] += 1
        for flow in (to_server, to_client):
            self._flows[flow.fd] = flow
            if self._relay:
                self._relay.set_route(flow.fd, flow.back.fd)
            self._update_events(flow)

    def count_connections(self) -> Counter[str]:
        """Return the number of open connections for each label."""
        return +self._open_counts

    def is_idle(self) -> bool:
        """Return whether it holds no sockets."""
        return not self._flows and not self._blackholed

    def drop_requests(self, label: str) -> None:
        """Drop the packets that the label's clients send from now on. Responses still reach them."""
        for server in self._server_flows(label):
            drop_incoming_packets(server.back.source)

    def blackhole(self, label: str) -> None:
        """Close the label's backend connections, but keep their clients connected without any response or EOF."""
        self.drop_requests(label)
        for server in self._server_flows(label):
            # The duplicate keeps the connection open when its first descriptor is closed.
            self._blackholed.setdefault(label, []).append(server.back.source.dup())
            self._close(server)

    def end_blackhole(self, label: str) -> None:
        """Reset the client connections that `blackhole` left hanging."""
        for client in self._blackholed.pop(label, []):
            reset_connection(client)

    def _server_flows(self, label: str) -> list[Flow]:
        return [flow for flow in self._flows.values() if flow.is_counted and flow.label == label]

    def run(self, control: socket.socket, handle_control: Callable[[], bool]) -> None:
        """Forward bytes, and call `handle_control` whenever `control` is readable.

        When it returns False, close all connections and return.
        """
        control_fd = control.fileno()
        flows = self._flows
        wait = self._relay_and_wait if self._relay else self._poller.wait
        buffer = self._buffer
        view = self._view
        self._poller.set_events(control_fd, 0, READ)
        running = True
        while running:
            control_readable = False
            for fd, events in wait():
                flow = flows.get(fd)
                if flow is None:  # the control socket, or a connection whose other side was just closed
                    control_readable = control_readable or fd == control_fd
                    continue
                try:
                    if events != READ and not self._flush_and_check_readable(flow, events):
                        continue
                    # This is the hot path, so it is inlined. A method call between the two system calls would cost a
                    # client 2 to 3% of its throughput.
                    count = sent = 0
                    try:
                        count = flow.receive_into(buffer)
                        sent = flow.send(view[:count])
                    except OSError as error:
                        self._handle_error(flow, count, error)
                    else:
                        if sent != count or not count:
                            self._handle_partial_send(flow, count, sent)
                except Exception:
                    self._log_and_close(flow)
            if control_readable:
                running = handle_control()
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
                    self._handle_error(flow, incomplete.received, incomplete.error)
                else:
                    self._handle_partial_send(flow, incomplete.received, incomplete.sent)
            except Exception:
                self._log_and_close(flow)
        return events

    def _log_and_close(self, flow: Flow) -> None:
        """Log an unexpected error and close its connection, so that the other connections survive."""
        log.exception("Unexpected error in the router; closing a connection to %s.", flow.label)
        self._close(flow)

    def _update_events(self, flow: Flow) -> None:
        if (events := flow.needed_events) != flow.polled_events:
            self._poller.set_events(flow.fd, flow.polled_events, events)
            flow.polled_events = events

    def _flush_and_check_readable(self, flow: Flow, events: int) -> bool:
        """Handle the rare events (the source is writable again, or has an error). Return whether to read from it."""
        if flow.back.unsent:
            self._flush(flow.back)
        return events != WRITE and not flow.at_eof and not flow.unsent and flow.fd in self._flows

    def _handle_error(self, flow: Flow, count: int, error: OSError) -> None:
        """Handle an error from reading (`count` is 0) or from writing."""
        if isinstance(error, BlockingIOError):
            if count:
                self._handle_partial_send(flow, count, 0)
        elif count:
            self._drain_and_close(flow.back)
        else:
            self._close(flow)

    def _handle_partial_send(self, flow: Flow, count: int, sent: int) -> None:
        """Buffer the bytes that the sink didn't accept. A `count` of 0 is EOF, and ends the flow."""
        if not count:
            self._handle_eof(flow)
            return
        flow.unsent = bytes(self._view[sent:count])
        self._update_events(flow)
        self._update_events(flow.back)

    def _flush(self, flow: Flow) -> None:
        """Write the buffered bytes, now that the sink accepts more."""
        try:
            flow.unsent = flow.unsent[flow.send(flow.unsent) :]
        except BlockingIOError:
            return
        except OSError:
            self._drain_and_close(flow.back)
            return
        if not flow.unsent:
            self._update_events(flow)
            self._update_events(flow.back)

    def _handle_eof(self, flow: Flow) -> None:
        """Forward the source's EOF. No bytes are buffered at this point, because the source was being read."""
        flow.at_eof = True
        # the server has ended the session; a client that stays connected must not keep the instance from pausing
        if flow.is_counted:
            self._stop_counting(flow)
        if flow.back.at_eof:
            self._close(flow)
            return
        self._update_events(flow)
        try:
            flow.back.source.shutdown(socket.SHUT_WR)
        except OSError:
            self._drain_and_close(flow.back)

    def _drain_and_close(self, flow: Flow) -> None:
        """Forward the bytes that a source had sent before a write to it failed, then close the connection."""
        with contextlib.suppress(OSError):  # also stops at a call that would block
            if flow.unsent:
                flow.unsent = flow.unsent[flow.send(flow.unsent) :]
            for _ in range(MAX_DRAIN_READS):
                count = flow.receive_into(self._buffer)
                if not count or flow.send(self._view[:count]) != count:
                    break
        self._close(flow)

    def _close(self, flow: Flow) -> None:
        for direction in (flow, flow.back):
            if self._flows.pop(direction.fd, None) is None:
                return
            if direction.polled_events:
                self._poller.set_events(direction.fd, direction.polled_events, 0)
            if self._relay:
                self._relay.set_route(direction.fd, 0)
            direction.source.close()
            if direction.is_counted:
                self._stop_counting(direction)

    def _stop_counting(self, flow: Flow) -> None:
        flow.is_counted = False
        self._open_counts[flow.label] -= 1


class ForwarderThread:
    """Runs a `Forwarder` in a thread, for systems that can't pass sockets to another process.

    It has the forwarder's methods, and any thread may call them.
    """

    def __init__(self, poller_factory: Callable[[], Poller] = create_poller) -> None:
        self._forwarder = Forwarder(poller_factory)
        self._requests: queue.SimpleQueue[Callable[[], object] | None] = queue.SimpleQueue()
        self._waker, self._control = socket.socketpair()
        self._waker.setblocking(False)
        self._lock = threading.Lock()
        self._thread = threading.Thread(target=self._run, name="aurora-lab-forwarder", daemon=True)
        self._thread.start()

    def add_connection(self, client: socket.socket, server: socket.socket, label: str) -> None:
        self._submit(lambda: self._forwarder.add_connection(client, server, label))

    def count_connections(self) -> Counter[str]:
        results: queue.SimpleQueue[Counter[str]] = queue.SimpleQueue()
        with self._lock:
            if not self._thread.is_alive():
                return Counter()
            self._submit(lambda: results.put(self._forwarder.count_connections()))
            return results.get()

    def drop_requests(self, label: str) -> None:
        self._submit(lambda: self._forwarder.drop_requests(label))

    def blackhole(self, label: str) -> None:
        self._submit(lambda: self._forwarder.blackhole(label))

    def end_blackhole(self, label: str) -> None:
        self._submit(lambda: self._forwarder.end_blackhole(label))

    def close(self) -> None:
        """Close every connection and stop the thread."""
        with self._lock:
            self._submit(None)
            self._thread.join()
            self._waker.close()
            self._control.close()

    def _submit(self, request: Callable[[], object] | None) -> None:
        self._requests.put(request)
        # If the socket's buffer is full, a wake-up is already pending.
        with contextlib.suppress(BlockingIOError):
            self._waker.send(b"\0")

    def _run(self) -> None:
        self._forwarder.run(self._control, self._handle_requests)

    def _handle_requests(self) -> bool:
        """Run all queued requests. Return False if the forwarder must stop."""
        self._control.recv(4096)
        with contextlib.suppress(queue.Empty):
            while True:
                request = self._requests.get_nowait()
                if request is None:
                    return False
                request()
        return True
