"""Tells an Aurora MySQL cluster's servers whether a token is good; their plugin asks (`runtime/mysql/tokens.h`)."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from socketserver import StreamRequestHandler, ThreadingUnixStreamServer

SOCKET = "tokens.sock"
LONGEST_QUESTION, LONGEST_ANSWER = 32 << 10, 1000


class Judge(ThreadingUnixStreamServer):
    """Listens in a cluster's folder, so no other program can answer in its place. Raises OSError."""

    daemon_threads = True
    request_queue_size = 128

    def __init__(self, folder: Path, why_not: Callable[[str, str], str]) -> None:
        """`why_not`: why a token does not let a user in."""
        self.why_not = why_not
        (folder / SOCKET).unlink(missing_ok=True)
        handle = os.open(folder, os.O_RDONLY)  # its path may be too long for an address
        try:
            super().__init__(f"/proc/self/fd/{handle}/{SOCKET}", _Question)
        finally:
            os.close(handle)
        (folder / SOCKET).chmod(0o666)  # servers may have another user, whose folder it is
        threading.Thread(target=self.serve_forever, args=(0.1,), name="tokens for MySQL", daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class _Question(StreamRequestHandler):
    server: Judge
    timeout = 20.0

    def handle(self) -> None:
        with suppress(OSError):  # the server has died
            user, _, token = self.rfile.read(LONGEST_QUESTION).decode("utf-8", "replace").partition("\0")
            answer = "+"
            if why := self.server.why_not(token, user):
                at = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
                answer = " ".join(f"{at} 0 [Warning] IAM authentication failed for {user}: {why}".split())
            self.wfile.write(answer.encode()[:LONGEST_ANSWER])
