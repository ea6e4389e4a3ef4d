"""Tests that `lab.ensure_mysql()` waits for a download, but not for a region that hangs."""

import pytest

from aurora_lab.course.scenarios import mysql_helpers
from aurora_lab.emulator.client import client
from support.fakes.script import in_turn


@pytest.mark.parametrize(
    ("heartbeat", "output"), [(1.0, "MySQL 8.4.2 is ready."), (0.0, "is not responding")]
)
def test_request_that_times_out_is_repeated_only_during_a_download(fakes, heartbeat, output) -> None:
    timeout = client.RegionUnresponsiveError(1, connection_refused=False)
    timeout.__cause__ = TimeoutError()
    fakes.lab.answers["mysql"] = in_turn(timeout, timeout, {"version": "8.4.2"})
    fakes.patch_imports(mysql_helpers, download_heartbeat=lambda: heartbeat)
    fakes.patch_imports(mysql_helpers, write_mysql_launchers=lambda *_: None)
    lab = mysql_helpers.MySqlHelpers()
    lab._home = fakes.home
    assert lab.ensure_mysql() is bool(heartbeat)
    assert output in "".join(fakes.printed())
