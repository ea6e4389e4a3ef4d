"""The clock and the real region that the benchmarks are tested on."""

from collections.abc import Iterator

import pytest

from aurora_lab.harness.bench import measuring
from aurora_lab.harness.bench.region import BenchRegion
from aurora_lab.testing.temporary_region import temporary_region
from support.fakes.clock import FakeClock


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> FakeClock:
    return FakeClock(monkeypatch, measuring, exact=True)


@pytest.fixture
def live_bench() -> Iterator[BenchRegion]:
    with temporary_region("bench") as home:
        yield BenchRegion(home)
