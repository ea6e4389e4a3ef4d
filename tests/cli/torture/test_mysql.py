"""Tests the connections of the torture target for Aurora MySQL."""

import pymysql

from aurora_lab.cli.torture.mysql import MySqlTarget


def test_sessions_time_out_and_name_no_database_unless_the_caller_does(scripted, monkeypatch):
    scripted.answer("names", {"doors": {"one.test": ["127.0.0.1", 3307]}})
    monkeypatch.setattr(pymysql, "connect", dict)
    target = scripted.create_target(MySqlTarget)
    options = target.connect("one.test")
    expected = {"port": 3307, "database": None, "connect_timeout": 3, "read_timeout": 10, "write_timeout": 10}
    assert {name: options[name] for name in expected} == expected
    assert target.connect("one.test", database="torture") == options | {"database": "torture"}
