"""The order in which Aurora tries to promote readers in a failover (FACTS 4.9, 4.10).

1. The reader with the lowest promotion tier goes first.
2. Within a tier, the largest instance goes first.
3. Aurora breaks ties arbitrarily. The lab breaks them by identifier, so that runs are repeatable.
4. After five failed attempts, the tiers are ignored.
"""

from collections.abc import Iterable
from dataclasses import dataclass

MAX_ATTEMPTS_BY_TIER = 5
"""After this many failed attempts, promotion tiers are ignored (FACTS 4.10)."""


@dataclass(frozen=True, slots=True)
class PromotionCandidate:
    """A reader that could be promoted."""

    identifier: str
    tier: int
    memory_bytes: int
    """The memory of its instance class, as a measure of its size."""


def promotion_order(
    candidates: Iterable[PromotionCandidate], failed_attempts: int = 0
) -> list[PromotionCandidate]:
    """Return the candidates in the order in which to try promoting them."""
    use_tiers = failed_attempts < MAX_ATTEMPTS_BY_TIER
    return sorted(
        candidates,
        key=lambda candidate: (
            candidate.tier if use_tiers else 0,
            -candidate.memory_bytes,
            candidate.identifier,
        ),
    )
