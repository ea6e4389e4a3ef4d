"""`lab.ensure_mysql()`: installs MySQL, so that the region can run Aurora MySQL."""

from __future__ import annotations

from contextlib import suppress
from threading import Timer

from aurora_lab.common.home import Home
from aurora_lab.course.display.output import print_line
from aurora_lab.course.display.short_errors import shorten_tracebacks
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError, RegionUnhealthyError
from aurora_lab.emulator.client.launchers import write_mysql_launchers

DOWNLOAD_NOTICE_SECONDS = 3.0
"""A request that takes longer than this must be downloading MySQL, so a notice is printed.

The request returns sooner if MySQL is already installed or there is no network.
"""
DOWNLOAD_TIMEOUT_SECONDS = 600.0
DOWNLOADING_MESSAGE = "Downloading MySQL, about 60 MB. This happens only once."
MYSQL_OPTIONAL_MESSAGE = (
    "There's no MySQL server for this, so just read on: the cells with `if mysql:` will do nothing, and no exercise "
    "needs them."
)
"""For lesson 13 of earlier releases, in which MySQL is optional."""
MYSQL_REQUIRED_MESSAGE = "Every exercise of this lesson needs MySQL, but no other lesson does."


class MySqlHelpers:
    """A mixin of `lab` that provides `lab.ensure_mysql()`."""

    _home: Home

    def ensure_mysql(self, *, needed: bool = False) -> bool:
        """Download MySQL for the region if necessary, print the result, and return whether MySQL is available.

        With `needed`, a failure prints its cause.
        """
        import pymysql  # noqa: PLC0415 - slow to import, and only MySQL lessons need it

        shorten_tracebacks(pymysql.Error)
        info = self._home.info()
        if info is not None and not info.token:
            # A submission is being graded. The grader downloads MySQL only for lessons that need it.
            return needed
        notice = Timer(DOWNLOAD_NOTICE_SECONDS, print_line, [DOWNLOADING_MESSAGE])
        notice.start()
        try:
            version = client.call_lab_api(self._home, "mysql", {}, seconds=DOWNLOAD_TIMEOUT_SECONDS)[
                "version"
            ]
        except RegionUnhealthyError as error:
            print_line(f"{error} {MYSQL_REQUIRED_MESSAGE}" if needed else MYSQL_OPTIONAL_MESSAGE)
            return False
        except RegionError as error:
            print_line(str(error))
            return False
        finally:
            notice.cancel()
        with suppress(PermissionError):  # the home may belong to another user
            self._home.programs_folder.mkdir(exist_ok=True)
            write_mysql_launchers(self._home.programs_folder)
        print_line(f"MySQL {version} is ready.")
        return True
