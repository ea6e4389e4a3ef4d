"""A binlog replay is complete or fails, and preserves the status of scheduled events."""

import os
import shutil
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.mysql import binlog, replay
from aurora_lab.emulator.dataplane.mysql.scheduled_events import (
    DISABLED,
    ENABLED,
    REPLICA_SIDE_DISABLED,
    EventDdl,
    parse_event_ddl,
)
from aurora_lab.emulator.dataplane.types import RestoreSource
from support.live.cluster import ClusterFactory
from support.live.mysql_cluster import DATABASE, MASTER, MySqlCluster
from support.waiting import eventually

YEARLY = "ON SCHEDULE EVERY 1 YEAR STARTS '2037-01-01'"
EVENTS_SQL = """
    SELECT event_schema, event_name, status, definer, event_definition, sql_mode, time_zone, starts, on_completion,
           event_comment, character_set_client, collation_connection, originator
    FROM information_schema.events ORDER BY 1, 2
"""

pytestmark = pytest.mark.extended


@pytest.mark.parametrize(
    ("statement", "parsed"),
    [
        (f"CREATE DEFINER=`a`@`%` EVENT e {YEARLY} DO ALTER EVENT f DISABLE", ("CREATE", "shop", "e")),
        (f"create event if not exists `a``b`.do {YEARLY} disable do do 1", ("CREATE", "a`b", "do", DISABLED)),
        (
            f"/*!50106 CREATE*/ /*!50106 EVENT `e` {YEARLY} ENABLE DO DO 1 */",
            ("CREATE", "shop", "e", ENABLED),
        ),
        ("ALTER DEFINER = event@user EVENT enable /* disable */ COMMENT 'x'", ("ALTER", "shop", "enable")),
        (
            "ALTER EVENT e ON COMPLETION PRESERVE DISABLE ON SLAVE",
            ("ALTER", "shop", "e", REPLICA_SIDE_DISABLED),
        ),
        ("alter event a.e rename to comment disable", ("ALTER", "a", "e", DISABLED, ("shop", "comment"))),
        ('-- why\nDROP EVENT IF EXISTS "e"', ("DROP", "shop", "e")),
        ("DROP SCHEMA IF EXISTS other", ("DROP", "other", None)),
        ("CREATE TABLE event (i int)", None),
        ("CREATE DEFINER=`a`@`%` PROCEDURE p() DROP EVENT e", None),
        ("GRANT EVENT ON *.* TO a", None),
    ],
)
def test_parse_event_ddl_extracts_action_name_and_status(
    statement: str, parsed: tuple[str, ...] | None
) -> None:
    assert parse_event_ddl("shop", statement) == (parsed and EventDdl(*parsed))


@pytest.mark.slow
def test_scheduled_events_keep_definition_and_status_after_backtrack(mysql_cluster: MySqlCluster) -> None:
    def run(*statements: str, charset: str = "utf8mb4") -> None:
        with (
            mysql_cluster.connect(mysql_cluster.one, charset=charset) as connection,
            connection.cursor() as cursor,
        ):
            for statement in statements:
                cursor.execute(statement)

    mysql_cluster.start()
    run(*(f"CREATE EVENT {name} {YEARLY} DO DO 1" for name in ("untouched", "altered", "stopped")))
    run(f"CREATE EVENT off {YEARLY} DISABLE DO DO 1")
    mysql_cluster.plane.backup.create_base_backup(mysql_cluster.one.name)
    run(
        "ALTER EVENT altered COMMENT 'disable'",
        "ALTER EVENT stopped DISABLE",
        "ALTER EVENT off RENAME TO still_off",
        f"CREATE EVENT IF NOT EXISTS still_off {YEARLY} DO DO 1",
        f"CREATE EVENT again {YEARLY} DISABLE DO DO 1",
        "DROP EVENT again",
        f"CREATE DEFINER = app@localhost EVENT again {YEARLY} DO DO 1",
        f"CREATE EVENT replica {YEARLY} DISABLE ON SLAVE DO DO 1",
        "CREATE TABLE ticks (i int)",
        "CREATE EVENT tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO ticks VALUES (1)",
        "CREATE EVENT once ON SCHEDULE AT NOW() ON COMPLETION PRESERVE DO INSERT INTO acknowledged VALUES (1)",
    )
    run("SET time_zone = 'Asia/Tokyo'", f"CREATE EVENT Größe {YEARLY} DO DO 'é'", charset="latin1")
    eventually(
        lambda: mysql_cluster.query_value(mysql_cluster.one, "SELECT COUNT(*) FROM acknowledged"),
        "the scheduled event `once` has run",
    )
    before = mysql_cluster.query(mysql_cluster.one, EVENTS_SQL)
    mysql_cluster.plane.backtrack(time.time(), MASTER)
    mysql_cluster.plane.start_writer(mysql_cluster.one)
    after = mysql_cluster.query(mysql_cluster.one, EVENTS_SQL)
    assert after == before
    assert {row[1] for row in after if row[2] == ENABLED} == {
        "untouched",
        "altered",
        "again",
        "tick",
        "Größe",
    }
    ticks = mysql_cluster.query_value(mysql_cluster.one, "SELECT COUNT(*) FROM ticks")
    eventually(
        lambda: mysql_cluster.query_value(mysql_cluster.one, "SELECT COUNT(*) FROM ticks") > ticks,
        "the scheduled event `tick` still runs after the backtrack",
    )
    assert mysql_cluster.query_value(mysql_cluster.one, "SELECT COUNT(*) FROM acknowledged") == 1


@pytest.fixture(scope="module")
def original_image(shared_mysql_cluster: MySqlCluster) -> Iterator[Path]:
    """An image whose last three binlog files each end with one row."""
    shared_mysql_cluster.query(shared_mysql_cluster.one, "CREATE TABLE replayed (i int)")
    for number in range(3):
        shared_mysql_cluster.query(shared_mysql_cluster.one, "FLUSH BINARY LOGS")
        shared_mysql_cluster.query(shared_mysql_cluster.one, "INSERT INTO replayed VALUES (%s)", number)
    image = shared_mysql_cluster.folder.with_name(f"{shared_mysql_cluster.folder.name}.replayed")
    shared_mysql_cluster.plane.export_image(image, time.time())
    yield image
    shutil.rmtree(image)


@pytest.fixture
def image(original_image: Path, shared_mysql_cluster: MySqlCluster) -> Iterator[Path]:
    """A copy that a test may damage."""
    copy = original_image.with_suffix(".damaged")
    shared_mysql_cluster.runtime.copy_tree(original_image, copy)
    yield copy
    shutil.rmtree(copy)


def drop_last_transaction(file: Path) -> None:
    os.truncate(file, list(binlog.read_transactions(file))[-1].position)


@pytest.mark.parametrize(
    ("index", "message"), [(-2, "is missing from the backup"), (-1, "ends before position")]
)
def test_missing_binlog_file_fails_only_restores_that_need_it(image: Path, index: int, message: str) -> None:
    files = binlog.list_binlog_files(image / "log")
    (earlier_commit,) = (item.committed_at for item in binlog.read_transactions(files[-3]))
    files[index].unlink()
    for until in (None, time.time()):
        with pytest.raises(BackupError, match=message):
            replay.plan_replay(image, until)
    assert replay.plan_replay(image, earlier_commit - 1e-6)


def test_truncated_last_binlog_file_fails_restore(image: Path) -> None:
    drop_last_transaction(binlog.list_binlog_files(image / "log")[-1])
    with pytest.raises(BackupError, match="ends before position"):
        replay.plan_replay(image, time.time())


def test_half_written_transaction_is_not_replayed(image: Path) -> None:
    last = binlog.list_binlog_files(image / "log")[-1]
    content = last.read_bytes()
    (position,) = (item.position for item in binlog.read_transactions(last))
    with last.open("ab") as file:
        file.write(content[position:-5])
    assert replay.plan_replay(image, None)[-1].files[last] == len(content)


@pytest.mark.slow
@pytest.mark.parametrize("damage", ["middle file truncated", "first file missing"])
def test_restore_with_missing_transactions_fails_and_leaves_no_volume(
    image: Path, mysql_cluster_factory: ClusterFactory, damage: str
) -> None:
    files = binlog.list_binlog_files(image / "log")
    if damage == "middle file truncated":
        drop_last_transaction(files[-2])
    else:
        files[0].unlink()
    with mysql_cluster_factory.cluster() as other:
        with pytest.raises(BackupError, match=r"lacks the transactions|could not be replayed"):
            other.plane.restore_volume(RestoreSource(image, time.time()), MASTER, DATABASE)
        assert not other.plane.has_volume()
