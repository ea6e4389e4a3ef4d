"""Validates auth tokens for an Aurora MySQL cluster. The servers' plugin calls it (`runtime/mysql/tokens.h`)."""

import os
import threading
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from socketserver import StreamRequestHandler, ThreadingUnixStreamServer

SOCKET_NAME = "tokens.sock"
MAX_REQUEST_BYTES = 32 << 10
MAX_RESPONSE_BYTES = 1000


class TokenValidationServer(ThreadingUnixStreamServer):
    """Listens on a Unix socket in the cluster's folder, where no other program can impersonate it."""

    daemon_threads = True
    request_queue_size = 128

    def __init__(self, folder: Path, token_rejection_reason: Callable[[str, str], str]) -> None:
        """`token_rejection_reason(token, user)` returns why a token is rejected, or "". Raise OSError."""
        self.token_rejection_reason = token_rejection_reason
        (folder / SOCKET_NAME).unlink(missing_ok=True)
        folder_fd = os.open(folder, os.O_RDONLY)  # the folder's path may be too long for a socket address
        try:
            super().__init__(f"/proc/self/fd/{folder_fd}/{SOCKET_NAME}", _TokenRequestHandler)
        finally:
            os.close(folder_fd)
        (folder / SOCKET_NAME).chmod(0o666)  # the servers may run as another user, who owns the folder
        threading.Thread(target=self.serve_forever, args=(0.1,), name="tokens for MySQL", daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class _TokenRequestHandler(StreamRequestHandler):
    server: TokenValidationServer
    timeout = 20.0

    def handle(self) -> None:
        with suppress(OSError):  # the MySQL server has died
            user, _, token = self.rfile.read(MAX_REQUEST_BYTES).decode("utf-8", "replace").partition("\0")
            response = "+"
            if reason := self.server.token_rejection_reason(token, user):
                timestamp = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
                response = " ".join(
                    f"{timestamp} 0 [Warning] IAM authentication failed for {user}: {reason}".split()
                )
            self.wfile.write(response.encode()[:MAX_RESPONSE_BYTES])
