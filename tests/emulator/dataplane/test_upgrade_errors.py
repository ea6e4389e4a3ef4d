"""Finding the cause of a failure in `pg_upgrade`'s logs."""

from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.upgrade_errors import OUTPUT_DIR, explain_upgrade_failure
from support.fakes.dataplane import write_files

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


@pytest.mark.parametrize(
    ("object_count", "listing"),
    [(0, ""), (5, " (in t0, in t1, in t2, in t3, in t4)"), (6, " (in t0, in t1, in t2, in t3, in t4, …)")],
)
def test_failed_check_is_explained_with_its_first_objects(
    tmp_path: Path, object_count: int, listing: str
) -> None:
    log = (
        "Checking cluster versions      ok\nChecking for reg* data types      fatal\n\n"
        f"Your installation has\nreg* columns.  A list of them is in the file:\n    {tmp_path}/tables.txt\n"
    )
    objects = "".join(f"  in   t{number}\n\n" for number in range(object_count))
    write_files(tmp_path, {f"{OUTPUT_DIR}/now/log/pg_upgrade_internal.log": log, "tables.txt": objects})
    assert explain_upgrade_failure(tmp_path) == f"your installation has reg* columns{listing}"


@pytest.mark.parametrize(
    ("name", "log", "explanation"),
    [
        ("internal", "Checking cluster versions      ok\n", ""),
        ("dump_1", "pg_restore: creating TABLE t\n", ""),
        ("dump_1", "pg_dump: error: out of memory.\n", "out of memory"),
        ("dump_1", "pg_restore: creating TABLE t\npg_restore: error: disk full\n", "disk full"),
    ],
)
def test_explanation_claims_no_more_than_the_log_says(
    tmp_path: Path, name: str, log: str, explanation: str
) -> None:
    write_files(tmp_path, {f"{OUTPUT_DIR}/now/log/pg_upgrade_{name}.log": log})
    assert explain_upgrade_failure(tmp_path) == explanation
