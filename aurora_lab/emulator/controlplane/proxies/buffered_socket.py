"""A socket on the proxies' event loop, which buffers data that the peer can't accept yet."""

import socket
import ssl
import struct
from asyncio import AbstractEventLoop
from collections.abc import Callable
from contextlib import suppress

from aurora_lab.emulator.controlplane.pgwire.messages import MAX_MESSAGE_BYTES, ClosedError

MESSAGE_HEADER = struct.Struct("!BI")
"""A message's type and length. The length includes its own four bytes."""
MAX_TLS_RECORD_BYTES = 16 * 1024
"""OpenSSL returns at most one record for each read."""
MAX_SEND_BUFFER_BYTES = 1 << 20
"""When more than this is buffered for a slow receiver, reading from the sender pauses until the buffer drains."""
_WOULD_BLOCK_ERRORS = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


class BufferedSocket:
    """A non-blocking socket with send and receive buffers. Call its methods on the event loop."""

    def __init__(
        self,
        loop: AbstractEventLoop,
        connection: socket.socket,
        on_readable: Callable[[], None],
        initial_data: bytes = b"",
    ) -> None:
        """`on_readable` is called when there is data to `receive`. `initial_data` was already read from the socket."""
        connection.setblocking(False)
        self._loop = loop
        self._connection = connection
        self._on_readable = on_readable
        self._fd = connection.fileno()
        self._receive_buffer = bytearray(initial_data)
        self._needed_bytes = 0
        self._send_buffer = bytearray()
        self.sender: BufferedSocket | None = None
        """The socket whose data is forwarded to this one. It is paused while the send buffer is full."""
        self._is_reading = False
        self.resume_reading()

    def receive(self) -> bytes:
        """Return the received data, which starts at a message boundary, or b"" until a partial message is complete.

        Pass a trailing partial message to `push_back`. Raises ClosedError, OSError.
        """
        try:
            chunk = self._connection.recv(MAX_TLS_RECORD_BYTES)
        except _WOULD_BLOCK_ERRORS:
            return b""
        if not chunk:
            raise ClosedError
        if not self._receive_buffer:
            return chunk
        self._receive_buffer += chunk
        return self.take_buffered() if len(self._receive_buffer) >= self._needed_bytes else b""

    def take_buffered(self) -> bytes:
        """Return the contents of the receive buffer, and clear it."""
        data = bytes(self._receive_buffer)
        self._receive_buffer.clear()
        return data

    def push_back(self, data: bytes) -> None:
        """Buffer the start of a message until the rest arrives. Raise ClosedError if its length is invalid."""
        self._needed_bytes = MESSAGE_HEADER.size
        if len(data) >= MESSAGE_HEADER.size:
            length = MESSAGE_HEADER.unpack_from(data)[1]
            if not 4 <= length <= MAX_MESSAGE_BYTES:
                raise ClosedError
            self._needed_bytes = 1 + length
        self._receive_buffer += data

    def send(self, data: bytes | bytearray) -> None:
        """Send as much as possible now, and the rest later. Raises OSError."""
        if not self._send_buffer and len(data) <= MAX_TLS_RECORD_BYTES:
            try:
                sent = self._connection.send(data)
                if sent == len(data):
                    return
                data = data[sent:]
            except _WOULD_BLOCK_ERRORS:
                pass
        if not self._send_buffer:
            self._loop.add_writer(self._fd, self._flush_send_buffer)
        self._send_buffer += data
        if self.sender is not None and len(self._send_buffer) > MAX_SEND_BUFFER_BYTES:
            self.sender.pause_reading()

    def resume_reading(self) -> None:
        if not self._is_reading and self._fd >= 0:
            self._is_reading = True
            self._loop.add_reader(self._fd, self._on_readable)

    def pause_reading(self) -> None:
        """Stop reading, so that new data stays in the kernel's buffers."""
        if self._is_reading:
            self._is_reading = False
            self._loop.remove_reader(self._fd)

    def detach(self) -> bytes:
        """Remove the socket from the event loop, and return the unsent data."""
        self.pause_reading()
        if self._fd >= 0:
            self._loop.remove_writer(self._fd)
            self._fd = -1
        return bytes(self._send_buffer)

    def _flush_send_buffer(self) -> None:
        try:
            while self._send_buffer:
                # After a failed send, OpenSSL rejects a retry with less data than before. Sending at most one TLS
                # record at a time keeps a retry from being shorter.
                sent = self._connection.send(self._send_buffer[:MAX_TLS_RECORD_BYTES])
                del self._send_buffer[:sent]
        except _WOULD_BLOCK_ERRORS:
            pass
        except OSError:
            self._send_buffer.clear()
            # Shut the socket down, so that the reading side notices the error. Bypass `SSLSocket.shutdown`, after
            # which the socket would continue without TLS.
            with suppress(OSError):
                socket.socket.shutdown(self._connection, socket.SHUT_RDWR)
        if not self._send_buffer:
            self._loop.remove_writer(self._fd)
            if self.sender is not None:
                self.sender.resume_reading()
