"""Runs the program under test, and collects its output and the writes that it confirms."""

import contextlib
import os
import re
import signal
import subprocess
import threading
import time
from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO

import click
import psutil

from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.endpoints.addresses import SocketAddress
from aurora_lab.emulator.runtime import ownership
from aurora_lab.testing.drill.output import OutputLine
from aurora_lab.testing.name_resolution import ResolutionStrategy

CONFIRMATION_PATTERN = re.compile(r"\bconfirmed (\S+) (\S+)\s*$")
"""Matches the line with which a program reports a row as stored. The groups are the table and the key."""
MAX_OUTPUT_LINES = 1000
"""The number of output lines to keep. After an error in node-postgres, Node.js prints the whole connection object,
which takes nearly 500 lines.
"""
STOP_TIMEOUT_SECONDS = 5.0


@dataclass(frozen=True, slots=True)
class ConfirmedWrite:
    """A row that the program has reported as stored."""

    at: float
    table: str
    key: str


class ProgramUnderTest:
    """A command that can be started and stopped repeatedly. All of its output is copied to `log`."""

    def __init__(
        self,
        command: Sequence[str],
        environment: Environment,
        strategy: ResolutionStrategy,
        log: IO[str] | None,
    ) -> None:
        self._command = [*strategy.command_prefix, *command]
        self._environment = {**environment, **strategy.variables}
        self._log = log
        self.resolution = strategy
        self._lines: deque[OutputLine] = deque(maxlen=MAX_OUTPUT_LINES)
        self._reader: threading.Thread | None = None
        self.start_count = 0
        self.confirmed_writes: list[ConfirmedWrite] = []
        self._process_group_file: Path | None = None
        self._process: subprocess.Popen[str] | None = None

    def start(self) -> None:
        """Start the program. Raise OSError if it can't be executed."""
        self._lines.clear()
        self.start_count += 1
        self._process = ownership.popen_owned(
            self._command,
            env={**self._environment, **ownership.owner_environment()},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            encoding="utf-8",
            errors="replace",
            start_new_session=True,
        )
        self._process_group_file = ownership.record_process_group(self._process.pid)
        self._reader = threading.Thread(target=self._read_output, args=(self._process.stdout,), daemon=True)
        self._reader.start()

    @property
    def exit_code(self) -> int | None:
        """The exit code, or None while the program runs."""
        return self._process.poll() if self._process else None

    @property
    def loaded_files(self) -> list[str]:
        """The files that the program's running processes have mapped into memory or opened."""
        paths: list[str] = []
        for process in self._processes():
            with contextlib.suppress(psutil.Error, AttributeError):  # not available on macOS
                paths += [mapping.path for mapping in process.memory_maps()]
            with contextlib.suppress(psutil.Error):
                paths += [file.path for file in process.open_files()]
        return paths

    def client_addresses(self, port: int) -> set[SocketAddress]:
        """Return the local (address, port) of each of the program's IPv4 connections to `port`."""
        addresses: set[SocketAddress] = set()
        for process in self._processes():
            with contextlib.suppress(psutil.Error):
                local_addresses = [
                    connection.laddr
                    for connection in process.net_connections("tcp")
                    if port in connection.raddr
                ]
                addresses |= {
                    (address[0].removeprefix("::ffff:"), address[1]) for address in local_addresses if address
                }
        return {address for address in addresses if ":" not in address[0]}

    def _processes(self) -> list[psutil.Process]:
        if self._process is not None:
            with contextlib.suppress(psutil.Error):
                root = psutil.Process(self._process.pid)
                return [root, *root.children(recursive=True)]
        return []

    def recent_output(self, since: float = 0.0) -> list[str]:
        """Return the lines printed after the Unix time `since`, without confirmations."""
        return [line for _, line in self.timestamped_output(since)]

    def timestamped_output(self, since: float) -> list[OutputLine]:
        """Return `recent_output` as (timestamp, line) pairs."""
        if self._reader is not None and self.exit_code is not None:
            self._reader.join(1)
        return [
            (at, line)
            for at, line in list(self._lines)
            if at > since and not CONFIRMATION_PATTERN.search(line)
        ]

    @contextlib.contextmanager
    def pause(self) -> Iterator[None]:
        """Suspend the program's process group while the block runs."""
        try:
            self._send_signal(signal.SIGSTOP)
            yield
        finally:
            self._send_signal(signal.SIGCONT)

    def kill(self) -> None:
        self._send_signal(signal.SIGKILL)

    def _send_signal(self, signum: int) -> None:
        if process := self._process:  # another thread may stop it meanwhile
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(process.pid, signum)

    def stop(self) -> None:
        """Stop the program's process group with SIGTERM, then SIGKILL."""
        if self._process is None:
            return
        for signum in (signal.SIGTERM, signal.SIGKILL):
            self._send_signal(signum)
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(STOP_TIMEOUT_SECONDS)
        if self._reader is not None:
            self._reader.join(STOP_TIMEOUT_SECONDS)
        self._process = None
        if self._process_group_file is not None:
            self._process_group_file.unlink(missing_ok=True)

    def _read_output(self, output: IO[str]) -> None:
        with output:
            for raw_line in output:
                # Even into a pipe, Python colors its tracebacks if FORCE_COLOR is set, as it is in a notebook.
                line = click.unstyle(raw_line)
                self._lines.append((time.time(), line.rstrip("\n")))
                if match := CONFIRMATION_PATTERN.search(line):
                    table = match[1].rpartition(".")[2].strip('"')
                    self.confirmed_writes.append(ConfirmedWrite(time.time(), table, match[2].strip("\"'")))
                if self._log is not None:
                    self._log.write(raw_line)
                    self._log.flush()
