"""Read and write quorums over the copies of a protection group (FACTS 1.4, 1.5).

A write is durable once Vw of V copies have it, and a read asks Vr of them. Two rules make that safe:

    Vr + Vw > V     every read quorum overlaps every write quorum, so reads find all writes
    Vw > V / 2      any two write quorums overlap, so two writes can't miss each other
"""

from dataclasses import dataclass


class QuorumError(ValueError):
    """The numbers are impossible, or the quorum could lose or miss writes. The message says which."""


@dataclass(frozen=True, slots=True)
class Quorum:
    """V copies, of which a write needs Vw and a read needs Vr. Raise QuorumError for unsafe numbers."""

    copies: int
    """V in the paper."""
    write: int
    """Vw in the paper."""
    read: int
    """Vr in the paper."""

    def __post_init__(self) -> None:
        if not (1 <= self.write <= self.copies and 1 <= self.read <= self.copies):
            raise QuorumError(f"{self}: Vw and Vr must be from 1 to V.")
        if self.read + self.write <= self.copies:
            raise QuorumError(f"{self}: Vr + Vw must be more than V, or a read can miss what was written.")
        if 2 * self.write <= self.copies:
            raise QuorumError(f"{self}: Vw must be more than V / 2, or two writes can miss each other.")

    def __str__(self) -> str:
        return f"V={self.copies} Vw={self.write} Vr={self.read}"

    def can_write(self, available: int) -> bool:
        """Return whether this many available copies form a write quorum."""
        return available >= self.write

    def can_read(self, available: int) -> bool:
        """Return whether this many available copies form a read quorum, which repairs also need (FACTS 1.5)."""
        return available >= self.read


AURORA_QUORUM = Quorum(copies=6, write=4, read=3)
"""Aurora keeps two copies in each of three AZs (FACTS 1.4)."""
