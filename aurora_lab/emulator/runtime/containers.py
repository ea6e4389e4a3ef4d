"""Servers as containers: one for each server, with one network for each home, made with testcontainers."""

from __future__ import annotations

import contextlib
import hashlib
import secrets
import shlex
import signal
import threading
import time
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psutil
from testcontainers.core.container import DockerContainer

from aurora_lab.emulator.runtime import engine, files, image, probe, processes
from aurora_lab.emulator.runtime.base import (
    Program,
    ProgramSpec,
    RuntimeUnavailableError,
    Server,
    ServerSpec,
    ServerStartError,
    ToolError,
)
from aurora_lab.emulator.runtime.image import NodeImage
from aurora_lab.emulator.runtime.logs import HOST, ServerLog, last_words, why_it_ended, why_stopped
from aurora_lab.emulator.runtime.patience import Patience, wait_until

# Runs programs in containers: one waiting container for each place (an AZ) of a cluster.
#
# Starting a container for each program would take a third of a second each; a call in a waiting one takes a
# fifteenth. Programs that are visible to this process get its signals; for others, a shell in the container does it.

_LABEL = "aurora-lab."
POLL_SECONDS = 0.01
_SHARED_MEMORY = "256m"
"""/dev/shm in a container: the engine's default of 64 MB is too small for a parallel query."""


class ContainerRuntime(files.ServerFiles):
    """Runs servers and tools in containers that see their cluster's folder under its own absolute path."""

    name = "containers"

    def __init__(
        self, home: Path, answer_seconds: float = engine.CALL_SECONDS, version: str | None = None
    ) -> None:
        """Connect to the engine and make the node image if it is missing.

        `answer_seconds`: the time limit for each of the engine's answers. `version`: PostgreSQL's, by default
        the lab's own. Raises RuntimeUnavailableError.
        """
        super().__init__(files.ServerUser.current())
        self.home = home.resolve()
        self._client = engine.connect(answer_seconds)
        try:
            ensure = image.ensure_image
            self.image = (
                ensure(self._client) if version is None else image.ensure_other(self._client, version)
            )
            self._in_sight = engine.in_sight(self._client)
        except BaseException:
            self._client.close()
            raise
        self._network = f"aurora-lab-{hashlib.sha256(str(self.home).encode()).hexdigest()[:12]}"
        self._tools = ToolContainers(self._client, self.image, self.user, self._network)
        self._places = Places(self._client, self.home, self.image, self.user, self._network)
        self._sweep()

    def version(self) -> str:
        return self.image.version

    def of_version(self, version: str) -> ContainerRuntime:
        return ContainerRuntime(self.home, version=version)

    def earlier_programs(self, version: str) -> str:
        if version.partition(".")[0] not in self.image.earlier:
            raise RuntimeUnavailableError(
                f"The image {self.image.name} has no programs of PostgreSQL {version}, which an upgrade needs."
            )
        return image.earlier_programs(version)

    def build(self) -> str:
        return self.image.identifier

    def tool(
        self,
        root: Path,
        *command: str,
        env: Mapping[str, str] | None = None,
        seconds: float = 120.0,
        text: str = "",
    ) -> str:
        self._ensure_network()
        environment = dict(env or {})
        if text:
            environment["TEXT"] = text
            command = ("sh", "-c", 'printf %s "$TEXT" | "$@"', "sh", *command)
        return self._tools.run(root.resolve(), command, environment, seconds)

    def remove_tree(self, folder: Path) -> None:
        """First releases the folder from a container that has it mounted."""
        self._tools.release(folder.resolve())
        super().remove_tree(folder)

    def start(self, spec: ServerSpec, seconds: float = 60.0) -> ContainerServer:
        spec = processes.resolved(spec)
        patience = Patience(seconds)
        server = self.find(spec)
        created = None
        while server is None or not probe.ready(server.spec):
            if server is None or not server.running():
                if created is not None:
                    created.wait_removed()  # that frees the port, too
                    raise ServerStartError(why_it_ended(spec))
                # There was no server, or one that was just ending, which the engine notices a moment later.
                processes.end_servers_on(spec.data)
                server = created = self._create(spec, patience)
            if patience.ends():
                server.kill()
                raise ServerStartError(why_stopped(spec, seconds))
            time.sleep(POLL_SECONDS)
        return server

    def find(self, spec: ServerSpec) -> ContainerServer | None:
        spec = processes.resolved(spec)
        for found in self._servers(f"{_LABEL}data={spec.data}"):
            server = self._server_of(found)
            if server.running():
                return server
        return None

    def end(self, spec: ServerSpec) -> None:
        spec = processes.resolved(spec)
        server = self.find(spec)
        if server is not None:
            server.kill()
        processes.end_servers_on(spec.data, seconds=0.0)

    def strays(self, below: Path, known: Collection[str]) -> list[Server]:
        """Also removes a dead region's containers that never ran."""
        below = below.resolve()
        servers: list[Server] = []
        for found in self._servers(f"{_LABEL}role=server"):
            data = Path(found["Labels"][f"{_LABEL}data"])
            if not data.is_relative_to(below):
                continue
            server = self._server_of(found)
            if not server.running():
                server.kill()
            elif server.spec.name not in known:
                servers.append(server)
        self._tools.end_left(below)
        return servers

    def launch(self, spec: ProgramSpec) -> Program:
        self._ensure_network()
        try:
            ServerLog(spec.log, self.user).close()
        except OSError as error:
            raise ToolError(f"{spec.command[0]} could not be run: {files.plain(str(error))}") from error
        return self._places.launch(spec)

    def programs(self, below: Path) -> dict[Path, Program]:
        return self._places.programs(below.resolve())

    def end_programs(self, below: Path) -> None:
        for program in self.programs(below).values():
            program.kill()
        self._places.end(below.resolve())

    def own_address(self) -> str:
        """This machine's address in the network, which is the gateway's."""
        self._ensure_network()
        with engine.answering():
            network = self._client.api.inspect_network(self._network)
        return str(network["IPAM"]["Config"][0]["Gateway"])

    def close(self) -> None:
        """Remove the tools' containers, and the network if no server uses it."""
        with contextlib.suppress(RuntimeUnavailableError):
            self._tools.close()
            self._remove_network()
        self._client.close()

    def _create(self, spec: ServerSpec, patience: Patience) -> ContainerServer:
        """Create and start the container; it may not accept connections yet."""
        self._ensure_network()
        try:
            ServerLog(spec.log, self.user).close()
        except OSError as error:
            raise ServerStartError(
                f"PostgreSQL {spec.name} could not be started: {files.plain(str(error))}."
            ) from error
        while True:
            container = self._describe(spec)
            try:
                with engine.answering():
                    container.start()
                return self._server(spec, container.get_container_id())
            except engine.RefusalError as error:
                said = error.said
                if engine.name_is_taken(said) and not patience.ends():
                    self._clear_name(spec)
                    continue
                self._discard(container)
                if "address already in use" in said or "port is already allocated" in said:
                    raise ServerStartError(why_it_ended(spec)) from error
                raise ServerStartError(
                    f"The container of PostgreSQL {spec.name} could not start: {files.plain(said)}."
                ) from error
            finally:
                # This closes only the container's own connection; the server keeps running.
                container.get_docker_client().client.close()

    def _describe(self, spec: ServerSpec) -> DockerContainer:
        # The server's output goes to its log beside the data, as it does without containers.
        shell = f"exec postgres {shlex.join(spec.arguments('*'))} >>{shlex.quote(str(spec.log))} 2>&1"
        container = DockerContainer(self.image.identifier, docker_client_kw=engine.options())
        container.with_name(spec.name).with_command(["-c", shell])
        container.with_envs(HOME=str(spec.root), LC_ALL="C")
        # testcontainers' `with_bind_ports` can't bind to loopback.
        ports: dict[str, Any] = container.ports
        ports[f"{spec.port}/tcp"] = (HOST, spec.port)
        return container.with_kwargs(
            entrypoint=["/bin/sh"],
            network=self._network,
            labels={
                f"{_LABEL}role": "server",
                f"{_LABEL}home": str(self.home),
                f"{_LABEL}name": spec.name,
                f"{_LABEL}root": str(spec.root),
                f"{_LABEL}data": str(spec.data),
                f"{_LABEL}port": str(spec.port),
            },
            stop_signal="SIGINT",
            shm_size=_SHARED_MEMORY,
            auto_remove=True,
            **engine.confinement(spec.root, f"{self.user.uid}:{self.user.gid}"),
        )

    def _clear_name(self, spec: ServerSpec) -> None:
        """Wait for an ending container of this name to disappear, or remove one that doesn't run."""
        with engine.answering():
            found = self._client.api.containers(all=True, filters={"name": f"^/{spec.name}$"})
        for container in found:
            if container["Labels"].get(f"{_LABEL}data") != str(spec.data):
                raise ServerStartError(
                    f"A container named {spec.name} that is not this server's is in the way. "
                    f"Remove it with `docker rm -f {spec.name}`."
                )
            server = self._server(spec, container["Id"])
            server.kill()
            server.wait_removed()

    def _discard(self, container: DockerContainer) -> None:
        """Remove a container that could not be started."""
        with contextlib.suppress(Exception):
            self._client.api.remove_container(container.get_container_id(), force=True)

    def _servers(self, label: str) -> list[dict[str, Any]]:
        with engine.answering():
            return list(self._client.api.containers(all=True, filters={"label": label}))

    def _sweep(self) -> None:
        """Remove leftovers of dead processes of any home: running tools, and networks of deleted homes."""
        with contextlib.suppress(RuntimeUnavailableError):
            self._tools.end_left(Path("/"))
            with engine.answering():
                networks = self._client.api.networks(filters={"label": f"{_LABEL}home"})
            for network in networks:
                if _gone(network["Labels"][f"{_LABEL}home"]):
                    with engine.answering(), contextlib.suppress(engine.RefusedError):  # servers are on it
                        self._client.api.remove_network(network["Id"])

    def _remove_network(self) -> None:
        """Remove the home's network, unless servers run on it."""
        home = str(self.home)
        ours = [
            self._server_of(found)
            for found in self._servers(f"{_LABEL}role=server")
            if found["Labels"][f"{_LABEL}home"] == home
        ]
        if self._places.any_left() or any(server.running() for server in ours):
            return
        for server in ours:  # the engine is just removing them
            server.wait_removed()
        with engine.answering(), contextlib.suppress(engine.RefusedError):  # gone, or another process uses it
            self._client.api.remove_network(self._network)

    def _server_of(self, found: dict[str, Any]) -> ContainerServer:
        """The server of a container in the engine's list."""
        labels = found["Labels"]
        name, port = labels[f"{_LABEL}name"], int(labels[f"{_LABEL}port"])
        spec = ServerSpec(name, Path(labels[f"{_LABEL}root"]), Path(labels[f"{_LABEL}data"]), port)
        return self._server(spec, found["Id"])

    def _server(self, spec: ServerSpec, identifier: str) -> ContainerServer:
        return ContainerServer(self._client, spec, identifier, in_sight=self._in_sight)

    def _ensure_network(self) -> None:
        with engine.answering():
            if self._client.api.networks(names=[f"^{self._network}$"]):
                return
            try:
                self._client.api.create_network(
                    self._network,
                    driver="bridge",
                    check_duplicate=True,
                    labels={f"{_LABEL}home": str(self.home)},
                )
            except engine.RefusedError as error:
                if "already exists" not in engine.reason(error):  # another process of ours was faster
                    raise RuntimeUnavailableError(
                        f"The engine could not make a network: {engine.reason(error)}. {engine.ADVICE}"
                    ) from error


def _gone(folder: str) -> bool:
    """Whether the folder doesn't exist; one that this process can't access may well exist."""
    try:
        Path(folder).stat()
    except FileNotFoundError:
        return True
    except OSError:
        return False
    return False


# A server in a container, controlled through the engine and, if it is visible, as a process.

_STOP_SIGNALS = {"smart": "SIGTERM", "fast": "SIGINT", "immediate": "SIGQUIT"}
_REMOVAL_SECONDS = 10.0
_PAUSE_ATTEMPTS = 5
CPU_PERIOD = 100_000
"""Microseconds; the engine's default."""
NANOSECONDS = 1e9
"""Per second; the engine counts CPU time in them."""


class ContainerServer:
    """A server that runs in a container. `base.Server` describes its methods."""

    def __init__(self, client: Any, spec: ServerSpec, identifier: str, *, in_sight: bool) -> None:
        self.spec = spec
        self.identifier = identifier
        self._client = client
        self._in_sight = in_sight
        self._process: psutil.Process | None = None

    @property
    def address(self) -> tuple[str, int]:
        """Loopback, because the container's port is published only there."""
        return HOST, self.spec.port

    @property
    def peer_address(self) -> tuple[str, int]:
        """The container's name on the home's network, and the same port."""
        return self.spec.name, self.spec.port

    def running(self) -> bool:
        main = self._main()
        if main is not None:
            return processes.alive(main)
        state = self._state()
        if not state.get("Running"):
            return False
        return not self._in_sight or _alive(int(state.get("Pid", 0)))

    def wait(self, seconds: float) -> bool:
        """Watches the process if it is visible, otherwise asks the engine."""
        main = self._main()
        if main is not None:
            return processes.wait_gone(main, seconds)
        return self._wait_for("not-running", seconds)

    def stop(self, mode: str = "fast", seconds: float = 30.0) -> None:
        if mode not in _STOP_SIGNALS:
            raise ValueError(f"unknown stop mode {mode!r}: use smart, fast or immediate")
        if not self._state().get("Paused"):
            self._signal(_STOP_SIGNALS[mode])
            if self.wait(seconds):
                return
        self.kill()

    def kill(self) -> None:
        """The engine takes a moment longer to remove the container."""
        main = self._main()
        if main is not None and not self._state().get("Paused") and processes.send([main], signal.SIGKILL):
            ended = True  # the engine would take 0.2 s, and a failover waits
        else:
            ended = self._kill_through_engine()
        # A container's main process is the last one to end.
        if not ended or main is None or not processes.wait_gone(main, _REMOVAL_SECONDS):
            self.wait_removed()

    def wait_removed(self) -> None:
        """Wait until the engine has removed the container, and its name and port are free."""
        self._wait_for("removed", _REMOVAL_SECONDS)

    def freeze(self) -> None:
        with engine.answering():
            for attempt in range(_PAUSE_ATTEMPTS):
                try:
                    self._client.api.pause(self.identifier)
                    return
                except engine.RefusedError:
                    state = self._state()
                    if state.get("Paused") or not state.get("Running"):
                        return
                    # On a busy machine, the kernel may not halt all processes within the engine's time limit.
                    if attempt == _PAUSE_ATTEMPTS - 1:
                        raise

    def thaw(self) -> None:
        with engine.answering(), contextlib.suppress(engine.RefusedError):  # not paused, or gone
            self._client.api.unpause(self.identifier)

    def reload(self) -> None:
        self._signal("SIGHUP")

    def memory(self) -> int:
        """The processes' proportional share, or the engine's figure without the file cache."""
        main = self._main()
        if main is not None:
            return processes.memory(processes.worker_ids(main))
        counted = self._figures().get("memory_stats", {})
        details = counted.get("stats", {})
        cache = details.get("total_inactive_file", details.get("inactive_file", 0))
        return max(0, int(counted.get("usage", 0)) - int(cache))

    def cpu_seconds(self) -> float:
        main = self._main()
        if main is not None:
            return processes.cpu_seconds(processes.worker_ids(main))
        used = self._figures().get("cpu_stats", {}).get("cpu_usage", {}).get("total_usage", 0)
        return int(used) / NANOSECONDS

    def trace(self) -> object:
        """None: to ask the engine would cost more than a query."""
        return None

    def limit(self, cpus: float, memory: int) -> bool:
        with engine.answering():
            try:
                self._client.api.update_container(
                    self.identifier,
                    cpu_period=CPU_PERIOD,
                    cpu_quota=round(cpus * CPU_PERIOD),
                    mem_limit=memory,
                    memswap_limit=memory,
                )
            except engine.RefusedError:  # it has ended, or this engine cannot limit one that runs
                return False
        return True

    def _main(self) -> psutil.Process | None:
        """The server's main process, if the engine's processes are visible on this machine."""
        if self._process is None:
            with contextlib.suppress(psutil.Error, ValueError):
                process = psutil.Process(int(self._state().get("Pid", 0)) or -1)
                if processes.data_argument(processes.command_line(process)) == str(self.spec.data):
                    self._process = process
        return self._process

    def _figures(self) -> dict[str, Any]:
        """The engine's statistics for the container; empty if it is gone."""
        with engine.answering():
            try:
                return dict(self._client.api.stats(self.identifier, stream=False, one_shot=True))
            except engine.NotFoundError:
                return {}

    def _state(self) -> dict[str, Any]:
        with engine.answering():
            try:
                return dict(self._client.api.inspect_container(self.identifier)["State"])
            except engine.NotFoundError:
                return {}

    def _signal(self, name: str) -> None:
        with engine.answering(), contextlib.suppress(engine.RefusedError):  # it has ended
            self._client.api.kill(self.identifier, name)

    def _kill_through_engine(self) -> bool:
        """Whether the engine has sent the signal. Removes the container of a server that never started."""
        with engine.answering():
            try:
                self._client.api.kill(self.identifier, "SIGKILL")
                return True
            except engine.RefusedError:
                with contextlib.suppress(engine.RefusedError):
                    self._client.api.remove_container(self.identifier, force=True)
                return False

    def _wait_for(self, condition: str, seconds: float) -> bool:
        """Wait through the engine. A long wait looks like a hang, so first ask for the state."""
        if not self._state():
            return True
        try:
            self._client.api.wait(self.identifier, timeout=max(0.01, seconds), condition=condition)
        except engine.NotFoundError:
            return True
        except engine.TIMED_OUT:
            with engine.answering():  # a hang is an error, a long wait is not
                self._client.ping()
            return False
        return True


def _alive(pid: int) -> bool:
    try:
        return processes.alive(psutil.Process(pid))
    except (psutil.Error, ValueError):
        return False


_START_SECONDS = 10.0
_KILL_SECONDS = 5.0
_POLL_SECONDS = 0.005
_FIND = """
for process in /proc/[0-9]*; do
    if tr '\\0' '\\n' <$process/cmdline 2>/dev/null | grep -qxF -- {folder}; then
        case $(sed 's/.*) //' $process/stat) in Z*) ;; *) {action};; esac
    fi
done
"""
"""Runs an action for the process with the folder on its command line, unless it only waits to be reaped."""


@dataclass(frozen=True, slots=True)
class _Who:
    """The user, folders and network with which containers are made."""

    home: Path
    image: NodeImage
    user: files.ServerUser
    network: str


class DistantProgram:
    """A program in a container whose processes are not visible. `base.Program` describes its methods."""

    def __init__(self, client: Any, container: str, user: files.ServerUser, folder: Path) -> None:
        self.folder = folder
        self._client = client
        self._container = container
        self._user = user

    def running(self) -> bool:
        return "found" in self._do("echo found")

    def kill(self) -> None:
        end = "echo found; kill -KILL ${process#/proc/}"
        wait_until(lambda: "found" not in self._do(end), _KILL_SECONDS, _POLL_SECONDS)

    def freeze(self) -> None:
        self._do("kill -STOP ${process#/proc/}")

    def thaw(self) -> None:
        self._do("kill -CONT ${process#/proc/}")

    def memory(self) -> int:
        """0, because the memory of a process in the container can't be measured from here."""
        return 0

    def _do(self, action: str) -> str:
        script = _FIND.format(folder=shlex.quote(str(self.folder)), action=action)
        try:
            return _run(self._client, self._container, self._user, ["sh", "-c", script])
        except engine.RefusalError:  # the container is gone, with the program
            return ""


class Places:
    """The containers of one runtime's places."""

    def __init__(
        self, client: Any, home: Path, image: NodeImage, user: files.ServerUser, network: str
    ) -> None:
        self._client = client
        self._who = _Who(home, image, user, network)
        self._in_sight = engine.in_sight(client)
        self._known: dict[tuple[Path, str], str] = {}
        self._lock = threading.Lock()
        self._making: dict[tuple[Path, str], threading.Lock] = {}

    def launch(self, spec: ProgramSpec) -> Program:
        """Start a program in its place's container. Raises ToolError, RuntimeUnavailableError."""
        arguments = shlex.join([spec.command[0], *processes.arguments(spec)])
        shell = f"exec {arguments} >>{shlex.quote(str(spec.log))} 2>&1"
        for attempt in (1, 2):
            container = self._container(spec.root, spec.place)
            try:
                pid = self._start(container, spec, ["sh", "-c", shell])
                break
            except engine.RefusalError as error:
                # The container was removed or stopped: make another, once.
                self._forget(spec.root, spec.place)
                if attempt == 2:
                    raise ToolError(f"{spec.command[0]} could not be run: {error.said}") from error
        if self._in_sight:
            with contextlib.suppress(psutil.Error):
                return processes.LocalProgram(spec.folder, psutil.Process(pid))
        return DistantProgram(self._client, container, self._who.user, spec.folder)

    def programs(self, below: Path) -> dict[Path, Program]:
        """The running programs with folders below `below`, by folder. Raises RuntimeUnavailableError."""
        if self._in_sight:
            return processes.local_programs(below)
        found: dict[Path, Program] = {}
        for container in self._containers():
            if Path(container["Labels"][f"{_LABEL}root"]).is_relative_to(below):
                shown = _run(self._client, container["Id"], self._who.user, ["sh", "-c", _LIST])
                for line in shown.splitlines():
                    folder = processes.folder_argument(line.split("\t"))
                    if folder is not None and folder.is_relative_to(below):
                        found[folder] = DistantProgram(self._client, container["Id"], self._who.user, folder)
        return found

    def end(self, below: Path) -> None:
        """Remove the containers of the places of clusters below `below`. Raises RuntimeUnavailableError."""
        with self._lock:
            for root, place in [key for key in self._known if key[0].is_relative_to(below)]:
                del self._known[root, place]
        for container in self._containers():
            if Path(container["Labels"][f"{_LABEL}root"]).is_relative_to(below):
                engine.remove(self._client, container["Id"])

    def any_left(self) -> bool:
        """Whether this home's programs have containers. Raises RuntimeUnavailableError."""
        home = str(self._who.home)
        return any(container["Labels"].get(f"{_LABEL}home") == home for container in self._containers())

    def _containers(self) -> list[dict[str, Any]]:
        with engine.answering():
            return list(self._client.api.containers(all=True, filters={"label": f"{_LABEL}role=place"}))

    def _start(self, container: str, spec: ProgramSpec, command: list[str]) -> int:
        user = self._who.user
        with engine.answering():
            call = self._client.api.exec_create(
                container,
                command,
                user=f"{user.uid}:{user.gid}",
                environment={"HOME": str(spec.root), "LC_ALL": "C"},
                workdir=str(spec.root),
            )
            self._client.api.exec_start(call["Id"], detach=True)
            patience = Patience(_START_SECONDS)
            while True:
                state = self._client.api.exec_inspect(call["Id"])
                if state["Pid"] or not state["Running"] or patience.ends():
                    return int(state["Pid"] or 0)
                time.sleep(_POLL_SECONDS)

    def _container(self, root: Path, place: str) -> str:
        """The container of a place, made if needed. Raises RuntimeUnavailableError."""
        with self._lock:
            making = self._making.setdefault((root, place), threading.Lock())
        with making:
            known = self._known.get((root, place))
            if known is None:
                known = self._known[root, place] = self._create(root, place)
            return known

    def _forget(self, root: Path, place: str) -> None:
        with self._lock:
            self._known.pop((root, place), None)

    def _create(self, root: Path, place: str) -> str:
        name = f"aurora-lab-{hashlib.sha256(str(root).encode()).hexdigest()[:12]}-{place}"
        who = self._who
        for attempt in (1, 2):
            container = DockerContainer(who.image.identifier, docker_client_kw=engine.options())
            container.with_name(name).with_command(["-c", "exec sleep infinity"])
            container.with_kwargs(
                entrypoint=["/bin/sh"],
                network=who.network,
                labels={
                    f"{_LABEL}role": "place",
                    f"{_LABEL}home": str(who.home),
                    f"{_LABEL}root": str(root),
                    f"{_LABEL}place": place,
                },
                auto_remove=True,
                stop_signal="SIGKILL",
                **engine.confinement(root, f"{who.user.uid}:{who.user.gid}"),
            )
            try:
                with engine.answering():
                    container.start()
                    return str(container.get_container_id())
            except engine.RefusalError as error:
                if not engine.name_is_taken(error.said) or attempt == 2:
                    raise
                # A dead region's container is reused if it runs.
                if found := self._left(name, root):
                    return found
            finally:
                container.get_docker_client().client.close()
        raise AssertionError("not reached")

    def _left(self, name: str, root: Path) -> str | None:
        """This cluster's running container of that name, if any; one that doesn't run is removed."""
        with engine.answering():
            found = self._client.api.containers(all=True, filters={"name": f"^/{name}$"})
        for container in found:
            if container["Labels"].get(f"{_LABEL}root") != str(root):
                raise RuntimeUnavailableError(
                    f"A container named {name} that is not this cluster's is in the way. "
                    f"Remove it with `docker rm -f {name}`."
                )
            if container["State"] == "running":
                return str(container["Id"])
            engine.remove(self._client, container["Id"])
        return None


_LIST = """
for process in /proc/[0-9]*; do
    tr '\\0' '\\t' <$process/cmdline 2>/dev/null && echo
done
"""


def _run(client: Any, container: str, user: files.ServerUser, command: list[str]) -> str:
    """Run a short command in a container and return its output. Raises RuntimeUnavailableError."""
    with engine.answering():
        call = client.api.exec_create(container, command, user=f"{user.uid}:{user.gid}")
        output: bytes = client.api.exec_start(call["Id"])
    return output.decode("utf-8", "replace")


# Runs PostgreSQL's tools in containers: one waiting container for each cluster's folder.
#
# Starting a container for each call would take a third of a second; a call in a waiting one takes a fifteenth.

_ENDED = 137
"""Exit code of a command that was killed."""
_GRACE_SECONDS = 10.0


@dataclass(frozen=True, slots=True)
class _Place:
    """A container in which tools can be run."""

    identifier: str
    inode: int
    """The mounted folder's inode: if the folder is removed and made again, the mount is stale."""


class ToolContainers:
    """Runs tools for one runtime."""

    def __init__(self, client: Any, image: NodeImage, user: files.ServerUser, network: str) -> None:
        self._client = client
        self._image = image
        self._user = user
        self._network = network
        self._places: dict[Path, _Place] = {}
        self._lock = threading.Lock()

    def run(self, root: Path, command: Sequence[str], env: dict[str, str], seconds: float) -> str:
        """A tool's output, run as the servers' user. Raises ToolError, RuntimeUnavailableError."""
        name = command[0]
        limited = ["timeout", "-s", "KILL", f"{seconds:g}", *command]
        environment = {"HOME": str(root), "LC_ALL": "C", **env}
        for attempt in (1, 2):
            place = self._place(root)
            try:
                with engine.answering():
                    call = self._client.api.exec_create(
                        place.identifier,
                        limited,
                        user=f"{self._user.uid}:{self._user.gid}",
                        environment=environment,
                        workdir=str(root),
                    )
                    output, errors = self._start(call["Id"], seconds)
                    code = self._client.api.exec_inspect(call["Id"])["ExitCode"]
                break
            except engine.RefusalError as error:
                self.release(root)  # the container was removed or stopped: make another, once
                if attempt == 2:
                    raise ToolError(f"{name} could not be run: {error.said}") from error
        if code == _ENDED:
            raise ToolError(f"{name} did not end within {seconds:g} s and was stopped")
        if code:
            raise ToolError(f"{name} failed: {files.plain(last_words(errors or output))}")
        return output

    def release(self, folder: Path) -> None:
        """Remove the containers that have mounted `folder`, or a folder below it."""
        with self._lock:
            doomed = [root for root in self._places if root.is_relative_to(folder)]
            places = [self._places.pop(root) for root in doomed]
        for place in places:
            engine.remove(self._client, place.identifier)

    def end_left(self, below: Path) -> None:
        """End the tools that a dead process left running below `below`."""
        with engine.answering():
            found = self._client.api.containers(all=True, filters={"label": f"{_LABEL}role=tools"})
        for container in found:
            labels = container["Labels"]
            if Path(labels[f"{_LABEL}root"]).is_relative_to(below) and not processes.owner_lives(
                labels[f"{_LABEL}owner"]
            ):
                engine.remove(self._client, container["Id"])

    def close(self) -> None:
        self.release(Path("/"))

    def _start(self, call: str, seconds: float) -> tuple[str, str]:
        """Run the call to its end, on a connection with the tool's time limit."""
        client = engine.another(self._client, seconds + _GRACE_SECONDS)
        try:
            output, errors = client.api.exec_start(call, demux=True)
        finally:
            client.close()
        return _text(output), _text(errors)

    def _place(self, root: Path) -> _Place:
        try:
            inode = root.stat().st_ino
        except OSError as error:
            raise ToolError(f"the folder {root} is not there: {error}") from error
        with self._lock:
            place = self._places.get(root)
            if place is not None and place.inode == inode:
                return place
            if place is not None:
                engine.remove(self._client, place.identifier)
            place = self._places[root] = _Place(self._create(root), inode)
            return place

    def _create(self, root: Path) -> str:
        digest = hashlib.sha256(str(root).encode()).hexdigest()[:12]
        # initdb and the single-user server need the user's name, but the image only knows `nobody`.
        entry = f"servers:x:{self._user.uid}:{self._user.gid}::/:/bin/sh"
        prepare = (
            f"id -un {self._user.uid} >/dev/null 2>&1 || echo '{entry}' >>/etc/passwd; exec sleep infinity"
        )
        container = DockerContainer(self._image.identifier, docker_client_kw=engine.options())
        container.with_name(f"aurora-lab-tools-{digest}-{secrets.token_hex(3)}").with_command(["-c", prepare])
        container.with_kwargs(
            entrypoint=["/bin/sh"],
            network=self._network,
            labels={
                f"{_LABEL}role": "tools",
                f"{_LABEL}root": str(root),
                f"{_LABEL}owner": processes.owner_mark(),
            },
            auto_remove=True,
            stop_signal="SIGKILL",
            init=False,
            **engine.confinement(root, "0:0"),
        )
        try:
            with engine.answering():
                container.start()
                return container.get_container_id()
        except engine.RefusalError as error:
            said = error.said
            with contextlib.suppress(Exception):
                self._client.api.remove_container(container.get_container_id(), force=True)
            if "bind source path does not exist" in said:
                raise RuntimeUnavailableError(
                    f"The container engine does not see the folder {root}: it runs on another machine, or in "
                    "another container than we do. Use the embedded runtime (`--runtime embedded`)."
                ) from error
            raise RuntimeUnavailableError(f"The container for tools could not start: {said}.") from error
        finally:
            container.get_docker_client().client.close()


def _text(output: bytes | None) -> str:
    return (output or b"").decode("utf-8", "replace")
