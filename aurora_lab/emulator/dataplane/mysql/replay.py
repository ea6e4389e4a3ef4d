"""Restores a volume from an image: a copy of its base, on which a server replays the binary log up to a moment.

The server takes the files for a relay log. Its replication applies them, and skips the transactions that the base has
already. It doesn't notice log that is missing, so that is checked here: a restore is complete, or it fails.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path

from pymysql.cursors import Cursor

from aurora_lab.emulator.dataplane.archive import BackupError
from aurora_lab.emulator.dataplane.layout import copy_file
from aurora_lab.emulator.dataplane.mysql import binlog
from aurora_lab.emulator.dataplane.mysql.backup import forget_log, read_end
from aurora_lab.emulator.dataplane.mysql.scheduled_events import EventStatuses, concerns_events
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers
from aurora_lab.emulator.dataplane.mysql.sessions import connect
from aurora_lab.emulator.dataplane.mysql.template import options
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.runtime.base import ServerSpec
from aurora_lab.emulator.runtime.disk import is_full
from aurora_lab.emulator.runtime.patience import wait_until
from aurora_lab.emulator.runtime.ports import free_server_port

CHANNEL = "replay"
REPLAY_SECONDS = 60.0
"""How long a server may do nothing while it replays."""
STATEMENT_SECONDS = 600.0
_DONE = "has read all relay log"


@dataclass(slots=True)
class Run:
    """Log files that are replayed in one go: those between two resets of the binary log."""

    files: dict[Path, int] = field(default_factory=dict)
    """With the number of bytes to replay."""
    previous: str = ""
    """The GTIDs that the newest file says came before it."""
    intervals: dict[str, list[range]] = field(default_factory=dict)
    """The GTIDs in the files, by server."""
    event_ddl: list[binlog.Transaction] = field(default_factory=list)
    last_commit: float = 0.0

    def add(self, transaction: binlog.Transaction) -> None:
        self.last_commit = max(self.last_commit, transaction.committed)
        if transaction.statement and concerns_events(transaction.statement):
            self.event_ddl.append(transaction)
        if transaction.gtid is not None:
            server, number = transaction.gtid
            intervals = self.intervals.setdefault(server, [])
            first = intervals.pop().start if intervals and intervals[-1].stop == number else number
            intervals.append(range(first, number + 1))

    def gtids(self) -> str:
        """What the server has to have executed afterwards."""
        own = (f"{server}:{each[0]}-{each[-1]}" for server, all_ in self.intervals.items() for each in all_)
        return ",".join(filter(None, (self.previous, *own)))


def restore(servers: MySqlServers, image: Path, until: float | None) -> Path:
    """A new data directory with an image's data, as they were at `until`.

    Raises BackupError if the log doesn't lead there; ServerStartError, ClusterError.
    """
    runs = plan(image, until)
    making = servers.layout.new(servers.layout.seed)
    servers.runtime.copy_tree(image / "base", making)
    forget_log(making)
    if runs:
        _replay(servers, making, runs)
    return making


def plan(image: Path, until: float | None) -> list[Run]:
    """The log of an image up to the first transaction that was committed after `until`. Raises BackupError."""
    runs: list[Run] = []
    files = binlog.log_files(image / "log")
    for file in _without_gaps(files):
        if not runs or binlog.begins_anew(file):
            runs.append(Run())
        run = runs[-1]
        run.files[file], run.previous = file.stat().st_size, binlog.previous_gtids(file) or run.previous
        for transaction in binlog.read_transactions(file):
            if until is not None and transaction.committed > until:
                run.files[file] = transaction.position
                return runs
            if transaction.complete:
                run.add(transaction)
            else:  # the writer was writing it, or died then: it was not acknowledged
                run.files[file] = transaction.position
    reached = (files[-1].name, files[-1].stat().st_size) if files else ("", 0)
    if (end := read_end(image)) is not None and reached < end:
        raise BackupError(
            f"The backup's binary log ends before position {end[1]} of {end[0]}, which it once had."
        )
    return runs


def _without_gaps(files: Sequence[Path]) -> Iterator[Path]:
    """Raises BackupError when the iteration gets to a missing file."""
    yield from files[:1]
    for before, file in pairwise(files):
        if file.name != (expected := binlog.name(binlog.number(before.name) + 1)):
            raise BackupError(f"The binary log file {expected} is missing from the backup.")
        yield file


def _replay(servers: MySqlServers, data: Path, runs: Sequence[Run]) -> None:
    _put_relay_log(servers, data, runs[0])
    servers.install_secrets()
    tls = servers.layout.certificate, servers.layout.key
    settings = options(
        {},
        identifier="replay",
        version=servers.template.version,
        reader=True,
        name="replay",
        tls=tls,
        data=data,
    )
    settings["event-scheduler"] = "DISABLED"  # what events did is in the log
    settings["innodb-strict-mode"] = "OFF"  # the writer may have had that, and has accepted every statement
    with servers.taking_over(data) as more:
        spec = ServerSpec("replay", servers.layout.folder, data, free_server_port(), {**settings, **more})
        server = servers.runtime.start(spec)
    try:
        with (
            connect(server.address, servers.password, tls[0], seconds=STATEMENT_SECONDS) as connection,
            connection.cursor() as cursor,
        ):
            events = EventStatuses(cursor)
            for number, run in enumerate(runs):
                if number:
                    # The server has to forget the transactions of the run before: the next one's have their GTIDs.
                    cursor.execute(servers.reset_log)
                    _put_relay_log(servers, data, run)
                for each in run.event_ddl:
                    if each.gtid is None or _not_executed(cursor, "{}:{}".format(*each.gtid)):
                        events.track(each.schema, each.statement)
                _apply(cursor)
                if missing := _not_executed(cursor, run.gtids()):
                    raise BackupError(f"The backup's binary log lacks the transactions {missing}.")
            events.restore(max(run.last_commit for run in runs))
    finally:
        server.stop()
    (data / "auto.cnf").unlink(missing_ok=True)


def _not_executed(cursor: Cursor, gtids: str) -> str:
    cursor.execute("SELECT GTID_SUBTRACT(%s, @@global.gtid_executed)", (gtids,))
    ((missing,),) = cursor.fetchall()
    return " ".join(missing.split())


def _apply(cursor: Cursor) -> None:
    """Apply the relay log that is there. Raises BackupError, ClusterError."""
    cursor.execute(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST = 'none', RELAY_LOG_FILE = %s, RELAY_LOG_POS = 4 "
        f"FOR CHANNEL '{CHANNEL}'",
        (_name(1),),
    )
    cursor.execute(f"START REPLICA SQL_THREAD FOR CHANNEL '{CHANNEL}'")
    status: dict[str, object] = {}

    def done() -> bool:
        cursor.execute(f"SHOW REPLICA STATUS FOR CHANNEL '{CHANNEL}'")
        status.update(
            zip((column[0] for column in cursor.description), cursor.fetchone() or (), strict=False)
        )
        if status.get("Last_SQL_Errno"):
            error = ClusterError(f"The log could not be replayed: {status['Last_SQL_Error']}")
            raise error if is_full(error) else BackupError(str(error))  # only a full disk is worth a retry
        return _DONE in str(status.get("Replica_SQL_Running_State"))

    def progress() -> str:
        cursor.execute("SHOW GLOBAL STATUS LIKE 'Innodb_data_written'")
        return f"{status.get('Relay_Log_File')} {status.get('Relay_Log_Pos')} {cursor.fetchall()}"

    if not wait_until(done, REPLAY_SECONDS, 0.02, progress):
        raise ClusterError(f"The log was not replayed: nothing has moved for {REPLAY_SECONDS:g} s.")
    cursor.execute(f"STOP REPLICA FOR CHANNEL '{CHANNEL}'")
    cursor.execute(f"RESET REPLICA ALL FOR CHANNEL '{CHANNEL}'")


def _put_relay_log(servers: MySqlServers, data: Path, run: Run) -> None:
    names = [_name(number) for number in range(1, len(run.files) + 1)]
    for name, (file, size) in zip(names, run.files.items(), strict=True):
        copy_file(file, data / name)
        with (data / name).open("r+b") as copied:
            copied.truncate(size)
    servers.runtime.write(data / f"relay-{CHANNEL}.index", "".join(f"./{name}\n" for name in names))


def _name(number: int) -> str:
    return f"relay-{CHANNEL}.{number:06}"
