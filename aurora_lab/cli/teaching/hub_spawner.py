"""Starts each learner's JupyterLab by forking one process that has loaded it: a whole class signs in at once.

`docker/workshop/jupyterhub_config.py` names it. Loading JupyterLab and a region takes seconds of a processor, and
thirty learners would wait minutes for it.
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

from aurora_lab.cli.teaching.serving import FORK_SERVER
from aurora_lab.grader.forked import TEMPLATES, NoServerError, fork_server, make_template, program

SERVER = "aurora_lab.cli.teaching.hub_server"


class _Class:
    """What the learners of one hub share: the fork server, and a cluster template to copy."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._ended = contextlib.ExitStack()
        self._begun = False
        self._server: Path | None = None

    def server(self) -> Path | None:
        """The fork server's socket, or None if it can't run here. It starts with the first learner."""
        with self._lock:
            if not self._begun:
                self._begun = True
                atexit.register(self._ended.close)
                folder = Path(
                    self._ended.enter_context(tempfile.TemporaryDirectory(prefix="aurora-lab-hub-"))
                )
                folder.chmod(0o755)  # the servers' user walks through it where this is root
                self._server = self._ended.enter_context(fork_server(folder / "own", SERVER))
                make_template(folder / TEMPLATES, "embedded")
            return self._server


SHARED = _Class()


class ForkingSpawner(SimpleLocalProcessSpawner):  # type: ignore[misc]
    """JupyterHub's `simple` spawner, whose `cmd` is the arguments of `aurora-lab`."""

    port: int
    cmd: list[str]

    async def start(self) -> tuple[str, int]:
        """Fork the learner's server, and return its address."""
        server = await asyncio.to_thread(SHARED.server)
        if server is None:
            return await self._as_program()
        self.port = self.port or random_port()
        home = Path(self.home_dir)
        home.mkdir(parents=True, exist_ok=True)
        command = [SERVER, *self.cmd, *self.get_args()]
        environment = {**self.get_env(), FORK_SERVER: str(server)}
        files = (sys.stdout.fileno(), sys.stderr.fileno())
        try:
            child = await asyncio.to_thread(program, server, command, home, environment, files)
        except NoServerError as error:
            self.log.warning("The fork server does not answer (%s): starting a program instead.", error)
            return await self._as_program()
        child.let_go()
        # `poll` and `stop` do without a Popen, as they do for servers that a hub finds running when it starts.
        self.proc, self.pid = None, child.pid
        return self.ip or "127.0.0.1", self.port

    async def _as_program(self) -> tuple[str, int]:
        arguments = self.cmd
        self.cmd = [sys.executable, "-P", "-m", "aurora_lab.cli", *arguments]
        try:
            address: tuple[str, int] = await super().start()
        finally:
            self.cmd = arguments
        return address
