"""`aurora-lab torture` on what restores from a backup: it finds nothing there, and it does find a gap in the WAL."""

from __future__ import annotations

import os
import random

import pytest

from aurora_lab.cli.torture.command import ARENAS, Play
from aurora_lab.cli.torture.region import arena
from support.mutants import mutant_arena

pytestmark = [pytest.mark.ci("servers and regions killed at random moments"), pytest.mark.timeout(900)]


@pytest.mark.parametrize(
    ("engine", "expected"),
    [
        ("postgres", ["before a new base", "from a stopped source"]),
        ("dsql", ["before a new base", "from a deleted source"]),
        ("aurora-mysql", ["by a backtrack", "from a stopped source"]),
    ],
)
def test_restores_have_every_acknowledged_write(engine: str, expected: list[str]) -> None:
    seed = int(os.environ.get("AURORA_LAB_SEED", random.randrange(1 << 30)))
    with arena(ARENAS[engine]) as there:
        verdict = Play(there, seed, lambda verdict: verdict.faults.total() >= 3, restores=True).go()
    assert not verdict.violations, verdict.text(seed)
    for words in expected:
        assert any(words in title for title in verdict.restores), verdict.text(seed)


@pytest.mark.parametrize("engine", ["postgres", "dsql"])
def test_a_gap_before_a_new_base_is_found(engine: str) -> None:
    seed = int(os.environ.get("AURORA_LAB_SEED", "1"))
    with arena(mutant_arena("gap-before-new-base", ARENAS[engine])) as there:
        verdict = Play(
            there, seed, lambda verdict: verdict.faults.total() >= 5, a_round=1, restores=True
        ).go()
    assert any("writes acknowledged before are missing" in each for each in verdict.violations), verdict.text(
        seed
    )
