"""Computes the database load from samples of the active sessions.

A period's load is its average number of active sessions. It can be split by the dimensions of Performance Insights,
such as a session's wait event, statement, user and host.
"""

import hashlib
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache

from aurora_lab.emulator.controlplane.pgwire.sql_lexer import tokenize_sql

Dimensions = Mapping[str, str]
STATISTICS = ("avg", "min", "max", "sum")
"""The ways to aggregate the samples of a period."""
SQL_DIMENSIONS = ("id", "db_id", "statement")
DIMENSION_GROUPS: Mapping[str, tuple[str, ...]] = {
    "db": ("db.name",),
    "db.application": ("db.application.name",),
    "db.host": ("db.host.id", "db.host.name"),
    "db.session_type": ("db.session_type.name",),
    "db.sql": (*(f"db.sql.{part}" for part in SQL_DIMENSIONS), "db.sql.tokenized_id"),
    "db.sql_tokenized": tuple(f"db.sql_tokenized.{part}" for part in SQL_DIMENSIONS),
    "db.user": ("db.user.id", "db.user.name"),
    "db.wait_event": ("db.wait_event.name", "db.wait_event.type"),
    "db.wait_event_type": ("db.wait_event_type.name",),
}
ROW_DIMENSIONS = (
    "db.wait_event.name",
    "db.wait_event.type",
    "db.sql.statement",
    "db.user.name",
    "db.host.name",
    "db.name",
    "db.application.name",
    "db.session_type.name",
)


@dataclass(frozen=True, slots=True)
class SessionSample:
    """The sessions that were active at time `at`, in seconds since the epoch."""

    at: float
    sessions: tuple[Dimensions, ...]


@lru_cache(maxsize=10_000)
def session_dimensions(row: tuple[str, ...]) -> Dimensions:
    """Convert an active session's row to dimensions. Cached, because thousands of samples repeat a few rows."""
    event, event_type, sql, user, host, database, application, session = row
    digest = normalize_sql(sql)
    return {
        "db.name": database,
        "db.application.name": application,
        "db.host.id": _hash_id(host),
        "db.host.name": host,
        "db.session_type.name": session,
        "db.sql.id": _hash_id(sql),
        "db.sql.db_id": f"pi-{int(_hash_id(sql)[:8], 16)}",
        "db.sql.statement": sql,
        "db.sql.tokenized_id": _hash_id(digest),
        "db.sql_tokenized.id": _hash_id(digest),
        "db.sql_tokenized.db_id": f"pi-{int(_hash_id(digest)[:8], 16)}",
        "db.sql_tokenized.statement": digest,
        "db.user.id": _hash_id(user),
        "db.user.name": user,
        "db.wait_event.name": event,
        "db.wait_event.type": event_type,
        "db.wait_event_type.name": event_type,
    }


def session_row(session: Dimensions) -> list[str]:
    """The inverse of `session_dimensions`."""
    return [session[name] for name in ROW_DIMENSIONS]


def normalize_sql(sql: str) -> str:
    """Return the statement with each literal replaced by a question mark."""
    pieces = []
    end = 0
    for token in tokenize_sql(sql):
        if token.kind == "string" or token.value[:1].isdigit():
            pieces += [sql[end : token.start], "?"]
            end = token.end
    return "".join([*pieces, sql[end:]])


def filter_sessions(samples: Iterable[SessionSample], required: Mapping[str, str]) -> list[SessionSample]:
    """Return the samples, keeping only the sessions that have the `required` dimensions."""
    if not required:
        return list(samples)
    return [
        SessionSample(
            sample.at, tuple(session for session in sample.sessions if required.items() <= session.items())
        )
        for sample in samples
    ]


def compute_db_load(
    samples: Sequence[SessionSample], group_by: Sequence[str], statistic: str = "avg"
) -> Counter[tuple[str, ...]]:
    """Return the load for each combination of values of the dimensions `group_by`.

    Without dimensions, the only key is (). `statistic` is one of STATISTICS.
    """
    if statistic in ("min", "max"):
        counts = [_count_sessions([entry], group_by) for entry in samples]
        pick = min if statistic == "min" else max
        return Counter({key: pick(entry[key] for entry in counts) for key in set().union(*counts)})
    totals = _count_sessions(samples, group_by)
    return (
        totals
        if statistic == "sum"
        else Counter({key: count / len(samples) for key, count in totals.items()})
    )


def _count_sessions(samples: Iterable[SessionSample], group_by: Sequence[str]) -> Counter[tuple[str, ...]]:
    return Counter(
        tuple(session[name] for name in group_by) for sample in samples for session in sample.sessions
    )


def group_by_period(
    samples: Iterable[SessionSample], begin: float, period: int
) -> dict[int, list[SessionSample]]:
    """Group the samples by the index of their period, counted from `begin`."""
    periods: dict[int, list[SessionSample]] = defaultdict(list)
    for sample in samples:
        periods[int(sample.at - begin) // period].append(sample)
    return periods


def _hash_id(text: str) -> str:
    return hashlib.sha1(text.encode(), usedforsecurity=False).hexdigest().upper()
