"""Downloads the servers and extensions that the lessons use, for a container image or for offline use.

    python -m aurora_lab.emulator.runtime.prefetch

Root's downloads are shared with all users of the machine.
"""

import sys
from collections.abc import Callable
from functools import partial

from aurora_lab.emulator.runtime import package_cache, postgis, versions
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import NoBuildError
from aurora_lab.emulator.runtime.mysql import binaries as mysql
from aurora_lab.emulator.runtime.mysql.versions import MYSQL_VERSIONS
from aurora_lab.emulator.runtime.progress_bar import show_progress


def download_tasks() -> dict[str, Callable[[], object]]:
    """Map the name of each download to a function that fetches it if it is missing."""
    return {
        **{
            f"PostgreSQL {version}": partial(versions.ensure_binaries, version)
            for version in versions.OFFERED_VERSIONS
        },
        **{
            f"MySQL {server}": partial(mysql.ensure_mysql_binaries, version)
            for version, server in MYSQL_VERSIONS.items()
        },
        **{
            f"PostGIS for PostgreSQL {major}": partial(postgis.ensure_postgis, major)
            for major in postgis.POSTGIS_VERSIONS
        },
    }


def main() -> int:
    """Try every download, and return 1 if any failed. An optional package that this system lacks is no failure."""
    status = 0
    for name, fetch in download_tasks().items():
        try:
            with show_progress(package_cache.packages_folder(), "", sys.stderr):
                fetch()
        except NoBuildError:
            sys.stdout.write(f"{name} is skipped: conda-forge doesn't have it for this system\n")
        except RuntimeUnavailableError as error:
            detail = f" ({error.detail})" if isinstance(error, postgis.PostgisUnavailableError) else ""
            sys.stderr.write(f"{name} is missing: {error}{detail}\n")
            status = 1
        else:
            sys.stdout.write(f"{name} is here\n")
            sys.stdout.flush()
    return status


if __name__ == "__main__":
    sys.exit(main())
