"""Decides how long a controller may sleep, and how long an AWS waiter's call is held.

Unless a change to its documents wakes it earlier, a controller reconciles again as follows:

    cluster or instance      next reconcile
    in transition            every second; likewise after a failed step, in a global database, and as a replica
    with a running server    every second, to measure it; less often while it is idle (`idle.py`)
    paused                   every lab minute, to keep reporting its metrics as 0
    stopped                  at its automatic restart
    without its KMS key      when it becomes unrecoverable
    with pending changes     when its maintenance window opens
    with an old backup       when part of the backup exceeds the retention period
    otherwise                only after a change to its documents or its KMS key

If several rows apply, the earliest time wins.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from datetime import UTC, datetime

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.api.long_polling import long_poll
from aurora_lab.emulator.controlplane.controllers.metrics_collector import SAMPLE_INTERVAL_LAB_SECONDS
from aurora_lab.emulator.controlplane.schema.documents import (
    Cluster,
    Instance,
    is_instance,
    is_replica_cluster,
    resource_status,
)
from aurora_lab.emulator.controlplane.state.auto_pause import PAUSED, pause_state
from aurora_lab.emulator.controlplane.state.global_databases import global_membership
from aurora_lab.emulator.controlplane.state.kms_keys import find_kms_key
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE_STATUSES
from aurora_lab.emulator.controlplane.state.validation import (
    MINUTES_PER_DAY,
    MINUTES_PER_WEEK,
    parse_maintenance_window,
)

STABLE_STATUSES = KEY_INACCESSIBLE_STATUSES | {"available", "stopped", "failed", "incompatible-restore"}
MAX_SLEEP_SECONDS = 600.0
"""The cap on a timed sleep, because a waiting thread's clock stops while the machine is suspended."""


WAITER_HOLD_SECONDS = 20.0
"""How long a waiter's call is held at most. Less than botocore's read timeout of 60 s."""


def seconds_until_reconcile(
    region: RegionState, documents: Sequence[Cluster | Instance], seconds_until_prune: Callable[[], float]
) -> float:
    """Return how long the controller of these documents may sleep: 0 if it is needed now, up to infinity.

    `seconds_until_prune` returns the time until the backup has to be pruned.
    """
    if not all(map(_needs_no_polling, documents)):
        return 0.0
    now = datetime.now(UTC)
    delays = (delay for item in documents for delay in _seconds_until_deadlines(region, item, now))
    earliest = min((seconds_until_prune(), *delays))
    return earliest if earliest == math.inf else min(max(0.01, earliest), MAX_SLEEP_SECONDS)


def has_stable_status(document: Cluster | Instance) -> bool:
    """Return whether a cluster or an instance is not in a transitional status."""
    return resource_status(document) in STABLE_STATUSES


def _needs_no_polling(document: Cluster | Instance) -> bool:
    """Return whether the resource needs neither a running server nor a check every second."""
    if not is_instance(document):
        return (
            has_stable_status(document)
            and global_membership(document) is None
            and not is_replica_cluster(document)
        )
    is_running = document["DBInstanceStatus"] == "available" and pause_state(document) != PAUSED
    return has_stable_status(document) and not is_running


def _seconds_until_deadlines(
    region: RegionState, document: Cluster | Instance, now: datetime
) -> Iterator[float]:
    if restart := document.get("AutomaticRestartTime"):
        yield _seconds_until(restart, now)
    if document["PendingModifiedValues"]:
        yield seconds_until_window(document["PreferredMaintenanceWindow"], now)
    if is_instance(document) and pause_state(document) is not None:
        yield region.clock.to_real_seconds(SAMPLE_INTERVAL_LAB_SECONDS)
    if (end := document["_lab"].get("recoverable_until")) and find_kms_key(region, document["KmsKeyId"]):
        yield _seconds_until(end, now)


def _seconds_until(iso_time: str, now: datetime) -> float:
    return (datetime.fromisoformat(iso_time) - now).total_seconds()


def position_in_window(window: str, now: datetime) -> tuple[int, int]:
    """Return the minutes since a weekly window such as `sun:10:00-sun:10:30` (UTC) last opened, and its length."""
    begin, length = parse_maintenance_window(window)
    minute = now.weekday() * MINUTES_PER_DAY + now.hour * 60 + now.minute
    return (minute - begin) % MINUTES_PER_WEEK, length


def seconds_until_window(window: str, now: datetime) -> float:
    """Return the seconds until a maintenance window opens, or 1 while it is open."""
    elapsed, length = position_in_window(window, now)
    return 1.0 if elapsed < length else (MINUTES_PER_WEEK - elapsed) * 60.0 - now.second


def hold_waiter[T](
    region: RegionState, find_resources: Callable[[], list[T]], is_stable: Callable[[T], bool]
) -> list[T]:
    """Return the resources. An AWS waiter's call is held until all of them are stable, for at most 20 s.

    A waiter polls only every 30 seconds, so holding the call lets it return as soon as the resource is ready. Other
    calls aren't held, so a learner who describes a new cluster still sees `creating`.
    """

    def all_stable() -> bool:
        try:
            return all(map(is_stable, find_resources()))
        except AwsError:
            return True  # The resource is gone, and the call below reports that.

    long_poll(all_stable, region.changed, WAITER_HOLD_SECONDS)
    return find_resources()
