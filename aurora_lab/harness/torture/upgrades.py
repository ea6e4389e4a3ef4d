"""Runs major version upgrades of the torture target concurrently with other faults.

Two out of three are made to fail: after the writer has stopped, `pg_upgrade` finds a view that the next version
rejects. The cluster must then continue on its old version.
"""

import contextlib
import random
from collections import Counter

import psycopg

from aurora_lab.common.threads import start_daemon
from aurora_lab.harness.torture.target import CLUSTER_NAME, TRANSIENT_ERRORS, TortureTarget

UPGRADE_PROBABILITY = 0.12
"""The probability that an upgrade starts along with a fault."""
FAILURE_PROBABILITY = 2 / 3
OUTCOME_BY_EVENT_TEXT = {"major version has been upgraded": "upgrade", "was not upgraded": "failed upgrade"}
"""Maps text in an event's message to the outcome of an upgrade."""
REQUEST_TIMEOUT_SECONDS = 10.0
_CREATE_BLOCKING_VIEW_SQL = "CREATE OR REPLACE VIEW doom AS SELECT wal_write FROM pg_stat_wal"
_DROP_BLOCKING_VIEW_SQL = "DROP VIEW IF EXISTS doom"


class UpgradeInjector:
    """Starts major version upgrades at times that a seed determines, if a newer version exists."""

    def __init__(self, target: TortureTarget, seed: int) -> None:
        self._target = target
        # A separate generator, so that upgrades don't change the seed's other faults.
        self._random = random.Random(f"upgrades {seed}")

    def maybe_start_upgrade(self) -> None:
        """Request an upgrade with probability `UPGRADE_PROBABILITY`."""
        if self._random.random() > UPGRADE_PROBABILITY:
            return
        should_fail = self._random.random() < FAILURE_PROBABILITY
        # Use a thread, because the request may block on a commit until the caller brings back the storage nodes.
        thread = start_daemon(self._request_upgrade, should_fail)
        thread.join(REQUEST_TIMEOUT_SECONDS)

    def count_finished_upgrades(self) -> Counter[str]:
        """Return the number of finished upgrades, by outcome. May raise one of `TRANSIENT_ERRORS`."""
        # DescribeEvents has no event ids, so a client has only the messages to go by.
        return Counter(
            outcome
            for message in self._target.event_messages("db-cluster")
            for text, outcome in OUTCOME_BY_EVENT_TEXT.items()
            if text in message
        )

    def _request_upgrade(self, should_fail: bool) -> None:
        with contextlib.suppress(psycopg.Error, *TRANSIENT_ERRORS):
            status = self._target.status()
            versions = self._major_upgrade_targets()
            if not versions:
                return
            with self._target.connect(status["endpoint"]) as connection:
                connection.execute(_CREATE_BLOCKING_VIEW_SQL if should_fail else _DROP_BLOCKING_VIEW_SQL)
            self._target.rds.modify_db_cluster(
                DBClusterIdentifier=CLUSTER_NAME,
                EngineVersion=versions[0],
                AllowMajorVersionUpgrade=True,
                ApplyImmediately=True,
            )

    def is_at_newest_version(self) -> bool:
        with contextlib.suppress(*TRANSIENT_ERRORS):
            return self._major_upgrade_targets() == []
        return False

    def _major_upgrade_targets(self) -> list[str]:
        cluster = self._target.describe()
        (version,) = self._target.rds.describe_db_engine_versions(
            Engine=cluster["Engine"], EngineVersion=cluster["EngineVersion"]
        )["DBEngineVersions"]
        return [
            item["EngineVersion"] for item in version["ValidUpgradeTarget"] if item["IsMajorVersionUpgrade"]
        ]
