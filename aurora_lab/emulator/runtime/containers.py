"""The container runtime, built on testcontainers, with a container per server and a network per home."""

import contextlib
import hashlib
import shlex
import threading
import time
from collections.abc import Collection
from pathlib import Path
from typing import Any

from testcontainers.core.container import DockerContainer

from aurora_lab.common.cancellation import raise_if_cancelled
from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.runtime import container_engine, files, image, probe, processes
from aurora_lab.emulator.runtime.base import (
    BackgroundTool,
    BackgroundToolSpec,
    Runtime,
    RuntimeUnavailableError,
    Server,
    ServerSpec,
    ServerStartError,
    ToolError,
)
from aurora_lab.emulator.runtime.container_engine import LABEL_PREFIX, get_label
from aurora_lab.emulator.runtime.container_server import ContainerServer
from aurora_lab.emulator.runtime.server_log import (
    HOST,
    open_server_log,
    startup_error,
    startup_timeout_message,
)
from aurora_lab.emulator.runtime.tool_containers import ToolContainers
from aurora_lab.emulator.runtime.zone_containers import ZoneContainers

POLL_SECONDS = 0.01
_NETWORK_LOCK = threading.Lock()
"""A region has a runtime for each version of PostgreSQL, and they share its network."""
_SHM_SIZE = "256m"
"""The size of /dev/shm. The engine's default of 64 MB is too small for a parallel query."""


class ContainerRuntime(files.ServerFiles):
    """Runs servers and tools in containers that mount their cluster's folder under the same absolute path."""

    name = "containers"

    def __init__(
        self,
        home: Path,
        call_timeout_seconds: float = container_engine.CALL_TIMEOUT_SECONDS,
        version: str | None = None,
    ) -> None:
        """Connect to the engine, and build the node image if it is missing.

        `version` is PostgreSQL's, and defaults to the lab's default version. Raises RuntimeUnavailableError.
        """
        super().__init__(files.ServerUser.current())
        self.home = home.resolve()
        self._client = container_engine.connect(call_timeout_seconds)
        try:
            self.image = (
                image.ensure_image(self._client)
                if version is None
                else image.ensure_image_for_version(self._client, version)
            )
            self._processes_visible = container_engine.are_processes_visible(self._client)
        except BaseException:
            self._client.close()
            raise
        self._network = f"aurora-lab-{hashlib.sha256(str(self.home).encode()).hexdigest()[:12]}"
        self._tools = ToolContainers(self._client, self.image, self.user, self._network)
        self._zones = ZoneContainers(self._client, self.home, self.image, self.user, self._network)
        self._remove_orphans()

    def version(self) -> str:
        return self.image.version

    def for_version(self, version: str) -> ContainerRuntime:
        return ContainerRuntime(self.home, version=version)

    def old_bindir(self, old: Runtime) -> str:
        version = old.version()
        if version.partition(".")[0] not in self.image.older_majors:
            raise RuntimeUnavailableError(
                f"The image {self.image.name} lacks the PostgreSQL {version} binaries, which the upgrade needs."
            )
        return image.old_bindir(version)

    def build_id(self) -> str:
        return self.image.identifier

    def run_tool(
        self,
        root: Path,
        *command: str,
        env: Environment | None = None,
        seconds: float = 120.0,
        stdin: str = "",
    ) -> str:
        raise_if_cancelled()
        self._ensure_network()
        environment = dict(env or {})
        if stdin:
            environment["TEXT"] = stdin
            command = ("sh", "-c", 'printf %s "$TEXT" | "$@"', "sh", *command)
        return self._tools.run_tool(root.resolve(), command, environment, seconds)

    def remove_tree(self, folder: Path) -> None:
        """Remove the folder, after removing the tool containers that mount it."""
        self._tools.remove_containers(folder.resolve())
        super().remove_tree(folder)
        self.release_removed_folders()

    def release_removed_folders(self) -> None:
        with contextlib.suppress(RuntimeUnavailableError):
            self._tools.remove_unmounted()

    def start(self, spec: ServerSpec, seconds: float = 60.0) -> ContainerServer:
        spec = processes.resolve_spec_paths(spec)
        timeout = StallTimeout(seconds)
        server = self.find(spec)
        created = None
        while server is None or not probe.is_server_ready(server.spec):
            if server is None or not server.is_running():
                if created is not None:
                    created.wait_removed()  # this also frees the port
                    raise startup_error(spec)
                # There was no server, or it was exiting and the engine hadn't noticed yet.
                processes.stop_servers_on(spec.data)
                server = created = self._start_container(spec, timeout)
            if timeout.expired():
                server.kill()
                raise ServerStartError(startup_timeout_message(spec, seconds))
            time.sleep(POLL_SECONDS)
        return server

    def find(self, spec: ServerSpec) -> ContainerServer | None:
        spec = processes.resolve_spec_paths(spec)
        for container in container_engine.list_containers(
            self._client, label=f"{LABEL_PREFIX}data={spec.data}"
        ):
            server = self._server_from_container(container)
            if server.is_running():
                return server
        return None

    def kill_server(self, spec: ServerSpec) -> None:
        spec = processes.resolve_spec_paths(spec)
        server = self.find(spec)
        if server is not None:
            server.kill()
        processes.stop_servers_on(spec.data, seconds=0.0)

    def find_orphans(self, below: Path, known_names: Collection[str]) -> list[Server]:
        """Return the servers under `below` whose names aren't in `known_names`.

        Also remove containers that a dead region created but never started.
        """
        below = below.resolve()
        servers: list[Server] = []
        for container in container_engine.list_containers(self._client, label=f"{LABEL_PREFIX}role=server"):
            data = Path(get_label(container, "data"))
            if not data.is_relative_to(below):
                continue
            server = self._server_from_container(container)
            if not server.is_running():
                server.kill()
            elif server.spec.name not in known_names:
                servers.append(server)
        self._tools.remove_orphans(below)
        return servers

    def start_background_tool(self, spec: BackgroundToolSpec) -> BackgroundTool:
        self._ensure_network()
        try:
            open_server_log(spec.log_file, self.user).close()
        except OSError as error:
            raise ToolError(
                f"{spec.command[0]} could not be run: {files.add_disk_full_advice(str(error))}"
            ) from error
        return self._zones.start_tool(spec)

    def find_background_tools(self, below: Path) -> dict[Path, BackgroundTool]:
        return self._zones.find_tools(below.resolve())

    def kill_background_tools(self, below: Path) -> None:
        for tool in self.find_background_tools(below).values():
            tool.kill()
        self._zones.remove_containers(below.resolve())

    def region_host(self) -> str:
        """Return the gateway of the home's network, which is this machine."""
        self._ensure_network()
        with container_engine.translate_errors():
            network = self._client.api.inspect_network(self._network)
        return str(network["IPAM"]["Config"][0]["Gateway"])

    def close(self) -> None:
        """Remove the tools' containers, and the network if no server uses it."""
        with contextlib.suppress(RuntimeUnavailableError):
            self._tools.close()
            self._remove_network()
        self._client.close()

    def _start_container(self, spec: ServerSpec, timeout: StallTimeout) -> ContainerServer:
        """Create and start the server's container, without waiting for it to accept connections."""
        self._ensure_network()
        try:
            open_server_log(spec.log_file, self.user).close()
        except OSError as error:
            raise ServerStartError(
                f"PostgreSQL {spec.name} could not be started: {files.add_disk_full_advice(str(error))}."
            ) from error
        while True:
            container = self._configure_container(spec)
            try:
                return self._server_handle(spec, container_engine.start_container(container))
            except container_engine.RequestRejectedError as error:
                message = error.engine_message
                if container_engine.is_name_conflict(message) and not timeout.expired():
                    self._free_container_name(spec)
                    continue
                container_engine.remove_failed_container(self._client, container)
                if "address already in use" in message or "port is already allocated" in message:
                    raise startup_error(spec) from error
                raise ServerStartError(
                    f"The container for PostgreSQL {spec.name} could not start: {files.add_disk_full_advice(message)}."
                ) from error

    def _configure_container(self, spec: ServerSpec) -> DockerContainer:
        # The server's output goes to the log next to its data directory, as in the embedded runtime.
        shell = f"exec postgres {shlex.join(spec.postgres_arguments('*'))} >>{shlex.quote(str(spec.log_file))} 2>&1"
        container = container_engine.configure_container(
            self.image.identifier,
            spec.name,
            shell,
            spec.root,
            labels={
                "role": "server",
                "home": self.home,
                "name": spec.name,
                "data": spec.data,
                "port": spec.port,
            },
            user=self.user.uid_and_gid,
            network=self._network,
            stop_signal="SIGINT",
            shm_size=_SHM_SIZE,
        )
        container.with_envs(HOME=str(spec.root), LC_ALL="C")
        # testcontainers' `with_bind_ports` can't bind to loopback.
        ports: dict[str, Any] = container.ports
        ports[f"{spec.port}/tcp"] = (HOST, spec.port)
        return container

    def _free_container_name(self, spec: ServerSpec) -> None:
        """Kill this server's previous container, and wait until its name is free."""
        for container in container_engine.list_containers(self._client, name=f"^/{spec.name}$"):
            if container["Labels"].get(f"{LABEL_PREFIX}data") != str(spec.data):
                raise ServerStartError(
                    f"Another container is using the name {spec.name}, which this server needs. "
                    f"Remove it with `docker rm -f {spec.name}`."
                )
            server = self._server_handle(spec, container["Id"])
            server.kill()
            server.wait_removed()

    def _remove_orphans(self) -> None:
        """Remove the tool containers of dead processes and the networks of deleted homes, across all homes."""
        with contextlib.suppress(RuntimeUnavailableError):
            self._tools.remove_orphans(Path("/"))
            with container_engine.translate_errors():
                networks = self._client.api.networks(filters={"label": f"{LABEL_PREFIX}home"})
            for network in networks:
                if _is_missing(get_label(network, "home")):
                    # The engine reports an error if servers still use the network.
                    with container_engine.ignore_rejection():
                        self._client.api.remove_network(network["Id"])

    def _remove_network(self) -> None:
        """Remove the home's network, unless servers run on it."""
        home = str(self.home)
        servers = [
            self._server_from_container(container)
            for container in container_engine.list_containers(
                self._client, label=f"{LABEL_PREFIX}role=server"
            )
            if get_label(container, "home") == home
        ]
        if self._zones.has_containers() or any(server.is_running() for server in servers):
            return
        for server in servers:  # the engine is removing them
            server.wait_removed()
        self._remove_unused_networks()

    def _server_from_container(self, container: dict[str, Any]) -> ContainerServer:
        """Build a server handle from an entry in the engine's container list."""
        name = get_label(container, "name")
        port = int(get_label(container, "port"))
        spec = ServerSpec(name, Path(get_label(container, "root")), Path(get_label(container, "data")), port)
        return self._server_handle(spec, container["Id"])

    def _server_handle(self, spec: ServerSpec, identifier: str) -> ContainerServer:
        return ContainerServer(self._client, spec, identifier, processes_visible=self._processes_visible)

    def _ensure_network(self) -> None:
        """Leave exactly one network of the home's name. Docker before version 25 admits several, and then uses none."""
        with _NETWORK_LOCK, container_engine.translate_errors():
            networks = self._list_networks()
            if len(networks) > 1:
                self._remove_unused_networks()
                networks = self._list_networks()
            if networks:
                return
            try:
                self._client.api.create_network(
                    self._network,
                    driver="bridge",
                    check_duplicate=True,
                    labels={f"{LABEL_PREFIX}home": str(self.home)},
                )
            except container_engine.APIError as error:
                # Another process may have created it first.
                if "already exists" not in container_engine.api_error_message(error):
                    raise RuntimeUnavailableError(
                        f"The engine could not create a network: {container_engine.api_error_message(error)}. "
                        f"{container_engine.ENGINE_ADVICE}"
                    ) from error

    def _list_networks(self) -> list[dict[str, Any]]:
        with container_engine.translate_errors():
            return list(self._client.api.networks(names=[f"^{self._network}$"]))

    def _remove_unused_networks(self) -> None:
        for network in self._list_networks():
            # The engine reports an error if the network is in use, or was already removed.
            with container_engine.ignore_rejection():
                self._client.api.remove_network(network["Id"])


def _is_missing(folder: str) -> bool:
    """Whether the folder is known not to exist. An inaccessible folder may still exist."""
    try:
        Path(folder).stat()
    except OSError as error:
        return isinstance(error, FileNotFoundError)
    return False
