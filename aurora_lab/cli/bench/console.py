"""Measures the console's list of databases: how long it takes to build, and how soon it shows a change.

Requests for the list alternate with its four Describe calls, made directly with boto3, and the medians are compared. A
change is timed from the API's response until Chromium has the row. The page waits 0.4 s between requests, so a change
can take that long plus two requests.
"""

from __future__ import annotations

import secrets
import shutil
import time
import urllib.request
from importlib.util import find_spec
from statistics import median
from typing import Any

from aurora_lab.cli.bench.region import BenchRegion, time_call
from aurora_lab.cli.bench.report import ResultRow
from aurora_lab.testing.temporary_region import require_region_info

# AWS allows 40 clusters in a Region.
CLUSTERS = 40
RUNNING_CLUSTERS = 10

LIST_OPERATIONS = (
    "describe_global_clusters",
    "describe_db_clusters",
    "describe_db_instances",
    "describe_pending_maintenance_actions",
)
LIST_ROUNDS = 21
CHANGE_ROUNDS = 20
MAX_LIST_RATIO = 2.0
MAX_CHANGE_SECONDS = 1.0
CHROMIUM_NAMES = ("chromium", "chromium-browser", "google-chrome")
CHROMIUM_ARGUMENTS = ("--disable-gpu", "--disable-background-networking", "--disable-component-update")


def measure_console(bench: BenchRegion) -> list[ResultRow]:
    # Imported here, so that other commands don't load Flask.
    from aurora_lab.console.app import create_app  # noqa: PLC0415
    from aurora_lab.console.host import Host  # noqa: PLC0415
    from aurora_lab.console.standalone import TokenAuthenticator, serve  # noqa: PLC0415

    clusters = [bench.new_cluster_handle() for _ in range(CLUSTERS)]
    for number, cluster in enumerate(clusters):
        cluster.create(int(number < RUNNING_CLUSTERS))
    for cluster in clusters:
        cluster.wait_until_healthy()
    token = secrets.token_urlsafe()
    with serve(create_app(bench.home.info, Host(TokenAuthenticator(token)))) as root:
        url = f"{root}/{require_region_info(bench.home).region}/databases"
        return [_measure_list(bench.rds, url, token), _measure_change(bench.rds, f"{url}?token={token}")]


def _measure_list(rds: Any, url: str, token: str) -> ResultRow:
    """Alternate between fetching the page and making its calls with boto3, so that both see the same load."""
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
    if (rows := fetch_page(f"{url}?token={token}").count(b" data-id=")) != CLUSTERS + RUNNING_CLUSTERS:
        raise RuntimeError(f"the list has {rows} rows")
    samples = [(time_call(fetch_page), time_call(call_api)) for _ in range(LIST_ROUNDS)]
    page, api = (1000 * median(durations) for durations in zip(*samples, strict=True))
    label = f"the console's list, {CLUSTERS} clusters"
    target = f"at most {MAX_LIST_RATIO:g} x"
    return ResultRow(label, page, "ms", api, "its API calls with boto3", target, page <= MAX_LIST_RATIO * api)


def _measure_change(rds: Any, url: str) -> ResultRow:
    """Measure from the API's response until Chromium shows the change.

    The change is an empty global database, because the API lists that as soon as it has responded.
    """
    label = f"a change shows in that list, slowest of {CHANGE_ROUNDS}"
    chromium = next(filter(None, map(shutil.which, CHROMIUM_NAMES)), None)
    if chromium is None or find_spec("playwright") is None:
        return ResultRow(f"{label}: needs Chromium, and Playwright from the dependency group dev", None)
    from playwright.sync_api import sync_playwright  # noqa: PLC0415 - only contributors have it

    durations = []
    with sync_playwright() as playwright:
        page = playwright.chromium.launch(executable_path=chromium, args=CHROMIUM_ARGUMENTS).new_page()
        page.goto(url)
        for number in range(CHANGE_ROUNDS):
            # The page polls. Different pauses spread the changes over its interval.
            time.sleep(MAX_CHANGE_SECONDS * number / CHANGE_ROUNDS)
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
    slowest = max(durations)
    target = f"under {MAX_CHANGE_SECONDS:g} s"
    return ResultRow(label, slowest, "s", limit=target, kept=slowest < MAX_CHANGE_SECONDS)
