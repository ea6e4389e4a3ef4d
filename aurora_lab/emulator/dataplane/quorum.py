"""The volume's six storage nodes together: quorums, and the log positions that the Aurora papers define."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.models import quorum
from aurora_lab.models.quorum import AURORA

NAMES = ("a1", "a2", "b1", "b2", "c1", "c2")
"""Two storage nodes in each of three AZs; the letter names the AZ."""
WRITE_QUORUM, READ_QUORUM = AURORA.write, AURORA.read
SYNCHRONOUS = f"ANY {WRITE_QUORUM} ({', '.join(NAMES)})"
"""`synchronous_standby_names` of every instance: a commit waits for so many storage nodes to flush it."""


class NoReadQuorumError(ClusterError):
    """Too few storage nodes answer to know which commits were acknowledged, so the volume can't be opened."""

    def __init__(self, answering: int) -> None:
        super().__init__(
            f"The cluster volume has no read quorum: {answering} of {len(NAMES)} storage nodes answer, and "
            f"{READ_QUORUM} are needed to know what was acknowledged. If an AZ is out, bring it back "
            "(`aurora-lab fault az NAME --undo`), otherwise the nodes (`aurora-lab fault storage-node NAME --undo`); "
            "then the cluster opens by itself."
        )
        self.answering = answering


@dataclass(frozen=True, slots=True)
class NodeStatus:
    name: str
    zone: str
    """The letter of its AZ."""
    state: str
    """`in-sync`, `catching-up`, `idle` (no writer), `starting`; or its fault: `killed`, `paused`, `cut`,
    `destroyed`."""
    scl: int
    """How far its copy of the log reaches, in bytes."""
    memory: int
    """Bytes of memory that its process takes (its proportional share)."""


@dataclass(frozen=True, slots=True)
class VolumeStatus:
    """The volume now; positions in bytes of the log."""

    epoch: int
    """How often it has been opened by a writer (FACTS 2.42)."""
    nodes: tuple[NodeStatus, ...]
    pgcl: int
    vcl: int
    vdl: int

    @property
    def attached(self) -> int:
        """How many storage nodes can acknowledge."""
        return sum(node.state == "in-sync" for node in self.nodes)

    @property
    def write_quorum(self) -> bool:
        """Whether commits are acknowledged."""
        return AURORA.can_write(self.attached)

    @property
    def read_quorum(self) -> bool:
        """Whether the volume can be opened again if its writer fails now."""
        return AURORA.can_read(sum(node.state not in FAULTS.values() for node in self.nodes))


FAULTS = {"kill": "killed", "pause": "paused", "cut": "cut", "destroy": "destroyed"}
"""The faults of a storage node, and its state with each."""


def positions(scls: Iterable[int], boundaries: Iterable[int]) -> tuple[int, int, int]:
    """PGCL, VCL and VDL from the storage nodes' SCLs and from known ends of records.

    The volume is one protection group, so its VCL is the PGCL.
    """
    complete = quorum.pgcl(scls)
    return complete, complete, quorum.vdl(boundaries, complete)
