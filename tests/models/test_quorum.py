"""Tests Aurora's quorum sizes, and the validation of other sizes (FACTS 1.4, 1.5)."""

from itertools import combinations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aurora_lab.models.quorum import AURORA_QUORUM, Quorum, QuorumError


def test_writes_survive_az_loss_and_reads_survive_az_plus_one_node() -> None:
    assert AURORA_QUORUM.can_write(6 - 2)
    assert not AURORA_QUORUM.can_write(6 - 2 - 1)
    assert AURORA_QUORUM.can_read(6 - 2 - 1)
    assert not AURORA_QUORUM.can_read(6 - 2 - 2)


def always_overlap(copies: int, one: int, other: int) -> bool:
    """Whether every set of `one` copies shares a copy with every set of `other`."""
    nodes = range(copies)
    return all(
        set(first) & set(second)
        for first in combinations(nodes, one)
        for second in combinations(nodes, other)
    )


@given(st.integers(1, 6), st.integers(0, 7), st.integers(0, 7))
def test_quorum_is_valid_only_if_write_sets_overlap_all_read_and_write_sets(
    copies: int, write: int, read: int
) -> None:
    possible = 1 <= write <= copies and 1 <= read <= copies
    if possible and all(always_overlap(copies, write, other) for other in (write, read)):
        assert Quorum(copies, write, read).write == write
    else:
        with pytest.raises(QuorumError):
            Quorum(copies, write, read)
