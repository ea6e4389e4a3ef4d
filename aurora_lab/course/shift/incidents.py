"""What can go wrong in a night: what somebody says on the phone, what is wrong, and who may be behind it.

Five lessons have an easy incident and a hard one each.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass
from threading import Event

from aurora_lab.course.scenarios import lesson_16
from aurora_lab.course.scenarios.lesson_16 import (
    BUILT,
    FORGETFUL,
    HOLDS_ROWS,
    INDEX,
    LOOKUPS,
    Program,
    Session,
)
from aurora_lab.course.shift.shop import ACCOUNTANT, CONNECTED, DATABASE, KITCHEN, READER, SELLERS, Shop
from aurora_lab.course.shift.staff import Clerk

# Incidents in which a program can't connect, or can't write. Each begins, and is undone when its time is over.

TOO_MANY = 25
"""Connections that a program opens, and never uses."""
NEVER_WRITES = "default_transaction_read_only"


@contextmanager
def old_connection(shop: Shop, program: str) -> Iterator[None]:
    """After a failover, a program has found its way back to the old writer, and is content with that."""
    (seller,) = shop.of(program)
    seller.keeps_connection = True
    old = shop.writer()
    seller.host = shop.host(old)
    try:
        shop.fail_over(program)
        shop.wait(lambda: shop.ask(CONNECTED, program, on=old) == [[1]], f"{program} is connected to {old}")
        seller.host = shop.cluster.endpoint
        yield
    finally:
        seller.host = shop.cluster.endpoint
        seller.keeps_connection = False
        shop.hang_up(program)


@contextmanager
def old_endpoint(shop: Shop, program: str) -> Iterator[None]:
    """A program uses an endpoint that leads to one instance, which isn't the writer any more after a failover."""
    (seller,) = shop.of(program)
    rds, name = shop.cluster.rds, {"DBClusterEndpointIdentifier": f"{program}-orders"}
    made = rds.create_db_cluster_endpoint(
        DBClusterIdentifier=shop.cluster.name, EndpointType="ANY", StaticMembers=[shop.writer()], **name
    )
    try:
        shop.wait(
            lambda: (
                rds.describe_db_cluster_endpoints(**name)["DBClusterEndpoints"][0]["Status"] == "available"
            ),
            "the endpoint is available",
        )
        seller.host = made["Endpoint"]
        shop.hang_up(program)
        shop.fail_over(program)
        yield
    finally:
        seller.host = shop.cluster.endpoint
        shop.hang_up(program)
        if rds.describe_db_cluster_endpoints(**name)["DBClusterEndpoints"]:
            rds.delete_db_cluster_endpoint(**name)


@contextmanager
def old_password(shop: Shop, program: str) -> Iterator[None]:
    """A program's password is good until yesterday, and somebody has restarted the program."""
    shop.ask(f"alter role {program} valid until 'yesterday'")
    shop.hang_up(program)
    try:
        yield
    finally:
        shop.ask(f"alter role {program} valid until 'infinity'")


@contextmanager
def no_connections(shop: Shop, program: str) -> Iterator[None]:
    """A program has opened so many connections that there is none left for those who lose theirs."""

    def hoard(session: Session, told: Event) -> None:
        with ExitStack() as stack:
            for _ in range(TOO_MANY):
                more = shop.cluster.connect(user=program, application_name=program)
                stack.callback(more.close)
                more.execute("select 1")
            full.set()
            while not told.wait(0.1):
                session.execute("select 1")

    full = Event()
    clerk = Clerk(shop.cluster.endpoint, program, hoard, stays=False)
    clerk.start()
    try:
        shop.wait(full.is_set, f"{program} has its connections")
        victims = sum(shop.ask(CONNECTED, each)[0][0] for each in set(SELLERS))
        here = "select count(*) from pg_stat_activity where datname = %s and backend_type = 'client backend'"
        ((there,),) = shop.ask(here, DATABASE)
        shop.ask(
            f"alter database {DATABASE} connection limit {there - victims - 1}"
        )  # this one was counted, too
        noticed = {each: len(each.cuts) for each in shop.sellers}
        for name in set(SELLERS):
            shop.hang_up(name)
        shop.wait(
            lambda: all(len(each.cuts) > many for each, many in noticed.items()), "everybody is cut off"
        )
        yield
    finally:
        shop.ask(f"alter database {DATABASE} connection limit -1")
        shop.dismiss(clerk)


@contextmanager
def read_only(shop: Shop, program: str) -> Iterator[None]:
    """Somebody has kept a program from writing during an upgrade, and has forgotten to undo that."""
    shop.ask(f"alter role {program} set {NEVER_WRITES} = on")
    shop.hang_up(program)
    try:
        yield
    finally:
        shop.ask(f"alter role {program} reset {NEVER_WRITES}")
        shop.hang_up(program)


# Incidents in which a program holds others up, or itself. Each begins, and is undone when its time is over.

DEAD_ROWS = 50_000
KITCHEN_SECONDS = 2.0
"""The kitchen changes the menu so often. For a moment, it needs the table for itself."""


@contextmanager
def forgotten(shop: Shop, program: str) -> Iterator[None]:
    """A program has changed all rows of the stock, and forgotten to commit."""
    clerk = Clerk(shop.cluster.endpoint, program, lesson_16.leave_open(HOLDS_ROWS), stays=False)
    clerk.start()
    holds = """select exists (select from pg_stat_activity
      where application_name = %s and backend_xid is not null and state = 'idle in transaction')"""
    try:
        shop.wait(lambda: shop.ask(holds, program) == [[True]], f"{program} holds the rows")
        yield
    finally:
        shop.dismiss(clerk)


@contextmanager
def no_index(shop: Shop, program: str) -> Iterator[None]:
    """Somebody has dropped the index that a program needs."""
    column = LOOKUPS[program]
    for name, _, _ in shop.ask(BUILT, column):
        shop.ask(f"drop index {name}")
    try:
        yield
    finally:
        if not any(valid for _, valid, _ in shop.ask(BUILT, column)):
            with shop.cluster.connect() as owner:
                owner.execute(INDEX.format(column=column).encode())


@contextmanager
def dead_rows(shop: Shop, program: str) -> Iterator[None]:
    """On the reader, a program wants to see the menu as it was, while somebody tries out dishes on the writer."""
    # On the writer, they would hardly notice: there, dead rows are marked as such when somebody meets them.
    shop.wait(lambda: _tablets_read_there(shop), "the tablets read from a reader")
    look = "set transaction isolation level repeatable read; select sum(price) from menu"
    clerk = Clerk(shop.host(shop.reader()), program, lesson_16.leave_open(look), stays=False)
    shop.hire(clerk)
    heard = "select exists (select from aurora_replica_status() where feedback_xmin::text <> '0')"
    try:
        shop.wait(lambda: shop.ask(heard) == [[True]], "the writer knows what the reader needs")
        shop.ask(f"insert into menu select -n, 0 from generate_series(1, {DEAD_ROWS}) n")
        shop.ask("delete from menu where dish < 0")
        yield
    finally:
        shop.dismiss(clerk)


@contextmanager
def migration(shop: Shop, program: str) -> Iterator[None]:
    """A report reads the orders, a new column waits for it, and everybody else waits for the column."""
    reads = Clerk(shop.cluster.endpoint, ACCOUNTANT, lesson_16.leave_open("select * from orders limit 1"))
    changes = Program(
        shop.cluster.endpoint, program, lesson_16.add_column, user=shop.cluster.login.user, stays=False
    )
    shop.others.append(shop.hire(reads))
    changes.start()
    waits = "select exists (select from pg_locks where not granted and mode = 'AccessExclusiveLock')"
    try:
        shop.wait(lambda: shop.ask(waits) == [[True]], f"{program} waits for the orders")
        yield
    finally:
        shop.dismiss(changes)
        shop.others.remove(reads)
        shop.dismiss(reads)


@contextmanager
def report(shop: Shop, program: str) -> Iterator[None]:
    """A program reads the menu on each reader, again and again, and each change of the menu has to wait there.

    Aurora ends its session after a while. It comes back at once.
    """
    shop.wait(lambda: _tablets_read_there(shop), "the tablets read from a reader")
    look = lesson_16.leave_open("select sum(price) from menu")
    reads = [Clerk(shop.host(reader), program, look) for reader in shop.cluster.roles()[1]]
    changes = Clerk(
        shop.cluster.endpoint,
        KITCHEN,
        lambda session, _told: session.execute("alter table menu alter price set default 9"),
        KITCHEN_SECONDS,
        user=shop.cluster.login.user,
    )
    with ExitStack() as stack:
        stack.callback(shop.ask, f"alter role {program} login connection limit -1")
        stack.callback(shop.ask, f"alter role {program} reset all")
        for each in reads:
            stack.callback(shop.dismiss, shop.hire(each))
        shop.others.append(shop.hire(changes))
        stack.callback(shop.dismiss, changes)
        stack.callback(shop.others.remove, changes)
        yield


def _tablets_read_there(shop: Shop) -> bool:
    """Whether they do. If not, they connect again: a failover may have made a writer of their reader."""
    if any(shop.ask(CONNECTED, READER, on=each) != [[0]] for each in shop.cluster.roles()[1]):
        return True
    now = time.monotonic()
    shop.hang_up(READER)
    shop.wait(lambda: shop.of(READER)[0].served[-1:] > [now], "the tablets are back")
    return False


# The incidents.

CAUSES = {
    "lock": "others wait for a lock because of it",
    "index": "it reads far too much, because an index is missing",
    "vacuum": "it keeps vacuum from removing dead rows",
    "password": "its password isn't accepted any more",
    "connections": "it has taken the connections that others need",
    "reader": "it tries to write, and is connected to a reader",
    "setting": "a setting keeps it from writing",
}
"""What can be wrong with a program, by the word that names it."""


@dataclass(frozen=True, slots=True)
class Incident:
    name: str
    lesson: str
    hard: bool
    call: str
    """It has the symptom, and an idea that doesn't help."""
    truth: str
    """What the page says afterwards; `{}` is the program."""
    cause: str
    """One of CAUSES."""
    programs: tuple[str, ...]
    """One of these is behind it."""
    begins: Callable[[Shop, str], AbstractContextManager[None]]


INCIDENTS = (
    Incident(
        "old connection",
        "08",
        False,
        "There was a failover, it took two seconds, and we're still losing orders. Another failover?",
        "{} kept a connection to the old writer",
        "reader",
        (*LOOKUPS,),
        old_connection,
    ),
    Incident(
        "old endpoint",
        "08",
        True,
        "There was a failover, and some orders don't come in any more. Is the new writer too small?",
        "{} has an endpoint of its own, which led to the old writer",
        "reader",
        (*LOOKUPS,),
        old_endpoint,
    ),
    Incident(
        "old password",
        "14",
        False,
        "One of our programs was restarted, and it's as good as dead. Shall I restart it again?",
        "the password of {} had expired",
        "password",
        (*LOOKUPS,),
        old_password,
    ),
    Incident(
        "no connections",
        "14",
        True,
        "Nobody can sign in any more! Is the database down?",
        "{} had taken all connections",
        "connections",
        FORGETFUL,
        no_connections,
    ),
    Incident(
        "migration",
        "15",
        False,
        "Everything stands still, and all we wanted was a new column. Is the accountant's report to blame?",
        "{} waited to add a column, and everybody waited behind it",
        "lock",
        FORGETFUL,
        migration,
    ),
    Incident(
        "read only",
        "15",
        True,
        "We've been preparing the upgrade, and now some orders are refused. Do we have to upgrade at once?",
        "a setting kept {} from writing",
        "setting",
        (*LOOKUPS,),
        read_only,
    ),
    Incident(
        "forgotten transaction",
        "16",
        False,
        "Every till is frozen! Can't you just restart the database?",
        "{} had locked the stock, and never committed",
        "lock",
        FORGETFUL,
        forgotten,
    ),
    Incident(
        "no index",
        "16",
        True,
        "We're losing orders, and the processor is at its limit. Do we need a bigger instance?",
        "{} read all orders each time, without an index",
        "index",
        (*LOOKUPS,),
        no_index,
    ),
    Incident(
        "dead rows",
        "17",
        False,
        "The menu takes longer and longer to open. Shall we buy faster tills?",
        "{} kept a transaction open on the reader, and vacuum removed nothing",
        "vacuum",
        FORGETFUL,
        dead_rows,
    ),
    Incident(
        "report",
        "17",
        True,
        "The tablets on the tables freeze all the time. Is it the Wi-Fi?",
        "{} kept reading the menu on the reader, and no change got through",
        "lock",
        FORGETFUL,
        report,
    ),
)
KNOWN = {each.name: each for each in INCIDENTS}
LESSONS = sorted({each.lesson for each in INCIDENTS})
