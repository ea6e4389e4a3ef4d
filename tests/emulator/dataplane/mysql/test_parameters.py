"""Applying changed parameters to a running MySQL server."""

from dataclasses import replace
from pathlib import Path

import pymysql
import pytest

from aurora_lab.emulator.dataplane.layout import InstanceRecord
from aurora_lab.emulator.dataplane.mysql.parameters import apply_parameters
from aurora_lab.emulator.dataplane.types import InstanceSpec, ParameterError
from support.fakes.dataplane import fake_mysql_servers

SPEC = InstanceSpec("one", "db-ONE", 6001)


@pytest.mark.parametrize(
    ("before", "after", "assignments"),
    [
        (
            {},
            {"wait_timeout": "60", "long_query_time": "0.5"},
            [("long_query_time = %s", 0.5), ("wait_timeout = %s", 60)],
        ),
        ({}, {"default_time_zone": "-05:00"}, [("time_zone = %s", "-05:00")]),
        ({}, {"server_audit_incl_users": "007"}, [("server_audit_incl_users = %s", "007")]),
        ({}, {"server_audit_excl_users": "007"}, [("server_audit_excl_users = %s", "007")]),
        ({"wait_timeout": "60"}, {}, [("wait_timeout = DEFAULT",)]),
        ({"max_connections": "5"}, {}, [("max_connections = %s", 1000)]),
        (
            {"autocommit": "0"},
            {"autocommit": "0", "max_connections": "1000", "sync": "-1"},
            [("sync = %s", -1)],
        ),
        ({}, {"lower_case_table_names": "0"}, []),
    ],
)
def test_only_changed_variables_are_set_and_numbers_are_sent_as_numbers(
    tmp_path: Path, before: dict[str, str], after: dict[str, str], assignments: list[tuple[object, ...]]
) -> None:
    servers = fake_mysql_servers(tmp_path)
    servers.sessions.expect("SET GLOBAL")
    servers.layout.set_instance_record(InstanceRecord(replace(SPEC, parameters=before), {}, before))
    assert apply_parameters(servers, replace(SPEC, parameters=after)) == frozenset()
    expected = [("db-one", f"SET GLOBAL {text}", *values) for text, *values in assignments]
    assert (sent := servers.sessions.statements) == expected
    assert repr([item[2:] for item in sent]) == repr([item[2:] for item in expected]), (
        "60.0 equals 60, but MySQL refuses it"
    )
    assert servers.layout.instance_record("db-one") == InstanceRecord(
        replace(SPEC, parameters=after), {}, before
    )


def test_read_only_variable_is_pending_until_it_has_its_startup_value_again(tmp_path: Path) -> None:
    servers = fake_mysql_servers(tmp_path)
    servers.sessions.answers["SET GLOBAL"] = pymysql.OperationalError(1238, "is a read only variable")
    changed = replace(SPEC, parameters={"performance_schema": "ON"})
    assert [apply_parameters(servers, spec) for spec in (changed, changed, SPEC)] == [
        {"performance_schema"}
    ] * 2 + [set()]


def test_refused_value_is_reported_and_not_recorded(tmp_path: Path) -> None:
    servers = fake_mysql_servers(tmp_path)
    servers.sessions.answers["SET GLOBAL"] = pymysql.OperationalError(1231, "can't be set to 'x'\nmore")
    with pytest.raises(ParameterError, match=r"^can't be set to 'x'$"):
        apply_parameters(servers, replace(SPEC, parameters={"sql_mode": "x"}))
    assert servers.layout.instance_record("db-one") is None
    with pytest.raises(ParameterError, match="only a new, empty cluster"):
        apply_parameters(servers, replace(SPEC, parameters={"lower_case_table_names": "1"}))
