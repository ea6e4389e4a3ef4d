"""Gives scheduled events (CREATE EVENT) their status back after a replay of the binary log.

Replication marks each event that it creates or alters as REPLICA_SIDE_DISABLED, whether the writer had it enabled or
not. So the writer's status is derived from the base's, and from the statements in the log.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from pymysql.cursors import Cursor

from aurora_lab.emulator.dataplane.mysql.sessions import quoted
from aurora_lab.emulator.dataplane.mysql.template import WRITER_ID

ENABLED, DISABLED, REPLICA_SIDE = "ENABLED", "DISABLED", "REPLICA_SIDE_DISABLED"
_TOKEN = re.compile(
    r"""/\*!\d* | \*/ | /\*.*?\*/ | (?:\#|--\s)[^\n]*  # comments; MySQL executes what is inside /*! */
    | (`(?:[^`]|``)*` | '(?:[^'\\]|\\.|'')*' | "(?:[^"]|"")*" | [\w$\x80-\uffff]+ | \S)""",
    re.VERBOSE | re.DOTALL,
)
_LONGEST_PREFIX = 24
"""More tokens than `CREATE DEFINER = user@host EVENT` has."""
_EVENTS = """
    SELECT event_schema, event_name, status, definer, character_set_client, collation_connection,
           on_completion = 'PRESERVE' AND CONVERT_TZ(execute_at, time_zone, '+00:00') <= FROM_UNIXTIME(%s)
    FROM information_schema.events
"""
Key = tuple[str, str]


class EventDdl(NamedTuple):
    verb: str
    """CREATE, ALTER or DROP."""
    schema: str
    name: str | None
    """None for DROP DATABASE, which drops all of the schema's events."""
    status: str | None = None
    renamed: Key | None = None


def concerns_events(statement: str) -> bool:
    return parse("", statement) is not None


def parse(schema: str, statement: str) -> EventDdl | None:
    """What a statement that ran in a default database does to events; None if nothing."""
    tokens = _tokens(statement)
    verb = next(tokens, "").upper()
    kinds = (
        "EVENT",
        "DATABASE",
        "SCHEMA",
        "TABLE",
        "VIEW",
        "TRIGGER",
        "PROCEDURE",
        "FUNCTION",
        "INDEX",
        "USER",
    )
    kind, before = "", verb
    for token in islice(tokens, _LONGEST_PREFIX):
        if token.upper() in kinds and before not in ("=", "@"):  # otherwise it is a part of the definer
            kind = token.upper()
            break
        if before == verb and token.upper() != "DEFINER":
            return None
        before = token
    drops_schema = verb == "DROP" and kind in ("DATABASE", "SCHEMA")
    if not drops_schema and (kind != "EVENT" or verb not in ("CREATE", "ALTER", "DROP")):
        return None
    first = next(token for token in tokens if token.upper() not in ("IF", "NOT", "EXISTS"))
    if drops_schema:
        return EventDdl(verb, _unquoted(first), None)
    head = [first]
    for token in tokens:  # up to the comment or the body, unless those words are names
        if token.upper() in ("COMMENT", "DO") and head[-1].upper() not in (".", "TO"):
            break
        head.append(token)
    key, rest = _qualified(schema, head)
    renamed = None
    if "RENAME" in (words := [token.upper() for token in rest]):
        renamed, rest = _qualified(schema, rest[words.index("RENAME") + 2 :])  # after RENAME TO
    return EventDdl(verb, *key, _status([token.upper() for token in rest]), renamed)


def _tokens(statement: str) -> Iterator[str]:
    return (match[1] for match in _TOKEN.finditer(statement) if match[1])


def _unquoted(token: str) -> str:
    return token[1:-1].replace(token[0] * 2, token[0]) if token[0] in '`"' else token


def _qualified(schema: str, tokens: list[str]) -> tuple[Key, list[str]]:
    """The name with which the tokens begin, and the tokens after it."""
    if tokens[1:2] == ["."]:
        return (_unquoted(tokens[0]), _unquoted(tokens[2])), tokens[3:]
    return (schema, _unquoted(tokens[0])), tokens[1:]


def _status(words: list[str]) -> str | None:
    if "DISABLE" in words:
        return REPLICA_SIDE if "ON" in words[words.index("DISABLE") :] else DISABLED
    return ENABLED if "ENABLE" in words else None


class EventStatuses:
    """The statuses that the writer's events had. Make it before the replay, with the administrator's cursor."""

    def __init__(self, cursor: Cursor) -> None:
        self._cursor = cursor
        cursor.execute("SELECT @@lower_case_table_names")
        self._fold_schemas = cursor.fetchall()[0][0] != 0
        cursor.execute("SELECT event_schema, event_name, status FROM information_schema.events")
        self._statuses = {self._key(schema, name): status for schema, name, status in cursor.fetchall()}

    def track(self, schema: str, statement: str) -> None:
        """Account for a statement that is replayed."""
        if (ddl := parse(schema, statement)) is None:
            return
        key, statuses = self._key(ddl.schema, ddl.name or ""), self._statuses
        if ddl.name is None:
            self._statuses = {each: status for each, status in statuses.items() if each[0] != key[0]}
        elif ddl.verb == "CREATE":
            statuses.setdefault(key, ddl.status or ENABLED)  # IF NOT EXISTS is logged even if it does nothing
        elif ddl.verb == "DROP":
            statuses.pop(key, None)
        else:
            before = statuses.pop(key, ENABLED)
            statuses[self._key(*ddl.renamed) if ddl.renamed else key] = ddl.status or before

    def restore(self, last_commit: float) -> None:
        """Give each event its status. `last_commit`: the time of the last transaction that was replayed."""
        cursor = self._cursor
        cursor.execute("SET time_zone = '+00:00'")
        cursor.execute(_EVENTS, (last_commit,))
        for schema, name, status, definer, charset, collation, has_run in cursor.fetchall():
            wanted = self._statuses.get(self._key(schema, name), status)
            if has_run and wanted == ENABLED:
                wanted = DISABLED  # the scheduler disables a one-time event without logging that
            if wanted != status and wanted in (ENABLED, DISABLED):
                self._alter((schema, name), definer, (charset, collation), wanted)

    def _alter(self, event: Key, definer: str, character_set: tuple[str, str], status: str) -> None:
        """ALTER EVENT also stores the session's user, character set and server id, so those are set as they were."""
        cursor = self._cursor
        user, _, host = definer.rpartition("@")
        target = ".".join(map(quoted, event))
        clause = "ENABLE" if status == ENABLED else "DISABLE"
        cursor.execute("SET GLOBAL super_read_only = OFF, GLOBAL server_id = %s", (WRITER_ID,))
        statement = f"ALTER DEFINER = {quoted(user)}@{quoted(host)} EVENT {target} {clause}"
        cursor.execute(f"SELECT CAST(CONVERT(%s USING {character_set[0]}) AS BINARY)", (statement,))
        ((encoded,),) = cursor.fetchall()
        cursor.execute("SET character_set_client = %s, collation_connection = %s", character_set)
        cursor.execute(encoded)
        cursor.execute("SET NAMES utf8mb4")

    def _key(self, schema: str, name: str) -> Key:
        return schema.lower() if self._fold_schemas else schema, name.lower()
