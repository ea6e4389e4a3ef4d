"""Lesson 10's ticket shop: fans visit it, offices sell while its writer moves, and a Region goes dark."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from threading import Event
from typing import Any

import psycopg
from botocore.exceptions import ClientError

from aurora_lab.course.real_aws.cells import to_stdout
from aurora_lab.course.scenarios.cluster import ASK_SECONDS, LabCluster
from aurora_lab.course.scenarios.incidents import cause
from aurora_lab.course.waiting import insist
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import Home, default_home
from aurora_lab.emulator.runtime.timeouts import wait_until

Sell = Callable[[str, str], int]
"""The lesson's `sell(host, fan)`, which returns the seat."""

WORLD, HOME, HOME_REGION = "tickets", "oregon", "us-west-2"
SLOW_DAY = 1000
"""Milliseconds that a sale takes to the other Region."""
TRIES, PAUSE = 5, 0.08
"""How often each office tries to sell at least, before a move and after it; and the seconds between two tries."""
STEP, COLUMNS = 0.2, 80
"""Seconds for each mark of an office's line, unless it would get longer than this."""
RECEIPTS, LAST_MOMENT = 30, 8
"""The sales of Saturday, and those of them that come just before the lights go out."""


class NotNowError(Exception):
    """A scene can't be played like this; the message says what to do."""

    def _render_traceback_(self) -> list[str]:
        """What IPython shows: the sentence alone."""
        return [f"\x1b[31mNot now\x1b[0m: {self}"]


def evening(fans: Sequence[str], buy: Callable[[str], Any], my_seats: Callable[[str], Any]) -> dict[str, Any]:
    """On a slow day, all fans look at their page. Then each buys a ticket, and looks again right away."""

    def visit(fan: str) -> dict[str, Any]:
        begun = time.monotonic()
        bought = buy(fan)
        return {"bought": bought, "shown": my_seats(fan), "seconds": round(time.monotonic() - begun, 2)}

    with _slow_day(), ThreadPoolExecutor(len(fans)) as pool:
        began = time.time()
        list(pool.map(my_seats, fans))
        looked = time.time()
        pages = list(pool.map(visit, fans))
    for fan, page in zip(fans, pages, strict=True):
        bought, shown, seconds = page.values()
        to_stdout(f"{fan:8} has bought {bought}; the page shows {shown} after {seconds} s")
    return {"began": began, "looked": looked, "pages": pages}


@dataclass(slots=True)
class Office:
    """A box office, which keeps trying to sell through one host name."""

    name: str
    host: str
    tries: list[tuple[float, bool]] = field(default_factory=list)
    """When each one began, and whether it sold a seat."""

    def work(self, sell: Sell, closed: Event) -> None:
        while not closed.wait(PAUSE):
            begun = time.monotonic()
            try:
                sell(self.host, self.name)
            except psycopg.Error:
                self.tries.append((begun, False))
            else:
                self.tries.append((begun, True))


def offices(clusters: Sequence[LabCluster], sell: Sell, change: Callable[[], object], **hosts: str) -> None:
    """Sell at each office while `change` is made, and draw when they sold. Raises NotNowError, StillWaitingError."""
    if not callable(change):
        raise NotNowError("`offices` makes the move itself, so give it a function: `lambda: move(...)`.")
    if not hosts or not all(isinstance(host, str) for host in hosts.values()):
        raise NotNowError("Each office needs a host name, as in `bend=OREGON, cork=WORLD`.")
    _settle(clusters)
    world = _world(clusters[0])
    # The check tells this run from earlier ones by it.
    _ask(
        world["Endpoint"],
        "create table if not exists shifts (at timestamptz); insert into shifts select now()",
    )
    open_now = [Office(name, host) for name, host in hosts.items()]
    closed, begun = Event(), time.monotonic()
    to_stdout("The offices are selling, and the writer is about to move.")
    try:
        with ThreadPoolExecutor(len(open_now)) as pool:
            working = [pool.submit(office.work, sell, closed) for office in open_now]
            try:
                _let_them_try(open_now)
                _make(change)
                _settle(clusters)
                _let_them_try(open_now)
            finally:
                closed.set()
        for each in working:
            each.result()
    finally:
        to_stdout(
            lines({office.name: [at - begun for at, sold in office.tries if sold] for office in open_now})
        )
    now = _writer(_world(clusters[0]))
    to_stdout(f"The writer is {'still ' if now == _writer(world) else ''}{now}.")


def lines(sales: Mapping[str, Sequence[float]]) -> str:
    """A line for each office, with a `#` where it sold. `sales`: the seconds at which it did."""
    end = max((at for each in sales.values() for at in each), default=0.0)
    step = max(STEP, end / (COLUMNS - 1))
    marks = {name: {int(at / step) for at in each} for name, each in sales.items()}
    return "\n".join(
        f"{name:5} " + "".join("#" if column in sold else "." for column in range(int(end / step) + 1))
        for name, sold in marks.items()
    )


def saturday(cluster: LabCluster, sell: Sell) -> dict[int, str]:
    """Sell 30 seats on a slow day, then take Oregon down. Returns the receipts: seat and fan. Raises NotNowError."""
    cluster.settle()
    world, home = _world(cluster), Home(default_home())
    if _writer(world) != HOME:
        raise NotNowError(
            f"Saturday begins with the writer in Oregon, but `{_writer(world)}` writes. Is the move back in 10.3 still "
            "missing? Run `move(oregon)`, then this cell again. If Oregon is dark already, just go on."
        )
    receipts = {}
    with _slow_day():
        try:
            for number in range(1, RECEIPTS + 1):
                if number == RECEIPTS - LAST_MOMENT + 1:
                    # A busy machine takes more than a second to kill a Region, and everything would arrive meanwhile.
                    cause(home, "network", HOME_REGION, "cut", None)
                receipts[sell(world["Endpoint"], f"fan {number}")] = f"fan {number}"
                time.sleep(0.1 if number < RECEIPTS - LAST_MOMENT else 0)
            cause(home, "region", HOME_REGION, "kill", None)
        finally:
            cause(home, "network", HOME_REGION, "undo", None)
    to_stdout(
        f"{len(receipts)} fans have a receipt, for seats {min(receipts)} to {max(receipts)}. Oregon is dark."
    )
    return receipts


def copy_old_sales(old: str, shop: str) -> None:
    """Copy `sales` from one host into `old_sales` at the other, and note how `sales` is there for `start_over`."""
    ((rows,),) = _ask(old, "select json_agg(sales)::text from sales")
    _ask(
        shop,
        """create table if not exists sorry (seat int, fan text);
        create table if not exists sunday as table sales;
        drop table if exists old_sales; create table old_sales (like sales)""",
    )
    _ask(shop, "insert into old_sales select * from json_populate_recordset(null::sales, %s)", rows)


def start_over(shop: str) -> None:
    """Take back what an earlier try has done to Saturday's seats, and empty `sorry`."""
    _ask(
        shop,
        """delete from sorry;
        delete from sales where seat in (select seat from old_sales union select seat from sunday)
          or fan in (select fan from (table old_sales except table sunday) lost);
        insert into sales table sunday""",
    )


@contextmanager
def _slow_day() -> Iterator[None]:
    """The copy is a second behind, whichever cells have set the lag in the meantime."""
    home = Home(default_home())
    usual = client.region_status(home)["global_lag_ms"]
    client.call_lab_api(home, "global-lag", {"milliseconds": SLOW_DAY})
    try:
        yield
    finally:
        client.call_lab_api(home, "global-lag", {"milliseconds": usual})


def _settle(clusters: Sequence[LabCluster]) -> None:
    """Wait for the old writer, too: until it follows, the next move would be refused."""
    for cluster in clusters:
        cluster.settle()


def _let_them_try(open_now: Sequence[Office]) -> None:
    """Wait until each office has had its tries from now on, however long a busy machine takes for them."""
    since = time.monotonic()

    def fewest() -> int:
        return min(sum(at > since for at, _ in office.tries) for office in open_now)

    wait_until(lambda: fewest() >= TRIES and time.monotonic() > since + 1, ASK_SECONDS, PAUSE, fewest)


def _make(change: Callable[[], object]) -> None:
    # A cell with both trips is often run when the first one has been made already.
    try:
        change()
    except ClientError as error:
        to_stdout(f"The move was refused: {error.response['Error']['Message']}")


def _ask(host: str, statements: str, *values: Any) -> list[tuple[Any, ...]]:
    return insist(lambda: {"host": host}, statements, values, ASK_SECONDS) or []


def _world(cluster: LabCluster) -> dict[str, Any]:
    return dict(cluster.rds.describe_global_clusters(GlobalClusterIdentifier=WORLD)["GlobalClusters"][0])


def _writer(world: Mapping[str, Any]) -> str:
    arns = [item["DBClusterArn"] for item in world["GlobalClusterMembers"] if item["IsWriter"]]
    return str(arns[0]).rpartition(":")[2] if arns else "nobody"
