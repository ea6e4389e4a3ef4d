"""Reproducible randomness. pytest shows the seed in the output of a failed test."""

import os
import random


def seeded_random() -> random.Random:
    """Return a generator seeded from AURORA_LAB_FUZZ_SEED or at random, and print the seed."""
    seed = int(os.environ.get("AURORA_LAB_FUZZ_SEED") or random.SystemRandom().randrange(1 << 30))
    print(f"seed {seed}: AURORA_LAB_FUZZ_SEED={seed} repeats this")
    return random.Random(seed)
