"""Tells a graded notebook whether a check passes, for code that reads `lab.check(…).passed`.

The client is `respond_while_graded`. It sends an exercise's id, and gets one byte back, so it learns nothing else of
the verdict. No points depend on this.
"""

import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

MAX_REQUEST_BYTES = 32
READ_TIMEOUT_SECONDS = 5.0


class CheckServer:
    def __init__(self, path: Path, is_passed: Callable[[str], bool]) -> None:
        """Listen at `path`, in a folder that no learner's code can write to yet."""
        self._is_passed = is_passed
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(str(path))
        path.chmod(0o666)
        self._listener.listen()
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self) -> None:
        with suppress(OSError):  # The listener was closed.
            while True:
                connection, _ = self._listener.accept()
                with connection, suppress(OSError):
                    connection.settimeout(READ_TIMEOUT_SECONDS)
                    exercise = connection.recv(MAX_REQUEST_BYTES).decode(errors="replace")
                    connection.sendall(bytes([self._is_passed(exercise)]))

    def close(self) -> None:
        with self._listener, suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)  # Closing alone doesn't wake `accept`.
