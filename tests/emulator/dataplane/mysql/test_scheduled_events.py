"""Tests which status an event gets after a replay, without a server. `test_replay.py` uses a real one."""

import pytest

from aurora_lab.emulator.dataplane.mysql.scheduled_events import (
    DISABLED,
    ENABLED,
    REPLICA_SIDE_DISABLED,
    EventStatusTracker,
)
from support.fakes.sql import FakeSessions


@pytest.mark.parametrize(
    ("in_backup", "statements", "has_run", "clause"),
    [
        (ENABLED, ["ALTER EVENT e DISABLE"], False, "DISABLE"),
        (DISABLED, ["ALTER EVENT E ENABLE"], False, "ENABLE"),
        (DISABLED, ["ALTER EVENT e COMMENT 'x'"], False, "DISABLE"),
        (DISABLED, ["ALTER EVENT e RENAME TO f", "ALTER EVENT f RENAME TO e"], False, "DISABLE"),
        (DISABLED, ["CREATE EVENT IF NOT EXISTS e DO DO 1"], False, "DISABLE"),
        (DISABLED, ["DROP EVENT e", "CREATE EVENT e DO DO 1"], False, "ENABLE"),
        (DISABLED, ["DROP DATABASE shop", "CREATE EVENT e DO DO 1"], False, "ENABLE"),
        (DISABLED, ["DROP DATABASE Shop", "CREATE EVENT IF NOT EXISTS e DO DO 1"], False, "DISABLE"),
        (ENABLED, ["ALTER EVENT e COMMENT 'x'"], True, "DISABLE"),
        (ENABLED, ["ALTER EVENT e DISABLE ON SLAVE"], False, None),
    ],
)
def test_event_gets_the_status_that_it_had_on_the_writer(
    in_backup: str, statements: list[str], has_run: bool, clause: str | None
) -> None:
    sessions = FakeSessions(
        {
            "lower_case_table_names": [(0,)],
            "information_schema.events": [("shop", "e", in_backup)],
            "definer": [("shop", "e", REPLICA_SIDE_DISABLED, "app@%", "utf8mb4", "utf8mb4_bin", has_run)],
            "CONVERT(%s": lambda _server, text: [(text.encode(),)],
        }
    )
    sessions.is_mysql = True
    sessions.expect("SET", "ALTER")
    tracker = EventStatusTracker(sessions.open("replay"))
    for statement in statements:
        tracker.track_statement("shop", statement)
    tracker.restore_statuses(0.0)
    altered = [text for _, text in sessions.matching("ALTER")]
    assert altered == ([f"ALTER DEFINER = `app`@`%` EVENT `shop`.`e` {clause}"] if clause else [])
