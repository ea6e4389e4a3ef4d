"""Updating Aurora's built-in functions in an older volume, on a scripted server."""

from pathlib import Path
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane import system_objects
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
)
from support.fakes.dataplane import fake_postgresql_servers


@pytest.fixture
def servers(tmp_path: Path) -> Any:
    created = fake_postgresql_servers(tmp_path)
    created.sessions.expect("ROLE", "pg_authid", "SET LOCAL", "FUNCTION", "DATABASE", "REINDEX", "collation")
    created.sessions.answers = {
        "datname <> current_database()": [("shop",)],
        "regprocedure": [],
        "shobj_description(oid, 'pg_database'), to_regproc": [("older", True, True)],
    }
    return created


@pytest.mark.parametrize(
    "error", [psycopg.OperationalError("lock timeout\nDETAIL"), ClusterError("lock timeout")]
)
def test_failed_update_is_logged_and_left_to_the_next_start(
    servers: Any, caplog: pytest.LogCaptureFixture, error: Exception
) -> None:
    servers.sessions.answers["regprocedure"] = error
    system_objects.update_system_objects(servers, "one")
    assert caplog.messages == [
        "could not update the built-in functions of one, and will retry at its next start: lock timeout"
    ]
    assert servers.sessions.matching("COMMENT ON DATABASE") == []
