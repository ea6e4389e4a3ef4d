"""Tests the binlog recorder, mostly without MySQL: on text as `mysqlbinlog` prints it, and a fake of the cluster."""

import itertools
import time
from contextlib import closing
from types import SimpleNamespace

import pymysql
import pytest

from aurora_lab.emulator.client.client import RegionError
from aurora_lab.testing.cluster import MYSQL, Login, temporary_cluster
from aurora_lab.testing.drill import binlog
from aurora_lab.testing.drill.binlog import BinlogRecorder, RowEvent, Transaction, parse_transactions
from aurora_lab.testing.drill.positions import Point, Position, Target
from aurora_lab.testing.drill.recorder import RECORDER_USER, RowChange, execute_on_writer
from aurora_lab.testing.drill.transactions import list_writes
from aurora_lab.testing.write_probe import WriteProbe
from support.fakes.script import in_turn, patch_imports
from support.fakes.sql import FakeSessions
from support.waiting import eventually

MYSQLBINLOG = """#!/bin/sh
for last; do case $last in --start-position=*) start=${last#*=};; esac; done
[ -s "$last" ] || { printf 'bad\\377' >&2; exit 1; }
echo DELIMITER
tail -c "+$((start + 1))" "$last"
exit 1
"""
MAGIC = b"bin\n"
COLUMNS = [
    ["app", "orders", "id", 1, 1],
    ["app", "orders", "item", 0, 0],
    ["app", "orders", "at", 0, 1],
    ["crm", "Notes", "code", 0, 0],
]
UNIQUE_INDEXES = [
    ["app", "orders", "PRIMARY", "id"],
    ["app", "orders", "once", "item"],
    ["app", "orders", "once", "id"],
    ["crm", "Notes", "PRIMARY", "code"],
]


def row(operation="INSERT INTO", table="`app`.`orders`", *, before=(), after=()):
    lines = [f"### {operation} {table}"]
    for heading, values in (("WHERE", before), ("SET", after)):
        if values:
            lines += [f"### {heading}", *(f"###   @{index}={value}" for index, value in enumerate(values, 1))]
    return lines


def order(key, item="'tea'"):
    return row(after=(key, item, "NULL"))


def note(code):
    return row(table="`crm`.`Notes`", after=(code,))


def header(at, session):
    return [
        f"#261201 10:00:00 server id 1\tGTID\tlast_committed=0\timmediate_commit_timestamp={round(at * 1e6)}",
        f"#261201 10:00:00 server id 1  end_log_pos 200 CRC32 0x1\tQuery\tthread_id={session}\texec_time=0",
    ]


def xid(position):
    return f"#261201 10:00:00 server id 1  end_log_pos {position:08} CRC32 0x1\tXid = 9"


class ClusterWithBinlog(FakeSessions):
    login = Login("shop", "secret", "app")
    is_mysql = True

    def __init__(self, folder):
        super().__init__()
        self.expect(RECORDER_USER, "sync_delay", "lock_wait_timeout")
        self.file = folder / "binlog.000002"
        self.file.write_bytes(MAGIC)
        self.down = set()
        self.answers = {
            "log_bin_basename": [[str(folder / "binlog")]],
            "SHOW BINARY LOGS": lambda _: [
                ["binlog.000001", 4, "No"],
                [self.file.name, self.file.stat().st_size, "No"],
            ],
            binlog.COLUMNS_SQL: COLUMNS,
            binlog.UNIQUE_INDEXES_SQL: UNIQUE_INDEXES,
        }

    def append(self, lines):
        with self.file.open("ab") as file:
            file.write("".join(f"{line}\n" for line in lines).encode(errors="surrogateescape"))

    def commit(self, at, *rows, session=7):
        self.append([*header(at, session), *(line for lines in rows for line in lines)])
        self.append([xid(self.file.stat().st_size + len(xid(0)) + 1)])

    def describe(self):
        return {"EngineVersion": "8.0"}

    def writer_and_readers(self):
        return "writer", ["reader"]

    def execute_as_admin(self, instance, sql, *values):
        if instance in self.down:
            raise RegionError
        return self.query(instance, sql, *values)

    def connect(self, **_):
        connection = self.open("writer")
        connection.is_pymysql = True
        return connection


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    program = tmp_path / "mysqlbinlog"
    program.write_text(MYSQLBINLOG)
    program.chmod(0o755)
    patch_imports(
        monkeypatch, binlog, ensure_mysql_binaries={"8.0": SimpleNamespace(path=tmp_path.joinpath)}.get
    )
    patch_imports(monkeypatch, binlog, time, time=lambda: 100.0)
    return ClusterWithBinlog(tmp_path)


@pytest.fixture
def recorder(cluster):
    cluster.commit(0.5, order(999))
    recorder = BinlogRecorder(cluster)
    recorder.start()
    cluster.statements.clear()
    return recorder


def sync_delays(cluster):
    return [delay for *_, delay in cluster.matching(binlog.SET_SYNC_DELAY_SQL)]


def test_start_drops_the_user_that_a_killed_drill_has_left(cluster):
    BinlogRecorder(cluster).start()
    assert cluster.matching("DROP USER")


def test_only_complete_transactions_and_table_changes_are_parsed():
    lines = [
        *("### SET", "drop table before_any_transaction"),
        *header(1.5, 7),
        *row("UPDATE", "`app`.`a``b`", before=(1, "'x'"), after=(1, "'y'")),
        *row(table="`mysql`.`user`", after=(1,)),
        *row("DELETE FROM", before=(2,)),
        xid(300),
        *header(2, 8),
        *("# alter table in_a_comment", "CREATE TABLE fresh (id int)", "ALTER  Table orders ADD cups int"),
        *header(3, 9),
        *order(3),
    ]
    assert list(parse_transactions(lines)) == [
        Transaction(
            1.5,
            300,
            [
                RowEvent(1.5, "1500000 7", 7, "UPDATE", "app", "a`b", ["1", "'x'"], ["1", "'y'"]),
                RowEvent(1.5, "1500000 7", 7, "DELETE", "app", "orders", ["2"], []),
            ],
        ),
        Transaction(2, 0, []),
    ]


@pytest.mark.parametrize(
    ("statement", "table"),
    [("TRUNCATE staging", ("app", "staging")), ("/* job */ truncate table `crm`.`Notes`;", ("crm", "Notes"))],
)
def test_truncate_is_a_transaction_with_one_write(statement, table):
    (transaction,) = parse_transactions([*header(2, 8), "use `app`/*!*/;", statement])
    (event,) = transaction.events
    assert (transaction.end_position, event.operation, (event.schema, event.table)) == (
        200,
        "TRUNCATE",
        table,
    )


def test_row_changes_have_named_values_and_qualify_other_schemas(cluster, recorder):
    cluster.commit(1, order(1))
    cluster.commit(
        2, row("UPDATE", before=("-1 (255)", "'é\udcff'", 1.5), after=(2, "b'01'", "NULL")), session=8
    )
    cluster.commit(3, note("-1 (255)"), row(table="`app`.`dropped`", after=(1,)), row(after=("too", "few")))
    cluster.commit(4, order(4))
    assert recorder.row_changes(1, 3) == [
        RowChange(
            "2000000 8",
            8,
            2,
            "orders",
            "UPDATE",
            {"id": 255, "item": "é\ufffd", "at": 1.5},
            {"id": 2, "item": "b'01'", "at": None},
        ),
        RowChange("3000000 7", 7, 3, "crm.Notes", "INSERT", {}, {"code": -1}),
    ]


def test_each_row_after_the_start_is_read_once_across_files(cluster, recorder, monkeypatch):
    def keys(**options):
        return [change.after["id"] for change in recorder.row_changes(0, **options)]

    cluster.file.with_name("binlog.000001").touch()
    cluster.commit(1, order(1))
    assert keys() == [1]
    cluster.commit(2, order(2))
    cluster.file = cluster.file.with_name("binlog.000003")
    cluster.file.write_bytes(MAGIC)
    cluster.commit(3, order(3))
    assert keys() == keys() == [1, 2, 3]
    patch_imports(monkeypatch, binlog, MAX_COMPARED_ROWS=2)
    assert (keys(), keys(last=True)) == ([1, 2], [2, 3])

    patch_imports(monkeypatch, binlog, MAX_RECORDS=3)
    assert not recorder.prune_records()
    cluster.commit(4, order(4))
    assert keys(last=True) == [3, 4]
    assert recorder.prune_records()
    assert keys() == []


def test_unreadable_binlog_is_reported_with_the_tools_message(cluster, recorder):
    cluster.file.write_bytes(b"")
    with pytest.raises(RegionError, match="can't be read: bad\ufffd"):
        recorder.row_changes(0)


def test_timing_counts_transactions_inside_the_period_with_both_ends(cluster, recorder):
    for at, session in ((9, 1), (10, 1), (10.5, 2), (14, 1), (15, 1), (16, 3)):
        cluster.commit(at, order(1), order(2), session=session)
    assert recorder.transactions_per_bucket(10, 15, 2) == {0: 2, 2: 2}
    assert recorder.transactions_per_session(10, 15) == [3, 1]
    assert [recorder.longest_write_gap(*period) for period in ((10, 15), (1, 10), (14, 20))] == [3.5, 8, 4]


@pytest.mark.parametrize(
    ("times", "end", "is_steady"),
    [
        ((1, 2, 3, 5), 8, True),
        ((1, 2, 3, 5), 8.1, False),
        ((0.75, 2, 3, 5), 5, False),
        ((1, 1.01, 1.02, 1.03), 1.3, True),
        ((1, 1.01, 1.02, 1.03), 1.4, False),
    ],
)
def test_steady_table_has_four_commits_and_a_recent_one(cluster, recorder, times, end, is_steady):
    for at in (*times, 20):
        cluster.commit(at, note(1), note(2))
    assert recorder.steadily_written_tables(1, end) == ({"crm.Notes"} if is_steady else set())


@pytest.mark.parametrize(
    ("at", "session", "uptime", "is_active"),
    [(91, 1, 50, True), (90, 1, 50, False), (80, 7, 50, True), (80, 7, 20, False), (59, 7, 50, False)],
    ids=["written since", "closed session", "open session", "reused session id", "before the baseline"],
)
def test_table_is_active_if_written_since_or_by_an_open_session(
    *, cluster, recorder, at, session, uptime, is_active
):
    cluster.answers[binlog.SESSIONS_SQL] = [[7]]
    cluster.answers["Uptime"] = [["Uptime", str(uptime)]]
    cluster.commit(at, order(1), session=session)
    assert recorder.active_tables(90, 60) == ({"orders"} if is_active else set())


def test_keys_and_volatile_columns_come_from_the_catalog(recorder):
    assert recorder.table_names() == {"orders", "Notes"}
    assert recorder.unique_indexes(["orders"]) == [("orders", ["id"]), ("orders", ["item", "id"])]
    assert [recorder.key_columns(table) for table in ("ORDERS", "notes")] == [["id", "item"], ["code"]]
    assert recorder.volatile_columns(["crm.Notes"]) == {
        ("crm.Notes", "code"),
        ("orders", "id"),
        ("orders", "at"),
    }


def test_key_is_found_in_its_column_of_the_binlog_or_of_the_table(cluster, recorder):
    cluster.answers["`app`.`orders`"] = lambda _, keys: [["5"]] * ("5" in keys)
    cluster.commit(1, order("-1 (255)", 2), row("DELETE FROM", before=(3, 0, 0)), note(4))
    keys = ["-1", "255", "2", "3", "4", "5"]
    assert recorder.find_stored_keys("Orders", "id", keys) == {"-1", "255", "3", "5"}
    assert recorder.find_stored_keys("orders", "id", ["3"]) == {"3"}
    assert recorder.find_stored_keys("orders", "gone", ["2", "9"]) == {"2"}


def test_after_ddl_earlier_rows_are_not_compared_and_their_keys_may_be_in_any_column(cluster, recorder):
    cluster.expect("`app`.`orders`")
    cluster.commit(1, order(1, 11))
    cluster.append([*header(2, 7), "ALTER TABLE orders MODIFY item text FIRST"])
    cluster.commit(3, order(3, 33))
    assert [change.at for change in recorder.row_changes(0)] == [3]
    assert recorder.find_stored_keys("orders", "id", ["1", "11", "3", "33"]) == {"1", "11", "3"}


def test_uncommitted_tables_of_other_schemas_are_qualified(cluster, recorder):
    cluster.answers[binlog.UNCOMMITTED_TABLES_SQL] = [["app", "orders"], ["crm", "Notes"]]
    assert recorder.uncommitted_tables() == ["orders", "crm.Notes"]


@pytest.mark.parametrize(("delay", "resets"), [(1_000_000, [0]), (500, [])])
def test_stop_resets_only_the_drills_own_sync_delay(cluster, recorder, delay, resets):
    cluster.answers["sync_delay"] = [[delay]]
    recorder.stop()
    assert sync_delays(cluster) == resets
    assert cluster.matching("DROP USER")


@pytest.mark.parametrize(
    ("fault", "expected"), [("nothing", (7, 3)), ("restart", (3, 1)), ("down", (2, 0))], ids=str
)
def test_refusals_of_all_instances_are_counted_from_the_start(cluster, recorder, fault, expected):
    errors = {"writer": [[1290, "4"]]}
    cluster.answers[binlog.ERROR_COUNTS_SQL] = errors.get
    errors["reader"] = [[1836, "10"], [1045, "10"]]
    count = recorder.start_refusal_counter()
    errors["writer"] = [[1290, "4"], [1836, "2"]]
    errors["reader"] = [[1836, "1"], [1045, "1"]] if fault == "restart" else [[1836, "15"], [1045, "13"]]
    cluster.down = {"reader"} if fault == "down" else set()
    assert count() == expected


@pytest.mark.parametrize("survives", [True, False])
def test_unacknowledged_commit_is_the_last_of_each_waiting_session(cluster, recorder, survives):
    cluster.answers[binlog.SESSIONS_SQL] = in_turn([], [[7], [9]])
    cluster.commit(99, order(1), session=9)
    unacknowledged = set()
    with recorder.withhold_commit_acks(unacknowledged, 5):
        for at, session in ((101, 7), (102, 7), (103, 8)):
            cluster.commit(at, order(1), session=session)
        cluster.down = set() if survives else {"writer"}
    assert unacknowledged == {"102000000 7"}
    assert sync_delays(cluster)[1:] == [0] * survives


def test_rows_get_the_number_and_the_digest_of_their_statement():
    def statement(*text):
        event = "#261201 10:00:00 server id 1  end_log_pos 9 CRC32 0x1 \t"
        comments = [f"# {line}" for line in text]
        return [f"{event}Rows_query", *comments, "# at 9", f"{event}Write_rows: table id 9 flags: STMT_END_F"]

    value = "'a /* b */' /* VARSTRING(9) meta=9 nullable=1 is_null=0 */"
    lines = [*header(1, 7), *statement("INSERT INTO orders", "VALUES (1, 'x')"), *order(1, value), *order(2)]
    (transaction,) = parse_transactions([*lines, *statement("REPLACE Notes SET code = 3"), *note(3), xid(9)])
    assert [(event.statement, event.digest) for event in transaction.events] == [
        (1, "insert into orders values"),
        (1, "insert into orders values"),
        (2, "code notes replace set"),
    ]
    assert transaction.events[0].after[1] == "'a /* b */'"


@pytest.mark.slow
@pytest.mark.parametrize("logs_statements", ["0", "1"])
def test_interruption_never_misses_a_short_transaction(logs_statements):
    failed_at = []

    def write():
        with closing(cluster.connect()) as connection:
            for statement in itertools.cycle(
                ["BEGIN", "INSERT t VALUES (1)", "INSERT t VALUES (2)", "COMMIT"]
            ):
                try:
                    connection.cursor().execute(statement)
                except pymysql.Error:
                    failed_at.append(statement)
                    return
                if statement == "COMMIT":
                    yield

    with temporary_cluster(
        "drill", 0, database="app", engine=MYSQL, parameters={"binlog_rows_query_log_events": logs_statements}
    ) as cluster:
        execute_on_writer(cluster, "CREATE TABLE app.t (n int)")
        recorder = BinlogRecorder(cluster)
        recorder.start()
        with closing(WriteProbe(write, 0.02)):
            eventually(lambda: recorder.row_changes(0), "it has written")
            kind = tuple(write.digest for write in list_writes(recorder.row_changes(0)[:2]))
            for position in [Position(kind, Point.DURING_WRITE), Position(kind, Point.BEFORE_COMMIT)] * 10:
                assert (
                    recorder.interrupt_transaction(Target(position, kind, 30, all_kinds=[kind]))[0]
                    == position.point
                )
    assert failed_at == ["INSERT t VALUES (2)", "COMMIT"] * 10


def test_all_sessions_are_terminated_although_one_has_ended(cluster, recorder):
    cluster.answers[binlog.SESSIONS_SQL] = [[1], [2]]
    cluster.answers["KILL"] = RegionError()
    recorder.terminate_sessions()
    assert [session for *_, session in cluster.matching("KILL")] == [1, 2]


def test_probe_sees_a_write_only_in_a_new_gtid_on_the_same_connection_to_the_writer(cluster, recorder):
    answers = in_turn([(0, "1")], [(0, "1")], [(0, "2")], [(1, "3")], RegionError(), [(0, "4")])
    last_writes = []

    def heartbeat(_):
        last_writes.append(probe.last_program_write)
        probe.last_program_write = 0
        return answers()

    cluster.answers["gtid_executed"] = RegionError()
    with closing(recorder.start_probe()) as probe:
        cluster.answers["gtid_executed"] = heartbeat
        eventually(lambda: len(last_writes) >= 7, "all answers are read")
    assert last_writes[:7] == [0, 0, 0, 100, 0, 0, 0]
