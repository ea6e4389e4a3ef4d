"""Records when a program other than a lesson's kernel, such as psql in a terminal, has last used each instance.

TLS is end to end, so the router can't see what such a client does. But a process that hasn't run has sent nothing.
"""

import os
import socket
import sys
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import psutil

from aurora_lab.emulator.endpoints.addresses import SocketAddress
from aurora_lab.emulator.endpoints.peers import query_socket

Connection = tuple[SocketAddress, SocketAddress]
"""The client's address, and the router's."""


class OutsideClients:
    def __init__(self) -> None:
        self.kernel_pid = 0
        """The kernel that has run a lesson's cell last. Without one, nothing is recorded."""
        self._used_at: dict[str, float] = {}
        self._sessions: dict[tuple[str, int], tuple[Connection, int]] = {}
        """The latest connection and the count of context switches, by instance and process id."""

    def record_connection(self, client: socket.socket, instance: str) -> None:
        if not self.kernel_pid:
            return
        # The region's process has the proxies, and its children are the servers.
        inside = (self.kernel_pid, os.getpid())
        with suppress(OSError, psutil.Error):  # The client has given up.
            connection = client.getpeername(), client.getsockname()
            pid = _find_owner(connection, inside) or _find_owner(connection, reversed(psutil.pids()))
            if (
                pid
                and pid not in inside
                and all(item.pid not in inside for item in psutil.Process(pid).parents())
            ):
                self._sessions[instance, pid] = connection, 0
                self.record_use(instance)

    def record_use(self, instance: str) -> None:
        self._used_at[instance] = time.time()

    def find_last_use(self, instances: Iterable[str]) -> float:
        """Return when an outside client last connected to one of the instances, or was seen to have run, or 0."""
        for (instance, pid), (connection, before) in self._sessions.copy().items():
            switches = -1
            with suppress(OSError, psutil.Error):
                if _find_owner(connection, [pid]):
                    switches = sum(psutil.Process(pid).num_ctx_switches())
            if switches != before:
                self.record_use(instance)
            self._sessions[instance, pid] = connection, switches
            if switches < 0:
                del self._sessions[instance, pid]
        return max((self._used_at.get(instance, 0) for instance in instances), default=0)


def _find_owner(connection: Connection, pids: Iterable[int]) -> int:
    """Return the first of these processes that has the client's socket, or 0. Raises OSError."""
    # On Linux, psutil reads the machine's whole table of sockets, which would slow down every connection.
    entry = query_socket(*connection) if sys.platform == "linux" else None
    for pid in pids:
        with suppress(OSError, psutil.Error):
            if entry:
                for link in reversed(list(Path(f"/proc/{pid}/fd").iterdir())):
                    with suppress(FileNotFoundError):
                        if link.readlink().name == f"socket:[{entry[1]}]":
                            return pid
            elif any(item.laddr == connection[0] for item in psutil.Process(pid).net_connections()):
                return pid
    return 0
