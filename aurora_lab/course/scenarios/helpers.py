"""Helper methods of `lab`, such as `lab.query` and `lab.take_orders`, which keep routine code out of the lessons.

Each is code that you could write yourself; in a notebook, `lab.query??` shows it. Every wait prints its reason and has
a timeout.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from threading import Event, Thread
from typing import Any

import psycopg
from botocore.exceptions import ClientError

from aurora_lab.common.home import Home, default_home
from aurora_lab.common.threads import background_loop
from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.cards import Card, DisplayedCard, Status
from aurora_lab.course.display.outage_advice import outage_rows
from aurora_lab.course.display.output import print_line
from aurora_lab.course.display.rows import Rows
from aurora_lab.course.scenarios.attempts import ReconnectingClient
from aurora_lab.course.scenarios.lesson_11 import Sale, Sell, run_conflict_trials
from aurora_lab.course.scenarios.load_plot import show_database_load
from aurora_lab.course.scenarios.replays import replay_trial
from aurora_lab.course.scenarios.shown_calls import create_client
from aurora_lab.course.scenarios.unreachable_hosts import failed_zones, find_lasting_cause
from aurora_lab.course.scenarios.waiting import is_permanent_error, query_with_retry, wait_while

ZONES = ("us-west-2a", "us-west-2b", "us-west-2c")
INSERT_ORDER = "insert into orders values (%s) on conflict do nothing"
HINT_AFTER_SECONDS = 20.0
"""How long an instance may be `creating` before the wait suggests a cause."""
QUERY_RETRY_SECONDS = 30.0
CHANGE_SECONDS = 50.0
"""Stall timeout for an instance to become available. A cell should report a problem within a minute."""
CREATE_SECONDS = 180.0
"""Stall timeout for a new instance, whose status shows no progress while it is created."""
ORDER_RETRY_SECONDS = 15.0
"""How long `take_orders` retries one order."""
# How long a slow storage node is paused, and how long it runs between pauses.
NODE_PAUSE_SECONDS = 0.5
NODE_RUN_SECONDS = 0.05

# The longest that `BackgroundStatement` blocks its caller: for the connection, and then for the statement.
CONNECT_SECONDS = 10.0
STATEMENT_HEAD_START_SECONDS = 0.25

NODE_SYNC_SQL = (
    "select count(*) filter (where state <> 'in-sync'), min(scl)::text from aurora_lab_storage_nodes()"
)


class BackgroundStatement(Thread):
    """A statement that runs in a background thread. `print_state()` prints whether it has been confirmed."""

    def __init__(self, host: str, statement: str, values: tuple[Any, ...]) -> None:
        super().__init__(daemon=True)
        self._request = (host, statement, values)
        self.state = "still waiting"
        """Either "still waiting", or a text that starts with "confirmed" or "failed"."""
        self._connected = Event()
        self.start()
        # Give the statement time to reach the server. The caller's next step may be a read that must happen while
        # this statement's commit is waiting.
        self._connected.wait(CONNECT_SECONDS)
        self.join(STATEMENT_HEAD_START_SECONDS)

    def __repr__(self) -> str:
        _, statement, values = self._request
        first_line = statement.strip().partition("\n")[0]
        for value in values:
            first_line = first_line.replace("%s", str(value), 1)
        return f"{first_line}: {self.state}"

    def run(self) -> None:
        """Run the statement. The thread calls this, so you don't have to."""
        host, statement, values = self._request
        try:
            with psycopg.connect(host=host, autocommit=True) as session:
                self._connected.set()
                started_at = time.monotonic()
                session.execute(statement.encode(), values)
            self.state = f"confirmed after {time.monotonic() - started_at:.3f} s"
        except psycopg.Error as error:
            self.state = f"failed: {error}"
        finally:
            self._connected.set()

    def print_state(self, seconds: float = 2.0) -> None:
        """Wait up to `seconds` for the statement to finish, and print its state."""
        self.join(seconds)
        print_line(repr(self))


class LabHelpers:
    """A mixin of `lab` with shortcuts for queries, instances, workloads and storage faults."""

    _inject_fault: Callable[..., Any]
    """Like `lab.fault`, but doesn't display its card."""
    dns_ttl: Callable[..., float]

    def query(self, host: str, query: str, *values: Any, retry: bool = True) -> Rows:
        """Connect to a host as `$PGUSER`, run SQL, and return the rows of its last statement as a list of tuples.

        Retry for 30 seconds while the host is unreachable or read-only, unless `retry` is false or waiting can't help.
        """
        seconds = QUERY_RETRY_SECONDS if retry else 0.0
        return query_with_retry(lambda: {"host": host}, query, values, seconds)

    def replay(self, seed: int) -> None:
        """Repeat the trial with this seed, and print what happened to its connections, step by step."""
        replay_trial(seed)

    def run_conflict_trials(self, sell: Sell, sale: Sale, connect: Callable[..., Any]) -> dict[str, Any]:
        """Sell to 20 customers while a rival buys their seats first. The result for the same `sell` is cached."""
        return run_conflict_trials(sell, sale, connect)

    def wait_until_available(self, *instances: str) -> None:
        """Wait until DB instances are available. Print the reason for waiting, and give up within a minute."""
        rds = create_client("rds")
        for name in instances:
            wait_until_available(rds, name)

    def delete_instances(self, *instances: str) -> None:
        """Delete DB instances without a final snapshot, and wait until they and their DNS records are gone."""
        rds = create_client("rds")
        for name in instances:
            self.wait_until_available(name)
            delete_instance(rds, name, SkipFinalSnapshot=True)
        time.sleep(self.dns_ttl())

    def take_orders(
        self,
        host: str,
        first: int,
        last: int,
        half_way: Any = None,
        *,
        fault: str = "",
        patience: float = ORDER_RETRY_SECONDS,
    ) -> float | None:
        """Insert orders into the table `orders` one at a time, like a cash register.

        If the connection breaks, reconnect and resend the same order until it is confirmed. Halfway through, call
        `half_way`, or inject a `fault` such as "instance shop-1". Return the longest wait in seconds.
        """
        if half_way and not callable(half_way):
            print_line("half_way must be a function, not its result: pass its name without parentheses.")
            return None
        if fault and (problem := _find_fault_error(fault)):
            print_line(f"No order was taken. {problem}")
            return None
        incident = half_way or ((lambda: self._inject_fault(*fault.split())) if fault else None)
        longest = 0.0
        waiting_since = time.monotonic()
        timeout = StallTimeout(patience)
        connect = partial(psycopg.connect, host=host, autocommit=True)
        with closing(ReconnectingClient(connect, INSERT_ORDER)) as client:
            incident_thread: Thread | None = None
            for number in range(first, last + 1):
                if incident and number == (first + last) // 2:
                    incident_thread = Thread(target=_run_and_print, args=[incident])
                    incident_thread.start()
                elif incident_thread and number == (first + 3 * last) // 4:
                    # Wait for the incident to finish, so that the last quarter of the orders is sent after it. This
                    # pause doesn't count toward the longest wait.
                    incident_thread.join()
                    waiting_since = time.monotonic()
                while client.attempt_query([number]):
                    error = client.last_error
                    # If this call has started an incident, the outage is intended, so keep waiting.
                    if not incident_thread and (cause := find_lasting_cause(host)):
                        _print_with_outages(f"Order {number} wasn't confirmed. {cause}")
                        return None
                    if is_permanent_error(error) or timeout.expired(str(error)):
                        waited = time.monotonic() - waiting_since
                        _print_with_outages(
                            f"Order {number} still wasn't confirmed after {waited:.1f} s. {error}"
                        )
                        return None
                    time.sleep(0.1)
                longest = max(longest, time.monotonic() - waiting_since)
                waiting_since = time.monotonic()
                timeout = StallTimeout(patience)
                # An incident may take seconds to have an effect, and an API call returns before it has.
                if incident_thread and incident_thread.is_alive():
                    time.sleep(0.1)
                elif incident_thread and half_way:
                    time.sleep(0.01)
        shop = host.partition(".")[0]
        print_line(f"{shop}: orders {first} to {last} are confirmed. The longest wait was {longest:.1f} s.")
        return round(longest, 1)

    def run_in_background(self, host: str, statement: str, *values: Any) -> BackgroundStatement:
        """Run a statement in the background, so that the notebook isn't blocked. `print_state()` prints its state."""
        return BackgroundStatement(host, statement, values)

    def plot_load(self, instance: str = "", minutes: float = 2.0) -> None:
        """Plot an instance's database load by wait event, and print the statements that caused it.

        Performance Insights must be enabled for the instance.
        """
        show_database_load(instance, minutes)

    def restore_storage(self, host: str = "") -> None:
        """Restore all AZs and storage nodes. Given a cluster endpoint, wait until its six nodes are in sync."""
        for zone in ZONES:
            self._inject_fault("az", zone, "undo")
        if not host:
            return
        min_scl = ""

        def pending_reason() -> str:
            nonlocal min_scl
            ((lagging, min_scl),) = self.query(host, NODE_SYNC_SQL)
            return f"{lagging} of the six storage nodes are still catching up." if lagging else ""

        wait_while(pending_reason, CHANGE_SECONDS, lambda: min_scl, "Call `lab.restore_storage` again.")
        print_line("All six storage nodes are in sync.")

    @contextmanager
    def slow_storage_node(self, node: str, cluster: str) -> Iterator[None]:
        """Make a storage node slow while the block runs, by pausing it repeatedly for half a second."""

        def pause_repeatedly(done: Event) -> None:
            while not done.wait(NODE_PAUSE_SECONDS):
                self._inject_fault("storage-node", node, "undo", cluster)
                time.sleep(NODE_RUN_SECONDS)
                self._inject_fault("storage-node", node, "pause", cluster)

        # Pause before starting the thread: on a busy machine, the block might otherwise finish first.
        if (card := self._inject_fault("storage-node", node, "pause", cluster)).status is Status.FAIL:
            print_line(str(card))
        try:
            with background_loop(pause_repeatedly, "slow storage node"):
                yield
        finally:
            self._inject_fault("storage-node", node, "undo", cluster)


def wait_until_available(rds: Any, name: str) -> None:
    """Wait until a DB instance is available, printing the reason. Raise StillWaitingError on a timeout."""
    started_at = time.monotonic()
    is_new = describe_instance(rds, name)["DBInstanceStatus"] == "creating"

    def pending_reason() -> str:
        instance = describe_instance(rds, name)
        status = instance["DBInstanceStatus"]
        instance_zone = instance.get("AvailabilityZone")
        if status == "available":
            return ""
        message = f"{name} is still {status}."
        if status == "creating" and time.monotonic() < started_at + HINT_AFTER_SECONDS:
            return message
        if not (down := failed_zones(rds.meta.region_name, name)):
            return message
        zones = [zone for zone in (instance_zone, instance.get("SecondaryAvailabilityZone")) if zone in down]
        # Only a new instance, or one with a cluster volume, also depends on other AZs.
        if not zones and status != "creating" and "DBClusterIdentifier" not in instance:
            return message
        zone = (zones or down)[0]
        return (
            f'{message} Is it waiting for {zone}, which is down? `lab.fault("az", "{zone}", "undo")` brings '
            "that AZ back."
        )

    advice = "To wait longer, call `lab.wait_until_available` with the instance's name."
    wait_while(pending_reason, CREATE_SECONDS if is_new else CHANGE_SECONDS, then=advice)


def _print_with_outages(message: str) -> None:
    print_line("\n".join([message, *(text for _, text in outage_rows(Home(default_home())))]))


def _run_and_print(incident: Callable[[], object]) -> None:
    """Call `incident`, and print its card or its AWS error. This runs in a background thread."""
    try:
        result = incident()
    except ClientError as error:
        result = error
    if isinstance(result, Card | ClientError) and not isinstance(result, DisplayedCard):
        print_line(str(result))


def _find_fault_error(fault: str) -> str:
    """Return why a fault's text is invalid, or "" if it is valid.

    Call this before the first order. Orders that are already stored can't be taken again with a corrected fault.
    """
    kind, _, name = fault.partition(" ")
    if not name:
        return f'A fault needs both a kind and a name, such as "instance shop-1", not "{fault}".'
    instances = [
        item["DBInstanceIdentifier"] for item in create_client("rds").describe_db_instances()["DBInstances"]
    ]
    if kind == "instance" and name.split()[0] not in instances:
        return f"There is no instance {name}. The instances are: {', '.join(instances)}."
    return ""


def describe_instance(rds: Any, name: str) -> Document:
    instance: Document = rds.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"][0]
    return instance


def delete_instance(rds: Any, name: str, **params: Any) -> None:
    """Call DeleteDBInstance, and wait until the instance is gone."""
    rds.delete_db_instance(DBInstanceIdentifier=name, **params)
    rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=name)
