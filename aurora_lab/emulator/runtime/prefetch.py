"""Downloads everything that a region would fetch on first use: for an image, or a room without a network.

    python -m aurora_lab.emulator.runtime.prefetch

What root has fetched is used by every user of the machine.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial

from aurora_lab.emulator.runtime import postgis, versions
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.mysql import binaries as mysql
from aurora_lab.emulator.runtime.mysql.versions import SERVERS


def downloads() -> dict[str, Callable[[], object]]:
    """By name, a function that fetches it if it isn't here yet."""
    return {
        **{f"PostgreSQL {version}": partial(versions.binaries_of, version) for version in versions.OFFERED},
        **{f"MySQL {server}": partial(mysql.binaries_of, version) for version, server in SERVERS.items()},
        **{f"PostGIS for PostgreSQL {major}": partial(postgis.provide, major) for major in postgis.VERSIONS},
    }


def main() -> int:
    """Returns 1 if anything is missing; the rest is still fetched."""
    status = 0
    for name, fetch in downloads().items():
        try:
            fetch()
        except RuntimeUnavailableError as error:
            detail = f" ({error.detail})" if isinstance(error, postgis.NotFetchedError) else ""
            sys.stderr.write(f"{name} is missing: {error}{detail}\n")
            status = 1
        else:
            sys.stdout.write(f"{name} is here\n")
            sys.stdout.flush()
    return status


if __name__ == "__main__":
    sys.exit(main())
