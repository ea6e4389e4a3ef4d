"""Applying parameters to PostgreSQL instances. No parameter may prevent an instance from starting."""

from dataclasses import replace
from functools import partial
from types import SimpleNamespace
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane.parameters import effective_limits, filter_parameters
from aurora_lab.emulator.dataplane.types import InstanceSpec, ParameterError
from aurora_lab.emulator.runtime import rdsutils
from support.fakes.region import PG_SETTINGS
from support.live.cluster import DataPlaneCluster, on_each_runtime, wait_until

pytestmark = pytest.mark.extended

METADATA: Any = SimpleNamespace(settings=PG_SETTINGS, preload=rdsutils.NAME, libraries={"auto_explain"})


def show(cluster: DataPlaneCluster, instance: InstanceSpec, name: str) -> str:
    return str(cluster.query_value(instance, f"SELECT current_setting('{name}')"))


@pytest.mark.parametrize(
    ("name", "valid", "invalid"),
    [
        ("log_min_duration_statement", "-1", "-2"),
        ("log_min_duration_statement", "2147483647", "2147483648"),
        ("cursor_tuple_fraction", "0", "-0.1"),
        ("cursor_tuple_fraction", "1e0", "1.1"),
        ("work_mem", "1 MB", "1"),
        ("WORK_MEM", "0x100", "0x"),
        ("jit", " ON ", "2"),
        ("IntervalStyle", "ISO_8601", "iso"),
        ("huge_pages", "yes", "maybe"),
        ("application_name", "a b", "a\nb"),
        ("extension.setting", "a b", "a\nb"),
    ],
)
def test_values_are_valid_up_to_their_limits(name: str, valid: str, invalid: str) -> None:
    assert filter_parameters(METADATA, {name: valid}) == ({name: valid}, {})
    accepted, errors = filter_parameters(METADATA, {name: invalid})
    assert (accepted, list(errors)) == ({}, [name])


@pytest.mark.parametrize(
    "name", ["unknown", "a.b.c", "block_size", "hba_file", "archive_command", "recovery_target_name"]
)
def test_unknown_and_reserved_names_are_dropped_without_error(name: str) -> None:
    assert filter_parameters(METADATA, {name: "1"}) == ({}, {})


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("shared_preload_libraries", f"{rdsutils.NAME},auto_explain"),
        ("session_preload_libraries", "auto_explain"),
    ],
)
def test_library_list_keeps_installed_libraries_and_reports_missing_ones(name: str, expected: str) -> None:
    accepted, errors = filter_parameters(METADATA, {name: f'missing, "auto_explain",,{rdsutils.NAME}'})
    assert accepted == {name: expected}
    assert errors[name].endswith("does not have missing.")


def test_limits_follow_numeric_parameters_except_max_wal_senders() -> None:
    parameters = {"max_connections": " 7 ", "max_worker_processes": "many", "max_wal_senders": "1"}
    assert effective_limits(parameters) == effective_limits({}) | {"max_connections": 7}


def test_dynamic_parameter_applies_without_restart(shared_cluster: DataPlaneCluster) -> None:
    for instance in (shared_cluster.one, shared_cluster.two):
        pending = shared_cluster.plane.apply_parameters(
            shared_cluster.with_parameters(instance, {"work_mem": "8192"})
        )
        assert pending == frozenset()
        assert show(shared_cluster, instance, "work_mem") == "8MB"
        assert shared_cluster.plane.apply_parameters(instance) == frozenset()
        assert show(shared_cluster, instance, "work_mem") == "4MB"


@on_each_runtime
def test_static_parameter_is_pending_until_restart(cluster: DataPlaneCluster) -> None:
    cluster.start()
    spec = cluster.with_parameters(cluster.one, {"max_connections": "77", "work_mem": "8192"})
    assert cluster.plane.apply_parameters(spec) == {"max_connections"}
    assert show(cluster, cluster.one, "max_connections") == "100"
    assert show(cluster, cluster.one, "work_mem") == "8MB"
    assert cluster.restart(spec) == ()
    assert show(cluster, cluster.one, "max_connections") == "77"
    assert cluster.plane.apply_parameters(spec) == frozenset()


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("work_mem", "1"),
        ("work_mem", "lots"),
        ("work_mem", "1 lightyear"),
        ("max_connections", "0"),
        ("max_connections", "-5"),
        ("jit", "perhaps"),
        ("default_transaction_isolation", "chaotic"),
        ("log_min_messages", "it's"),
        ("timezone", "Middle/Earth"),
        ("search_path", "one\ntwo"),
        ("shared_preload_libraries", "no_such_library"),
        ("session_preload_libraries", "no_such_library"),
        ("DateStyle", "sideways"),
    ],
)
def test_invalid_value_is_rejected_and_no_parameter_changes(
    shared_cluster: DataPlaneCluster, name: str, value: str
) -> None:
    before = shared_cluster.plane.layout.parameters_file(shared_cluster.one.name).read_text()
    bad = shared_cluster.with_parameters(shared_cluster.one, {"random_page_cost": "9", name: value})
    with pytest.raises(ParameterError) as raised:
        shared_cluster.plane.apply_parameters(bad)
    assert name in str(raised.value)
    assert shared_cluster.plane.layout.parameters_file(shared_cluster.one.name).read_text() == before
    assert show(shared_cluster, shared_cluster.one, "random_page_cost") == "4"


def test_instance_starts_without_parameters_that_prevent_startup(cluster: DataPlaneCluster) -> None:
    cluster.start()
    good = {"random_page_cost": "2"}
    assert cluster.restart(cluster.with_parameters(cluster.one, good)) == ()
    for bad in (
        {"shared_buffers": "100000000"},  # 763 GB
        {"reserved_connections": "90", "max_connections": "80"},
        {"ssl_min_protocol_version": "TLSv1.3", "ssl_max_protocol_version": "TLSv1.2"},
        {"work_mem": "lots"},
    ):
        messages = cluster.restart(cluster.with_parameters(cluster.one, {**good, **bad}))
        assert any(name in message for message in messages for name in bad), messages
        assert show(cluster, cluster.one, "random_page_cost") == "2"
    assert cluster.restart(cluster.with_parameters(cluster.one, good)) == ()


def test_unknown_or_read_only_parameter_names_are_ignored(cluster: DataPlaneCluster) -> None:
    cluster.start()
    parameters = {"apg_ccm_enabled": "1", "rds.logical_replication": "1", "block_size": "4", "a b": "c"}
    assert cluster.plane.apply_parameters(cluster.with_parameters(cluster.one, parameters)) == frozenset()
    assert cluster.restart(cluster.with_parameters(cluster.one, parameters)) == ()
    assert show(cluster, cluster.one, "rds.logical_replication") == "1"


@on_each_runtime
def test_parameters_cannot_override_settings_that_cluster_requires(cluster: DataPlaneCluster) -> None:
    overrides = {
        "wal_level": "minimal",
        "max_wal_senders": "0",
        "wal_log_hints": "off",
        "full_page_writes": "off",
        "ssl": "off",
        "port": "1",
        "hot_standby": "off",
        "restart_after_crash": "off",
        "listen_addresses": "",
        "synchronous_standby_names": "*",
        "cluster_name": "mine",
        "primary_slot_name": "none_such",
        "recovery_target_time": "2001-01-01",
        "restore_command": "false",
        "archive_mode": "on",
        "data_directory": "/nowhere",
        "superuser_reserved_connections": "0",
        "wal_receiver_timeout": "1",
    }
    cluster.one, cluster.two = (
        replace(instance, parameters=overrides) for instance in (cluster.one, cluster.two)
    )
    cluster.start(readers=1)
    assert show(cluster, cluster.one, "wal_level") == "replica"
    assert cluster.query_value(cluster.two, "SELECT pg_is_in_recovery()")
    cluster.query(cluster.one, "CREATE TABLE written (i int)")


@pytest.mark.slow
def test_renamed_instance_reports_new_identifier_without_restart(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.plane.apply_parameters(replace(cluster.two, identifier="renamed"))
    assert cluster.query_value(cluster.two, "SELECT aurora_db_instance_identifier()") == "renamed"
    assert cluster.query_value(cluster.one, "SELECT aurora_db_instance_identifier()") == "one"


@pytest.mark.slow
def test_raising_writer_max_connections_also_raises_it_on_readers(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=2)
    higher = cluster.with_parameters(cluster.one, {"max_connections": "200", "max_worker_processes": "12"})
    assert cluster.restart(higher) == ()
    for reader in (cluster.two, cluster.three):
        assert show(cluster, reader, "max_connections") == "200"
        assert show(cluster, reader, "max_worker_processes") == "12"
    cluster.query(cluster.one, "CREATE TABLE after (i int)")
    table_exists_sql = "SELECT to_regclass('after') IS NOT NULL"
    for reader in (cluster.two, cluster.three):
        wait_until(
            lambda reader=reader: cluster.query_value(reader, table_exists_sql), "the reader has the table"
        )


@pytest.mark.slow
def test_readers_adopt_higher_max_connections_of_promoted_writer(cluster: DataPlaneCluster) -> None:
    # A reader of a larger instance class may have higher limits than its writer.
    cluster.two = cluster.with_parameters(cluster.two, {"max_connections": "300"})
    cluster.start(readers=2)
    assert show(cluster, cluster.two, "max_connections") == "300"
    assert show(cluster, cluster.three, "max_connections") == "100"
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.plane.repoint_reader(cluster.three, cluster.two)
    cluster.plane.start_reader(cluster.one, cluster.two)
    cluster.query(cluster.two, "CREATE TABLE after (i int)")
    table_exists_sql = "SELECT to_regclass('after') IS NOT NULL"
    for reader in (cluster.one, cluster.three):
        wait_until(
            lambda reader=reader: cluster.query_value(reader, table_exists_sql), "the reader has the table"
        )
        assert show(cluster, reader, "max_connections") == "300"


@pytest.mark.slow
def test_reader_keeps_high_max_connections_until_writer_is_lowered(cluster: DataPlaneCluster) -> None:
    higher = {"max_connections": "200"}
    cluster.one, cluster.two = (cluster.with_parameters(each, higher) for each in (cluster.one, cluster.two))
    cluster.start(readers=1)
    lower = {"max_connections": "60"}
    cluster.restart(cluster.with_parameters(cluster.two, lower))
    assert show(cluster, cluster.two, "max_connections") == "200"
    cluster.restart(cluster.with_parameters(cluster.one, lower))
    assert show(cluster, cluster.one, "max_connections") == "60"
    cluster.restart(cluster.with_parameters(cluster.two, lower))
    assert show(cluster, cluster.two, "max_connections") in {"60", "200"}
    cluster.query(cluster.one, "CREATE TABLE after (i int)")
    wait_until(
        lambda: cluster.query_value(cluster.two, "SELECT to_regclass('after') IS NOT NULL"),
        "the reader has the table",
    )


def test_force_ssl_off_allows_unencrypted_connections(shared_cluster: DataPlaneCluster) -> None:
    assert "no encryption" in str(
        shared_cluster.expect_error(shared_cluster.one, "SELECT 1", sslmode="disable")
    )
    try:
        shared_cluster.plane.apply_parameters(
            shared_cluster.with_parameters(shared_cluster.one, {"rds.force_ssl": "0"})
        )
        setting_sql = "SELECT current_setting('rds.force_ssl')"
        assert shared_cluster.query_value(shared_cluster.one, setting_sql, sslmode="disable") == "0"
    finally:
        shared_cluster.plane.apply_parameters(shared_cluster.one)
    assert "no encryption" in str(
        shared_cluster.expect_error(shared_cluster.one, "SELECT 1", sslmode="disable")
    )


@pytest.mark.skipif(
    rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is None, reason="there is no rdsutils for this system"
)
def test_allowed_extensions_blocks_creating_unlisted_extensions(shared_cluster: DataPlaneCluster) -> None:
    name = "rds.allowed_extensions"
    shared_cluster.query(shared_cluster.one, "CREATE EXTENSION tcn")
    assert show(shared_cluster, shared_cluster.one, name) == "*"
    shared_cluster.plane.apply_parameters(
        shared_cluster.with_parameters(shared_cluster.one, {name: "earthdistance, uuid-ossp"})
    )
    try:
        # `earthdistance` is allowed, but it requires `cube`, which isn't.
        for statement in ("CREATE EXTENSION citext", "CREATE EXTENSION earthdistance CASCADE"):
            error = shared_cluster.expect_error(shared_cluster.one, statement)
            assert isinstance(error, psycopg.errors.InsufficientPrivilege)
            assert error.diag.message_hint == f'This extension is not specified in "{name}".'
        assert "cannot be changed" in str(
            shared_cluster.expect_error(shared_cluster.one, f"SET {name} = '*'")
        )
        # An extension that is already installed can be updated and dropped.
        shared_cluster.query(shared_cluster.one, "ALTER EXTENSION tcn UPDATE")
        shared_cluster.query(shared_cluster.one, "DROP EXTENSION tcn")
        shared_cluster.query(shared_cluster.one, 'CREATE EXTENSION "uuid-ossp"')
        shared_cluster.query(shared_cluster.one, 'DROP EXTENSION "uuid-ossp"')
    finally:
        shared_cluster.plane.apply_parameters(shared_cluster.one)


@pytest.mark.skipif(
    rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is None, reason="there is no rdsutils for this system"
)
def test_restrict_password_commands_requires_rds_password_role(cluster: DataPlaneCluster) -> None:
    cluster.start()
    query = partial(cluster.query, cluster.one)
    query("CREATE ROLE chief LOGIN CREATEROLE PASSWORD 'correct-horse-9'")
    query("CREATE ROLE clerk LOGIN CREATEROLE PASSWORD 'correct-horse-9'")
    query("GRANT rds_password TO chief")
    name = "rds.restrict_password_commands"
    assert show(cluster, cluster.one, name) == "off"
    cluster.restart(cluster.with_parameters(cluster.one, {name: "on"}))
    for statement in (
        "CREATE ROLE somebody PASSWORD 'x'",
        "ALTER ROLE clerk PASSWORD 'battery-staple-7'",
        "ALTER ROLE clerk VALID UNTIL '2040-01-01'",
    ):
        error = cluster.expect_error(cluster.one, statement, user="clerk")
        assert error.diag.message_primary == "must be a member of rds_password to alter passwords"
    query("CREATE ROLE helper", user="clerk")
    query("ALTER ROLE helper RENAME TO assistant", user="clerk")
    query("CREATE ROLE somebody PASSWORD 'x'", user="chief")


def test_values_with_quotes_and_backslashes_are_applied_unchanged(shared_cluster: DataPlaneCluster) -> None:
    parameters = {"search_path": "\"it's\", 'a\\b'", "application_name": "", "log_line_prefix": "%t #'\\ "}
    good, bad = filter_parameters(shared_cluster.template.metadata(), parameters)
    assert (good, bad) == (parameters, {})
    try:
        shared_cluster.plane.apply_parameters(shared_cluster.with_parameters(shared_cluster.two, parameters))
        assert show(shared_cluster, shared_cluster.two, "search_path") == parameters["search_path"]
        assert show(shared_cluster, shared_cluster.two, "log_line_prefix") == parameters["log_line_prefix"]
    finally:
        shared_cluster.plane.apply_parameters(shared_cluster.two)
