"""What SQL costs, as lesson 09 shows it: page reads, log writes, and gigabytes that come back or do not."""

from __future__ import annotations

from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.client import client
from aurora_lab.models.billed_io import billed_write_ios
from support import marks
from support.live.region import LocalRegion, eventually

MB = 1_000_000
LOAD = """
    CREATE TABLE parcel AS SELECT n AS id, repeat(md5(n::text), 12) AS note FROM generate_series(1, 50000) AS n
"""
METERS = """
    SELECT (SELECT sum(blks_read)::bigint FROM pg_stat_database WHERE datname = current_database()),
           wal_write, wal_bytes::bigint
    FROM pg_stat_wal
"""


def billed(region: LocalRegion, endpoint: str, *statements: str) -> tuple[int, int]:
    """Page reads and log writes of statements, by the writer's own statistics."""
    with region.connect(endpoint) as session:
        before = _read(session)
        for statement in statements:
            session.execute(statement.encode())
        after = _read(session)
    reads, writes, size = (new - old for new, old in zip(after, before, strict=True))
    return reads, billed_write_ios(writes, size)


def _read(session: psycopg.Connection[Any]) -> tuple[int, ...]:
    session.execute("SELECT pg_stat_force_next_flush()")
    (found,) = session.execute(METERS).fetchall()
    return tuple(map(int, found))


def used(region: LocalRegion, name: str) -> int:
    """Bytes of the volume, as they were counted last."""
    (found,) = [item for item in client.region_status(region.home)["clusters"] if item["id"] == name]
    return int((found["volume"] or {}).get("bytes_used", 0))


@marks.clusters
def test_the_cache_has_16_mb_whatever_the_class(fast_clock_region: LocalRegion) -> None:
    name = fast_clock_region.create_cluster(instances=1)
    fast_clock_region.add_instance(name, f"{name}-2", DBInstanceClass="db.r6g.4xlarge")
    for instance in fast_clock_region.describe_instances(name).values():
        assert fast_clock_region.query(instance["Endpoint"]["Address"], "SHOW shared_buffers") == [("16MB",)]


@pytest.mark.ci("long scenes")
def test_storage_shrinks_by_drop_and_not_by_delete(fast_clock_region: LocalRegion) -> None:
    """FACTS 8.35."""
    name = fast_clock_region.create_cluster(instances=1)
    endpoint = fast_clock_region.describe_cluster(name)["Endpoint"]
    empty = eventually(lambda: used(fast_clock_region, name), "it has been counted")
    fast_clock_region.query(endpoint, LOAD)
    eventually(lambda: used(fast_clock_region, name) > empty + 20 * MB, "the table is counted")
    fast_clock_region.query(endpoint, "DELETE FROM parcel WHERE id % 10 > 0")
    fast_clock_region.query(endpoint, "VACUUM parcel")
    # A count that has this has also seen what the DELETE did, or did not do.
    fast_clock_region.query(endpoint, "CREATE TABLE later AS SELECT * FROM parcel")
    fast_clock_region.query(
        endpoint, "INSERT INTO later SELECT n, repeat(md5(n::text), 12) FROM generate_series(1, 10000) AS n"
    )
    eventually(lambda: used(fast_clock_region, name) > empty + 25 * MB, "what was deleted still counts")
    fast_clock_region.query(endpoint, "DROP TABLE parcel")
    eventually(lambda: used(fast_clock_region, name) < empty + 15 * MB, "what was dropped does not")


def test_an_index_that_nobody_needs_is_read_and_written(fast_clock_region: LocalRegion) -> None:
    """FACTS 8.30, 8.31: its pages must be there when a row is inserted."""
    name = fast_clock_region.create_cluster(instances=1)
    endpoint = fast_clock_region.describe_cluster(name)["Endpoint"]
    billed(
        fast_clock_region,
        endpoint,
        LOAD,
        "CREATE INDEX parcel_note ON parcel (note)",
        "VACUUM ANALYZE parcel",
    )

    def arrivals(first: int) -> tuple[int, int]:
        """What 300 rows cost at least: after a checkpoint, whole pages are written."""
        rows = "INSERT INTO parcel SELECT n, repeat(md5(n::text), 12) FROM generate_series({}, {}) AS n"
        found = [
            billed(fast_clock_region, endpoint, rows.format(begin, begin + 299))
            for begin in range(first, first + 3000, 1000)
        ]
        return min(read for read, _ in found), min(written for _, written in found)

    with_it = arrivals(100_000)
    billed(fast_clock_region, endpoint, "DROP INDEX parcel_note")
    without = arrivals(200_000)
    assert with_it[0] >= without[0] + 50
    assert with_it[1] > without[1]


@marks.clusters
def test_after_a_checkpoint_the_log_has_a_whole_page(fast_clock_region: LocalRegion) -> None:
    name = fast_clock_region.create_cluster(instances=1)
    endpoint = fast_clock_region.describe_cluster(name)["Endpoint"]
    fast_clock_region.query(endpoint, "CREATE TABLE counter AS SELECT 0 AS n")
    fast_clock_region.query(endpoint, "CHECKPOINT")
    pages = "SELECT wal_fpi FROM pg_stat_wal"
    (before,) = fast_clock_region.query(endpoint, pages)[0]
    fast_clock_region.query(endpoint, "UPDATE counter SET n = 1")
    eventually(lambda: fast_clock_region.query(endpoint, pages)[0][0] > before, "a whole page was written")
