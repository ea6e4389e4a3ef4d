"""More Regions of one lab, their servers on paper as those of the first."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.controlplane.rds.provider import RdsProvider
from aurora_lab.emulator.controlplane.region import Region
from support.operations import Operations
from support.paper import PaperRegion, paper_region

AWAY = "eu-west-1"


class FurtherRegion(PaperRegion):
    """One more Region of the lab that began with `first`."""

    def __init__(self, name: str, home: Home, first: Region) -> None:
        Region.__init__(self, home, first.runtime, first.clock.scale, name=name, first=first)
        self.planes = {}
        self.rds = Operations(RdsProvider(self))


def open_away(first: PaperRegion) -> PaperRegion:
    """The lab's Region in Ireland; made where there is none yet."""
    first.create_sibling = lambda name, home: FurtherRegion(name, home, first)  # type: ignore[method-assign]
    away = first.regions.open(AWAY)
    assert isinstance(away, PaperRegion)
    return away


@contextmanager
def paper_lab(folder: Path) -> Iterator[tuple[PaperRegion, PaperRegion]]:
    with paper_region(folder) as first:
        try:
            yield first, open_away(first)
        finally:
            first.regions.close()
