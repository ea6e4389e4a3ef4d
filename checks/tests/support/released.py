"""The released commits. What each offered is still offered, and a home that it left opens whole.

To add a release, list its commit below, and save what `releases/surface.py` prints in `releases/surfaces/`.
"""

from __future__ import annotations

import re
import shutil
import tarfile
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from aurora_lab.emulator.client import client
from support.local_region import LocalRegion, short_folder
from support.release_homes import packed_home

RELEASES = {
    "0f9fba8": (),
    "e6aeac2": ("services",),
    "361d4cf6": ("services", "mysql", "progress"),
    "0f7fcccb": ("services", "mysql", "progress"),
}
"""The released commits, each with the arguments of `releases/fill_home.py` for its home."""
STORED_FORMATS = (
    *(
        "aurora_lab/emulator/controlplane/store.py",
        "aurora_lab/emulator/controlplane/home.py",
        "aurora_lab/emulator/controlplane/resources/documents.py",
    ),
    *("aurora_lab/emulator/dataplane/", "aurora_lab/course/progress.py"),
    *("checks/tests/support/release_homes.py", "checks/tests/releases/fill_home.py"),
)
"""The code that reads and writes what a home stores."""


def releases_with(feature: str) -> list[str]:
    return [release for release, features in RELEASES.items() if feature in features]


def home_marks() -> list[pytest.MarkDecorator]:
    """The marks of tests that open homes. Making one takes minutes, so they are left to CI, which always runs them."""
    return [
        pytest.mark.user,
        pytest.mark.ci("homes of earlier releases", unless=STORED_FORMATS, every=1),
        pytest.mark.timeout(1800),
    ]


@contextmanager
def opened(release: str) -> Iterator[LocalRegion]:
    """Today's region on a home that a release has left."""
    packed = packed_home(release, RELEASES[release])
    folder = short_folder()
    region = LocalRegion(folder / "home")
    try:
        with tarfile.open(packed) as archive:
            # Python 3.11.2, Debian 12's, has no filters yet, and 3.14 one that changes owners.
            trust = {"filter": "fully_trusted"} if hasattr(tarfile, "fully_trusted_filter") else {}
            archive.extractall(folder, numeric_owner=True, **trust)
        # As if today's template were another one, which it is after most updates.
        for template in list((region.home.data / "template").glob("*-*")):
            other = re.sub(r"\.\d+-[0-9a-f]{12}", ".0-0123456789ab", template.name)
            template.rename(template.with_name(other))
        region.start()
        yield region
    finally:
        client.stop_region(region.home)
        shutil.rmtree(folder)
