"""Tests `%%drill` as a notebook runs it while it is graded, which is without the region's token."""

from collections.abc import Iterator
from dataclasses import replace
from unittest.mock import Mock

import pytest

from aurora_lab.course.scenarios import drill_runner
from aurora_lab.course.scenarios.drill_runner import NotebookCluster, run_cell_drill
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.testing.cluster import Login
from aurora_lab.testing.temporary_region import require_region_info
from support.live.region import MASTER_USERNAME, PASSWORD, start_local_region

pytestmark = pytest.mark.slow

PROGRAM = """
import time
import psycopg

session = psycopg.connect(autocommit=True)
session.execute("create table if not exists orders (number serial primary key)")
(number,) = session.execute("select count(*) from orders").fetchone()
while True:
    try:
        if session.closed:
            session = psycopg.connect(autocommit=True)
        session.execute("insert into orders values (%s) on conflict do nothing", [number])
        number += 1
    except psycopg.Error:
        session.close()
    time.sleep(0.05)
"""
REPORTING_PROGRAM = """
import time
import psycopg

session = psycopg.connect(autocommit=True)
session.execute("create table orders (number int primary key)")
number, has_failed = 1, False
while True:
    try:
        if session.closed:
            session = psycopg.connect(autocommit=True)
        is_new = session.execute("insert into orders values (%s) on conflict do nothing", [number]).rowcount
        if has_failed:
            print("lost" if is_new else "kept", number, flush=True)
        number, has_failed = number + 1, False
    except psycopg.Error:
        session.close()
        has_failed = True
    time.sleep(0.05)
"""


@pytest.fixture(scope="module")
def cluster() -> Iterator[NotebookCluster]:
    with start_local_region() as region, pytest.MonkeyPatch.context() as patch:
        name = region.create_cluster(instances=2)
        region.query(region.describe_cluster(name)["Endpoint"], "create database drill", autocommit=True)
        patch.setattr(
            drill_runner, "require_region_info", lambda home: replace(require_region_info(home), token="")
        )
        yield NotebookCluster(region.home, name, Login(MASTER_USERNAME, PASSWORD, "drill"))


@pytest.mark.parametrize("incident", ["failover", "old-names", "cut", "crash"])
def test_correct_program_survives_each_incident_of_the_lessons(cluster, incident, capsys, monkeypatch):
    monkeypatch.setattr(drill_runner, "plot_timeline", plot := Mock())
    old_writer = cluster.writer_and_readers()[0]
    run_cell_drill(PROGRAM, cluster, [incident])
    assert "still running" in capsys.readouterr().out
    writes, (fault_at, *_), _ = plot.call_args.args
    assert writes[0].at < fault_at < writes[-1].at
    assert (writes[0].instance, writes[-1].instance) == (old_writer, cluster.writer_and_readers()[0])


def test_failover_meets_both_outcomes_of_an_interrupted_insert(cluster, monkeypatch):
    monkeypatch.setattr(drill_runner, "plot_timeline", plot := Mock())
    writer = cluster.writer_and_readers()[0]
    cluster.execute_as_admin(writer, "drop table if exists orders, ending, notes_failover")
    run_cell_drill(REPORTING_PROGRAM, cluster, ["failover"])
    writer = cluster.writer_and_readers()[0]
    ((has_survived, output),) = cluster.execute_as_admin(writer, "select has_survived, output from ending")
    outcomes = output.split("\n")
    assert (has_survived, outcomes[0].split()[0], outcomes[1].split()[0]) == (True, "kept", "lost")
    writes, (failover_at, _cut_at, _stale_dns_at), _ = plot.call_args.args
    last_before = [write.number for write in writes if write.at < failover_at][-1]
    assert outcomes[0] == f"kept {last_before}", "the line marks the interrupted insert"
    cluster.execute_as_admin(writer, "drop table ending, notes_failover")


def test_broken_connection_raises_the_same_error_as_with_the_token(cluster):
    cluster.wait_until_healthy()
    with pytest.raises(RegionError):
        cluster.execute_as_admin(
            cluster.writer_and_readers()[0], "SELECT pg_terminate_backend(pg_backend_pid())"
        )
