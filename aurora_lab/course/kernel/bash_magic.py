"""Adapts IPython's `%%bash`: it accepts `--lab`, and an interrupt stops everything that the cell has started.

The AWS CLI and psql catch SIGINT, so bash would go on with the next command. IPython doesn't kill it.
"""

import functools
import os
import signal
import threading
import time
from collections.abc import Callable, Collection
from contextlib import suppress
from subprocess import CalledProcessError
from typing import Any

import psutil

from aurora_lab.emulator.runtime.processes import process_tree, wait_for_exit

CellMagic = Callable[[str, str], Any]

LAB_OPTION = "--lab"
"""Marks a lesson's `%%bash` cells. A kernel without the lab passes it on to bash, which then runs nothing."""
EXIT_ON_INTERRUPT = "trap 'exit 130' INT\n"
"""Takes the place of the line `%%bash`, so bash's errors also have the cell's line numbers."""
SHELLS = ("bash", "dash", "sh", "zsh")
GRACE_SECONDS = 5.0
"""How long a program may take to exit by itself. psql cancels its statement, and Terraform saves its state."""


def accept_lab_option(shell: Any) -> None:
    """Let `%%bash --lab` run. Call this only in a kernel that can't reach the user's AWS account."""
    run_bash = shell.find_cell_magic("bash")
    shell.register_magic_function(
        lambda line, cell: run_bash(line.replace(LAB_OPTION, ""), cell), "cell", "bash"
    )


def stop_on_interrupt(run_bash: CellMagic) -> CellMagic:
    """Wrap IPython's `%%bash`, so that an interrupt ends the cell's processes, and raises KeyboardInterrupt."""

    @functools.wraps(run_bash)
    def bash(line: str, cell: str) -> Any:
        if threading.current_thread() is not threading.main_thread():  # which alone handles signals
            return run_bash(line, cell)
        earlier_pids = set(psutil.pids())

        def stop_script(*_: object) -> None:
            signal.signal(signal.SIGINT, previous_handler)
            _stop_new_processes(earlier_pids)

        previous_handler = signal.signal(signal.SIGINT, stop_script)
        try:
            return run_bash(line, EXIT_ON_INTERRUPT + cell)
        except CalledProcessError as error:
            error.cmd = cell.encode(errors="replace")
            raise
        finally:
            if signal.signal(signal.SIGINT, previous_handler) is not stop_script:
                raise KeyboardInterrupt from None

    return bash


def _stop_new_processes(earlier_pids: Collection[int]) -> None:
    """End the new members of the kernel's process group, and their descendants except for daemons."""
    members = []
    for pid in psutil.pids():
        with suppress(OSError, psutil.Error):
            if pid not in earlier_pids and os.getpgid(pid) == os.getpgrp():
                members += process_tree(psutil.Process(pid))
    programs = []
    for process in members:
        with suppress(OSError, psutil.Error):
            if process.name() in SHELLS:  # A subshell doesn't inherit the trap.
                process.kill()
            elif os.getsid(process.pid) == os.getsid(0):
                programs.append(process)
    deadline = time.monotonic() + GRACE_SECONDS
    try:
        for process in programs:
            wait_for_exit(process, deadline - time.monotonic())
    finally:
        for process in programs:
            with suppress(psutil.Error):
                process.kill()
