"""Restores a volume from a backup image, by replaying the binlog on a copy of its base backup.

The server reads the binlog files as a relay log. Its replication thread applies them, and skips transactions that the
base backup already has. MySQL doesn't notice missing transactions, so this module checks for them and fails an
incomplete restore.

Replication disables every scheduled event that it creates or alters, so events get back their status on the writer.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path

from pymysql.cursors import Cursor

from aurora_lab.common.disk import is_disk_full_error
from aurora_lab.common.ports import find_free_port
from aurora_lab.common.timeouts import wait_until
from aurora_lab.common.wording import one_line
from aurora_lab.emulator.dataplane.hard_links import copy_atomically
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.mysql import binlog
from aurora_lab.emulator.dataplane.mysql.backup import read_binlog_end, remove_binlog_and_uuid
from aurora_lab.emulator.dataplane.mysql.scheduled_events import EventStatusTracker, is_event_ddl
from aurora_lab.emulator.dataplane.mysql.server_options import build_server_options
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers
from aurora_lab.emulator.dataplane.mysql.sessions import connect
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.runtime.base import ServerSpec

CHANNEL = "replay"
REPLAY_STALL_SECONDS = 60.0
STATEMENT_TIMEOUT_SECONDS = 600.0
_RELAY_LOG_DONE = "has read all relay log"


@dataclass(slots=True)
class ReplayBatch:
    """The binlog files between two resets of the binlog, which are replayed together."""

    files: dict[Path, int] = field(default_factory=dict)
    """Maps each file to the number of bytes to replay."""
    previous_gtids: str = ""
    """The GTIDs that precede the newest file, according to its header."""
    intervals: dict[str, list[range]] = field(default_factory=dict)
    """The GTIDs in the files, by server."""
    event_ddl: list[binlog.Transaction] = field(default_factory=list)
    last_commit_at: float = 0.0

    def add_transaction(self, transaction: binlog.Transaction) -> None:
        self.last_commit_at = max(self.last_commit_at, transaction.committed_at)
        if transaction.statement and is_event_ddl(transaction.statement):
            self.event_ddl.append(transaction)
        if transaction.gtid is not None:
            server, number = transaction.gtid
            intervals = self.intervals.setdefault(server, [])
            first = intervals.pop().start if intervals and intervals[-1].stop == number else number
            intervals.append(range(first, number + 1))

    def expected_gtids(self) -> str:
        """Return the GTID set that the server must have executed after this batch."""
        batch_gtids = (
            f"{server}:{interval[0]}-{interval[-1]}"
            for server, intervals in self.intervals.items()
            for interval in intervals
        )
        return ",".join(filter(None, (self.previous_gtids, *batch_gtids)))


def restore_image(servers: MySqlServers, image: Path, until: float | None) -> Path:
    """Create and return a data directory with an image's data as of `until`.

    Raise BackupError if the binlog doesn't reach that time. Also raise ServerStartError or ClusterError.
    """
    batches = plan_replay(image, until)
    temp_dir = servers.layout.temp_path(servers.layout.seed)
    servers.runtime.copy_tree(image / "base", temp_dir)
    remove_binlog_and_uuid(temp_dir)
    if batches:
        _replay_batches(servers, temp_dir, batches)
    return temp_dir


def plan_replay(image: Path, until: float | None) -> list[ReplayBatch]:
    """Return the batches to replay, up to the first transaction committed after `until`. Raise BackupError."""
    batches: list[ReplayBatch] = []
    files = binlog.list_binlog_files(image / "log")
    for file in _require_consecutive(files):
        if not batches or binlog.has_no_previous_gtids(file):
            batches.append(ReplayBatch())
        batch = batches[-1]
        batch.files[file] = file.stat().st_size
        batch.previous_gtids = binlog.read_previous_gtids(file) or batch.previous_gtids
        for transaction in binlog.read_transactions(file):
            if until is not None and transaction.committed_at > until:
                batch.files[file] = transaction.position
                return batches
            if transaction.is_complete:
                batch.add_transaction(transaction)
            else:  # still being written, or cut off by a crash, so never acknowledged
                batch.files[file] = transaction.position
    reached = (files[-1].name, files[-1].stat().st_size) if files else ("", 0)
    if (end := read_binlog_end(image)) is not None and reached < end:
        raise BackupError(
            f"The backup's binary log is truncated: it ends before position {end[1]} of {end[0]}."
        )
    return batches


def _require_consecutive(files: Sequence[Path]) -> Iterator[Path]:
    """Yield the files, and raise BackupError on reaching a gap."""
    yield from files[:1]
    for previous, file in pairwise(files):
        if file.name != (expected := binlog.binlog_name(binlog.binlog_number(previous.name) + 1)):
            raise BackupError(f"The binary log file {expected} is missing from the backup.")
        yield file


def _replay_batches(servers: MySqlServers, data: Path, batches: Sequence[ReplayBatch]) -> None:
    _install_relay_log(servers, data, batches[0])
    servers.install_secrets()
    tls = servers.layout.certificate, servers.layout.key
    settings = build_server_options(
        {},
        identifier="replay",
        version=servers.template.version,
        reader=True,
        name="replay",
        tls=tls,
        data=data,
    )
    settings["event-scheduler"] = "DISABLED"  # the effects of events are already in the binlog
    settings["innodb-strict-mode"] = "OFF"  # the writer may have had strict mode off
    with servers.password_reset_options(data) as init_options:
        spec = ServerSpec(
            "replay", servers.layout.folder, data, find_free_port(), {**settings, **init_options}
        )
        server = servers.runtime.start(spec)
    try:
        with (
            connect(
                server.address, servers.password, tls[0], seconds=STATEMENT_TIMEOUT_SECONDS
            ) as connection,
            connection.cursor() as cursor,
        ):
            events = EventStatusTracker(cursor)
            for index, batch in enumerate(batches):
                if index:
                    # Reset the executed GTIDs, because this batch reuses those of the previous one.
                    cursor.execute(servers.reset_binlog_sql)
                    _install_relay_log(servers, data, batch)
                for transaction in batch.event_ddl:
                    if transaction.gtid is None or _missing_gtids(cursor, "{}:{}".format(*transaction.gtid)):
                        events.track_statement(transaction.schema, transaction.statement)
                _apply_relay_log(cursor)
                if missing := _missing_gtids(cursor, batch.expected_gtids()):
                    raise BackupError(f"The backup's binary log lacks the transactions {missing}.")
            events.restore_statuses(max(batch.last_commit_at for batch in batches))
    finally:
        server.stop()
    (data / "auto.cnf").unlink(missing_ok=True)


def _missing_gtids(cursor: Cursor, gtids: str) -> str:
    cursor.execute("SELECT GTID_SUBTRACT(%s, @@global.gtid_executed)", (gtids,))
    ((missing,),) = cursor.fetchall()
    return one_line(missing)


def _apply_relay_log(cursor: Cursor) -> None:
    """Apply the installed relay log, and wait until it is done. Raise BackupError or ClusterError."""
    cursor.execute(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST = 'none', RELAY_LOG_FILE = %s, RELAY_LOG_POS = 4 "
        f"FOR CHANNEL '{CHANNEL}'",
        (_relay_log_name(1),),
    )
    cursor.execute(f"START REPLICA SQL_THREAD FOR CHANNEL '{CHANNEL}'")
    status: dict[str, object] = {}

    def is_done() -> bool:
        cursor.execute(f"SHOW REPLICA STATUS FOR CHANNEL '{CHANNEL}'")
        status.update(
            zip((column[0] for column in cursor.description), cursor.fetchone() or (), strict=False)
        )
        if status.get("Last_SQL_Errno"):
            error = ClusterError(f"The binary log could not be replayed: {status['Last_SQL_Error']}")
            # Retry only if the disk is full. After any other error, the backup itself can't be replayed.
            raise error if is_disk_full_error(error) else BackupError(str(error))
        return _RELAY_LOG_DONE in str(status.get("Replica_SQL_Running_State"))

    def progress() -> str:
        cursor.execute("SHOW GLOBAL STATUS LIKE 'Innodb_data_written'")
        return f"{status.get('Relay_Log_File')} {status.get('Relay_Log_Pos')} {cursor.fetchall()}"

    if not wait_until(is_done, REPLAY_STALL_SECONDS, 0.02, progress):
        raise ClusterError(f"The binlog replay made no progress for {REPLAY_STALL_SECONDS:g} s.")
    cursor.execute(f"STOP REPLICA FOR CHANNEL '{CHANNEL}'")
    cursor.execute(f"RESET REPLICA ALL FOR CHANNEL '{CHANNEL}'")


def _install_relay_log(servers: MySqlServers, data: Path, batch: ReplayBatch) -> None:
    names = [_relay_log_name(number) for number in range(1, len(batch.files) + 1)]
    for name, (file, size) in zip(names, batch.files.items(), strict=True):
        copy_atomically(file, data / name)
        with (data / name).open("r+b") as copied:
            copied.truncate(size)
    servers.runtime.write(data / f"relay-{CHANNEL}.index", "".join(f"./{name}\n" for name in names))


def _relay_log_name(number: int) -> str:
    return f"relay-{CHANNEL}.{number:06}"
