"""Opens and closes the AWS Regions of a lab. A lab starts with one, and creates others on first use.

All Regions run in one process. Each has its own home and state file inside the lab's home, and is reopened at every
start. The services that they share are in `state/frontend.py`.
"""

import logging
import threading
from abc import abstractmethod
from functools import cache

from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane.api.models import load_partitions
from aurora_lab.emulator.controlplane.state.region_state import RegionDirectory, RegionState

log = logging.getLogger(__name__)


class ManagedRegion(RegionState):
    """A Region with the lifecycle methods that `RegionManager` needs."""

    @abstractmethod
    def create_sibling(self, name: str, home: Home) -> ManagedRegion:
        """Return a new, unopened Region of the same lab."""

    @abstractmethod
    def open(self) -> None:
        """Resume the clusters and other resources of the state file."""

    @abstractmethod
    def stop_reconciling(self) -> None:
        """Stop all controllers from starting new steps, and wait for the running steps."""

    @abstractmethod
    def close(self, stop_servers: bool = True) -> None:
        """Release everything. With `stop_servers`, also stop every server."""


class RegionManager(RegionDirectory):
    """Owns the Regions of the lab that starts with `first`. Thread-safe."""

    def __init__(self, first: ManagedRegion) -> None:
        self.first: ManagedRegion = first
        self._others: dict[str, ManagedRegion] = {}
        self._lock = threading.Lock()
        self._closed = False

    def all(self) -> list[ManagedRegion]:
        """Return the open Regions, starting with `first`."""
        return [self.first, *self._others.values()]

    def get(self, name: str) -> ManagedRegion | None:
        return self.first if name == self.first.name else self._others.get(name)

    def open_existing(self) -> None:
        """Open the additional Regions that have a state file."""
        for folder in sorted(self.first.home.regions_folder.glob("*")):
            if (folder / "region.sqlite3").exists():
                self.open(folder.name)

    def open(self, name: str) -> ManagedRegion | None:
        """Return the Region, creating it if necessary. Return None if AWS has no such Region or the lab is closing."""
        region = self.get(name)
        if region is not None:
            return region
        with self._lock:
            if self._closed:
                return None
            if name not in self._others:
                if name not in rds_region_names():
                    return None
                self._others[name] = self._create_and_open(name)
            return self._others[name]

    def close(self) -> None:
        """Close all Regions except the first, and stop their servers.

        All controllers are stopped first, because those of a global database access each other's Regions.
        """
        with self._lock:
            self._closed = True
            others = list(self._others.values())
        for region in (self.first, *others):
            region.stop_reconciling()
        for region in others:
            region.close()

    def _create_and_open(self, name: str) -> ManagedRegion:
        first = self.first
        home = first.home.region_home(name)
        home.folder.mkdir(parents=True, exist_ok=True)
        first.runtime.make_folder(home.data)
        log.info("opening the Region %s", name)
        region = first.create_sibling(name, home)
        region.open()
        return region


@cache
def rds_region_names() -> frozenset[str]:
    """Return the Regions in which AWS offers RDS, according to botocore."""
    return frozenset(
        name
        for partition in load_partitions()
        if partition["partition"] == "aws"
        for name in partition["services"].get("rds", {}).get("endpoints", {})
        if name in partition["regions"]
    )
