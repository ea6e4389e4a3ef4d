"""Fake servers for clusters that follow another database: a global database's members, and Aurora read replicas."""

from collections.abc import Mapping
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from aurora_lab.emulator.dataplane.global_plane import GlobalPlane
from aurora_lab.emulator.dataplane.types import InstanceSpec, NotReachableError
from support.fakes.planes import FakePlane

END_OF_WAL = 1000


class FakeGlobalPlane(FakePlane, GlobalPlane):  # type: ignore[misc]
    """Its storage server counts as the writer, because the instances stream from it."""

    def __init__(self) -> None:
        super().__init__()
        self.layout = SimpleNamespace(injections=Path(__file__).with_name("no-fault-injection-queries"))
        self.upstream: object = None
        self.copies = 0
        """How often the storage server has copied all data."""
        self.is_streaming = True
        self.is_broken = False
        self.commits_blocked = False
        self.global_status: Mapping[str, Any] = {}
        self.secondaries: dict[str, tuple[int, float, int]] = {}
        """For each storage server that follows this cluster: its LSN, its lag in milliseconds, and its xmin."""

    def as_replication_source(self, _link: object) -> FakeGlobalPlane:
        return self

    def writer_address(self) -> tuple[str, int] | None:
        return ("127.0.0.1", 0) if self.writer and self.is_running(self.writer) else None

    def replicate_from_primary(self, spec: InstanceSpec, source: object) -> None:
        self.copies += self.upstream is None
        self.upstream, self.writer = source, spec.name
        self._ensure_started(spec.name)

    def start_without_primary(self, spec: InstanceSpec) -> bool:
        if self.upstream is not None:
            self._ensure_started(spec.name)
        return self.upstream is not None

    def has_primary(self, _storage_server: str) -> bool:
        return self.upstream is not None

    has_storage_data = has_primary

    def wal_receiver_status(self, _storage_server: str) -> tuple[int, bool]:
        return END_OF_WAL + 1, self.upstream is not None and self.is_streaming

    def wal_sender_status(self) -> tuple[int, dict[str, tuple[int, float, int]]]:
        return END_OF_WAL, self.secondaries

    def set_commits_blocked(self, blocked: bool) -> bool:
        has_changed, self.commits_blocked = blocked != self.commits_blocked, blocked
        return has_changed

    def publish_global_status(self, status: Mapping[str, Any]) -> None:
        self.global_status = status

    def needs_storage_rebuild(self, _storage_server: str) -> bool:
        return self.is_broken

    def remove_storage_server(self, storage_server: str) -> None:
        self.stop(storage_server)
        self.upstream, self.is_broken = None, False

    def stop_writer(self, writer: str, _seconds: float) -> int:
        self.stop(writer)
        return END_OF_WAL

    def promote_storage_server(self, storage: InstanceSpec) -> None:
        self.stop(storage.name)
        self.upstream, self.writer, self.volume = None, None, True


class FakeRdsSource:
    """One server of the RDS instance that an Aurora read replica follows."""

    def __init__(self, servers_with_slot: set[str], plane: FakePlane, server: str) -> None:
        self._servers_with_slot, self._plane, self._server = servers_with_slot, plane, server

    def address(self) -> str:
        if not self._plane.is_running(self._server):
            raise NotReachableError("The source does not run.")
        return self._server

    describe = address

    def ensure_slot(self) -> None:
        self._servers_with_slot.add(self.address())

    def drop_slot(self) -> None:
        self._servers_with_slot.discard(self.address())

    def end_of_wal(self) -> int:
        self.address()
        return END_OF_WAL

    flushed_lsn = end_of_wal

    def received_lsn(self, _storage_server: str) -> int:
        return END_OF_WAL
