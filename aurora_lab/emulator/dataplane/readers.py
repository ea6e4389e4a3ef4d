"""Creates readers, rewinds former writers into readers, and repoints readers at a new writer."""

import logging
import re
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path
from time import sleep

from aurora_lab.common.ports import is_port_free
from aurora_lab.common.timeouts import POLL_SECONDS, StallTimeout, wait_until
from aurora_lab.emulator.dataplane.cluster_servers import EventMessages
from aurora_lab.emulator.dataplane.connections import WRONG_PASSWORD_ERROR
from aurora_lab.emulator.dataplane.layout import STANDBY_SIGNAL, InstanceRecord, is_storage_server
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.template import parse_controldata_field, run_controldata
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    InstanceSpec,
    NotReachableError,
    NotTheWriterError,
)
from aurora_lab.emulator.dataplane.wal import backup_start_segment
from aurora_lab.emulator.dataplane.wal_archive import file_size
from aurora_lab.emulator.dataplane.wal_files import (
    complete_segments,
    copy_wal_for_lagging_nodes,
    segment_number,
)
from aurora_lab.emulator.runtime.base import ServerStartError, ToolError
from aurora_lab.emulator.runtime.errors import IpcLimitError
from aurora_lab.emulator.runtime.server_log import read_log_from

log = logging.getLogger(__name__)

STREAM_STALL_SECONDS = 8.0
"""How long a reader may make no progress toward streaming before it is recreated. Connecting takes about 20 ms."""
REPOINT_STALL_SECONDS = 0.5
"""How long to wait for one more reader to stream from a new writer, before handling the rest one by one."""
_CAUGHT_UP_READERS_SQL = """
    SELECT application_name FROM pg_stat_replication
    WHERE usename = 'rdsrepladmin' AND state = 'streaming' AND replay_lsn >= %s::pg_lsn
"""
_WAL_SENDER_SQL = (
    "SELECT pid FROM pg_stat_replication WHERE application_name = %s AND state IN ('catchup', 'streaming')"
)
_WAL_RECEIVER_SQL = """
    SELECT sender_host, sender_port FROM pg_stat_wal_receiver
    WHERE pg_last_wal_replay_lsn() >= %s::pg_lsn
"""
_REPLAY_LSN_SQL = "SELECT pg_last_wal_replay_lsn()::text"
UNRECOVERABLE_REPLICATION_ERROR = re.compile(
    ".*(requested WAL segment .* has already been removed"
    "|forked off current database system timeline"
    "|requested starting point .* is not in this server's history"
    "|is ahead of the WAL flush position"
    "|is behind recovery timeline"
    "|database system identifier differs"
    "|recovery has paused).*"
)
"""Matches server log lines that mean that a standby can never stream from its writer."""


def start_reader(servers: PostgreSqlServers, spec: InstanceSpec, writer: str) -> EventMessages:
    """Make an instance a reader that streams from the running writer, whatever its previous role.

    The methods are tried from the fastest to the slowest: repoint the running server, start it on its data, rewind a
    former writer's data, copy the template if the writer still has all later WAL, and take a base backup of the writer.

    Raise ServerStartError, NotReachableError, NotTheWriterError or ToolError.
    """
    name = spec.name
    layout = servers.layout
    _validate_writer_role(servers, name, writer)
    if not servers.is_compatible_data_dir(layout.data_dir(name)):
        servers.kill_and_remove_data(name)  # Its data is from before an upgrade.
    servers.save_spec(spec)
    servers.remove_stale_files(*layout.stale_files(layout.data_dir(name)))
    if servers.find(name) is not None:
        try:
            servers.wait_until_ready(name)
            if servers.is_in_recovery(name) and repoint_and_wait(servers, spec, writer):
                return ()
        except _WriterGoneError:
            raise
        except NotReachableError as error:
            # If the writer is running, the reader must be hung or have just exited.
            _require_running_writer(servers, name, writer, error)
        servers.kill(name)
    if layout.data_dir(name).exists() and not layout.is_standby(name):
        _rewind_former_writer(servers, name, writer)
    if layout.data_dir(name).exists() or _copy_template(servers, name, writer):
        try:
            return _start_and_stream(servers, spec, writer)
        except _WriterGoneError:
            raise
        except ClusterError as error:
            _require_running_writer(servers, name, writer, error)
            log.warning("%s Recreating the reader from the writer.", error)
            servers.kill(name)
        except ServerStartError as error:
            if isinstance(error, IpcLimitError) or not is_port_free("127.0.0.1", spec.port):
                raise
            log.warning("%s Recreating the reader from the writer.", error)
    _copy_writer(servers, name, writer)
    return _start_and_stream(servers, spec, writer)


def repoint_and_wait(servers: PostgreSqlServers, spec: InstanceSpec, writer: str) -> bool:
    """Repoint a running reader without a restart, and wait until it streams. Return False if that fails."""
    name = spec.name
    log_offset = file_size(servers.layout.server_log(name))
    if not repoint_reader(servers, name, writer) or not _wait_for_streaming(
        servers, name, writer, log_offset
    ):
        return False
    _enable_replica_lag(servers, name, servers.primary_conninfo(name, writer))
    return True


def repoint_reader(servers: PostgreSqlServers, name: str, writer: str) -> bool:
    """Point a running reader at the writer, without waiting. Return False if it needs a restart instead.

    Raise NotReachableError.
    """
    record = servers.layout.instance_record(name)
    limits = record.limits if record is not None else {}
    min_limits = servers.layout.writer_limits().current
    if any(limits.get(limit, 0) < value for limit, value in min_limits.items()):
        return False  # It would stop replaying, and only a restart can raise its limits.
    servers.write_postgresql_conf(name, primary=servers.primary_conninfo(name, writer))
    # Reload an unchanged file, too: the region may have been killed between writing it and reloading it.
    servers.require_running(name).reload()
    return True


def repoint_all_and_wait(servers: PostgreSqlServers, names: Collection[str], writer: str) -> set[str]:
    """Repoint running readers at a new writer, wait for them together, and return those that are streaming.

    Only the writer is queried, and all readers wait for the same LSN. A separate check for each reader would write WAL
    that all the others must also receive. Errors are ignored, because `start_reader` will hit and handle the same
    errors.
    """
    repointed: set[str] = set()
    streaming: set[str] = set()
    for name in names:
        with suppress(ClusterError):
            if repoint_reader(servers, name, writer):
                repointed.add(name)
    if not repointed:
        return set()
    try:
        end_lsn = servers.sessions.query_value(writer, servers.end_of_wal_query())

        def are_all_streaming() -> bool:
            streaming.update(
                name for (name,) in servers.sessions.query(writer, _CAUGHT_UP_READERS_SQL, end_lsn)
            )
            return repointed <= streaming

        wait_until(are_all_streaming, REPOINT_STALL_SECONDS, 4 * POLL_SECONDS, lambda: len(streaming))
        for name in repointed & streaming:
            _enable_replica_lag(servers, name, servers.primary_conninfo(name, writer))
    except ClusterError:
        return set()
    return repointed & streaming


def detach_readers(servers: PostgreSqlServers, exclude: Collection[str]) -> None:
    """Stop the running readers' replication, because their writer is about to be replaced. They stay open.

    Otherwise each would start a WAL receiver ten times a second, and slow down the promotion.
    """
    for name in (record.spec.name for record in running_readers(servers) if record.spec.name not in exclude):
        servers.write_postgresql_conf(name)
        if (server := servers.find(name)) is not None:
            server.reload()


def running_readers(servers: PostgreSqlServers) -> list[InstanceRecord]:
    layout = servers.layout
    records = [
        layout.instance_record(name)
        for name in layout.instance_names()
        if layout.is_standby(name)
        and not is_storage_server(name)
        and servers.is_compatible_data_dir(layout.data_dir(name))
    ]
    return [record for record in records if record is not None and servers.find(record.spec.name) is not None]


def restart_for_higher_limits(servers: PostgreSqlServers, limits: Mapping[str, int]) -> None:
    """Restart the readers whose limits are below `limits`, which the writer has or is about to have.

    Restartable: a file lists the readers to restart until all of them run again.
    """
    layout = servers.layout
    too_low = [
        record.spec.name
        for record in running_readers(servers)
        if any(record.limits.get(name, 0) < value for name, value in limits.items())
    ]
    # A reader that doesn't accept connections yet may be waiting for the writer's WAL, so restarting it here could
    # deadlock. Just stop it. It is started later, like any stopped reader.
    for name in [name for name in too_low if not _accepts_connections(servers, name)]:
        servers.stop(name)
        too_low.remove(name)
        layout.set_restarting_readers([other for other in layout.restarting_readers() if other != name])
    already_restarting = layout.restarting_readers()
    names = [*already_restarting, *(name for name in too_low if name not in already_restarting)]
    if not names:
        return
    layout.set_writer_limits(limits)
    layout.set_restarting_readers(names)
    for name in names:
        record = layout.instance_record(name)
        if name in too_low:
            servers.stop(name)
        if record is not None and layout.is_standby(name) and servers.find(name) is None:
            servers.start(record.spec, reader=True)
    layout.set_restarting_readers([])


def _accepts_connections(servers: PostgreSqlServers, name: str) -> bool:
    """Return whether a reader accepts connections, which means that it has reached a consistent state."""
    try:
        servers.is_in_recovery(name)
    except NotReachableError:
        return False
    return True


def reconfigure_readers(servers: PostgreSqlServers, writer: str) -> None:
    """Update the running readers' writer address and replica lag. Readers that are up to date are unaffected."""
    for record in running_readers(servers):
        name = record.spec.name
        conninfo = servers.primary_conninfo(name, writer)
        servers.write_postgresql_conf(name, primary=conninfo, with_replica_lag=True)
        server = servers.find(name)
        if server is not None:
            server.reload()


def _start_and_stream(servers: PostgreSqlServers, spec: InstanceSpec, writer: str) -> EventMessages:
    """Start a standby and wait until it streams. Raise ServerStartError or ClusterError."""
    log_offset = file_size(servers.layout.server_log(spec.name))
    conninfo = servers.primary_conninfo(spec.name, writer)
    try:
        messages = servers.start(spec, reader=True, primary=conninfo)
    except ServerStartError as error:
        if servers.find(writer) is not None:
            raise
        # A reader that starts from a base backup needs the WAL up to the end of that backup. Without the writer, it
        # may wait for that WAL forever.
        raise _writer_died_error(writer, spec.name) from error
    if not _wait_for_streaming(servers, spec.name, writer, log_offset):
        raise ClusterError(f"{spec.identifier} has started but does not stream from {writer}.")
    _enable_replica_lag(servers, spec.name, conninfo)
    return messages


def _enable_replica_lag(servers: PostgreSqlServers, name: str, conninfo: str) -> None:
    """Apply the replica lag to a reader that is already streaming.

    If the lag were applied before the reader streams, it would delay the reader's switch to the writer's timeline.
    """
    if servers.write_postgresql_conf(name, primary=conninfo, with_replica_lag=True):
        servers.reload(name)


def _wait_for_streaming(servers: PostgreSqlServers, name: str, writer: str, log_offset: int) -> bool:
    """Wait until a reader streams from the writer. Return False on a stall or an unrecoverable error.

    Only errors after `log_offset` in its server log count. Raise NotReachableError if either server has died.
    """
    writer_server = servers.require_running(writer)
    host, port = writer_server.peer_address
    # A new reader must replay the WAL up to here.
    try:
        end_lsn = servers.sessions.query_value(
            writer, _REPLAY_LSN_SQL if is_storage_server(writer) else servers.end_of_wal_query()
        )
    except NotReachableError as error:
        raise _WriterGoneError(
            f"The writer {writer} is not responding, so {name} is waiting for it."
        ) from error

    def is_streaming() -> bool:
        # The reader reports `streaming` as soon as it has connected, so check on the writer, too.
        if not servers.sessions.query(writer, _WAL_SENDER_SQL, name):
            return False
        try:
            rows = servers.sessions.query(name, _WAL_RECEIVER_SQL, end_lsn)
        except NotReachableError as error:
            if WRONG_PASSWORD_ERROR not in str(error):
                raise
            return False  # It has not yet replayed the administrator's password.
        return bool(rows) and tuple(rows[0]) == (host, port)

    def replay_lsn() -> object:
        with suppress(ClusterError):
            return servers.sessions.query(name, _REPLAY_LSN_SQL)[0]
        return None

    reason = f"no progress for {STREAM_STALL_SECONDS:g} s"
    timeout = StallTimeout(STREAM_STALL_SECONDS)
    while not timeout.expired(replay_lsn):
        # One positive check is enough, because streaming pauses briefly when the reader reaches the writer's
        # timeline.
        if is_streaming():
            return True
        if not writer_server.is_running():
            raise _writer_died_error(writer, name)
        new_lines = read_log_from(servers.layout.server_log(name), log_offset)
        if match := UNRECOVERABLE_REPLICATION_ERROR.search(new_lines):
            reason = match[0]
            break
        sleep(POLL_SECONDS)
    log.warning("%s does not stream from %s: %s", name, writer, reason)
    return False


def _validate_writer_role(servers: PostgreSqlServers, name: str, writer: str) -> None:
    state = servers.layout.writer_state()
    if state.writer != writer or state.successor is not None or name == writer:
        raise NotTheWriterError(
            f"{name} cannot replicate from {writer}: the writer is {state.writer or 'nobody'}"
            + (f", and {state.successor} is being promoted." if state.successor else ".")
        )
    if not is_storage_server(writer) and servers.is_in_recovery(writer):
        raise NotTheWriterError(
            f"{name} cannot replicate from {writer}, which has not become the writer yet."
        )


def _require_running_writer(servers: PostgreSqlServers, name: str, writer: str, error: ClusterError) -> None:
    """Raise _WriterGoneError if the writer isn't running. The reader then keeps its data and waits."""
    server = servers.find(writer)
    if server is None or not server.is_running():
        raise _writer_died_error(writer, name) from error


def _rewind_former_writer(servers: PostgreSqlServers, name: str, writer: str) -> None:
    """Turn a former writer's data directory into a standby's with pg_rewind.

    The directory has a temporary name during the rewind, because an interrupted rewind leaves it unusable. If the
    rewind fails, the data directory is removed, and the caller creates a new one.
    """
    layout = servers.layout
    runtime = servers.runtime
    # pg_rewind reads the new writer's control file, which names the new timeline only after a checkpoint.
    servers.sessions.query(writer, "CHECKPOINT", seconds=60.0)
    temp_dir = layout.temp_path(layout.data_dir(name))
    layout.data_dir(name).rename(temp_dir)
    # The server is dead, but in a container another process may have reused its process id.
    (temp_dir / "postmaster.pid").unlink(missing_ok=True)
    try:
        _run_crash_recovery(servers, temp_dir)
        source = servers.admin_conninfo(writer)
        options = ("--no-sync", "--no-ensure-shutdown", "-D", str(temp_dir), "--source-server", source)
        runtime.run_tool(layout.folder, "pg_rewind", *options)
        _require_wal_for_rewind(temp_dir, layout.data_dir(writer))
    except ToolError as error:
        log.warning("%s cannot be rewound and will be recreated: %s", name, error)
        runtime.remove_tree(temp_dir)
        return
    # pg_rewind changes nothing if the servers haven't diverged, as after a planned failover.
    servers.remove_slots(temp_dir)
    runtime.write(temp_dir / STANDBY_SIGNAL, "")
    servers.install_data_dir(temp_dir, layout.data_dir(name))


def _require_wal_for_rewind(rewound: Path, writer_data: Path) -> None:
    """Without all WAL since the last common checkpoint, the server would never become consistent."""
    label = rewound / "backup_label"
    if not label.exists():  # The servers haven't diverged.
        return
    needed = backup_start_segment(label)
    oldest = complete_segments(writer_data / "pg_wal")[0].name
    if segment_number(oldest) > segment_number(needed):
        raise ToolError(f"the writer has already removed the WAL segment {needed}")


def _run_crash_recovery(servers: PostgreSqlServers, data: Path) -> None:
    """Run crash recovery on a killed server's data directory. Raise ToolError.

    pg_rewind can do this itself, but only with a `postgres` of the same minor version, and the two may come from
    different packages.
    """
    root = servers.layout.folder
    control = run_controldata(servers.runtime, root, data)
    if not parse_controldata_field(control, "Database cluster state").startswith("shut down"):
        servers.runtime.run_tool(root, "postgres", "--single", "-F", "-D", str(data), "template1")


def _copy_template(servers: PostgreSqlServers, name: str, writer: str) -> bool:
    """Copy the volume's template for a reader. Return False if the writer lacks the WAL since then.

    In a young cluster this is several times faster than a base backup. Raise ToolError.
    """
    layout = servers.layout
    runtime = servers.runtime
    bootstrap = layout.bootstrap_record()
    if bootstrap is None or not bootstrap.first_segment or not bootstrap.template.is_dir():
        return False
    if not (layout.data_dir(writer) / "pg_wal" / bootstrap.first_segment).exists():
        return False
    temp_dir = layout.temp_path(layout.data_dir(name))
    if bootstrap.template == servers.template.ensure_data_dir():
        servers.template.copy_to(temp_dir)
    else:
        runtime.copy_tree(bootstrap.template, temp_dir)
    runtime.write(temp_dir / STANDBY_SIGNAL, "")
    servers.install_data_dir(temp_dir, layout.data_dir(name))
    return True


def _copy_writer(servers: PostgreSqlServers, name: str, writer: str) -> None:
    """Create a reader's data directory with a base backup of the writer. Raise ToolError.

    The old data stays until the copy is complete, because it may be the only copy left if the writer dies meanwhile.
    """
    layout = servers.layout
    runtime = servers.runtime
    temp_dir = layout.temp_path(layout.data_dir(name))
    try:
        servers.run_base_backup(name, writer, temp_dir)
        node_wal_dirs = [layout.volume / "nodes" / node for node in NODE_NAMES]
        copy_wal_for_lagging_nodes(
            runtime, layout.data_dir(writer) / "pg_wal", temp_dir / "pg_wal", node_wal_dirs
        )
        runtime.write(temp_dir / STANDBY_SIGNAL, "")
    except ToolError:
        runtime.remove_tree(temp_dir)
        raise
    data = layout.data_dir(name)
    trash = layout.temp_path(data)
    if data.exists():
        data.rename(trash)
    servers.install_data_dir(temp_dir, data)
    runtime.remove_tree(trash)


class _WriterGoneError(NotReachableError):
    """The reader has no writer to stream from. The reader itself is intact."""


def _writer_died_error(writer: str, reader: str) -> _WriterGoneError:
    return _WriterGoneError(f"The writer {writer} has died, so {reader} is waiting for the next one.")
