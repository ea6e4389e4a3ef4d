"""Chance that can be had again: pytest shows the seed of a test that has failed."""

from __future__ import annotations

import os
import random


def seeded() -> random.Random:
    """AURORA_LAB_FUZZ_SEED repeats a run."""
    seed = int(os.environ.get("AURORA_LAB_FUZZ_SEED") or random.SystemRandom().randrange(1 << 30))
    print(f"seed {seed}: AURORA_LAB_FUZZ_SEED={seed} repeats this")
    return random.Random(seed)
