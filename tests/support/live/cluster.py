"""An Aurora PostgreSQL cluster without a control plane: a data plane, its instances, and connections to them."""

import secrets
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane.cluster_servers import EventMessages
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.dataplane.postgresql_plane import PostgreSqlPlane
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.dataplane.types import InstanceSpec, MasterUser, RestoreSource, TopologyRow
from aurora_lab.emulator.endpoints.certificates import CertificateAuthority
from aurora_lab.emulator.runtime.base import Runtime
from support.live.ports import reserve_port
from support.temp_folders import temporary_server_folder
from support.waiting import eventually

RUNTIMES = ["embedded", pytest.param("containers", marks=pytest.mark.containers)]
on_each_runtime = pytest.mark.parametrize("cluster", RUNTIMES, indirect=True)
shared_on_each_runtime = pytest.mark.parametrize("shared_cluster", RUNTIMES, indirect=True)
"""Use these marks only for behavior that differs by runtime, because a cluster of containers takes seconds to start."""
MASTER = MasterUser("teacher", "correct-horse-9")
DATABASE = "shop"


def wait_until(condition: Callable[[], Any], description: str, seconds: float = 20.0) -> Any:
    """Like `eventually`, with a shorter default timeout."""
    return eventually(condition, description, seconds)


def reboot(plane: ClusterPlane, spec: InstanceSpec) -> EventMessages:
    """Stop and start an instance in its present role, which applies static parameters."""
    plane.stop(spec.resource_id)
    writer = plane.layout.writer_state().writer
    record = plane.layout.instance_record(writer) if writer is not None else None
    if record is None or writer == spec.name:
        return plane.start_writer(spec)
    return plane.start_reader(spec, record.spec)


class DataPlaneCluster:
    """A data plane with the instances `one`, `two` and `three`. Nothing runs until a test starts it."""

    master = MASTER

    def __init__(
        self, runtime: Runtime, folder: Path, template: PostgreSqlTemplate, tls: tuple[Path, Path]
    ) -> None:
        self.runtime = runtime
        self.folder = folder
        self.template = template
        self.tls = tls
        self.password = secrets.token_urlsafe(24)
        self.one, self.two, self.three = (
            InstanceSpec(name, f"db-{secrets.token_hex(8).upper()}", reserve_port())
            for name in ("one", "two", "three")
        )
        self.plane = self.new_plane()

    def new_plane(self) -> PostgreSqlPlane:
        """Return another plane on the same files, as a restarted region would have."""
        return PostgreSqlPlane(self.runtime, self.folder, self.template, *self.tls, self.password)

    def start(self, readers: int = 0) -> DataPlaneCluster:
        """Create the volume, start `one` as the writer and up to two readers, and publish the topology."""
        self.plane.create_volume(self.master, DATABASE)
        self.plane.start_writer(self.one)
        for reader in (self.two, self.three)[:readers]:
            self.plane.start_reader(reader, self.one)
        self.publish_topology(self.one, *(self.two, self.three)[:readers])
        return self

    def restart(self, instance: InstanceSpec) -> EventMessages:
        return reboot(self.plane, instance)

    def publish_topology(self, writer: InstanceSpec, *readers: InstanceSpec) -> None:
        rows = [TopologyRow(writer.identifier, writer.resource_id, "writer")]
        rows += [TopologyRow(reader.identifier, reader.resource_id, "reader") for reader in readers]
        self.plane.publish_topology(rows)

    def address(self, instance: InstanceSpec) -> tuple[str, int]:
        server = self.plane.find_server(instance.resource_id)
        assert server is not None, f"{instance.identifier} does not run"
        return server.address

    def connect(
        self, instance: InstanceSpec, dbname: str = DATABASE, user: str = MASTER.username, **options: Any
    ) -> psycopg.Connection[Any]:
        """Connect as a learner: over TLS, by default as the master user (autocommit)."""
        host, port = self.address(instance)
        return psycopg.connect(
            **{
                "host": host,
                "hostaddr": host,
                "port": port,
                "dbname": dbname,
                "user": user,
                "password": MASTER.password,
                "sslmode": "require",
                "connect_timeout": 10,
                "autocommit": True,
                **options,
            }
        )

    def query(self, instance: InstanceSpec, statement: str, **options: Any) -> list[tuple[Any, ...]]:
        with self.connect(instance, **options) as connection:
            cursor = connection.execute(statement.encode())
            return cursor.fetchall() if cursor.description else []

    def query_value(self, instance: InstanceSpec, statement: str, **options: Any) -> Any:
        ((value,),) = self.query(instance, statement, **options)
        return value

    def expect_error(self, instance: InstanceSpec, statement: str, **options: Any) -> psycopg.Error:
        try:
            self.query(instance, statement, **options)
        except psycopg.Error as error:
            return error
        raise AssertionError(f"{statement} was not refused")

    def with_parameters(self, instance: InstanceSpec, parameters: Mapping[str, str]) -> InstanceSpec:
        return replace(instance, parameters=dict(parameters))


@dataclass(frozen=True)
class ClusterFactory:
    """Creates clusters that share a runtime, a template and a certificate."""

    runtime: Runtime
    folder: Path
    template: PostgreSqlTemplate
    tls: tuple[Path, Path]
    cluster_class: type[DataPlaneCluster] = DataPlaneCluster

    @contextmanager
    def cluster(self) -> Iterator[DataPlaneCluster]:
        """Yield a new cluster without a volume or servers, and delete it afterwards."""
        folder = self.folder / f"cluster-{secrets.token_hex(4)}"
        cluster = self.cluster_class(self.runtime, folder, self.template, self.tls)
        try:
            yield cluster
        finally:
            cluster.plane.delete()

    @contextmanager
    def restore_target(self, cluster: DataPlaneCluster) -> Iterator[DataPlaneCluster]:
        """Yield a new cluster that can restore the exports of `cluster`, because it has the same internal password."""
        with self.cluster() as other:
            other.password = cluster.password
            other.plane = other.new_plane()
            yield other

    @contextmanager
    def restored_cluster(self, cluster: DataPlaneCluster, image: Path) -> Iterator[DataPlaneCluster]:
        """Yield a cluster that is restored from an export of `cluster`, with its writer running."""
        with self.restore_target(cluster) as other:
            other.plane.restore_volume(RestoreSource(image), MASTER, DATABASE)
            other.plane.start_writer(other.one)
            yield other


@contextmanager
def make_cluster_factory(
    runtime: Runtime,
    make_template: Callable[[Path], PostgreSqlTemplate] | None = None,
    cluster_class: type[DataPlaneCluster] = DataPlaneCluster,
    authority: CertificateAuthority | None = None,
) -> Iterator[ClusterFactory]:
    """Yield a factory in a temporary folder. Its certificate comes from `authority`, or from a new one."""
    with temporary_server_folder() as folder:
        if authority is None:
            authority = CertificateAuthority(folder, "c7tj4example", "us-west-2")
            authority.ensure_certificates()
        template = (
            make_template(folder / "template")
            if make_template
            else PostgreSqlTemplate(runtime, folder / "template")
        )
        try:
            yield ClusterFactory(
                runtime, folder, template, (authority.certificate, authority.key), cluster_class
            )
        finally:
            for server in runtime.find_orphans(folder, ()):
                server.kill()
