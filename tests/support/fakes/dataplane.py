"""A cluster with real files, whose servers, tools and SQL sessions are fakes that a test scripts."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from aurora_lab.emulator.dataplane.layout import ClusterLayout, InstanceRecord
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.types import InstanceSpec
from aurora_lab.emulator.runtime.base import BackgroundToolSpec, ServerSpec
from aurora_lab.emulator.runtime.files import ServerFiles, ServerUser
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from support.fakes.sql import FakeSessions

PASSWORD = "administrator's password"
TEMPLATE_PASSWORD = "template's password"


def segment(number: int, timeline: int = 1, suffix: str = "") -> str:
    return f"{timeline:08X}{number:016X}{suffix}"


def fail_with(error: Exception) -> Callable[..., Any]:
    def fail(*_arguments: object, **_options: object) -> None:
        raise error

    return fail


def write_files(folder: Path, files: Mapping[str, str | bytes]) -> Path:
    folder.mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content.encode() if isinstance(content, str) else content)
    return folder


def read_files(folder: Path) -> dict[str, str]:
    return {str(file.relative_to(folder)): file.read_text() for file in folder.rglob("*") if file.is_file()}


def list_names(folder: Path) -> list[str]:
    return sorted(path.name for path in folder.iterdir())


@dataclass
class FakeServer:
    spec: ServerSpec
    events: list[str]
    running: bool = True

    @property
    def address(self) -> tuple[str, int]:
        return "127.0.0.1", self.spec.port

    @property
    def peer_address(self) -> tuple[str, int]:
        return self.spec.name, self.spec.port

    def is_running(self) -> bool:
        return self.running

    def stop(self, seconds: float = 30.0) -> None:
        assert seconds > 0
        self._end("stop")

    def kill(self) -> None:
        self._end("kill")

    def thaw(self) -> None:
        pass

    def reload(self) -> None:
        self.events.append(f"reload {self.spec.name}")

    def _end(self, action: str) -> None:
        if self.running:
            self.events.append(f"{action} {self.spec.name}")
        self.running = False


@dataclass
class FakeTool:
    spec: BackgroundToolSpec
    state: str = "running"

    def is_running(self) -> bool:
        return self.state != "killed"

    def kill(self) -> None:
        self.state = "killed"

    def freeze(self) -> None:
        self.state = "frozen"

    def thaw(self) -> None:
        self.state = "running"


class FakeRuntime(ServerFiles):
    """Writes real files without flushing them. `tools` maps a tool's name to a function of its arguments."""

    name = "embedded"
    aurora_version = DEFAULT_VERSION

    def __init__(self, version: str = "17.10") -> None:
        super().__init__(ServerUser(-1, -1, drop_privileges=False))
        self.server_version = version
        self.started: list[FakeServer] = []
        self.events: list[str] = []
        self.tools: dict[str, Callable[..., str | None]] = {}
        self.tool_calls: list[SimpleNamespace] = []
        self.on_start: Callable[[ServerSpec], object] = lambda _: None
        self.flushed: list[Path] = []
        self.background_tools: dict[Path, FakeTool] = {}

    def version(self) -> str:
        return self.server_version

    def old_bindir(self, version: str) -> str:
        return f"/postgresql-{version}/bin"

    def write(self, path: Path, text: str, *, flush: bool = False) -> None:
        super().write(path, text)
        self.flushed += [path] if flush else []

    def flush(self, folder: Path, *, recursive: bool = True) -> None:  # noqa: ARG002
        assert folder.exists()
        self.flushed.append(folder)

    def run_tool(self, root: Path, name: str, *arguments: str, **options: Any) -> str:
        assert root.is_dir()
        self.tool_calls.append(SimpleNamespace(name=name, arguments=list(arguments), **options))
        return self.tools[name](*arguments) or ""

    def start(self, spec: ServerSpec, seconds: float = 60.0) -> FakeServer:
        assert seconds > 0 and spec.data.is_relative_to(spec.root) and spec.port > 0
        self.on_start(spec)
        self.started.append(FakeServer(spec, self.events))
        self.events.append(f"start {spec.name}")
        return self.started[-1]

    def find(self, spec: ServerSpec) -> FakeServer | None:
        return next((each for each in self.started if each.running and each.spec.data == spec.data), None)

    def start_background_tool(self, spec: BackgroundToolSpec) -> FakeTool:
        assert spec.folder not in self.find_background_tools(spec.root)
        self.background_tools[spec.folder] = FakeTool(spec)
        return self.background_tools[spec.folder]

    def find_background_tools(self, below: Path) -> dict[Path, FakeTool]:
        tools = list(self.background_tools.items())
        return {folder: tool for folder, tool in tools if tool.is_running() and folder.is_relative_to(below)}

    def kill_server(self, spec: ServerSpec) -> None:
        if server := self.find(spec):
            server.kill()

    def find_orphans(self, below: Path, known_names: tuple[str, ...]) -> list[FakeServer]:
        return [
            each
            for each in self.started
            if each.spec.data.is_relative_to(below) and each.spec.name not in known_names
        ]


def fake_template(folder: Path, version: str = DEFAULT_VERSION) -> SimpleNamespace:
    metadata = SimpleNamespace(
        preload=(), rds_extensions=(), extensions=(), settings=(), major=17, has_icu=True
    )
    data = write_files(folder / "template", {"origin": "template"})
    return SimpleNamespace(
        version=version,
        metadata=lambda: metadata,
        ensure_data_dir=lambda: data,
        candidate_passwords=lambda _=None: [TEMPLATE_PASSWORD],
    )


def fake_tls(folder: Path) -> tuple[Path, Path]:
    write_files(folder, {"certificate": "certificate", "key": "key"})
    return folder / "certificate", folder / "key"


def fake_postgresql_servers(folder: Path) -> Any:
    return _fake_servers(PostgreSqlServers, folder, DEFAULT_VERSION)


def fake_mysql_servers(folder: Path, version: str = DEFAULT_VERSION) -> Any:
    return _fake_servers(MySqlServers, folder, version)


def _fake_servers(kind: type, folder: Path, version: str) -> Any:
    runtime = FakeRuntime()
    layout = ClusterLayout(runtime, folder / "cluster")
    layout.create_folders()
    servers = kind(runtime, layout, fake_template(folder, version), fake_tls(folder), PASSWORD)
    servers.sessions = FakeSessions()
    servers.sessions.is_mysql = kind is MySqlServers
    return servers


def add_instance(
    servers: Any,
    name: str,
    *,
    running: bool = True,
    standby: bool = False,
    limits: Mapping[str, int] | None = None,
) -> InstanceSpec:
    """Create an instance's record and data directory, and its server without an event."""
    layout = servers.layout
    spec = InstanceSpec(f"{name}-identifier", name.upper(), 6001 + len(layout.instance_names()))
    layout.set_instance_record(
        InstanceRecord(spec, layout.writer_limits().current if limits is None else limits)
    )
    data = write_files(layout.data_dir(name), {"origin": name} | ({"standby.signal": ""} if standby else {}))
    if isinstance(servers, MySqlServers):
        data = servers.data_directory(name)
    if running:
        servers.runtime.started.append(
            FakeServer(ServerSpec(name, layout.folder, data, spec.port), servers.runtime.events)
        )
    return spec


def fake_plane(kind: type, folder: Path) -> Any:
    """Return a `PostgreSqlPlane`, or a subclass, whose cluster is below `folder`."""
    plane = kind(FakeRuntime(), folder / "cluster", fake_template(folder), *fake_tls(folder), PASSWORD)
    plane.layout.create_folders()
    plane.servers.sessions = FakeSessions({"pg_is_in_recovery": [(False,)]})
    plane.servers.sessions.is_mysql = isinstance(plane.servers, MySqlServers)
    return plane
