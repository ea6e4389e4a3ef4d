"""The volume under seeded faults: nothing that was acknowledged is lost. And the referee itself can say no."""

from __future__ import annotations

import os
import random
from collections.abc import Iterator

import pytest
from click.testing import CliRunner

from aurora_lab.cli.torture import command as torture
from aurora_lab.cli.torture import upgrades
from aurora_lab.cli.torture.clients import Workload
from aurora_lab.cli.torture.command import TortureReport, TortureRun, read_final_rows
from aurora_lab.cli.torture.target import TortureTarget, running_target
from support.scripts.mutants import MUTANTS, mutant_arena_factory

FAULTS = int(os.environ.get("AURORA_LAB_FAULTS", "8"))
"""Faults in a usual run; by hand AURORA_LAB_FAULTS=1000, with AURORA_LAB_SEED to play one again. Or the command:
`aurora-lab torture`."""
ROUNDS = int(os.environ.get("AURORA_LAB_ROUNDS", "2"))
"""How often everything is killed at once; by hand AURORA_LAB_ROUNDS=10."""
CAUGHT_WITHIN = 100
"""Faults within which a mutant has to be caught."""

SEEDS = {"quorum-of-one": 3, "no-hand-over": 18}
"""With these a mutant is caught early; with any other it takes a little longer."""


@pytest.fixture(scope="module")
def there() -> Iterator[TortureTarget]:
    """One region for the tests that find nothing wrong with it."""
    with running_target() as made:
        yield made


@pytest.mark.ci("servers and regions killed at random moments")
@pytest.mark.timeout(300 + 15 * FAULTS)
def test_no_acknowledged_write_is_lost_whatever_fails(there: TortureTarget) -> None:
    seed = int(os.environ.get("AURORA_LAB_SEED", random.randrange(1 << 30)))
    verdict = TortureRun(
        there, seed, lambda verdict: verdict.faults.total() >= FAULTS, faults_per_round=4, check_restores=True
    ).run()
    print(verdict.format_summary(seed))
    assert not verdict.violations, verdict.format_summary(seed)
    assert verdict.restores[1:2] == ["from a snapshot"]


def test_what_is_broken_already_is_no_fault(there: TortureTarget) -> None:
    for kind, name in ("storage-node", "a1"), ("instance", there.writer_and_readers()[0]):
        assert there.apply_fault(kind, name, "kill")
        assert not there.apply_fault(kind, name, "kill")
    there.inject_fault("storage-node", "a1", "undo")
    there.wait_until_healthy()


@pytest.mark.ci("servers and regions killed at random moments")
@pytest.mark.timeout(600)
@pytest.mark.parametrize(("kind", "share"), [("failed upgrade", 1.0), ("upgrade", 0.0)])
def test_upgrades_beside_faults_lose_nothing(
    monkeypatch: pytest.MonkeyPatch, kind: str, share: float
) -> None:
    monkeypatch.setattr(upgrades, "UPGRADE_PROBABILITY", 1.0)
    monkeypatch.setattr(upgrades, "FAILURE_PROBABILITY", share)
    seed = int(os.environ.get("AURORA_LAB_SEED", random.randrange(1 << 30)))
    with running_target() as there:
        beside = upgrades.UpgradeInjector(there, seed)
        # A fault may keep an upgrade from taking place. Then there is another one in the next round.
        verdict = TortureRun(
            there, seed, lambda verdict: bool(verdict.faults[kind]), faults_per_round=5, upgrades=beside
        ).run()
    assert not verdict.violations, verdict.format_summary(seed)
    assert verdict.faults[kind], verdict.format_summary(seed)


@pytest.mark.ci("servers and regions killed at random moments")
@pytest.mark.timeout(300 + 60 * ROUNDS)
def test_everything_killed_at_once_under_load(there: TortureTarget) -> None:
    for number in range(ROUNDS):
        endpoint = there.status()["endpoint"]
        there.create_table(f"everything_{number}")
        clients = Workload(there, f"everything_{number}")
        there.wait_for(lambda clients=clients: len(clients.history.acknowledged) > 100, "there is load")
        killed = there.kill_all_processes()
        assert killed > 30, "the region, three servers with their processes, six storage nodes, pumps"
        before = len(clients.history.acknowledged)
        there.start_region()
        there.wait_for(
            lambda clients=clients, before=before: len(clients.history.acknowledged) > before + 20,
            "clients are served again",
        )
        there.wait_until_healthy()
        history = clients.stop()
        rows = read_final_rows(there, endpoint, f"everything_{number}")
        print(f"round {number + 1}: {killed} processes killed, {len(history.acknowledged)} acknowledged")
        assert rows is not None
        assert not history.find_violations(rows)


@pytest.mark.ci("servers and regions killed at random moments")
@pytest.mark.timeout(600)
@pytest.mark.parametrize("mutant", MUTANTS)
def test_a_mutant_is_caught(mutant: str) -> None:
    seed = int(os.environ.get("AURORA_LAB_SEED", SEEDS[mutant]))
    with running_target(mutant_arena_factory(mutant)) as there:
        verdict = TortureRun(
            there, seed, lambda verdict: verdict.faults.total() >= CAUGHT_WITHIN, faults_per_round=2
        ).run()
    print(verdict.format_summary(seed))
    assert any("acknowledged writes are missing" in each for each in verdict.violations), (
        verdict.format_summary(seed)
    )


@pytest.mark.parametrize(("violations", "code"), [([], 0), (["1 acknowledged writes are missing"], 1)])
def test_the_command_says_what_came_of_it(
    there: TortureTarget, monkeypatch: pytest.MonkeyPatch, violations: list[str], code: int
) -> None:
    def lent(kind: type[TortureTarget], *, memory: bool) -> _Lent:
        assert (kind, memory) == (TortureTarget, False)
        return _Lent(there)

    class Played:
        def __init__(self, _arena: TortureTarget, seed: int, *_rest: object, **_more: object) -> None:
            assert seed == 7

        def run(self) -> TortureReport:
            verdict = TortureReport(
                writer_kills=2, sent=30, acknowledged=20, timelines=3, violations=violations
            )
            verdict.faults.update(["writer", "writer", "az"])
            verdict.reads.update({"two": 5, "one": 4})
            verdict.restores.append("to 12:30:01.250")
            return verdict

    monkeypatch.setattr(torture, "running_target", lent)
    monkeypatch.setattr(torture, "TortureRun", Played)
    result = CliRunner().invoke(torture.torture_command, ["--seed", "7", "--minutes", "1", "--disk"])
    assert result.exit_code == code
    assert "seed 7: 3 faults, 2 of them took the writer (2 writer, 1 az)" in result.output
    assert "20 of 30 writes were acknowledged, on 3 timelines" in result.output
    assert "read: one 4 times, two 5 times\nrestored: to 12:30:01.250\n" in result.output
    assert ("VIOLATION: 1 acknowledged writes are missing" if code else "no violation") in result.output


class _Lent:
    """A region that is not ended by its borrower."""

    def __init__(self, there: TortureTarget) -> None:
        self._there = there

    def __enter__(self) -> TortureTarget:
        return self._there

    def __exit__(self, *_: object) -> None:
        return None
