"""Tests the order in which readers are promoted."""

import itertools

from hypothesis import given
from hypothesis import strategies as st

from aurora_lab.models.promotion import MAX_ATTEMPTS_BY_TIER, PromotionCandidate, promotion_order

CANDIDATES = st.lists(
    st.builds(
        PromotionCandidate,
        st.text("abc", min_size=1, max_size=4),
        st.integers(0, 15),
        st.sampled_from([0, 4 << 30, 16 << 30]),
    ),
    unique_by=lambda each: each.identifier,
)


@given(CANDIDATES)
def test_promotion_order_is_lowest_tier_then_largest_memory(candidates: list[PromotionCandidate]) -> None:
    order = promotion_order(candidates)
    assert sorted(order, key=lambda each: each.identifier) == sorted(
        candidates, key=lambda each: each.identifier
    )
    for first, second in itertools.pairwise(order):
        assert (first.tier, -first.memory_bytes) <= (second.tier, -second.memory_bytes)


@given(CANDIDATES)
def test_promotion_order_ignores_tiers_after_five_failed_attempts(
    candidates: list[PromotionCandidate],
) -> None:
    order = promotion_order(candidates, MAX_ATTEMPTS_BY_TIER)
    for first, second in itertools.pairwise(order):
        assert first.memory_bytes >= second.memory_bytes
