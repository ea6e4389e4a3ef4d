"""The PostgreSQL versions that a region offers, and how their binaries are found.

Clusters of several versions run side by side, and an upgrade needs the binaries of two. A version is downloaded when
the first cluster needs it.
"""

import sys
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import cache, partial

from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import (
    Binaries,
    ensure_downloaded_binaries,
    find_binaries,
    prepare_binaries,
    system_candidates,
)
from aurora_lab.emulator.runtime.downloads import DownloadInterruptedError
from aurora_lab.emulator.runtime.package_cache import POSTGRES_SOURCES, find_cached_postgres

UNLISTED_VERSIONS = ("15.18", "16.14")
"""Versions that only a request by name gets, so that existing configurations apply.

Their servers lack most of `rdsutils`, which needs the setting `event_triggers` of PostgreSQL 17 to be safe.
"""
OFFERED_VERSIONS = tuple(version for version in POSTGRES_SOURCES if version not in UNLISTED_VERSIONS)
"""The versions that the region lists, besides the default version."""


def offered_versions(default_version: str) -> list[str]:
    """Return the available versions, oldest first."""
    return sorted({default_version, *OFFERED_VERSIONS}, key=parse_version)


def parse_version(version: str) -> tuple[int, ...]:
    """Return a comparable tuple, so that 17.10 sorts after 17.9."""
    return tuple(int("".join(filter(str.isdigit, part)) or 0) for part in version.split("."))


def ensure_binaries(version: str) -> Binaries:
    """Return the binaries of `version`, or of a later minor version, which reads the same files.

    Downloads them if needed. The system's PostgreSQL lacks `rdsutils` and the lab's extensions, so it serves only if
    that fails. Raises RuntimeUnavailableError.
    """
    requested = parse_version(version)
    local = _select_satisfying(_local_binaries(), requested)
    if local and parse_version(local[0].version) == requested:
        return local[0]
    downloadable = [
        candidate for candidate in reversed(tuple(POSTGRES_SOURCES)) if _satisfies(candidate, requested)
    ]
    failures = []
    for candidate in [*([version] if version in downloadable else []), *([] if local else downloadable)]:
        try:
            return ensure_downloaded_binaries(candidate)
        except RuntimeUnavailableError as error:
            failures.append(str(error))
            if isinstance(error, DownloadInterruptedError):
                break
    if fallbacks := local or find_system_binaries(version):
        return fallbacks[-1]
    no_source = f"PostgreSQL {version} is not on this machine, and aurora-lab has no download source for it."
    raise RuntimeUnavailableError(failures[0] if failures else no_source)


def find_system_binaries(version: str) -> list[Binaries]:
    """Return the system's binaries that can run the files of `version`, oldest first."""
    return _select_satisfying(_system_binaries(), parse_version(version))


def main() -> int:
    """Download all offered versions ahead of time, for a container image or for offline use."""
    status = 0
    for version in OFFERED_VERSIONS:
        try:
            sys.stdout.write(f"PostgreSQL {ensure_binaries(version).version} is here\n")
        except RuntimeUnavailableError as error:
            sys.stdout.write(f"{error}\n")
            status = 1
    return status


def _satisfies(version: str, requested: tuple[int, ...]) -> bool:
    return parse_version(version)[0] == requested[0] and parse_version(version) >= requested


def _select_satisfying(binaries: Iterable[Binaries], requested: tuple[int, ...]) -> list[Binaries]:
    """Return those that can run the requested version's files, oldest first."""
    satisfying = (candidate for candidate in binaries if _satisfies(candidate.version, requested))
    return sorted(satisfying, key=lambda candidate: parse_version(candidate.version))


def _local_binaries() -> list[Binaries]:
    """Return the default version and the downloaded ones."""
    downloaded = [
        partial(ensure_downloaded_binaries, version)
        for version in POSTGRES_SOURCES
        if find_cached_postgres(version)
    ]
    return _collect_usable([find_binaries, *downloaded])


@cache
def _system_binaries() -> list[Binaries]:
    """Return the installed versions, such as Homebrew's or Debian's."""
    return _collect_usable([partial(prepare_binaries, candidate) for candidate in system_candidates()])


def _collect_usable(loaders: Iterable[Callable[[], Binaries]]) -> list[Binaries]:
    binaries = []
    for load in loaders:
        with suppress(RuntimeUnavailableError):
            binaries.append(load())
    return binaries


if __name__ == "__main__":
    sys.exit(main())
