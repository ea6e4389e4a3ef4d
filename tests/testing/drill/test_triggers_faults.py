"""Tests the order in which the trigger recorder prepares and injects faults, on a fake of the cluster."""

from __future__ import annotations

from contextlib import nullcontext
from types import SimpleNamespace

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client import client
from aurora_lab.testing.cluster import Login, ProgramCluster
from aurora_lab.testing.drill import triggers
from aurora_lab.testing.drill.recorder import RowChange
from aurora_lab.testing.drill.recorder_factory import create_recorder
from support.fakes.clock import FakeClock

NODES = ("a1", "b1", "c1")


class FakeCluster(ProgramCluster):
    """Answers a statement from the first entry of `answers` that it contains. An iterator gives one for each call."""

    endpoint = "shop"
    accepts_passwords = True

    def __init__(self, home):
        super().__init__(home, "shop", Login("app", "secret", "sales"))
        self.answers = {}
        self.steps = []

    def writer_and_readers(self):
        return "writer", ["reader"]

    def execute_as_admin(self, instance, sql, *values):
        self.steps.append((instance, sql, *values))
        answer = next((answer for text, answer in self.answers.items() if text in sql), [])
        return answer if isinstance(answer, list) else next(answer)

    def inject_fault(self, *fault):
        self.steps.append(fault)
        if fault[1:] == ("a1", "undo"):
            raise client.RegionError

    def auth_token(self, host, user):
        return f"token-{len(self.steps)}-{host}-{user}"


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    FakeClock(monkeypatch)
    monkeypatch.setattr(triggers, "time", SimpleNamespace(sleep=lambda _seconds: None))
    Home(tmp_path).write_info(RegionInfo(1, 1, "127.0.0.1", 5499, "token", "us-west-2", "embedded"))
    return FakeCluster(Home(tmp_path))


@pytest.fixture
def recorder(cluster):
    return create_recorder(cluster)


def test_readers_checkpoint_each_new_unlogged_sequence_once_after_catching_up(cluster, recorder):
    cluster.answers = {
        "relpersistence": iter([[], [[1]], [[1]], [[2]], [[1], [2]]]),
        "flush_lsn": [["0/1"]],
        "replay_lsn": iter([[[False]], [[True]], [[True]]]),
    }
    steps = []
    for _ in range(5):
        cluster.steps.clear()
        recorder.prepare_for_fault()
        steps.append(cluster.steps[1:])
    flush = [("writer", "CHECKPOINT"), ("writer", "SELECT pg_current_wal_flush_lsn()::text")]
    poll = ("reader", triggers.HAS_REPLAYED_SQL, "0/1")
    checkpoint = ("reader", "CHECKPOINT")
    assert steps == [[], [*flush, poll, poll, checkpoint], [], [*flush, poll, checkpoint], []]


@pytest.mark.parametrize(
    ("answers", "expected"), [([[], [[7]], [[7], [8]]], {"7", "8"}), ([[]] * 99, set())], ids=["two", "none"]
)
def test_commits_are_withheld_by_pausing_a_node_in_each_az(cluster, recorder, answers, expected):
    cluster.answers = {"SyncRep": iter(answers)}
    unacknowledged = set()
    with pytest.raises(KeyError), recorder.withhold_commit_acks(unacknowledged, 5):
        assert cluster.steps[:3] == [("storage-node", node, "pause") for node in NODES]
        assert {step[0] for step in cluster.steps[3:]} == {"writer"}
        cluster.steps.clear()
        raise KeyError
    assert cluster.steps == [("storage-node", node, "undo") for node in NODES]
    assert unacknowledged == expected


@pytest.mark.parametrize(("waiters", "is_locked", "lock_count"), [(1, False, 3), (0, False, 1), (1, True, 1)])
def test_nodes_are_paused_while_the_table_is_locked(
    *, cluster, recorder, monkeypatch, waiters, is_locked, lock_count
):
    def execute(statement):
        if statement == triggers.LOCK_WAITERS_SQL:
            return SimpleNamespace(rowcount=waiters)
        cluster.steps.append(statement.as_string())
        if is_locked:
            raise psycopg.errors.LockNotAvailable
        return None

    def connect(conninfo, **options):
        assert (conninfo_to_dict(conninfo)["user"], options) == (
            "aurora_lab_drill",
            {"prepare_threshold": None},
        )
        return nullcontext(SimpleNamespace(execute=execute))

    monkeypatch.setattr(psycopg, "connect", connect)
    recorder.start()
    cluster.steps.clear()
    with recorder.withhold_commit_acks(set(), 2, "it's", 2):
        assert cluster.steps[: lock_count + 1] == [
            *["ROLLBACK AND CHAIN; SELECT lab_drill_lock('it''s')"] * lock_count,
            ("storage-node", "a1", "pause"),
        ]


def test_probe_gets_a_fresh_token_where_passwords_are_refused(cluster, recorder, monkeypatch):
    monkeypatch.setattr(triggers, "PostgreSqlProbe", lambda conninfo: conninfo)
    cluster.accepts_passwords = False
    recorder.start()
    assert cluster.steps[-1] == ("writer", "GRANT rds_iam TO aurora_lab_drill")
    conninfo = recorder.start_probe()
    cluster.steps.clear()
    assert conninfo_to_dict(conninfo()) == {
        "host": "shop",
        "hostaddr": "127.0.0.1",
        "port": "5499",
        "dbname": "sales",
        "sslmode": "require",
        "user": "aurora_lab_drill",
        "password": "token-0-shop-aurora_lab_drill",
    }


@pytest.mark.parametrize(
    ("method", "arguments", "rows", "values", "result"),
    [
        ("prune_records", (), [[]], (), True),
        ("prune_records", (), [], (), False),
        ("longest_write_gap", (1, 9), [["2.5"]], (1, 9, 1, 9), 2.5),
        ("transactions_per_bucket", (1, 9, 2), [[0, 4], [3, 1]], (1, 2, 1, 9), {0: 4, 3: 1}),
        ("steadily_written_tables", (1, 9), [["orders"]], (1, 9, 9), {"orders"}),
        ("active_tables", (9, 1), [["orders"]], (9, 1), {"orders"}),
        ("transactions_per_session", (1, 9), [[4], [2]], (1, 9), [4, 2]),
        ("uncommitted_tables", (), [["orders"]], ("app",), ["orders"]),
        ("table_names", (), [["orders"]], (), {"orders"}),
        ("terminate_sessions", (), [[2]], ("app",), None),
    ],
)
def test_query_has_a_value_for_each_placeholder_and_uses_the_hidden_names(
    *, cluster, recorder, method, arguments, rows, values, result
):
    cluster.answers = {"": rows}
    assert getattr(recorder, method)(*arguments) == result
    ((instance, sql, *sent),) = cluster.steps
    assert (instance, tuple(sent), sql.count("%s")) == ("writer", values, len(values))
    assert "aurora_lab_drill." not in sql


def test_last_rows_are_fetched_newest_first_and_returned_oldest_first(cluster, recorder):
    cluster.answers = {
        "at DESC": [
            ["8", 1, 2.0, "t", "DELETE", {"id": 1}, None],
            ["7", 1, 1.0, "t", "INSERT", None, {"id": 1}],
        ]
    }
    assert recorder.row_changes(0.5, last=True) == [
        RowChange("7", 1, 1.0, "t", "INSERT", {}, {"id": 1}),
        RowChange("8", 1, 2.0, "t", "DELETE", {"id": 1}, {}),
    ]
    assert cluster.steps[0][2:] == (0.5, "inf")


@pytest.mark.parametrize(("function", "is_cut"), [("cut(", True), ("cut_writing(", True), ("neither", False)])
def test_interruption_tries_open_transactions_and_then_running_writes(cluster, recorder, function, is_cut):
    cluster.answers = {f"pg_catalog.lab_drill_{function}": [[True]], "": [[False]]}
    assert recorder.interrupt_transaction() is is_cut
    assert {step[2:] for step in cluster.steps} == {("app", 0.5)}


def test_statement_counts_add_their_extension_only_while_recording(recorder, cluster, monkeypatch):
    requests = []

    def call_lab_api(home, route, body):
        assert (home, route, body["database"]) == (cluster.home, "sql", "rdsadmin")
        requests.append((body["instance"], body["sql"].split()[0], body["parameters"]))
        return {"rows": [["SELECT 1", 3]]}

    monkeypatch.setattr(client, "call_lab_api", call_lab_api)
    assert recorder.statement_counts("reader") == recorder.statement_counts("writer") == [["SELECT 1", 3]]
    recorder.stop("history")
    recorder.stop()
    assert requests == [
        ("writer", "CREATE", None),
        ("reader", "SELECT", ["app"]),
        ("writer", "SELECT", ["app"]),
        ("writer", "DROP", None),
    ]
    assert cluster.steps[0] == ("writer", "CREATE TABLE history AS TABLE pg_catalog.lab_drill_writes")
    assert len(cluster.steps) == 3


def test_subscriber_that_would_break_is_named_before_anything_is_installed(cluster, recorder):
    cluster.answers = {"puballtables": [["everything", "to_reports"], ["other", "other"]]}
    with pytest.raises(client.RegionError, match=r"publication everything .* slot to_reports\."):
        recorder.start()
    assert cluster.steps[-1][1] == triggers.SUBSCRIBED_PUBLICATIONS_SQL
