"""Tests that a killed drill leaves no fault in the user's region."""

from __future__ import annotations

import io
import os
import subprocess
import sys
from pathlib import Path
from unittest.mock import MagicMock, Mock, call

import pytest

from aurora_lab.common.home import Home
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.client import client
from aurora_lab.testing.cluster import CLUSTER_CLASSES, Login, temporary_cluster
from aurora_lab.testing.connection_env import build_program_environment
from aurora_lab.testing.drill import watchdog
from aurora_lab.testing.drill.incidents import REPLICA_LAG_MS

WALLET = Path(__file__).with_name("clients") / "wallet_variants.py"


@pytest.mark.parametrize(("lag", "restored"), [(REPLICA_LAG_MS, [{"milliseconds": 70}]), (300, [])])
def test_restore_undoes_faults_and_only_the_drills_own_lag(monkeypatch, lag, restored):
    monkeypatch.setattr(client, "region_status", lambda _home: {"replica_lag_ms": lag})
    monkeypatch.setattr(client, "call_lab_api", lab_api := Mock())
    monkeypatch.setattr(watchdog, "create_recorder", create_recorder := Mock())
    cluster = Mock(status=lambda: {"instances": [{"id": "shop-1", "az": "b"}]})
    cluster.inject_fault.side_effect = client.RegionError
    watchdog.restore(cluster, 70)
    assert [each.args[2] for each in lab_api.mock_calls] == restored
    for fault in [("az", "b"), ("instance", "shop-1"), ("storage-node", "a1"), ("dns", cluster.name)]:
        assert call(*fault, "undo") in cluster.inject_fault.mock_calls
    create_recorder.return_value.stop.assert_called_once_with()


@pytest.mark.slow
def test_killed_drill_leaves_neither_lag_nor_recorder():
    with temporary_cluster("shop", 1) as cluster:

        def lag():
            return client.region_status(cluster.home)["replica_lag_ms"]

        def has_recorder():
            query = "SELECT FROM pg_roles WHERE rolname = 'aurora_lab_drill'"
            return cluster.execute_as_admin(cluster.writer_and_readers()[0], query)

        original_lag = lag()
        environment = build_program_environment(cluster, os.environ)
        environment["AURORA_LAB_HOME"] = str(cluster.home.folder)
        command = [sys.executable, "-m", "aurora_lab.cli", "drill", "--cluster=shop", "--only=lag", "--"]
        with subprocess.Popen([*command, sys.executable, WALLET], env=environment) as drill:
            try:
                wait_or_raise(lambda: lag() == REPLICA_LAG_MS, "the readers lag")
            finally:
                drill.kill()
        wait_or_raise(lambda: not has_recorder(), "the recorder is gone")
        assert lag() == original_lag


@pytest.mark.parametrize("engine", list(CLUSTER_CLASSES))
def test_watchdog_is_told_the_cluster_and_undoes_every_fault_when_its_input_ends(
    monkeypatch, tmp_path, engine
):
    status = {"replica_lag_ms": 70, "clusters": [{"id": "shop", "instances": [{"id": "shop-1", "az": "b"}]}]}
    requests = []
    stopped = []

    def create_recorder(cluster):
        return Mock(stop=lambda: stopped.append((cluster.engine, cluster.login.database)))

    monkeypatch.setattr(client, "region_status", lambda home: {tmp_path: status}[home.folder])
    monkeypatch.setattr(
        client, "call_lab_api", lambda _home, route, body: requests.append((route, *body.values()))
    )
    monkeypatch.setattr(watchdog, "create_recorder", create_recorder)
    monkeypatch.setattr(subprocess, "Popen", popen := MagicMock())
    process = popen.return_value.__enter__.return_value
    with watchdog.restore_if_killed(
        CLUSTER_CLASSES[engine](Home(tmp_path), "shop", Login("app", "x", "sales"))
    ):
        assert not process.kill.called
    assert process.kill.called
    (command,), options = popen.call_args
    assert command[:4] == [sys.executable, "-P", "-m", watchdog.__name__]
    assert (options["stdin"], options["start_new_session"]) == (subprocess.PIPE, True)

    status["replica_lag_ms"] = REPLICA_LAG_MS
    monkeypatch.setattr(sys, "argv", command[3:])
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    watchdog.main()
    assert requests == [
        ("replica-lag", 70),
        ("fault", "az", "b", "undo"),
        *(("fault", "storage-node", node, "undo", "shop") for node in ("a1", "b1", "c1")),
        ("fault", "instance", "shop-1", "undo"),
        ("fault", "dns", "shop", "undo"),
        ("fault", "downtime", "shop", "undo"),
    ]
    assert stopped == [(engine, "sales")]
