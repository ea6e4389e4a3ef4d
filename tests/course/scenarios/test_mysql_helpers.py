"""Tests that `lab.ensure_mysql()` waits for a download, but not for a region that hangs."""

from __future__ import annotations

from pathlib import Path
from unittest.mock import Mock

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.scenarios import mysql_helpers
from aurora_lab.emulator.client import client


@pytest.mark.parametrize(
    ("heartbeat", "output"), [(1.0, "MySQL 8.4.2 is ready."), (0.0, "is not responding")]
)
def test_request_that_times_out_is_repeated_only_during_a_download(
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    heartbeat: float,
    output: str,
) -> None:
    timeout = client.RegionUnresponsiveError(1, connection_refused=False)
    timeout.__cause__ = TimeoutError()
    monkeypatch.setattr(client, "call_lab_api", Mock(side_effect=[timeout, timeout, {"version": "8.4.2"}]))
    monkeypatch.setattr(mysql_helpers, "download_heartbeat", lambda: heartbeat)
    monkeypatch.setattr(mysql_helpers, "write_mysql_launchers", Mock())
    lab = mysql_helpers.MySqlHelpers()
    lab._home = Home(tmp_path)
    assert lab.ensure_mysql() is bool(heartbeat)
    assert output in capsys.readouterr().out
