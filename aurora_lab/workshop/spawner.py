"""JupyterHub's local spawner for one server. It forks each learner's JupyterLab from a preloaded process.

Loading JupyterLab and a region takes seconds of CPU time, so thirty learners who sign in at once would wait for
minutes. `accounts.py` provides each learner's Unix user, and `isolation.py` changes to it.
"""

import asyncio
import atexit
import json
import os
import tempfile
import threading
from contextlib import ExitStack, suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any

import psutil
from jupyterhub.spawner import SimpleLocalProcessSpawner  # type: ignore[import-untyped]
from jupyterhub.utils import random_port  # type: ignore[import-untyped]

from aurora_lab.common.environment import CA_VARIABLES
from aurora_lab.course.places import find_builtin_course, find_places
from aurora_lab.emulator.runtime.package_cache import SHARED_CACHE
from aurora_lab.grader.forked import (
    TEMPLATES_FOLDER,
    ForkServerError,
    create_cluster_template,
    fork_program,
    run_fork_server,
)
from aurora_lab.grader.sandbox.base import ResourceLimits
from aurora_lab.grader.sandbox.paths import hidden_folders, links_to, visible_paths
from aurora_lab.workshop.accounts import ensure_account, run_tool
from aurora_lab.workshop.single_user import FORK_SERVER_VARIABLE

SERVER_MODULE = "aurora_lab.cli.teaching.hub_server"
LOGS_FOLDER = "logs"
MEMORY_LIMIT_BYTES = 2 << 30
MAX_PROCESSES = 2000
"""For one learner, including threads."""


class _SharedResources:
    """The fork server, which only root can reach, and what all learners may read."""

    root: Path
    visible: list[Path]
    hidden: set[Path]

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._exit_stack = ExitStack()
        self._socket: Path | None = None
        atexit.register(self._exit_stack.close)

    def fork_server_socket(self, broken: Path | None = None) -> Path:
        """Start the fork server at the first call, and in place of a `broken` one. Raises OSError."""
        with self._lock:
            if self._socket in (None, broken):
                enter = self._exit_stack.enter_context
                folder = Path(enter(tempfile.TemporaryDirectory(prefix="aurora-lab-hub-")))
                folder.chmod(0o755)  # The template's server doesn't run as root.
                if templates := create_cluster_template(folder / TEMPLATES_FOLDER, "embedded"):
                    run_tool("chmod", "-R", "a+rX", templates)
                (root := folder / "root").mkdir()
                self.root, self.visible = root, _list_visible(folder / TEMPLATES_FOLDER)
                self.hidden = set(hidden_folders()) - {find_builtin_course().checks}
                # Root's bytecode would end up in the teacher's clone.
                environment = {"PYTHONDONTWRITEBYTECODE": "1"}
                self._socket = enter(run_fork_server(folder / "own", SERVER_MODULE, environment=environment))
            if not self._socket:
                raise OSError("The hub's fork server didn't start.")
            return self._socket


SHARED_RESOURCES = _SharedResources()


def _list_visible(templates: Path) -> list[Path]:
    """Of the teacher's files, learners see only Python, uv and the course without its solutions."""
    system = (Path("/etc"), Path("/etc/resolv.conf").resolve().parent, SHARED_CACHE)
    named = (Path(os.environ[name]) for name in ("UV", *CA_VARIABLES) if os.environ.get(name))
    return visible_paths(*system, *named, templates, *list_course_paths())


def list_course_paths() -> list[Path]:
    """Return the course's files and folders that learners need, with ours, from which it may take lessons."""
    paths = (
        path
        for course in {find_places(), find_builtin_course()}
        for path in (course.course_file, course.lessons, course.checks, course.glossary)
    )
    return list(filter(Path.exists, paths))


class ForkingSpawner(SimpleLocalProcessSpawner):  # type: ignore[misc]
    """`cmd` holds the arguments for `aurora-lab`."""

    port: int
    pid: int

    async def start(self) -> tuple[str, int]:
        """Fork the learner's server, and return its address."""
        self.port = self.port or random_port()
        # There is no Popen object for a forked child. The inherited `poll` and `stop` then use the PID alone, as they
        # do for servers that outlive a restart of the hub.
        self.pid = await asyncio.to_thread(self._fork, self.get_env(), [*self.cmd, *self.get_args()])
        return self.ip or "127.0.0.1", self.port

    def _fork(self, environment: dict[str, str], arguments: list[str], broken: Path | None = None) -> int:
        server = SHARED_RESOURCES.fork_server_socket(broken)
        home = Path(self.home_dir)
        account = ensure_account(home)
        memory = self.mem_limit or MEMORY_LIMIT_BYTES
        spec = {
            "root": SHARED_RESOURCES.root,
            "visible": [*SHARED_RESOURCES.visible, *links_to([home])],
            # The workshop's folder may be inside a visible one, such as /usr/local.
            "hidden": [*SHARED_RESOURCES.hidden, home.parents[1].resolve()],
            "writable": [home.resolve()],
            "uid": account.pw_uid,
            "gid": account.pw_gid,
            "limits": asdict(
                ResourceLimits(memory_bytes=memory, processes=MAX_PROCESSES, tmpfs_bytes=memory)
            ),
        }
        command = [SERVER_MODULE, json.dumps(spec, default=os.fspath), *arguments]
        # In the learner's file system, this path leads to a fork server of their own.
        environment[FORK_SERVER_VARIABLE] = str(server)
        # With the hub's own output, a learner could read what the teacher types into that terminal.
        (logs := home.parent.with_name(LOGS_FOLDER)).mkdir(exist_ok=True)
        with (logs / f"{home.name}.log").open("wb") as log:
            try:
                child = fork_program(server, command, Path("/"), environment, (log.fileno(), log.fileno()))
            except ForkServerError:
                if broken:
                    raise
                return self._fork(environment, arguments, server)
        child.detach()
        return child.pid

    def load_state(self, state: dict[str, Any]) -> None:
        """Forget a pid that another process has got since, as after a reboot. The hub would kill that process."""
        with suppress(psutil.Error, KeyError):
            if psutil.Process(state["pid"]).name() == "hub_server":
                super().load_state(state)
