"""Detects that a running cluster or RDS instance is idle: no connections, no writes and no failures.

An idle cluster is measured only as often as its metrics require, once per lab minute instead of every second. The
region closes its sessions on the servers in between. A client connection, an API request or a server exit wakes the
controller at once. The next measurement detects anything else, such as a hung server.
"""

from time import monotonic

from aurora_lab.emulator.dataplane.health_check import WalSample

IDLE_AFTER_SECONDS = 10.0
"""How long a cluster must be inactive to count as idle. This exceeds the usual gap between a user's commands."""
# Bounds of an idle controller's sleep. Below the minimum, reopening the sessions costs more than the sleep saves.
MIN_IDLE_SLEEP_SECONDS = 3.0
MAX_IDLE_SLEEP_SECONDS = 6.0

IDLE_VOLUME_CHECK_SECONDS = 300.0
"""The interval at which an idle cluster's storage and backup are still checked."""


class IdleDetector:
    """Tracks when a cluster was last active. Only the controller may record measurements."""

    def __init__(self) -> None:
        self.last_active = monotonic()
        """The monotonic time of the last activity."""
        self._clients_counted_at = 0.0
        """The start of the last measurement that counted the servers' clients."""
        self._wal_sample: WalSample | None = None

    def mark_active(self) -> None:
        self.last_active = monotonic()

    def record_measurement(
        self, started_at: float, wal_sample: WalSample | None, *, all_idle: bool, clients_counted: bool
    ) -> None:
        """Record a measurement of all servers.

        `all_idle` means that every server responded, has all WAL and has no client.
        """
        if not all_idle or wal_sample is None or wal_sample != self._wal_sample:
            self.mark_active()
        self._wal_sample = wal_sample
        if clients_counted:
            self._clients_counted_at = started_at

    def is_idle(self) -> bool:
        return (
            self._clients_counted_at > self.last_active
            and monotonic() - self.last_active >= IDLE_AFTER_SECONDS
        )
