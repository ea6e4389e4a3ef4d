"""Creates, restores and bootstraps the cluster volume, which exists before the first instance and outlives the last.

A new volume is a copy of the template. Its first writer creates the roles, passwords and first database
(`bootstrap_volume`), so that a new cluster costs one server start, not two. While no instance holds the volume,
its data directory is called the *seed*.
"""

import secrets
from collections.abc import Mapping
from dataclasses import replace
from itertools import chain
from pathlib import Path
from time import sleep, time

lazy import psycopg
lazy from psycopg import sql

from aurora_lab.common.timeouts import POLL_SECONDS, StallTimeout
from aurora_lab.emulator.dataplane import connections, wal, wal_replay
from aurora_lab.emulator.dataplane.configuration import render_passfile
from aurora_lab.emulator.dataplane.connections import (
    ADMIN_USER,
    WRONG_PASSWORD_ERROR,
    AdminConnection,
    first_error_line,
    scram_verifier,
)
from aurora_lab.emulator.dataplane.images import read_image_manifest
from aurora_lab.emulator.dataplane.layout import STANDBY_SIGNAL, BootstrapRecord, WriterState
from aurora_lab.emulator.dataplane.servers import (
    REPLICATION_USER,
    START_TIMEOUT_SECONDS,
    STARTUP_ERRORS,
    PostgreSqlServers,
)
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    MasterUser,
    NotTheWriterError,
    RestoreSource,
    not_responding_error,
)
from aurora_lab.emulator.dataplane.volume_size import fingerprint_volume
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive
from aurora_lab.emulator.runtime.base import kill_servers_below
lazy from aurora_lab.emulator.dataplane.logical_replication import drop_deployment_objects

IAM_GRANTORS_SQL = """
SELECT pg_catalog.pg_get_userbyid(grantor) FROM pg_catalog.pg_auth_members
WHERE roleid = 'rds_iam'::regrole AND pg_catalog.pg_get_userbyid(member) = %s
"""
PASSWORD_TIMEOUT_SECONDS = 5.0
"""How long a password change may wait for the write quorum."""
RESERVED_USERNAMES = frozenset({ADMIN_USER, REPLICATION_USER, "public", "none"})


def create_volume(servers: PostgreSqlServers, master: MasterUser, database: str | None) -> None:
    """Copy the template to the seed, and write the bootstrap record for the first writer.

    Restartable, because the volume exists only after the final rename.
    """
    layout = servers.layout
    runtime = servers.runtime
    if has_volume(servers):
        return
    if master.username.lower() in RESERVED_USERNAMES or master.username.lower().startswith(("pg_", "rds")):
        raise ClusterError(f"{master.username!r} is a reserved name and cannot be used for the master user.")
    template = servers.template.ensure_data_dir()
    metadata = servers.template.metadata()
    layout.create_folders()
    servers.install_secrets()
    stale = layout.stale_files(layout.seed)
    if stale:
        kill_servers_below(runtime, layout.volume)
        servers.remove_stale_files(*stale)
    replication_password = generate_replication_password(servers)
    temp_dir = layout.temp_path(layout.seed)
    servers.template.copy_to(temp_dir)
    layout.set_bootstrap_record(
        BootstrapRecord(template, metadata.first_segment, master, database, replication_password)
    )
    servers.install_data_dir(temp_dir, layout.seed)


def generate_replication_password(servers: PostgreSqlServers) -> str:
    """Generate the readers' password, write the cluster's password file, and return the password.

    Every cluster, even a clone, gets its own password, so that its readers can never stream from another cluster's
    server. Such a server may reuse a dead server's port, and has the same system identifier if it came from the same
    template.
    """
    replication_password = secrets.token_urlsafe(24)
    passwords = {ADMIN_USER: servers.password, REPLICATION_USER: replication_password}
    servers.runtime.write(servers.layout.passfile, render_passfile(passwords), flush=True)
    return replication_password


def bootstrap_volume(servers: PostgreSqlServers, writer: str) -> None:
    """Create the cluster's roles, passwords and first database on the running first writer, if needed.

    Restartable: the administrator gets the cluster's password in the last transaction. So as long as the template's
    password works, the bootstrap must run again.

    Raise NotReachableError or ClusterError.
    """
    bootstrap = servers.layout.bootstrap_record()
    if bootstrap is None or bootstrap.master is None or bootstrap.replication_password is None:
        return
    connection = _connect_for_bootstrap(servers, writer, bootstrap.template)
    if connection is not None:
        passwords = {REPLICATION_USER: bootstrap.replication_password, ADMIN_USER: servers.password}
        try:
            with connection:
                _create_initial_objects(connection, bootstrap.master, bootstrap.database, passwords)
        except psycopg.Error as error:
            raise ClusterError(
                f"The cluster volume could not be bootstrapped: {first_error_line(error)}."
            ) from error
    servers.layout.set_bootstrap_record(
        replace(bootstrap, master=None, database=None, replication_password=None)
    )


def has_volume(servers: PostgreSqlServers) -> bool:
    """Return whether the volume exists.

    It may be a seed, an instance's data directory or, after a reboot, the WAL and backup that it is rebuilt from.
    """
    layout = servers.layout
    if layout.seed.exists() or any(layout.data_dir(name).exists() for name in layout.instance_names()):
        return True
    return any(layout.volume.glob("*.old-*")) or any(layout.instances.glob("*.old-*"))


def attach_volume(servers: PostgreSqlServers, name: str) -> None:
    """Give the volume to the instance that will be the writer.

    Restartable, because the writer is recorded before the seed is renamed. Raise NotTheWriterError if another
    instance has the data, or ClusterError if the data is gone.
    """
    layout = servers.layout
    state = layout.writer_state()
    current_writer = state.writer
    if state.successor is not None and state.successor != name:
        _cancel_promotion(servers, state.successor)
    if current_writer is not None and current_writer != name and layout.data_dir(current_writer).exists():
        raise NotTheWriterError(
            f"{name} cannot start as the writer, because {current_writer} is the writer and has the latest data."
        )
    if layout.seed.exists():
        # Whatever this instance had before is older than the seed.
        servers.remove_data_dir(layout.data_dir(name))
        layout.set_writer_state(WriterState(name))
        servers.install_data_dir(layout.seed, layout.data_dir(name), flushed=True)
    elif not layout.data_dir(name).exists():
        raise ClusterError(
            f"There is no cluster volume in {layout.folder}: its files are gone. Delete the cluster and its instances."
        )
    elif state != WriterState(name):
        layout.set_writer_state(WriterState(name))
    (layout.data_dir(name) / STANDBY_SIGNAL).unlink(missing_ok=True)


def detach_volume(servers: PostgreSqlServers, name: str) -> None:
    """Turn the data directory of the last instance back into the seed.

    Restartable, because the rename is atomic. An existing seed is kept, because it is newer.
    """
    layout = servers.layout
    if layout.data_dir(name).exists() and not layout.seed.exists():
        layout.data_dir(name).rename(layout.seed)
    if layout.seed.exists():
        layout.set_writer_state(WriterState())


def set_password(servers: PostgreSqlServers, writer: str, username: str, password: str) -> None:
    """Change the master user's password, which also restores its role. The server sees only the verifier.

    Unlike the administrator's other commits, this one waits for the write quorum, as a learner's commits do. Raise
    NotReachableError if there is no write quorum.
    """
    with (
        servers.sessions.cached_connection(writer, PASSWORD_TIMEOUT_SECONDS) as connection,
        connection.transaction(),
    ):
        connection.execute("SET LOCAL synchronous_commit = on")
        _alter_password(connection, username, password)
        _grant_master_role(connection, username)


def _alter_password(connection: AdminConnection, username: str, password: str) -> None:
    connection.execute(t"ALTER ROLE {username:i} PASSWORD {scram_verifier(connection, username, password):l}")


def _grant_master_role(connection: AdminConnection, username: str) -> None:
    connection.execute(t"GRANT rds_superuser TO {username:i} WITH ADMIN OPTION")


def set_iam_login(servers: PostgreSqlServers, writer: str, username: str, enabled: bool) -> None:
    """Grant `rds_iam` to a user and remove its password, or revoke `rds_iam`. Raise as `set_password` does."""
    with (
        servers.sessions.cached_connection(writer, PASSWORD_TIMEOUT_SECONDS) as connection,
        connection.transaction(),
    ):
        connection.execute("SET LOCAL synchronous_commit = on")
        if enabled:
            _replace_password_with_iam(connection, username)
            return
        # Each grantor's grant has to be revoked separately.
        for (grantor,) in connection.execute(IAM_GRANTORS_SQL, (username,)).fetchall():
            connection.execute(t"REVOKE rds_iam FROM {username:i} GRANTED BY {grantor:i} CASCADE")


def _replace_password_with_iam(connection: AdminConnection, username: str) -> None:
    # With this grantor, the master user can revoke the membership, as on Aurora (FACTS 13.30).
    connection.execute(t"GRANT rds_iam TO {username:i} GRANTED BY rds_superuser")
    connection.execute(t"ALTER ROLE {username:i} PASSWORD NULL")


def _cancel_promotion(servers: PostgreSqlServers, successor: str) -> None:
    """Cancel an unfinished promotion. Raise NotTheWriterError if the successor has already been promoted.

    PostgreSQL removes `standby.signal` before a promoted server can write. So if the file exists and the server is
    dead, the server hasn't written anything.
    """
    layout = servers.layout
    if not layout.data_dir(successor).exists():
        return
    if layout.is_standby(successor):
        servers.kill(successor)
    if not layout.is_standby(successor):
        raise NotTheWriterError(f"{successor} has been promoted: finish its promotion first.")
    servers.remove_slots(layout.data_dir(successor))
    layout.set_writer_state(WriterState(layout.writer_state().writer))


def _connect_for_bootstrap(servers: PostgreSqlServers, writer: str, template: Path) -> AdminConnection | None:
    """Connect as the administrator with the template's password. Return None if it has been changed.

    Raise NotReachableError or ClusterError.
    """
    for password in chain(servers.template.candidate_passwords(template), [servers.password]):
        connection = _try_password(servers, writer, password)
        if connection is None:
            continue
        if password != servers.password:
            return connection
        connection.close()
        return None
    return _reset_admin_password(servers, writer)


def _reset_admin_password(servers: PostgreSqlServers, writer: str) -> AdminConnection:
    """Set a new administrator password in single-user mode, and return a connection.

    This is needed if the password was lost together with the template, as in a home that was copied without its
    templates. Raise ToolError, ServerStartError or ClusterError.
    """
    layout = servers.layout
    password = secrets.token_urlsafe(24)
    record = layout.instance_record(writer)
    assert record is not None, "the writer has been started, so it has a record"
    servers.stop(writer)
    # No storage node is attached, so a commit must not wait for one.
    single_user_options = ("-c", "synchronous_standby_names=", "-c", "shared_preload_libraries=")
    command = (
        "postgres",
        "--single",
        "-F",
        "-D",
        str(layout.data_dir(writer)),
        *single_user_options,
        "template1",
    )
    statement = sql.as_string(t"ALTER ROLE {ADMIN_USER:i} PASSWORD {password:l}\n")
    servers.runtime.run_tool(layout.folder, *command, stdin=statement)
    servers.start(record.spec, reader=False)
    connection = _try_password(servers, writer, password)
    if connection is None:
        raise ClusterError(f"The administrator cannot log in to the cluster volume in {layout.folder}.")
    return connection


def _try_password(servers: PostgreSqlServers, writer: str, password: str) -> AdminConnection | None:
    """Connect as the administrator, or return None if the password is wrong. Raise NotReachableError."""
    timeout = StallTimeout(START_TIMEOUT_SECONDS)
    while True:
        try:
            return connections.connect(servers.require_running(writer).address, password)
        except psycopg.OperationalError as error:
            if WRONG_PASSWORD_ERROR in str(error):
                return None
            if timeout.expired() or not any(text in str(error) for text in STARTUP_ERRORS):
                raise not_responding_error(writer, first_error_line(error)) from error
        sleep(POLL_SECONDS)


def _create_initial_objects(
    connection: AdminConnection, master: MasterUser, database: str | None, passwords: Mapping[str, str]
) -> None:
    """Create the master user and the first database, then set the passwords of the lab's own users."""
    initial_databases = ["postgres", "template1"]
    if database is not None and database not in initial_databases:
        initial_databases.append(database)
        # Outside a transaction, as PostgreSQL requires. An earlier attempt may have created it.
        exists = connection.execute("SELECT FROM pg_database WHERE datname = %s", (database,)).fetchall()
        if not exists:
            connection.execute(t"CREATE DATABASE {database:i}")
    with connection.transaction():
        # The master user's password gets the usual number of SCRAM iterations. The lab's own passwords need only one,
        # because they are long and random.
        connection.execute(
            t"CREATE ROLE {master.username:i} LOGIN CREATEDB CREATEROLE VALID UNTIL 'infinity'"
        )
        _alter_password(connection, master.username, master.password)
        _grant_master_role(connection, master.username)
        if master.uses_iam:
            _replace_password_with_iam(connection, master.username)
        # As on Aurora, the master user owns a cluster's initial databases, except the administrator's.
        for name in initial_databases:
            connection.execute(t"ALTER DATABASE {name:i} OWNER TO {master.username:i}")
        if connection.info.server_version >= 160000:
            connection.execute("SET LOCAL scram_iterations = 1")
        for user, user_password in passwords.items():
            _alter_password(connection, user, user_password)


def restore_volume(
    servers: PostgreSqlServers,
    archive: BackupArchive,
    source: RestoreSource,
    master: MasterUser,
    database: str | None,
) -> None:
    """Create the seed from an image, in full or up to a recovery target (FACTS 11.2, 11.3).

    `master` and `database` are only created if the image lacks them. The new volume's backup starts with hard links
    to the image's base backup and WAL, so it takes no space.

    Restartable, because the volume exists only after the final rename. Raise BackupError, ServerStartError, ToolError
    or ClusterError.
    """
    layout = servers.layout
    runtime = servers.runtime
    if has_volume(servers):
        return
    layout.create_folders()
    servers.install_secrets()
    kill_servers_below(runtime, layout.volume)
    servers.remove_stale_files(*layout.all_stale_files())
    replication_password = generate_replication_password(servers)
    temp_dir = layout.temp_path(layout.seed)
    server = wal_replay.restore_image(servers, source.image, temp_dir, source.until)
    try:
        login = wal_replay.try_connect_as_admin(servers, server)
        if login is None:
            raise ClusterError("The administrator cannot log in to the restored volume.")
        connection, is_bootstrapped = login
        with connection:
            if is_bootstrapped:
                _alter_password(connection, REPLICATION_USER, replication_password)
                drop_deployment_objects(server.address, servers.password)
            ((lsn,),) = connection.execute("SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint")
    finally:
        server.stop()
        server.kill()
    pg_wal = temp_dir / "pg_wal"
    archive.initialize_from_image(source.image, pg_wal, wal.last_written_segment(pg_wal), time())
    # The replayed and the preallocated segments are no longer needed, and may be most of the volume.
    wal.trim_to_checkpoint(pg_wal, wal_replay.read_redo_segment(servers, temp_dir))
    layout.set_writer_limits(read_image_manifest(source.image).limits)
    template = servers.template.ensure_data_dir()
    if is_bootstrapped:
        layout.set_bootstrap_record(BootstrapRecord(template, ""))
    else:
        layout.set_bootstrap_record(BootstrapRecord(template, "", master, database, replication_password))
    if source.clone:
        layout.set_clone_fingerprint(fingerprint_volume(temp_dir, lsn))
    servers.remove_stale_files(temp_dir.with_name(f"{temp_dir.name}.log"))
    runtime.flush(temp_dir)
    temp_dir.rename(layout.seed)
