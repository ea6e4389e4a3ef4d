"""Measures the console's list of databases: how long it takes to build, and how soon it shows a change.

Requests for the list alternate with its four Describe calls, made directly with boto3, and the medians are compared. A
change is timed from the API's response until Chromium has the row. It can take the page's wait between requests,
plus two requests.
"""

import secrets
import shutil
import time
import urllib.request
from collections.abc import Iterator
from functools import partial
from importlib.util import find_spec
from statistics import median
from typing import Any

lazy from playwright.sync_api import sync_playwright

from aurora_lab.console.app import create_app
from aurora_lab.console.host import Host
from aurora_lab.console.standalone import TokenAuthenticator, serve
from aurora_lab.harness.bench.measuring import alternate, time_call
from aurora_lab.harness.bench.region import MAX_CLUSTERS, RUNNING_CLUSTERS, BenchRegion
from aurora_lab.harness.bench.report import ResultRow
from aurora_lab.testing.temporary_region import require_region_info

LIST_OPERATIONS = (
    "describe_global_clusters",
    "describe_db_clusters",
    "describe_db_instances",
    "describe_pending_maintenance_actions",
)
LIST_ROUNDS = 21
CHANGE_ROUNDS = 10
PAGE_POLL_SECONDS = 0.4
"""How long the page waits between two requests."""
CHROMIUM_NAMES = ("chromium", "chromium-browser", "google-chrome")
CHROMIUM_ARGUMENTS = ("--disable-gpu", "--disable-background-networking", "--disable-component-update")


def measure_console(bench: BenchRegion) -> Iterator[ResultRow]:
    bench.create_clusters(MAX_CLUSTERS, RUNNING_CLUSTERS)
    token = secrets.token_urlsafe()
    with serve(create_app(bench.home.info, Host(TokenAuthenticator(token)))) as root:
        url = f"{root}/{require_region_info(bench.home).region}/databases"
        page, api = _time_list(bench.rds, url, token)
        label = f"the console's list, {MAX_CLUSTERS} clusters"
        yield ResultRow(label, 1000 * page, "ms", 1000 * api, "its API calls with boto3", at_most=2)
        yield _measure_change(bench.rds, f"{url}?token={token}", PAGE_POLL_SECONDS + 2 * page)


def _time_list(rds: Any, url: str, token: str) -> Iterator[float]:
    """Return the median seconds to fetch the page, and to make its calls with boto3."""
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor()
    )

    def fetch_page(address: str = url) -> bytes:
        with opener.open(address) as response:
            return bytes(response.read())

    def call_api() -> None:
        for operation in LIST_OPERATIONS:
            rds.get_paginator(operation).paginate().build_full_result()

    # The first request gets the cookie, and compiles the templates.
    if (rows := fetch_page(f"{url}?token={token}").count(b" data-id=")) != MAX_CLUSTERS + RUNNING_CLUSTERS:
        raise RuntimeError(f"the list has {rows} rows")
    measures = (partial(time_call, fetch_page), partial(time_call, call_api))
    return map(median, alternate(*measures, rounds=LIST_ROUNDS))


def _measure_change(rds: Any, url: str, baseline: float) -> ResultRow:
    """Measure from the API's response until Chromium shows the change.

    The change is an empty global database, because the API lists that as soon as it has responded.
    """
    label = f"a change shows in the console's list, slowest of {CHANGE_ROUNDS}"
    chromium = next(filter(None, map(shutil.which, CHROMIUM_NAMES)), None)
    if chromium is None or find_spec("playwright") is None:
        return ResultRow(f"{label}: needs Chromium, and Playwright from the dependency group dev", None)
    durations = []
    with sync_playwright() as playwright:
        page = playwright.chromium.launch(executable_path=chromium, args=CHROMIUM_ARGUMENTS).new_page()
        page.goto(url)
        for number in range(CHANGE_ROUNDS):
            # The page polls. Different pauses spread the changes over its interval.
            time.sleep(baseline * number / CHANGE_ROUNDS)
            name = {"GlobalClusterIdentifier": "change"}
            if is_created := number % 2 == 0:
                rds.create_global_cluster(**name, Engine="aurora-postgresql")
            else:
                rds.delete_global_cluster(**name)
            started = time.perf_counter()
            page.wait_for_function(
                "isCreated => isCreated === !!document.querySelector('tr[data-id=change]')", arg=is_created
            )
            durations.append(time.perf_counter() - started)
    return ResultRow(label, max(durations), "s", baseline, "the page's wait and two requests", at_most=1.75)
