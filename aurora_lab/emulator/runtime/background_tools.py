"""Finds and signals background tools that are visible as local processes.

A tool is identified by the folder on its command line.
"""

import contextlib
import signal
from collections.abc import Sequence
from pathlib import Path

import psutil

from aurora_lab.emulator.runtime.base import BackgroundTool, BackgroundToolSpec
from aurora_lab.emulator.runtime.processes import (
    freeze,
    is_alive,
    scan_command_lines,
    send_signal,
    thaw,
    wait_for_exit,
)
from aurora_lab.emulator.runtime.resource_usage import memory_bytes

BACKGROUND_TOOLS = frozenset({"pg_receivewal"})
"""The tools that run until they are killed."""
_TOOL_NAME_PREFIX = "pg_"
"""A substring of every background tool's command line."""
_KILL_TIMEOUT_SECONDS = 5.0


class LocalBackgroundTool:
    """A `BackgroundTool` whose process is visible from here, even if it runs in a container."""

    def __init__(self, folder: Path, process: psutil.Process) -> None:
        self.folder = folder
        self._process = process

    def is_running(self) -> bool:
        return is_alive(self._process)

    def kill(self) -> None:
        send_signal([self._process], signal.SIGKILL)
        wait_for_exit(self._process, _KILL_TIMEOUT_SECONDS)

    def freeze(self) -> None:
        freeze(self._process)

    def thaw(self) -> None:
        thaw(self._process)

    def memory_bytes(self) -> int:
        return memory_bytes([self._process.pid])


def tool_arguments(spec: BackgroundToolSpec) -> list[str]:
    """Return the tool's arguments, starting with `-D` and its folder."""
    return ["-D", str(spec.folder), *spec.command[1:]]


def parse_tool_folder(command: Sequence[str]) -> Path | None:
    """Return the `-D` argument of a background tool, or None for any other command line."""
    if len(command) < 3 or command[0].rpartition("/")[2] not in BACKGROUND_TOOLS or command[1] != "-D":
        return None
    return Path(command[2])


def find_local_tools(below: Path) -> dict[Path, BackgroundTool]:
    """Return the visible, running background tools under the folder `below`, by their own folder."""
    tools: dict[Path, BackgroundTool] = {}
    for pid, command in scan_command_lines(_TOOL_NAME_PREFIX):
        folder = parse_tool_folder(command)
        if folder is not None and folder.is_relative_to(below):
            with contextlib.suppress(psutil.Error):
                tool = LocalBackgroundTool(folder, psutil.Process(pid))
                if tool.is_running():
                    tools[folder] = tool
    return tools
