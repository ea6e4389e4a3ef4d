"""The positions in a transaction at which a fault can strike.

A write is a statement that changed rows. Its digest identifies the statement, without its values. Transactions whose
writes have the same digests are of one kind.
"""

from collections.abc import Callable, Collection
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from enum import IntEnum
from typing import NamedTuple

MAX_REPEATS = 3
"""How often a statement counts in one transaction, so that a loop has few positions. `recorder.sql` has this, too."""

Digests = tuple[str, ...]


class Point(IntEnum):
    """`recorder.sql` uses these numbers."""

    DURING_WRITE = 0
    """The write fails."""
    AFTER_WRITE = 1
    """The write succeeds, and the next statement fails, even if it is a read."""
    BEFORE_COMMIT = 2
    AFTER_COMMIT = 3
    """The transaction is stored, but not acknowledged."""


class Position(NamedTuple):
    """Kinds that begin with the same writes share the positions at those writes."""

    writes: Digests
    """The transaction's writes so far, including one that is running."""
    point: Point

    def __str__(self) -> str:
        count = len(self.writes)
        return (f"in write {count}", f"after write {count}", "before COMMIT", "after COMMIT")[self.point]


@dataclass(frozen=True)
class Target:
    """A position at which to hold a transaction of the program."""

    position: Position
    kind: Digests
    seconds: float
    """How long to wait for the transaction."""
    skip: int = 0
    """The number of such transactions to let pass first."""
    all_kinds: Collection[Digests] = ()
    pause_program: Callable[[], AbstractContextManager[None]] = nullcontext


def append_write(writes: Digests, digest: str) -> Digests:
    return (*writes, digest) if writes.count(digest) < MAX_REPEATS else writes


def list_positions(kind: Digests) -> list[Position]:
    return [
        *(
            Position(kind[: index + 1], point)
            for index in range(len(kind))
            for point in (Point.DURING_WRITE, Point.AFTER_WRITE)
        ),
        Position(kind, Point.BEFORE_COMMIT),
        Position(kind, Point.AFTER_COMMIT),
    ]
