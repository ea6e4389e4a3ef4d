"""The six storage nodes of a cluster: each receives the log, flushes it, and only then acknowledges it.

A storage node is a `pg_receivewal --synchronous` with its own folder. It belongs to the cluster, not to an
instance: it outlives instances and the region, and follows each new writer. The writer waits with each commit
for four nodes (`quorum.SYNCHRONOUS`).

    nodes/a1               node a1's copy of the log
    nodes/a1.log           the output of its process
    nodes/a1.json          the last epoch that it has heard of, and the writer that it follows
    nodes/epochs.json      the volume's epoch, and where the log ended when each epoch began
    nodes/faults.json      the nodes' present faults
    nodes/rebuilding.json  the nodes that have lost their copies, and haven't caught up since

The rules:

    opening    before a writer opens the volume, it is fenced: every node that answers stops receiving, and
               takes the next epoch. That needs a read quorum. From then on no earlier writer can have a
               commit acknowledged: nodes that answered no longer listen to it, and the others are too few.
    truth      the longest copy of the nodes that answer has every acknowledged record (4 + 3 > 6).
    following  a node that has missed an epoch cuts off its log beyond that epoch's beginning, then follows.
    slots      there are none: a writer keeps the newest 64 MB of its log for a node that comes back, and
               the node gets older log from its peers. So a node that stays away can't fill the writer's disk.
"""

from __future__ import annotations

import json
import logging
import re
import threading
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from secrets import token_hex
from time import monotonic, time
from typing import Any

from aurora_lab.emulator.dataplane import log_copies
from aurora_lab.emulator.dataplane.configuration import as_json
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.dataplane.layout import Writership
from aurora_lab.emulator.dataplane.plane import Nodes, Pulse
from aurora_lab.emulator.dataplane.quorum import (
    FAULTS,
    NAMES,
    READ_QUORUM,
    SYNCHRONOUS,
    WRITE_QUORUM,
    NodeStatus,
    NoReadQuorumError,
)
from aurora_lab.emulator.dataplane.servers import Servers
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError
from aurora_lab.emulator.runtime.base import Program, ProgramSpec, Runtime
from aurora_lab.emulator.runtime.patience import wait_until

# The storage nodes' copies of a cluster's log: how they are discarded, and made again.

log = logging.getLogger(__name__)
QUORUM_SECONDS = 20.0
"""How long storage nodes may take until they follow a writer; they take some 60 ms."""
SILENT_SECONDS = 0.6
"""How long a node may run without receiving before it is restarted; by itself it would wait for 5 s."""
_POLL_SECONDS = 0.005
_ATTACHED = """
    SELECT application_name, state = 'streaming', (flush_lsn - '0/0')::bigint FROM pg_stat_replication
    WHERE application_name = ANY(%s) AND usename = 'rdsrepladmin' ORDER BY pid
"""
_WRITTEN = "SELECT (pg_current_wal_flush_lsn() - '0/0')::bigint"
_LET_GO = "SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE application_name = ANY(%s)"


class StorageNodes(Nodes):
    """The storage nodes of one cluster. Safe to share between threads; one operation at a time."""

    synchronous = SYNCHRONOUS

    def __init__(self, servers: Servers) -> None:
        self._servers = servers
        self._runtime = servers.runtime
        self.folder = servers.layout.volume / "nodes"
        self.records = NodeRecords(self._runtime, self.folder)
        self._lock = threading.RLock()
        self._copies = NodeCopies(servers, self.records)
        self._programs = NodePrograms(self._runtime, self.records)
        self._silent: dict[str, float] = {}
        self._said: dict[str, int] = {}
        self._detours: dict[tuple[str, str], Address] = {}
        """By node and writer: where the node gets that writer's log, if not from the writer itself."""

    def copy(self, node: str) -> Path:
        return self.records.copy(node)

    # Opening the volume.

    def require_read_quorum(self) -> None:
        """Raise NoReadQuorumError if too few nodes answer to open the volume."""
        witnesses = len(self.records.witnesses())
        if witnesses < READ_QUORUM:
            raise NoReadQuorumError(witnesses)

    def fence(self) -> None:
        """Begin the next epoch: every node that answers stops receiving.

        Raises NoReadQuorumError, and then nothing has changed.
        """
        with self._lock:
            self.require_read_quorum()
            answering = self.records.answering()
            self._runtime.make_folder(self.folder)
            self._end(answering)
            self._copies.sweep(answering)
            longest = self._longest(self.records.witnesses())
            end = log_copies.last(self.copy(longest)) if longest else None
            self.records.begin_epoch(answering, longest, end.name if end else None)

    def truth(self) -> Path | None:
        """A folder with all log that a read quorum proves, under full names; None if there is none.

        Call it after `fence`, and `forget_truth` once the writer has opened: a target that was told to
        promote goes on reading the folder, even if this process dies. Raises NoReadQuorumError, ToolError.
        """
        with self._lock:
            self.require_read_quorum()
            witnesses = self.records.witnesses()
            longest = self.records.longest()
            if longest not in witnesses or log_copies.last(self.copy(longest)) is None:
                longest = self._longest(witnesses)
            if longest is None:
                return None
            target = self.folder / f"truth-{token_hex(4)}"
            log_copies.put_together(self._runtime, self.copy(longest), target)
            return target

    def forget_truth(self) -> None:
        for folder in self.folder.glob("truth-*"):
            self._runtime.remove_tree(folder)

    # Following a writer.

    def follow(self, writer: str) -> None:
        """Have every node that answers receive from the running writer, if it doesn't yet.

        A node that has lost its copy first gets another one, in `tend`. Returns at once; `await_quorum`
        waits. Raises NotReachableError, ToolError.
        """
        with self._lock:
            self._attach(self.records.witnesses(), writer)

    def await_quorum(self, writer: str, seconds: float = QUORUM_SECONDS) -> bool:
        """Wait until a commit wouldn't hang: a write quorum follows or, if fewer nodes answer, all of these.

        False after a timeout. Raises NotReachableError.
        """
        looked = monotonic()

        def stands() -> bool:
            nonlocal looked
            # Some nodes may fail, and others come back, in the meantime.
            if monotonic() - looked > SILENT_SECONDS:
                self._renew_lost(writer)
                self.follow(writer)
                looked = monotonic()
            wanted = min(WRITE_QUORUM, len(self.records.witnesses()))
            return sum(streaming for streaming, _ in self.attached(writer).values()) >= wanted

        return wait_until(stands, seconds, _POLL_SECONDS)

    def attached(self, writer: str) -> dict[str, tuple[bool, int]]:
        """The nodes that are connected to the writer: whether each is in sync, and its flushed position.

        Raises NotReachableError.
        """
        rows = self._servers.sessions.rows(writer, _ATTACHED, list(NAMES), seconds=2.0)
        return {name: (bool(streaming), int(flushed or 0)) for name, streaming, flushed in rows}

    def release(self, writer: str) -> None:
        """Cut the writer's connections to nodes that hang, because a clean stop would wait for them."""
        hanging = list(self.records.faults())
        if hanging:
            with suppress(ClusterError):
                self._servers.sessions.rows(writer, _LET_GO, hanging, seconds=2.0)

    def stop(self) -> None:
        """End the processes of all nodes; their copies stay."""
        with self._lock:
            self._programs.forget()
            self._runtime.end_programs(self._servers.layout.folder)

    # Looking after them.

    def tend(self, writer: str, repair_seconds: float, may_go: Callable[[Path], bool]) -> list[str]:
        """Bring back nodes that don't receive, rebuild destroyed ones, trim the log. Returns notes.

        `repair_seconds`: the time after which a destroyed node is rebuilt (FACTS 1.14). `may_go`: whether a
        finished segment may be removed.

        Raises NotReachableError, ToolError.
        """
        epoch = self.records.epoch()
        # Not under the lock: a failover must not wait for a writer that hangs.
        attached = self.attached(writer)
        ((written,),) = self._servers.sessions.rows(writer, _WRITTEN, seconds=2.0)
        with self._lock:
            if self.records.epoch() != epoch or self._servers.layout.writership() != Writership(writer):
                return []
            notes = []
            for node, fault in self.records.faults().items():
                if fault != "destroy":
                    continue
                if self.copy(node).exists():  # The process that destroyed the node was killed.
                    self._end([node])
                    self._copies.discard(node)
                if self.records.since(node) > repair_seconds:
                    self.records.set_fault(node, None)
            answering = self.records.answering()
            running = self._programs.running(answering)
            for node in answering:
                streaming, flushed = attached.get(node, (False, 0))
                if node in running and streaming:
                    self._silent.pop(node, None)
                    self.records.note_streaming(node, flushed, int(written))
                elif note := self._bring_back(node, writer, node in running, attached):
                    notes.append(note)
            copies = [self.copy(node) for node in self.records.answering()]
            log_copies.trim_all(copies, KEPT_SEGMENTS, may_go)
            for copy in copies:
                log_copies.drop_left_behind(copy)
            return notes

    def status(self, writer: str | None, memory: bool = True) -> tuple[NodeStatus, ...]:
        """The state of each node. `writer`: the running writer, if any. Without `memory`, that is 0."""
        faults, rebuilding = self.records.faults(), self.records.rebuilding()
        attached: dict[str, tuple[bool, int]] = {}
        if writer is not None:
            with suppress(ClusterError):
                attached = self.attached(writer)
        found = []
        for node in NAMES:
            fault = faults.get(node)
            streaming, flushed = attached.get(node, (None, 0))
            if fault is not None:
                state = FAULTS[fault]
            elif streaming is None:
                state = "idle" if writer is None else "starting"
            else:
                state = "in-sync" if streaming and node not in rebuilding else "catching-up"
            scl = flushed or log_copies.reach(self.copy(node))
            found.append(NodeStatus(node, node[0], state, scl, self.memory(node) if memory else 0))
        return tuple(found)

    def complete(self, pulse: Pulse) -> bool:
        """Whether every node streamed at the writer's last measurement, so that none has to be brought back."""
        words = map(str.split, filter(None, pulse.followers.split(", ")))
        states = {name: state for name, state, *_ in words}
        return all(states.get(node) == "streaming" for node in NAMES)

    def memory(self, node: str) -> int:
        """Bytes of memory that a node's process takes; 0 if none runs."""
        program = self._programs.running([node]).get(node)
        return program.memory() if program is not None else 0

    # Faults.

    def fault(self, node: str, kind: str) -> None:
        """Give a node the fault of a machine, network or disk; it lasts until it is undone.

        `kill`: its process ends. `pause` and `cut`: it hangs, or can't be reached, which looks the same from
        outside. `destroy`: its process and its copy are gone. Raises ClusterError for anything else.
        """
        if kind not in FAULTS or node not in NAMES:
            raise ClusterError(
                f"Storage nodes are {', '.join(NAMES)}; what can be done to them is {', '.join(FAULTS)}."
            )
        with self._lock:
            self.records.set_fault(node, kind)
            program = self._programs.running([node]).get(node)
            if kind in ("pause", "cut"):
                if program is not None:
                    program.freeze()
                return
            self._end([node])
            if kind == "destroy":
                self._copies.discard(node)

    def undo(self, node: str) -> None:
        """End a node's fault. The node follows, catches up or is rebuilt at the next `tend`."""
        with self._lock:
            if node not in self.records.faults():
                return
            program = self._programs.running([node]).get(node)
            if program is not None:
                if self.records.heard(node) == self.records.epoch():
                    program.thaw()
                else:
                    program.kill()  # It follows a writer of an earlier epoch.
            # Last, because without the record a frozen process would stay frozen.
            self.records.set_fault(node, None)

    def inject(self, node: str, hangs: bool) -> bool:
        """Let a node hang for an injection, or end that. Any other fault stays. Returns whether it changed."""
        with self._lock:
            if hangs and node not in self.records.faults():
                self.records.set_fault(node, "pause", injected=True)
                for program in self._programs.running([node]).values():
                    program.freeze()
                return True
            if not hangs and self.records.is_injected(node):
                self.undo(node)
                return True
            return False

    def divert(self, node: str, writer: str, address: Address | None) -> None:
        """Have a node get a writer's log from `address`; with None, from the writer again. Raises ToolError."""
        with self._lock, suppress(NotReachableError):
            self._detours.pop((node, writer), None)
            if address is not None:
                self._detours[node, writer] = address
            # A node that follows nobody, as after a fence, must not be led to this writer.
            follows = self.records.node(node).get("writer") == writer and self._programs.running([node])
            if follows and node in self.records.answering():
                self._attach([node], writer)

    # Helpers.

    def _longest(self, nodes: Iterable[str]) -> str | None:
        copies = {node: self.copy(node) for node in nodes}
        return log_copies.longest(self._runtime, self._servers.layout.folder, copies)

    def _attach(self, nodes: Sequence[str], writer: str) -> None:
        """Start the processes of the nodes that don't follow this writer in this epoch."""
        direct, epoch = self._servers.need(writer).peer_address, self.records.epoch()

        def wanted(node: str) -> dict[str, Any]:
            host, port = self._detours.get((node, writer), direct)
            return {"epoch": epoch, "writer": writer, "host": host, "port": port}

        running = self._programs.running(nodes)
        new = [node for node in nodes if node not in running or self.records.node(node) != wanted(node)]
        if not new:
            return
        self._runtime.make_folder(self.folder)
        self._end(new)
        with ThreadPoolExecutor(len(new)) as threads:
            programs = threads.map(lambda node: self._launch(node, writer, wanted(node)), new)
            for node, program in zip(new, programs, strict=True):
                self._programs.note(node, program)
                self._silent[node] = monotonic()

    def _launch(self, node: str, writer: str, wanted: dict[str, Any]) -> Program:
        self._runtime.make_folder(self.copy(node))
        self._cut(node, writer)
        self.records.set_node(node, wanted)
        spec = ProgramSpec(
            place=f"az-{node[0]}",
            root=self._servers.layout.folder,
            folder=self.copy(node),
            command=(
                "pg_receivewal",
                f"--dbname={self._servers.primary_conninfo(node, (wanted['host'], wanted['port']))}",
                "--synchronous",
                "--no-password",
            ),
        )
        with suppress(OSError):
            self._said[node] = spec.log.stat().st_size
        return self._runtime.launch(spec)

    def _cut(self, node: str, writer: str) -> None:
        """Remove log that missed epochs have annulled, or that the writer's timelines don't contain."""
        log_of_writer = self._servers.layout.data(writer) / "pg_wal"
        if removed := log_copies.fit(self.copy(node), self.records.annulled_from(node), log_of_writer):
            log.info("storage node %s: %d files that %s does not know annulled", node, removed, writer)

    def _bring_back(
        self, node: str, writer: str, runs: bool, attached: dict[str, tuple[bool, int]]
    ) -> str | None:
        """Start a node that doesn't receive, with another copy if it can't continue with its own."""
        rebuilt = None
        peers = [peer for peer, (streaming, _) in attached.items() if streaming and peer != node]
        if runs:
            since = self._silent.setdefault(node, monotonic())
            if monotonic() - since < SILENT_SECONDS:
                return None
            self._end([node])
            if self._is_lost(node) and peers:
                self._copies.discard(node)
            elif self._is_lost(node):
                self._copies.renew(node, writer)
        if log_copies.last(self.copy(node)) is None:
            rebuilt = self._copies.rebuild(node, peers)
        self._attach([node], writer)
        return rebuilt

    def _is_lost(self, node: str) -> bool:
        """Whether a node has logged that it can't continue with its copy."""
        return hopeless(self.copy(node).with_name(f"{node}.log"), self._said.get(node, 0))

    def _renew_lost(self, writer: str) -> None:
        """Give a newly opened writer's log to the nodes that can't follow it with their own copies."""
        attached = self.attached(writer)
        with self._lock:
            for node in self._programs.running(self.records.witnesses()):
                if not attached.get(node, (False, 0))[0] and self._is_lost(node):
                    self._end([node])
                    self._copies.renew(node, writer)

    def _end(self, nodes: Iterable[str]) -> None:
        nodes = list(nodes)
        self._programs.end(nodes)
        for node in nodes:
            self._silent.pop(node, None)


# The records about a cluster's storage nodes: small files, replaced by rename.

GONE = "has already been removed"
"""A server's message about log that it no longer has."""
HOPELESS = (
    GONE,
    "is not in this server's history",
    "is ahead of the WAL flush position",
    "should be 0 or",
    "could not get size of write-ahead log file",
    "could not open existing write-ahead log file",
)
"""Messages of pg_receivewal, or of its writer, that mean that a node can never continue with its copy."""
_HOPELESS = re.compile("|".join([*map(re.escape, HOPELESS), r"could not open file .*\.history"]))


class NodeRecords:
    """The files `NODE.json`, `epochs.json`, `faults.json` and `rebuilding.json` in a folder."""

    def __init__(self, runtime: Runtime, folder: Path) -> None:
        self._runtime = runtime
        self.folder = folder

    def copy(self, node: str) -> Path:
        """The folder with a node's copy of the log."""
        return self.folder / node

    # Epochs.

    def epoch(self) -> int:
        """The volume's epoch; 0 before the first writer."""
        return int(self._read("epochs").get("epoch", 0))

    def longest(self) -> str | None:
        """The node that had the longest copy when the epoch began."""
        found = self._read("epochs").get("longest")
        return str(found) if found else None

    def begin_epoch(self, answering: list[str], longest: str | None, end: str | None) -> None:
        """Begin the next epoch for the nodes in `answering`. The log so far ends in the segment `end`."""
        epoch = self.epoch() + 1
        ends = {**self._read("epochs").get("ends", {}), str(epoch): end}
        # Only nodes that have missed an epoch need to know where the log ended.
        heard = (self.heard(node) for node in NAMES if node not in answering)
        oldest = min(heard, default=epoch)
        ends = {number: name for number, name in ends.items() if int(number) > oldest}
        self._write("epochs", {"epoch": epoch, "ends": ends, "longest": longest})
        for node in answering:
            self.set_node(node, {"epoch": epoch})

    def annulled_from(self, node: str) -> str | None:
        """The segment beyond which a node's copy is void, because it missed an epoch; None if it didn't."""
        heard = self.heard(node)
        ends = self._read("epochs").get("ends", {})
        return min((name for number, name in ends.items() if int(number) > heard and name), default=None)

    # Nodes.

    def node(self, node: str) -> dict[str, Any]:
        """The last epoch that a node has heard of, and the writer that it follows, if any."""
        return self._read(node)

    def set_node(self, node: str, value: dict[str, Any]) -> None:
        self._write(node, value)

    def heard(self, node: str) -> int:
        return int(self._read(node).get("epoch", 0))

    # Faults.

    def faults(self) -> dict[str, str]:
        """The fault of each node that has one."""
        return {node: fault["fault"] for node, fault in self._read("faults").items()}

    def answering(self) -> list[str]:
        """The nodes without a fault."""
        faults = self.faults()
        return [node for node in NAMES if node not in faults]

    def witnesses(self) -> list[str]:
        """The answering nodes that still have everything they have acknowledged."""
        forgetful = self.rebuilding()
        return [node for node in self.answering() if node not in forgetful]

    def set_rebuilding(self, node: str, rebuilding: bool = True) -> None:
        """Record that a node has lost its copy, or has all of it again."""
        known = {**self._read("rebuilding"), node: True}
        if not rebuilding:
            del known[node]
        self._write("rebuilding", known)

    def rebuilding(self) -> frozenset[str]:
        """The nodes that have lost their copies, and may not have caught up since."""
        return frozenset(self._read("rebuilding"))

    def note_streaming(self, node: str, flushed: int, written: int) -> None:
        """Record that a node streams: how many bytes of the log it has flushed, and the writer has written.

        A node that has lost its copy counts again when it has all the log that was written when it was first
        seen to stream: until then it may lack records that it had acknowledged.
        """
        known = self._read("rebuilding")
        if node not in known:
            return
        if known[node] is True:
            known[node] = written
        elif flushed >= known[node]:
            del known[node]
        self._write("rebuilding", known)

    def set_fault(self, node: str, fault: str | None, *, injected: bool = False) -> None:
        """Record a node's fault, or None when it is undone."""
        known = self._read("faults")
        known.pop(node, None)
        if fault is not None:
            known[node] = {"fault": fault, "since": time(), "injected": injected}
        self._write("faults", known)

    def is_injected(self, node: str) -> bool:
        """Whether a node's fault was asked for in SQL, and so ends by itself."""
        return bool(self._read("faults").get(node, {}).get("injected"))

    def since(self, node: str) -> float:
        """How many seconds a node's fault has lasted; 0 without a fault."""
        fault = self._read("faults").get(node)
        return time() - fault["since"] if fault else 0.0

    def _read(self, name: str) -> dict[str, Any]:
        try:
            found: dict[str, Any] = json.loads((self.folder / f"{name}.json").read_text(encoding="utf-8"))
        except FileNotFoundError:
            return {}
        return found

    def _write(self, name: str, value: dict[str, Any]) -> None:
        self._runtime.make_folder(self.folder)
        self._runtime.write(self.folder / f"{name}.json", as_json(value), flush=True)


def hopeless(file: Path, since: int) -> bool:
    """Whether a node's process has logged, after the byte `since`, that it can't continue with its copy."""
    try:
        with file.open("rb") as said:
            said.seek(since)
            return bool(_HOPELESS.search(said.read().decode("utf-8", "replace")))
    except OSError:
        return False


KEPT_SEGMENTS = 32
"""Finished segments (of 1 MB) that a node keeps at least. A reader that is further behind is made again."""
_CURRENT = "SELECT pg_walfile_name(pg_current_wal_insert_lsn())"


class NodeCopies:
    """Changes the copies of nodes whose processes don't run."""

    def __init__(self, servers: Servers, records: NodeRecords) -> None:
        self._servers = servers
        self._runtime = servers.runtime
        self._records = records

    def discard(self, node: str) -> None:
        """Remove a node's copy. It is renamed first, so that half a copy is never taken for a whole one.

        Until the node has caught up with the writer, it doesn't count for the read quorum: it may have been
        one of only four nodes with an acknowledged record.
        """
        self._records.set_rebuilding(node)
        copy = self._records.copy(node)
        if copy.exists():
            doomed = copy.with_name(f"{node}.new-{token_hex(4)}")
            copy.rename(doomed)
            self._runtime.remove_tree(doomed)

    def rebuild(self, node: str, peers: Sequence[str]) -> str | None:
        """Copy a peer's log. If no peer has any, the node begins where the writer is. Raises ToolError."""
        counts = {peer: len(log_copies.finished(self._records.copy(peer))) for peer in peers}
        if not counts:
            return None
        peer = max(counts, key=lambda each: counts[each])
        log_copies.rebuild(self._runtime, self._records.copy(peer), self._records.copy(node))
        self._records.set_node(node, {"epoch": self._records.epoch()})
        return f"Storage node {node} has been rebuilt from {peer}."

    def renew(self, node: str, writer: str) -> None:
        """Give a node the running writer's log, if no peer has the log that it asks for.

        The writer opened with every acknowledged record, so the new copy has them too, and counts for the
        read quorum at once. Raises NotReachableError, ToolError.
        """
        ((current,),) = self._servers.sessions.rows(writer, _CURRENT, seconds=2.0)
        source = self._servers.layout.data(writer) / "pg_wal"
        self._records.set_rebuilding(node)  # In case this process is killed while the node has no copy.
        wanted = log_copies.newest(source, str(current), KEPT_SEGMENTS)
        log_copies.rebuild(self._runtime, source, self._records.copy(node), wanted)
        self._records.set_node(node, {"epoch": self._records.epoch()})
        self._records.set_rebuilding(node, False)
        log.warning("storage node %s begins anew with the log of %s: what it asked for is gone", node, writer)

    def sweep(self, nodes: Iterable[str]) -> None:
        """Remove leftovers of interrupted attempts, but not the log that a target may still be reading."""
        for node in nodes:
            log_copies.mend(self._records.copy(node))
        for pattern in ("staging-*", "check-*", "*.new-*"):
            for folder in self._records.folder.glob(pattern):
                self._runtime.remove_tree(folder)


# The processes of a cluster's storage nodes: finds them, even if a dead region started them, and ends them.
#
# A region may be killed after it has recorded a fault, and before it has caused it. So a process that was found, not
# started here, is first brought to the recorded state: running, frozen or ended.

STANDING = frozenset({"pause", "cut"})
"""Faults that freeze a node's process."""


class NodePrograms:
    """The running processes, by node. Safe to share between threads."""

    def __init__(self, runtime: Runtime, records: NodeRecords) -> None:
        self._runtime = runtime
        self._records = records
        self._known: dict[str, Program] = {}

    def note(self, node: str, program: Program) -> None:
        self._known[node] = program

    def running(self, nodes: Iterable[str]) -> dict[str, Program]:
        nodes = list(nodes)
        for node in nodes:
            # Also called without a lock: another thread may remove the entry.
            if (known := self._known.get(node)) is not None and not known.running():
                self._known.pop(node, None)
        if any(node not in self._known for node in nodes):
            for folder, found in self._runtime.programs(self._records.folder).items():
                if folder.name not in self._known and self._take_over(folder.name, found):
                    self._known.setdefault(folder.name, found)
        return {node: known for node in nodes if (known := self._known.get(node)) is not None}

    def end(self, nodes: Iterable[str]) -> None:
        nodes = list(nodes)
        doomed = list(self.running(nodes).values())
        if doomed:
            with ThreadPoolExecutor(len(doomed)) as threads:
                list(threads.map(lambda program: program.kill(), doomed))
        for node in nodes:
            self._known.pop(node, None)

    def forget(self) -> None:
        """Forget all processes after another object has ended them."""
        self._known.clear()

    def _take_over(self, node: str, program: Program) -> bool:
        """Bring a found process to the recorded state of its node. Returns whether it lives."""
        fault = self._records.faults().get(node)
        if fault is None:
            program.thaw()
        elif fault in STANDING:
            program.freeze()
        else:
            program.kill()
        return fault is None or fault in STANDING
