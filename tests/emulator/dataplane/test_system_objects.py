"""Updating Aurora's built-in functions in an older volume, on a scripted server."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane import system_objects
from aurora_lab.emulator.dataplane.template import system_objects_version
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
)
from support.fakes.dataplane import fake_postgresql_servers

SIGNATURES = {
    "one": [("aurora_same()", 1, "returns int"), ("aurora_changed(text)", 2, "returns text")],
    "one/shop": [
        ("aurora_same()", 11, "returns int"),
        ("aurora_changed(text)", 12, "returns int"),
        ("aurora_gone()", 13, ""),
    ],
}


@pytest.fixture
def servers(tmp_path: Path) -> Any:
    created = fake_postgresql_servers(tmp_path)
    created.sessions.expect("ROLE", "SET LOCAL", "FUNCTION", "DATABASE", "REINDEX", "collation")
    created.sessions.answers = {
        "datname <> current_database()": [("shop",)],
        "SELECT oid::regprocedure::text": SIGNATURES.get,
        "WITH outdated": lambda place: [("by_name",)] * (place == "one/shop"),
        "shobj_description(oid, 'pg_database'), to_regproc": [("older", True, True)],
    }
    return created


def changes(servers: Any, *prefixes: str) -> list[tuple[str, str]]:
    return [(place, text) for place, text, *_ in servers.sessions.statements if text.startswith(prefixes)]


def test_changed_function_is_renamed_so_that_a_learners_view_can_keep_it(servers: Any) -> None:
    servers.sessions.answers["DROP FUNCTION aurora_lab_old_12"] = psycopg.errors.DependentObjectsStillExist()
    system_objects.update_system_objects(servers, "one")
    assert changes(servers, "DROP FUNCTION", "ALTER FUNCTION", "ALTER DATABASE template0", "REINDEX") == [
        ("one", "DROP FUNCTION aurora_same()"),
        ("one", "DROP FUNCTION aurora_changed(text)"),
        ("one", "ALTER DATABASE template0 ALLOW_CONNECTIONS true"),
        ("one/shop", "ALTER FUNCTION aurora_changed(text) RENAME TO aurora_lab_old_12"),
        ("one/shop", "DROP FUNCTION aurora_lab_old_12(text)"),
        ("one/shop", "DROP FUNCTION aurora_gone()"),
        ("one", "ALTER DATABASE template0 ALLOW_CONNECTIONS false"),
    ]


@pytest.mark.parametrize(
    ("has_functions", "same_icu", "is_rds", "updates", "reindexes"),
    [
        (True, True, False, False, False),
        (False, True, True, False, False),
        (False, True, False, True, False),
        (True, False, False, True, True),
        (True, None, False, True, True),
    ],
)
def test_current_version_is_updated_only_for_missing_functions_or_another_icu(
    servers: Any, *, has_functions: bool, same_icu: bool | None, is_rds: bool, updates: bool, reindexes: bool
) -> None:
    servers.fsync = is_rds
    servers.sessions.answers["shobj_description(oid, 'pg_database'), to_regproc"] = [
        (system_objects_version(), has_functions, same_icu)
    ]
    system_objects.update_system_objects(servers, "one")
    assert (len(servers.sessions.statements) > 1) is updates
    assert changes(servers, "REINDEX") == [("one/shop", "REINDEX INDEX by_name")] * reindexes
    assert [place for place, _ in changes(servers, "UPDATE pg_database SET datcollversion")] == [
        "one/shop",
        "one",
    ] * reindexes


@pytest.mark.parametrize(
    "error", [psycopg.OperationalError("lock timeout\nDETAIL"), ClusterError("lock timeout")]
)
def test_failed_update_is_logged_and_left_to_the_next_start(
    servers: Any, caplog: pytest.LogCaptureFixture, error: Exception
) -> None:
    servers.sessions.answers["ALTER FUNCTION aurora_changed"] = error
    system_objects.update_system_objects(servers, "one")
    assert caplog.messages == [
        "could not update the built-in functions of one, and will retry at its next start: lock timeout"
    ]
    assert changes(servers, "COMMENT ON DATABASE") == []
