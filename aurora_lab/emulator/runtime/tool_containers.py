"""Runs short-lived PostgreSQL tools in containers, with one long-lived container for each cluster's folder.

Starting a container for each call would take 1/3 s, whereas an exec in a running one takes 1/15 s.
"""

import hashlib
import secrets
import threading
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from aurora_lab.emulator.runtime import container_engine, files, processes
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ToolError
from aurora_lab.emulator.runtime.container_engine import LABEL_PREFIX, get_label
from aurora_lab.emulator.runtime.image import NodeImage
from aurora_lab.emulator.runtime.server_log import output_tail

_KILLED_EXIT_CODE = 137
_GRACE_SECONDS = 10.0


@dataclass(frozen=True, slots=True)
class _ToolContainer:
    identifier: str
    inode: int
    """The mounted folder's inode. If the folder is removed and recreated, the mount is stale."""


class ToolContainers:
    """Manages the containers in which one runtime's short-lived tools run."""

    def __init__(self, client: Any, image: NodeImage, user: files.ServerUser, network: str) -> None:
        self._client = client
        self._image = image
        self._user = user
        self._network = network
        self._containers: dict[Path, _ToolContainer] = {}
        self._lock = threading.Lock()

    def run_tool(self, root: Path, command: Sequence[str], env: dict[str, str], seconds: float) -> str:
        """Run a tool as the server user, and return its output. Raises ToolError, RuntimeUnavailableError."""
        name = command[0]
        timed_command = ["timeout", "-s", "KILL", f"{seconds:g}", *command]
        environment = {"HOME": str(root), "LC_ALL": "C", **env}
        for attempt in (1, 2):
            container = self._ensure_container(root)
            try:
                with container_engine.translate_errors():
                    execution = self._client.api.exec_create(
                        container.identifier,
                        timed_command,
                        user=self._user.uid_and_gid,
                        environment=environment,
                        workdir=str(root),
                    )
                    output, errors = self._exec_and_wait(execution["Id"], seconds)
                    exit_code = self._client.api.exec_inspect(execution["Id"])["ExitCode"]
                break
            except container_engine.RequestRejectedError as error:
                self.remove_containers(root)  # the container was removed or stopped, so retry once
                if attempt == 2:
                    raise ToolError(f"{name} could not be run: {error.engine_message}") from error
        if exit_code == _KILLED_EXIT_CODE:
            raise ToolError(f"{name} did not finish within {seconds:g} s and was stopped")
        if exit_code:
            raise ToolError(f"{name} failed: {files.add_disk_full_advice(output_tail(errors or output))}")
        return output

    def remove_containers(self, folder: Path) -> None:
        """Remove the containers that mount `folder` or a folder below it."""
        with self._lock:
            roots = [root for root in self._containers if root.is_relative_to(folder)]
            containers = [self._containers.pop(root) for root in roots]
        for container in containers:
            container_engine.remove_container(self._client, container.identifier)

    def remove_orphans(self, below: Path) -> None:
        """Remove the tool containers under the folder `below` whose owning process has died."""
        for container in container_engine.list_containers(self._client, label=f"{LABEL_PREFIX}role=tools"):
            root = Path(get_label(container, "root"))
            if root.is_relative_to(below) and not processes.is_owner_alive(get_label(container, "owner")):
                container_engine.remove_container(self._client, container["Id"])

    def remove_unmounted(self) -> None:
        """Remove this process's tool containers whose folders are gone, those of its other runtimes included."""
        owner = processes.current_owner_id()
        for container in container_engine.list_containers(self._client, label=f"{LABEL_PREFIX}role=tools"):
            if get_label(container, "owner") == owner and not Path(get_label(container, "root")).exists():
                container_engine.remove_container(self._client, container["Id"])

    def close(self) -> None:
        self.remove_containers(Path("/"))

    def _exec_and_wait(self, exec_id: str, seconds: float) -> tuple[str, str]:
        """Return the tool's standard output and error, using a connection with the tool's timeout."""
        client = container_engine.clone_client(self._client, seconds + _GRACE_SECONDS)
        try:
            output, errors = client.api.exec_start(exec_id, demux=True)
        finally:
            client.close()
        return _decode_output(output), _decode_output(errors)

    def _ensure_container(self, root: Path) -> _ToolContainer:
        try:
            inode = root.stat().st_ino
        except OSError as error:
            raise ToolError(f"the folder {root} is missing or inaccessible: {error}") from error
        with self._lock:
            container = self._containers.get(root)
            if container is not None and container.inode == inode:
                return container
            if container is not None:
                container_engine.remove_container(self._client, container.identifier)
            container = self._containers[root] = _ToolContainer(self._create_container(root), inode)
            return container

    def _create_container(self, root: Path) -> str:
        digest = hashlib.sha256(str(root).encode()).hexdigest()[:12]
        # initdb and the single-user server need the user's name, but the image only knows `nobody`.
        entry = f"servers:x:{self._user.uid_and_gid}::/:/bin/sh"
        startup_script = (
            f"id -un {self._user.uid} >/dev/null 2>&1 || echo '{entry}' >>/etc/passwd; exec sleep infinity"
        )
        container = container_engine.configure_container(
            self._image.identifier,
            f"aurora-lab-tools-{digest}-{secrets.token_hex(3)}",
            startup_script,
            root,
            labels={"role": "tools", "owner": processes.current_owner_id()},
            user="0:0",
            network=self._network,
            stop_signal="SIGKILL",
            init=False,
        )
        try:
            return container_engine.start_container(container)
        except container_engine.RequestRejectedError as error:
            message = error.engine_message
            container_engine.remove_failed_container(self._client, container)
            if "bind source path does not exist" in message:
                raise RuntimeUnavailableError(
                    f"The container engine can't see the folder {root}, because the engine is on another machine or in "
                    "a different container from the region. Use the embedded runtime (`--runtime embedded`)."
                ) from error
            raise RuntimeUnavailableError(f"The container for tools could not start: {message}.") from error


def _decode_output(output: bytes | None) -> str:
    return (output or b"").decode("utf-8", "replace")
