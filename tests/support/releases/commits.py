"""The released commits. The newest one's public surface must still be offered, and all homes must open without loss.

To add a release, list its commit below, and replace the file in `releases/surfaces/` with its surface.
"""

import re
import shutil
import socket
import tarfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

import pytest

from aurora_lab.emulator.client import client
from support.live.region import LocalRegion, make_short_temp_folder
from support.releases.release_homes import ensure_home_archive
from support.releases.version_1 import kill_migration_at_each_step

RELEASES = {
    "0f9fba8": (),
    "e6aeac2": ("services",),
    "361d4cf6": ("services", "mysql", "progress"),
    "0f7fcccb": ("services", "mysql", "progress"),
    "115121be": ("services", "mysql", "progress", "migration"),
    "ca812e08": ("services", "mysql", "progress", "migration", "monitoring"),
    "06f3f631": ("services", "mysql", "progress", "migration", "monitoring"),
    "7dd55e15": ("services", "mysql", "progress", "migration", "monitoring"),
    "143e4f8a": ("services", "mysql", "progress", "migration", "monitoring"),
    "5f119cef": ("services", "mysql", "progress", "migration", "monitoring"),
    "beaa3c71": ("services", "mysql", "progress", "migration", "monitoring"),
    "cd228cc9": ("services", "mysql", "progress", "migration", "monitoring", "history"),
}
"""The released commits, each with the arguments of `releases/fill_home.py` for its home."""
OLDEST_RELEASE, *_, NEWEST_RELEASE = RELEASES
RELEASES_WITH_EDITIONS = list(RELEASES)[list(RELEASES).index("5f119cef") :]
"""Those since 0.2.0, whose notebooks run as they are. Those of the others are migrated."""
RELEASE_BY_STATE_VERSION = {1: "0f9fba8"}
"""For each released version of the region's state, the first release that wrote it."""
OPENED_IN_CI = {OLDEST_RELEASE, NEWEST_RELEASE, *RELEASE_BY_STATE_VERSION.values()}
"""Building and opening a home takes minutes, so CI's cost must not grow with each release."""


def releases_with(*features: str) -> list[object]:
    """Return as parameters the oldest release that has each feature, and those of CI's that have the first.

    Those that CI doesn't open are slow.
    """
    oldest = {next(name for name, stored in RELEASES.items() if feature in stored) for feature in features}
    return [
        pytest.param(release, marks=() if release in OPENED_IN_CI else pytest.mark.slow)
        for release, stored in RELEASES.items()
        if release in oldest | OPENED_IN_CI and set(features[:1]) <= set(stored)
    ]


@contextmanager
def open_release_home(release: str) -> Iterator[LocalRegion]:
    """Start the current region on the home that `release` has left, after its migration was killed at each step."""
    archive_path = ensure_home_archive(release, RELEASES[release])
    folder = make_short_temp_folder()
    region = LocalRegion(folder / "home")
    try:
        with tarfile.open(archive_path) as archive:
            # The default filter changes owners.
            archive.extractall(folder, numeric_owner=True, filter="fully_trusted")
        # Make the home's template look outdated, as it is after most updates.
        for template in list((region.home.data / "template").glob("*-*")):
            outdated_name = re.sub(r"\.\d+-[0-9a-f]{12}", ".0-0123456789ab", template.name)
            template.rename(template.with_name(outdated_name))
        with ExitStack() as listeners:
            # Take the stored server ports, or the workers that open copies of this home would race for them.
            for port in set(re.findall(rb'"port": ([23]\d{4})', region.home.state.read_bytes())):
                with suppress(OSError):
                    listeners.enter_context(socket.create_server(("127.0.0.1", int(port)), reuse_port=True))
            kill_migration_at_each_step(region.home.folder)
            region.start()
            yield region
    finally:
        client.stop_region(region.home)
        shutil.rmtree(folder)
