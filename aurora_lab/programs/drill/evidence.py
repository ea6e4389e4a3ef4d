"""What the database says about the program: when it wrote, what it stored twice, and what it never stored."""

from __future__ import annotations

import json
import re
import secrets
import time
import uuid
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from importlib.resources import files
from itertools import dropwhile
from typing import Any, Protocol

import psycopg

from aurora_lab.programs.cluster import Login, ProgramCluster
from aurora_lab.programs.drill.program import Claim
from aurora_lab.region.outside import client

WATCHER = "aurora_lab_drill"
"""The drill's role, and the schema with its notes."""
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
MOST_NOTES = 200_000
"""If there are more, they are removed after an incident."""
MOST_ROWS = 20_000
"""Rows after an incident among which doubles are looked for."""
FEW = 3
"""Pairs of equal transactions that may be other retries, unseen by the drill."""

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
    atthasdef OR attidentity <> '' OR atttypid IN ('timestamptz'::regtype, 'timestamp'::regtype, 'time'::regtype)
    OR EXISTS (SELECT FROM pg_index WHERE indrelid = attrelid AND indisunique AND attnum = ANY(indkey)))"""
"""Columns that differ each time that the same thing is stored: keys, defaults, and times."""
UNIQUE = """
SELECT relname::text, array_agg(attname::text) FROM pg_index JOIN pg_class ON pg_class.oid = indrelid
JOIN pg_attribute ON attrelid = indrelid AND attnum = ANY(indkey)
WHERE relname = ANY(%s) AND indisunique AND indpred IS NULL AND indexprs IS NULL GROUP BY relname, indexrelid"""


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
    parts = ["recorder.sql", "hidden.sql"] if cluster.superuser else ["recorder.sql"]
    text = "\n".join(folder.joinpath(part).read_text(encoding="utf-8") for part in parts)
    text = text.replace("{schema}", HIDDEN if cluster.superuser else WATCHER).replace("{password}", password)
    remove(cluster)  # what a drill left that was killed
    cluster.administrate(cluster.roles()[0], (ALLOWED if cluster.superuser else "") + text)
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


def forget(cluster: Observed, writer: str) -> bool:
    """Remove the notes if there are very many: a program may write millions of rows. Returns whether it did."""
    return bool(ask(cluster, writer, FORGOTTEN))


def longest_gap(cluster: Observed, writer: str, begin: float, end: float) -> float:
    """The longest time without a write of the program between two moments, in seconds."""
    ((found,),) = ask(cluster, writer, LONGEST_GAP, begin, end, begin, end)
    return float(found)


def steady_tables(cluster: Observed, writer: str, begin: float, end: float) -> set[str]:
    """The tables that the program wrote all the time between two moments."""
    return {str(place) for (place,) in ask(cluster, writer, STEADY, begin, end, end)}


def tables_at_work(cluster: Observed, writer: str, since: float, calm: float) -> set[str]:
    """The tables that it has written since a moment, or whose sessions from the `calm` before have lived on."""
    return {str(place) for (place,) in ask(cluster, writer, AT_WORK, since, calm)}


def counts(cluster: ProgramCluster, writer: str, begin: float, end: float, width: float) -> list[int]:
    """How many transactions were stored in each piece of time that is `width` seconds long."""
    found = dict(map(tuple, ask(cluster, writer, COUNTS, begin, width, begin, end)))
    return [int(found.get(number, 0)) for number in range(max(1, int((end - begin) / width)))]


def doubles(cluster: Observed, writer: str, untold: set[str], since: float) -> int:
    """How many of the transactions `untold`, whose program got no answer, it has stored a second time.

    Two are the same if their rows are, apart from keys, defaults and times. Where others are the same by chance, that's
    no proof: nothing is said about such a program. Nor is it about what the program also stored before, as a heartbeat,
    or has replaced: then the same key was free again.
    """
    if not untold:
        return 0
    rows = ask(cluster, writer, WRITTEN, since)
    places = sorted({str(row[1]) for row in rows})
    volatile = {(table, column) for table, column in cluster.administrate(writer, VOLATILE, places)}
    contents = _contents(rows, volatile)
    often = Counter(contents.values())
    suspects = {what for transaction, what in contents.items() if transaction in untold}
    by_chance = sum(count > 1 for what, count in often.items() if what not in suspects)
    twice = {what for what in suspects if often[what] == 2}
    if not twice or by_chance > FEW:
        return 0
    twice -= set(_contents(ask(cluster, writer, EARLIER, since), volatile).values())
    unique = cluster.administrate(writer, UNIQUE, places)
    keys = Counter(
        (contents[transaction], place, *((column, str(after[column])) for column in columns))
        for transaction, place, operation, _, after in rows
        for table, columns in unique
        if (table, operation) == (place, "INSERT")
        and contents.get(transaction) in twice
        and all(after.get(column) is not None for column in columns)
    )
    return len(twice - {key[0] for key, count in keys.items() if count > 1})


def _contents(rows: list[list[Any]], volatile: set[tuple[str, str]]) -> dict[str, str]:
    """What each transaction has stored."""
    stored: dict[str, list[str]] = {}
    for transaction, place, operation, before, after in rows:
        if what := _content(place, operation, before, after, volatile):
            stored.setdefault(transaction, []).append(what)
    return {transaction: "\n".join(sorted(what)) for transaction, what in stored.items()}


def _content(
    place: str,
    operation: str,
    before: dict[str, Any] | None,
    after: dict[str, Any],
    volatile: set[tuple[str, str]],
) -> str:
    """What a row says; of a changed one, by how much its numbers changed. Empty if that's nothing."""
    if operation == "INSERT":
        said = {name: value for name, value in after.items() if (place, name) not in volatile}
        return f"{place} {json.dumps(said, sort_keys=True)}" if any(said.values()) else ""
    old = before or {}
    moved = {
        name: round(value - old[name], 9)
        for name, value in after.items()
        if isinstance(value, int | float) and isinstance(old.get(name), int | float) and value != old[name]
    }
    keys = {
        name: value for name, value in after.items() if (place, name) in volatile and value == old.get(name)
    }
    return f"{place} {json.dumps([keys, moved], sort_keys=True)}" if moved else ""


class Refusals:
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

    def _logs(self) -> list[Any]:
        folder = self._cluster.home.data / "clusters"
        return sorted(folder.glob("*/instances/*.log"))


# Which of the rows that a program has confirmed were never stored.

FIRST = 20
"""Nothing has happened yet when a program confirms these rows, so they show which column has the keys."""
ON_ITS_WAY = 1.0
"""A program may confirm a row a moment before its transaction ends."""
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


class Confirmed:
    """Looks for the rows that a program has confirmed, table by table.

    A row counts as stored if it has ever been there, whatever became of it. It's found by its key, in the column that
    had the first keys. A table without such a column can't be checked: a program may call its rows what it likes.
    """

    def __init__(self, cluster: ProgramCluster) -> None:
        self._cluster = cluster
        self._columns: dict[str, str] = {}
        self.forgot = False
        """Whether notes were removed since the last look. The program may only now confirm rows from before that, since
        many print in large pieces."""

    def look(self, writer: str, claims: Sequence[Claim]) -> tuple[list[str], list[str]]:
        """The rows that were never stored, as `orders 4711`, and the tables that can't be checked."""
        listed: dict[str, dict[str, None]] = {}
        for claim in claims:
            listed.setdefault(claim.table, {})[claim.key] = None
        lost: list[str] = []
        unchecked: list[str] = []
        for table, keys in listed.items():
            try:
                lost += [f"{table} {key}" for key in self._missing(writer, table, list(keys))]
            except (LookupError, client.RegionError, psycopg.Error):
                unchecked.append(table)  # A very large one may take too long to read.
        self.forgot = False
        return lost, unchecked

    def _missing(self, writer: str, table: str, keys: list[str]) -> list[str]:
        """The keys of the rows that were never stored. Raises LookupError if no column has the keys."""
        column, stored = self._found(writer, table, keys)
        if self.forgot:
            keys = list(dropwhile(lambda key: key not in stored, keys))
        missing = [key for key in keys if key not in stored]
        if missing:
            time.sleep(ON_ITS_WAY)
            stored = self._stored(writer, table, column, missing)
        return [key for key in missing if key not in stored]

    def _found(self, writer: str, table: str, keys: list[str]) -> tuple[str, set[str]]:
        """The column with the rows' keys, and those that have been there. Raises LookupError."""
        columns = [name for (name,) in ask(self._cluster, writer, COLUMNS, table)]
        known = self._columns.get(table)
        if known and (known in columns or not columns):  # the table may be gone by now
            return known, self._stored(writer, table, known, keys)
        found = {column: self._stored(writer, table, column, keys) for column in columns}
        best, *others = sorted(columns, key=lambda column: -len(found[column])) or [""]
        first = keys[:FIRST]
        if not best or 2 * sum(key in found[best] for key in first) < len(first):
            raise LookupError(table)
        # The numbers of an order's lines may be the same as those of the first orders.
        if not others or len(found[best]) > len(found[others[0]]):
            self._columns[table] = best
        return best, found[best]

    def _stored(self, writer: str, table: str, column: str, keys: list[str]) -> set[str]:
        """Those of the keys that are, or were, in the column."""
        spelled = {spelling: key for key in keys for spelling in _spellings(key)}
        noted = ask(self._cluster, writer, NOTED, column, table, list(spelled))
        stored = {spelled[said] for (said,) in noted}
        if rest := [spelling for spelling, key in spelled.items() if key not in stored]:
            stored |= {spelled[said] for (said,) in ask(self._cluster, writer, PRESENT, table, column, rest)}
        return stored


def _spellings(key: str) -> list[str]:
    """A key as the program has printed it, and as PostgreSQL does."""
    with suppress(ValueError):
        return [key, str(uuid.UUID(key))]
    return [key]
