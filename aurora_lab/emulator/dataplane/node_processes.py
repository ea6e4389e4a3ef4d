"""Finds and kills the storage nodes' processes, even if an earlier region process started them.

A region may be killed between recording a fault and injecting it. So a process that an earlier region started is first
brought to its recorded state: running, frozen or killed.
"""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

from aurora_lab.emulator.dataplane.node_records import NodeRecords
from aurora_lab.emulator.runtime.base import BackgroundTool, Runtime

FREEZING_FAULTS = frozenset({"pause", "cut"})
"""Faults that freeze a node's process."""


class NodeProcesses:
    """The running pg_receivewal processes, by node. Thread-safe."""

    def __init__(self, runtime: Runtime, records: NodeRecords) -> None:
        self._runtime = runtime
        self._records = records
        self._by_node: dict[str, BackgroundTool] = {}

    def register(self, node: str, process: BackgroundTool) -> None:
        self._by_node[node] = process

    def find_running(self, nodes: Sequence[str]) -> dict[str, BackgroundTool]:
        for node in nodes:
            # This also runs without a lock, so another thread may remove the entry.
            if (process := self._by_node.get(node)) is not None and not process.is_running():
                self._by_node.pop(node, None)
        if any(node not in self._by_node for node in nodes):
            for folder, discovered in self._runtime.find_background_tools(self._records.folder).items():
                if folder.name not in self._by_node and self._adopt(folder.name, discovered):
                    self._by_node.setdefault(folder.name, discovered)
        return {node: process for node in nodes if (process := self._by_node.get(node)) is not None}

    def kill(self, nodes: Sequence[str]) -> None:
        processes = list(self.find_running(nodes).values())
        if processes:
            with ThreadPoolExecutor(len(processes)) as threads:
                list(threads.map(lambda process: process.kill(), processes))
        for node in nodes:
            self._by_node.pop(node, None)

    def clear(self) -> None:
        """Forget all processes, after they were killed elsewhere."""
        self._by_node.clear()

    def _adopt(self, node: str, process: BackgroundTool) -> bool:
        """Bring a discovered process to its node's recorded state. Return whether it is still alive."""
        fault = self._records.faults().get(node)
        if fault is None:
            process.thaw()
        elif fault in FREEZING_FAULTS:
            process.freeze()
        else:
            process.kill()
        return fault is None or fault in FREEZING_FAULTS
