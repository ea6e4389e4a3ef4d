"""The restore checks of `aurora-lab torture`: they pass on the real region, and detect a planted gap in the WAL."""

import os
import random

import pytest

from aurora_lab.harness.torture.run import TARGET_CLASSES, TortureRun
from aurora_lab.harness.torture.target import running_target
from support.scripts.mutants import mutant_target_factory

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.mark.parametrize(
    ("engine", "expected"),
    [
        ("postgres", ["before a new base", "from a stopped source"]),
        ("dsql", ["before a new base", "from a deleted source"]),
        ("aurora-mysql", ["by a backtrack", "from a stopped source"]),
    ],
)
def test_restores_under_faults_have_every_acknowledged_write(engine: str, expected: list[str]) -> None:
    seed = int(os.environ.get("AURORA_LAB_SEED", random.randrange(1 << 30)))
    with running_target(TARGET_CLASSES[engine]) as target:
        report = TortureRun(
            target, seed, lambda report: report.faults.total() >= 3, check_restores=True
        ).run()
    assert not report.violations, report.format_summary(seed)
    for text in expected:
        assert any(text in title for title in report.restores), report.format_summary(seed)


@pytest.mark.parametrize("engine", ["postgres", "dsql"])
def test_torture_detects_planted_wal_archive_gap(engine: str) -> None:
    seed = int(os.environ.get("AURORA_LAB_SEED", "1"))
    with running_target(mutant_target_factory("gap-before-new-base", TARGET_CLASSES[engine])) as target:
        report = TortureRun(
            target, seed, lambda report: report.faults.total() >= 5, faults_per_round=1, check_restores=True
        ).run()
    assert any(
        "writes acknowledged before the recovery target are missing" in each for each in report.violations
    ), report.format_summary(seed)
