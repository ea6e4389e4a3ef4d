"""Tests that a killed drill leaves no fault in the user's region."""

import io
import os
import subprocess
import sys
from pathlib import Path
from unittest.mock import MagicMock, Mock

import pytest

from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.client import client
from aurora_lab.testing.cluster import CLUSTER_CLASSES, Login, temporary_cluster
from aurora_lab.testing.connection_env import build_program_environment
from aurora_lab.testing.drill import watchdog
from aurora_lab.testing.drill.incidents import REPLICA_LAG_MS
from support.fakes.lab_api import cluster_status, instance_status
from support.fakes.script import patch_imports

WALLET = Path(__file__).with_name("clients") / "wallet_variants.py"


@pytest.mark.parametrize("engine", list(CLUSTER_CLASSES))
@pytest.mark.parametrize(("lag", "restored"), [(REPLICA_LAG_MS, [{"milliseconds": 20}]), (300, [])])
def test_watchdog_undoes_every_fault_and_only_the_drills_own_lag_when_its_input_ends(
    scripted, monkeypatch, engine, lag, restored
):
    scripted.lab.clusters = [cluster_status("shop", instance_status("shop-1", "writer", az="b"))]
    scripted.lab.answers |= {"replica-lag": {}, "fault": client.RegionError("It is not injected.")}
    patch_imports(monkeypatch, watchdog, create_recorder=(create_recorder := Mock()))
    patch_imports(monkeypatch, watchdog, subprocess, Popen=(popen := MagicMock()))
    with watchdog.restore_if_killed(
        CLUSTER_CLASSES[engine](scripted.home, "shop", Login("app", "x", "sales"))
    ):
        scripted.lab.status["replica_lag_ms"] = lag
    assert popen.return_value.__enter__.return_value.kill.called, "a drill that ends normally stops it"
    (command,), options = popen.call_args
    assert (options["stdin"], options["start_new_session"]) == (subprocess.PIPE, True)

    monkeypatch.setattr(sys, "argv", command[command.index(watchdog.__name__) :])
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    watchdog.main()
    assert [body for route, body in scripted.changes if route == "replica-lag"] == restored
    assert {(body["kind"], body["name"]) for _, body in scripted.changes if body.get("action") == "undo"} == {
        ("az", "b"),
        ("instance", "shop-1"),
        ("dns", "shop"),
        ("downtime", "shop"),
        *(("storage-node", node) for node in ("a1", "b1", "c1")),
    }
    (cluster,) = create_recorder.call_args.args
    assert (cluster.engine, cluster.login.database, create_recorder().stop.called) == (engine, "sales", True)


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
                assert has_recorder()
            finally:
                drill.kill()
        wait_or_raise(lambda: not has_recorder(), "the recorder is gone")
        assert lag() == original_lag
