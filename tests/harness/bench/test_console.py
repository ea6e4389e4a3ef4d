"""Tests the benchmark of the console's list, on a real region with few clusters."""

import pytest

from aurora_lab.harness.bench import console
from aurora_lab.harness.bench.report import ResultRow
from support.course.browser import require_chromium

CHANGE_LABEL = "a change shows in the console's list, slowest of 2"


@pytest.fixture(autouse=True)
def _small_run(monkeypatch):
    for name, value in {
        "MAX_CLUSTERS": 2,
        "RUNNING_CLUSTERS": 1,
        "LIST_ROUNDS": 1,
        "CHANGE_ROUNDS": 2,
    }.items():
        monkeypatch.setattr(console, name, value)


@pytest.mark.slow
@pytest.mark.browser
def test_change_is_compared_with_the_pages_wait_and_two_requests(live_bench):
    require_chromium()
    page, change = console.measure_console(live_bench)
    assert page == ResultRow(
        "the console's list, 2 clusters", page.value, "ms", page.floor, "its API calls with boto3", at_most=2
    )
    assert min(page.value, page.floor) > 1
    baseline = pytest.approx(0.4 + 2 * page.value / 1000)
    assert change == ResultRow(
        CHANGE_LABEL, change.value, "s", baseline, "the page's wait and two requests", at_most=1.75
    )
    assert 0 < change.value < 300
    assert live_bench.rds.describe_global_clusters()["GlobalClusters"] == []


@pytest.mark.slow
def test_missing_chromium_is_reported_and_a_list_with_other_rows_is_an_error(live_bench, monkeypatch):
    monkeypatch.setattr(console, "CHROMIUM_NAMES", ("no-such-browser",))
    _, change = console.measure_console(live_bench)
    assert change == ResultRow(
        f"{CHANGE_LABEL}: needs Chromium, and Playwright from the dependency group dev", None
    )
    monkeypatch.setattr(console, "RUNNING_CLUSTERS", 0)
    with pytest.raises(RuntimeError, match="the list has 5 rows"):
        list(console.measure_console(live_bench))
