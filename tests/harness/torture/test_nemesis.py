"""The fault injector of `aurora-lab torture`: its seed determines the faults, and only applied faults count."""

from collections.abc import Iterable, Iterator
from itertools import chain, cycle
from pathlib import Path

import psutil
import pytest

from aurora_lab.harness.torture.nemesis import Nemesis
from aurora_lab.harness.torture.target import TortureTarget

pytestmark = pytest.mark.extended


class FakeTarget(TortureTarget):
    """Three fake instances. `hits` says for each attempt whether the fault applies."""

    recovery_factor = 0.0
    fault_kinds = ("writer", "frozen writer", "reader")

    def __init__(self, hits: Iterable[bool]) -> None:
        super().__init__(Path("nowhere"))
        self._hits: Iterator[bool] = iter(hits)
        self.applied_faults: list[tuple[str, str]] = []

    def start_region(self) -> None:
        """The fake needs no region."""

    def writer_and_readers(self) -> tuple[str, list[str]]:
        return "one", ["three", "two"]

    def server_processes(self, *names: str) -> list[psutil.Process]:  # noqa: ARG002
        return []

    def apply_fault(self, kind: str, name: str, action: str) -> bool:
        assert kind == "instance"
        if hit := next(self._hits):
            self.applied_faults.append((name, action))
        return hit


def test_only_applied_faults_are_counted() -> None:
    hits = iter([True, False, False, True])
    target = FakeTarget(hits)
    nemesis = Nemesis(target, 1)
    kinds = [nemesis.inject_random_fault(), nemesis.inject_random_fault()]
    assert list(hits) == []
    assert sorted(nemesis.fault_counts.elements()) == sorted(kinds)
    assert len(target.applied_faults) == len(kinds)


def test_same_seed_gives_same_faults_even_when_attempts_miss() -> None:
    def faults_for(seed: int, hits: Iterable[bool]) -> list[tuple[str, str]]:
        target = FakeTarget(hits)
        nemesis = Nemesis(target, seed)
        for _ in range(12):
            nemesis.inject_random_fault()
        return target.applied_faults

    faults = faults_for(3, cycle([True]))
    assert faults == faults_for(3, chain([False, True, False, False], cycle([True])))
    assert faults != faults_for(4, cycle([True]))
    assert {name for name, _ in faults} == {"one", "two", "three"}
