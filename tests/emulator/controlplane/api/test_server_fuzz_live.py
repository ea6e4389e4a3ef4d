"""Fuzzes the API of a real region with malformed requests."""

import psutil
import pytest

from support.api.fuzzing import fuzz, generate_requests
from support.live.region import start_local_region
from support.random_seed import seeded_random

pytestmark = pytest.mark.extended

REQUESTS = 2_000
MAX_GROWTH_BYTES = 120_000_000
"""Allows for requests of a megabyte, which are buffered while they are read."""


@pytest.mark.slow
def test_malformed_requests_get_aws_errors_without_leak_or_outage(monkeypatch: pytest.MonkeyPatch) -> None:
    # Otherwise malloc keeps an arena for each thread, which looks like a leak.
    monkeypatch.setenv("MALLOC_ARENA_MAX", "2")
    with start_local_region() as region:
        name = region.create_cluster(instances=1)
        port, process = region.info.http_port, psutil.Process(region.info.pid)
        fuzz("127.0.0.1", port, 1, 50)  # Triggers the lazy imports.
        before = process.memory_info().rss
        report = fuzz("127.0.0.1", port, seeded_random().randrange(1 << 30), REQUESTS)
        print(report.statuses, report.cut_off, process.memory_info().rss - before)
        assert report.sent == REQUESTS
        assert not report.problems, report.problems[:5]
        assert not report.unanswered
        assert sum(report.statuses.values()) + report.cut_off == REQUESTS
        assert report.cut_off < REQUESTS // 5
        # Varied statuses show that the requests get past the first validation.
        assert {200, 400, 403, 404, 405, 413, 501} <= set(report.statuses)
        assert {status for status in report.statuses if status >= 500} == {501}, report.statuses
        assert process.memory_info().rss - before < MAX_GROWTH_BYTES
        assert region.query(region.describe_cluster(name)["Endpoint"], "SELECT 1") == [(1,)]


def test_fuzzer_is_deterministic_per_seed_and_limited_to_given_actions() -> None:
    assert list(generate_requests(7, 60)) == list(generate_requests(7, 60))
    assert list(generate_requests(7, 60)) != list(generate_requests(8, 60))
    descriptions = [case.description for case in generate_requests(9, 200, ["DescribeEvents"])]
    assert any(description.startswith("DescribeEvents:") for description in descriptions)
    assert not any("CreateDBCluster:" in description for description in descriptions)
