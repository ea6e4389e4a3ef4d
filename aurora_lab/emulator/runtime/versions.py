"""The versions of PostgreSQL that a region offers: the one that it comes with, and others on request.

Clusters of several versions run side by side, and an upgrade needs the programs of two. Each version is only
fetched when the first cluster asks for it.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import cache, partial

from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import Binaries, find_binaries, installed, packaged, usable
from aurora_lab.emulator.runtime.building import SOURCES, built

OFFERED = tuple(SOURCES)
"""The versions that clusters may have, besides the lab's own."""


def offered(own: str) -> list[str]:
    """The available versions, the oldest first; `own` is the one that the region comes with."""
    return sorted({own, *OFFERED}, key=number)


def number(version: str) -> tuple[int, ...]:
    """A version in a comparable form: 17.10 is later than 17.9."""
    return tuple(int("".join(filter(str.isdigit, part)) or 0) for part in version.split("."))


def binaries_of(version: str) -> Binaries:
    """The programs of a version, or of a later minor version, which reads the same files.

    They are fetched now if needed. Raises RuntimeUnavailableError.
    """
    wanted = number(version)
    here = sorted(
        (each for each in _here() if _does(each.version, wanted)), key=lambda each: number(each.version)
    )
    if here and number(here[0].version) == wanted:
        return here[0]
    later = [each for each in offered(version)[::-1] if each in OFFERED and _does(each, wanted)]
    reasons = [f"PostgreSQL {version} is not on this machine, and aurora-lab does not know where to get it."]
    for each in [*([version] if version in later else []), *([] if here else later)]:
        try:
            return packaged(each)
        except RuntimeUnavailableError as error:
            reasons.append(str(error))
    if here:
        return here[-1]
    raise RuntimeUnavailableError(reasons[:2][-1])


def main() -> int:
    """Fetch all offered versions now: for an image, or a place without a network."""
    missing = 0
    for version in OFFERED:
        try:
            sys.stdout.write(f"PostgreSQL {binaries_of(version).version} is here\n")
        except RuntimeUnavailableError as error:
            sys.stdout.write(f"{error}\n")
            missing = 1
    return missing


def _does(version: str, wanted: tuple[int, ...]) -> bool:
    return number(version)[0] == wanted[0] and number(version) >= wanted


def _here() -> list[Binaries]:
    """The fetched versions, and others that are installed, such as Homebrew's or Debian's."""
    fetched = [partial(packaged, version) for version in OFFERED if built(version)]
    return [*_usable([find_binaries, *fetched]), *_of_the_system()]


@cache
def _of_the_system() -> list[Binaries]:
    return _usable([partial(usable, candidate) for candidate in installed()])


def _usable(attempts: Iterable[Callable[[], Binaries]]) -> list[Binaries]:
    found = []
    for attempt in attempts:
        with suppress(RuntimeUnavailableError):
            found.append(attempt())
    return found


if __name__ == "__main__":
    sys.exit(main())
