"""The kernel in which a submission runs: nbval's, but confined, and without long waits for dead or noisy ones."""

from __future__ import annotations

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

from aurora_lab.emulator.runtime.timeouts import StallTimeout
from aurora_lab.grader.confinement import Confined

LOOK_SECONDS = 0.25
"""How often a silent kernel is looked at."""
START_SECONDS = 60.0
BUSY = 1.5
"""The machine may be why a cell isn't done if that took so many times as long as a quiet one would be given."""
COMPUTING = 0.75
"""The part of its time for which a cell that only computes has had a processor."""
LONGEST_SOCKET_FOLDER = 98
"""Bytes: a Unix socket's path has 103 at most on macOS, and those in the folder have names of four, as `/k-1`."""
LOUD_BYTES = 10_000_000
"""What one cell may print and display."""
MESSAGE_BYTES = 300
"""The least that a message counts."""
KEPT_CHARACTERS = 10_000
"""The part of an output that is kept: nobody reads more."""
CHANNELS = ("shell_port", "iopub_port", "stdin_port", "control_port", "hb_port")


class KernelDiedError(Exception):
    """The kernel's process ended while a cell ran, or before."""


class TooLoudError(Exception):
    """A cell printed more than is reasonable."""


def write_connection(folder: Path) -> Path:
    """A connection file in the kernel's own folder: Unix sockets beside it. Returns its path."""
    file = folder / "connection.json"
    connection: dict[str, Any] = {
        **{name: number for number, name in enumerate(CHANNELS, 1)},
        "transport": "ipc",
        "ip": str(folder / "k"),
        "key": secrets.token_hex(16),
        "signature_scheme": "hmac-sha256",
        "kernel_name": "python3",
    }
    file.write_text(json.dumps(connection))
    return file


def kernel_command(connection: Path, aws_socket: Path) -> list[str]:
    """The command that runs a kernel of this Python, and beside it the AWS CLI's server."""
    return [
        sys.executable,
        "-P",
        "-m",
        "aurora_lab.grader.kernel_process",
        str(connection),
        str(aws_socket),
    ]


class GradingKernel(RunningKernel):  # type: ignore[misc]
    """A running kernel. Remembers the last reply, which says `error` where nbval sees nothing."""

    def __init__(self, confined: Confined, connection: Any) -> None:
        """Wait until it answers. Raises KernelDiedError."""
        self.reply: dict[str, Any] = {}
        self.computed = self.held_up = False
        """Whether the last cell that ran out of time did nothing but compute, and whether the machine was busy then."""
        self.confined = confined
        self._outputs: deque[Any] = deque()
        self._loud = 0
        self.kc: Any = BlockingKernelClient()
        self.kc.load_connection_info(connection)
        self.kc.start_channels(stdin=False, hb=False)
        try:
            self._await_ready()
        except BaseException:
            self.close()
            raise

    def _await_ready(self) -> None:
        """Wait until the kernel answers, and its outputs reach us, too."""
        patience = StallTimeout(START_SECONDS)
        with contextlib.suppress(Empty):
            while not patience.expired():
                request = self.kc.kernel_info()
                self.await_reply(request, timeout=START_SECONDS)
                with contextlib.suppress(Empty):
                    self.await_idle(request, timeout=1)
                    return
        raise KernelDiedError(f"The kernel gave no answer within {START_SECONDS:g} seconds.")

    def execute_cell_input(self, cell_input: str, allow_stdin: bool | None = None) -> Any:
        self._loud = 0
        self._outputs.clear()
        self.reply = {}
        self.computed = self.held_up = False
        return super().execute_cell_input(cell_input, allow_stdin)

    def get_message(self, stream: str, timeout: float | None = None) -> Any:
        """The next message of a channel.

        Raises Empty after `timeout` seconds of a quiet machine, KernelDiedError and TooLoudError at once.
        """
        patience = None if timeout is None else StallTimeout(timeout)
        look = LOOK_SECONDS if timeout is None else max(0.01, min(LOOK_SECONDS, timeout))
        while True:
            if stream == "iopub" and self._outputs:
                return self._outputs.popleft()
            try:
                if stream == "iopub":
                    return self._weighed(self.kc.get_iopub_msg(timeout=look))
                # Take its outputs meanwhile, so that they don't pile up.
                self._take_outputs()
                return self.kc.get_shell_msg(timeout=look)
            except Empty:
                if not self.is_alive():
                    raise KernelDiedError(self.confined.ended_by()) from None
                if patience and patience.expired():
                    raise

    def _take_outputs(self) -> None:
        until = monotonic() + LOOK_SECONDS
        with contextlib.suppress(Empty):
            while monotonic() < until:
                self._outputs.append(self._weighed(self.kc.get_iopub_msg(timeout=0)))

    def _weighed(self, message: Any) -> Any:
        """Count a message, and shorten its texts. Raises TooLoudError."""
        content = message["content"]
        texts = [content, *(item for item in content.values() if isinstance(item, dict))]
        for holder in texts:
            for name, value in holder.items():
                if isinstance(value, str):
                    self._loud += len(value)
                    holder[name] = value[:KEPT_CHARACTERS]
        self._loud += MESSAGE_BYTES
        if self._loud > LOUD_BYTES:
            raise TooLoudError(f"It printed more than {LOUD_BYTES // 1_000_000} MB and was stopped.")
        return message

    def await_reply(self, msg_id: str, timeout: float | None = None) -> None:
        """Wait for the reply to a request and keep it. Raises Empty, KernelDiedError, TooLoudError.

        `timeout` counts as long as the machine has time for us. A cell that only computes also ends once it has had as
        many seconds of a processor, however many others want one.
        """
        began, before = monotonic(), None
        patience = StallTimeout(timeout or 0.0)
        while True:
            with contextlib.suppress(Empty):
                message = self.get_message("shell", timeout=min(timeout or 1.0, 1.0))
                if message["parent_header"].get("msg_id") == msg_id:
                    self.reply = dict(message["content"])
                    return
            if timeout is None:
                continue
            if before is None:  # most cells are done before anybody has to ask
                before = self.confined.computed()
            ends, lasted = patience.expired(), monotonic() - began
            if lasted >= timeout:
                self.computed = self.confined.computed() - before >= COMPUTING * timeout
                self.held_up = lasted >= BUSY * timeout
                if ends or self.computed:
                    raise Empty

    def is_alive(self) -> bool:
        return self.confined.alive()

    def interrupt(self) -> None:
        self.kc.control_channel.send(self.kc.session.msg("interrupt_request", {}))

    def stop(self) -> None:
        """End the kernel, dead or alive, and release its resources. May be called twice."""
        if self.kc is not None:
            client, self.kc = self.kc, None
            client.stop_channels()
        self.confined.end()

    close = stop

    def failure(self) -> str:
        """The error in the last reply, on one line; empty if there was none."""
        if self.reply.get("status") == "ok":
            return ""
        name = self.reply.get("ename", self.reply.get("status", "It gave no reply"))
        return one_line(f"{name}: {self.reply.get('evalue', '')}".strip(": "))


def one_line(text: str, longest: int = 400) -> str:
    """A learner's text as it may stand in a report: no control characters, one line, not too long."""
    bare = re.sub(r"\x1b\[[0-9;]*[A-Za-z]", "", text[: 4 * longest])
    line = " ".join("".join(item if item.isprintable() else " " for item in bare).split())
    return line if len(line) <= longest else f"{line[: longest - 1]}…"
