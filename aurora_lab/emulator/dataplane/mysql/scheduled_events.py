"""Restores the status of scheduled events (CREATE EVENT) after a binlog replay.

Replication marks each event that it creates or alters as REPLICA_SIDE_DISABLED, whatever its status on the writer. So
the writer's status is derived from the base backup and the statements in the binlog.
"""

import re
from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from pymysql.cursors import Cursor

from aurora_lab.emulator.dataplane.mysql.server_options import WRITER_SERVER_ID
from aurora_lab.emulator.dataplane.mysql.sessions import quote_identifier
from aurora_lab.emulator.dataplane.mysql.sql_lexer import TOKEN_PATTERN

ENABLED = "ENABLED"
DISABLED = "DISABLED"
REPLICA_SIDE_DISABLED = "REPLICA_SIDE_DISABLED"
_TOKEN = re.compile(rf"(?P<marker>/\*!\d*|\*/)|{TOKEN_PATTERN.pattern}", TOKEN_PATTERN.flags)
"""Also matches the markers around an executable comment."""
_MAX_PREFIX_TOKENS = 24
"""How many tokens to search for the object type. `CREATE DEFINER = user@host EVENT` has fewer."""
_EVENTS_QUERY = """
    SELECT event_schema, event_name, status, definer, character_set_client, collation_connection,
           on_completion = 'PRESERVE' AND CONVERT_TZ(execute_at, time_zone, '+00:00') <= FROM_UNIXTIME(%s)
    FROM information_schema.events
"""
EventKey = tuple[str, str]


class EventDdl(NamedTuple):
    verb: str
    """CREATE, ALTER or DROP."""
    schema: str
    name: str | None
    """None for DROP DATABASE, which drops all of the schema's events."""
    status: str | None = None
    renamed_to: EventKey | None = None


def is_event_ddl(statement: str) -> bool:
    return parse_event_ddl("", statement) is not None


def parse_event_ddl(schema: str, statement: str) -> EventDdl | None:
    """Return a statement's effect on scheduled events, or None. `schema` is its default database."""
    tokens = _tokenize(statement)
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
    kind = ""
    previous = verb
    for token in islice(tokens, _MAX_PREFIX_TOKENS):
        if token.upper() in kinds and previous not in ("=", "@"):  # otherwise it is a part of the definer
            kind = token.upper()
            break
        if previous == verb and token.upper() != "DEFINER":
            return None
        previous = token
    drops_schema = verb == "DROP" and kind in ("DATABASE", "SCHEMA")
    if not drops_schema and (kind != "EVENT" or verb not in ("CREATE", "ALTER", "DROP")):
        return None
    first = next(token for token in tokens if token.upper() not in ("IF", "NOT", "EXISTS"))
    if drops_schema:
        return EventDdl(verb, _unquote(first), None)
    head = [first]
    for token in tokens:  # up to the comment or the body, unless these keywords are used as names
        if token.upper() in ("COMMENT", "DO") and head[-1].upper() not in (".", "TO"):
            break
        head.append(token)
    key, rest = _parse_qualified_name(schema, head)
    renamed_to = None
    if "RENAME" in (keywords := [token.upper() for token in rest]):
        # The new name follows RENAME TO.
        renamed_to, rest = _parse_qualified_name(schema, rest[keywords.index("RENAME") + 2 :])
    return EventDdl(verb, *key, _parse_status([token.upper() for token in rest]), renamed_to)


def _tokenize(statement: str) -> Iterator[str]:
    return (match[0] for match in _TOKEN.finditer(statement) if match.lastgroup not in ("space", "marker"))


def _unquote(token: str) -> str:
    return token[1:-1].replace(token[0] * 2, token[0]) if token[0] in '`"' else token


def _parse_qualified_name(schema: str, tokens: list[str]) -> tuple[EventKey, list[str]]:
    """Return the name at the start of `tokens`, and the remaining tokens."""
    if tokens[1:2] == ["."]:
        return (_unquote(tokens[0]), _unquote(tokens[2])), tokens[3:]
    return (schema, _unquote(tokens[0])), tokens[1:]


def _parse_status(keywords: list[str]) -> str | None:
    if "DISABLE" in keywords:
        return REPLICA_SIDE_DISABLED if "ON" in keywords[keywords.index("DISABLE") :] else DISABLED
    return ENABLED if "ENABLE" in keywords else None


class EventStatusTracker:
    """Tracks the statuses that events had on the writer.

    Create it before the replay, with an administrator's cursor.
    """

    def __init__(self, cursor: Cursor) -> None:
        self._cursor = cursor
        cursor.execute("SELECT @@lower_case_table_names")
        self._fold_schemas = cursor.fetchall()[0][0] != 0
        cursor.execute("SELECT event_schema, event_name, status FROM information_schema.events")
        self._statuses = {self._event_key(schema, name): status for schema, name, status in cursor.fetchall()}

    def track_statement(self, schema: str, statement: str) -> None:
        """Update the statuses for a statement that will be replayed."""
        if (ddl := parse_event_ddl(schema, statement)) is None:
            return
        key = self._event_key(ddl.schema, ddl.name or "")
        statuses = self._statuses
        if ddl.name is None:
            self._statuses = {event: status for event, status in statuses.items() if event[0] != key[0]}
        elif ddl.verb == "CREATE":
            statuses.setdefault(key, ddl.status or ENABLED)  # IF NOT EXISTS is logged even if it does nothing
        elif ddl.verb == "DROP":
            statuses.pop(key, None)
        else:
            previous_status = statuses.pop(key, ENABLED)
            statuses[self._event_key(*ddl.renamed_to) if ddl.renamed_to else key] = (
                ddl.status or previous_status
            )

    def restore_statuses(self, last_commit_at: float) -> None:
        """Set each event to its tracked status. `last_commit_at` is the time of the last replayed transaction."""
        cursor = self._cursor
        cursor.execute("SET time_zone = '+00:00'")
        cursor.execute(_EVENTS_QUERY, (last_commit_at,))
        for schema, name, status, definer, charset, collation, has_run in cursor.fetchall():
            tracked_status = self._statuses.get(self._event_key(schema, name), status)
            if has_run and tracked_status == ENABLED:
                tracked_status = DISABLED  # the scheduler disables a one-time event without logging that
            if tracked_status != status and tracked_status in (ENABLED, DISABLED):
                self._set_status((schema, name), definer, (charset, collation), tracked_status)

    def _set_status(self, event: EventKey, definer: str, character_set: tuple[str, str], status: str) -> None:
        """Set an event's status.

        ALTER EVENT also stores the session's user, character set and server id, so set those to their original
        values.
        """
        cursor = self._cursor
        user, _, host = definer.rpartition("@")
        target = ".".join(map(quote_identifier, event))
        clause = "ENABLE" if status == ENABLED else "DISABLE"
        cursor.execute("SET GLOBAL super_read_only = OFF, GLOBAL server_id = %s", (WRITER_SERVER_ID,))
        statement = (
            f"ALTER DEFINER = {quote_identifier(user)}@{quote_identifier(host)} EVENT {target} {clause}"
        )
        cursor.execute(f"SELECT CAST(CONVERT(%s USING {character_set[0]}) AS BINARY)", (statement,))
        ((encoded,),) = cursor.fetchall()
        cursor.execute("SET character_set_client = %s, collation_connection = %s", character_set)
        cursor.execute(encoded)
        cursor.execute("SET NAMES utf8mb4")

    def _event_key(self, schema: str, name: str) -> EventKey:
        return schema.lower() if self._fold_schemas else schema, name.lower()
