"""The drill's recorder for Aurora PostgreSQL: triggers note each row in the transaction that stores it."""

from __future__ import annotations

import re
import secrets
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from importlib.resources import files
from pathlib import Path
from typing import Any, Protocol

from psycopg.conninfo import make_conninfo
from psycopg.errors import InsufficientPrivilege

from aurora_lab.emulator.client import client
from aurora_lab.emulator.runtime.timeouts import StallTimeout, wait_or_raise, wait_until
from aurora_lab.testing.cluster import Login, ProgramCluster
from aurora_lab.testing.drill.evidence import (
    ANSWER_SECONDS,
    MOST_NOTES,
    MOST_ROWS,
    WATCHER,
    Recorder,
    Refusals,
    Row,
)
from aurora_lab.testing.own_region import info_of
from aurora_lab.testing.pulse import PostgreSqlPulse

HIDDEN = "pg_catalog"
"""The schema where a superuser can put them, and nobody looks."""
PREFIX = "lab_drill_"
ALLOWED = "SET LOCAL allow_system_table_mods = on;"
REMOVAL = f"""
DO $$
DECLARE known record;
BEGIN
    FOR known IN
        SELECT evtname, EXISTS (
            SELECT FROM pg_depend WHERE classid = 'pg_event_trigger'::regclass AND objid = trigger.oid AND deptype = 'e'
        ) AS hidden FROM pg_event_trigger AS trigger WHERE starts_with(evtname, '{WATCHER}')
    LOOP
        IF known.hidden THEN
            EXECUTE format('ALTER EXTENSION plpgsql DROP EVENT TRIGGER %I', known.evtname);
        END IF;
        EXECUTE format('DROP EVENT TRIGGER %I', known.evtname);
    END LOOP;
    FOR known IN
        SELECT 'FUNCTION ' || oid::regprocedure AS name FROM pg_proc
        WHERE pronamespace = '{HIDDEN}'::regnamespace AND starts_with(proname, '{PREFIX}')
        UNION ALL SELECT 'TABLE ' || oid::regclass FROM pg_class
        WHERE relnamespace = '{HIDDEN}'::regnamespace AND starts_with(relname, '{PREFIX}') AND relkind = 'r'
    LOOP
        EXECUTE format('DROP %s CASCADE', known.name);
    END LOOP;
END $$;
DROP SCHEMA IF EXISTS {WATCHER} CASCADE;
DROP ROLE IF EXISTS {WATCHER}"""
NODES = ("a1", "b1", "c1")
"""A storage node in each AZ: without them no commit has its quorum."""
LOOK_SECONDS = 0.5
"""How long the database looks for a session that it can end, before it lets the others write on."""
OFFICE = "rdsadmin"
"""The database that no program can look into. The view of pg_stat_statements there shows all the others."""

LONGEST_GAP = """
SELECT extract(epoch FROM max(gap))::float FROM (
    SELECT at - lag(at) OVER (ORDER BY at) AS gap FROM (
        SELECT to_timestamp(%s) AS at UNION ALL SELECT to_timestamp(%s)
        UNION ALL SELECT at FROM aurora_lab_drill.writes WHERE at BETWEEN to_timestamp(%s) AND to_timestamp(%s)
    ) AS moments
) AS gaps"""
STEADY = """
SELECT place FROM (
    SELECT place, count(DISTINCT transaction) AS times, min(at) AS first, max(at) AS last FROM aurora_lab_drill.writes
    WHERE at BETWEEN to_timestamp(%s) AND to_timestamp(%s) GROUP BY place
) AS tables, to_timestamp(%s) AS now
WHERE times >= 4 AND now - last <= greatest(3 * (last - first) / times, '0.3 s') ORDER BY place"""
"""Tables that the program was still writing to, again and again, when the incident began."""
AT_WORK = """
SELECT DISTINCT place FROM aurora_lab_drill.writes WHERE at > to_timestamp(%s)
UNION SELECT place FROM aurora_lab_drill.writes JOIN pg_stat_activity ON pid = session AND backend_start < at
WHERE at > to_timestamp(%s)"""
"""Tables that were written since one moment, or since another by a session that is still there: it may just be done."""
COUNTS = """
SELECT floor((extract(epoch FROM at) - %s) / %s)::int, count(DISTINCT transaction) FROM aurora_lab_drill.writes
WHERE at BETWEEN to_timestamp(%s) AND to_timestamp(%s) GROUP BY 1"""
SESSIONS = """
SELECT count(DISTINCT transaction) FROM aurora_lab_drill.writes
WHERE at BETWEEN to_timestamp(%s) AND to_timestamp(%s) GROUP BY session"""
WRITTEN = f"""
SELECT transaction::text, place, operation, before, after FROM aurora_lab_drill.writes
WHERE at > to_timestamp(%s) AND operation <> 'DELETE' ORDER BY at LIMIT {MOST_ROWS}"""
EARLIER = f"""
SELECT transaction::text, place, operation, before, after FROM aurora_lab_drill.writes
WHERE at <= to_timestamp(%s) AND operation <> 'DELETE' ORDER BY at DESC LIMIT {MOST_ROWS}"""
FORGOTTEN = f"""
WITH forgotten AS (
    DELETE FROM aurora_lab_drill.notes WHERE (SELECT count(*) FROM aurora_lab_drill.notes) > {MOST_NOTES} RETURNING 1
)
SELECT FROM forgotten LIMIT 1"""
UNTOLD = """
SELECT backend_xid::text FROM pg_stat_activity
WHERE wait_event = 'SyncRep' AND usename <> 'aurora_lab_drill' AND backend_xid IS NOT NULL"""
VOLATILE = """
SELECT relname::text, attname::text FROM pg_attribute JOIN pg_class ON pg_class.oid = attrelid
WHERE relkind IN ('r', 'p') AND attnum > 0 AND NOT attisdropped AND relname = ANY(%s) AND (
    attidentity <> '' OR atttypid IN ('timestamptz'::regtype, 'timestamp'::regtype, 'time'::regtype)
    OR EXISTS (SELECT FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum AND adbin::text !~ '^.CONST ')
    OR EXISTS (SELECT FROM pg_index WHERE indrelid = attrelid AND indisunique AND attnum = ANY(indkey)))"""
"""Columns that differ each time that the same thing is stored: keys, computed defaults, and times."""
UNIQUE = """
SELECT relname::text, array_agg(attname::text) FROM pg_index JOIN pg_class ON pg_class.oid = indrelid
JOIN pg_attribute ON attrelid = indrelid AND attnum = ANY(indkey)
WHERE relname = ANY(%s) AND indisunique AND indpred IS NULL AND indexprs IS NULL GROUP BY relname, indexrelid"""
COLUMNS = """
SELECT DISTINCT attname::text FROM aurora_lab_drill.names JOIN pg_index ON indrelid = relation AND indisunique
JOIN pg_attribute ON attrelid = relation AND attnum = ANY (indkey) WHERE lower(name) = lower(%s) ORDER BY 1"""
# A column of type json may hold characters that PostgreSQL can't unescape: half of a pair, or the one with number 0.
NOTED = r"""
SELECT DISTINCT said FROM (
    SELECT regexp_replace(row::text, '\\u(0000|d[89a-f]..)', '\\ufffd', 'gi')::json ->> %s AS said
    FROM aurora_lab_drill.notes, LATERAL (VALUES (before), (after)) AS rows (row)
    WHERE row IS NOT NULL
      AND relation IN (SELECT relation FROM aurora_lab_drill.names WHERE lower(name) = lower(%s))
) AS noted JOIN unnest(%s::text[]) AS key ON said = key"""
PRESENT = "SELECT * FROM aurora_lab_drill.present(%s, %s, %s::text[])"
TABLES = """
SELECT relname::text FROM pg_class WHERE relkind IN ('r', 'p', 'v', 'm')
AND relnamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)"""
UNLOGGED = "SELECT relfilenode::bigint FROM pg_class WHERE relkind = 'S' AND relpersistence = 'u'"
REPLAYED = "SELECT coalesce(pg_last_wal_replay_lsn() >= %s::pg_lsn, true)"
STATEMENTS = (
    "SELECT query, calls FROM pg_stat_statements WHERE userid = (SELECT oid FROM pg_roles WHERE rolname = %s)"
)
"""Only those count that ended without an error."""


class Observed(Protocol):
    """A cluster in which the drill may look, and change, what it likes."""

    login: Login

    @property
    def superuser(self) -> bool:
        """Whether `administrate` may do everything."""

    def roles(self) -> tuple[str, list[str]]:
        """See ProgramCluster.roles."""

    def administrate(self, instance: str, sql: str, *values: Any) -> list[list[Any]]:
        """See ProgramCluster.administrate."""


def install(cluster: Observed) -> str:
    """Prepare the program's database, so that each write is noted. Returns the password of the drill's own role."""
    password, folder = secrets.token_hex(12), files(__package__)

    def run(*parts: str) -> None:
        text = "\n".join(folder.joinpath(part).read_text(encoding="utf-8") for part in parts)
        text = text.replace("{schema}", HIDDEN if cluster.superuser else WATCHER)
        text = text.replace("{password}", password)
        cluster.administrate(cluster.roles()[0], (ALLOWED if cluster.superuser else "") + text)

    remove(cluster)  # what a drill left that was killed
    try:
        run("recorder.sql", "new_tables.sql", *(["hidden.sql"] if cluster.superuser else []))
    except InsufficientPrivilege as error:
        if "event trigger" not in str(error):
            raise
        run("recorder.sql", "new_tables_polled.sql")
    return password


def ask(cluster: Observed, writer: str, sql: str, *values: Any) -> list[list[Any]]:
    """`administrate` for a statement about `aurora_lab_drill.writes`, or others of the drill's own things."""
    schema = HIDDEN if cluster.superuser else WATCHER
    return cluster.administrate(writer, sql.replace(f"{WATCHER}.", f"{schema}.{PREFIX}"), *values)


def remove(cluster: Observed, notes: str = "") -> None:
    """Undo `install`. A table `notes` keeps what the program wrote."""
    if notes:
        ask(cluster, cluster.roles()[0], f"CREATE TABLE {notes} AS TABLE {WATCHER}.writes")
    cluster.administrate(cluster.roles()[0], REMOVAL)


class Triggers(Recorder):
    """What is only known of a local cluster needs a `ProgramCluster`: refusals, reads, and commits on their way."""

    def __init__(self, cluster: Observed, way: str = "") -> None:
        """`way` leads libpq to the writer endpoint, if the cluster isn't a local one."""
        self._cluster, self._way = cluster, way
        self._counts_statements = False
        self._on_disk: set[int] = set()

    @property
    def _local(self) -> ProgramCluster:
        assert isinstance(self._cluster, ProgramCluster)
        return self._cluster

    def _ask(self, sql: str, *values: Any) -> list[list[Any]]:
        return ask(self._cluster, self._cluster.roles()[0], sql, *values)

    def start(self) -> None:
        where: dict[str, Any] = (
            {}
            if self._way
            else {
                "host": self._local.endpoint,
                "hostaddr": info_of(self._local.home).address,
                "port": self._local.port,
                "dbname": self._cluster.login.database,
                "sslmode": "require",
            }
        )
        self._way = make_conninfo(self._way, **where, user=WATCHER, password=install(self._cluster))

    def stop(self, notes: str = "") -> None:
        remove(self._cluster, notes)
        if self._counts_statements:
            self._in_office(self._cluster.roles()[0], "DROP EXTENSION IF EXISTS pg_stat_statements")
            self._counts_statements = False

    def settle(self) -> None:
        """Have the readers write new unlogged sequences to disk.

        In PostgreSQL 17.10, a standby that is promoted before that has zeros in their place: "bad magic number in
        sequence". Aurora's readers are no standbys.
        """
        cluster = self._cluster
        new = {file for (file,) in self._ask(UNLOGGED)} - self._on_disk if cluster.superuser else set()
        if new:
            self._ask("CHECKPOINT")
            ((position,),) = self._ask("SELECT pg_current_wal_flush_lsn()::text")
            for reader in cluster.roles()[1]:
                wait_or_raise(partial(self._has_replayed, reader, position), f"{reader} has caught up")
                cluster.administrate(reader, "CHECKPOINT")
            self._on_disk |= new

    def _has_replayed(self, reader: str, position: str) -> bool:
        return self._cluster.administrate(reader, REPLAYED, position) == [[True]]

    def pulse(self) -> PostgreSqlPulse:
        return PostgreSqlPulse(self._way)

    def forget(self) -> bool:
        return bool(self._ask(FORGOTTEN))

    def longest_gap(self, begin: float, end: float) -> float:
        ((found,),) = self._ask(LONGEST_GAP, begin, end, begin, end)
        return float(found)

    def counts(self, begin: float, end: float, width: float) -> dict[int, int]:
        return dict(map(tuple, self._ask(COUNTS, begin, width, begin, end)))

    def steady_tables(self, begin: float, end: float) -> set[str]:
        return {str(place) for (place,) in self._ask(STEADY, begin, end, end)}

    def tables_at_work(self, since: float, calm: float) -> set[str]:
        return {str(place) for (place,) in self._ask(AT_WORK, since, calm)}

    def sessions(self, begin: float, end: float) -> list[int]:
        return [int(count) for (count,) in self._ask(SESSIONS, begin, end)]

    def rows(self, moment: float, *, earlier: bool = False) -> Sequence[Row]:
        return [Row(*row) for row in self._ask(EARLIER if earlier else WRITTEN, moment)]

    def volatile(self, tables: list[str]) -> set[tuple[str, str]]:
        return {(table, column) for table, column in self._ask(VOLATILE, tables)}

    def unique(self, tables: list[str]) -> list[tuple[str, list[str]]]:
        return [(table, columns) for table, columns in self._ask(UNIQUE, tables)]

    def key_columns(self, table: str) -> list[str]:
        return [name for (name,) in self._ask(COLUMNS, table)]

    def stored(self, table: str, column: str, keys: list[str]) -> set[str]:
        found = {said for (said,) in self._ask(NOTED, column, table, keys)}
        if rest := [key for key in keys if key not in found]:
            found |= {said for (said,) in self._ask(PRESENT, table, column, rest)}
        return found

    def refusals(self) -> Refusals:
        return _Logs(self._local).count

    def tables(self) -> set[str]:
        return {name for (name,) in self._ask(TABLES)}

    def _in_office(self, instance: str, sql: str, *values: Any) -> list[list[Any]]:
        asked = {"instance": instance, "database": OFFICE, "sql": sql, "parameters": list(values) or None}
        return list(client.call_lab_api(self._local.home, "sql", asked)["rows"])

    def statements(self, instance: str) -> list[list[Any]]:
        if not self._counts_statements:
            self._in_office(self._cluster.roles()[0], "CREATE EXTENSION IF NOT EXISTS pg_stat_statements")
            self._counts_statements = True
        return self._in_office(instance, STATEMENTS, self._cluster.login.user)

    @contextmanager
    def commits_on_their_way(self, untold: set[str]) -> Iterator[None]:
        """Three storage nodes get the commits, which is one too few for an answer."""
        cluster, writer = self._local, self._cluster.roles()[0]
        try:
            for node in NODES:
                cluster.fault("storage-node", node, "pause")
            patience = StallTimeout(ANSWER_SECONDS)
            while not untold and not patience.expired():
                untold.update(str(row[0]) for row in cluster.administrate(writer, UNTOLD))
            yield
        finally:
            for node in NODES:
                cluster.fault("storage-node", node, "undo")

    def cut(self) -> bool:
        def ends(function: str) -> bool:
            statement = f"SELECT aurora_lab_drill.{function}(%s, %s)"
            return self._ask(statement, self._cluster.login.user, LOOK_SECONDS) == [[True]]

        return wait_until(lambda: ends("cut"), ANSWER_SECONDS) or wait_until(
            lambda: ends("cut_writing"), ANSWER_SECONDS
        )

    def end_sessions(self) -> None:
        end = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE usename = %s"
        self._ask(end, self._cluster.login.user)


class _Logs:
    """Counts what the servers' logs say about the program, from one moment on."""

    READ_ONLY = re.compile(rb":ERROR:  cannot execute .* in a read-only transaction")
    PASSWORD = re.compile(rb":FATAL:  (password|PAM|pam) authentication failed")

    def __init__(self, cluster: ProgramCluster) -> None:
        self._cluster = cluster
        self._from = {log: log.stat().st_size for log in self._logs()}

    def count(self) -> tuple[int, int]:
        """Writes that a reader refused, and logins that were refused."""
        user = f":{self._cluster.login.user}@{self._cluster.login.database}:".encode()
        read_only = password = 0
        for log in self._logs():
            with log.open("rb") as file:
                file.seek(self._from.get(log, 0))
                for line in file:
                    if user in line:
                        read_only += bool(self.READ_ONLY.search(line))
                        password += bool(self.PASSWORD.search(line))
        return read_only, password

    def _logs(self) -> list[Path]:
        folder = self._cluster.home.data / "clusters"
        return sorted(folder.glob("*/instances/*.log"))
