"""The quorum commit: a commit waits for four of six storage nodes, and recovery needs three of them.

This module also describes the status of the nodes, with the LSNs that the Aurora papers define: SCL, PGCL, VCL and VDL.
"""

from dataclasses import dataclass

from aurora_lab.common.lab_events import NO_READ_QUORUM
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.models.quorum import AURORA_QUORUM

NODE_NAMES = ("a1", "a2", "b1", "b2", "c1", "c2")
"""Two storage nodes in each of three AZs; the letter names the AZ."""
WRITE_QUORUM = AURORA_QUORUM.write
READ_QUORUM = AURORA_QUORUM.read
QUORUM_COMMIT_STANDBYS = f"ANY {WRITE_QUORUM} ({', '.join(NODE_NAMES)})"
"""`synchronous_standby_names` of every instance. A commit waits until a write quorum has flushed it."""

FAULT_STATES = {"kill": "killed", "pause": "paused", "cut": "cut", "destroy": "destroyed"}
"""The faults of a storage node, and the state that each causes."""


class NoReadQuorumError(ClusterError):
    """The volume can't be opened, because too few storage nodes respond to establish what was committed."""

    def __init__(self, answering: int) -> None:
        super().__init__(
            f"{NO_READ_QUORUM}: {answering} of {len(NODE_NAMES)} storage nodes answer, and "
            f"{READ_QUORUM} are needed to determine which commits were acknowledged. Restore the failed AZ "
            "(`aurora-lab fault az NAME --undo`) or nodes (`aurora-lab fault storage-node NAME --undo`). "
            "The cluster then recovers automatically."
        )


@dataclass(frozen=True, slots=True)
class NodeStatus:
    name: str
    zone: str
    """The letter of its AZ."""
    state: str
    """`in-sync`, `catching-up`, `idle` (no writer) or `starting`.

    A node with a fault is `killed`, `paused`, `cut` or `destroyed`.
    """
    scl: int
    """The segment complete LSN: where its copy of the WAL ends."""
    memory_bytes: int
    """Bytes of memory that its process uses (proportional set size)."""


@dataclass(frozen=True, slots=True)
class VolumeStatus:
    """The storage nodes' current status, and the volume's LSNs."""

    epoch: int
    """The number of times that a writer has opened the volume (FACTS 2.42)."""
    nodes: tuple[NodeStatus, ...]
    pgcl: int
    vcl: int
    vdl: int

    @property
    def in_sync_count(self) -> int:
        """The number of storage nodes that can acknowledge commits."""
        return sum(node.state == "in-sync" for node in self.nodes)

    @property
    def has_write_quorum(self) -> bool:
        """Whether commits can be acknowledged."""
        return AURORA_QUORUM.can_write(self.in_sync_count)

    @property
    def has_read_quorum(self) -> bool:
        """Whether the volume can be opened again if its writer fails now."""
        return AURORA_QUORUM.can_read(sum(node.state not in FAULT_STATES.values() for node in self.nodes))
