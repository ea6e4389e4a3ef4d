"""Forwards connections from a sandbox's private network to the region. It is the only way out of that network.

Before any learner code runs, the sandbox's init process listens on the region's addresses and passes those sockets to
the grader, once. The grader forwards their connections to the region and nowhere else.
"""

import contextlib
import errno
import socket
import threading
import time
from collections.abc import Callable, Collection, Sequence
from pathlib import Path

from aurora_lab.emulator.endpoints.addresses import ALL_INTERFACES

Address = tuple[str, int]
MAX_CONNECTIONS = 200
TIMEOUT_SECONDS = 30.0
"""How long the sandbox's init process may take to pass its sockets, and the region to accept a connection."""
CHUNK_BYTES = 1 << 16
ACCEPT_RETRY_SECONDS = 0.02
_TRANSIENT_ERRNOS = (errno.ECONNABORTED, errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)


class NetworkBridge:
    """Receives a sandbox's listeners at `path`, and forwards the Nth listener to the Nth of `backends`.

    A wildcard listener forwards to the address that the client connected to, if that is one of `endpoints`.
    """

    def __init__(
        self, path: Path, backends: Sequence[Address], endpoints: Callable[[], Collection[Address]] = tuple
    ) -> None:
        self.path = path
        self._endpoints = endpoints
        self._backends = tuple(backends)
        self._open_sockets: set[socket.socket] = set()
        self._lock = threading.Lock()
        self._connection_slots = threading.Semaphore(MAX_CONNECTIONS)
        self._closed = False
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(str(path))
        path.chmod(0o666)
        self._listener.listen(1)
        self._listener.settimeout(TIMEOUT_SECONDS)
        threading.Thread(target=self._receive_listeners, daemon=True).start()

    def close(self) -> None:
        with self._lock:
            self._closed = True
            sockets, self._open_sockets = self._open_sockets, set()
        for sock in (self._listener, *sockets):
            _shutdown_and_close(sock)

    def _receive_listeners(self) -> None:
        with contextlib.suppress(OSError, ValueError), self._listener:  # the init process may have died
            # Keep this connection open, because the sandbox takes its closing to mean that the grader has exited.
            init_connection = self._track_socket(self._listener.accept()[0])
            init_connection.settimeout(TIMEOUT_SECONDS)
            _, fds, _, _ = socket.recv_fds(init_connection, 16, len(self._backends))
            for fd, backend in zip(fds, self._backends, strict=True):
                listener = self._track_socket(socket.socket(fileno=fd))
                threading.Thread(
                    target=self._accept_connections, args=(listener, backend), daemon=True
                ).start()
            init_connection.sendall(b"1")

    def _accept_connections(self, listener: socket.socket, backend: Address) -> None:
        # If nothing accepted on an open listener, clients would connect and then wait forever.
        with listener, contextlib.suppress(OSError):
            while True:
                try:
                    client, _ = listener.accept()
                except OSError as error:
                    if error.errno not in _TRANSIENT_ERRNOS:
                        return
                    time.sleep(ACCEPT_RETRY_SECONDS)
                    continue
                if not self._connection_slots.acquire(blocking=False):
                    _shutdown_and_close(client)
                    continue
                self._track_socket(client)
                threading.Thread(target=self._forward_connection, args=(client, backend), daemon=True).start()

    def _forward_connection(self, client: socket.socket, backend: Address) -> None:
        try:
            with contextlib.suppress(OSError):
                if (
                    backend[0] == ALL_INTERFACES
                    and (backend := client.getsockname()) not in self._endpoints()
                ):
                    return
                backend_socket = self._track_socket(
                    socket.create_connection(backend, timeout=TIMEOUT_SECONDS)
                )
                for side in (client, backend_socket):
                    side.settimeout(None)
                    side.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                response_thread = threading.Thread(
                    target=_copy_stream, args=(backend_socket, client), daemon=True
                )
                response_thread.start()
                _copy_stream(client, backend_socket)
                response_thread.join()
                self._release_socket(backend_socket)
        finally:
            self._release_socket(client)
            self._connection_slots.release()

    def _track_socket(self, sock: socket.socket) -> socket.socket:
        with self._lock:
            if self._closed:
                sock.close()
                raise OSError("the bridge is closed")
            self._open_sockets.add(sock)
        return sock

    def _release_socket(self, sock: socket.socket) -> None:
        with self._lock:
            self._open_sockets.discard(sock)
        sock.close()


def _copy_stream(source: socket.socket, target: socket.socket) -> None:
    """Copy bytes from `source` to `target` until end of file or an error, then shut `target` down."""
    try:
        while chunk := source.recv(CHUNK_BYTES):
            target.sendall(chunk)
        target.shutdown(socket.SHUT_WR)
    except OSError:
        for side in (source, target):
            with contextlib.suppress(OSError):
                side.shutdown(socket.SHUT_RDWR)


def _shutdown_and_close(sock: socket.socket) -> None:
    # Only shutdown, not close, wakes a thread that is blocked in accept or recv.
    with contextlib.suppress(OSError):
        sock.shutdown(socket.SHUT_RDWR)
    sock.close()
