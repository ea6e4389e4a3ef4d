"""Tracks failing steps, and reports why a server isn't running through an event, a status and a message.

A failed step is retried every second for as long as necessary. The next attempt usually succeeds (a port was taken,
or a writer had just died), so brief failures aren't reported. A persistent failure is reported once, and shown until
the step succeeds.
"""

import logging
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from time import monotonic
from typing import Protocol

from aurora_lab.common.disk import is_disk_full_error
from aurora_lab.common.wording import one_line
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    Cluster,
    Instance,
    active_server_id,
    is_instance,
    resource_status,
)
from aurora_lab.emulator.controlplane.state.databases import controller_id, find_writer
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.quorum_commit import NoReadQuorumError
from aurora_lab.emulator.dataplane.types import VersionMismatchError
from aurora_lab.emulator.runtime.base import ServerStartError
from aurora_lab.emulator.runtime.errors import IpcLimitError, PermanentStartError

REPORT_AFTER_SECONDS = 2.0
"""Real seconds after which a step that still fails is reported."""
IMMEDIATELY_REPORTED_ERRORS = (NoReadQuorumError, VersionMismatchError)
"""Errors that a retry won't fix."""
REJECTED_START_RETRY_SECONDS = 15.0
"""How long a server is retried that exits because of its own data or settings."""
_SHORTAGE = re.compile(
    "socket|bind|lock file|shared memory|semaphore|allocate|too many|temporarily|shut", re.I
)
"""Matches PostgreSQL's reasons for exiting that lie outside the server, and may pass."""
MAX_CAUSE_LENGTH = 600
VOLUME_STEPS = ("storage nodes", "backup")
"""Background steps that belong to no server. Their errors appear only in the region's log."""
_SERVER_LOG_LINE = re.compile(r"\b(LOG|ERROR|FATAL|PANIC|DETAIL|HINT):\s+(.*)")
_VARYING_TEXT = re.compile(r"\b[0-9a-f]{8,}\b|\d+")
"""Matches text that differs between attempts: ports, process ids, times and random folder names."""

log = logging.getLogger(__name__)


@dataclass(slots=True)
class _Failure:
    since: float
    cause: str = ""
    is_lost_quorum: bool = False
    reported: set[str] = field(default_factory=set)


class FailureOwner(Protocol):
    """The interface that `FailureTracker` needs from a controller."""

    region: RegionState

    def emit_event(self, message: str, category: str = ...) -> None:
        """Emit an event about the controller's cluster."""

    def serving_servers(self) -> frozenset[str]:
        """Return the resource ids of the servers that accept connections."""

    def instance_names(self) -> Mapping[str, str]:
        """Map the resource id of each server to its instance's identifier."""


class FailureTracker:
    """Tracks one controller's failing steps by server resource id. The key "" is for steps that affect all servers."""

    def __init__(self, controller: FailureOwner) -> None:
        self._controller = controller
        self._failures: dict[str, _Failure] = {}

    def record_failure(self, server: str, error: Exception) -> bool:
        """Record a failed step, report it if it persists, and return whether the cause is new.

        Never raises: on a full disk the event can't be stored either, but the step must still be retried.
        """
        try:
            return self._record_and_report(server, error)
        except Exception:
            log.exception("could not report a failure")
            return True

    def record_success(self, server: str = "") -> None:
        failure = self._failures.pop(server, None)
        if failure is not None and failure.reported:
            self._controller.emit_event("The previously reported failure is resolved.")
            self._controller.region.publish_changes()

    def failing_seconds(self, server: str = "") -> float:
        """Return how long the step has been failing without interruption."""
        failure = self._failures.get(server)
        return 0.0 if failure is None else monotonic() - failure.since

    def last_cause(self, server: str = "") -> str:
        """Return why the step is failing, or "" if it isn't."""
        failure = self._failures.get(server)
        return "" if failure is None else failure.cause

    def is_unrecoverable(self, error: Exception, retry_limit_seconds: float, server: str = "") -> bool:
        """Return whether the error is permanent, or the step has reached the retry limit.

        A step that only waits for disk space, System V objects or storage nodes is never unrecoverable.
        """
        is_waiting = isinstance(error, NoReadQuorumError | IpcLimitError) or is_disk_full_error(error)
        if isinstance(error, ServerStartError) and _is_rejected_by_server(error):
            retry_limit_seconds = min(retry_limit_seconds, REJECTED_START_RETRY_SECONDS)
        return not is_waiting and (
            isinstance(error, PermanentStartError) or self.failing_seconds(server) >= retry_limit_seconds
        )

    def _record_and_report(self, server: str, error: Exception) -> bool:
        failure = self._failures.setdefault(server, _Failure(monotonic()))
        previous_cause, failure.cause = failure.cause, self._describe_error(error)
        failure.is_lost_quorum = isinstance(error, NoReadQuorumError)
        signature = _VARYING_TEXT.sub("", failure.cause)
        is_persistent = (
            isinstance(error, IMMEDIATELY_REPORTED_ERRORS)
            or monotonic() - failure.since > REPORT_AFTER_SECONDS
        )
        if is_persistent and signature not in failure.reported and server not in VOLUME_STEPS:
            failure.reported.add(signature)
            self._controller.emit_event(failure.cause, "failure")
            self._controller.region.publish_changes()
        return signature != _VARYING_TEXT.sub("", previous_cause)

    def __bool__(self) -> bool:
        return bool(self._failures)

    def reported_cause(self, server: str, ignore_lost_quorum: bool) -> str:
        """Return the reported reason why a server isn't running, or "" if it is serving or none is known."""
        if not self._failures or server in self._controller.serving_servers():
            return ""
        # A server that is waiting for another server has no failing step of its own, so use the other's failure.
        others = (
            candidate
            for name, candidate in self._failures.items()
            if candidate.reported and name not in VOLUME_STEPS
        )
        failure = self._failures.get(server) or self._failures.get("") or next(others, None)
        if failure is None or (ignore_lost_quorum and failure.is_lost_quorum):
            return ""
        return failure.cause if failure.reported else ""

    def _describe_error(self, error: Exception) -> str:
        for server, name in self._controller.instance_names().items():
            if server.lower() in str(error):
                return describe_failure(
                    error, f"The server of {name}", f" See `aurora-lab logs {name}` for details."
                )
        return describe_failure(error, "A server")


def describe_failure(error: Exception, server: str, log_hint: str = "") -> str:
    """Return a user-facing message for a failed step.

    `server` names the server that didn't start, and `log_hint` says where to find its log.
    """
    if is_disk_full_error(error):
        return "The disk is full. Free some space, and the region continues automatically."
    text = one_line(error)
    if not isinstance(error, ServerStartError):
        # The lab's own errors already have user-facing messages.
        is_lab_error = type(error).__module__.startswith("aurora_lab.")
        return (
            text[:MAX_CAUSE_LENGTH]
            if is_lab_error
            else f"{type(error).__name__}: {text[:MAX_CAUSE_LENGTH]} (see `aurora-lab logs`)"
        )
    reason = _extract_fatal_message(text)[:MAX_CAUSE_LENGTH].rstrip(".")
    return f"{server} does not start: {reason}.{log_hint}" if reason else text[:MAX_CAUSE_LENGTH]


def _is_rejected_by_server(error: ServerStartError) -> bool:
    reason = _extract_fatal_message(one_line(error))
    return bool(reason) and not _SHORTAGE.search(reason)


def _extract_fatal_message(text: str) -> str:
    """Return PostgreSQL's reason for exiting, from the server log lines in an error's text."""
    entries = [match.groups() for line in text.split(" / ") if (match := _SERVER_LOG_LINE.search(line))]
    fatal_index = max(
        (number for number, (level, _) in enumerate(entries) if level in ("FATAL", "PANIC")), default=None
    )
    if fatal_index is None:
        return ""
    # A configuration file's error is logged before the FATAL line. Details come after it.
    start_index = (
        fatal_index - 1 if "contains errors" in entries[fatal_index][1] and fatal_index else fatal_index
    )
    details = [message for level, message in entries[fatal_index + 1 :] if level in ("DETAIL", "HINT")]
    return "; ".join([message for _, message in entries[start_index : fatal_index + 1]] + details)


def failure_cause(
    region: RegionState, document: Cluster | Instance, *, ignore_lost_quorum: bool = False
) -> str:
    """Return why an instance, or a cluster's writer, isn't running, or "" if no failure is known."""
    lookup = region.failure_lookup(controller_id(region.store, document) or "")
    if lookup is None:
        return ""
    instance = document if is_instance(document) else find_writer(region.store, document)
    return lookup(active_server_id(instance) if instance else "", ignore_lost_quorum)


def displayed_status(region: RegionState, document: Cluster | Instance) -> str:
    """Return the status that clients see for a cluster or an instance.

    A server that should be available but fails to start is shown as `starting`, because the region keeps retrying.
    """
    status = resource_status(document)
    return "starting" if status == "available" and failure_cause(region, document) else status


def all_failure_causes(region: RegionState, *, ignore_lost_quorum: bool = False) -> list[str]:
    """Return the distinct reasons why clusters and instances aren't running."""
    documents: list[Cluster | Instance] = [*region.store.all(CLUSTER), *region.store.all(INSTANCE)]
    causes = (failure_cause(region, each, ignore_lost_quorum=ignore_lost_quorum) for each in documents)
    return list(dict.fromkeys(filter(None, causes)))
