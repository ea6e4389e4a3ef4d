"""The program that goes through the drill: a process, what it prints, and the writes that it confirms."""

from __future__ import annotations

import contextlib
import os
import re
import signal
import subprocess
import threading
import time
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO

import psutil

from aurora_lab.emulator.runtime import ownership
from aurora_lab.testing.names import Way

CONFIRMED = re.compile(r"\bconfirmed (\S+) (\S+)\s*$")
"""The line by which a program says that it believes a row to be stored: its table, and its key."""
KEPT_LINES = 1000
"""Node.js prints nearly 500 after an error in node-postgres: the whole connection."""
END_SECONDS = 5.0


@dataclass(frozen=True, slots=True)
class Claim:
    """A row that the program believes to be stored."""

    at: float
    table: str
    key: str


class Program:
    """Runs a command, again after each end. `log` gets everything that it prints."""

    def __init__(
        self, command: Sequence[str], environment: Mapping[str, str], way: Way, log: IO[str] | None
    ) -> None:
        self._command = [*way.prefix, *command]
        self._environment = {**environment, **way.settings}
        self._log = log
        self._lines: deque[tuple[float, str]] = deque(maxlen=KEPT_LINES)
        self._reader: threading.Thread | None = None
        self.claims: list[Claim] = []
        self._note: Path | None = None
        self._process: subprocess.Popen[str] | None = None

    def start(self) -> None:
        """Raises OSError if there is no such program."""
        self._lines.clear()
        self._process = ownership.popen(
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
        self._note = ownership.record_process_group(self._process.pid)
        self._reader = threading.Thread(target=self._read, args=(self._process.stdout,), daemon=True)
        self._reader.start()

    @property
    def exit_code(self) -> int | None:
        """None while it runs."""
        return self._process.poll() if self._process else None

    @property
    def loaded(self) -> list[str]:
        """The files that its processes have loaded, while it runs."""
        found: list[str] = []
        for process in self._processes():
            with contextlib.suppress(psutil.Error, AttributeError):  # macOS doesn't tell
                found += [part.path for part in process.memory_maps()]
        return found

    def connections(self, port: int) -> set[tuple[str, int]]:
        """Its own address and port, for each of its connections to `port`."""
        found: set[tuple[str, int]] = set()
        for process in self._processes():
            with contextlib.suppress(psutil.Error):
                ends = [each.laddr for each in process.net_connections("tcp") if port in each.raddr]
                found |= {(end[0].removeprefix("::ffff:"), end[1]) for end in ends if end}
        return {end for end in found if ":" not in end[0]}

    def _processes(self) -> list[psutil.Process]:
        if self._process is not None:
            with contextlib.suppress(psutil.Error):
                first = psutil.Process(self._process.pid)
                return [first, *first.children(recursive=True)]
        return []

    def last_lines(self, since: float = 0.0) -> list[str]:
        """What it printed last, without the writes that it confirmed. `since` is in seconds since the epoch."""
        return [line for _, line in self.timed_lines(since)]

    def timed_lines(self, since: float) -> list[tuple[float, str]]:
        """`last_lines`, each with its moment."""
        if self._reader is not None and self.exit_code is not None:
            self._reader.join(1)
        return [(at, line) for at, line in list(self._lines) if at > since and not CONFIRMED.search(line)]

    def stop(self) -> None:
        """End it with all its processes, gently at first."""
        if self._process is None:
            return
        for number in (signal.SIGTERM, signal.SIGKILL):
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(self._process.pid, number)
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(END_SECONDS)
        if self._reader is not None:
            self._reader.join(END_SECONDS)
        self._process = None
        if self._note is not None:
            self._note.unlink(missing_ok=True)

    def _read(self, output: IO[str]) -> None:
        with output:
            for line in output:
                self._lines.append((time.time(), line.rstrip("\n")))
                if found := CONFIRMED.search(line):
                    table = found[1].rpartition(".")[2].strip('"')
                    self.claims.append(Claim(time.time(), table, found[2].strip("\"'")))
                if self._log is not None:
                    self._log.write(line)
                    self._log.flush()
