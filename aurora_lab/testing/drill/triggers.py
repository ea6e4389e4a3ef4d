"""The drill's recorder for Aurora PostgreSQL. Triggers record each row in the transaction that writes it.

Logical decoding has two problems:

- The program would notice. With a publication for all tables, an UPDATE of a table without a key fails.
- An update has no old values without REPLICA IDENTITY FULL, which shows in dumps. So an amount that was added twice
  couldn't be detected.
"""

import math
import re
import secrets
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext, suppress
from functools import cached_property, partial
from importlib.resources import files
from pathlib import Path
from typing import Any

import psycopg
from psycopg.conninfo import make_conninfo
from psycopg.errors import InsufficientPrivilege

from aurora_lab.common.timeouts import wait_or_raise, wait_until
from aurora_lab.emulator.client import client
from aurora_lab.testing.cluster import JsonRows, ProgramCluster
from aurora_lab.testing.drill.positions import Point, Target
from aurora_lab.testing.drill.recorder import (
    MAX_COMPARED_ROWS,
    MAX_RECORDS,
    OPEN_TRANSACTION_SECONDS,
    RECORDER_USER,
    TRANSACTION_WAIT_SECONDS,
    RecordableCluster,
    Recorder,
    RefusalCounter,
    RowChange,
    TableColumn,
    UniqueIndex,
    execute_on_writer,
)
from aurora_lab.testing.temporary_region import ConnectParams, require_region_info
from aurora_lab.testing.write_probe import PostgreSqlProbe

HIDDEN_SCHEMA = "pg_catalog"
"""A superuser installs the recorder's objects here, where programs don't notice them."""
NAME_PREFIX = "lab_drill_"
ALLOW_CATALOG_CHANGES_SQL = "SET LOCAL allow_system_table_mods = on;"
UNINSTALL_SQL = f"""
DO $$
DECLARE known record;
BEGIN
    FOR known IN
        SELECT evtname, EXISTS (
            SELECT FROM pg_depend WHERE classid = 'pg_event_trigger'::regclass AND objid = trigger.oid AND deptype = 'e'
        ) AS hidden FROM pg_event_trigger AS trigger WHERE starts_with(evtname, '{RECORDER_USER}')
    LOOP
        IF known.hidden THEN
            EXECUTE format('ALTER EXTENSION plpgsql DROP EVENT TRIGGER %I', known.evtname);
        END IF;
        EXECUTE format('DROP EVENT TRIGGER %I', known.evtname);
    END LOOP;
    FOR known IN
        SELECT 'FUNCTION ' || oid::regprocedure AS name FROM pg_proc
        WHERE pronamespace = '{HIDDEN_SCHEMA}'::regnamespace AND starts_with(proname, '{NAME_PREFIX}')
        UNION ALL SELECT 'TABLE ' || oid::regclass FROM pg_class
        WHERE relnamespace = '{HIDDEN_SCHEMA}'::regnamespace AND starts_with(relname, '{NAME_PREFIX}') AND relkind = 'r'
    LOOP
        EXECUTE format('DROP %s CASCADE', known.name);
    END LOOP;
END $$;
DROP SCHEMA IF EXISTS {RECORDER_USER} CASCADE;
DROP ROLE IF EXISTS {RECORDER_USER}"""
SUBSCRIBED_PUBLICATIONS_SQL = """
SELECT pubname::text, slot_name::text FROM pg_publication, pg_replication_slots
WHERE puballtables AND database = current_database() AND plugin = 'pgoutput' ORDER BY 1, 2"""
NODES_TO_PAUSE = ("a1", "b1", "c1")
"""One storage node in each AZ. Without these three, no commit reaches its quorum."""
OTHER_COMMITS_SECONDS = 0.2
"""Once a commit is waiting for its quorum, how long the program's other workers have to reach theirs."""
ADMIN_DATABASE = "rdsadmin"
"""Programs can't connect to this database, and its pg_stat_statements view covers all databases."""

LONGEST_GAP_SQL = """
SELECT extract(epoch FROM max(gap))::float FROM (
    SELECT at - lag(at) OVER (ORDER BY at) AS gap FROM (
        SELECT to_timestamp(%s) AS at UNION ALL SELECT to_timestamp(%s)
        UNION ALL SELECT at FROM aurora_lab_drill.writes WHERE at BETWEEN to_timestamp(%s) AND to_timestamp(%s)
    ) AS moments
) AS gaps"""
STEADY_TABLES_SQL = """
SELECT qualified_name FROM (
    SELECT qualified_name, count(DISTINCT transaction) AS times, min(at) AS first, max(at) AS last
    FROM aurora_lab_drill.writes WHERE at BETWEEN to_timestamp(%s) AND to_timestamp(%s) GROUP BY qualified_name
) AS tables, to_timestamp(%s) AS now
WHERE times >= 4 AND now - last <= greatest(3 * (last - first) / times, '0.3 s')"""
"""Selects the tables that the program was still writing to regularly when the incident began."""
ACTIVE_TABLES_SQL = """
SELECT DISTINCT qualified_name FROM aurora_lab_drill.writes WHERE at > to_timestamp(%s)
UNION SELECT qualified_name FROM aurora_lab_drill.writes JOIN pg_stat_activity ON pid = session AND backend_start < at
WHERE at > to_timestamp(%s)"""
"""Selects the tables written after the first timestamp, or after the second by a session that is still open.

A session that is still open has survived the incident, and may simply have nothing more to write.
"""
BUCKET_COUNTS_SQL = """
SELECT floor((extract(epoch FROM at) - %s) / %s)::int, count(DISTINCT transaction) FROM aurora_lab_drill.writes
WHERE at BETWEEN to_timestamp(%s) AND to_timestamp(%s) GROUP BY 1"""
SESSION_COUNTS_SQL = """
SELECT count(DISTINCT transaction) FROM aurora_lab_drill.writes
WHERE at BETWEEN to_timestamp(%s) AND to_timestamp(%s) GROUP BY session"""
ROWS_SQL = f"""
SELECT transaction::text, session, extract(epoch FROM at)::float, qualified_name, operation, before, after,
    statement, digest
FROM aurora_lab_drill.writes WHERE at > to_timestamp(%s) AND at <= to_timestamp(%s::float)
ORDER BY at {{order}} LIMIT {MAX_COMPARED_ROWS}"""
PRUNE_SQL = f"""
WITH forgotten AS (
    DELETE FROM aurora_lab_drill.notes WHERE (SELECT count(*) FROM aurora_lab_drill.notes) > {MAX_RECORDS} RETURNING 1
)
SELECT 1 FROM forgotten LIMIT 1"""
UNACKNOWLEDGED_COMMITS_SQL = """
SELECT backend_xid::text FROM pg_stat_activity
WHERE wait_event = 'SyncRep' AND usename <> 'aurora_lab_drill' AND backend_xid IS NOT NULL"""
UNCOMMITTED_TABLES_SQL = f"""
SELECT DISTINCT qualified_name
FROM pg_stat_activity JOIN pg_locks USING (pid) JOIN aurora_lab_drill.names USING (relation)
WHERE usename = %s AND datname = current_database() AND backend_xid IS NOT NULL AND mode = 'RowExclusiveLock'
  AND state <> 'idle in transaction (aborted)' AND wait_event_type IS DISTINCT FROM 'Lock'
  AND xact_start < now() - interval '{OPEN_TRANSACTION_SECONDS} s' ORDER BY 1"""
DURABILITY_RISKS_SQL = """
SELECT 'synchronous_commit = off'
FROM aurora_lab_drill.asynchronous JOIN aurora_lab_drill.names USING (relation), CAST(%s AS text[]) AS tables
WHERE lower(name) = ANY(tables) OR tables = '{}' LIMIT 1"""
LOCK_SQL = "SELECT pg_advisory_lock(hashtext(%(writes)s), %(point)s)"
UNLOCK_SQL = "SELECT pg_advisory_unlock(hashtext(%(writes)s), %(point)s)"
RELOCK_SQL = f"{UNLOCK_SQL}, {LOCK_SQL.removeprefix('SELECT ')}"
"""A single request, so that only the transactions that are already waiting get in between."""
LOCK_WAITERS_SQL = """
SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND NOT granted
AND classid = hashtext(%(writes)s)::oid AND objid = %(point)s::int::oid"""
HAS_STOPPED_SQL = """
SELECT 1 FROM pg_stat_activity WHERE pid = %s AND (wait_event_type = 'Client' OR pg_blocking_pids(pid) <> '{}')"""
VOLATILE_COLUMNS_SQL = """
SELECT name, attname::text
FROM pg_class JOIN pg_attribute ON pg_class.oid = attrelid, aurora_lab_drill.qualify(relnamespace, relname) AS name
WHERE relkind IN ('r', 'p') AND attnum > 0 AND NOT attisdropped AND name = ANY(%s) AND (
    attidentity <> '' OR atttypid IN ('timestamptz'::regtype, 'timestamp'::regtype, 'time'::regtype)
    OR EXISTS (SELECT FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum AND adbin::text !~ '^.CONST ')
    OR EXISTS (SELECT FROM pg_index WHERE indrelid = attrelid AND indisunique AND attnum = ANY(indkey)))"""
"""Selects the columns that differ between retries of a write: keys, computed defaults and times."""
UNIQUE_INDEXES_SQL = """
SELECT name, array_agg(attname::text) FROM pg_index JOIN pg_class ON pg_class.oid = indrelid
JOIN pg_attribute ON attrelid = indrelid AND attnum = ANY(indkey),
    aurora_lab_drill.qualify(relnamespace, relname) AS name
WHERE name = ANY(%s) AND indisunique AND indpred IS NULL AND indexprs IS NULL
GROUP BY name, indexrelid, indisprimary ORDER BY indisprimary DESC"""
KEY_COLUMNS_SQL = """
SELECT DISTINCT attname::text FROM aurora_lab_drill.names JOIN pg_index ON indrelid = relation AND indisunique
JOIN pg_attribute ON attrelid = relation AND attnum = ANY (indkey) WHERE lower(name) = lower(%s) ORDER BY 1"""
# A json column may hold escapes that PostgreSQL can't convert to text: a lone surrogate, or NUL.
RECORDED_KEYS_SQL = r"""
SELECT DISTINCT stored_key FROM (
    SELECT regexp_replace(row::text, '\\u(0000|d[89a-f]..)', '\\ufffd', 'gi')::json ->> %s AS stored_key
    FROM aurora_lab_drill.notes, LATERAL (VALUES (before), (after)) AS rows (row)
    WHERE row IS NOT NULL
      AND relation IN (SELECT relation FROM aurora_lab_drill.names WHERE lower(name) = lower(%s))
) AS audit JOIN unnest(%s::text[]) AS key ON stored_key = key"""
PRESENT_KEYS_SQL = "SELECT * FROM aurora_lab_drill.present(%s, %s, %s::text[])"
TABLE_NAMES_SQL = """
SELECT relname::text FROM pg_class WHERE relkind IN ('r', 'p', 'v', 'm')
AND relnamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)"""
UNLOGGED_SEQUENCES_SQL = (
    "SELECT relfilenode::bigint FROM pg_class WHERE relkind = 'S' AND relpersistence = 'u'"
)
HAS_REPLAYED_SQL = "SELECT coalesce(pg_last_wal_replay_lsn() >= %s::pg_lsn, true)"
STATEMENT_COUNTS_SQL = (
    "SELECT query, calls FROM pg_stat_statements WHERE userid = (SELECT oid FROM pg_roles WHERE rolname = %s)"
)
"""pg_stat_statements counts only the calls that succeeded."""


def install_recorder(cluster: RecordableCluster) -> str:
    """Install the recording triggers in the program's database. Return the password of the recorder's role."""
    password = secrets.token_hex(12)
    folder = files(__package__)

    def run_scripts(*file_names: str) -> None:
        text = "\n".join(folder.joinpath(file_name).read_text(encoding="utf-8") for file_name in file_names)
        text = text.replace("{schema}", HIDDEN_SCHEMA if cluster.has_superuser else RECORDER_USER)
        text = text.replace("{password}", password)
        execute_on_writer(
            cluster,
            (ALLOW_CATALOG_CHANGES_SQL if cluster.has_superuser else "") + text,
        )

    uninstall_recorder(cluster)  # clean up after a drill that was killed
    _require_no_subscriber(cluster)
    try:
        run_scripts("recorder.sql", "new_tables.sql", *(["hidden.sql"] if cluster.has_superuser else []))
    except InsufficientPrivilege as error:
        if "event trigger" not in str(error):
            raise
        run_scripts("recorder.sql", "new_tables_polled.sql")
    return password


def _require_no_subscriber(cluster: RecordableCluster) -> None:
    """Raise RegionError if the recorder's rows might reach a subscriber, which would stop at the unknown table."""
    if rows := execute_on_writer(cluster, SUBSCRIBED_PUBLICATIONS_SQL):
        publication, slot = rows[0]
        raise client.RegionError(
            f"The publication {publication} is FOR ALL TABLES, so the tables that record your program's writes could "
            f"break the subscriber of the slot {slot}. Use another database, or a publication that lists its tables."
        )


def query_recorder(cluster: RecordableCluster, writer: str, sql: str, *values: Any) -> JsonRows:
    """Run a statement that refers to `aurora_lab_drill.NAME`, mapping those names to the installed objects."""
    schema = HIDDEN_SCHEMA if cluster.has_superuser else RECORDER_USER
    return cluster.execute_as_admin(
        writer, sql.replace(f"{RECORDER_USER}.", f"{schema}.{NAME_PREFIX}"), *values
    )


def uninstall_recorder(cluster: RecordableCluster, history_table: str = "") -> None:
    """Remove the recorder's objects. Keep the recorded writes in a table named `history_table`, if given."""
    if history_table:
        query_recorder(
            cluster,
            cluster.writer_and_readers()[0],
            f"CREATE TABLE {history_table} AS TABLE {RECORDER_USER}.writes",
        )
    execute_on_writer(cluster, UNINSTALL_SQL)


class TriggerRecorder(Recorder):
    """Records writes with triggers.

    Counting refusals and statements, and withholding commit acknowledgments, need a local `ProgramCluster`.
    """

    def __init__(self, cluster: RecordableCluster, conninfo: str = "") -> None:
        """`conninfo` is the connection string of the writer endpoint. A local cluster doesn't need it."""
        self._cluster = cluster
        self._conninfo = conninfo
        self._has_pg_stat_statements = False
        self._checkpointed_sequences: set[int] = set()

    @property
    def _local_cluster(self) -> ProgramCluster:
        assert isinstance(self._cluster, ProgramCluster)
        return self._cluster

    def _query_writer(self, sql: str, *values: Any) -> JsonRows:
        return query_recorder(self._cluster, self._cluster.writer_and_readers()[0], sql, *values)

    def start(self) -> None:
        local_options: ConnectParams = (
            {}
            if self._conninfo
            else {
                "host": self._local_cluster.endpoint,
                "hostaddr": require_region_info(self._local_cluster.home).address,
                "port": self._local_cluster.port,
                "dbname": self._cluster.login.database,
                "sslmode": "require",
            }
        )
        self._conninfo = make_conninfo(
            self._conninfo, **local_options, user=RECORDER_USER, password=install_recorder(self._cluster)
        )
        if self._needs_tokens:
            self._query_writer(f"GRANT rds_iam TO {RECORDER_USER}")

    @cached_property
    def _needs_tokens(self) -> bool:
        return isinstance(self._cluster, ProgramCluster) and not self._cluster.accepts_passwords

    def _current_conninfo(self) -> str:
        if not self._needs_tokens:
            return self._conninfo
        token = self._local_cluster.auth_token(self._local_cluster.endpoint, RECORDER_USER)
        return make_conninfo(self._conninfo, password=token)

    def stop(self, history_table: str = "") -> None:
        uninstall_recorder(self._cluster, history_table)
        if self._has_pg_stat_statements:
            self._query_admin_database(
                self._cluster.writer_and_readers()[0], "DROP EXTENSION IF EXISTS pg_stat_statements"
            )
            self._has_pg_stat_statements = False

    def prepare_for_fault(self) -> None:
        """Make the readers write new unlogged sequences to disk.

        In PostgreSQL 17.10, if a standby is promoted before it has written those sequences, their files contain zeros
        and the server reports "bad magic number in sequence". Aurora's readers aren't standbys, so they don't have this
        bug.
        """
        cluster = self._cluster
        new_sequences = (
            {relfilenode for (relfilenode,) in self._query_writer(UNLOGGED_SEQUENCES_SQL)}
            - self._checkpointed_sequences
            if cluster.has_superuser
            else set()
        )
        if new_sequences:
            self._query_writer("CHECKPOINT")
            ((lsn,),) = self._query_writer("SELECT pg_current_wal_flush_lsn()::text")
            for reader in cluster.writer_and_readers()[1]:
                wait_or_raise(partial(self._has_replayed, reader, lsn), f"{reader} has caught up")
                cluster.execute_as_admin(reader, "CHECKPOINT")
            self._checkpointed_sequences |= new_sequences

    def _has_replayed(self, reader: str, lsn: str) -> bool:
        return self._cluster.execute_as_admin(reader, HAS_REPLAYED_SQL, lsn) == [[True]]

    def start_probe(self) -> PostgreSqlProbe:
        return PostgreSqlProbe(self._current_conninfo)

    def prune_records(self) -> bool:
        return bool(self._query_writer(PRUNE_SQL))

    def longest_write_gap(self, begin: float, end: float) -> float:
        ((seconds,),) = self._query_writer(LONGEST_GAP_SQL, begin, end, begin, end)
        return float(seconds)

    def transactions_per_bucket(self, begin: float, end: float, width: float) -> dict[int, int]:
        return dict(map(tuple, self._query_writer(BUCKET_COUNTS_SQL, begin, width, begin, end)))

    def steadily_written_tables(self, begin: float, end: float) -> set[str]:
        return {str(table) for (table,) in self._query_writer(STEADY_TABLES_SQL, begin, end, end)}

    def active_tables(self, since: float, baseline_start: float) -> set[str]:
        return {str(table) for (table,) in self._query_writer(ACTIVE_TABLES_SQL, since, baseline_start)}

    def transactions_per_session(self, begin: float, end: float) -> list[int]:
        return [int(count) for (count,) in self._query_writer(SESSION_COUNTS_SQL, begin, end)]

    def row_changes(self, begin: float, end: float = math.inf, *, last: bool = False) -> Sequence[RowChange]:
        # JSON has no infinity, so the end is sent as text.
        rows = self._query_writer(ROWS_SQL.format(order="DESC" if last else "ASC"), begin, str(end))
        return [
            RowChange(transaction, session, at, table, operation, before or {}, after or {}, *write)
            for transaction, session, at, table, operation, before, after, *write in (
                rows[::-1] if last else rows
            )
        ]

    def volatile_columns(self, tables: list[str]) -> set[TableColumn]:
        return {(table, column) for table, column in self._query_writer(VOLATILE_COLUMNS_SQL, tables)}

    def unique_indexes(self, tables: list[str]) -> list[UniqueIndex]:
        return [(table, columns) for table, columns in self._query_writer(UNIQUE_INDEXES_SQL, tables)]

    def key_columns(self, table: str) -> list[str]:
        return [name for (name,) in self._query_writer(KEY_COLUMNS_SQL, table)]

    def find_stored_keys(self, table: str, column: str, keys: list[str]) -> set[str]:
        stored_keys = {value for (value,) in self._query_writer(RECORDED_KEYS_SQL, column, table, keys)}
        if missing := [key for key in keys if key not in stored_keys]:
            stored_keys |= {
                value for (value,) in self._query_writer(PRESENT_KEYS_SQL, table, column, missing)
            }
        return stored_keys

    def uncommitted_tables(self) -> list[str]:
        return [table for (table,) in self._query_writer(UNCOMMITTED_TABLES_SQL, self._cluster.login.user)]

    def list_durability_risks(self, tables: list[str]) -> list[str]:
        return [risk for (risk,) in self._query_writer(DURABILITY_RISKS_SQL, list(map(str.lower, tables)))]

    def start_refusal_counter(self) -> RefusalCounter:
        return _LoggedRefusalCounter(self._local_cluster).count_refusals

    def table_names(self) -> set[str]:
        return {name for (name,) in self._query_writer(TABLE_NAMES_SQL)}

    def _query_admin_database(self, instance: str, sql: str, *values: Any) -> JsonRows:
        params = {
            "instance": instance,
            "database": ADMIN_DATABASE,
            "sql": sql,
            "parameters": list(values) or None,
        }
        return list(client.call_lab_api(self._local_cluster.home, "sql", params)["rows"])

    def statement_counts(self, instance: str) -> JsonRows:
        if not self._has_pg_stat_statements:
            self._query_admin_database(
                self._cluster.writer_and_readers()[0], "CREATE EXTENSION IF NOT EXISTS pg_stat_statements"
            )
            self._has_pg_stat_statements = True
        return self._query_admin_database(instance, STATEMENT_COUNTS_SQL, self._cluster.login.user)

    @contextmanager
    def withhold_commit_acks(
        self, unacknowledged: set[str], seconds: float, target: Target | None = None
    ) -> Iterator[None]:
        """Pause three storage nodes. Commits then reach only the other three, one short of the write quorum."""
        cluster = self._local_cluster
        writer = self._cluster.writer_and_readers()[0]

        def find_waiting_commits() -> list[str]:
            return [str(row[0]) for row in cluster.execute_as_admin(writer, UNACKNOWLEDGED_COMMITS_SQL)]

        try:
            with self._hold(target) if target else nullcontext():
                for node in NODES_TO_PAUSE:
                    cluster.inject_fault("storage-node", node, "pause")
            if wait_until(find_waiting_commits, seconds):
                time.sleep(OTHER_COMMITS_SECONDS)
                unacknowledged.update(find_waiting_commits())
            yield
        finally:
            for node in NODES_TO_PAUSE:
                with suppress(client.RegionError):  # a node in an AZ that is down returns with its AZ
                    cluster.inject_fault("storage-node", node, "undo")

    @contextmanager
    def _hold(self, target: Target) -> Iterator[tuple[int, Point] | None]:
        """Hold a transaction at a position, or else before its commit. Yield its session and point, or None."""
        writes, point = target.position
        with psycopg.connect(self._current_conninfo(), autocommit=True, prepare_threshold=None) as connection:

            def execute(sql: str, lock: Point) -> list[Any]:
                params = {"writes": " ".join(writes), "point": int(lock)}
                return [row[0] for row in connection.execute(sql.encode(), params)]

            connection.execute("SET lock_timeout = '30s'")
            lock = Point.DURING_WRITE if point <= Point.AFTER_WRITE else Point.BEFORE_COMMIT
            for statement in (LOCK_SQL, *[RELOCK_SQL] * target.skip):
                execute(statement, lock)
                wait_until(lambda: execute(LOCK_WAITERS_SQL, lock), target.seconds)
            session = next(iter(execute(LOCK_WAITERS_SQL, lock)), None)
            if session is None or point != Point.AFTER_WRITE:
                yield None if session is None else (session, point)
                return
            # The program may have sent more already. No lock holds a read, so the program itself has to wait.
            execute(LOCK_SQL, Point.AFTER_WRITE)
            execute(LOCK_SQL, Point.BEFORE_COMMIT)
            with target.pause_program():
                execute(UNLOCK_SQL, lock)
                wait_until(lambda: self._query_writer(HAS_STOPPED_SQL, session), TRANSACTION_WAIT_SECONDS)
                is_committing = session in execute(LOCK_WAITERS_SQL, Point.BEFORE_COMMIT)
                yield session, Point.BEFORE_COMMIT if is_committing else point

    def interrupt_transaction(self, target: Target) -> tuple[Point | None, float]:
        with self._hold(target) as held:
            if held is None:
                return None, 0.0
            session, point = held
            struck_at = time.time()
            self._query_writer("SELECT pg_terminate_backend(%s)", session)
            # The signal is asynchronous: a session that got its lock now could still commit.
            wait_until(
                lambda: not self._query_writer("SELECT 1 FROM pg_stat_activity WHERE pid = %s", session),
                TRANSACTION_WAIT_SECONDS,
            )
            return point, struck_at

    def terminate_sessions(self) -> None:
        # In a notebook that is being graded, this statement runs as the program's user.
        statement = """SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
          WHERE usename = %s AND pid <> pg_backend_pid()"""
        self._query_writer(statement, self._cluster.login.user)


class _LoggedRefusalCounter:
    """Counts the program's errors that the servers have logged since this object was created."""

    READ_ONLY_ERROR = re.compile(rb":ERROR:  cannot execute .* in a read-only transaction")
    AUTHENTICATION_ERROR = re.compile(rb":FATAL:  (password|PAM|pam) authentication failed")

    def __init__(self, cluster: ProgramCluster) -> None:
        self._cluster = cluster
        self._start_offsets = {log: log.stat().st_size for log in self._log_files()}

    def count_refusals(self) -> tuple[int, int]:
        """Return the number of writes that a reader refused, and the number of refused logins."""
        log_prefix = f":{self._cluster.login.user}@{self._cluster.login.database}:".encode()
        refused_writes = refused_logins = 0
        for log in self._log_files():
            with log.open("rb") as file:
                file.seek(self._start_offsets.get(log, 0))
                for line in file:
                    if log_prefix in line:
                        refused_writes += bool(self.READ_ONLY_ERROR.search(line))
                        refused_logins += bool(self.AUTHENTICATION_ERROR.search(line))
        return refused_writes, refused_logins

    def _log_files(self) -> list[Path]:
        folder = self._cluster.home.data / "clusters"
        return sorted(folder.glob("*/instances/*.log"))
