"""Two thousand malformed requests to a region that does real work: AWS errors, and nothing else."""

from __future__ import annotations

import psutil
import pytest

from support.api.fuzzing import fuzz, generate_requests
from support.live.region import start_local_region
from support.random_seed import seeded_random

REQUESTS = 2_000
GROWTH = 120_000_000
"""Bytes that the region may grow by: requests of a megabyte are held while they are read."""


@pytest.mark.ci("random requests and transactions")
def test_malformed_requests_get_aws_errors(monkeypatch: pytest.MonkeyPatch) -> None:
    # Else the C library keeps memory for each of the region's threads, and a leak could not be told from it.
    monkeypatch.setenv("MALLOC_ARENA_MAX", "2")
    with start_local_region() as region:
        name = region.create_cluster(instances=1)
        port, process = region.info.http_port, psutil.Process(region.info.pid)
        fuzz("127.0.0.1", port, 1, 50)  # what is loaded lazily is loaded
        before = process.memory_info().rss
        report = fuzz("127.0.0.1", port, seeded_random().randrange(1 << 30), REQUESTS)
        print(report.statuses, report.cut_off, process.memory_info().rss - before)
        assert report.sent == REQUESTS
        assert not report.problems, report.problems[:5]
        assert not report.unanswered
        assert sum(report.statuses.values()) + report.cut_off == REQUESTS
        assert report.cut_off < REQUESTS // 5
        # It is not one answer to everything: the requests get past the door.
        assert {200, 400, 403, 404, 405, 413, 501} <= set(report.statuses)
        assert {status for status in report.statuses if status >= 500} == {501}, report.statuses
        assert process.memory_info().rss - before < GROWTH
        # It has not lost its head: what was there still serves.
        assert region.query(region.describe_cluster(name)["Endpoint"], "SELECT 1") == [(1,)]


def test_a_seed_repeats_itself() -> None:
    assert list(generate_requests(7, 60)) == list(generate_requests(7, 60))
    assert list(generate_requests(7, 60)) != list(generate_requests(8, 60))
    confined = [case.description for case in generate_requests(9, 200, ["DescribeEvents"])]
    assert any(what.startswith("DescribeEvents:") for what in confined)
    assert not any("CreateDBCluster:" in what for what in confined)
