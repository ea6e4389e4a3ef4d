"""Adds a second fake Region to a lab."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane.rds_api.provider import RdsProvider
from aurora_lab.emulator.controlplane.region import Region
from support.api.operations import ValidatingClient
from support.fakes.region import FakeRegion, start_fake_region

OTHER_REGION = "eu-west-1"


class AdditionalFakeRegion(FakeRegion):
    """Another Region in the same lab as `first`."""

    def __init__(self, name: str, home: Home, first: Region) -> None:
        Region.__init__(self, home, first.runtime, first.clock.scale, name=name, first=first)
        self.planes = {}
        self.rds = ValidatingClient(RdsProvider(self))


def open_other_region(first: FakeRegion) -> FakeRegion:
    """Return the lab's `OTHER_REGION`, and create it if necessary."""
    first.create_sibling = lambda name, home: AdditionalFakeRegion(name, home, first)  # type: ignore[method-assign]
    other = first.regions.open(OTHER_REGION)
    assert isinstance(other, FakeRegion)
    return other


@contextmanager
def start_two_fake_regions(folder: Path) -> Iterator[tuple[FakeRegion, FakeRegion]]:
    with start_fake_region(folder) as first:
        yield first, open_other_region(first)
