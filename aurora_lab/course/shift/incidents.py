"""The incidents of a shift, each with its phone call, its root cause and its possible culprits.

Five lessons have at least one easy and one hard incident each. Each `inject_` function is a context manager that
starts an incident and undoes it on exit.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass
from threading import Event

from aurora_lab.course.scenarios import pizzeria_workloads
from aurora_lab.course.scenarios.pizzeria_incidents import LOCK_STOCK_SQL
from aurora_lab.course.scenarios.pizzeria_programs import Program, Session
from aurora_lab.course.scenarios.pizzeria_schema import (
    CONSUME_TRANSACTION_IDS_SQL,
    CREATE_INDEX_SQL,
    CREATE_SLOT_SQL,
    DISTORT_STATISTICS_SQL,
    IDLE_TRANSACTION_PROGRAMS,
    INDEX_STATUS_SQL,
    LOOKUP_COLUMNS,
)
from aurora_lab.course.shift.clients import ShopClient
from aurora_lab.course.shift.shop import (
    ACCOUNTANT,
    COUNT_CONNECTIONS_SQL,
    DATABASE,
    KITCHEN,
    SELLERS,
    TABLETS,
    Shop,
)

LEAKED_CONNECTIONS = 25
"""The number of connections that a program opens and never uses."""
READ_ONLY_SETTING = "default_transaction_read_only"

DEAD_ROWS = 50_000
FREEZE_MAX_AGE = 100_000
"""The lowest age at which a table can be set to get a vacuum that prevents wraparound."""
MENU_CHANGE_SECONDS = 2.0
"""How often the kitchen alters the menu table, which briefly takes an exclusive lock."""

CAUSES = {
    "lock": "it makes other programs wait for a lock",
    "index": "it reads far too much, because an index is missing",
    "plan": "it reads far too much, because its query plan has changed",
    "vacuum": "it keeps vacuum from removing dead rows",
    "password": "its password isn't accepted any more",
    "connections": "it has taken the connections that others need",
    "reader": "it tries to write, but is connected to a reader",
    "setting": "a setting keeps it from writing",
}
"""The possible diagnoses, by the keyword that the learner types."""


@contextmanager
def inject_stale_connection(shop: Shop, program: str) -> Iterator[None]:
    """After a failover, a program reconnects to the old writer and keeps that connection."""
    (seller,) = shop.sellers_named(program)
    seller.keeps_read_only_connection = True
    old_writer = shop.writer_id()
    seller.host = shop.instance_endpoint(old_writer)
    try:
        shop.fail_over(program)
        shop.wait_until(
            lambda: shop.admin_query(COUNT_CONNECTIONS_SQL, program, instance=old_writer) == [[1]],
            f"{program} is connected to {old_writer}",
        )
        seller.host = shop.cluster.endpoint
        yield
    finally:
        seller.host = shop.cluster.endpoint
        seller.keeps_read_only_connection = False
        shop.terminate_sessions(program)


@contextmanager
def inject_stale_endpoint(shop: Shop, program: str) -> Iterator[None]:
    """A program uses a custom endpoint for one instance, which is no longer the writer after a failover."""
    (seller,) = shop.sellers_named(program)
    rds = shop.cluster.rds
    name = {"DBClusterEndpointIdentifier": f"{program}-orders"}
    endpoint = rds.create_db_cluster_endpoint(
        DBClusterIdentifier=shop.cluster.name, EndpointType="ANY", StaticMembers=[shop.writer_id()], **name
    )
    try:
        shop.wait_until(
            lambda: (
                rds.describe_db_cluster_endpoints(**name)["DBClusterEndpoints"][0]["Status"] == "available"
            ),
            "the endpoint is available",
        )
        seller.host = endpoint["Endpoint"]
        shop.terminate_sessions(program)
        shop.fail_over(program)
        yield
    finally:
        seller.host = shop.cluster.endpoint
        shop.terminate_sessions(program)
        if rds.describe_db_cluster_endpoints(**name)["DBClusterEndpoints"]:
            rds.delete_db_cluster_endpoint(**name)


@contextmanager
def inject_expired_password(shop: Shop, program: str) -> Iterator[None]:
    """A program's password expired yesterday, and the program is restarted."""
    shop.admin_query(f"alter role {program} valid until 'yesterday'")
    shop.terminate_sessions(program)
    try:
        yield
    finally:
        shop.admin_query(f"alter role {program} valid until 'infinity'")


@contextmanager
def inject_connection_exhaustion(shop: Shop, program: str) -> Iterator[None]:
    """A program opens so many connections that disconnected programs can't reconnect."""

    def leak_connections(session: Session, stop: Event) -> None:
        with ExitStack() as stack:
            for _ in range(LEAKED_CONNECTIONS):
                connection = shop.cluster.connect(user=program, application_name=program)
                stack.callback(connection.close)
                connection.execute("select 1")
            all_opened.set()
            while not stop.wait(0.1):
                session.execute("select 1")

    all_opened = Event()
    culprit = ShopClient(shop.cluster.endpoint, program, leak_connections, reconnects=False)
    culprit.start()
    try:
        shop.wait_until(all_opened.is_set, f"{program} has its connections")
        seller_connections = sum(shop.admin_query(COUNT_CONNECTIONS_SQL, name)[0][0] for name in set(SELLERS))
        count_sql = (
            "select count(*) from pg_stat_activity where datname = %s and backend_type = 'client backend'"
        )
        ((connected,),) = shop.admin_query(count_sql, DATABASE)
        # Minus 1 for the counting query's own connection.
        shop.admin_query(f"alter database {DATABASE} connection limit {connected - seller_connections - 1}")
        disconnect_counts = {seller: len(seller.disconnects) for seller in shop.sellers}
        for name in set(SELLERS):
            shop.terminate_sessions(name)
        shop.wait_until(
            lambda: all(len(seller.disconnects) > count for seller, count in disconnect_counts.items()),
            "all sellers are disconnected",
        )
        yield
    finally:
        shop.admin_query(f"alter database {DATABASE} connection limit -1")
        shop.stop_program(culprit)


@contextmanager
def inject_read_only_role(shop: Shop, program: str) -> Iterator[None]:
    """A program's role was made read-only for an upgrade, and the setting was never reset."""
    shop.admin_query(f"alter role {program} set {READ_ONLY_SETTING} = on")
    shop.terminate_sessions(program)
    try:
        yield
    finally:
        shop.admin_query(f"alter role {program} reset {READ_ONLY_SETTING}")
        shop.terminate_sessions(program)


@contextmanager
def inject_open_transaction(shop: Shop, program: str) -> Iterator[None]:
    """A program updates all rows of the stock table and never commits."""
    culprit = ShopClient(
        shop.cluster.endpoint,
        program,
        pizzeria_workloads.build_idle_transaction_work(LOCK_STOCK_SQL),
        reconnects=False,
    )
    culprit.start()
    holds_rows_sql = """select exists (select from pg_stat_activity
      where application_name = %s and backend_xid is not null and state = 'idle in transaction')"""
    try:
        shop.wait_until(
            lambda: shop.admin_query(holds_rows_sql, program) == [[True]], f"{program} has locked the rows"
        )
        yield
    finally:
        shop.stop_program(culprit)


@contextmanager
def inject_missing_index(shop: Shop, program: str) -> Iterator[None]:
    """The index that a program needs is dropped."""
    column = LOOKUP_COLUMNS[program]
    for name, _, _ in shop.admin_query(INDEX_STATUS_SQL, column):
        shop.admin_query(f"drop index {name}")
    try:
        yield
    finally:
        if not any(valid for _, valid, _ in shop.admin_query(INDEX_STATUS_SQL, column)):
            with shop.cluster.connect() as owner:
                owner.execute(CREATE_INDEX_SQL.format(column=column).encode())


@contextmanager
def inject_plan_flip(shop: Shop, program: str) -> Iterator[None]:
    """The statistics of a program's column are wrong, so its lookup no longer uses the index."""
    shop.admin_query(DISTORT_STATISTICS_SQL.format(column=LOOKUP_COLUMNS[program]))
    try:
        yield
    finally:
        shop.admin_query("alter table orders reset (autovacuum_analyze_threshold); analyze orders")


@contextmanager
def inject_abandoned_slot(shop: Shop, program: str) -> Iterator[None]:
    """A program has left its replication slot behind, which keeps the dead rows of the menu."""
    _move_tablets_to_reader(shop)
    # A logical slot holds back only the catalog, and the tables that its consumer needs for decoding.
    shop.admin_query("alter table menu set (user_catalog_table = true)")
    shop.admin_query(CREATE_SLOT_SQL, program)
    try:
        _add_dead_rows(shop)
        yield
    finally:
        shop.admin_query(
            "select pg_drop_replication_slot(slot_name) from pg_replication_slots where slot_name = %s",
            program,
        )
        shop.admin_query("alter table menu reset (user_catalog_table)")


@contextmanager
def inject_wraparound_vacuum(shop: Shop, program: str) -> Iterator[None]:
    """The orders are so old that autovacuum won't yield its lock. A migration waits for it, and blocks everyone."""
    slow_vacuum = "autovacuum_vacuum_cost_delay = 100, autovacuum_vacuum_cost_limit = 1"
    shop.admin_query(f"alter table orders set (autovacuum_freeze_max_age = {FREEZE_MAX_AGE}, {slow_vacuum})")
    is_vacuuming_sql = (
        "select pid from pg_stat_activity where query like 'autovacuum:%%orders (to prevent wraparound)'"
    )
    try:
        # Autovacuum skips the pages that haven't changed, so change a row on each.
        shop.admin_query("update orders set price = price where mod(id, 50) = 0")
        shop.admin_query(CONSUME_TRANSACTION_IDS_SQL.format(count=FREEZE_MAX_AGE + 1))
        shop.wait_until(lambda: bool(shop.admin_query(is_vacuuming_sql)), "autovacuum freezes the orders")
        with _waiting_migration(shop, program):
            yield
    finally:
        # A new worker starts soon after one is canceled, so the two statements are sent together.
        shop.admin_query(
            f"select pg_cancel_backend(pid) from ({is_vacuuming_sql}) workers; alter table orders reset "
            "(autovacuum_freeze_max_age, autovacuum_vacuum_cost_delay, autovacuum_vacuum_cost_limit)"
        )


def _add_dead_rows(shop: Shop) -> None:
    shop.admin_query(f"insert into menu select -n, 0 from generate_series(1, {DEAD_ROWS}) n")
    shop.admin_query("delete from menu where dish < 0")


@contextmanager
def inject_table_bloat(shop: Shop, program: str) -> Iterator[None]:
    """A program holds an old snapshot on the reader, while rows of the menu are inserted and deleted on the writer."""
    # The culprit and the affected clients use the reader. Clients of the writer would hardly slow down, because the
    # writer marks dead rows when a query first visits them.
    _move_tablets_to_reader(shop)
    snapshot_sql = "set transaction isolation level repeatable read; select sum(price) from menu"
    culprit = ShopClient(
        shop.instance_endpoint(shop.reader_id()),
        program,
        pizzeria_workloads.build_idle_transaction_work(snapshot_sql),
        reconnects=False,
    )
    shop.start_program(culprit)
    has_feedback_sql = "select exists (select from aurora_replica_status() where feedback_xmin::text <> '0')"
    try:
        shop.wait_until(
            lambda: shop.admin_query(has_feedback_sql) == [[True]],
            "the writer has the reader's hot standby feedback",
        )
        _add_dead_rows(shop)
        yield
    finally:
        shop.stop_program(culprit)


@contextmanager
def inject_blocked_migration(shop: Shop, program: str) -> Iterator[None]:
    """A report reads the orders, ADD COLUMN waits for its lock, and all other queries queue behind that."""
    report_client = ShopClient(
        shop.cluster.endpoint,
        ACCOUNTANT,
        pizzeria_workloads.build_idle_transaction_work("select * from orders limit 1"),
    )
    shop.bystanders.append(shop.start_program(report_client))
    try:
        with _waiting_migration(shop, program):
            yield
    finally:
        shop.bystanders.remove(report_client)
        shop.stop_program(report_client)


@contextmanager
def _waiting_migration(shop: Shop, program: str) -> Iterator[None]:
    migrator = Program(
        shop.cluster.endpoint,
        program,
        pizzeria_workloads.add_gift_column,
        user=shop.cluster.login.user,
        reconnects=False,
    )
    migrator.start()
    is_blocked_sql = "select exists (select from pg_locks where not granted and mode = 'AccessExclusiveLock')"
    try:
        shop.wait_until(
            lambda: shop.admin_query(is_blocked_sql) == [[True]],
            f"{program} waits for its lock on the orders",
        )
        yield
    finally:
        shop.stop_program(migrator)


@contextmanager
def inject_replay_conflict(shop: Shop, program: str) -> Iterator[None]:
    """A program keeps reading the menu on every reader, which blocks the replay of each change to that table.

    Aurora ends its session after a while, but it reconnects immediately.
    """
    _move_tablets_to_reader(shop)
    read_menu = pizzeria_workloads.build_idle_transaction_work("select sum(price) from menu")
    report_clients = [
        ShopClient(shop.instance_endpoint(reader), program, read_menu)
        for reader in shop.cluster.writer_and_readers()[1]
    ]
    kitchen = ShopClient(
        shop.cluster.endpoint,
        KITCHEN,
        lambda session, _stop: session.execute("alter table menu alter price set default 9"),
        MENU_CHANGE_SECONDS,
        user=shop.cluster.login.user,
    )
    with ExitStack() as stack:
        stack.callback(shop.admin_query, f"alter role {program} login connection limit -1")
        stack.callback(shop.admin_query, f"alter role {program} reset all")
        for client in report_clients:
            stack.callback(shop.stop_program, shop.start_program(client))
        shop.bystanders.append(shop.start_program(kitchen))
        stack.callback(shop.stop_program, kitchen)
        stack.callback(shop.bystanders.remove, kitchen)
        yield


def _move_tablets_to_reader(shop: Shop) -> None:
    shop.wait_until(lambda: _ensure_tablets_on_reader(shop), "the tablets read from a reader")


def _ensure_tablets_on_reader(shop: Shop) -> bool:
    """Return whether the program `tablets` is connected to a reader. If it isn't, make it reconnect.

    A failover may have promoted the reader that it was connected to."""
    if any(
        shop.admin_query(COUNT_CONNECTIONS_SQL, TABLETS, instance=reader) != [[0]]
        for reader in shop.cluster.writer_and_readers()[1]
    ):
        return True
    now = time.monotonic()
    shop.terminate_sessions(TABLETS)
    shop.wait_until(
        lambda: shop.sellers_named(TABLETS)[0].sale_times[-1:] > [now], "the tablets have reconnected"
    )
    return False


@dataclass(frozen=True, slots=True)
class Incident:
    name: str
    lesson: str
    is_hard: bool
    phone_call: str
    """The caller's words: the symptom, and a suggestion that doesn't help."""
    root_cause: str
    """The explanation in the report. `{}` stands for the program."""
    cause: str
    """One of CAUSES."""
    suspects: tuple[str, ...]
    """The programs that can cause it."""
    inject: Callable[[Shop, str], AbstractContextManager[None]]
    edition: int = 1
    """The first edition of the shift that has it. See `plan_shift`."""
    explained_in: str = ""
    """The lesson to look it up in, if that isn't `lesson`. Changing `lesson` would change every seed's plan."""
    advice: str = ""
    """What the report says below the remedy."""


INCIDENTS = (
    Incident(
        "old connection",
        "08",
        False,
        "There was a failover, it took two seconds, and we're still losing orders. Another failover?",
        "{} kept a connection to the old writer",
        "reader",
        (*LOOKUP_COLUMNS,),
        inject_stale_connection,
    ),
    Incident(
        "old endpoint",
        "08",
        True,
        "There was a failover, and some orders don't come in any more. Is the new writer too small?",
        "{} used a custom endpoint that still pointed to the old writer",
        "reader",
        (*LOOKUP_COLUMNS,),
        inject_stale_endpoint,
        explained_in="03",
        advice=(
            "The endpoint now follows the writer among these instances, also in the next failover. At work, give a "
            "program that writes the cluster endpoint."
        ),
    ),
    Incident(
        "old password",
        "14",
        False,
        "One of our programs was restarted, and it's as good as dead. Shall I restart it again?",
        "the password of {} had expired",
        "password",
        (*LOOKUP_COLUMNS,),
        inject_expired_password,
    ),
    Incident(
        "no connections",
        "14",
        True,
        "Nobody can sign in any more! Is the database down?",
        "{} had taken all connections",
        "connections",
        IDLE_TRANSACTION_PROGRAMS,
        inject_connection_exhaustion,
    ),
    Incident(
        "migration",
        "15",
        False,
        "Everything has ground to a halt, and all we wanted was a new column. Is the accountant's report to blame?",
        "{} waited to add a column, and everybody waited behind it",
        "lock",
        IDLE_TRANSACTION_PROGRAMS,
        inject_blocked_migration,
    ),
    Incident(
        "read only",
        "15",
        True,
        "We've been preparing the upgrade, and now some orders are refused. Do we have to upgrade at once?",
        "a setting kept {} from writing",
        "setting",
        (*LOOKUP_COLUMNS,),
        inject_read_only_role,
    ),
    Incident(
        "forgotten transaction",
        "16",
        False,
        "Every till is frozen! Can't you just restart the database?",
        "{} had locked the stock, and never committed",
        "lock",
        IDLE_TRANSACTION_PROGRAMS,
        inject_open_transaction,
    ),
    Incident(
        "no index",
        "16",
        True,
        "We're losing orders, and the processor is at its limit. Do we need a bigger instance?",
        "{} read all orders each time, without an index",
        "index",
        (*LOOKUP_COLUMNS,),
        inject_missing_index,
    ),
    Incident(
        "dead rows",
        "17",
        False,
        "The menu takes longer and longer to open. Shall we buy faster tills?",
        "{} kept a transaction open on the reader, and vacuum removed nothing",
        "vacuum",
        IDLE_TRANSACTION_PROGRAMS,
        inject_table_bloat,
    ),
    Incident(
        "report",
        "17",
        True,
        "The tablets on the tables freeze all the time. Is it the Wi-Fi?",
        "{} kept reading the menu on the reader, and no change got through",
        "lock",
        IDLE_TRANSACTION_PROGRAMS,
        inject_replay_conflict,
    ),
    Incident(
        "plan flip",
        "16",
        True,
        "We're suddenly losing orders, and nobody has deployed anything. Is an index missing?",
        "{} read all orders each time, because wrong statistics had changed its plan",
        "plan",
        (*LOOKUP_COLUMNS,),
        inject_plan_flip,
        edition=2,
    ),
    Incident(
        "abandoned slot",
        "17",
        True,
        "The menu opens slowly, and nobody is running a report. Do we need another reader?",
        "{} had left its replication slot behind, and vacuum removed nothing",
        "vacuum",
        IDLE_TRANSACTION_PROGRAMS,
        inject_abandoned_slot,
        edition=2,
    ),
    Incident(
        "old transaction IDs",
        "15",
        True,
        "Everything is stuck, and there's a vacuum that says something about wraparound. Shall I kill it?",
        "{} waited for a vacuum that prevents wraparound and never yields, and everybody waited behind it",
        "lock",
        IDLE_TRANSACTION_PROGRAMS,
        inject_wraparound_vacuum,
        edition=2,
    ),
)
INCIDENTS_BY_NAME = {incident.name: incident for incident in INCIDENTS}
