"""`aurora-lab torture` on what restores from a backup: it finds nothing there, and it does find a gap in the WAL."""

from __future__ import annotations

import os
import random

import pytest

from aurora_lab.cli.torture.command import TARGET_CLASSES, TortureRun
from aurora_lab.cli.torture.target import running_target
from support.scripts.mutants import mutant_arena_factory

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
    with running_target(TARGET_CLASSES[engine]) as there:
        verdict = TortureRun(
            there, seed, lambda verdict: verdict.faults.total() >= 3, check_restores=True
        ).run()
    assert not verdict.violations, verdict.format_summary(seed)
    for words in expected:
        assert any(words in title for title in verdict.restores), verdict.format_summary(seed)


@pytest.mark.parametrize("engine", ["postgres", "dsql"])
def test_a_gap_before_a_new_base_is_found(engine: str) -> None:
    seed = int(os.environ.get("AURORA_LAB_SEED", "1"))
    with running_target(mutant_arena_factory("gap-before-new-base", TARGET_CLASSES[engine])) as there:
        verdict = TortureRun(
            there, seed, lambda verdict: verdict.faults.total() >= 5, faults_per_round=1, check_restores=True
        ).run()
    assert any("writes acknowledged before are missing" in each for each in verdict.violations), (
        verdict.format_summary(seed)
    )
