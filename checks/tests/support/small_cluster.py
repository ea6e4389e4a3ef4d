"""A cluster of the tests' own: one data plane, its instances, and a learner's connections to them."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane import replica_promotion, wal_files
from aurora_lab.emulator.dataplane.cluster_servers import EventMessages
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.dataplane.postgresql_plane import PostgreSqlPlane
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.dataplane.types import InstanceSpec, MasterUser, RestoreSource, TopologyRow
from aurora_lab.emulator.endpoints.certificates import CertificateAuthority
from aurora_lab.emulator.runtime.base import Runtime
from aurora_lab.emulator.runtime.ports import find_free_port
from support.server_place import server_place
from support.waiting import eventually

RUNTIMES = ["embedded", pytest.param("containers", marks=pytest.mark.containers)]
on_each_runtime = pytest.mark.parametrize("cluster", RUNTIMES, indirect=True)
shared_on_each_runtime = pytest.mark.parametrize("shared", RUNTIMES, indirect=True)
"""For tests of what the runtimes do differently: a cluster of containers takes seconds."""
MASTER = MasterUser("teacher", "correct-horse-9")
DATABASE = "shop"


def until(condition: Callable[[], Any], what: str, seconds: float = 20.0) -> Any:
    """Look until it is true and return it; fail with `what` after `seconds`."""
    return eventually(condition, what, seconds)


def reboot(plane: ClusterPlane, spec: InstanceSpec) -> EventMessages:
    """Stop and start an instance in its present role, which applies static parameters."""
    plane.stop(spec.resource_id)
    writer = plane.layout.writer_state().writer
    record = plane.layout.instance_record(writer) if writer is not None else None
    if record is None or writer == spec.name:
        return plane.start_writer(spec)
    return plane.start_reader(spec, record.spec)


class SmallCluster:
    """Instances `one`, `two` and `three` on one plane. Nothing is started until asked for."""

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
            InstanceSpec(name, f"db-{secrets.token_hex(8).upper()}", find_free_port())
            for name in ("one", "two", "three")
        )
        self.plane = self.new_plane()

    def new_plane(self) -> PostgreSqlPlane:
        """Another plane on the same files, as a region that was started again has."""
        return PostgreSqlPlane(self.runtime, self.folder, self.template, *self.tls, self.password)

    def start(self, readers: int = 0) -> SmallCluster:
        """Make the volume and start `one` as the writer, `two` and `three` as readers; publish them."""
        self.plane.create_volume(self.master, DATABASE)
        self.plane.start_writer(self.one)
        for reader in (self.two, self.three)[:readers]:
            self.plane.start_reader(reader, self.one)
        self.publish(self.one, *(self.two, self.three)[:readers])
        return self

    def restart(self, instance: InstanceSpec) -> EventMessages:
        return reboot(self.plane, instance)

    def publish(self, writer: InstanceSpec, *readers: InstanceSpec) -> None:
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

    def ask(self, instance: InstanceSpec, statement: str, **options: Any) -> list[tuple[Any, ...]]:
        with self.connect(instance, **options) as connection:
            cursor = connection.execute(statement.encode())
            return cursor.fetchall() if cursor.description else []

    def value(self, instance: InstanceSpec, statement: str, **options: Any) -> Any:
        ((value,),) = self.ask(instance, statement, **options)
        return value

    def refusal(self, instance: InstanceSpec, statement: str, **options: Any) -> psycopg.Error:
        try:
            self.ask(instance, statement, **options)
        except psycopg.Error as error:
            return error
        raise AssertionError(f"{statement} was not refused")

    def with_parameters(self, instance: InstanceSpec, parameters: Mapping[str, str]) -> InstanceSpec:
        return replace(instance, parameters=dict(parameters))


def forget_log(cluster: SmallCluster, writer: InstanceSpec) -> None:
    """As if more had been written than is kept: of the log the writer and the volume have only the newest."""
    with cluster.plane.connect(writer.resource_id) as administrator:
        for _ in range(3):
            administrator.execute("SELECT pg_switch_wal()")
            administrator.execute("CHECKPOINT")
        (newest,) = administrator.execute("SELECT pg_walfile_name(pg_current_wal_lsn())").fetchone() or ("",)
    wait_until_all_have(cluster, writer)
    folders = [cluster.plane.nodes.wal_dir(node) for node in NODE_NAMES]
    for folder in (cluster.plane.layout.data_dir(writer.name) / "pg_wal", *folders):
        for segment in folder.glob("0" * 7 + "?" * 17):
            if segment.name < newest:
                segment.unlink()


def wait_until_all_have(
    cluster: SmallCluster, writer: InstanceSpec, nodes: Sequence[str] = NODE_NAMES
) -> None:
    """Until these storage nodes have all that the writer has written so far."""
    with cluster.plane.connect(writer.resource_id) as administrator:
        ((written,),) = administrator.execute(
            "SELECT (pg_current_wal_flush_lsn() - '0/0')::bigint"
        ).fetchall()

    def have() -> bool:
        if written % wal_files.SEGMENT_BYTES == 0:  # a node reports the end of a segment only after 10 s
            ends = (wal_files.newest_segment(cluster.plane.nodes.wal_dir(node)) for node in nodes)
            last = written - wal_files.SEGMENT_BYTES
            if all(
                end and end.is_complete and wal_files.segment_start_lsn(end.name, 1 << 20) >= last
                for end in ends
            ):
                return True
        attached = cluster.plane.nodes.attached_nodes(writer.name)
        return all(attached.get(node, (False, 0))[1] >= written for node in nodes)

    until(have, f"{', '.join(nodes)} have the log")


@dataclass(frozen=True)
class Ground:
    """What all clusters of one runtime stand on; made once."""

    runtime: Runtime
    folder: Path
    template: PostgreSqlTemplate
    tls: tuple[Path, Path]
    kind: type[SmallCluster] = SmallCluster

    @contextmanager
    def cluster(self) -> Iterator[SmallCluster]:
        """A cluster of which nothing exists yet, and afterwards nothing."""
        folder = self.folder / f"cluster-{secrets.token_hex(4)}"
        cluster = self.kind(self.runtime, folder, self.template, self.tls)
        try:
            yield cluster
        finally:
            cluster.plane.delete()

    @contextmanager
    def heir(self, cluster: SmallCluster) -> Iterator[SmallCluster]:
        """A cluster of which nothing exists yet, and that can open what `cluster` has exported."""
        with self.cluster() as other:
            other.password = cluster.password
            other.plane = other.new_plane()
            yield other

    @contextmanager
    def restored(self, cluster: SmallCluster, image: Path) -> Iterator[SmallCluster]:
        """A cluster made of what `cluster` has exported, with its writer."""
        with self.heir(cluster) as other:
            other.plane.restore_volume(RestoreSource(image), MASTER, DATABASE)
            other.plane.start_writer(other.one)
            yield other


@contextmanager
def make_ground(
    runtime: Runtime,
    template: Callable[[Path], PostgreSqlTemplate] | None = None,
    kind: type[SmallCluster] = SmallCluster,
    authority: CertificateAuthority | None = None,
) -> Iterator[Ground]:
    """A folder, a template and a certificate, which is a new authority's unless one is given."""
    with server_place() as folder:
        if authority is None:
            authority = CertificateAuthority(folder, "c7tj4example", "us-west-2")
            authority.ensure_certificates()
        made = template(folder / "template") if template else PostgreSqlTemplate(runtime, folder / "template")
        try:
            yield Ground(runtime, folder, made, (authority.certificate, authority.key), kind)
        finally:
            for server in runtime.find_orphans(folder, ()):
                server.kill()


COUNT = "SELECT count(*) FROM acknowledged"


INSERT = "INSERT INTO acknowledged VALUES (1)"


def made(cluster: SmallCluster, readers: int = 0) -> SmallCluster:
    """A cluster with the table that the tests write to."""
    cluster.start(readers)
    cluster.ask(cluster.one, "CREATE TABLE acknowledged (i int)")
    return cluster


def fault(cluster: SmallCluster, kind: str, *nodes: str) -> None:
    for node in nodes:
        cluster.plane.nodes.inject_fault(node, kind)


def undo(cluster: SmallCluster, *nodes: str, repair_seconds: float = 0.0) -> list[str]:
    """Bring storage nodes back, and look after them until they are in sync; what was done, in words."""
    for node in nodes:
        cluster.plane.nodes.clear_fault(node)
    notes: list[str] = []

    def in_sync() -> bool:
        notes.extend(cluster.plane.volume_monitor.reconcile(repair_seconds))
        states = {node.name: node.state for node in cluster.plane.volume_monitor.status().nodes}
        return all(states[node] == "in-sync" for node in nodes)

    until(in_sync, f"{', '.join(nodes)} are in sync")
    return notes


def cut_off(cluster: SmallCluster, reader: InstanceSpec) -> None:
    """Lead a reader to a writer that does not exist: not even what is on the way reaches it."""
    data = cluster.plane.layout.data_dir(reader.name)
    cluster.plane.servers.write_postgresql_conf(data, reader.name, primary="host=127.0.0.1 port=1")
    with cluster.plane.connect(reader.resource_id) as administrator:
        administrator.execute("SELECT pg_reload_conf()")
        receiver = "SELECT pid FROM pg_stat_wal_receiver"
        until(lambda: not administrator.execute(receiver).fetchall(), "the reader is cut off")


def commit_rows(cluster: SmallCluster, instance: InstanceSpec, count: int) -> None:
    """Commit `count` rows, one by one: each is acknowledged when this returns."""
    with cluster.connect(instance) as writing:
        writing.execute("CREATE TABLE IF NOT EXISTS acknowledged (i int)")
        for number in range(count):
            writing.execute("INSERT INTO acknowledged VALUES (%s)", (number,))


def interrupted_after(cluster: SmallCluster, monkeypatch: pytest.MonkeyPatch, step: str) -> None:
    """Let a promotion of `two` die after one of its steps."""

    def die(*_: object, **__: object) -> None:
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(replica_promotion, step, die)
        with pytest.raises(KeyboardInterrupt):
            cluster.plane.promote(cluster.two, cluster.one)
