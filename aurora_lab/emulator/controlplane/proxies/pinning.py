"""Detects statements that pin a client to its database connection (UG `rds-proxy-pinning`, PostgreSQL)."""

import re
from itertools import pairwise

from aurora_lab.emulator.controlplane.pgwire.sql_lexer import Token, tokenize_sql

MAX_STATEMENT_BYTES = 16 * 1024
"""A longer statement pins the session without being analyzed."""
PREPARED_STATEMENT_KEYWORDS = frozenset({"prepare", "execute", "deallocate", "discard"})
CREATE_MODIFIERS = frozenset({"or", "replace", "global", "local"})
"""Words that may appear between CREATE and TEMPORARY."""
SEQUENCE_FUNCTIONS = frozenset({"nextval", "setval", "currval", "lastval"})
ADVISORY_LOCK_FUNCTIONS = frozenset(
    {"pg_advisory_lock", "pg_advisory_lock_shared", "pg_try_advisory_lock", "pg_try_advisory_lock_shared"}
)
MAY_PIN_PATTERN = re.compile("set|prepare|execute|deallocate|discard|temp|declare|listen|load|val|lock")
"""A statement without any of these words can't pin a session, so it isn't parsed. IGNORECASE would be slower."""

PREPARED_STATEMENTS_REASON = "The session manages prepared statements in SQL."
SESSION_SETTINGS_REASON = "SQL changed session settings that the proxy doesn't track."


def find_pin_reason(sql: str) -> str:
    """Return why `sql` pins a session to its connection, or "" if it doesn't."""
    if len(sql.encode()) > MAX_STATEMENT_BYTES:
        return "The statement is longer than 16 KB."
    tokens = list(tokenize_sql(sql)) if MAY_PIN_PATTERN.search(sql.lower()) else []
    first_tokens = (
        [tokens[0], *(following for previous, following in pairwise(tokens) if previous.value == ";")]
        if tokens
        else []
    )
    for position, token in enumerate(tokens):
        if token in first_tokens and (reason := _pin_reason_for_command(tokens[position : position + 4])):
            return reason
        if token.kind == "word" and position + 1 < len(tokens) and tokens[position + 1].value == "(":
            if token.value in SEQUENCE_FUNCTIONS:
                return f"The statement used a sequence: {token.value}."
            if token.value in ADVISORY_LOCK_FUNCTIONS:
                return f"The session holds a lock: {token.value}."
            if token.value == "set_config":
                return SESSION_SETTINGS_REASON
    return ""


def _pin_reason_for_command(tokens: list[Token]) -> str:
    words = [token.value if token.kind == "word" else "" for token in tokens] + [""] * 4
    first, second = words[:2]
    if first in ("set", "reset") and second not in ("local", "transaction", "constraints"):
        return SESSION_SETTINGS_REASON
    if first in PREPARED_STATEMENT_KEYWORDS and second != "transaction":
        return PREPARED_STATEMENTS_REASON
    kind = next((word for word in words[1:] if word not in CREATE_MODIFIERS), "")
    if first == "create" and kind in ("temp", "temporary"):
        return "The statement created a temporary object."
    if first == "declare":
        return "The statement declared a cursor."
    if first == "listen":
        return "The session listens on a notification channel."
    return "The session loaded a library." if first == "load" else ""
