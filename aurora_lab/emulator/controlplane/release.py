"""Identifies this release of aurora-lab by a digest of its source, and records which releases used a home folder.

No version number has to be bumped by hand. A checkout, an installed wheel and a plain copy of one commit have the
same digest. `aurora-lab-region` has fewer files, so it shares only the digest of the region's code.
"""

import hashlib
import os
from contextlib import suppress
from functools import cache
from pathlib import Path
lazy from importlib import metadata

from aurora_lab.emulator.controlplane.schema.documents import REGION
from aurora_lab.emulator.controlplane.store import Store

DISTRIBUTIONS = ("aurora-lab", "aurora-lab-region")
"""The distributions that contain this package: the whole lab, and the region alone (`docker/region`)."""
PACKAGE_DIR = Path(__file__).resolve().parents[2]
REGION_PACKAGES = ("common", "models", "emulator")
"""The packages that a region's process runs. Changes elsewhere don't require a restart."""
EXCLUDED_FOLDERS = frozenset({"__pycache__", "_course"})
"""Folders without source: Python's compiled files, and the lessons, which only an installed package has."""
CLONE_ONLY_PATHS = frozenset(
    {
        "manual",
        "emulator/runtime/rdsutils/build.py",
        "emulator/runtime/rebuild.py",
    }
)
"""The code that builds the site, the reference and the libraries. No wheel has it, so no digest covers it."""
MAX_RECORDED_RELEASES = 500


@cache
def release_version() -> str:
    """Return the distribution's version and a digest of the package's source, such as `0.2.0+5f3c9a2b81`."""
    return f"{_distribution_version()}+{_source_digest('')}"


def _distribution_version() -> str:
    for name in DISTRIBUTIONS:
        with suppress(metadata.PackageNotFoundError):
            return metadata.version(name)
    return "0"


def region_code_digest() -> str:
    """Return the digest of the code that a region's process runs."""
    return _source_digest(*REGION_PACKAGES)


@cache
def _source_digest(*folders: str) -> str:
    digest = hashlib.sha256()
    for folder in folders:
        for parent, subfolders, files in os.walk(PACKAGE_DIR / folder):
            subfolders[:] = sorted(set(subfolders) - EXCLUDED_FOLDERS)
            relative = os.path.relpath(parent, PACKAGE_DIR)
            if relative in CLONE_ONLY_PATHS:
                subfolders.clear()
                continue
            for name in sorted(files):
                # Names that start with a dot are editors' temporary files.
                if not name.startswith(".") and f"{relative}/{name}" not in CLONE_ONLY_PATHS:
                    # Avoid pathlib, which would add 5% to a region's startup time.
                    with suppress(FileNotFoundError), open(f"{parent}/{name}", "rb", 0) as file:  # noqa: PTH123
                        digest.update(f"{relative}/{name}\0".encode() + file.read() + b"\0")
    return digest.hexdigest()[:10]


def record_release(store: Store) -> None:
    """Record in `store` that this release has used it."""
    earlier = [digest for digest in recorded_releases(store) if digest != region_code_digest()]
    store.put(REGION, "releases", {"ran": [*earlier, region_code_digest()][-MAX_RECORDED_RELEASES:]})


def recorded_releases(store: Store) -> list[str]:
    """Return the digests of the releases that have used this store, the most recent last."""
    return list((store.get_uncached(REGION, "releases") or {}).get("ran", []))
