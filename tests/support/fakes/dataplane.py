"""A cluster with real files, whose servers, tools and SQL sessions are fakes that a test scripts."""

from collections.abc import Callable, Mapping
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from aurora_lab.emulator.dataplane.layout import ClusterLayout, InstanceRecord
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.types import InstanceSpec
from aurora_lab.emulator.runtime.base import ServerSpec
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from support.fakes.runtime import FakeRuntime, FakeServer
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
