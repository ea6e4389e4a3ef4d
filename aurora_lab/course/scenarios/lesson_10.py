"""Lesson 10's scenario: a ticket shop on a global database, with replica lag, switchovers and a Region outage."""

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import dataclass, field
from itertools import groupby
from threading import Event
from typing import Any

import psycopg
from botocore.exceptions import ClientError

from aurora_lab.common.home import Home, default_home
from aurora_lab.common.timeouts import wait_until
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.output import print_line
from aurora_lab.course.display.rows import Row
from aurora_lab.course.scenarios.base import ScenarioError
from aurora_lab.course.scenarios.cluster import QUERY_RETRY_SECONDS, LabCluster
from aurora_lab.course.scenarios.faults import inject_fault
from aurora_lab.course.scenarios.waiting import query_with_retry
from aurora_lab.course.views import plot_style
from aurora_lab.emulator.client import client

Sell = Callable[[str, str], int]
"""The lesson's `sell(host, fan)`, which returns the seat."""

GLOBAL_CLUSTER = "tickets"
HOME_CLUSTER = "oregon"
HOME_REGION = "us-west-2"
FANS = ("Brigid", "Cormac", "Deirdre", "Eoin", "Fiadh")
HIGH_LAG_MS = 1000
"""The replication lag to the other Region while a scenario simulates high lag."""
# Each client attempts this many sales before a switchover and after it, with this pause in between.
MIN_ATTEMPTS = 5
ATTEMPT_PAUSE_SECONDS = 0.08

# The time per column of a sales timeline. It grows if the timeline would have too many columns.

# The number of sales in `sell_until_region_outage`, which the lesson calls Saturday, and how many of the last ones
# never reach the other Region.
SATURDAY_SALES = 30
UNREPLICATED_SALES = 8


class GlobalShopScenario:
    """Lesson 10's clients and outage, on a global database. `sell(host, fan)` sells a seat, and returns its number."""

    def __init__(self, oregon: LabCluster, ireland: LabCluster, sell: Sell) -> None:
        self._oregon = oregon
        self._ireland = ireland
        self._sell = sell

    def __repr__(self) -> str:
        return "GlobalShopScenario on the global database tickets. help(...) lists its methods."

    def primary(self) -> str:
        """Return the name of the primary cluster: the member with `IsWriter` in DescribeGlobalClusters."""
        return _primary_cluster_name(_describe_global_cluster(self._ireland))

    def simulate_visits(self, buy: Callable[[str], Any], my_seats: Callable[[str], Any]) -> dict[str, Any]:
        """With a lag of one second, let five fans view their page, buy a ticket, and reload the page."""
        return run_fan_visits(FANS, buy, my_seats)

    def keep_selling(self, **hosts: str) -> AbstractContextManager[None]:
        """Run a named client for each host during a `with` block that starts a switchover. Then plot their sales."""
        return _selling_during_block([self._ireland, self._oregon], self._sell, hosts)

    def sell_until_outage(self) -> dict[int, str]:
        """With a lag of one second, sell 30 seats, and then take Oregon down. Return the fan for each seat."""
        return sell_until_region_outage(self._ireland, self._sell)

    def rehearse_failover(self, *, take_offline: bool) -> None:
        """Sell on the primary under high lag, fail over to the secondary, and print how many sales are lost."""
        old, new = sorted((self._oregon, self._ireland), key=lambda cluster: cluster.name != self.primary())
        if not new.instances():
            new.add_instance(size="db.r6g.large")
        _wait_until_all_available([old, new])
        host = old.describe()["Endpoint"]
        target = new.describe()
        fan = f"rehearsal {time.time()}"
        receipts = list[int]()
        closed = Event()

        def sell_until_closed() -> None:
            while not closed.wait(ATTEMPT_PAUSE_SECONDS):
                with suppress(psycopg.Error):
                    receipts.append(self._sell(host, fan))

        def count_stored(endpoint: str) -> int:
            query = "select count(*) from sales where fan = %s and seat = any(%s)"
            return int(_query(endpoint, query, fan, receipts)[0][0])

        with _high_replication_lag(), ThreadPoolExecutor(1) as pool:
            selling = pool.submit(sell_until_closed)
            try:
                wait_until(
                    lambda: len(receipts) >= SATURDAY_SALES, QUERY_RETRY_SECONDS, progress=receipts.__len__
                )
                if take_offline:
                    closed.set()
                    selling.result()
                    wait_until(
                        lambda: count_stored(target["ReaderEndpoint"]) == len(receipts), QUERY_RETRY_SECONDS
                    )
                new.rds.failover_global_cluster(
                    GlobalClusterIdentifier=GLOBAL_CLUSTER,
                    TargetDbClusterIdentifier=target["DBClusterArn"],
                    AllowDataLoss=True,
                )
                _wait_until_all_available([new, old])
            finally:
                closed.set()
        lost = len(receipts) - count_stored(target["Endpoint"])
        print_line(
            f"Shop {'offline' if take_offline else 'open'}: {lost} of {len(receipts)} confirmed sales are lost."
        )

    def copy_old_sales(self, host: str) -> None:
        """Copy `sales` from a host into the table `old_sales` on the primary, and create the table `sorry` there."""
        copy_old_sales(host, _describe_global_cluster(self._ireland)["Endpoint"])

    def reset_sales(self) -> None:
        """Undo a merge of `old_sales` into `sales`, and empty `sorry`."""
        reset_sales(_describe_global_cluster(self._ireland)["Endpoint"])


def run_fan_visits(
    fans: Sequence[str], buy: Callable[[str], Any], my_seats: Callable[[str], Any]
) -> Document:
    """Simulate fans' visits under high replication lag.

    All fans view their pages first. Then each buys a ticket and immediately reloads the page.
    """

    def visit(fan: str) -> Document:
        visit_started_at = time.monotonic()
        bought = buy(fan)
        return {
            "bought": bought,
            "shown": my_seats(fan),
            "seconds": round(time.monotonic() - visit_started_at, 2),
        }

    with _high_replication_lag(), ThreadPoolExecutor(len(fans)) as pool:
        started_at = time.time()
        list(pool.map(my_seats, fans))
        first_views_ended_at = time.time()
        pages = list(pool.map(visit, fans))
    for fan, page in zip(fans, pages, strict=True):
        bought, seats, seconds = page.values()
        print_line(f"{fan:8} bought seat {bought}. After {seconds} s, the page shows {seats}")
    return {"began": started_at, "looked": first_views_ended_at, "pages": pages}


@dataclass(slots=True)
class SalesClient:
    """A client that keeps trying to sell seats through one host name."""

    name: str
    host: str
    attempts: list[tuple[float, bool]] = field(default_factory=list)
    """The start time of each attempt, and whether it sold a seat."""

    def periods(self, ended_at: float) -> list[tuple[float, float, bool]]:
        """Return the start, end and result of each run of attempts with the same result."""
        starts = [next(run) for _, run in groupby(self.attempts, key=lambda attempt: attempt[1])]
        ends = [at for at, _ in starts[1:]] + [ended_at]
        return [(start, end, sold) for (start, sold), end in zip(starts, ends, strict=False)]

    def sell_until_closed(self, sell: Sell, closed: Event) -> None:
        while not closed.wait(ATTEMPT_PAUSE_SECONDS):
            started_at = time.monotonic()
            try:
                sell(self.host, self.name)
            except psycopg.Error:
                self.attempts.append((started_at, False))
            else:
                self.attempts.append((started_at, True))


@contextmanager
def _selling_during_block(
    clusters: Sequence[LabCluster], sell: Sell, hosts: Mapping[str, str]
) -> Iterator[None]:
    """Run a client for each host until the block's switchover has finished. Then plot their sales."""
    if not hosts or not all(isinstance(host, str) for host in hosts.values()):
        raise ScenarioError("Each client needs a host name, as in `bend=OREGON, cork=GLOBAL`.")
    _wait_until_all_available(clusters)
    global_cluster = _describe_global_cluster(clusters[0])
    # The check uses this row to distinguish this run from earlier ones.
    _query(
        global_cluster["Endpoint"],
        "create table if not exists shifts (at timestamptz); insert into shifts select now()",
    )
    clients = [SalesClient(name, host) for name, host in hosts.items()]
    closed = Event()
    started_at = time.monotonic()
    print_line("The clients are selling. Waiting for the switchover ...")
    with ThreadPoolExecutor(len(clients)) as pool:
        futures = [pool.submit(item.sell_until_closed, sell, closed) for item in clients]
        try:
            _wait_for_attempts(clients)
            try:
                yield
            except ClientError as error:
                # Learners often rerun a cell with both switchovers when the first one is already done.
                print_line(f"The call failed: {error.response['Error']['Message']}")
            _wait_until_all_available(clusters)
            _wait_for_attempts(clients)
        finally:
            closed.set()
    for future in futures:
        future.result()
    _plot_sales(clients, started_at)
    primary = _primary_cluster_name(_describe_global_cluster(clusters[0]))
    is_unchanged = primary == _primary_cluster_name(global_cluster)
    print_line(f"The primary is {'still' if is_unchanged else 'now'} {primary}.")


def _plot_sales(clients: Sequence[SalesClient], started_at: float) -> None:
    """Plot a bar for each client that shows when it could sell."""
    figure, axes = plot_style.subplots(height=2.4)
    ended_at = max(at for item in clients for at, _ in item.attempts) + ATTEMPT_PAUSE_SECONDS
    styles = {True: ("selling", plot_style.GOOD, ""), False: ("failing", plot_style.BAD, "////")}
    labeled: set[bool] = set()
    for row, item in enumerate(clients):
        periods = item.periods(ended_at)
        for start, end, is_selling in periods:
            label, color, hatch = styles[is_selling]
            label = "" if is_selling in labeled else label
            axes.barh(
                row,
                end - start,
                0.4,
                start - started_at,
                label=label,
                color=color,
                hatch=hatch,
                edgecolor="white",
            )
            labeled.add(is_selling)
        if failures := [(start, end) for start, end, is_selling in periods if not is_selling]:
            start, end = max(failures, key=lambda period: period[1] - period[0])
            text = "never recovers" if end == ended_at else f"downtime: {end - start:.1f} s"
            axes.text((start + end) / 2 - started_at, row - 0.25, text, ha="center", va="bottom")
    axes.set(
        title="Sales during the switchover",
        xlabel="seconds",
        ylabel="client",
        ylim=(len(clients) - 0.6, -0.7),
    )
    axes.set_yticks(range(len(clients)), [item.name for item in clients])
    plot_style.show(figure)


def sell_until_region_outage(cluster: LabCluster, sell: Sell) -> dict[int, str]:
    """Sell 30 seats under high replication lag, then take Oregon down. Return the fan for each sold seat.

    Raise ScenarioError unless Oregon has the writer.
    """
    cluster.wait_until_available()
    global_cluster = _describe_global_cluster(cluster)
    home = Home(default_home())
    if _primary_cluster_name(global_cluster) != HOME_CLUSTER:
        raise ScenarioError(
            f"This cell needs `oregon` as the primary, but the primary is `{_primary_cluster_name(global_cluster)}`. "
            "Switch over to `oregon`, as in 10.3, and run this cell again. If you have already failed over in 10.4, "
            "just continue."
        )
    receipts = {}
    with _high_replication_lag():
        try:
            for number in range(1, SATURDAY_SALES + 1):
                if number == SATURDAY_SALES - UNREPLICATED_SALES + 1:
                    # Cut the network first. A busy machine takes over a second to kill a Region, and all sales would
                    # be replicated meanwhile.
                    inject_fault(home, "network", HOME_REGION, "cut", None)
                receipts[sell(global_cluster["Endpoint"], f"fan {number}")] = f"fan {number}"
                time.sleep(0.1 if number < SATURDAY_SALES - UNREPLICATED_SALES else 0)
            inject_fault(home, "region", HOME_REGION, "kill", None)
        finally:
            inject_fault(home, "network", HOME_REGION, "undo", None)
    print_line(
        f"{len(receipts)} fans have a receipt, for seats {min(receipts)} to {max(receipts)}. Oregon is down."
    )
    return receipts


def copy_old_sales(source_host: str, target_host: str) -> None:
    """Copy `sales` from one host into `old_sales` on another, and save the target's `sales` for `reset_sales`."""
    ((rows,),) = _query(source_host, "select json_agg(sales)::text from sales")
    _query(
        target_host,
        """create table if not exists sorry (seat int, fan text);
        create table if not exists sunday as table sales;
        drop table if exists old_sales; create table old_sales (like sales)""",
    )
    _query(target_host, "insert into old_sales select * from json_populate_recordset(null::sales, %s)", rows)


def reset_sales(host: str) -> None:
    """Undo an earlier attempt at the exercise: restore the sales that `copy_old_sales` saved, and empty `sorry`."""
    _query(
        host,
        """delete from sorry;
        delete from sales where seat in (select seat from old_sales union select seat from sunday)
          or fan in (select fan from (table old_sales except table sunday) lost);
        insert into sales table sunday""",
    )


@contextmanager
def _high_replication_lag() -> Iterator[None]:
    """Set the global replication lag to one second during the block, whatever other cells have set."""
    home = Home(default_home())
    previous_lag_ms = client.region_status(home)["global_lag_ms"]
    client.call_lab_api(home, "global-lag", {"milliseconds": HIGH_LAG_MS})
    try:
        yield
    finally:
        client.call_lab_api(home, "global-lag", {"milliseconds": previous_lag_ms})


def _wait_until_all_available(clusters: Sequence[LabCluster]) -> None:
    """Wait for every cluster, because a switchover is refused until the old primary replicates again."""
    for cluster in clusters:
        cluster.wait_until_available()


def _wait_for_attempts(clients: Sequence[SalesClient]) -> None:
    """Wait until each client has made MIN_ATTEMPTS more attempts, however long a busy machine takes."""
    since = time.monotonic()

    def fewest_attempts() -> int:
        return min(sum(at > since for at, _ in item.attempts) for item in clients)

    wait_until(
        lambda: fewest_attempts() >= MIN_ATTEMPTS and time.monotonic() > since + 1,
        QUERY_RETRY_SECONDS,
        ATTEMPT_PAUSE_SECONDS,
        fewest_attempts,
    )


def _query(host: str, statements: str, *values: Any) -> list[Row]:
    return query_with_retry(lambda: {"host": host}, statements, values, QUERY_RETRY_SECONDS)


def _describe_global_cluster(cluster: LabCluster) -> Document:
    return dict(
        cluster.rds.describe_global_clusters(GlobalClusterIdentifier=GLOBAL_CLUSTER)["GlobalClusters"][0]
    )


def _primary_cluster_name(global_cluster: Document) -> str:
    arns = [item["DBClusterArn"] for item in global_cluster["GlobalClusterMembers"] if item["IsWriter"]]
    return str(arns[0]).rpartition(":")[2] if arns else "nobody"
