"""`lab.ask`, `lab.take_orders` and more: what lessons do between two experiments, so that nobody has to read it there.

Each works as you would write it yourself; in a notebook, `lab.ask??` shows how. No wait here is silent or endless.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from datetime import UTC, datetime, timedelta
from threading import Event, Thread, Timer
from typing import TYPE_CHECKING, Any

from aurora_lab.course.cards import Card, Mood, ShownCard
from aurora_lab.course.real_aws.cells import to_stdout
from aurora_lab.course.scenarios.lesson_11 import Sale, Sell, rehearse
from aurora_lab.course.scenarios.replays import replay
from aurora_lab.course.short_errors import shorten
from aurora_lab.course.waiting import insist, wait_while
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError, RegionUnhealthyError
from aurora_lab.emulator.client.launchers import write_mysql_launchers
from aurora_lab.emulator.controlplane.home import Home, default_home
from aurora_lab.emulator.runtime.timeouts import StallTimeout

if TYPE_CHECKING:
    from psycopg import Connection


ZONES = ("us-west-2a", "us-west-2b", "us-west-2c")
HELP_AFTER = 20.0
"""Seconds after which a new instance is late enough to say what may hold it up."""
ASK_SECONDS = 30.0
CHANGE_SECONDS = 50.0
"""How long nothing may move where `wait_for` waits for an instance: a cell says within a minute what is wrong."""
CREATE_SECONDS = 180.0
"""The same for a new one, whose status stays as it is meanwhile."""
PATIENCE = 15.0
"""How long the register tries to place one order."""
HANGS, RUNS = 0.5, 0.05
"""Seconds for which a slow node hangs, and runs in between."""
CONNECT_SECONDS, HEAD_START = 10.0, 0.25
"""How long `later` waits at most for its connection, and then for its statement."""
STATES = "select count(*) filter (where state <> 'in-sync'), min(scl)::text from aurora_lab_storage_nodes()"


class Sent(Thread):
    """A statement on its way: `look()` says whether it is confirmed."""

    def __init__(self, host: str, statement: str, values: tuple[Any, ...]) -> None:
        super().__init__(daemon=True)
        self._about = (host, statement, values)
        self.state = "still waiting"
        self._connected = Event()
        self.start()
        # The caller's next line counts on the statement being at the server: it may read while the commit waits.
        self._connected.wait(CONNECT_SECONDS)
        self.join(HEAD_START)

    def __repr__(self) -> str:
        _, statement, values = self._about
        shown = statement.strip().partition("\n")[0]
        for value in values:
            shown = shown.replace("%s", str(value), 1)
        return f"{shown}: {self.state}"

    def run(self) -> None:
        """Connect, and carry it out."""
        import psycopg  # noqa: PLC0415

        host, statement, values = self._about
        try:
            with psycopg.connect(host=host, autocommit=True) as session:
                self._connected.set()
                begun = time.monotonic()
                session.execute(statement.encode(), values)
            self.state = f"confirmed after {time.monotonic() - begun:.3f} s"
        except psycopg.Error as error:
            self.state = f"failed: {error}"
        finally:
            self._connected.set()

    def look(self, seconds: float = 2.0) -> None:
        """Wait for it, this long at most, and print how it's going."""
        self.join(seconds)
        to_stdout(repr(self))


class Errands:
    """These methods of `lab`."""

    _fault: Callable[..., Any]
    """`lab.fault`, without showing its card."""
    dns_ttl: Callable[..., float]

    def ask(self, host: str, query: str, *values: Any) -> list[tuple[Any, ...]]:
        """The rows of a query to a host name, as `$PGUSER`. While nobody answers, it tries again, for 30 seconds."""
        return insist(lambda: {"host": host}, query, values, ASK_SECONDS) or []

    def replay(self, seed: int) -> None:
        """Do the trial with this seed once more, and say step by step what happened to its connections."""
        replay(seed)

    def rehearse(self, sell: Sell, sale: Sale, connect: Callable[..., Any]) -> dict[str, Any]:
        """Sell to 20 customers while a rival buys their seat first. The same `sell` isn't tried a second time."""
        return rehearse(sell, sale, connect)

    def wait_for(self, *instances: str) -> None:
        """Wait until DB instances are available. Says what it waits for, and gives up within a minute."""
        rds = _rds()
        for name in instances:
            wait_until_available(rds, name)

    def remove(self, *instances: str) -> None:
        """Delete DB instances without a last snapshot, and wait until they are gone and no name leads to them."""
        rds = _rds()
        for name in instances:
            self.wait_for(name)
            rds.delete_db_instance(DBInstanceIdentifier=name, SkipFinalSnapshot=True)
            rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=name)
        time.sleep(self.dns_ttl())

    def take_orders(
        self,
        host: str,
        first: int,
        last: int,
        half_way: Any = None,
        *,
        fault: str = "",
        patience: float = PATIENCE,
    ) -> float | None:
        """A shop's cash register: insert orders into the table `orders`, one at a time, each until it is confirmed.

        If the connection breaks, it connects again and resends the same order. Halfway through, it calls `half_way`,
        or causes a fault such as "instance shop-1". Returns the longest wait in seconds.
        """
        import psycopg  # noqa: PLC0415

        if half_way and not callable(half_way):
            to_stdout("half_way must be a function, not its result: write partial(f, x).")
            return None
        if fault and (problem := _unfit(fault)):
            to_stdout(f"No order was taken. {problem}")
            return None
        event = half_way or ((lambda: self._fault(*fault.split())) if fault else None)
        longest, since, trying = 0.0, time.monotonic(), StallTimeout(patience)
        with ExitStack() as register:
            session: Connection[Any] | None = None
            trouble: Thread | None = None
            for number in range(first, last + 1):
                if event and number == (first + last) // 2:
                    trouble = Thread(target=_tell, args=[event])
                    trouble.start()
                elif trouble and number == (first + 3 * last) // 4:
                    # However long a command takes, the last orders come after it. No customer waits meanwhile.
                    trouble.join()
                    since = time.monotonic()
                while True:
                    try:
                        session = session or register.enter_context(
                            closing(psycopg.connect(host=host, autocommit=True))
                        )
                        session.execute("insert into orders values (%s) on conflict do nothing", [number])
                        break
                    except psycopg.Error as error:
                        session = None
                        if trying.expired(str(error)):
                            waited = time.monotonic() - since
                            to_stdout(f"Nobody took order {number} for {waited:.1f} s. {error}")
                            return None
                        time.sleep(0.1)
                longest, since = max(longest, time.monotonic() - since), time.monotonic()
                trying = StallTimeout(patience)
                # A command may take seconds to begin what it is for: then customers come more slowly.
                time.sleep(0.1 if trouble and trouble.is_alive() else 0.01)
        shop = host.partition(".")[0]
        to_stdout(f"{shop}: orders {first} to {last} are confirmed. The longest wait was {longest:.1f} s.")
        return round(longest, 1)

    def later(self, host: str, statement: str, *values: Any) -> Sent:
        """Send a statement in the background, so that the notebook need not wait; its `look()` says how it's going."""
        return Sent(host, statement, values)

    def load(self, instance: str = "", minutes: float = 2.0) -> None:
        """Plot what an instance's sessions were busy with or waited for, and print the statements behind it.

        Performance Insights has to be on for the instance.
        """
        show_load(instance, minutes)

    def mend(self, host: str = "") -> None:
        """Bring back every AZ and storage node. With a cluster's endpoint, wait until its six nodes are in sync."""
        for zone in ZONES:
            self._fault("az", zone, "undo")
        if not host:
            return
        last = ""
        """How far the slowest one is."""

        def behind() -> str:
            nonlocal last
            ((many, last),) = self.ask(host, STATES)
            return f"{many} of the six storage nodes are still catching up." if many else ""

        wait_while(behind, CHANGE_SECONDS, lambda: last, "Call `lab.mend` again.")
        to_stdout("All six storage nodes are in sync.")

    @contextmanager
    def slow(self, node: str, cluster: str) -> Iterator[None]:
        """While the block runs, a storage node hangs for half a second, runs for a moment, and hangs again."""
        done = Event()

        def hobble() -> None:
            while not done.wait(HANGS):
                self._fault("storage-node", node, "undo", cluster)
                time.sleep(RUNS)
                self._fault("storage-node", node, "pause", cluster)

        # Now, and not in the thread: on a busy machine, the block might be over before it hangs.
        if (card := self._fault("storage-node", node, "pause", cluster)).mood is Mood.FAIL:
            to_stdout(str(card))
        thread = Thread(target=hobble)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
            self._fault("storage-node", node, "undo", cluster)


def wait_until_available(rds: Any, name: str) -> None:
    """Wait for a DB instance, and say so. Raises StillWaitingError."""
    begun, creating = time.monotonic(), _instance(rds, name)["DBInstanceStatus"] == "creating"

    def still() -> str:
        item = _instance(rds, name)
        status, own = item["DBInstanceStatus"], item.get("AvailabilityZone")
        if status == "available":
            return ""
        told = f"{name} is still {status}."
        if status == "creating" and time.monotonic() < begun + HELP_AFTER:
            return told
        if not (out := _zones_out(rds.meta.region_name)):
            return told
        zone = own if own in out else out[0]
        return f'{told} Is it waiting for {zone}, which is out? `lab.fault("az", "{zone}", "undo")` brings that back.'

    then = "To wait longer, call `lab.wait_for` with its name."
    wait_while(still, CREATE_SECONDS if creating else CHANGE_SECONDS, then=then)


def _zones_out(region: str) -> list[str]:
    home = Home(default_home())
    home.region = region
    try:
        return list(client.call_lab_api(home, "outages")["zones"])
    except RegionError:  # The region may run an earlier release.
        return []


def _tell(event: Callable[[], object]) -> None:
    """Call the event in a thread, and print its card or its error."""
    from botocore.exceptions import ClientError  # noqa: PLC0415

    try:
        done = event()
    except ClientError as error:
        done = error
    if isinstance(done, Card | ClientError) and not isinstance(done, ShownCard):
        to_stdout(str(done))


def _unfit(fault: str) -> str:
    """What is wrong with a fault's text. Checked before the first order, because orders can't be repeated."""
    kind, _, name = fault.partition(" ")
    if not name:
        return f'A fault says what kind of thing breaks, and which: "instance shop-1", not "{fault}".'
    there = [item["DBInstanceIdentifier"] for item in _rds().describe_db_instances()["DBInstances"]]
    if kind == "instance" and name.split()[0] not in there:
        return f"There is no instance {name}. There are: {', '.join(there)}."
    return ""


def _rds() -> Any:
    import boto3  # type: ignore[import-untyped]  # noqa: PLC0415 - `from aurora_lab import lab` must not wait for it

    return boto3.client("rds")


def _instance(rds: Any, name: str) -> dict[str, Any]:
    found: dict[str, Any] = rds.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"][0]
    return found


# `lab.load`: what an instance's sessions were doing, second by second, as Performance Insights has it.

WAITS, STATEMENTS = 6, 5
"""How many of each are shown."""
WIDTH = 90
LONG_SECONDS = 300.0
"""A longer plot is labeled in minutes."""
CPU = "CPU"
COLORS = {
    CPU: ("#2f7d32",),
    "IO": ("#3866b6", "#7f9fd4", "#b9c9e8"),
    "Lock": ("#c4622d", "#e39a6f", "#7d3d1b", "#f0c4a8"),
}
OTHERS = ("#6b7280", "#a3a9b3", "#3f4550", "#cfd3d9")
"""A color shows at a glance whether sessions worked, waited for storage, or waited for each other."""


def show_load(instance: str, minutes: float) -> None:
    """Plot the load by wait, and print the statements that it came from."""
    import boto3  # noqa: PLC0415

    rds = boto3.client("rds")
    there = {item["DBInstanceIdentifier"]: item for item in rds.describe_db_instances()["DBInstances"]}
    watched = [name for name, item in there.items() if item.get("PerformanceInsightsEnabled")]
    name = instance or next(iter(watched), next(iter(there), ""))
    if name not in there:
        to_stdout(f"There is no instance {name}." if name else "There are no instances.")
        return
    if name not in watched:
        to_stdout(
            f"Performance Insights is off for {name}. Turn it on, and try again in a few seconds:\n"
            f'rds.modify_db_instance(DBInstanceIdentifier="{name}", EnablePerformanceInsights=True)'
        )
        return
    end = datetime.now(UTC)
    about: dict[str, Any] = {
        "ServiceType": "RDS",
        "Identifier": there[name]["DbiResourceId"],
        "StartTime": end - timedelta(minutes=minutes),
        "EndTime": end,
    }
    pi = boto3.client("pi")
    waits = {"Metric": "db.load.avg", "GroupBy": {"Group": "db.wait_event", "Limit": WAITS}}
    _, *by_wait = pi.get_resource_metrics(**about, MetricQueries=[waits], PeriodInSeconds=1)["MetricList"]
    if not by_wait:
        to_stdout(f"{name} had nothing to do in the last {minutes * 60:.0f} seconds.")
        return
    _draw(name, by_wait, end)
    found = pi.describe_dimension_keys(
        **about,
        Metric="db.load.avg",
        GroupBy={
            "Group": "db.sql_tokenized",
            "Dimensions": ["db.sql_tokenized.statement"],
            "Limit": STATEMENTS,
        },
        PartitionBy={"Group": "db.wait_event", "Dimensions": ["db.wait_event.name"], "Limit": WAITS},
    )
    names = [key["Dimensions"]["db.wait_event.name"] for key in found["PartitionKeys"]]
    to_stdout("load  mostly            statement")
    for key in found["Keys"]:
        _, most = max(zip(key["Partitions"], names, strict=True))
        statement = " ".join(key["Dimensions"]["db.sql_tokenized.statement"].split())
        to_stdout(f"{key['Total']:4.2f}  {most:<16}  {statement[:WIDTH]}")


def _draw(name: str, by_wait: list[dict[str, Any]], end: datetime) -> None:
    import matplotlib.pyplot as plt  # noqa: PLC0415

    # Computing at the bottom, and waits above it.
    by_wait = sorted(by_wait, key=lambda item: item["Key"]["Dimensions"]["db.wait_event.name"] != CPU)
    passed = [(point["Timestamp"] - end).total_seconds() for point in by_wait[0]["DataPoints"]]
    labels = [
        CPU if of["db.wait_event.name"] == CPU else f"{of['db.wait_event.type']}: {of['db.wait_event.name']}"
        for of in (item["Key"]["Dimensions"] for item in by_wait)
    ]
    values = [[point.get("Value", 0.0) for point in item["DataPoints"]] for item in by_wait]
    # Before the first load, there may have been no instance yet.
    first = next((place for place, load in enumerate(zip(*values, strict=True)) if any(load)), 0)
    unit, seconds = ("minutes", 60) if passed[first] < -LONG_SECONDS else ("seconds", 1)
    times = [second / seconds for second in passed[first:]]
    kinds = [item["Key"]["Dimensions"]["db.wait_event.type"] for item in by_wait]
    colors = [_color(kind, kinds[:place].count(kind)) for place, kind in enumerate(kinds)]
    _, axes = plt.subplots(figsize=(9, 2.8), layout="constrained")
    areas = [each[first:] for each in values]
    axes.stackplot(times, areas, labels=labels, colors=colors, step="pre")
    axes.set(title=name, xlabel=unit, ylabel="active sessions", xlim=(times[0], 0), ylim=(0, None))
    # Beside the plot, because the load may fill it; in the order of the areas.
    axes.legend(loc="upper left", bbox_to_anchor=(1, 1), fontsize="small", frameon=False, reverse=True)
    plt.show()


def _color(kind: str, place: int) -> str:
    """The color of a wait, by its place among the waits of its kind."""
    found = COLORS.get(kind, OTHERS)
    return found[place % len(found)]


# `lab.mysql()`: whether the region can run Aurora MySQL.

SAID_AFTER = 3.0
"""Seconds after which it isn't only a look, nor a machine without a network: MySQL is being downloaded."""
FETCH_SECONDS = 600.0
FETCHING = "Downloading MySQL, about 60 MB. This happens only once."
NONE = (
    "There's no MySQL server for this, so just read on: the cells with `if mysql:` will do nothing, and no exercise "
    "needs them."
)
"""For lesson 13 as earlier releases handed it out."""
NEEDED = "Every exercise of this lesson needs it, and no other lesson does."


class MySqlErrands:
    """A method of `lab`."""

    _home: Home

    def mysql(self, *, needed: bool = False) -> bool:
        """Get a MySQL server for the region, unless it has one; say so in a sentence. False if there is none.

        If it's `needed`, the sentence says what's in the way.
        """
        import pymysql  # noqa: PLC0415 - only who works with MySQL waits for it

        shorten(pymysql.Error)
        info = self._home.info()
        if info is not None and not info.token:
            # A submission is being graded. The grader has fetched MySQL if the lesson needs it, and only then.
            return needed
        told = Timer(SAID_AFTER, to_stdout, [FETCHING])
        told.start()
        try:
            version = client.call_lab_api(self._home, "mysql", {}, seconds=FETCH_SECONDS)["version"]
        except RegionUnhealthyError as error:
            to_stdout(f"{error} {NEEDED}" if needed else NONE)
            return False
        except RegionError as error:
            to_stdout(str(error))
            return False
        finally:
            told.cancel()
        with suppress(PermissionError):  # a home that is somebody else's
            self._home.programs_folder.mkdir(exist_ok=True)
            write_mysql_launchers(self._home.programs_folder)
        to_stdout(f"MySQL {version} is here.")
        return True
