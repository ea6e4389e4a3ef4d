"""Parameters: applied at once or after a restart, and never so that an instance cannot start."""

from __future__ import annotations

import subprocess
from dataclasses import replace
from functools import partial
from pathlib import Path

import psycopg
import pytest

from aurora_lab.emulator.dataplane.configuration import (
    build_restore_command,
    format_conninfo,
    quote_setting,
    render_passfile,
)
from aurora_lab.emulator.dataplane.parameters import filter_parameters
from aurora_lab.emulator.dataplane.types import InstanceSpec, ParameterError
from aurora_lab.emulator.runtime import rdsutils
from support import marks
from support.live.cluster import DataPlaneCluster, on_each_runtime, wait_until


def show(cluster: DataPlaneCluster, instance: InstanceSpec, name: str) -> str:
    return str(cluster.query_value(instance, f"SELECT current_setting('{name}')"))


def test_a_dynamic_parameter_applies_at_once(shared_cluster: DataPlaneCluster) -> None:
    for instance in (shared_cluster.one, shared_cluster.two):
        waiting = shared_cluster.plane.apply_parameters(
            shared_cluster.with_parameters(instance, {"work_mem": "8192"})
        )
        assert waiting == frozenset()
        assert show(shared_cluster, instance, "work_mem") == "8MB"
        assert shared_cluster.plane.apply_parameters(instance) == frozenset()
        assert show(shared_cluster, instance, "work_mem") == "4MB"


@on_each_runtime
def test_a_static_parameter_waits_for_the_restart(cluster: DataPlaneCluster) -> None:
    cluster.start()
    wanted = cluster.with_parameters(cluster.one, {"max_connections": "77", "work_mem": "8192"})
    assert cluster.plane.apply_parameters(wanted) == {"max_connections"}
    assert show(cluster, cluster.one, "max_connections") == "100"
    assert show(cluster, cluster.one, "work_mem") == "8MB"
    assert cluster.restart(wanted) == ()
    assert show(cluster, cluster.one, "max_connections") == "77"
    assert cluster.plane.apply_parameters(wanted) == frozenset()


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
def test_a_bad_value_is_refused_and_changes_nothing(
    shared_cluster: DataPlaneCluster, name: str, value: str
) -> None:
    before = shared_cluster.plane.layout.parameters_file(shared_cluster.one.name).read_text()
    bad = shared_cluster.with_parameters(shared_cluster.one, {"random_page_cost": "9", name: value})
    with pytest.raises(ParameterError) as refused:
        shared_cluster.plane.apply_parameters(bad)
    assert refused.value.name == name
    assert name in str(refused.value)
    assert shared_cluster.plane.layout.parameters_file(shared_cluster.one.name).read_text() == before
    assert show(shared_cluster, shared_cluster.one, "random_page_cost") == "4"


def test_an_instance_starts_whatever_its_parameters_say(cluster: DataPlaneCluster) -> None:
    cluster.start()
    good = {"random_page_cost": "2"}
    assert cluster.restart(cluster.with_parameters(cluster.one, good)) == ()
    for bad in (
        {"shared_buffers": "100000000"},  # 763 GB
        {"reserved_connections": "90", "max_connections": "80"},
        {"ssl_min_protocol_version": "TLSv1.3", "ssl_max_protocol_version": "TLSv1.2"},
        {"work_mem": "lots"},
    ):
        notes = cluster.restart(cluster.with_parameters(cluster.one, {**good, **bad}))
        assert any(name in note for note in notes for name in bad), notes
        assert show(cluster, cluster.one, "random_page_cost") == "2"
    assert cluster.restart(cluster.with_parameters(cluster.one, good)) == ()


def test_names_that_postgresql_does_not_know_are_left_out(cluster: DataPlaneCluster) -> None:
    cluster.start()
    parameters = {"apg_ccm_enabled": "1", "rds.logical_replication": "1", "block_size": "4", "a b": "c"}
    assert cluster.plane.apply_parameters(cluster.with_parameters(cluster.one, parameters)) == frozenset()
    assert cluster.restart(cluster.with_parameters(cluster.one, parameters)) == ()
    assert show(cluster, cluster.one, "rds.logical_replication") == "1"


@on_each_runtime
def test_no_parameter_undoes_what_the_cluster_needs(cluster: DataPlaneCluster) -> None:
    needed = {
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
        replace(instance, parameters=needed) for instance in (cluster.one, cluster.two)
    )
    cluster.start(readers=1)
    assert show(cluster, cluster.one, "wal_level") == "replica"
    assert cluster.query_value(cluster.two, "SELECT pg_is_in_recovery()")
    cluster.query(cluster.one, "CREATE TABLE written (i int)")


@marks.servers
def test_renaming_an_instance_shows_at_once(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.plane.apply_parameters(replace(cluster.two, identifier="renamed"))
    assert cluster.query_value(cluster.two, "SELECT aurora_db_instance_identifier()") == "renamed"
    assert cluster.query_value(cluster.one, "SELECT aurora_db_instance_identifier()") == "one"


@marks.servers
def test_readers_are_raised_before_the_writer(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=2)
    more = cluster.with_parameters(cluster.one, {"max_connections": "200", "max_worker_processes": "12"})
    assert cluster.restart(more) == ()
    for reader in (cluster.two, cluster.three):
        assert show(cluster, reader, "max_connections") == "200"
        assert show(cluster, reader, "max_worker_processes") == "12"
    cluster.query(cluster.one, "CREATE TABLE after (i int)")
    exists = "SELECT to_regclass('after') IS NOT NULL"
    for reader in (cluster.two, cluster.three):
        wait_until(lambda reader=reader: cluster.query_value(reader, exists), "replays")


@marks.servers
def test_a_reader_follows_a_writer_that_has_more(cluster: DataPlaneCluster) -> None:
    # Of a larger class: as a reader it may have more than its writer, and then it is promoted.
    cluster.two = cluster.with_parameters(cluster.two, {"max_connections": "300"})
    cluster.start(readers=2)
    assert show(cluster, cluster.two, "max_connections") == "300"
    assert show(cluster, cluster.three, "max_connections") == "100"
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.plane.repoint_reader(cluster.three, cluster.two)
    cluster.plane.start_reader(cluster.one, cluster.two)
    cluster.query(cluster.two, "CREATE TABLE after (i int)")
    exists = "SELECT to_regclass('after') IS NOT NULL"
    for reader in (cluster.one, cluster.three):
        wait_until(lambda reader=reader: cluster.query_value(reader, exists), "replays")
        assert show(cluster, reader, "max_connections") == "300"


@marks.servers
def test_lowering_starts_with_the_writer(cluster: DataPlaneCluster) -> None:
    more = {"max_connections": "200"}
    cluster.one, cluster.two = (cluster.with_parameters(each, more) for each in (cluster.one, cluster.two))
    cluster.start(readers=1)
    lower = {"max_connections": "60"}
    cluster.restart(cluster.with_parameters(cluster.two, lower))
    assert show(cluster, cluster.two, "max_connections") == "200"
    cluster.restart(cluster.with_parameters(cluster.one, lower))
    assert show(cluster, cluster.one, "max_connections") == "60"
    cluster.restart(cluster.with_parameters(cluster.two, lower))
    assert show(cluster, cluster.two, "max_connections") in {"60", "200"}
    cluster.query(cluster.one, "CREATE TABLE after (i int)")
    wait_until(lambda: cluster.query_value(cluster.two, "SELECT to_regclass('after') IS NOT NULL"), "replays")


def test_force_ssl_can_be_turned_off(shared_cluster: DataPlaneCluster) -> None:
    assert "no encryption" in str(
        shared_cluster.expect_error(shared_cluster.one, "SELECT 1", sslmode="disable")
    )
    try:
        shared_cluster.plane.apply_parameters(
            shared_cluster.with_parameters(shared_cluster.one, {"rds.force_ssl": "0"})
        )
        shown = "SELECT current_setting('rds.force_ssl')"
        assert shared_cluster.query_value(shared_cluster.one, shown, sslmode="disable") == "0"
    finally:
        shared_cluster.plane.apply_parameters(shared_cluster.one)
    assert "no encryption" in str(
        shared_cluster.expect_error(shared_cluster.one, "SELECT 1", sslmode="disable")
    )


@pytest.mark.skipif(
    rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is None, reason="there is no rdsutils for this system"
)
def test_only_allowed_extensions_are_installed(shared_cluster: DataPlaneCluster) -> None:
    name = "rds.allowed_extensions"
    shared_cluster.query(shared_cluster.one, "CREATE EXTENSION tcn")
    assert show(shared_cluster, shared_cluster.one, name) == "*"
    shared_cluster.plane.apply_parameters(
        shared_cluster.with_parameters(shared_cluster.one, {name: "earthdistance, uuid-ossp"})
    )
    try:
        # `cube` is needed by one that is allowed.
        for statement in ("CREATE EXTENSION citext", "CREATE EXTENSION earthdistance CASCADE"):
            refused = shared_cluster.expect_error(shared_cluster.one, statement)
            assert isinstance(refused, psycopg.errors.InsufficientPrivilege)
            assert refused.diag.message_hint == f'This extension is not specified in "{name}".'
        assert "cannot be changed" in str(
            shared_cluster.expect_error(shared_cluster.one, f"SET {name} = '*'")
        )
        # What was there before can be changed and dropped.
        shared_cluster.query(shared_cluster.one, "ALTER EXTENSION tcn UPDATE")
        shared_cluster.query(shared_cluster.one, "DROP EXTENSION tcn")
        shared_cluster.query(shared_cluster.one, 'CREATE EXTENSION "uuid-ossp"')
        shared_cluster.query(shared_cluster.one, 'DROP EXTENSION "uuid-ossp"')
    finally:
        shared_cluster.plane.apply_parameters(shared_cluster.one)


@pytest.mark.skipif(
    rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is None, reason="there is no rdsutils for this system"
)
def test_only_members_of_rds_password_change_passwords(cluster: DataPlaneCluster) -> None:
    cluster.start()
    ask = partial(cluster.query, cluster.one)
    ask("CREATE ROLE chief LOGIN CREATEROLE PASSWORD 'correct-horse-9'")
    ask("CREATE ROLE clerk LOGIN CREATEROLE PASSWORD 'correct-horse-9'")
    ask("GRANT rds_password TO chief")
    name = "rds.restrict_password_commands"
    assert show(cluster, cluster.one, name) == "off"
    cluster.restart(cluster.with_parameters(cluster.one, {name: "on"}))
    for statement in (
        "CREATE ROLE somebody PASSWORD 'x'",
        "ALTER ROLE clerk PASSWORD 'battery-staple-7'",
        "ALTER ROLE clerk VALID UNTIL '2040-01-01'",
    ):
        refused = cluster.expect_error(cluster.one, statement, user="clerk")
        assert refused.diag.message_primary == "must be a member of rds_password to alter passwords"
    ask("CREATE ROLE helper", user="clerk")
    ask("ALTER ROLE helper RENAME TO assistant", user="clerk")
    ask("CREATE ROLE somebody PASSWORD 'x'", user="chief")


def test_odd_values_survive_the_files(shared_cluster: DataPlaneCluster) -> None:
    odd = {"search_path": "\"it's\", 'a\\b'", "application_name": "", "log_line_prefix": "%t #'\\ "}
    good, bad = filter_parameters(shared_cluster.template.metadata(), odd)
    assert (good, bad) == (odd, {})
    try:
        shared_cluster.plane.apply_parameters(shared_cluster.with_parameters(shared_cluster.two, odd))
        assert show(shared_cluster, shared_cluster.two, "search_path") == odd["search_path"]
        assert show(shared_cluster, shared_cluster.two, "log_line_prefix") == odd["log_line_prefix"]
    finally:
        shared_cluster.plane.apply_parameters(shared_cluster.two)


def test_quoting() -> None:
    assert quote_setting("it's \\ here") == "'it''s \\\\ here'"
    with pytest.raises(ValueError, match="control characters"):
        quote_setting("two\nlines")
    assert format_conninfo(host="h", password="it's") == "host='h' password='it\\'s'"
    assert render_passfile({"u:1": "a\\b"}) == "*:*:*:u\\:1:a\\\\b\n"
    command = build_restore_command((Path("/some where/it's 5%/pg_wal"),), Path("/x/asked"))
    assert "'/some where/it'\\''s 5%%/pg_wal'/%f" in command


def test_log_that_is_there_and_cannot_be_copied_is_not_taken_for_the_end_of_the_log(tmp_path: Path) -> None:
    source, asked, target = tmp_path / "truth", tmp_path / "asked", tmp_path / "pg_wal"
    for folder in (source, asked, target):
        folder.mkdir()
    (source / "here").write_text("log")
    command = build_restore_command((tmp_path / "gone", source), asked)

    def status(name: str, path: Path) -> int:
        line = command.replace("%f", name).replace("%p", str(path))
        return subprocess.run(["sh", "-c", line], capture_output=True, check=False).returncode

    assert status("here", target / "here") == 0
    assert (target / "here").read_text() == "log"
    assert status("not-there", target / "not-there") == 1
    assert status("here", tmp_path / "no-such-folder" / "here") > 125
    assert sorted(file.name for file in asked.iterdir()) == ["here", "not-there"]
