"""The measurements of a MySQL server, which are computed from its GTID set and its counters."""

from pathlib import Path

import pytest
import time_machine

from aurora_lab.emulator.dataplane.health_check import LagTracker
from aurora_lab.emulator.dataplane.mysql.metrics import MySqlVolumeMonitor, gtid_position, measure_instance
from aurora_lab.emulator.dataplane.types import HealthReadings
from support.fakes.dataplane import add_instance, fake_mysql_servers, write_files


@pytest.mark.parametrize(
    ("executed", "count"), [("", 0), ("a-b:1-9,\nc-d:1-2", 11), ("a-b:3", 3), ("a-b:1-2:tag:1-5", 7)]
)
def test_gtid_position_counts_transactions_in_gtid_set(executed: str, count: int) -> None:
    assert gtid_position(executed) == count


def test_counters_become_the_readings_that_postgresql_has_too(tmp_path: Path) -> None:
    counters = {
        "Uptime": "60",
        "Innodb_buffer_pool_reads": "3",
        "Innodb_buffer_pool_read_requests": "10",
        "Innodb_row_lock_current_waits": "2",
        "Innodb_log_writes": "4",
        "Innodb_os_log_written": "512",
    }
    servers = fake_mysql_servers(tmp_path)
    add_instance(servers, "writer")
    servers.sessions.answers = {
        "gtid_executed": [(0, "a-b:1-9")],
        "processlist": [(5,)],
        "GLOBAL STATUS": counters.items(),
        "trx_rseg_history_len": [(8,)],
    }
    with time_machine.travel(1000, tick=False):
        measured = measure_instance(servers, LagTracker(), "writer", brief=False)
    assert measured.health == HealthReadings(
        started_at=940, cache_hits=7, history_length=8, blocked_transactions=2
    )
    assert (measured.connections, measured.pages_read, measured.log_writes, measured.log_bytes) == (
        5,
        3,
        4,
        512,
    )


def test_volume_size_is_the_disk_space_of_the_tablespaces(tmp_path: Path) -> None:
    servers = fake_mysql_servers(tmp_path)
    seed = write_files(
        servers.layout.seed, dict.fromkeys(["mysql.ibd", "shop/orders.ibd", "binlog.000001"], "x" * 16384)
    )
    (seed / "dropped.ibd").symlink_to("missing")
    monitor = MySqlVolumeMonitor(servers)
    monitor.measure_size()
    blocks = sum((seed / name).stat().st_blocks for name in ("mysql.ibd", "shop/orders.ibd"))
    assert monitor.bytes_used() == (512 * blocks, 0)
