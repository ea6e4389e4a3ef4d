"""A major version upgrade: `pg_upgrade` copies the volume for the next major version of PostgreSQL.

    create_target_data_dir      creates an empty data directory of the new version, while the old writer runs
    run_pg_upgrade              copies everything into it, after the old writer has stopped cleanly
    switch_to_upgraded_volume   makes it the volume, and restarts the storage nodes and the backup from it

The old data directory is only read. So until the new one gets its final name, `volume/upgraded`, the old volume
is unchanged, and its writer can start again. From then on the upgrade is always completed: each step of the
switch is idempotent, and the last one is a rename.

As on AWS, statistics are not copied (FACTS 16.9), so users run ANALYZE afterwards.
"""

import secrets
from collections.abc import Callable, Sequence
from pathlib import Path
from time import time

lazy import psycopg
lazy from psycopg import sql

from aurora_lab.common.ports import find_free_port
from aurora_lab.emulator.dataplane import connections, power_cut
from aurora_lab.emulator.dataplane.configuration import render_pg_hba_conf
from aurora_lab.emulator.dataplane.layout import BootstrapRecord, WriterState
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.storage_nodes import StorageNodes
from aurora_lab.emulator.dataplane.template import (
    TEMPLATE_LIMITS,
    initdb_options,
    parse_controldata_field,
    parse_major_version,
    read_sql_file,
    run_controldata,
)
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.upgrade_checks import Extension, uses_lab_postgis
from aurora_lab.emulator.dataplane.upgrade_errors import OUTPUT_DIR, explain_upgrade_failure
from aurora_lab.emulator.dataplane.wal_archive import BaseBackup
from aurora_lab.emulator.dataplane.wal_archiver import WalArchiver
from aurora_lab.emulator.dataplane.wal_replay import read_redo_segment
from aurora_lab.emulator.runtime import processes, rdsutils
from aurora_lab.emulator.runtime.base import Runtime, ServerSpec, ToolError, kill_servers_below
from aurora_lab.emulator.runtime.cancellation import cancel_when

UPGRADE_TIMEOUT_SECONDS = 3600.0
"""Generous, because `pg_upgrade` copies all data."""
PARALLEL_JOBS = 4
"""The number of databases that `pg_upgrade` copies at once. Every volume has at least three."""
CANCEL_POLL_SECONDS = 0.5
"""The interval between checks for cancellation."""
PUBLISHED_LOGS = ("pg_upgrade_internal.log", "pg_upgrade_server.log")
"""The logs that AWS shows."""
_UPGRADE_CONF = """
    shared_buffers = '16MB'
    wal_keep_size = '1GB'
    max_replication_slots = 40
    wal_level = logical
    wal_log_hints = on
    fsync = off
    jit = off
    ssl = off
"""
"""Settings for both servers during the upgrade.

The old server keeps its WAL, because the storage nodes must catch up from it if the upgrade fails.

No server uses fsync. The new data directory is flushed as a whole, before it gets its final name.
"""
_UPGRADE_PG_HBA = "local all rdsadmin scram-sha-256\n"
"""Require a password, because other users of this machine could find the socket that `pg_upgrade` uses."""
FAULTS_FILE = "faults.json"
"""The storage nodes' faults (see `storage_nodes.py`)."""


class UpgradeError(ClusterError):
    """The volume could not be upgraded, and is unchanged."""


def create_target_data_dir(servers: PostgreSqlServers, runtime: Runtime) -> Path:
    """Create an empty data directory for the PostgreSQL of `runtime`, and return it.

    Raise ToolError, ServerStartError or ClusterError.
    """
    temp_dir = servers.begin_attempt(servers.layout.upgraded)
    try:
        return _init_target(servers, runtime, temp_dir)
    except BaseException:
        runtime.remove_tree(temp_dir)
        raise


def _init_target(servers: PostgreSqlServers, runtime: Runtime, temp_dir: Path) -> Path:
    layout = servers.layout
    runtime.make_folder(temp_dir)
    data = temp_dir / "data"
    password_file = temp_dir / "password"
    runtime.write(password_file, servers.password + "\n")
    options = initdb_options()
    old_data = layout.data_dir(layout.writer_state().writer or "")
    control = run_controldata(servers.runtime, layout.folder, old_data)
    if (
        parse_major_version(runtime.version()) >= 18
        and parse_controldata_field(control, "Data page checksum version") == "0"
    ):
        options.append("--no-data-checksums")
    runtime.run_tool(layout.folder, "initdb", "-D", str(data), f"--pwfile={password_file}", *options)
    password_file.unlink()
    # Install Aurora's functions in template0. `pg_upgrade` creates each database as a copy of template0, and a
    # learner's views and functions may depend on them.
    runtime.write(data / "postgresql.conf", _UPGRADE_CONF)
    _run_on_temp_server(
        servers,
        runtime,
        data,
        {
            "postgres": ("ALTER DATABASE template0 ALLOW_CONNECTIONS true",),
            # `pg_upgrade` carries over the old cluster's transaction ids, but doesn't freeze template0's rows first.
            # The ids in those rows would then refer to other transactions.
            "template0": (
                "SET allow_system_table_mods = on",
                read_sql_file("functions.sql"),
                "VACUUM (FREEZE)",
            ),
            "template1": ("ALTER DATABASE template0 ALLOW_CONNECTIONS false",),
        },
    )
    return data


def run_pg_upgrade(
    servers: PostgreSqlServers,
    runtime: Runtime,
    data: Path,
    writer: str,
    log_dir: Path,
    *,
    is_canceled: Callable[[], bool] = lambda: False,
    extensions: Sequence[Extension] = (),
) -> None:
    """Copy everything from the stopped writer's data directory into `data`.

    `data` comes from `create_target_data_dir`. The logs of `pg_upgrade` go to `log_dir`. `extensions` were listed while
    the writer ran. Raise UpgradeError on failure, on cancellation, or if the old server hangs. Nothing has changed in
    that case.
    """

    def should_abort() -> bool:
        if is_canceled():
            return True
        old_server = processes.find_postmaster(servers.layout.data_dir(writer))
        return old_server is not None and processes.is_frozen(old_server)

    def kill_servers() -> None:
        servers.kill(writer)
        kill_servers_below(runtime, data.parent)

    try:
        with cancel_when(should_abort, kill_servers, CANCEL_POLL_SECONDS):
            _upgrade_and_install(servers, runtime, data, writer, log_dir, extensions=extensions)
    finally:
        runtime.remove_tree(data.parent)


def _upgrade_and_install(
    servers: PostgreSqlServers,
    runtime: Runtime,
    data: Path,
    writer: str,
    log_dir: Path,
    *,
    extensions: Sequence[Extension],
) -> None:
    layout = servers.layout
    old_data = layout.data_dir(writer)
    # Servers need `rdsutils` to find PostGIS.
    preload = rdsutils.NAME if uses_lab_postgis(servers, extensions) else ""
    for folder, folder_runtime in ((old_data, servers.runtime), (data, runtime)):
        folder_runtime.write(
            folder / "postgresql.conf", f"{_UPGRADE_CONF}shared_preload_libraries = '{preload}'\n"
        )
        folder_runtime.write(folder / "pg_hba.conf", _UPGRADE_PG_HBA)
    options = ["--no-sync", "--retain", f"--jobs={PARALLEL_JOBS}", "--username=rdsadmin"]
    if parse_major_version(runtime.version()) >= 18:
        options.append("--no-statistics")
    try:
        runtime.run_tool(
            layout.folder,
            "pg_upgrade",
            f"--old-bindir={runtime.old_bindir(servers.runtime)}",
            f"--old-datadir={old_data}",
            f"--new-datadir={data}",
            f"--old-port={find_free_port()}",
            f"--new-port={find_free_port()}",
            *options,
            env={"PGPASSFILE": str(layout.passfile), "PGSOCKETDIR": "/tmp"},
            seconds=UPGRADE_TIMEOUT_SECONDS,
        )
    except ToolError as error:
        reason = explain_upgrade_failure(data) or f"pg_upgrade could not upgrade the cluster: {error}"
        raise UpgradeError(reason) from error
    finally:
        _save_logs(runtime, data, log_dir)
        # A `pg_upgrade` that was stopped may leave a server of either version.
        servers.kill(writer)
        kill_servers_below(runtime, data.parent)
    _finalize_data_dir(servers, runtime, data, extensions)
    runtime.flush(data)
    data.rename(layout.upgraded)


def switch_to_upgraded_volume(servers: PostgreSqlServers, nodes: StorageNodes, backup: WalArchiver) -> None:
    """Make the upgraded data directory the volume, if there is one. Restartable.

    All arguments belong to the new version. Raise ToolError, ClusterError or OSError.
    """
    layout = servers.layout
    runtime = servers.runtime
    upgraded = servers.layout.upgraded
    if not upgraded.is_dir():
        return
    # The nodes' WAL and epochs belong to the old version.
    nodes.stop()
    for entry in nodes.folder.glob("*"):
        if entry.is_dir():
            runtime.remove_tree(entry)
        elif entry.name != FAULTS_FILE:  # Keep the faults, so that an AZ outage outlasts the upgrade.
            entry.unlink()
    redo_segment = read_redo_segment(servers, upgraded)
    archive = backup.archive
    archive.delete()
    archive.runtime.make_folder(archive.folder / "bases")
    base = archive.new_base_path()
    runtime.copy_tree(upgraded, base)
    # Remove the replication slots, so that a reader copied from this base backup doesn't retain WAL for the writer's
    # subscribers.
    servers.remove_slots(base)
    runtime.flush(base)
    archive.initialize(BaseBackup(str(base), redo_segment, redo_segment, time()))
    layout.set_bootstrap_record(BootstrapRecord(base, redo_segment))
    for name in ("limits.json", "fork.json", "restarting.json"):
        (layout.volume / name).unlink(missing_ok=True)
    power_cut.record_boot_id(servers)
    layout.set_writer_state(WriterState())
    servers.remove_data_dir(layout.seed)
    upgraded.rename(layout.seed)


def _finalize_data_dir(
    servers: PostgreSqlServers, runtime: Runtime, data: Path, extensions: Sequence[Extension]
) -> None:
    """Restore extension owners, and leave the data directory with low limits and a new WAL segment, like a template."""
    for output_dir in data.glob(OUTPUT_DIR):
        runtime.remove_tree(output_dir)
    (servers.layout.folder / "delete_old_cluster.sh").unlink(missing_ok=True)
    statements: dict[str, tuple[str, ...]] = {}
    for database, name, owner in extensions:
        restore_owner = _restore_extension_owner_sql(name, owner)
        statements[database] = (*statements.get(database, ()), restore_owner)
    statements["postgres"] = (*statements.pop("postgres", ()), "SELECT pg_switch_wal()", "CHECKPOINT")
    _run_on_temp_server(servers, runtime, data, statements)


def _restore_extension_owner_sql(name: str, owner: str) -> str:
    """Return a statement that gives an extension back to its owner.

    `pg_upgrade` assigns all extensions to the administrator, so their owners could no longer update or drop them.
    The catalog is updated directly, because no statement changes an extension's owner.
    """
    return sql.as_string(t"""
        WITH given AS (
            UPDATE pg_extension e SET extowner = r.oid FROM pg_roles r
            WHERE e.extname = {name:l} AND r.rolname = {owner:l} AND NOT r.rolsuper
            RETURNING e.tableoid, e.oid, e.extowner)
        INSERT INTO pg_shdepend
        SELECT d.oid, g.tableoid, g.oid, 0, 'pg_authid'::regclass, g.extowner, 'o'
        FROM given g, pg_database d WHERE d.datname = current_database()
    """)


def _run_on_temp_server(
    servers: PostgreSqlServers, runtime: Runtime, data: Path, statements: dict[str, tuple[str, ...]]
) -> None:
    """Run statements, by database, on a temporary server. Raise ServerStartError or ClusterError."""
    runtime.write(data / "pg_hba.conf", render_pg_hba_conf(force_tls=True))
    name = f"upgrade-{secrets.token_hex(4)}"
    spec = ServerSpec(name, servers.layout.folder, data, find_free_port(), TEMPLATE_LIMITS)
    server = runtime.start(spec)
    try:
        for database, texts in statements.items():
            with connections.connect(server.address, servers.password, dbname=database) as connection:
                for text in texts:
                    connection.execute(text)
    except psycopg.Error as error:
        raise ClusterError(f"The new version's data directory could not be prepared: {error}") from error
    finally:
        server.stop()
        spec.log_file.unlink(missing_ok=True)


def _save_logs(runtime: Runtime, data: Path, log_dir: Path) -> None:
    """Copy the logs of `pg_upgrade` to `log_dir`, because its output folder is removed."""
    runtime.make_folder(log_dir)
    for name in PUBLISHED_LOGS:
        texts = [
            file.read_text(encoding="utf-8", errors="replace")
            for file in sorted(data.glob(f"{OUTPUT_DIR}/*/log/{name}"))
        ]
        if texts:
            runtime.write(log_dir / f"{name}.{int(time())}", "\n".join(texts))
