"""The active sessions and wait events that Performance Insights samples from MySQL."""

import threading

import pytest

from aurora_lab.emulator.controlplane.engines.mysql import AuroraMySql
from aurora_lab.emulator.controlplane.insights.db_load import session_dimensions
from support.live.mysql_cluster import MASTER, MySqlCluster
from support.waiting import eventually


@pytest.mark.slow
def test_active_sessions_report_row_lock_metadata_lock_and_sleep_waits(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    mysql_cluster.query(mysql_cluster.one, "CREATE TABLE tea (i int PRIMARY KEY)")
    mysql_cluster.query(mysql_cluster.one, "INSERT INTO tea VALUES (1)")

    def wait_events() -> dict[str, str]:
        rows = mysql_cluster.plane.servers.sessions.query(
            mysql_cluster.one.name, AuroraMySql.active_sessions_query
        )
        sessions = [session_dimensions(tuple(map(str, row))) for row in rows]
        assert {item["db.user.name"] for item in sessions} <= {MASTER.username}
        return {item["db.sql.statement"]: item["db.wait_event.name"] for item in sessions}

    with mysql_cluster.connect(mysql_cluster.one) as holder, holder.cursor() as cursor:
        cursor.execute("BEGIN")
        cursor.execute("SELECT * FROM tea FOR UPDATE")
        expected = {
            "UPDATE tea SET i = 2": "synch/cond/innodb/row_lock_wait",
            "ALTER TABLE tea ADD cups int": "synch/cond/sql/MDL_context::COND_wait_status",
            "SELECT SLEEP(5)": "synch/cond/sql/Item_func_sleep::cond",
        }
        threads = []
        # Start them in order, because a statement that follows the ALTER would also wait for it.
        for statement, event in expected.items():
            threads.append(threading.Thread(target=mysql_cluster.query, args=(mysql_cluster.one, statement)))
            threads[-1].start()
            eventually(lambda: wait_events().get(statement) == event, f"{statement} waits for {event}")  # noqa: B023
        cursor.execute("ROLLBACK")
    for thread in threads:
        thread.join(30)
