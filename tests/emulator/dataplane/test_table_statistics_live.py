"""Tests that a rollback keeps the statistics of tables and indexes, on each major version's own file format."""

import pytest

from aurora_lab.course.exercises import Lesson
from aurora_lab.course.kernel.lesson_names import LessonNames
from aurora_lab.course.kernel.rerun.savepoint_client import SavepointClient
from aurora_lab.emulator.runtime.versions import POSTGRES_SOURCES
from support.live.region import eventually, start_local_region

NEWEST = {version.partition(".")[0]: version for version in sorted(POSTGRES_SOURCES, key=float)}
STATISTICS = """SELECT to_jsonb(t) || to_jsonb(io)
    FROM pg_stat_user_tables t JOIN pg_statio_user_tables io USING (relid) WHERE t.relname = 'item'"""


@pytest.mark.timeout(900)
@pytest.mark.slow
@pytest.mark.parametrize("major", NEWEST)
def test_rows_and_statistics_are_the_same_after_a_rollback(major):
    with start_local_region() as region:
        name = region.create_cluster(2, EngineVersion=NEWEST[major])
        host = region.describe_cluster(name)["Endpoint"]
        with region.connect(host, autocommit=True) as session:
            session.execute("CREATE TABLE item (id int PRIMARY KEY, n int) WITH (autovacuum_enabled = off)")
            session.execute("INSERT INTO item SELECT generate_series(1, 5000)")
            session.execute("VACUUM ANALYZE item")
            session.execute("DELETE FROM item WHERE id <= 7")
            session.execute("UPDATE item SET n = 1 WHERE id = 9")
            session.execute("SELECT pg_stat_force_next_flush()")
        ((before,),) = region.query(host, STATISTICS)
        assert (before["n_dead_tup"], before["idx_scan"] > 0, before["vacuum_count"]) == (8, True, 1)
        client = SavepointClient(region.home, "91", print)
        LessonNames(region.home, Lesson("91")).request("hand-over", resources=[name])
        savepoint, _ = client.begin([])
        region.query(host, "DROP TABLE item")
        client.finish(savepoint)
        client.roll_back([savepoint], (), restart=False)
        assert region.query(host, STATISTICS) == [(before,)]
        reader = region.describe_cluster(name)["ReaderEndpoint"]
        region.query(host, "INSERT INTO item VALUES (1)")
        eventually(
            lambda: region.query(reader, "SELECT count(*) FROM item") == [(4994,)], "the reader follows"
        )
