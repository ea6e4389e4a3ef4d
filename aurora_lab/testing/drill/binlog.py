"""The drill's recorder for Aurora MySQL: it reads the binary log, which has each row before and after its change.

Nothing is added to the program's database. The performance schema counts its statements and errors, where it's on.
"""

from __future__ import annotations

import re
import secrets
import subprocess
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any

import pymysql

from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.dataplane.mysql.binlog import list_binlog_files
from aurora_lab.emulator.runtime.mysql.binaries import ensure_mysql_binaries
from aurora_lab.emulator.runtime.timeouts import load_factor, wait_until
from aurora_lab.testing.cluster import MySqlCluster
from aurora_lab.testing.drill.evidence import (
    ANSWER_SECONDS,
    MOST_NOTES,
    MOST_ROWS,
    WATCHER,
    Recorder,
    Refusals,
    Row,
)
from aurora_lab.testing.pulse import PATIENCE_SECONDS, DrillPulse, Session, longest_gap

OWN_SCHEMAS = "('mysql', 'sys', 'performance_schema', 'information_schema')"
COLUMNS = f"""
SELECT table_schema, table_name, column_name, column_type LIKE '%unsigned%', column_key IN ('PRI', 'UNI')
    OR extra <> '' OR data_type IN ('datetime', 'timestamp', 'time')
FROM information_schema.columns WHERE table_schema NOT IN {OWN_SCHEMAS} ORDER BY ordinal_position"""
UNIQUE = f"""
SELECT table_name, index_name, column_name FROM information_schema.statistics
WHERE NOT non_unique AND column_name IS NOT NULL AND table_schema NOT IN {OWN_SCHEMAS}"""
SESSIONS = "SELECT id FROM information_schema.processlist WHERE user = %s AND state LIKE %s"
BETWEEN_STATEMENTS = """
SELECT processlist_id FROM performance_schema.threads
JOIN performance_schema.metadata_locks ON owner_thread_id = thread_id
WHERE processlist_user = %s AND processlist_command = 'Sleep' AND lock_type = 'SHARED_WRITE'"""
"""Sessions that have written, and not committed yet."""
ERRORS = """
SELECT error_number, sum_error_raised FROM performance_schema.events_errors_summary_global_by_error
WHERE error_number IN (1290, 1836, 1045)"""
ACCESS_DENIED = 1045
STATEMENTS = """
SELECT digest_text, count_star - sum_errors FROM performance_schema.events_statements_summary_by_digest
WHERE schema_name = %s
UNION ALL SELECT sql_text, count_execute - sum_errors FROM performance_schema.prepared_statements_instances"""
DELAY = "SET GLOBAL binlog_group_commit_sync_delay = %s"
LONGEST_DELAY = 1_000_000
FIRST_EVENT = 4

BEGINS = re.compile(r"#\d{6} .*\tGTID\t.*\timmediate_commit_timestamp=(\d+)")
SESSION = re.compile(r"#\d{6} .*\tQuery\tthread_id=(\d+)")
ENDS = re.compile(r"#\d{6} .* end_log_pos (\d+) .*\tXid = ")
ALTERS = re.compile(r"(?!#).*\b(alter|drop|rename)\s+table\b", re.IGNORECASE)
CHANGE = re.compile(r"### (INSERT|UPDATE|DELETE)(?: INTO| FROM)? `(.*)`\.`(.*)`$")
VALUE = re.compile(r"###   @\d+=(.*)")
NEGATIVE = re.compile(r"(-\d+) \((\d+)\)")
"""The log doesn't say whether a number has a sign, so both are printed."""


@dataclass(slots=True)
class Note:
    """A row's change. Its values are as `mysqlbinlog` prints them, in the order of the columns."""

    at: float
    transaction: str
    session: int
    operation: str
    schema: str
    place: str
    before: list[str] = field(default_factory=list)
    after: list[str] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class Column:
    name: str
    unsigned: bool
    volatile: bool


@dataclass(frozen=True, slots=True)
class Transaction:
    at: float
    end: int
    """The position after it in the file; 0 for a statement that changes tables."""
    notes: list[Note]


def transactions(lines: Iterable[str]) -> Iterator[Transaction]:
    """Each whole transaction in what `mysqlbinlog --verbose` prints."""
    notes: list[Note] = []
    values: list[str] = []
    at, session = "", 0
    for line in lines:
        if found := VALUE.match(line):
            values.append(found[1])
        elif line in ("### SET", "### WHERE") and notes:
            values = notes[-1].after if line == "### SET" else notes[-1].before
        elif found := CHANGE.match(line):
            operation, schema, place = (name.replace("``", "`") for name in found.groups())
            notes.append(Note(int(at) / 1e6, f"{at} {session}", session, operation, schema, place))
        elif found := BEGINS.match(line):
            at, notes = found[1], []
        elif found := SESSION.match(line):
            session = int(found[1])
        elif found := ENDS.match(line):
            yield Transaction(
                int(at) / 1e6, int(found[1]), [note for note in notes if note.schema != "mysql"]
            )
        elif ALTERS.match(line) and at:
            yield Transaction(int(at) / 1e6, 0, [])


def value_of(printed: str, *, unsigned: bool = False) -> Any:
    if printed.startswith("'"):
        raw = printed[1:-1].encode(errors="surrogateescape")
        return re.sub(rb"\\x(..)", lambda code: bytes.fromhex(code[1].decode()), raw).decode(errors="replace")
    if both := NEGATIVE.fullmatch(printed):
        return int(both[2 if unsigned else 1])
    for kind in (int, float):
        with suppress(ValueError):
            return kind(printed)
    return None if printed == "NULL" else printed


class Binlog(Recorder):
    def __init__(self, cluster: MySqlCluster) -> None:
        self._cluster = cluster
        self._password = secrets.token_hex(12)
        self._notes: list[Note] = []
        self._file, self._position = Path(), FIRST_EVENT
        self._altered = 0.0
        """When the columns of a table may last have changed."""

    def _ask(self, sql: str, *values: Any) -> list[list[Any]]:
        return self._cluster.administrate(self._cluster.roles()[0], sql, *values)

    def _connect(self, **options: Any) -> Any:
        return self._cluster.connect(user=WATCHER, password=self._password, database=None, **options)

    def start(self) -> None:
        self.stop()  # what a drill left that was killed
        self._ask(f"CREATE USER {WATCHER} IDENTIFIED BY %s", self._password)
        self._ask(f"GRANT RELOAD, PROCESS, CONNECTION_ADMIN ON *.* TO {WATCHER}")
        self._ask(f"GRANT SELECT ON performance_schema.* TO {WATCHER}")
        # Whichever instance is the writer, it has its log in the volume.
        ((first,),) = self._ask("SELECT @@log_bin_basename")
        name, self._position, *_ = self._ask("SHOW BINARY LOGS")[-1]
        self._file = Path(first).with_name(name)

    def stop(self, notes: str = "") -> None:
        assert not notes
        self._ask(f"DROP USER IF EXISTS {WATCHER}")

    def pulse(self) -> DrillPulse:
        return _Pulse(self._connect)

    @cached_property
    def _program(self) -> Path:
        (shown,) = self._cluster.rds.describe_db_clusters(DBClusterIdentifier=self._cluster.name)[
            "DBClusters"
        ]
        return ensure_mysql_binaries(shown["EngineVersion"]).path("mysqlbinlog")

    def _read(self) -> list[Note]:
        """All notes, with what the log has got since the last time. Raises RegionError."""
        for file in [each for each in list_binlog_files(self._file.parent) if each >= self._file]:
            if file != self._file:
                self._file, self._position = file, FIRST_EVENT
            options = ["--no-defaults", "--verbose", "--base64-output=decode-rows"]
            command = [str(self._program), *options, f"--start-position={self._position}", str(file)]
            # It complains of a last event that is still being written.
            done = subprocess.run(command, capture_output=True, check=False)
            if not done.stdout:
                raise RegionError(f"the binary log can't be read: {done.stderr.decode(errors='replace')}")
            for each in transactions(done.stdout.decode(errors="surrogateescape").split("\n")):
                self._notes += each.notes
                self._position = each.end or self._position
                self._altered = self._altered if each.end else each.at
        return self._notes

    def _between(self, begin: float, end: float = float("inf")) -> list[Note]:
        return [note for note in self._read() if begin <= note.at <= end]

    def _columns(self) -> dict[tuple[str, str], list[Column]]:
        """The columns that each table has now, by its database and name."""
        found: dict[tuple[str, str], list[Column]] = {}
        for schema, table, name, unsigned, volatile in self._ask(COLUMNS):
            found.setdefault((schema, table), []).append(Column(name, bool(unsigned), bool(volatile)))
        return found

    def forget(self) -> bool:
        if many := len(self._notes) > MOST_NOTES:
            self._notes = []
        return many

    def longest_gap(self, begin: float, end: float) -> float:
        return longest_gap(sorted([begin, end, *(note.at for note in self._between(begin, end))]))

    def counts(self, begin: float, end: float, width: float) -> dict[int, int]:
        stored = {note.transaction: note.at for note in self._between(begin, end)}
        return Counter(int((at - begin) / width) for at in stored.values())

    def steady_tables(self, begin: float, end: float) -> set[str]:
        """By the rule of `triggers.STEADY`."""
        moments: dict[str, set[float]] = {}
        for note in self._between(begin, end):
            moments.setdefault(note.place, set()).add(note.at)
        return {
            place
            for place, times in moments.items()
            if len(times) >= 4 and end - max(times) <= max(3 * (max(times) - min(times)) / len(times), 0.3)
        }

    def tables_at_work(self, since: float, calm: float) -> set[str]:
        alive = {number for (number,) in self._ask(SESSIONS, self._cluster.login.user, "%")}
        # A new server gives out the same numbers again.
        ((_, uptime),) = self._ask("SHOW GLOBAL STATUS LIKE 'Uptime'")
        started = time.time() - int(uptime)
        return {
            note.place
            for note in self._between(calm)
            if note.at > since or (note.session in alive and note.at > started)
        }

    def sessions(self, begin: float, end: float) -> list[int]:
        stored = {note.transaction: note.session for note in self._between(begin, end)}
        return list(Counter(stored.values()).values())

    def rows(self, moment: float, *, earlier: bool = False) -> Sequence[Row]:
        columns = self._columns()

        def row(note: Note) -> Row:
            known = columns[note.schema, note.place]
            before, after = (
                {
                    column.name: value_of(value, unsigned=column.unsigned)
                    for column, value in zip(known, values, strict=False)
                }
                for values in (note.before, note.after)
            )
            return Row(note.transaction, note.place, note.operation, before, after)

        # After a table has changed, nobody knows which of the earlier values is which.
        notes = [
            note
            for note in self._read()
            if (note.at <= moment) == earlier
            and note.at > self._altered
            and len(note.after) == len(columns.get((note.schema, note.place), ())) > 0
        ]
        return [row(note) for note in (notes[-MOST_ROWS:] if earlier else notes[:MOST_ROWS])]

    def volatile(self, tables: list[str]) -> set[tuple[str, str]]:
        keys = {(table, column) for table, columns in self.unique(tables) for column in columns}
        return keys | {
            (table, column.name)
            for (_, table), columns in self._columns().items()
            for column in columns
            if column.volatile
        }

    def unique(self, tables: list[str]) -> list[tuple[str, list[str]]]:
        wanted, indexes = {table.lower() for table in tables}, dict[tuple[str, str], list[str]]()
        for table, index, column in self._ask(UNIQUE):
            if table.lower() in wanted:
                indexes.setdefault((table, index), []).append(column)
        return [(table, columns) for (table, _), columns in indexes.items()]

    def key_columns(self, table: str) -> list[str]:
        return sorted({column for _, columns in self.unique([table]) for column in columns})

    def stored(self, table: str, column: str, keys: list[str]) -> set[str]:
        tables = {
            place: known for place, known in self._columns().items() if place[1].lower() == table.lower()
        }
        seen, notes, changed = set[str](), self._read(), self._altered
        for note in notes:
            if note.place.lower() == table.lower():
                names = [each.name for each in tables.get((note.schema, note.place), [])]
                for values in filter(None, (note.before, note.after)):
                    # If a table has changed since, the key may be in any column.
                    same = len(values) == len(names) and column in names and note.at > changed
                    for value in [values[names.index(column)]] if same else values:
                        seen |= {str(value_of(value)), str(value_of(value, unsigned=True))}
        rest = [key for key in keys if key not in seen]
        for place, known in tables.items():  # rows from before the drill have no note
            if rest and column in (each.name for each in known):
                name, where = _quoted(column), ".".join(map(_quoted, place))
                present = f"SELECT CAST({name} AS CHAR) FROM {where} WHERE CAST({name} AS CHAR) IN %s"
                seen |= {key for (key,) in self._ask(present, rest)}
        return seen & set(keys)

    def refusals(self) -> Refusals:
        def counted() -> dict[tuple[str, int], int]:
            found: dict[tuple[str, int], int] = {}
            writer, readers = self._cluster.roles()
            for instance in (writer, *readers):
                with suppress(RegionError):  # it's away
                    rows = self._cluster.administrate(instance, ERRORS)
                    found |= {(instance, number): int(count) for number, count in rows}
            return found

        before = counted()

        def since() -> tuple[int, int]:
            logins: Counter[bool] = Counter()
            for key, count in counted().items():
                # A server that has started again counts from 0.
                logins[key[1] == ACCESS_DENIED] += count - (
                    was if (was := before.get(key, 0)) <= count else 0
                )
            return logins[False], logins[True]

        return since

    def tables(self) -> set[str]:
        return {table for _, table in self._columns()}

    def statements(self, instance: str) -> list[list[Any]]:
        return self._cluster.administrate(instance, STATEMENTS, self._cluster.login.database)

    @contextmanager
    def commits_on_their_way(self, untold: set[str]) -> Iterator[None]:
        """For a second, a commit is in the log, from which a new writer completes it, and waits for company."""
        cluster, writer, began = self._cluster, self._cluster.roles()[0], time.time()
        cluster.administrate(writer, DELAY, LONGEST_DELAY)
        try:
            asked = (SESSIONS, cluster.login.user, "waiting for handler commit")
            wait_until(lambda: cluster.administrate(writer, *asked), ANSWER_SECONDS)
            yield
        finally:
            with suppress(RegionError):  # the setting has gone with the server
                cluster.administrate(writer, DELAY, 0)
        last = {note.session: note.transaction for note in self._between(began)}
        untold.update(last.values())

    def cut(self) -> bool:
        with closing(self._connect()) as own, own.cursor() as cursor:

            def ends(sql: str, *values: str) -> bool:
                cursor.execute(sql, (self._cluster.login.user, *values))
                found = set(cursor.fetchall())
                for (number,) in found:
                    with suppress(pymysql.OperationalError):  # it has just ended
                        cursor.execute("KILL %s", (number,))
                return bool(found)

            if wait_until(lambda: ends(BETWEEN_STATEMENTS), ANSWER_SECONDS):
                return True
            cursor.execute("FLUSH TABLES WITH READ LOCK")
            return wait_until(lambda: ends(SESSIONS, "Waiting for % lock"), ANSWER_SECONDS)

    def end_sessions(self) -> None:
        for (number,) in self._ask(SESSIONS, self._cluster.login.user, "%"):
            with suppress(RegionError):  # it has just ended
                self._ask("KILL %s", number)


def _quoted(name: str) -> str:
    """A name for a statement with parameters."""
    return "`" + name.replace("`", "``").replace("%", "%%") + "`"


class _Pulse(DrillPulse):
    """It only reads, so each transaction that the writer has executed is the program's."""

    def __init__(self, connect: Any) -> None:
        self._connect = connect
        super().__init__(self._beat, errors=(OSError, pymysql.Error, RegionError))

    def _beat(self) -> Session:
        seconds, known = 2 * PATIENCE_SECONDS * load_factor(), None
        with (
            closing(self._connect(connect_timeout=seconds, read_timeout=seconds)) as own,
            own.cursor() as cursor,
        ):
            while True:
                cursor.execute("SELECT @@super_read_only, @@global.gtid_executed")
                refuses, executed = cursor.fetchone()
                if refuses:
                    return
                if known not in (None, executed):
                    self.program_wrote = time.time()
                known = executed
                yield
