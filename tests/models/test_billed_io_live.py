"""The costs of SQL that lesson 09 shows, on real servers: page reads, WAL writes and volume size."""

from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.client import client
from aurora_lab.models.billed_io import billed_write_ios
from support.live.region import LocalRegion, eventually

MB = 1_000_000
LOAD_SQL = """
    CREATE TABLE parcel AS SELECT n AS id, repeat(md5(n::text), 12) AS note FROM generate_series(1, 50000) AS n
"""
IO_COUNTERS_SQL = """
    SELECT (SELECT sum(blks_read)::bigint FROM pg_stat_database WHERE datname = current_database()),
           wal_write, wal_bytes::bigint
    FROM pg_stat_wal
"""


def measure_io(region: LocalRegion, endpoint: str, *statements: str) -> tuple[int, int]:
    """Run statements, and return their page reads and billed WAL writes from the writer's statistics."""
    with region.connect(endpoint) as session:
        before = _read_counters(session)
        for statement in statements:
            session.execute(statement.encode())
        after = _read_counters(session)
    reads, writes, size = (new - old for new, old in zip(after, before, strict=True))
    return reads, billed_write_ios(writes, size)


def _read_counters(session: psycopg.Connection[Any]) -> tuple[int, ...]:
    session.execute("SELECT pg_stat_force_next_flush()")
    (row,) = session.execute(IO_COUNTERS_SQL).fetchall()
    return tuple(map(int, row))


def volume_bytes(region: LocalRegion, name: str) -> int:
    """Return the last measured size of the volume."""
    (cluster,) = [item for item in client.region_status(region.home)["clusters"] if item["id"] == name]
    return int((cluster["volume"] or {}).get("bytes_used", 0))


@pytest.mark.slow
def test_shared_buffers_is_16_mb_for_every_instance_class(fast_clock_region: LocalRegion) -> None:
    name = fast_clock_region.create_cluster(instances=1)
    fast_clock_region.add_instance(name, f"{name}-2", DBInstanceClass="db.r6g.4xlarge")
    for instance in fast_clock_region.describe_instances(name).values():
        assert fast_clock_region.query(instance["Endpoint"]["Address"], "SHOW shared_buffers") == [("16MB",)]


@pytest.mark.slow
def test_volume_shrinks_after_drop_but_not_after_delete(fast_clock_region: LocalRegion) -> None:
    """FACTS 8.35."""
    name = fast_clock_region.create_cluster(instances=1)
    endpoint = fast_clock_region.describe_cluster(name)["Endpoint"]
    empty = eventually(lambda: volume_bytes(fast_clock_region, name), "the empty volume has been measured")
    fast_clock_region.query(endpoint, LOAD_SQL)
    eventually(
        lambda: volume_bytes(fast_clock_region, name) > empty + 20 * MB, "the volume size includes the table"
    )
    fast_clock_region.query(endpoint, "DELETE FROM parcel WHERE id % 10 > 0")
    fast_clock_region.query(endpoint, "VACUUM parcel")
    # A measurement that includes this table was also taken after the DELETE.
    fast_clock_region.query(endpoint, "CREATE TABLE later AS SELECT * FROM parcel")
    fast_clock_region.query(
        endpoint, "INSERT INTO later SELECT n, repeat(md5(n::text), 12) FROM generate_series(1, 10000) AS n"
    )
    eventually(
        lambda: volume_bytes(fast_clock_region, name) > empty + 25 * MB,
        "the volume size still includes the deleted rows",
    )
    fast_clock_region.query(endpoint, "DROP TABLE parcel")
    eventually(
        lambda: volume_bytes(fast_clock_region, name) < empty + 15 * MB,
        "the volume has shrunk after DROP TABLE",
    )


@pytest.mark.extended
def test_unused_index_adds_page_reads_and_wal_writes_to_inserts(fast_clock_region: LocalRegion) -> None:
    """An insert has to read the index's pages (FACTS 8.30, 8.31)."""
    name = fast_clock_region.create_cluster(instances=1)
    endpoint = fast_clock_region.describe_cluster(name)["Endpoint"]
    measure_io(
        fast_clock_region,
        endpoint,
        LOAD_SQL,
        "CREATE INDEX parcel_note ON parcel (note)",
        "VACUUM ANALYZE parcel",
    )

    def insert_cost(first: int) -> tuple[int, int]:
        """Return the lowest cost of inserting 300 rows. A checkpoint would add full-page writes."""
        rows = "INSERT INTO parcel SELECT n, repeat(md5(n::text), 12) FROM generate_series({}, {}) AS n"
        costs = [
            measure_io(fast_clock_region, endpoint, rows.format(begin, begin + 299))
            for begin in range(first, first + 3000, 1000)
        ]
        return min(read for read, _ in costs), min(written for _, written in costs)

    with_index = insert_cost(100_000)
    measure_io(fast_clock_region, endpoint, "DROP INDEX parcel_note")
    without_index = insert_cost(200_000)
    assert with_index[0] >= without_index[0] + 50
    assert with_index[1] > without_index[1]


@pytest.mark.slow
def test_first_update_after_checkpoint_writes_full_page_to_wal(fast_clock_region: LocalRegion) -> None:
    name = fast_clock_region.create_cluster(instances=1)
    endpoint = fast_clock_region.describe_cluster(name)["Endpoint"]
    fast_clock_region.query(endpoint, "CREATE TABLE counter AS SELECT 0 AS n")
    fast_clock_region.query(endpoint, "CHECKPOINT")
    pages = "SELECT wal_fpi FROM pg_stat_wal"
    (before,) = fast_clock_region.query(endpoint, pages)[0]
    fast_clock_region.query(endpoint, "UPDATE counter SET n = 1")
    eventually(lambda: fast_clock_region.query(endpoint, pages)[0][0] > before, "a whole page was written")
