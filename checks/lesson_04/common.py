"""Shared by the checks of lesson 04: the storage nodes' history, measurements, and notebook code for wrong answers."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from aurora_lab.common.lab_events import NodeEvent, ZoneEvent, parse_fault_event
from aurora_lab.common.timeouts import wait_until
from aurora_lab.common.wording import join_names
from aurora_lab.course.exercises import Evidence, Mistake, need
from aurora_lab.course.region_view import Connection, Document, RegionView
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.models.quorum import AURORA_QUORUM

from ..common import (
    describe_variable,
    from_epoch,
    query_instance,
    read_numbers,
    require_cluster,
    require_writer,
)

GIVEN_NAMES = ["cluster weather", "instance weather-[1-9]"]
CLUSTER = "weather"
DATABASE = "weather"
CREATED_EVENT = "DB cluster created."
SLOW_NODE = "b1"
CASE_COUNT = 3
"""The number of cases on which the lesson runs each of the learner's functions."""
ACTIVE_INSERT_QUERY = """select 1 from pg_stat_activity
  where state = 'active' and query like 'insert into measurements%%' and datname = %s"""
CATCH_UP_SECONDS = 8.0
"""How long a commit may take, on an idle machine, after a storage node comes back. The node must catch up first."""

FAIL_AZ_CODE = 'lab.fault("az", "us-west-2c")\n'
RESTORE_CODE = "lab.restore_storage(WRITER)\n"
PROBE_CODE = "storage.probe()\n"


@dataclass(frozen=True, slots=True)
class StorageState:
    """The storage nodes that are down from `at` until the next state, and the event that began this state."""

    at: datetime
    down: frozenset[str]
    cause: ZoneEvent | NodeEvent | None

    @property
    def nodes_up(self) -> int:
        return AURORA_QUORUM.copies - len(self.down)


def query_writer(region: RegionView, query: str, *parameters: Any) -> list[tuple[Any, ...]]:
    return query_instance(
        region, require_writer(require_cluster(region, CLUSTER)), DATABASE, query, *parameters
    )


def cluster_events(region: RegionView) -> list[Document]:
    """Return the cluster's events since its latest creation, oldest first."""
    events = region.events(CLUSTER)
    creations = [index for index, event in enumerate(events) if event["Message"] == CREATED_EVENT]
    return events[max(creations, default=0) :]


def storage_history(region: RegionView) -> list[StorageState]:
    """Return the storage states since the cluster was created. The last one is the current state."""
    events = cluster_events(region)
    history = [StorageState(events[0]["Date"], frozenset(), None)] if events else []
    for event in map(parse_fault_event, events):
        if event is None:
            continue
        if isinstance(event, ZoneEvent):
            nodes = {node for node in NODE_NAMES if node[0] == event.zone[-1]}
        else:
            nodes = {event.node}
        down = history[-1].down
        history.append(StorageState(event.at, down | nodes if event.is_down else down - nodes, event))
    return history


def nodes_down_now(region: RegionView) -> frozenset[str]:
    history = storage_history(region)
    return history[-1].down if history else frozenset()


def measurement_time(region: RegionView, number: int) -> datetime | None:
    """Return when a measurement was sent, or None if its row is missing or not yet committed.

    If there is a write quorum, first wait for running inserts to commit.
    """
    if AURORA_QUORUM.can_write(AURORA_QUORUM.copies - len(nodes_down_now(region))):
        wait_until(lambda: not query_writer(region, ACTIVE_INSERT_QUERY, DATABASE), CATCH_UP_SECONDS, 0.1)
    rows = query_writer(
        region, "select extract(epoch from at)::float8 from measurements where number = %s", number
    )
    return from_epoch(rows[0][0]) if rows else None


def read_case_results(evidence: Evidence, name: str) -> list[float]:
    """Read a variable as the numbers that a learner's function returned, one for each case.

    Raise Mistake `no-return`, `not-numbers` or `not-a-number`.
    """
    value = need(evidence, name)
    if isinstance(value, list) and None in value:
        raise Mistake(
            "no-return",
            f"{describe_variable(name, value)} For case {value.index(None) + 1}, the function returned None.",
            "A number for each case.",
            "Does every branch of the function `return` a number?",
        )
    return read_numbers(evidence, name, CASE_COUNT)


def verify_random_cases(evidence: Evidence, name: str, function: str, solve: Callable[..., object]) -> None:
    """Raise Mistake `constant` if the learner's function was wrong for one of the random cases in a variable.

    Each case holds the arguments, followed by the result.
    """
    for case in need(evidence, name):
        *arguments, result = case.values() if isinstance(case, dict) else case
        if result != (expected := solve(*arguments)):
            raise Mistake(
                "constant",
                f"`{function}({', '.join(map(str, arguments))})` returned {result}.",
                f"{expected}.",
                "Your function works for the examples, but fails on this random case. It must work for any input.",
            )


def storage_state_at(history: list[StorageState], at: datetime) -> StorageState:
    return [state for state in history if state.at <= at][-1]


def list_outages(history: list[StorageState]) -> list[tuple[datetime, datetime]]:
    """Return the start and the end of each period in which any storage node was down."""
    outages = []
    since = None
    for state in history:
        if state.down:
            since = since or state.at
        elif since:
            outages.append((since, state.at))
            since = None
    return [*outages, (since, datetime.max.replace(tzinfo=UTC))] if since else outages


def probed_node_counts(
    region: RegionView, history: list[StorageState], periods: list[tuple[datetime, datetime]]
) -> list[set[int]]:
    """Return, for each period, the numbers of nodes that were up while clients connected to both endpoints."""
    cluster = require_cluster(region, CLUSTER)
    writes, reads = (region.connections(cluster[field]) for field in ("Endpoint", "ReaderEndpoint"))

    def counts(connections: list[Connection], since: datetime, until: datetime) -> set[int]:
        return {
            storage_state_at(history, item.at).nodes_up for item in connections if since < item.at < until
        }

    return [counts(writes, *period) & counts(reads, *period) for period in periods]


def describe_down(nodes: frozenset[str]) -> str:
    """Return a clause such as "c1 and c2 were down"."""
    return f"{join_names(sorted(nodes)) or 'no storage node'} {'were' if len(nodes) > 1 else 'was'} down"


def describe_probes(counts: set[int]) -> str:
    numbers = " and with ".join(map(str, sorted(counts, reverse=True)))
    return (
        f"a commit and a read were tried with {numbers} nodes up" if counts else "no commit or read was tried"
    )


def node_fault_code(*nodes: str, action: str = "kill") -> str:
    return "".join(f'lab.fault("storage-node", "{node}", "{action}", "weather")\n' for node in nodes)
