"""The drill's recorder for Aurora MySQL. It reads the binlog, which has each row before and after a change.

It adds nothing to the program's database. Statement and error counts come from the performance schema, if that is
enabled.
"""

import math
import re
import secrets
import subprocess
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field
from functools import cached_property
from itertools import takewhile
from pathlib import Path
from typing import Any

import pymysql
from pymysql.constants import CLIENT

from aurora_lab.common.timeouts import load_factor, wait_until
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.dataplane.mysql.binlog import list_binlog_files
from aurora_lab.emulator.runtime.mysql.binaries import ensure_mysql_binaries
from aurora_lab.testing.cluster import JsonRows, MySqlCluster
from aurora_lab.testing.drill.positions import Point, Target
from aurora_lab.testing.drill.recorder import (
    MAX_COMPARED_ROWS,
    MAX_RECORDS,
    OPEN_TRANSACTION_SECONDS,
    RECORDER_USER,
    TRANSACTION_WAIT_SECONDS,
    TRUNCATE,
    Recorder,
    RefusalCounter,
    RowChange,
    RowValues,
    TableColumn,
    UniqueIndex,
    execute_on_writer,
)
from aurora_lab.testing.drill.stepping import Stepper, digest_statement
from aurora_lab.testing.write_probe import PROBE_TIMEOUT_SECONDS, DrillProbe, ProbeSession, longest_gap

SYSTEM_SCHEMAS = "('mysql', 'sys', 'performance_schema', 'information_schema')"
COLUMNS_SQL = f"""
SELECT table_schema, table_name, column_name, column_type LIKE '%unsigned%', column_key IN ('PRI', 'UNI')
    OR extra <> '' OR data_type IN ('datetime', 'timestamp', 'time')
FROM information_schema.columns WHERE table_schema NOT IN {SYSTEM_SCHEMAS} ORDER BY ordinal_position"""
UNIQUE_INDEXES_SQL = f"""
SELECT table_schema, table_name, index_name, column_name FROM information_schema.statistics
WHERE NOT non_unique AND column_name IS NOT NULL AND table_schema NOT IN {SYSTEM_SCHEMAS}
ORDER BY index_name <> 'PRIMARY'"""
SESSIONS_SQL = "SELECT id FROM information_schema.processlist WHERE user = %s AND state LIKE %s"
UNCOMMITTED_TABLES_SQL = f"""
SELECT DISTINCT object_schema, object_name FROM information_schema.innodb_trx
JOIN performance_schema.threads ON processlist_id = trx_mysql_thread_id
JOIN performance_schema.metadata_locks ON owner_thread_id = thread_id
WHERE processlist_user = %s AND object_type = 'TABLE' AND lock_type = 'SHARED_WRITE' AND trx_state = 'RUNNING'
  AND trx_rows_modified > 0 AND trx_started < now() - INTERVAL {OPEN_TRANSACTION_SECONDS} SECOND ORDER BY 1, 2"""
ERROR_COUNTS_SQL = """
SELECT error_number, sum_error_raised FROM performance_schema.events_errors_summary_global_by_error
WHERE error_number IN (1290, 1836, 1045)"""
ER_ACCESS_DENIED_ERROR = 1045
STATEMENT_COUNTS_SQL = """
SELECT digest_text, count_star - sum_errors FROM performance_schema.events_statements_summary_by_digest
WHERE schema_name = %s
UNION ALL SELECT sql_text, count_execute - sum_errors FROM performance_schema.prepared_statements_instances"""
SET_SYNC_DELAY_SQL = "SET GLOBAL binlog_group_commit_sync_delay = %s"
MAX_SYNC_DELAY_MICROSECONDS = 1_000_000
FIRST_EVENT_POSITION = 4

GTID_EVENT = re.compile(r"#\d{6} .*\tGTID\t.*\timmediate_commit_timestamp=(\d+)")
QUERY_EVENT = re.compile(r"#\d{6} .* end_log_pos (\d+) .*\tQuery\tthread_id=(\d+)")
USE_LINE = re.compile(r"use `(.*)`/\*!\*/;$")
TRUNCATE_LINE = re.compile(
    r"\s*(?:/\*.*?\*/\s*)*truncate\s+(?:table\s+)?(?:`?([^`.\s]+)`?\.)?`?([^`;\s]+)", re.IGNORECASE
)
ROWS_QUERY_EVENT = re.compile(r"#\d{6} .*\tRows_query")
"""The statement's text follows as comments. It is logged only with `binlog_rows_query_log_events`."""
STATEMENT_END = re.compile(r"#\d{6} .* flags: STMT_END_F")
EVENT_START = re.compile(r"# at \d+$")
XID_EVENT = re.compile(r"#\d{6} .* end_log_pos (\d+) .*\tXid = ")
TABLE_DDL_LINE = re.compile(r"(?!#).*\b(alter|drop|rename)\s+table\b", re.IGNORECASE)
ROW_CHANGE_LINE = re.compile(r"### (INSERT|UPDATE|DELETE)(?: INTO| FROM)? `(.*)`\.`(.*)`$")
COLUMN_VALUE_LINE = re.compile(r"###   @\d+=(.*?)(?: /\* [^']* is_null=\d \*/)?$")
SIGNED_AND_UNSIGNED = re.compile(r"(-\d+) \((\d+)\)")
"""The binlog doesn't record whether a number is signed, so `mysqlbinlog` prints both values."""


@dataclass(slots=True)
class RowEvent:
    """One changed row. The values are in column order, as `mysqlbinlog` prints them."""

    committed_at: float
    transaction: str
    session: int
    operation: str
    schema: str
    table: str
    before: list[str] = field(default_factory=list)
    after: list[str] = field(default_factory=list)
    statement: int = 1
    digest: str = ""


@dataclass(frozen=True, slots=True)
class Column:
    name: str
    unsigned: bool
    volatile: bool


@dataclass(frozen=True, slots=True)
class Transaction:
    committed_at: float
    end_position: int
    """The file position after the transaction, or 0 for a DDL statement."""
    events: list[RowEvent]


def parse_transactions(lines: Iterable[str]) -> Iterator[Transaction]:
    """Yield each complete transaction in the output of `mysqlbinlog -vv`."""
    events: list[RowEvent] = []
    values: list[str] = []
    commit_timestamp = ""
    session = 0
    statement = 0
    digest = ""
    database = ""
    query_end = 0
    lines = iter(lines)
    for line in lines:
        if match := COLUMN_VALUE_LINE.match(line):
            values.append(match[1])
        elif line in ("### SET", "### WHERE") and events:
            values = events[-1].after if line == "### SET" else events[-1].before
        elif match := ROW_CHANGE_LINE.match(line):
            operation, schema, table = (name.replace("``", "`") for name in match.groups())
            events.append(
                RowEvent(
                    int(commit_timestamp) / 1e6,
                    f"{commit_timestamp} {session}",
                    session,
                    operation,
                    schema,
                    table,
                    statement=statement or 1,
                    digest=digest,
                )
            )
        elif ROWS_QUERY_EVENT.match(line):
            text = takewhile(lambda line: not EVENT_START.match(line), lines)
            digest = digest_statement("\n".join(line[2:] for line in text))
        elif STATEMENT_END.match(line):  # a statement's rows are printed after the headers of all its events
            statement += 1
        elif match := GTID_EVENT.match(line):
            commit_timestamp = match[1]
            events = []
            statement = 0
            digest = ""
        elif match := QUERY_EVENT.match(line):
            query_end = int(match[1])
            session = int(match[2])
        elif match := USE_LINE.match(line):
            database = match[1]
        elif match := TRUNCATE_LINE.match(line):  # it is DDL, and so a transaction of its own
            at = int(commit_timestamp) / 1e6
            event = RowEvent(
                at, f"{commit_timestamp} {session}", session, TRUNCATE, match[1] or database, match[2]
            )
            event.digest = digest_statement(line)
            yield Transaction(at, query_end, [event])
        elif match := XID_EVENT.match(line):
            yield Transaction(
                int(commit_timestamp) / 1e6,
                int(match[1]),
                [event for event in events if event.schema != "mysql"],
            )
        elif TABLE_DDL_LINE.match(line) and commit_timestamp:
            yield Transaction(int(commit_timestamp) / 1e6, 0, [])


def parse_column_value(printed: str, *, unsigned: bool = False) -> Any:
    if printed.startswith("'"):
        raw = printed[1:-1].encode(errors="surrogateescape")
        return re.sub(rb"\\x(..)", lambda code: bytes.fromhex(code[1].decode()), raw).decode(errors="replace")
    if match := SIGNED_AND_UNSIGNED.fullmatch(printed):
        return int(match[2 if unsigned else 1])
    for number_type in (int, float):
        with suppress(ValueError):
            return number_type(printed)
    return None if printed == "NULL" else printed


class BinlogRecorder(Recorder):
    """Reads the program's writes from the writer's binlog with `mysqlbinlog`."""

    def __init__(self, cluster: MySqlCluster) -> None:
        self._cluster = cluster
        self._password = secrets.token_hex(12)
        self._events: list[RowEvent] = []
        self._file = Path()
        self._position = FIRST_EVENT_POSITION
        self._last_ddl_time = 0.0
        """The latest time at which a table's columns may have changed."""

    def _query_writer(self, sql: str, *values: Any) -> JsonRows:
        return execute_on_writer(self._cluster, sql, *values)

    def _qualify(self, schema: str, table: str) -> str:
        return table if schema == self._cluster.login.database else f"{schema}.{table}"

    def _connect(self, **options: Any) -> Any:
        return self._cluster.connect(user=RECORDER_USER, password=self._password, database=None, **options)

    def start(self) -> None:
        self.stop()  # clean up after a drill that was killed
        self._query_writer(f"CREATE USER {RECORDER_USER} IDENTIFIED BY %s", self._password)
        self._query_writer(f"GRANT RELOAD, PROCESS, CONNECTION_ADMIN, SELECT ON *.* TO {RECORDER_USER}")
        # The binlog is in the volume, so its path survives a failover.
        ((basename,),) = self._query_writer("SELECT @@log_bin_basename")
        name, self._position, *_ = self._query_writer("SHOW BINARY LOGS")[-1]
        self._file = Path(basename).with_name(name)

    def stop(self, history_table: str = "") -> None:
        assert not history_table
        if self._query_writer("SELECT @@binlog_group_commit_sync_delay") == [[MAX_SYNC_DELAY_MICROSECONDS]]:
            self._query_writer(SET_SYNC_DELAY_SQL, 0)  # a killed drill has left it set
        self._query_writer(f"DROP USER IF EXISTS {RECORDER_USER}")

    def start_probe(self) -> DrillProbe:
        return _MySqlProbe(self._connect)

    @cached_property
    def _mysqlbinlog_path(self) -> Path:
        return ensure_mysql_binaries(self._cluster.describe()["EngineVersion"]).path("mysqlbinlog")

    def _read_events(self) -> list[RowEvent]:
        """Read any new part of the binlog and return all events so far. May raise RegionError."""
        for file in [entry for entry in list_binlog_files(self._file.parent) if entry >= self._file]:
            if file != self._file:
                self._file = file
                self._position = FIRST_EVENT_POSITION
            options = ["--no-defaults", "-vv", "--base64-output=decode-rows"]
            command = [str(self._mysqlbinlog_path), *options, f"--start-position={self._position}", str(file)]
            # Ignore the exit code: mysqlbinlog fails on a last event that is still being written.
            result = subprocess.run(command, capture_output=True, check=False)
            if not result.stdout:
                raise RegionError(f"the binary log can't be read: {result.stderr.decode(errors='replace')}")
            for entry in parse_transactions(result.stdout.decode(errors="surrogateescape").split("\n")):
                self._events += entry.events
                if entry.end_position:
                    self._position = entry.end_position
                else:
                    self._last_ddl_time = entry.committed_at
        return self._events

    def _events_between(self, begin: float, end: float = math.inf) -> list[RowEvent]:
        return [event for event in self._read_events() if begin <= event.committed_at <= end]

    def _fetch_columns(self) -> dict[tuple[str, str], list[Column]]:
        """Return the current columns of each table, by (database, table)."""
        columns: dict[tuple[str, str], list[Column]] = {}
        for schema, table, name, unsigned, volatile in self._query_writer(COLUMNS_SQL):
            columns.setdefault((schema, table), []).append(Column(name, bool(unsigned), bool(volatile)))
        return columns

    def prune_records(self) -> bool:
        if too_many := len(self._events) > MAX_RECORDS:
            self._events = []
        return too_many

    def longest_write_gap(self, begin: float, end: float) -> float:
        return longest_gap(
            sorted([begin, end, *(event.committed_at for event in self._events_between(begin, end))])
        )

    def transactions_per_bucket(self, begin: float, end: float, width: float) -> dict[int, int]:
        commit_times = {event.transaction: event.committed_at for event in self._events_between(begin, end)}
        return Counter(int((at - begin) / width) for at in commit_times.values())

    def steadily_written_tables(self, begin: float, end: float) -> set[str]:
        """Return the tables that were written continuously, by the same rule as `triggers.STEADY_TABLES_SQL`."""
        commit_times: dict[str, set[float]] = {}
        for event in self._events_between(begin, end):
            commit_times.setdefault(self._qualify(event.schema, event.table), set()).add(event.committed_at)
        return {table for table, times in commit_times.items() if _is_steady(times, end)}

    def active_tables(self, since: float, baseline_start: float) -> set[str]:
        open_sessions = {
            session_id for (session_id,) in self._query_writer(SESSIONS_SQL, self._cluster.login.user, "%")
        }
        # A restarted server reuses session IDs.
        ((_, uptime),) = self._query_writer("SHOW GLOBAL STATUS LIKE 'Uptime'")
        server_start = time.time() - int(uptime)
        return {
            self._qualify(event.schema, event.table)
            for event in self._events_between(baseline_start)
            if event.committed_at > since
            or (event.session in open_sessions and event.committed_at > server_start)
        }

    def transactions_per_session(self, begin: float, end: float) -> list[int]:
        session_by_transaction = {
            event.transaction: event.session for event in self._events_between(begin, end)
        }
        return list(Counter(session_by_transaction.values()).values())

    def row_changes(self, begin: float, end: float = math.inf, *, last: bool = False) -> Sequence[RowChange]:
        columns = self._fetch_columns()

        def to_row_change(event: RowEvent) -> RowChange:
            table_columns = columns[event.schema, event.table]
            before = _name_values(table_columns, event.before)
            after = _name_values(table_columns, event.after)
            return RowChange(
                event.transaction,
                event.session,
                event.committed_at,
                self._qualify(event.schema, event.table),
                event.operation,
                before,
                after,
                event.statement,
                event.digest,
            )

        def fits_columns(event: RowEvent) -> bool:
            table_columns = columns.get((event.schema, event.table), [])
            return bool(table_columns) and len(event.after or event.before) in (0, len(table_columns))

        # After DDL, the values of earlier events can't be matched to columns.
        events = [
            event
            for event in self._read_events()
            if max(begin, self._last_ddl_time) < event.committed_at <= end and fits_columns(event)
        ]
        return [
            to_row_change(event)
            for event in (events[-MAX_COMPARED_ROWS:] if last else events[:MAX_COMPARED_ROWS])
        ]

    def volatile_columns(self, tables: list[str]) -> set[TableColumn]:
        keys = {(table, column) for table, columns in self.unique_indexes(tables) for column in columns}
        return keys | {
            (self._qualify(schema, table), column.name)
            for (schema, table), columns in self._fetch_columns().items()
            for column in columns
            if column.volatile
        }

    def unique_indexes(self, tables: list[str]) -> list[UniqueIndex]:
        indexes: dict[tuple[str, str], list[str]] = {}
        for schema, table, index, column in self._query_writer(UNIQUE_INDEXES_SQL):
            if (name := self._qualify(schema, table)) in tables:
                indexes.setdefault((name, index), []).append(column)
        return [(table, columns) for (table, _), columns in indexes.items()]

    def key_columns(self, table: str) -> list[str]:
        rows = self._query_writer(UNIQUE_INDEXES_SQL)
        return sorted({column for _, name, _, column in rows if name.lower() == table.lower()})

    def find_stored_keys(self, table: str, column: str, keys: list[str]) -> set[str]:
        names_by_table = {
            qualified_name: [table_column.name for table_column in table_columns]
            for qualified_name, table_columns in self._fetch_columns().items()
            if qualified_name[1].lower() == table.lower()
        }
        stored_keys = set[str]()
        for event in self._read_events():
            if event.table.lower() == table.lower():
                names = names_by_table.get((event.schema, event.table), [])
                for value in self._possible_keys(event, names, column):
                    stored_keys.add(str(parse_column_value(value)))
                    stored_keys.add(str(parse_column_value(value, unsigned=True)))
        missing = [key for key in keys if key not in stored_keys]
        for qualified_name, names in names_by_table.items():  # rows from before the drill have no events
            if missing and column in names:
                column_sql = _quote_identifier(column)
                table_sql = ".".join(map(_quote_identifier, qualified_name))
                query = f"SELECT CAST({column_sql} AS CHAR) FROM {table_sql} WHERE CAST({column_sql} AS CHAR) IN %s"
                stored_keys |= {key for (key,) in self._query_writer(query, missing)}
        return stored_keys & set(keys)

    def _possible_keys(self, event: RowEvent, names: list[str], column: str) -> Iterator[str]:
        """Yield an event's values of a column. If the table has changed since, the key may be in any column."""
        for values in (event.before, event.after):
            if len(values) == len(names) and column in names and event.committed_at > self._last_ddl_time:
                yield values[names.index(column)]
            else:
                yield from values

    def uncommitted_tables(self) -> list[str]:
        rows = self._query_writer(UNCOMMITTED_TABLES_SQL, self._cluster.login.user)
        return [self._qualify(schema, table) for schema, table in rows]

    def start_refusal_counter(self) -> RefusalCounter:
        def fetch_error_counts() -> dict[tuple[str, int], int]:
            counts: dict[tuple[str, int], int] = {}
            writer, readers = self._cluster.writer_and_readers()
            for instance in (writer, *readers):
                with suppress(RegionError):  # the instance is down
                    rows = self._cluster.execute_as_admin(instance, ERROR_COUNTS_SQL)
                    counts |= {(instance, error_number): int(count) for error_number, count in rows}
            return counts

        before = fetch_error_counts()

        def count_refusals() -> tuple[int, int]:
            writes = 0
            logins = 0
            for (instance, error_number), count in fetch_error_counts().items():
                baseline = before.get((instance, error_number), 0)
                # A restarted server counts from 0.
                increase = count - baseline if count >= baseline else count
                if error_number == ER_ACCESS_DENIED_ERROR:
                    logins += increase
                else:
                    writes += increase
            return writes, logins

        return count_refusals

    def table_names(self) -> set[str]:
        return {table for _, table in self._fetch_columns()}

    def statement_counts(self, instance: str) -> JsonRows:
        return self._cluster.execute_as_admin(instance, STATEMENT_COUNTS_SQL, self._cluster.login.database)

    @contextmanager
    def withhold_commit_acks(
        self, unacknowledged: set[str], seconds: float, target: Target | None = None
    ) -> Iterator[None]:
        """Delay the binlog's group commit by a second.

        A waiting commit is already in the binlog, so a new writer completes it.
        """
        cluster = self._cluster
        writer = self._cluster.writer_and_readers()[0]
        started_at = time.time()
        waiting: set[int] = set()

        def find_waiting_sessions() -> set[int]:
            query = (SESSIONS_SQL, cluster.login.user, "waiting for handler commit")
            waiting.update(session for (session,) in cluster.execute_as_admin(writer, *query))
            return waiting

        try:
            with self._hold(target) if target else nullcontext():
                cluster.execute_as_admin(writer, SET_SYNC_DELAY_SQL, MAX_SYNC_DELAY_MICROSECONDS)
            wait_until(find_waiting_sessions, seconds)
            yield
        finally:
            with suppress(RegionError):  # the setting was lost with the server
                cluster.execute_as_admin(writer, SET_SYNC_DELAY_SQL, 0)
        last_by_session = {event.session: event.transaction for event in self._events_between(started_at)}
        unacknowledged.update(last_by_session[session] for session in waiting & last_by_session.keys())

    @contextmanager
    def _hold(self, target: Target) -> Iterator[tuple[int, Point] | None]:
        with (
            closing(self._connect(client_flag=CLIENT.MULTI_STATEMENTS)) as connection,
            Stepper(connection.cursor(), self._cluster.login.user, target).hold() as held,
        ):
            yield held

    def interrupt_transaction(self, target: Target) -> tuple[Point | None, float]:
        with self._hold(target) as held:
            if held is None:
                return None, 0.0
            session, point = held
            struck_at = time.time()
            with suppress(RegionError):  # the session has just ended
                self._query_writer("KILL %s", session)
            # KILL is asynchronous: a session that got the lock now could still commit.
            wait_until(
                lambda: [session] not in self._query_writer(SESSIONS_SQL, self._cluster.login.user, "%"),
                TRANSACTION_WAIT_SECONDS,
            )
            return point, struck_at

    def terminate_sessions(self) -> None:
        for (session_id,) in self._query_writer(SESSIONS_SQL, self._cluster.login.user, "%"):
            with suppress(RegionError):  # the session has just ended
                self._query_writer("KILL %s", session_id)


def _is_steady(times: set[float], end: float) -> bool:
    """Return whether there were several commits, and the last one was within three usual intervals of `end`."""
    usual_interval = (max(times) - min(times)) / len(times)
    return len(times) >= 4 and end - max(times) <= max(3 * usual_interval, 0.3)


def _name_values(columns: list[Column], values: list[str]) -> RowValues:
    return {
        column.name: parse_column_value(value, unsigned=column.unsigned)
        for column, value in zip(columns, values, strict=False)
    }


def _quote_identifier(name: str) -> str:
    """Quote an identifier for a statement with parameters, in which `%` must be doubled."""
    return "`" + name.replace("`", "``").replace("%", "%%") + "`"


class _MySqlProbe(DrillProbe):
    """A probe that only reads, so that every new GTID on the writer belongs to the program."""

    def __init__(self, connect: Any) -> None:
        self._connect = connect
        super().__init__(self._heartbeat_session, errors=(OSError, pymysql.Error, RegionError))

    def _heartbeat_session(self) -> ProbeSession:
        seconds = 2 * PROBE_TIMEOUT_SECONDS * load_factor()
        previous_gtids = None
        with (
            closing(self._connect(connect_timeout=seconds, read_timeout=seconds)) as connection,
            connection.cursor() as cursor,
        ):
            while True:
                cursor.execute("SELECT @@super_read_only, @@global.gtid_executed")
                read_only, gtids = cursor.fetchone()
                if read_only:
                    return
                if previous_gtids not in (None, gtids):
                    self.last_program_write = time.time()
                previous_gtids = gtids
                yield
