"""Tests the consistency points PGCL and VCL against the Aurora papers' rules (FACTS 2.20–2.43)."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aurora_lab.models.lsn import protection_group_complete_lsn, volume_complete_lsn
from aurora_lab.models.quorum import AURORA_QUORUM

FIGURE_3 = [(lsn, "PG1" if lsn % 2 else "PG2") for lsn in range(101, 107)]
"""Odd LSNs go to one group, even ones to the other."""
LSNS = st.integers(0, 1000)


def test_pgcl_and_vcl_match_figure_3_of_2018_aurora_paper() -> None:
    # LSNs 105 and 106 have each reached only three of their group's six segments.
    groups = {
        "PG1": protection_group_complete_lsn([105, 105, 105, 103, 101, 0]),
        "PG2": protection_group_complete_lsn([106, 106, 106, 104, 104, 102]),
    }
    assert groups == {"PG1": 103, "PG2": 104}
    complete = volume_complete_lsn(FIGURE_3, groups, before=100)
    assert complete == 104
    assert complete != min(groups.values())


def test_protection_group_without_pending_writes_does_not_limit_vcl() -> None:
    issued = [(101, "PG1"), (102, "PG2"), (103, "PG2")]
    assert volume_complete_lsn(issued, {"PG1": 101, "PG2": 103}) == 103


@given(st.lists(LSNS, min_size=6, max_size=6))
def test_pgcl_is_highest_lsn_reached_by_four_segments(scls: list[int]) -> None:
    reached = protection_group_complete_lsn(scls)
    assert sum(scl >= reached for scl in scls) >= 4
    assert not any(sum(scl >= higher for scl in scls) >= 4 for higher in scls if higher > reached)


@given(
    st.lists(
        st.tuples(st.integers(1, 300), st.sampled_from(["PG1", "PG2", "PG3"])), unique_by=lambda i: i[0]
    ),
    st.fixed_dictionaries({"PG1": LSNS, "PG2": LSNS, "PG3": LSNS}),
)
def test_vcl_is_highest_lsn_with_all_earlier_records_durable(
    issued: list[tuple[int, str]], pgcls: dict[str, int]
) -> None:
    complete = volume_complete_lsn(issued, pgcls)
    assert all(lsn <= pgcls[group] for lsn, group in issued if lsn <= complete)
    beyond = [(lsn, group) for lsn, group in issued if lsn > complete]
    if beyond:
        lsn, group = min(beyond)
        assert lsn == complete + 1
        assert lsn > pgcls[group]
    else:
        assert complete == max((lsn for lsn, _ in issued), default=0)


def test_pgcl_of_more_than_six_segments_raises_value_error() -> None:
    with pytest.raises(ValueError, match="7 segments are too many"):
        protection_group_complete_lsn(range(7), AURORA_QUORUM)
