"""Tests the connections of the torture target for Aurora MySQL."""

import pymysql
import pytest

from aurora_lab.harness.torture.mysql import MySqlTarget
from support.fakes.script import patch_everywhere

pytestmark = pytest.mark.extended


def test_sessions_time_out(scripted, create_target, monkeypatch):
    scripted.lab.answers["names"] = {"doors": {"one.test": ["127.0.0.1", 3307]}}
    patch_everywhere(monkeypatch, pymysql, connect=dict)
    assert {"connect_timeout", "read_timeout", "write_timeout"} < set(
        create_target(MySqlTarget).connect("one.test")
    )
