"""Runs background tools in containers, with one long-lived container for each zone (AZ) of a cluster.

Starting a container for each tool would take 1/3 s, whereas an exec in a running one takes 1/15 s.
Tools that are visible to this process are signaled directly, and others by a shell in the container.
"""

import contextlib
import hashlib
import shlex
import threading
import time
from pathlib import Path
from typing import Any

import psutil

from aurora_lab.common.timeouts import StallTimeout, wait_until
from aurora_lab.emulator.runtime import background_tools, container_engine, files
from aurora_lab.emulator.runtime.base import (
    BackgroundTool,
    BackgroundToolSpec,
    RuntimeUnavailableError,
    ToolError,
)
from aurora_lab.emulator.runtime.container_engine import LABEL_PREFIX, get_label
from aurora_lab.emulator.runtime.image import NodeImage

_START_TIMEOUT_SECONDS = 10.0
_KILL_TIMEOUT_SECONDS = 5.0
_POLL_SECONDS = 0.005
_ACT_ON_TOOL_SCRIPT = """
for process in /proc/[0-9]*; do
    if tr '\\0' '\\n' <$process/cmdline 2>/dev/null | grep -qxF -- {folder}; then
        case $(sed 's/.*) //' $process/stat) in Z*) ;; *) {action};; esac
    fi
done
"""
"""Runs an action for the process that has the folder on its command line, unless it is a zombie."""

_LIST_PROCESSES_SCRIPT = """
for process in /proc/[0-9]*; do
    tr '\\0' '\\t' <$process/cmdline 2>/dev/null && echo
done
"""


class RemoteBackgroundTool:
    """A `BackgroundTool` whose process isn't visible from here, controlled by a shell in its container."""

    def __init__(self, client: Any, container: str, user: files.ServerUser, folder: Path) -> None:
        self.folder = folder
        self._client = client
        self._container = container
        self._user = user

    def is_running(self) -> bool:
        return "found" in self._run_action("echo found")

    def kill(self) -> None:
        kill_action = "echo found; kill -KILL ${process#/proc/}"
        wait_until(lambda: "found" not in self._run_action(kill_action), _KILL_TIMEOUT_SECONDS, _POLL_SECONDS)

    def freeze(self) -> None:
        self._run_action("kill -STOP ${process#/proc/}")

    def thaw(self) -> None:
        self._run_action("kill -CONT ${process#/proc/}")

    def memory_bytes(self) -> int:
        """Return 0, because the memory of a process in the container can't be measured from here."""
        return 0

    def _run_action(self, action: str) -> str:
        script = _ACT_ON_TOOL_SCRIPT.format(folder=shlex.quote(str(self.folder)), action=action)
        try:
            return _exec_in_container(self._client, self._container, self._user, ["sh", "-c", script])
        except container_engine.RequestRejectedError:  # the container was removed, and the tool with it
            return ""


class ZoneContainers:
    """Manages the containers in which one runtime's background tools run."""

    def __init__(
        self, client: Any, home: Path, image: NodeImage, user: files.ServerUser, network: str
    ) -> None:
        self._client = client
        self._home = home
        self._image = image
        self._user = user
        self._network = network
        self._processes_visible = container_engine.are_processes_visible(client)
        self._container_ids: dict[tuple[Path, str], str] = {}
        self._lock = threading.Lock()
        self._creation_locks: dict[tuple[Path, str], threading.Lock] = {}

    def start_tool(self, spec: BackgroundToolSpec) -> BackgroundTool:
        """Start a background tool in its zone's container. Raises ToolError, RuntimeUnavailableError."""
        arguments = shlex.join([spec.command[0], *background_tools.tool_arguments(spec)])
        shell = f"exec {arguments} >>{shlex.quote(str(spec.log_file))} 2>&1"
        for attempt in (1, 2):
            container = self._ensure_container(spec.root, spec.zone)
            try:
                pid = self._exec_detached(container, spec, ["sh", "-c", shell])
                break
            except container_engine.RequestRejectedError as error:
                # The container was removed or stopped. Retry once with a new one.
                self._forget_container(spec.root, spec.zone)
                if attempt == 2:
                    raise ToolError(f"{spec.command[0]} could not be run: {error.engine_message}") from error
        if self._processes_visible:
            with contextlib.suppress(psutil.Error):
                return background_tools.LocalBackgroundTool(spec.folder, psutil.Process(pid))
        return RemoteBackgroundTool(self._client, container, self._user, spec.folder)

    def find_tools(self, below: Path) -> dict[Path, BackgroundTool]:
        """Return the running background tools under `below`, by folder. Raises RuntimeUnavailableError."""
        if self._processes_visible:
            return background_tools.find_local_tools(below)
        tools: dict[Path, BackgroundTool] = {}
        for container in self._list_containers():
            if Path(get_label(container, "root")).is_relative_to(below):
                output = _exec_in_container(
                    self._client, container["Id"], self._user, ["sh", "-c", _LIST_PROCESSES_SCRIPT]
                )
                for line in output.splitlines():
                    folder = background_tools.parse_tool_folder(line.split("\t"))
                    if folder is not None and folder.is_relative_to(below):
                        tools[folder] = RemoteBackgroundTool(
                            self._client, container["Id"], self._user, folder
                        )
        return tools

    def remove_containers(self, below: Path) -> None:
        """Remove the zone containers of the clusters under `below`. Raises RuntimeUnavailableError."""
        with self._lock:
            for root, zone in [key for key in self._container_ids if key[0].is_relative_to(below)]:
                del self._container_ids[root, zone]
        for container in self._list_containers():
            if Path(get_label(container, "root")).is_relative_to(below):
                container_engine.remove_container(self._client, container["Id"])

    def has_containers(self) -> bool:
        """Whether this home has any zone containers. Raises RuntimeUnavailableError."""
        home = str(self._home)
        return any(
            container["Labels"].get(f"{LABEL_PREFIX}home") == home for container in self._list_containers()
        )

    def _list_containers(self) -> list[dict[str, Any]]:
        return container_engine.list_containers(self._client, label=f"{LABEL_PREFIX}role=place")

    def _exec_detached(self, container: str, spec: BackgroundToolSpec, command: list[str]) -> int:
        with container_engine.translate_errors():
            execution = self._client.api.exec_create(
                container,
                command,
                user=self._user.uid_and_gid,
                environment={"HOME": str(spec.root), "LC_ALL": "C"},
                workdir=str(spec.root),
            )
            self._client.api.exec_start(execution["Id"], detach=True)
            timeout = StallTimeout(_START_TIMEOUT_SECONDS)
            while True:
                state = self._client.api.exec_inspect(execution["Id"])
                if state["Pid"] or not state["Running"] or timeout.expired():
                    return int(state["Pid"] or 0)
                time.sleep(_POLL_SECONDS)

    def _ensure_container(self, root: Path, zone: str) -> str:
        """Return the id of a zone's container, creating it if needed. Raises RuntimeUnavailableError."""
        with self._lock:
            creation_lock = self._creation_locks.setdefault((root, zone), threading.Lock())
        with creation_lock:
            container_id = self._container_ids.get((root, zone))
            if container_id is None:
                container_id = self._container_ids[root, zone] = self._create_container(root, zone)
            return container_id

    def _forget_container(self, root: Path, zone: str) -> None:
        with self._lock:
            self._container_ids.pop((root, zone), None)

    def _create_container(self, root: Path, zone: str) -> str:
        name = f"aurora-lab-{hashlib.sha256(str(root).encode()).hexdigest()[:12]}-{zone}"
        for attempt in (1, 2):
            container = container_engine.configure_container(
                self._image.identifier,
                name,
                "exec sleep infinity",
                root,
                labels={"role": "place", "home": self._home, "place": zone},
                user=self._user.uid_and_gid,
                network=self._network,
                stop_signal="SIGKILL",
            )
            try:
                return container_engine.start_container(container)
            except container_engine.RequestRejectedError as error:
                if not container_engine.is_name_conflict(error.engine_message) or attempt == 2:
                    raise
                # Reuse a container that a dead region left running.
                if container_id := self._find_reusable_container(name, root):
                    return container_id
        raise AssertionError("not reached")

    def _find_reusable_container(self, name: str, root: Path) -> str | None:
        """Return the id of this cluster's running container with that name. Remove one that isn't running."""
        for container in container_engine.list_containers(self._client, name=f"^/{name}$"):
            if container["Labels"].get(f"{LABEL_PREFIX}root") != str(root):
                raise RuntimeUnavailableError(
                    f"Another container is using the name {name}, which this cluster needs. "
                    f"Remove it with `docker rm -f {name}`."
                )
            if container["State"] == "running":
                return str(container["Id"])
            container_engine.remove_container(self._client, container["Id"])
        return None


def _exec_in_container(client: Any, container: str, user: files.ServerUser, command: list[str]) -> str:
    """Run a short command in a container and return its output. Raises RuntimeUnavailableError."""
    with container_engine.translate_errors():
        execution = client.api.exec_create(container, command, user=user.uid_and_gid)
        output: bytes = client.api.exec_start(execution["Id"])
    return output.decode("utf-8", "replace")
