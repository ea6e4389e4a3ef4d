"""The client for a submission's sandboxed kernel.

Unlike nbval's client, it fails fast if the kernel dies or produces too much output.
"""

import contextlib
import json
import re
import secrets
import sys
from collections import deque
from pathlib import Path
from queue import Empty
from time import monotonic
from typing import Any

from jupyter_client.blocking.client import BlockingKernelClient
from nbval.kernel import RunningKernel  # type: ignore[import-untyped]

from aurora_lab.common.timeouts import BUSY_LOAD_FACTOR, StallTimeout
from aurora_lab.common.wording import one_line
from aurora_lab.grader.sandbox.base import SandboxedProcess

POLL_SECONDS = 0.25
"""How often to check that a silent kernel is alive."""
START_TIMEOUT_SECONDS = 60.0
CPU_BOUND_FRACTION = 0.75
"""A cell is CPU-bound if its CPU time is at least this fraction of its timeout."""
MAX_SOCKET_FOLDER_BYTES = 98
"""macOS limits a Unix socket's path to 103 bytes, and a socket's name, such as `/k-1`, takes four of them."""
MAX_OUTPUT_BYTES = 10_000_000
"""The limit for one cell's output."""
MESSAGE_OVERHEAD_BYTES = 300
"""The bytes that each message adds to a cell's output size, on top of its text."""
MAX_STORED_CHARACTERS = 10_000
"""Longer outputs are truncated."""
MAX_QUOTED_CHARACTERS = 70
CHANNEL_PORT_KEYS = ("shell_port", "iopub_port", "stdin_port", "control_port", "hb_port")


class KernelDiedError(Exception):
    """The kernel's process exited before or while a cell ran."""


class OutputLimitError(Exception):
    """A cell's output exceeded MAX_OUTPUT_BYTES."""


def write_connection_file(folder: Path) -> Path:
    """Write a Jupyter connection file for Unix sockets in `folder`, and return its path."""
    file = folder / "connection.json"
    connection: dict[str, Any] = {
        **{name: number for number, name in enumerate(CHANNEL_PORT_KEYS, 1)},
        "transport": "ipc",
        "ip": str(folder / "k"),
        "key": secrets.token_hex(16),
        "signature_scheme": "hmac-sha256",
        "kernel_name": "python3",
    }
    file.write_text(json.dumps(connection))
    return file


def kernel_command(connection_file: Path, aws_socket: Path) -> list[str]:
    """Return the command that runs a kernel and its AWS CLI server with this Python."""
    return [
        sys.executable,
        "-P",
        "-m",
        "aurora_lab.grader.kernel_process",
        str(connection_file),
        str(aws_socket),
    ]


class GradingKernel(RunningKernel):  # type: ignore[misc]
    """A running sandboxed kernel. It keeps the last reply, which shows errors that nbval misses."""

    def __init__(self, process: SandboxedProcess, connection: Any) -> None:
        """Connect and wait until the kernel responds. Raise KernelDiedError if it doesn't."""
        self.reply: dict[str, Any] = {}
        self.was_cpu_bound = self.was_machine_busy = False
        """Both flags describe the last cell that timed out."""
        self.process = process
        self._outputs: deque[Any] = deque()
        self._output_bytes = 0
        self.kc: Any = BlockingKernelClient()
        self.kc.load_connection_info(connection)
        self.kc.start_channels(stdin=False, hb=False)
        try:
            self._await_ready()
        except BaseException:
            self.close()
            raise

    def _await_ready(self) -> None:
        """Wait until the kernel replies and its output channel is connected."""
        stall_timeout = StallTimeout(START_TIMEOUT_SECONDS)
        with contextlib.suppress(Empty):
            while not stall_timeout.expired():
                request = self.kc.kernel_info()
                self.await_reply(request, timeout=START_TIMEOUT_SECONDS)
                with contextlib.suppress(Empty):
                    self.await_idle(request, timeout=1)
                    return
        raise KernelDiedError(f"The kernel didn't respond within {START_TIMEOUT_SECONDS:g} seconds.")

    def execute_cell_input(self, cell_input: str, allow_stdin: bool | None = None) -> Any:
        self._output_bytes = 0
        self._outputs.clear()
        self.reply = {}
        self.was_cpu_bound = self.was_machine_busy = False
        return super().execute_cell_input(cell_input, allow_stdin)

    def get_message(self, stream: str, timeout: float | None = None) -> Any:
        """Return the next message of a channel.

        Raise Empty after `timeout` seconds, stretched by the load factor. Raise KernelDiedError or OutputLimitError
        without waiting for the timeout.
        """
        stall_timeout = None if timeout is None else StallTimeout(timeout)
        poll_seconds = POLL_SECONDS if timeout is None else max(0.01, min(POLL_SECONDS, timeout))
        while True:
            if stream == "iopub" and self._outputs:
                return self._outputs.popleft()
            try:
                if stream == "iopub":
                    return self._count_and_truncate(self.kc.get_iopub_msg(timeout=poll_seconds))
                # Drain the outputs while waiting, so that they don't pile up.
                self._drain_outputs()
                return self.kc.get_shell_msg(timeout=poll_seconds)
            except Empty:
                if not self.is_alive():
                    raise KernelDiedError(self.process.exit_reason()) from None
                if stall_timeout and stall_timeout.expired():
                    raise

    def _drain_outputs(self) -> None:
        deadline = monotonic() + POLL_SECONDS
        with contextlib.suppress(Empty):
            while monotonic() < deadline:
                self._outputs.append(self._count_and_truncate(self.kc.get_iopub_msg(timeout=0)))

    def _count_and_truncate(self, message: Any) -> Any:
        """Add a message to the cell's output size and truncate its texts. Raise OutputLimitError over the limit."""
        content = message["content"]
        mappings = [content, *(item for item in content.values() if isinstance(item, dict))]
        for mapping in mappings:
            for name, value in mapping.items():
                if isinstance(value, str):
                    self._output_bytes += len(value)
                    mapping[name] = value[:MAX_STORED_CHARACTERS]
        self._output_bytes += MESSAGE_OVERHEAD_BYTES
        if self._output_bytes > MAX_OUTPUT_BYTES:
            raise OutputLimitError(
                f"It printed more than {MAX_OUTPUT_BYTES // 1_000_000} MB and was stopped."
            )
        return message

    def await_reply(self, msg_id: str, timeout: float | None = None) -> None:
        """Wait for the reply to a request and store it. Raise Empty, KernelDiedError or OutputLimitError.

        `timeout` is stretched by the load factor. However, a CPU-bound cell times out once it has used about
        `timeout` seconds of CPU time, whatever the load.
        """
        started_at = monotonic()
        cpu_before = None
        stall_timeout = StallTimeout(timeout or 0.0)
        while True:
            with contextlib.suppress(Empty):
                message = self.get_message("shell", timeout=min(timeout or 1.0, 1.0))
                if message["parent_header"].get("msg_id") == msg_id:
                    self.reply = dict(message["content"])
                    return
            if timeout is None:
                continue
            if cpu_before is None:  # measured lazily, since most cells finish before this
                cpu_before = self.process.cpu_seconds()
            expired = stall_timeout.expired()
            elapsed = monotonic() - started_at
            if elapsed >= timeout:
                self.was_cpu_bound = self.process.cpu_seconds() - cpu_before >= CPU_BOUND_FRACTION * timeout
                self.was_machine_busy = elapsed >= BUSY_LOAD_FACTOR * timeout
                if expired or self.was_cpu_bound:
                    raise Empty

    def is_alive(self) -> bool:
        return self.process.is_alive()

    def interrupt(self) -> None:
        self.kc.control_channel.send(self.kc.session.msg("interrupt_request", {}))

    def stop(self) -> None:
        """Kill the kernel if it is alive, and release its resources. May be called twice."""
        if self.kc is not None:
            client, self.kc = self.kc, None
            client.stop_channels()
        self.process.terminate()

    close = stop

    def last_error(self) -> str:
        """Return the error of the last reply as one line, or "" if it succeeded."""
        if self.reply.get("status") == "ok":
            return ""
        name = self.reply.get("ename", self.reply.get("status", "The kernel didn't reply"))
        return sanitize_line(f"{name}: {self.reply.get('evalue', '')}".strip(": "))


def sanitize_line(text: str, max_length: int = 400) -> str:
    """Make untrusted text safe for a report: one line of limited length, without control characters."""
    uncolored = re.sub(r"\x1b\[[0-9;]*[A-Za-z]", "", text[: 4 * max_length])
    line = one_line("".join(character if character.isprintable() else " " for character in uncolored))
    return line if len(line) <= max_length else f"{line[: max_length - 1]}…"


def quote_first_line(source: str) -> str:
    """Return a cell's first line of code, in a form that can stand between backticks."""
    lines = (line.strip() for line in source.splitlines() if not line.lstrip().startswith(("#", "%%")))
    return sanitize_line(next(filter(None, lines), "")[:MAX_QUOTED_CHARACTERS]).replace("`", "'")
