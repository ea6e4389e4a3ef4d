"""The compiled rdsutils library is current, is preloaded, and reduces a server's memory."""

from itertools import product

import pytest

from aurora_lab.emulator.runtime import rdsutils
from aurora_lab.emulator.runtime.rdsutils import build
from support.live.cluster import DATABASE, DataPlaneCluster
from support.live.cluster_actions import start_with_table

pytestmark = pytest.mark.skipif(
    rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is None, reason="there is no rdsutils for this system"
)


@pytest.mark.extended
def test_zeroed_shared_memory_is_not_resident(cluster: DataPlaneCluster) -> None:
    """At startup, PostgreSQL zeroes a query buffer for each connection: 150 MiB in this test."""
    parameters = {"max_connections": "300", "track_activity_query_size": str(512 << 10)}
    cluster.one = cluster.with_parameters(cluster.one, parameters)
    start_with_table(cluster)
    server = cluster.plane.find_server(cluster.one.resource_id)
    assert server is not None
    assert cluster.query_value(cluster.one, "SHOW track_activity_query_size") == "512kB"
    assert server.memory_bytes() < 150 << 20


def test_compiled_rdsutils_matches_current_source() -> None:
    """If this fails, run `python -m aurora_lab.emulator.runtime.rebuild`."""
    digest = build.source_digest().encode()
    for name, major in product(build.TARGETS, rdsutils.OLD_MAJORS + rdsutils.MAJORS):
        assert digest in (rdsutils.FOLDER / f"{name}-{major}.so").read_bytes()


def test_rdsutils_and_pg_stat_statements_are_preloaded(shared_cluster: DataPlaneCluster) -> None:
    setting_sql = "SELECT current_setting('shared_preload_libraries')"
    assert (
        shared_cluster.query_value(shared_cluster.one, setting_sql, dbname=DATABASE)
        == "rdsutils,pg_stat_statements"
    )
