"""A container engine in memory, behind the interface of Docker's client. It opens no socket and runs nothing."""

import re
import tarfile
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import requests.exceptions
from docker.errors import APIError, ImageNotFound, NotFound
from testcontainers.core.config import testcontainers_config

import docker
from aurora_lab.emulator.runtime import files, image, probe

API_VERSION = "1.47"
IMAGE_ID = "sha256:node"
GATEWAY = "172.30.0.1"
USER = files.ServerUser(1234, 5678, drop_privileges=False)
SANDBOX_OPTIONS = {
    "entrypoint": ["/bin/sh"],
    "auto_remove": True,
    "cap_drop": ["ALL"],
    "security_opt": ["no-new-privileges", "label=disable"],
}
"""What every container of the lab must be created with."""


def rejection(explanation: str) -> APIError:
    return APIError("500 Server Error", explanation=explanation)


@dataclass
class FakeContainer:
    id: str
    name: str
    labels: dict[str, str]
    options: dict[str, Any] = field(default_factory=dict)
    state: str = "running"
    pid: int = 0
    signals: list[str] = field(default_factory=list)
    ignored_signals: tuple[str, ...] = ("SIGHUP",)
    limits: dict[str, int] = field(default_factory=dict)
    stats: dict[str, Any] = field(default_factory=dict)

    @property
    def lab_labels(self) -> dict[str, str]:
        prefix = "aurora-lab."
        return {key.removeprefix(prefix): text for key, text in self.labels.items() if key.startswith(prefix)}


@dataclass
class Execution:
    container: FakeContainer
    command: list[str]
    options: dict[str, Any]
    stdout: bytes | None = b""
    stderr: bytes | None = None
    exit_code: int = 0
    pid: int = 0
    detached: bool = False


class FakeEngine:
    """The engine's state, and the methods of `docker.APIClient`. It has the default node image."""

    api_version = API_VERSION

    def __init__(self, patch: pytest.MonkeyPatch, folder: Path) -> None:
        self.by_id: dict[str, FakeContainer] = {}
        self.network_labels: dict[str, dict[str, str]] = {}
        self.images: dict[str, SimpleNamespace] = {}
        self.executions: list[Execution] = []
        self.clients: list[FakeClient] = []
        self.imports: list[SimpleNamespace] = []
        self.waits: list[tuple[str, float]] = []
        self.headers: dict[str, str] = {}
        self.description = {"Os": "other", "Arch": "other", "KernelVersion": "other"}
        self.info: dict[str, Any] = {}
        self.version_output = b""
        self.errors: dict[str, list[Exception]] = defaultdict(list)
        """What the next requests raise, by the name of the request."""
        self.on_start: Callable[[FakeContainer], object] = lambda _: None
        self.on_exec: Callable[[Execution], object] = lambda _: None
        self._container_count = 0
        self.add_image("aurora-lab/postgres:17", IMAGE_ID, {image.VERSION_LABEL: "17.10"})
        patch.setenv("DOCKER_HOST", f"unix://{folder}/engine.sock")
        patch.delenv("DOCKER_AUTH_CONFIG", raising=False)
        patch.setattr(testcontainers_config, "tc_properties", {})
        patch.setattr(testcontainers_config, "ryuk_disabled", False)
        patch.setattr(testcontainers_config, "hub_image_name_prefix", "company/")
        patch.setattr(probe, "ping_container_engine", lambda _path, _seconds: None)
        patch.setattr(docker, "from_env", self.connect)

    def connect(self, **options: Any) -> FakeClient:
        self.clients.append(FakeClient(self, options))
        return self.clients[-1]

    @property
    def open_clients(self) -> list[FakeClient]:
        return [client for client in self.clients if not client.closed]

    @property
    def all(self) -> list[FakeContainer]:
        return list(self.by_id.values())

    def add_image(self, name: str, identifier: str, labels: dict[str, str] | None) -> None:
        self.images[name] = SimpleNamespace(id=identifier, labels=labels, tags=[name])

    def add(self, name: str, state: str = "running", /, **lab_labels: object) -> FakeContainer:
        self._container_count += 1
        labels = {f"aurora-lab.{key}": str(value) for key, value in lab_labels.items()}
        container = FakeContainer(f"id-{self._container_count}", name, labels, state=state)
        self.by_id[container.id] = container
        return container

    def handle(self, request: str) -> None:
        if self.errors[request]:
            raise self.errors[request].pop(0)

    def _get(self, request: str, identifier: str) -> FakeContainer:
        self.handle(request)
        assert isinstance(identifier, str)
        if identifier not in self.by_id:
            raise NotFound("404", explanation=f"No such container: {identifier}")
        return self.by_id[identifier]

    def version(self, api_version: bool = True) -> dict[str, str]:
        self.handle("version")
        assert not api_version, "a recent engine refuses an old version in the path"
        return {"ApiVersion": API_VERSION}

    def create(self, image: str, *, name: str, labels: dict[str, str], **options: Any) -> SimpleNamespace:
        self.handle("create")
        if any(container.name == name for container in self.all):
            raise rejection(f'Conflict. The container name "/{name}" is already in use by container "abc".')
        container = self.add(name, "created")
        container.labels = labels
        container.options = {"image": image} | {
            key: value for key, value in options.items() if value not in (None, {}) and key != "detach"
        }

        def start() -> None:
            self.handle("start")
            container.state = "running"
            self.on_start(container)

        return SimpleNamespace(id=container.id, short_id=container.id, start=start)

    def containers(self, *, all: bool, filters: dict[str, str]) -> list[dict[str, Any]]:
        self.handle("containers")
        ((kind, value),) = filters.items()
        matches = {
            "name": lambda container: re.search(value, f"/{container.name}"),
            "label": lambda container: value in [f"{key}={text}" for key, text in container.labels.items()],
        }[kind]
        return [
            {"Id": container.id, "Labels": container.labels, "State": container.state}
            for container in self.all
            if matches(container) and (all or container.state == "running")
        ]

    def inspect_container(self, identifier: str) -> dict[str, Any]:
        container = self._get("inspect_container", identifier)
        is_running = container.state in ("running", "paused")
        return {"State": {"Running": is_running, "Paused": container.state == "paused", "Pid": container.pid}}

    def remove_container(self, identifier: str, force: bool = False) -> None:
        if self._get("remove_container", identifier).state == "running" and not force:
            raise rejection("cannot remove a running container")
        del self.by_id[identifier]

    def kill(self, identifier: str, signal: str) -> None:
        container = self._get("kill", identifier)
        if container.state not in ("running", "paused"):
            raise rejection("container is not running")
        container.signals.append(signal)
        if signal not in container.ignored_signals:
            container.state = "exited"

    def wait(self, identifier: str, *, timeout: float, condition: str) -> None:
        """An exited container stays in the list until somebody waits for its removal."""
        container = self._get("wait", identifier)
        self.waits.append((condition, timeout))
        if container.state != "exited":
            raise requests.exceptions.ReadTimeout
        if {"removed": True, "not-running": False}[condition]:
            del self.by_id[identifier]

    def pause(self, identifier: str) -> None:
        self._change_state(self._get("pause", identifier), "running", "paused")

    def unpause(self, identifier: str) -> None:
        self._change_state(self._get("unpause", identifier), "paused", "running")

    def _change_state(self, container: FakeContainer, old: str, new: str) -> None:
        if container.state != old:
            raise rejection(f"container is not {old}")
        container.state = new

    def stats(self, identifier: str, *, stream: bool, one_shot: bool) -> dict[str, Any]:
        assert not stream and one_shot, "any other request takes a second or more"
        return self._get("stats", identifier).stats

    def update_container(self, identifier: str, **limits: int) -> None:
        self._get("update_container", identifier).limits = limits

    def exec_create(self, identifier: str, command: list[str], **options: Any) -> dict[str, int]:
        self.executions.append(Execution(self._get("exec_create", identifier), command, options))
        return {"Id": len(self.executions) - 1}

    def exec_start(self, identifier: int, *, demux: bool = False, detach: bool = False) -> Any:
        execution = self.executions[identifier]
        execution.detached = detach
        self.on_exec(execution)
        return (execution.stdout, execution.stderr) if demux else execution.stdout

    def exec_inspect(self, identifier: int) -> dict[str, Any]:
        execution = self.executions[identifier]
        return {"ExitCode": execution.exit_code, "Pid": execution.pid, "Running": bool(execution.pid)}

    def networks(self, *, names: list[str] | None = None, filters: dict[str, str] | None = None) -> list[Any]:
        self.handle("networks")
        return [
            {"Id": name, "Labels": labels}
            for name, labels in self.network_labels.items()
            if (re.search(names[0], name) if names else filters["label"] in labels)
        ]

    def create_network(
        self, name: str, *, driver: str, check_duplicate: bool, labels: dict[str, str]
    ) -> None:
        self.handle("create_network")
        assert (driver, check_duplicate, name in self.network_labels) == ("bridge", True, False)
        self.network_labels[name] = labels

    def inspect_network(self, name: str) -> dict[str, Any]:
        assert name in self.network_labels
        return {"IPAM": {"Config": [{"Gateway": GATEWAY}]}}

    def remove_network(self, name: str) -> None:
        self.handle("remove_network")
        if self.network_labels.pop(name, None) is None:
            raise NotFound("404")

    def get_image(self, name: str) -> SimpleNamespace:
        for key, stored in self.images.items():
            if name in (key, stored.id):
                return stored
        raise ImageNotFound(name)

    def run(self, image: str, command: list[str], **options: Any) -> bytes:
        self.handle("run")
        self.get_image(image)
        assert command == ["postgres", "--version"]
        assert options == {"entrypoint": [], "remove": True, "network_mode": "none"}
        return self.version_output

    def import_image(self, *, src: str, repository: str, tag: str, changes: list[str]) -> None:
        self.handle("import_image")
        with tarfile.open(src) as archive:
            entries = {entry.name: entry for entry in archive}
            contents = {
                name: archive.extractfile(entry).read() for name, entry in entries.items() if entry.isfile()
            }
        self.imports.append(SimpleNamespace(entries=entries, contents=contents, changes=changes))
        labels = [
            change.removeprefix("LABEL ").split("=") for change in changes if change.startswith("LABEL ")
        ]
        self.add_image(f"{repository}:{tag}", f"sha256:{len(self.imports)}", dict(labels))


class FakeClient:
    """A `docker.DockerClient`."""

    def __init__(self, engine: FakeEngine, options: dict[str, Any]) -> None:
        self.api = engine
        self.options = options
        self.closed = False
        self.images = SimpleNamespace(get=engine.get_image)
        self.containers = SimpleNamespace(create=engine.create, run=engine.run)

    def info(self) -> dict[str, Any]:
        self.api.handle("info")
        return self.api.info

    def version(self) -> dict[str, str]:
        return self.api.description

    def ping(self) -> None:
        self.api.handle("ping")

    def close(self) -> None:
        self.closed = True
