"""Runs the forwarder in a separate process, so that queries aren't slowed down while the region is busy.

In the region's process, the forwarder would wait for the GIL after each system call, for up to 5 ms. So the region
sends both sockets of each connection to this process over a control socket:

    region → forwarder    a label, with two sockets    take over this connection
    region → forwarder    ?                            how many connections are open under each label?
    region → forwarder    # and a label                drop the packets from that label's clients
    region → forwarder    ! or ~ and a label           start or end a blackhole for that label
    region → forwarder    .                            are all sockets closed?
    forwarder → region    JSON                         the response

When the region exits for any reason, the control socket closes, and this process exits, too. The process uses
7 MiB, so the region starts it with the first connection and stops it when it has been idle for a while.

It runs with `python -S`, so this module and its imports may use only the standard library.
"""

import contextlib
import json
import os
import socket
import subprocess
import sys
import threading
from collections import Counter
from contextlib import suppress
from pathlib import Path
from typing import Any

from aurora_lab.common.threads import start_daemon
from aurora_lab.emulator.endpoints.forwarder import Forwarder, ForwarderThread

MAX_MESSAGE_BYTES = 64 * 1024
EXIT_TIMEOUT_SECONDS = 5.0
IDLE_SECONDS = 10.0
_COUNT_CONNECTIONS = b"?"
_IS_IDLE = b"."
_BLACKHOLE = b"!"
_END_BLACKHOLE = b"~"
_DROP_REQUESTS = b"#"


class ForwarderProcess:
    """Runs a `Forwarder` in a child process, with the same methods as `ForwarderThread`.

    If the process dies, its connections are lost, and the next connection starts a new one.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._process: subprocess.Popen[bytes] | None = None
        self._control: socket.socket | None = None
        self._stopped = threading.Event()
        self._recently_used = False

    @property
    def pid(self) -> int | None:
        """The id of the process, or None while there is none."""
        return process.pid if (process := self._process) else None

    def add_connection(self, client: socket.socket, server: socket.socket, label: str) -> None:
        message = [label.encode()], [client.fileno(), server.fileno()]
        with self._lock, client, server:
            self._recently_used = True
            control = self._control or self._start()
            try:
                socket.send_fds(control, *message)
            except OSError:
                self._stop()
                socket.send_fds(self._start(), *message)

    def count_connections(self) -> Counter[str]:
        with self._lock:
            return Counter(self._query(_COUNT_CONNECTIONS) or {})

    def drop_requests(self, label: str) -> None:
        self._send_command(_DROP_REQUESTS, label)

    def blackhole(self, label: str) -> None:
        self._send_command(_BLACKHOLE, label)

    def end_blackhole(self, label: str) -> None:
        self._send_command(_END_BLACKHOLE, label)

    def close(self) -> None:
        """Close every connection and stop the process."""
        with self._lock:
            self._stop()

    def _send_command(self, command: bytes, label: str) -> None:
        with self._lock, suppress(OSError):  # without the process, there are no connections
            if self._control is not None:
                self._control.send(command + label.encode())

    def _query(self, command: bytes) -> Any:
        """Return the process's response, or None if there is none."""
        with suppress(OSError):
            if self._control is not None:
                self._control.send(command)
                return json.loads(self._control.recv(MAX_MESSAGE_BYTES) or b"null")
        return None

    def _start(self) -> socket.socket:
        control, child_end = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with child_end, contextlib.ExitStack() as on_failure:
            on_failure.callback(control.close)
            # -S: the process needs no site packages, and starts in a third of the time without them.
            self._process = subprocess.Popen(
                [sys.executable, "-S", "-m", __name__, str(child_end.fileno())],
                pass_fds=[child_end.fileno()],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,  # the region's caller waits for EOF on the region's stdout
                cwd="/",
                env={**os.environ, "PYTHONPATH": str(Path(__file__).parents[3])},
                start_new_session=True,  # so Ctrl-C doesn't reach it; it exits with the region
            )
            on_failure.pop_all()
        self._control = control
        self._stopped = threading.Event()
        start_daemon(self._stop_when_idle, self._stopped, name="forwarder")
        return control

    def _stop_when_idle(self, stopped: threading.Event) -> None:
        while not stopped.wait(IDLE_SECONDS):
            with self._lock:
                if not stopped.is_set() and not self._recently_used and self._query(_IS_IDLE) is not False:
                    self._stop()
                self._recently_used = False

    def _stop(self) -> None:
        control, process, self._control, self._process = self._control, self._process, None, None
        if control is None or process is None:
            return
        self._stopped.set()
        control.close()
        try:
            process.wait(EXIT_TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def create_forwarder() -> ForwarderThread | ForwarderProcess:
    """Return a forwarder process on Linux, which can pass sockets between processes, and a thread elsewhere."""
    return ForwarderProcess() if sys.platform == "linux" else ForwarderThread()


def run_forwarder(control: socket.socket) -> None:
    """Forward the connections that the region sends over `control`, until the region closes it."""
    forwarder = Forwarder(native=True)

    def handle_message() -> bool:
        message, fds, _, _ = socket.recv_fds(control, MAX_MESSAGE_BYTES, 2)
        if message == _COUNT_CONNECTIONS:
            control.send(json.dumps(forwarder.count_connections()).encode())
        elif message == _IS_IDLE:
            control.send(json.dumps(forwarder.is_idle()).encode())
        elif message[:1] == _DROP_REQUESTS:
            forwarder.drop_requests(message[1:].decode())
        elif message[:1] == _BLACKHOLE:
            forwarder.blackhole(message[1:].decode())
        elif message[:1] == _END_BLACKHOLE:
            forwarder.end_blackhole(message[1:].decode())
        elif message:
            _add_connection(forwarder, message.decode(), [socket.socket(fileno=fd) for fd in fds])
        return bool(message)

    forwarder.run(control, handle_message)


def _add_connection(forwarder: Forwarder, label: str, sockets: list[socket.socket]) -> None:
    """Add a connection. Close it instead if a socket is missing because this process ran out of descriptors."""
    for sock in sockets:
        sock.setblocking(False)
    if len(sockets) == 2:
        forwarder.add_connection(sockets[0], sockets[1], label)
    else:
        for sock in sockets:
            sock.close()


if __name__ == "__main__":
    run_forwarder(socket.socket(fileno=int(sys.argv[1])))
