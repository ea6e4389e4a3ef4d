"""The nemesis of `aurora-lab torture`: its seed decides what happens, and only what happened counts."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain, cycle
from pathlib import Path

import psutil

from aurora_lab.cli.torture.nemesis import Nemesis
from aurora_lab.cli.torture.target import TortureTarget


class PaperArena(TortureTarget):
    """Three instances that exist on paper. `hits` says which faults find something to break."""

    recovery_factor = 0.0
    fault_kinds = ("writer", "frozen writer", "reader")

    def __init__(self, hits: Iterable[bool]) -> None:
        super().__init__(Path("nowhere"))
        self._hits: Iterator[bool] = iter(hits)
        self.struck: list[tuple[str, str]] = []

    def start_region(self) -> None:
        """It needs no region."""

    def writer_and_readers(self) -> tuple[str, list[str]]:
        return "one", ["three", "two"]

    def server_processes(self, *names: str) -> list[psutil.Process]:  # noqa: ARG002
        return []

    def apply_fault(self, kind: str, name: str, action: str) -> bool:
        assert kind == "instance"
        if hit := next(self._hits):
            self.struck.append((name, action))
        return hit


def test_only_faults_that_happened_count() -> None:
    hits = iter([True, False, False, True])
    arena = PaperArena(hits)
    nemesis = Nemesis(arena, 1)
    kinds = [nemesis.inject_random_fault(), nemesis.inject_random_fault()]
    assert list(hits) == []
    assert sorted(nemesis.fault_counts.elements()) == sorted(kinds)
    assert len(arena.struck) == len(kinds)


def test_a_seed_replays_whatever_the_first_try_finds() -> None:
    def played(seed: int, hits: Iterable[bool]) -> list[tuple[str, str]]:
        arena = PaperArena(hits)
        nemesis = Nemesis(arena, seed)
        for _ in range(12):
            nemesis.inject_random_fault()
        return arena.struck

    once = played(3, cycle([True]))
    assert once == played(3, chain([False, True, False, False], cycle([True])))
    assert once != played(4, cycle([True]))
    assert {name for name, _ in once} == {"one", "two", "three"}
