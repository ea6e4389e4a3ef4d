"""Tests how WAL writes are converted to billed I/Os."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aurora_lab.models.billed_io import WRITE_IO_BYTES, billed_write_ios


@pytest.mark.parametrize(
    ("writes", "log_bytes", "billed"),
    [
        (1, 1024, 1),  # a record of 1,024 bytes alone
        (1, 4097, 2),  # one larger than an I/O unit
        (1, 50 + 3000, 1),  # two small ones that are written together
        (2, 50 + 3000, 2),  # the same, one after the other
        (0, 0, 0),
        (3, 0, 0),  # no WAL was written
    ],
)
def test_billed_write_ios_match_user_guide_examples(writes: int, log_bytes: int, billed: int) -> None:
    """FACTS 8.31."""
    assert billed_write_ios(writes, log_bytes) == billed


@given(st.lists(st.integers(1, 100_000), max_size=20))
def test_billed_write_ios_are_between_lower_bound_and_exact_count(sizes: list[int]) -> None:
    exact = sum(-(-size // WRITE_IO_BYTES) for size in sizes)
    counted = billed_write_ios(len(sizes), sum(sizes))
    assert max(len(sizes), sum(sizes) / WRITE_IO_BYTES) <= counted <= exact


def test_negative_write_count_raises_value_error() -> None:
    with pytest.raises(ValueError, match="negative"):
        billed_write_ios(-1, 0)
