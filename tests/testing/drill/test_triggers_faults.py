"""Tests how the trigger recorder prepares and injects faults, on a fake of the cluster."""

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client import client
from aurora_lab.testing.cluster import Login, ProgramCluster
from aurora_lab.testing.drill import triggers
from aurora_lab.testing.drill.positions import Point, Position, Target
from aurora_lab.testing.drill.recorder import RowChange
from aurora_lab.testing.drill.recorder_factory import create_recorder
from support.fakes.clock import FakeClock
from support.fakes.script import in_turn, patch_everywhere, patch_imports
from support.fakes.sql import FakeSessions

NODES = {"a1", "b1", "c1"}


class ScriptedCluster(ProgramCluster):
    endpoint = "shop"
    accepts_passwords = True

    def __init__(self, home):
        super().__init__(home, "shop", Login("app", "secret", "sales"))
        self.db = FakeSessions()
        self.db.expect("lab_drill", "pg_publication")
        self.paused = set()

    def writer_and_readers(self):
        return "writer", ["reader"]

    def execute_as_admin(self, instance, sql, *values):
        return self.db.query(instance, sql, *values)

    def inject_fault(self, _kind, node, action):
        (self.paused.add if action == "pause" else self.paused.remove)(node)
        if (node, action) == ("a1", "undo"):
            raise client.RegionError

    def auth_token(self, host, user):
        return f"token-{len(self.db.statements)}-{host}-{user}"


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    FakeClock(monkeypatch, triggers)
    Home(tmp_path).write_info(RegionInfo(1, 1, "127.0.0.1", 5499, "token", "us-west-2", "embedded"))
    return ScriptedCluster(Home(tmp_path))


@pytest.fixture
def recorder(cluster):
    return create_recorder(cluster)


def test_readers_checkpoint_each_new_unlogged_sequence_once_after_catching_up(cluster, recorder):
    cluster.db.answers = {
        "relpersistence": in_turn([], [[1]], [[1]], [[2]], [[1], [2]]),
        "flush_lsn": [["0/1"]],
        "replay_lsn": in_turn([[False]], [[True]], [[True]]),
        "CHECKPOINT": lambda name: polls[name].append(len(cluster.db.matching("replay_lsn"))),
    }
    polls = {"writer": [], "reader": []}
    for _ in range(5):
        recorder.prepare_for_fault()
    assert polls == {"writer": [0, 2], "reader": [2, 3]}


@pytest.mark.parametrize(
    ("answers", "expected"), [([[], [[7]], [[7], [8]]], {"7", "8"}), ([[]], set())], ids=["two", "none"]
)
def test_commits_are_withheld_by_pausing_a_node_in_each_az(cluster, recorder, answers, expected):
    cluster.db.answers = {"SyncRep": in_turn(*answers)}
    unacknowledged = set()
    with pytest.raises(KeyError), recorder.withhold_commit_acks(unacknowledged, 5):
        assert cluster.paused == NODES
        raise KeyError
    assert not cluster.paused
    assert unacknowledged == expected


@pytest.mark.parametrize("waiters", [[(7,)], []])
def test_nodes_are_paused_while_the_commit_is_held(cluster, recorder, monkeypatch, waiters):
    paused_at_lock = []
    cluster.db.expect("lock_timeout")
    cluster.db.answers = {
        "pg_advisory_lock(": lambda *_: paused_at_lock.append(bool(cluster.paused)) or [],
        "FROM pg_locks": waiters,
        "SyncRep": [],
    }
    recorder.start()
    paused_at_lock.clear()
    patch_everywhere(monkeypatch, psycopg, connect=lambda *_, **__: cluster.db.open("writer"))
    with recorder.withhold_commit_acks(
        set(), 2, Target(Position(("a",), Point.AFTER_COMMIT), ("a",), 2, skip=2)
    ):
        assert (paused_at_lock, cluster.paused) == ([False] * 3, NODES)


def test_probe_gets_a_fresh_token_where_passwords_are_refused(cluster, recorder, monkeypatch):
    patch_imports(monkeypatch, triggers, PostgreSqlProbe=lambda conninfo: conninfo)
    cluster.accepts_passwords = False
    recorder.start()
    assert cluster.db.matching("rds_iam")
    conninfo = recorder.start_probe()
    cluster.db.statements.clear()
    assert conninfo_to_dict(conninfo())["password"] == "token-0-shop-aurora_lab_drill"


def test_last_rows_are_fetched_newest_first_and_returned_oldest_first(cluster, recorder):
    cluster.db.answers = {
        "at DESC": [
            ["8", 1, 2.0, "t", "DELETE", {"id": 1}, None],
            ["7", 1, 1.0, "t", "INSERT", None, {"id": 1}],
        ]
    }
    assert recorder.row_changes(0.5, last=True) == [
        RowChange("7", 1, 1.0, "t", "INSERT", {}, {"id": 1}),
        RowChange("8", 1, 2.0, "t", "DELETE", {"id": 1}, {}),
    ]
