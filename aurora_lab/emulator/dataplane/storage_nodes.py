"""The six storage nodes of a cluster. Each receives the WAL, flushes it, and only then acknowledges it.

A storage node is a `pg_receivewal --synchronous` with its own folder. It belongs to the cluster, so it outlives
instances and the region's process, and attaches to each new writer. A quorum commit waits for four nodes.

    nodes/a1               node a1's copy of the WAL
    nodes/a1.log           the output of its process
    nodes/a1.json          the last epoch that it has seen, and the writer that it streams from
    nodes/epochs.json      the volume's epoch, and where the WAL ended when each epoch began
    nodes/faults.json      the nodes' current faults
    nodes/rebuilding.json  the nodes that have lost their copies, and haven't caught up since

The rules:

    fencing       before a writer opens the volume, every available node stops receiving and moves to the next
                  epoch. That needs a read quorum. From then on no earlier writer can commit: those nodes no
                  longer stream from it, and the others are too few.
    durable WAL   the longest copy among the available nodes has every acknowledged record (4 + 3 > 6).
    attaching     a node that has missed an epoch first truncates its WAL at the start of that epoch.
    slots         there are none. A writer keeps its newest 64 MB of WAL for a returning node, which gets
                  older WAL from its peers. So a node that stays down can't fill the writer's disk.
"""

import logging
import re
import threading
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from secrets import token_hex
from time import monotonic
from typing import Any

from aurora_lab.common.lab_events import format_rebuild_event
from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.dataplane import wal_files
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.dataplane.health_check import WalSample
from aurora_lab.emulator.dataplane.layout import WriterState
from aurora_lab.emulator.dataplane.node_processes import FREEZING_FAULTS, NodeProcesses
from aurora_lab.emulator.dataplane.node_records import NodeRecords
from aurora_lab.emulator.dataplane.plane import BaseStorageNodes
from aurora_lab.emulator.dataplane.quorum_commit import (
    FAULT_STATES,
    NODE_NAMES,
    QUORUM_COMMIT_STANDBYS,
    READ_QUORUM,
    WRITE_QUORUM,
    NodeStatus,
    NoReadQuorumError,
)
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError
from aurora_lab.emulator.runtime.base import BackgroundTool, BackgroundToolSpec
from aurora_lab.emulator.runtime.server_log import read_log_from

log = logging.getLogger(__name__)
QUORUM_TIMEOUT_SECONDS = 20.0
"""How long storage nodes may take to attach to a writer. They normally take about 60 ms."""
NODE_STALL_SECONDS = 0.6
"""How long a node may run without streaming before it is restarted. On its own, it would only retry after 5 s."""
_POLL_SECONDS = 0.005
_ATTACHED_NODES_SQL = """
    SELECT application_name, state = 'streaming', (flush_lsn - '0/0')::bigint FROM pg_stat_replication
    WHERE application_name = ANY(%s) AND usename = 'rdsrepladmin' ORDER BY pid
"""
_FLUSH_LSN_SQL = "SELECT (pg_current_wal_flush_lsn() - '0/0')::bigint"
_DISCONNECT_NODES_SQL = (
    "SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE application_name = ANY(%s)"
)

WAL_REMOVED_ERROR = "has already been removed"
"""The error that a server reports when the requested WAL no longer exists."""
UNRECOVERABLE_ERRORS = (
    WAL_REMOVED_ERROR,
    "is not in this server's history",
    "is ahead of the WAL flush position",
    "should be 0 or",
    "could not get size of write-ahead log file",
    "could not open existing write-ahead log file",
)
"""Errors from pg_receivewal or the writer that mean that a node can never resume from its current WAL."""
_UNRECOVERABLE_PATTERN = re.compile(
    "|".join([*map(re.escape, UNRECOVERABLE_ERRORS), r"could not open file .*\.history"])
)

MIN_RETAINED_SEGMENTS = 32
"""The minimum number of complete 1 MB segments that a node keeps. A reader that is further behind is recreated."""
_CURRENT_SEGMENT_SQL = "SELECT pg_walfile_name(pg_current_wal_insert_lsn())"


class StorageNodes(BaseStorageNodes):
    """The storage nodes of one cluster. Thread-safe; operations run one at a time."""

    synchronous_standby_names = QUORUM_COMMIT_STANDBYS

    def __init__(self, servers: PostgreSqlServers) -> None:
        self._servers = servers
        self._runtime = servers.runtime
        self.folder = servers.layout.volume / "nodes"
        self.records = NodeRecords(self._runtime, self.folder)
        self._lock = threading.RLock()
        self._copies = NodeWalCopies(servers, self.records)
        self._processes = NodeProcesses(self._runtime, self.records)
        self._stalled_since: dict[str, float] = {}
        self._log_offsets: dict[str, int] = {}
        self._source_overrides: dict[tuple[str, str], Address] = {}
        """Maps a node and writer to the address that the node streams from, in place of the writer's own."""

    def wal_dir(self, node: str) -> Path:
        return self.records.wal_dir(node)

    # Opening the volume.

    def require_read_quorum(self) -> None:
        """Raise NoReadQuorumError if too few nodes answer to open the volume."""
        intact_count = len(self.records.intact_nodes())
        if intact_count < READ_QUORUM:
            raise NoReadQuorumError(intact_count)

    def fence(self) -> None:
        """Begin the next epoch, and stop every available node from receiving.

        If it raises NoReadQuorumError, nothing has changed.
        """
        with self._lock:
            self.require_read_quorum()
            available = self.records.available_nodes()
            self._runtime.make_folder(self.folder)
            self._kill_receivers(available)
            self._copies.remove_stale_files(available)
            longest = self.find_longest_copy(self.records.intact_nodes())
            end = wal_files.newest_segment(self.wal_dir(longest)) if longest else None
            self.records.begin_epoch(available, longest, end.name if end else None)

    def export_durable_wal(self) -> Path | None:
        """Return a new folder with links to the durable WAL, or None if there is no WAL. The links' names have no
        `.partial` suffix, so that PostgreSQL can replay them.

        Call it after `fence`. Call `remove_wal_exports` only once the writer has opened, because a target under
        promotion keeps reading the folder even if this process dies. Raise NoReadQuorumError or ToolError.
        """
        with self._lock:
            self.require_read_quorum()
            intact = self.records.intact_nodes()
            longest = self.records.node_with_most_wal()
            if longest not in intact or wal_files.newest_segment(self.wal_dir(longest)) is None:
                longest = self.find_longest_copy(intact)
            if longest is None:
                return None
            target = self.folder / f"truth-{token_hex(4)}"
            wal_files.link_for_replay(self._runtime, self.wal_dir(longest), target)
            return target

    def remove_wal_exports(self) -> None:
        for folder in self.folder.glob("truth-*"):
            self._runtime.remove_tree(folder)

    # Streaming from a writer.

    def attach_to_writer(self, writer: str) -> None:
        """Make every intact node stream from the running writer, without waiting.

        A node that has lost its copy first gets a new one, in `reconcile`. Raise NotReachableError or ToolError.
        """
        with self._lock:
            self._attach(self.records.intact_nodes(), writer)

    def wait_for_write_quorum(self, writer: str) -> bool:
        """Wait until a write quorum of nodes is streaming, or all intact nodes if there are fewer.

        Return False on timeout. Raise NotReachableError.
        """
        retried_at = monotonic()

        def has_quorum() -> bool:
            nonlocal retried_at
            # Some nodes may fail, and others come back, in the meantime.
            if monotonic() - retried_at > NODE_STALL_SECONDS:
                self._rebuild_stuck_nodes(writer)
                self.attach_to_writer(writer)
                retried_at = monotonic()
            required = min(WRITE_QUORUM, len(self.records.intact_nodes()))
            return sum(streaming for streaming, _ in self.attached_nodes(writer).values()) >= required

        return wait_until(has_quorum, QUORUM_TIMEOUT_SECONDS, _POLL_SECONDS)

    def attached_nodes(self, writer: str) -> dict[str, tuple[bool, int]]:
        """Return the nodes that are connected to the writer: whether each is in sync, and its flushed LSN.

        Raise NotReachableError.
        """
        rows = self._servers.sessions.query(writer, _ATTACHED_NODES_SQL, list(NODE_NAMES), seconds=2.0)
        return {name: (bool(streaming), int(flushed or 0)) for name, streaming, flushed in rows}

    def disconnect_faulty_nodes(self, writer: str) -> None:
        """Terminate the writer's connections to nodes with a fault, because a clean stop would wait for them."""
        faulty = list(self.records.faults())
        if faulty:
            with suppress(ClusterError):
                self._servers.sessions.query(writer, _DISCONNECT_NODES_SQL, faulty, seconds=2.0)

    def stop(self) -> None:
        """Kill the processes of all nodes. Their WAL stays."""
        with self._lock:
            self._processes.clear()
            self._runtime.kill_background_tools(self._servers.layout.folder)

    # Reconciling.

    def reconcile(self, writer: str, repair_seconds: float, can_remove: Callable[[Path], bool]) -> list[str]:
        """Restart nodes that don't stream, rebuild destroyed ones, and trim the WAL. Return event messages.

        A destroyed node is rebuilt after `repair_seconds` (FACTS 1.14). `can_remove` decides whether a complete
        segment may be trimmed. Raise NotReachableError or ToolError.
        """
        epoch = self.records.epoch()
        # Query outside the lock, because a failover must not wait for a writer that hangs.
        attached = self.attached_nodes(writer)
        writer_lsn = self._servers.sessions.query_value(writer, _FLUSH_LSN_SQL, seconds=2.0)
        with self._lock:
            if self.records.epoch() != epoch or self._servers.layout.writer_state() != WriterState(writer):
                return []
            messages = []
            for node, fault in self.records.faults().items():
                if fault != "destroy":
                    continue
                if self.wal_dir(node).exists():  # The region was killed halfway through destroying the node.
                    self._kill_receivers([node])
                    self._copies.discard(node)
                if self.records.fault_age_seconds(node) > repair_seconds:
                    self.records.set_fault(node, None)
            available = self.records.available_nodes()
            running = self._processes.find_running(available)
            for node in available:
                streaming, flushed = attached.get(node, (False, 0))
                if node in running and streaming:
                    self._stalled_since.pop(node, None)
                    self.records.record_rebuild_progress(node, flushed, int(writer_lsn))
                elif message := self._restart_node(node, writer, node in running, attached):
                    messages.append(message)
            copies = [self.wal_dir(node) for node in self.records.available_nodes()]
            wal_files.trim_copies(copies, MIN_RETAINED_SEGMENTS, can_remove)
            for copy in copies:
                wal_files.drop_superseded_partials(copy)
            return messages

    def status(self, writer: str | None, with_memory: bool = True) -> tuple[NodeStatus, ...]:
        """Return each node's status. `writer` is the running writer, if any. Memory is 0 unless `with_memory`."""
        faults = self.records.faults()
        rebuilding = self.records.rebuilding_nodes()
        attached: dict[str, tuple[bool, int]] = {}
        if writer is not None:
            with suppress(ClusterError):
                attached = self.attached_nodes(writer)
        statuses = []
        for node in NODE_NAMES:
            fault = faults.get(node)
            streaming, flushed = attached.get(node, (None, 0))
            if fault is not None:
                state = FAULT_STATES[fault]
            elif streaming is None:
                state = "idle" if writer is None else "starting"
            else:
                state = "in-sync" if streaming and node not in rebuilding else "catching-up"
            scl = flushed or wal_files.end_lsn(self.wal_dir(node))
            statuses.append(
                NodeStatus(node, node[0], state, scl, self.memory_bytes(node) if with_memory else 0)
            )
        return tuple(statuses)

    def are_all_streaming(self, sample: WalSample) -> bool:
        """Return whether every node was streaming when the sample was taken, so that none needs a restart."""
        rows = map(str.split, filter(None, sample.replication_states.split(", ")))
        states = {name: state for name, state, *_ in rows}
        return all(states.get(node) == "streaming" for node in NODE_NAMES)

    def memory_bytes(self, node: str) -> int:
        """Return the memory that a node's process uses, or 0 if it isn't running."""
        process = self._processes.find_running([node]).get(node)
        return process.memory_bytes() if process is not None else 0

    # Faults.

    def faults(self) -> dict[str, str]:
        return self.records.faults()

    def inject_fault(self, node: str, kind: str) -> None:
        """Simulate a failure of a node's machine, network or disk, until `clear_fault` is called.

        `kill` ends its process. `pause` and `cut` freeze it, because a node that hangs and one that is unreachable
        look the same from outside. `destroy` removes its process and its WAL. Raise ClusterError for any other kind.
        """
        if kind not in FAULT_STATES or node not in NODE_NAMES:
            raise ClusterError(
                f"Unknown storage node or fault. Nodes: {', '.join(NODE_NAMES)}. Faults: {', '.join(FAULT_STATES)}."
            )
        with self._lock:
            self.records.set_fault(node, kind)
            if kind in FREEZING_FAULTS:
                for process in self._processes.find_running([node]).values():
                    process.freeze()
                return
            self._kill_receivers([node])
            if kind == "destroy":
                self._copies.discard(node)

    def clear_fault(self, node: str) -> None:
        """End a node's fault. The node reattaches, catches up or is rebuilt at the next `reconcile`."""
        with self._lock:
            if node not in self.records.faults():
                return
            process = self._processes.find_running([node]).get(node)
            if process is not None:
                if self.records.node_epoch(node) == self.records.epoch():
                    process.thaw()
                else:
                    process.kill()  # It streams from a writer of an earlier epoch.
            # Clear the record last. If it were cleared first and the steps above failed, the process would stay
            # frozen.
            self.records.set_fault(node, None)

    def set_sql_injected_pause(self, node: str, paused: bool) -> bool:
        """Pause or resume a node for a fault injected through SQL, and return whether its state changed.

        Other kinds of faults are left alone.
        """
        with self._lock:
            if paused and node not in self.records.faults():
                self.records.set_fault(node, "pause", from_sql=True)
                for process in self._processes.find_running([node]).values():
                    process.freeze()
                return True
            if not paused and self.records.has_sql_injected_fault(node):
                self.clear_fault(node)
                return True
            return False

    def override_wal_source(self, node: str, writer: str, address: Address | None) -> None:
        """Make a node stream a writer's WAL from `address` or, with None, directly again. Raise ToolError."""
        with self._lock, suppress(NotReachableError):
            self._source_overrides.pop((node, writer), None)
            if address is not None:
                self._source_overrides[node, writer] = address
            # A detached node, as after fencing, must not be attached to this writer.
            attached_writer = self.records.node_state(node).get("writer")
            is_attached = attached_writer == writer and self._processes.find_running([node])
            if is_attached and node in self.records.available_nodes():
                self._attach([node], writer)

    # Helpers.

    def find_longest_copy(self, nodes: Iterable[str]) -> str | None:
        copies = {node: self.wal_dir(node) for node in nodes}
        return wal_files.find_longest_copy(self._runtime, self._servers.layout.folder, copies)

    def _attach(self, nodes: Sequence[str], writer: str) -> None:
        """Start the processes of the nodes that don't stream from this writer in this epoch."""
        writer_address = self._servers.require_running(writer).peer_address
        epoch = self.records.epoch()

        def desired_state(node: str) -> dict[str, Any]:
            host, port = self._source_overrides.get((node, writer), writer_address)
            return {"epoch": epoch, "writer": writer, "host": host, "port": port}

        running = self._processes.find_running(nodes)
        to_start = [
            node
            for node in nodes
            if node not in running or self.records.node_state(node) != desired_state(node)
        ]
        if not to_start:
            return
        self._runtime.make_folder(self.folder)
        self._kill_receivers(to_start)
        with ThreadPoolExecutor(len(to_start)) as threads:
            processes = threads.map(
                lambda node: self._start_receiver(node, writer, desired_state(node)), to_start
            )
            for node, process in zip(to_start, processes, strict=True):
                self._processes.register(node, process)
                self._stalled_since[node] = monotonic()

    def _start_receiver(self, node: str, writer: str, state: dict[str, Any]) -> BackgroundTool:
        self._runtime.make_folder(self.wal_dir(node))
        self._truncate_wal(node, writer)
        self.records.set_node_state(node, state)
        spec = BackgroundToolSpec(
            zone=f"az-{node[0]}",
            root=self._servers.layout.folder,
            folder=self.wal_dir(node),
            command=(
                "pg_receivewal",
                f"--dbname={self._servers.primary_conninfo(node, (state['host'], state['port']))}",
                "--synchronous",
                "--no-password",
            ),
        )
        with suppress(OSError):
            self._log_offsets[node] = spec.log_file.stat().st_size
        return self._runtime.start_background_tool(spec)

    def _truncate_wal(self, node: str, writer: str) -> None:
        """Remove WAL that missed epochs have invalidated, or that the writer's timelines don't contain."""
        writer_wal = self._servers.layout.data_dir(writer) / "pg_wal"
        if changed := wal_files.truncate_to_writer(
            self.wal_dir(node), self.records.last_valid_segment(node), writer_wal
        ):
            log.info("storage node %s: truncated %d WAL files that %s does not have", node, changed, writer)

    def _restart_node(
        self, node: str, writer: str, is_running: bool, attached: dict[str, tuple[bool, int]]
    ) -> str | None:
        """Restart a node that doesn't stream, and rebuild its WAL if that is unusable. Return any event message."""
        message = None
        peers = [peer for peer, (streaming, _) in attached.items() if streaming and peer != node]
        if is_running:
            since = self._stalled_since.setdefault(node, monotonic())
            if monotonic() - since < NODE_STALL_SECONDS:
                return None
            self._kill_receivers([node])
            if self._needs_rebuild(node) and peers:
                self._copies.discard(node)
            elif self._needs_rebuild(node):
                self._copies.rebuild_from_writer(node, writer)
        if wal_files.newest_segment(self.wal_dir(node)) is None:
            message = self._copies.rebuild_from_peer(node, peers)
        self._attach([node], writer)
        return message

    def _needs_rebuild(self, node: str) -> bool:
        """Return whether a node's log shows that it can't resume from its current WAL."""
        text = read_log_from(self.wal_dir(node).with_name(f"{node}.log"), self._log_offsets.get(node, 0))
        return bool(_UNRECOVERABLE_PATTERN.search(text))

    def _rebuild_stuck_nodes(self, writer: str) -> None:
        """Rebuild, from a new writer's WAL, the nodes that can't resume streaming from their own copies."""
        attached = self.attached_nodes(writer)
        with self._lock:
            for node in self._processes.find_running(self.records.intact_nodes()):
                if not attached.get(node, (False, 0))[0] and self._needs_rebuild(node):
                    self._kill_receivers([node])
                    self._copies.rebuild_from_writer(node, writer)

    def _kill_receivers(self, nodes: Sequence[str]) -> None:
        self._processes.kill(nodes)
        for node in nodes:
            self._stalled_since.pop(node, None)


class NodeWalCopies:
    """Discards and rebuilds the WAL copies of stopped storage nodes."""

    def __init__(self, servers: PostgreSqlServers, records: NodeRecords) -> None:
        self._servers = servers
        self._runtime = servers.runtime
        self._records = records

    def discard(self, node: str) -> None:
        """Remove a node's copy. Rename it first, so that a partly removed copy never looks complete.

        Until the node has caught up with the writer, it doesn't count for the read quorum, because it may have been
        one of only four nodes with an acknowledged record.
        """
        self._records.set_rebuilding(node)
        copy = self._records.wal_dir(node)
        if copy.exists():
            trash = copy.with_name(f"{node}.new-{token_hex(4)}")
            copy.rename(trash)
            self._runtime.remove_tree(trash)

    def rebuild_from_peer(self, node: str, peers: Sequence[str]) -> str | None:
        """Copy a peer's WAL, and return an event message. Raise ToolError.

        If no peer has any WAL, the node starts at the writer's current LSN.
        """
        counts = {peer: len(wal_files.complete_segments(self._records.wal_dir(peer))) for peer in peers}
        if not counts:
            return None
        peer = max(counts, key=lambda name: counts[name])
        wal_files.rebuild_copy(self._runtime, self._records.wal_dir(peer), self._records.wal_dir(node))
        self._records.set_node_state(node, {"epoch": self._records.epoch()})
        return format_rebuild_event(node, peer)

    def rebuild_from_writer(self, node: str, writer: str) -> None:
        """Copy the running writer's WAL to a node, when no peer has the WAL that it needs.

        The writer opened with every acknowledged record, so the new copy has them too, and counts for the read quorum
        at once. Raise NotReachableError or ToolError.
        """
        current = self._servers.sessions.query_value(writer, _CURRENT_SEGMENT_SQL, seconds=2.0)
        source = self._servers.layout.data_dir(writer) / "pg_wal"
        self._records.set_rebuilding(node)  # In case this process is killed while the node has no copy.
        segments = wal_files.recent_segment_names(source, str(current), MIN_RETAINED_SEGMENTS)
        wal_files.rebuild_copy(self._runtime, source, self._records.wal_dir(node), segments)
        self._records.set_node_state(node, {"epoch": self._records.epoch()})
        self._records.set_rebuilding(node, False)
        log.warning(
            "storage node %s was rebuilt from the WAL of %s, because the WAL that it requested is gone",
            node,
            writer,
        )

    def remove_stale_files(self, nodes: Iterable[str]) -> None:
        """Remove leftovers of interrupted attempts, but not the exported WAL that a target may still be reading."""
        for node in nodes:
            wal_files.drop_truncated_partials(self._records.wal_dir(node))
        for pattern in ("staging-*", "check-*", "*.new-*"):
            for folder in self._records.folder.glob(pattern):
                self._runtime.remove_tree(folder)
