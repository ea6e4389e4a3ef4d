"""`lab.ensure_mysql()`: installs MySQL, so that the region can run Aurora MySQL."""

import sys
from contextlib import suppress

lazy import pymysql

from aurora_lab.common.home import Home
from aurora_lab.course.display.output import print_line
from aurora_lab.course.display.short_errors import shorten_tracebacks
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError, RegionUnhealthyError, RegionUnresponsiveError
from aurora_lab.emulator.client.launchers import write_mysql_launchers
from aurora_lab.emulator.runtime.package_cache import packages_folder
from aurora_lab.emulator.runtime.progress_bar import download_heartbeat, show_progress

REQUEST_TIMEOUT_SECONDS = 600.0
"""A request that times out is sent again if the download is still running."""
MYSQL_REQUIRED_MESSAGE = "Every exercise of this lesson needs MySQL, but no other lesson does."


class MySqlHelpers:
    """A mixin of `lab` that provides `lab.ensure_mysql()`."""

    _home: Home

    def ensure_mysql(self, *, needed: bool = False) -> bool:
        """Download MySQL for the region if necessary, print the result, and return whether MySQL is available.

        With `needed`, a failure also says that the lesson can't be done without it.
        """
        shorten_tracebacks(pymysql.Error)
        info = self._home.info()
        if info is not None and not info.token:
            # A submission is being graded. The grader downloads MySQL only for lessons that need it.
            return needed
        try:
            with show_progress(packages_folder(), "mysql-", sys.stdout):
                version = _request_mysql(self._home)
        except RegionUnhealthyError as error:
            print_line(f"{error} {MYSQL_REQUIRED_MESSAGE}" if needed else str(error))
            return False
        except RegionError as error:
            print_line(str(error))
            return False
        with suppress(PermissionError):  # the home may belong to another user
            self._home.programs_folder.mkdir(exist_ok=True)
            write_mysql_launchers(self._home.programs_folder)
        print_line(f"MySQL {version} is ready.")
        return True


def _request_mysql(home: Home) -> str:
    while True:
        try:
            return str(client.call_lab_api(home, "mysql", {}, seconds=REQUEST_TIMEOUT_SECONDS)["version"])
        except RegionUnresponsiveError as error:
            if not isinstance(error.__cause__, TimeoutError) or not download_heartbeat():
                raise
