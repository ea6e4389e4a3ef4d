"""Tests which sessions the torture workloads open, and what they record in the history."""

import sqlite3
from contextlib import closing, contextmanager, nullcontext
from itertools import islice

import pytest
from psycopg import sql

from aurora_lab.harness.torture.clients import Workload
from aurora_lab.harness.torture.history import VisibleRows
from aurora_lab.harness.torture.run import WORKLOAD_CLASSES

pytestmark = [pytest.mark.extended, pytest.mark.usefixtures("simulated_clock")]


class Database:
    """A target, its connection and its cursor in one. SQLite answers the query for the visible rows."""

    client_errors = (OSError,)

    def __init__(self, reader_endpoint="readers.test"):
        self._reader_endpoint = reader_endpoint
        self.hosts = set()
        self.reads = []
        """The rows that each of the next reads sees."""
        self.available = {"two"}
        self._times = iter([1011, 1010, 1011])

    def status(self):
        instances = [{"endpoint": "one.test"}, {"endpoint": "two.test"}]
        return {"endpoint": "writer.test", "reader_endpoint": self._reader_endpoint, "instances": instances}

    def is_instance_available(self, name):
        return name in self.available

    def connect(self, host, **_options):
        self.hosts.add(host)
        return self

    def cursor(self):
        return nullcontext(self)

    def close(self):
        pass

    @contextmanager
    def transaction(self):
        yield

    def execute(self, statement, _values=()):
        statement = statement if isinstance(statement, str) else sql.as_string(statement)
        verb = statement.split()[0]
        if "LAG" in statement:
            with closing(sqlite3.connect(":memory:")) as table:
                table.execute("CREATE TABLE told (n)")
                table.executemany("INSERT INTO told VALUES (?)", zip(self.reads.pop(0)))
                self._rows = table.execute(statement).fetchall()
        elif verb == "INSERT":
            self._rows = [("one", "timeline")]
        elif verb == "SHOW":
            self._rows = [("Uptime", "10")]
        else:
            self._rows = [("one", next(self._times))] if "UNIX_TIMESTAMP" in statement else [("two",)]
        return self

    def fetchall(self):
        return self._rows

    def fetchone(self):
        return self._rows[0]


def run_steps(probe, steps):
    list(islice(probe.open_session(), steps))


@pytest.mark.parametrize("reader_endpoint", ["readers.test", None])
def test_every_endpoint_gets_its_sessions_until_the_workload_stops(probes, simulated_clock, reader_endpoint):
    database = Database(reader_endpoint)
    database.reads = [[]] * 4
    workload = Workload(database, "told")
    for probe in probes:
        run_steps(probe, 1)
    assert database.hosts == {"writer.test", "one.test", "two.test", reader_endpoint} - {None}
    history = workload.stop()
    simulated_clock.sleep(100)
    assert all(probe.is_closed for probe in probes)
    assert history.find_violations(history.acknowledged) == []


@pytest.mark.parametrize(
    ("engine", "writers"),
    [
        ("aurora-postgresql", {"timeline": {"one"}}),
        ("aurora-mysql", {"000000001000": {"one"}}),
        ("dsql", {"1": {"tortured"}}),
    ],
)
def test_each_write_is_recorded_with_its_writer_and_timeline(probes, engine, writers):
    database = Database()
    history = WORKLOAD_CLASSES[engine](database, "told").history
    run_steps(probes[0], 21)
    assert (list(history.acknowledged), history.writers) == (list(range(1, 22)), writers)
    assert history.find_violations(range(1, 22)) == []


def test_instance_session_notices_a_row_that_disappears(probes):
    database = Database()
    database.reads = [[1, 2, 5], [1, 2, 3, 5, 8], [1, 3, 5, 8]]
    history = Workload(database, "told").history
    run_steps(probes[4], 3)
    assert history.early_violations == ["1 rows disappeared on two, such as 2"]
    assert history.last_visible == {"two": VisibleRows(8, frozenset({2, 4, 6, 7}))}


@pytest.mark.parametrize(
    ("newest_rows", "available", "stale_readers"),
    [([30], {"two"}, {}), ([5], set(), {}), ([5, 30], {"two"}, {}), ([5, 6], {"two"}, {"two": (23, 24)})],
    ids=["current", "unavailable", "caught up", "stale"],
)
def test_reader_is_stale_only_if_it_is_available_and_stale_twice(
    probes, simulated_clock, newest_rows, available, stale_readers
):
    database = Database()
    database.available = available
    database.reads = [range(1, newest + 1) for newest in newest_rows]
    history = Workload(database, "told").history
    writer = probes[0].open_session()
    for _ in range(30):
        simulated_clock.sleep(1)
        next(writer)
    run_steps(probes[-1], 2)
    assert (history.stale_readers, history.read_counts) == (stale_readers, {"two": len(newest_rows)})
