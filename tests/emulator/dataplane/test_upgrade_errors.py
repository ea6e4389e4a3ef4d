"""Finding the cause of a failure in `pg_upgrade`'s logs."""

from __future__ import annotations

from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.upgrade_errors import OUTPUT_DIR, explain_upgrade_failure

LOG_PREFIX = (
    'pg_restore: connecting to new database "{database}"\npg_restore: creating {object}\npg_restore: error: '
)
VIEW_ERROR = 'could not execute query: ERROR:  column "wal_write" does not exist\nCommand was: CREATE VIEW …'


@pytest.mark.parametrize(
    "connection_error",
    [
        "could not execute query: server closed the connection unexpectedly\n\tThis probably means …",
        'connection to server on socket "/tmp/.s.PGSQL.1" failed: FATAL:  terminating connection due to administrator '
        "command",
        'connection to server on socket "/tmp/.s.PGSQL.1" failed: FATAL:  the database system is shutting down',
    ],
)
def test_explanation_prefers_root_cause_over_lost_connection(tmp_path: Path, connection_error: str) -> None:
    logs = tmp_path / OUTPUT_DIR / "now" / "log"
    logs.mkdir(parents=True)
    (logs / "pg_upgrade_dump_1.log").write_text(
        LOG_PREFIX.format(database="rdsadmin", object="ACL x") + connection_error
    )
    assert "rdsadmin" in explain_upgrade_failure(tmp_path), (
        "a lost connection is reported if there is no other error"
    )
    (logs / "pg_upgrade_dump_2.log").write_text(
        LOG_PREFIX.format(database="shop", object='VIEW "written"') + VIEW_ERROR
    )
    assert explain_upgrade_failure(tmp_path).startswith(
        "the new version does not accept the VIEW written in the database shop: column"
    )
