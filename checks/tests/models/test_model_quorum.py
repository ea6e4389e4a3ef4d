"""Quorum rules: Aurora's numbers, and which numbers are safe (FACTS 1.4, 1.5)."""

from __future__ import annotations

from itertools import combinations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aurora_lab.models.quorum import AURORA_QUORUM, Quorum, QuorumError


def test_an_az_lost_leaves_writes_an_az_and_one_more_leaves_reads() -> None:
    assert AURORA_QUORUM.can_write(6 - 2)
    assert not AURORA_QUORUM.can_write(6 - 2 - 1)
    assert AURORA_QUORUM.can_read(6 - 2 - 1)
    assert not AURORA_QUORUM.can_read(6 - 2 - 2)


def always_meet(copies: int, one: int, other: int) -> bool:
    """Whether every set of `one` copies shares a copy with every set of `other`."""
    everybody = range(copies)
    return all(
        set(first) & set(second)
        for first in combinations(everybody, one)
        for second in combinations(everybody, other)
    )


@given(st.integers(1, 6), st.integers(0, 7), st.integers(0, 7))
def test_numbers_are_taken_exactly_where_all_quorums_meet(copies: int, write: int, read: int) -> None:
    possible = 1 <= write <= copies and 1 <= read <= copies
    if possible and all(always_meet(copies, write, other) for other in (write, read)):
        assert Quorum(copies, write, read).write == write
    else:
        with pytest.raises(QuorumError):
            Quorum(copies, write, read)
