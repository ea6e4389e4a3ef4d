"""Probes whether a PostgreSQL server or a container engine responds, using its wire protocol."""

import socket
import struct

from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.base import ServerSpec

_PROTOCOL_3 = 196608
_STARTUP_PARAMETERS = b"user\0postgres\0database\0postgres\0application_name\0aurora-lab-probe\0\0"
_CANNOT_CONNECT_NOW = "57P03"
"""The server is starting up, shutting down or in recovery. This is the only transient refusal."""


def accepts_connections(host: str, port: int, seconds: float = 1.0) -> bool:
    """Whether the server responds to a startup packet with anything but `cannot_connect_now`.

    A password request counts as accepting, and so does any other error. The connection is then dropped.
    """
    packet = struct.pack("!ii", len(_STARTUP_PARAMETERS) + 8, _PROTOCOL_3) + _STARTUP_PARAMETERS
    try:
        with (
            socket.create_connection((host, port), timeout=seconds) as connection,
            connection.makefile("rb") as response,
        ):
            connection.sendall(packet)
            kind, length = struct.unpack("!ci", response.read(5))
            body = response.read(max(0, length - 4))
    except OSError, struct.error:
        return False
    if len(body) < length - 4:
        return False
    if kind == b"E":
        return parse_sqlstate(body) != _CANNOT_CONNECT_NOW
    return bool(kind == b"R")


def is_server_ready(spec: ServerSpec, pid: int | None = None) -> bool:
    """Whether a server has finished starting. Pass the `pid` of its main process if that is visible.

    The pid file is checked first, because reading it puts no load on the server.
    """
    pid_file = processes.read_pid_file(spec.data)
    if pid_file is None or pid_file.status != "ready" or pid not in (None, pid_file.pid):
        return False
    return accepts_connections("127.0.0.1", spec.port)


def ping_container_engine(path: str, seconds: float) -> None:
    """Ping the container engine at a Unix socket. This takes a millisecond and needs no Docker client.

    Raises OSError if nothing responds, or if the response isn't HTTP.
    """
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(seconds)
        connection.connect(path)
        connection.sendall(b"GET /_ping HTTP/1.0\r\n\r\n")
        if not connection.recv(64).startswith(b"HTTP/1."):
            raise ConnectionError("it is not a container engine")


def parse_sqlstate(body: bytes) -> str:
    """Return the SQLSTATE in the body of an ErrorResponse."""
    for field in body.split(b"\0"):
        if field.startswith(b"C"):
            return field[1:].decode("ascii", "replace")
    return ""
