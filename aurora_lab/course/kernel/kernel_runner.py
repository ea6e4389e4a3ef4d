"""Runs a lesson's cells outside Jupyter, in a kernel that uses the running region."""

import contextlib
import math
import re
import subprocess
import tempfile
from pathlib import Path
from queue import Empty
from typing import Any

from jupyter_client.manager import KernelManager

from aurora_lab.common.environment import jupyter_environment
from aurora_lab.common.timeouts import StallTimeout, load_factor
from aurora_lab.common.type_aliases import Document, Environment, LineWriter
from aurora_lab.course.kernel.launcher import LabKernelSpecManager
from aurora_lab.course.places import CourseError
from aurora_lab.course.views.live_map import MAP_MODE_ENV_VAR
from aurora_lab.emulator.runtime.ownership import temp_prefix

POLL_SECONDS = 0.25
"""How often to check that a silent kernel is alive."""

INTERRUPT_TIMEOUT_SECONDS = 10.0
"""How long to wait for an interrupted cell to end."""

START_TIMEOUT_SECONDS = 60.0


def start_kernel(stack: contextlib.ExitStack, **options: Any) -> tuple[Any, Any]:
    """Start a kernel that ends with `stack`, and return its manager and client. Raises CourseError.

    It uses Unix sockets. Jupyter chooses TCP ports before the kernel binds them, so when a whole class starts kernels,
    another process may take one.
    """
    # On macOS, the usual folder's path is too long for a socket.
    sockets = stack.enter_context(
        tempfile.TemporaryDirectory(prefix=temp_prefix("kernel", "/tmp"), dir="/tmp")
    )
    manager = KernelManager(
        # The user's `python3` kernel may belong to another environment.
        kernel_spec_manager=LabKernelSpecManager(kernel_dirs=[]),
        transport="ipc",
        ip=str(Path(sockets, "k")),
    )
    manager.start_kernel(**options)
    stack.callback(manager.shutdown_kernel, now=True)
    client = manager.client()
    client.start_channels()
    stack.callback(client.stop_channels)
    try:
        client.wait_for_ready(timeout=START_TIMEOUT_SECONDS * load_factor())
    except RuntimeError as error:
        raise CourseError(f"The lesson's kernel didn't start ({error}). Run the command again.") from error
    return manager, client


class KernelRunner:
    """Runs cells in a kernel of this Python, and streams their output to `write`."""

    def __init__(self, folder: Path, environment: Environment, lesson: str, write: LineWriter) -> None:
        self._folder = folder
        self._environment = dict(environment)
        self._lesson = lesson
        self._write = write
        self._kernel: Any = None
        self._client: Any = None
        self._cleanup = contextlib.ExitStack()
        self.was_interrupted = False

    def run(self, source: str) -> bool:
        """Run a cell, and return whether it succeeded. Ctrl+C is forwarded to the kernel."""
        self._ensure_kernel()
        request_id = self._execute(source)
        try:
            return self._stream_output(request_id)
        except KeyboardInterrupt as interrupt:
            if type(interrupt) is not KeyboardInterrupt:  # SIGTERM or a closed terminal must end the program
                raise
            self.was_interrupted = True
            self._kernel.interrupt_kernel()
            self._stream_output(request_id, INTERRUPT_TIMEOUT_SECONDS)
            self._write("\nInterrupted.\n")
            return False

    def close(self) -> None:
        self._cleanup.close()
        self._kernel = None

    def _ensure_kernel(self) -> None:
        if self._kernel is not None and self._kernel.is_alive():
            return
        self.close()
        # A private IPython folder skips the user's startup files.
        ipython = Path(self._environment.get("AURORA_LAB_HOME", self._folder), "course", "ipython")
        ipython.mkdir(parents=True, exist_ok=True)
        self._kernel, self._client = start_kernel(
            self._cleanup,
            cwd=str(self._folder),
            # Maps are printed as text, so they can't be live.
            env={
                **jupyter_environment(self._environment),
                "IPYTHONDIR": str(ipython),
                MAP_MODE_ENV_VAR: "still",
            },
            # Cell output arrives as messages. These streams carry only the kernel's logs.
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        # Make the kernel record the evidence variables for the checks.
        self._stream_output(
            self._execute(f"from aurora_lab import lab\nlab.track_evidence({self._lesson!r})\ndel lab")
        )

    def _execute(self, source: str) -> str:
        # By default, a kernel drops requests that arrive soon after an error.
        return str(self._client.execute(source, allow_stdin=False, stop_on_error=False))

    def _stream_output(self, request_id: str, seconds: float = math.inf) -> bool:
        """Print a request's output until it finishes, and return whether it succeeded."""
        succeeded = True
        timeout = StallTimeout(seconds)
        while not timeout.expired():
            try:
                message = self._client.get_iopub_msg(timeout=POLL_SECONDS)
            except Empty:
                if not self._kernel.is_alive():
                    self._write("The kernel has exited. The next cell starts a new one.\n")
                    return False
                continue
            if message["parent_header"].get("msg_id") != request_id:
                continue
            kind = message["msg_type"]
            content = message["content"]
            if kind == "status" and content["execution_state"] == "idle":
                return succeeded
            succeeded = succeeded and kind != "error"
            self._print_message(kind, content)
        return False

    def _print_message(self, kind: str, content: Document) -> None:
        if kind == "stream":
            self._write(content["text"])
        elif kind in ("execute_result", "display_data"):
            with contextlib.suppress(KeyError):
                self._write(content["data"]["text/plain"] + "\n")
        elif kind == "error":
            # The last lines describe the error. The others are mostly frames of the lab's code.
            text = re.sub(r"\x1b\[[0-9;]*m", "", "\n".join(content["traceback"]))
            self._write("\n".join(text.splitlines()[-4:]) + "\n")
