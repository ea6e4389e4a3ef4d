"""Which release of aurora-lab this is, determined by its own source, and which ones have run on a home.

Nobody has to raise a number, and a checkout, an installed wheel and a plain copy of one commit have the same.
"""

from __future__ import annotations

import hashlib
import os
from contextlib import suppress
from functools import cache
from pathlib import Path

from aurora_lab.emulator.controlplane.resources.documents import REGION
from aurora_lab.emulator.controlplane.store import Store

DISTRIBUTIONS = ("aurora-lab", "aurora-lab-region")
"""The whole lab, and the region alone (`docker/region`): both have the package."""
PACKAGE = Path(__file__).resolve().parents[2]
BEHIND = ("models", "emulator")
"""The packages that a region's process runs; other changes don't call for a new process."""
APART = frozenset({"__pycache__", "_course"})
"""Folders without source: Python's compiled files, and the lessons, which only an installed package has."""
KEPT = 500
"""Releases that a home remembers."""


@cache
def version() -> str:
    """As `0.1.0+5f3c9a2b81`: the distribution's version, and the digest of all of the package's source."""
    return f"{_number()}+{_digest('')}"


def _number() -> str:
    from importlib import metadata  # noqa: PLC0415 - a region is ready without it

    for name in DISTRIBUTIONS:
        with suppress(metadata.PackageNotFoundError):
            return metadata.version(name)
    return "0"


def code() -> str:
    """The digest of the code that a region's process runs."""
    return _digest(*BEHIND)


@cache
def _digest(*folders: str) -> str:
    digest = hashlib.sha256()
    for folder in folders:
        for parent, below, files in os.walk(PACKAGE / folder):
            below[:] = sorted(set(below) - APART)
            inside = os.path.relpath(parent, PACKAGE)
            for name in sorted(files):
                if not name.startswith("."):  # an editor's
                    # Without pathlib, which would take a twentieth of a region's start.
                    with suppress(FileNotFoundError), open(f"{parent}/{name}", "rb", 0) as file:  # noqa: PTH123
                        digest.update(f"{inside}/{name}\0".encode() + file.read() + b"\0")
    return digest.hexdigest()[:10]


def remember(store: Store) -> None:
    """Record that this release's region runs on the home of `store`."""
    ran = [each for each in releases(store) if each != code()]
    store.put(REGION, "releases", {"ran": [*ran, code()][-KEPT:]})


def releases(store: Store) -> list[str]:
    """The releases that have run on this home, the last one to start at the end."""
    return list((store.stored(REGION, "releases") or {}).get("ran", []))
