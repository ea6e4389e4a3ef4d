"""The storage nodes' state files: epochs, faults and rebuilds. Each file is replaced by rename."""

from pathlib import Path
from time import time
from typing import Any

from aurora_lab.emulator.dataplane.configuration import format_json
from aurora_lab.emulator.dataplane.layout import read_json
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.runtime.base import Runtime


class NodeRecords:
    """Reads and writes `NODE.json`, `epochs.json`, `faults.json` and `rebuilding.json` in a folder."""

    def __init__(self, runtime: Runtime, folder: Path) -> None:
        self._runtime = runtime
        self.folder = folder

    def wal_dir(self, node: str) -> Path:
        """Return the folder with a node's copy of the WAL."""
        return self.folder / node

    # Epochs.

    def epoch(self) -> int:
        """Return the volume's epoch, which is 0 before the first writer."""
        return int(self._read("epochs").get("epoch", 0))

    def node_with_most_wal(self) -> str | None:
        """Return the node that had the most WAL when the epoch began."""
        node = self._read("epochs").get("longest")
        return str(node) if node else None

    def begin_epoch(self, available: list[str], longest: str | None, end_segment: str | None) -> None:
        """Begin the next epoch for the `available` nodes. `longest` is the node with the most WAL, and `end_segment` is
        that node's last WAL segment.
        """
        epoch = self.epoch() + 1
        ends = {**self._read("epochs").get("ends", {}), str(epoch): end_segment}
        # Only nodes that have missed an epoch need to know where the WAL ended.
        node_epochs = (self.node_epoch(node) for node in NODE_NAMES if node not in available)
        oldest = min(node_epochs, default=epoch)
        ends = {number: name for number, name in ends.items() if int(number) > oldest}
        self._write("epochs", {"epoch": epoch, "ends": ends, "longest": longest})
        for node in available:
            self.set_node_state(node, {"epoch": epoch})

    def last_valid_segment(self, node: str) -> str | None:
        """Return the last valid segment of a node that has missed an epoch, or None if all its WAL is valid."""
        node_epoch = self.node_epoch(node)
        ends = self._read("epochs").get("ends", {})
        return min((name for number, name in ends.items() if int(number) > node_epoch and name), default=None)

    # Nodes.

    def node_state(self, node: str) -> dict[str, Any]:
        """Return the last epoch that a node has seen, and the writer that it streams from, if any."""
        return self._read(node)

    def set_node_state(self, node: str, state: dict[str, Any]) -> None:
        self._write(node, state)

    def node_epoch(self, node: str) -> int:
        return int(self._read(node).get("epoch", 0))

    # Faults.

    def faults(self) -> dict[str, str]:
        """Return the fault of each node that has one."""
        return {node: fault["fault"] for node, fault in self._read("faults").items()}

    def available_nodes(self) -> list[str]:
        """Return the nodes without a fault."""
        faults = self.faults()
        return [node for node in NODE_NAMES if node not in faults]

    def intact_nodes(self) -> list[str]:
        """Return the available nodes that still have all the WAL they acknowledged.

        Only these nodes count toward a read quorum.
        """
        rebuilding = self.rebuilding_nodes()
        return [node for node in self.available_nodes() if node not in rebuilding]

    def set_rebuilding(self, node: str, rebuilding: bool = True) -> None:
        """Mark a node as rebuilding because it has lost its WAL copy, or clear that mark."""
        stored = {**self._read("rebuilding"), node: True}
        if not rebuilding:
            del stored[node]
        self._write("rebuilding", stored)

    def rebuilding_nodes(self) -> frozenset[str]:
        """Return the nodes that have lost their copies, and may not have caught up since."""
        return frozenset(self._read("rebuilding"))

    def record_rebuild_progress(self, node: str, node_lsn: int, writer_lsn: int) -> None:
        """Record the LSNs that a streaming node and the writer have flushed.

        A rebuilding node counts as intact again once it reaches the LSN that the writer had when the node first
        streamed. Until then it may lack records that it had acknowledged.
        """
        target_lsns = self._read("rebuilding")
        if node not in target_lsns:
            return
        if target_lsns[node] is True:
            target_lsns[node] = writer_lsn
        elif node_lsn >= target_lsns[node]:
            del target_lsns[node]
        self._write("rebuilding", target_lsns)

    def set_fault(self, node: str, fault: str | None, *, from_sql: bool = False) -> None:
        """Record a node's fault, or clear it with None."""
        faults = self._read("faults")
        faults.pop(node, None)
        if fault is not None:
            faults[node] = {"fault": fault, "since": time(), "injected": from_sql}
        self._write("faults", faults)

    def has_sql_injected_fault(self, node: str) -> bool:
        """Return whether a node's fault was injected through SQL. Such faults expire automatically."""
        return bool(self._read("faults").get(node, {}).get("injected"))

    def fault_age_seconds(self, node: str) -> float:
        """Return how long a node's fault has lasted, or 0 if it has none."""
        fault = self._read("faults").get(node)
        return time() - fault["since"] if fault else 0.0

    def _read(self, name: str) -> dict[str, Any]:
        return read_json(self.folder / f"{name}.json")

    def _write(self, name: str, value: dict[str, Any]) -> None:
        self._runtime.make_folder(self.folder)
        self._runtime.write(self.folder / f"{name}.json", format_json(value), flush=True)
