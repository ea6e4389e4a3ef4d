"""A JupyterHub spawner that forks each learner's JupyterLab from a preloaded process.

Loading JupyterLab and a region takes seconds of CPU time, so thirty learners who sign in at once would wait for
minutes. `docker/workshop/jupyterhub_config.py` uses this spawner.
"""

from __future__ import annotations

import asyncio
import atexit
import contextlib
import sys
import tempfile
import threading
from pathlib import Path

from jupyterhub.spawner import SimpleLocalProcessSpawner  # type: ignore[import-untyped]
from jupyterhub.utils import random_port  # type: ignore[import-untyped]

from aurora_lab.grader.forked import (
    TEMPLATES_FOLDER,
    ForkServerError,
    create_cluster_template,
    fork_program,
    run_fork_server,
)
from aurora_lab.workshop.single_user import FORK_SERVER_VARIABLE

SERVER_MODULE = "aurora_lab.cli.teaching.hub_server"


class _SharedResources:
    """The fork server and the cluster template, which all learners of a hub share."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._exit_stack = contextlib.ExitStack()
        self._started = False
        self._socket: Path | None = None

    def fork_server_socket(self) -> Path | None:
        """Return the fork server's socket, or None if it can't run here. The first call starts it."""
        with self._lock:
            if not self._started:
                self._started = True
                atexit.register(self._exit_stack.close)
                folder = Path(
                    self._exit_stack.enter_context(tempfile.TemporaryDirectory(prefix="aurora-lab-hub-"))
                )
                # when the hub runs as root, the database servers run as another user, who must be able to enter this
                # folder
                folder.chmod(0o755)
                self._socket = self._exit_stack.enter_context(run_fork_server(folder / "own", SERVER_MODULE))
                create_cluster_template(folder / TEMPLATES_FOLDER, "embedded")
            return self._socket


SHARED_RESOURCES = _SharedResources()


class ForkingSpawner(SimpleLocalProcessSpawner):  # type: ignore[misc]
    """JupyterHub's `simple` spawner, but forking. `cmd` holds the arguments for `aurora-lab`."""

    port: int
    cmd: list[str]

    async def start(self) -> tuple[str, int]:
        """Fork the learner's server, and return its address."""
        server = await asyncio.to_thread(SHARED_RESOURCES.fork_server_socket)
        if server is None:
            return await self._start_subprocess()
        self.port = self.port or random_port()
        home = Path(self.home_dir)
        home.mkdir(parents=True, exist_ok=True)
        command = [SERVER_MODULE, *self.cmd, *self.get_args()]
        environment = {**self.get_env(), FORK_SERVER_VARIABLE: str(server)}
        output_fds = (sys.stdout.fileno(), sys.stderr.fileno())
        try:
            child = await asyncio.to_thread(fork_program, server, command, home, environment, output_fds)
        except ForkServerError as error:
            self.log.warning("The fork server isn't responding (%s). Starting a new process instead.", error)
            return await self._start_subprocess()
        child.detach()
        # There is no Popen object for a forked child. The inherited `poll` and `stop` then use the PID alone, as they
        # do for servers that outlive a restart of the hub.
        self.proc = None
        self.pid = child.pid
        return self.ip or "127.0.0.1", self.port

    async def _start_subprocess(self) -> tuple[str, int]:
        arguments = self.cmd
        self.cmd = [sys.executable, "-P", "-m", "aurora_lab.cli", *arguments]
        try:
            address: tuple[str, int] = await super().start()
        finally:
            self.cmd = arguments
        return address
