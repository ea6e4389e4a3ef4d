"""Fakes what a blue/green deployment does inside PostgreSQL."""

from collections.abc import Mapping
from copy import deepcopy

import pytest

from aurora_lab.emulator.controlplane.blue_green import provisioning
from aurora_lab.emulator.dataplane import logical_replication

CLONE_LSN = 700
CONNECTION_LIMITS = {"postgres": -1, "orders": 25}


class FakeLogicalReplication:
    """The state of one deployment's databases. Servers go by their names, which are their resource ids."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        # What a test may change.
        self.database_count = len(CONNECTION_LIMITS)
        self.other_replication: list[str] = []
        self.fingerprints = {"schema": {"orders": "1"}, "views": {"orders": "1"}, "grants": {"orders": "1"}}
        self.lag: int | None = 0
        self.lag_after_fence: int | None = 0
        self.stall_reason = ""
        self.oldest_write_seconds = 0.0
        # What the deployment has done.
        self.is_published = self.has_copied_sequences = False
        self.subscribed_from: int | None = None
        self.read_only: set[str] = set()
        self.disconnected: set[str] = set()
        self.connection_limits: list[Mapping[str, int]] = []
        """Every setting of the blue cluster's limits, in order."""

        patch.setattr(provisioning, "LogicalReplication", lambda *_: self)
        patch.setattr(provisioning, "as_postgresql_plane", lambda plane: plane)
        functions = {
            "set_read_only": self._set_read_only,
            "get_connection_limits": lambda *_: dict(CONNECTION_LIMITS),
            "set_connection_limits": lambda _servers, _writer, limits: self.connection_limits.append(limits),
            "terminate_client_sessions": lambda _servers, writer: self.disconnected.add(writer),
            "oldest_write_transaction_age": lambda *_: self.oldest_write_seconds,
            "current_wal_lsn": lambda *_: CLONE_LSN + 100,
        }
        for name, function in functions.items():
            patch.setattr(logical_replication, name, function)

    def _set_read_only(self, _servers: object, writer: str, read_only: bool) -> None:
        self.read_only = self.read_only | {writer} if read_only else self.read_only - {writer}

    def publish(self) -> int:
        self.is_published = True
        return self.database_count

    def unpublish(self) -> None:
        self.is_published = False

    def subscribe(self, start_lsn: int) -> None:
        self.subscribed_from = start_lsn

    def unsubscribe(self) -> None:
        self.subscribed_from = None

    def copy_sequences(self) -> None:
        self.has_copied_sequences = True

    def repoint_subscriptions(self) -> None:
        """Do nothing, because fake subscriptions don't connect."""

    def clone_lsn(self) -> int:
        return CLONE_LSN

    def unreplicated_fingerprints(self) -> dict[str, dict[str, str]]:
        return deepcopy(self.fingerprints)

    def list_other_slots_and_subscriptions(self) -> list[str]:
        return self.other_replication

    def failure_reason(self) -> str:
        return self.stall_reason

    def lag_bytes(self, up_to_lsn: int | None = None) -> int | None:
        return self.lag if up_to_lsn is None else self.lag_after_fence
