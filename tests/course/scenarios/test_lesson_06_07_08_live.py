"""Tests the scenarios of lessons 6 to 8: serverless capacity, auto scaling, and failovers under load."""

from collections.abc import Iterator

import psycopg
import pytest
from matplotlib import pyplot as plt

from aurora_lab.course.scenarios import lesson_07, lesson_08
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.lesson_06 import ServerlessScenario
from aurora_lab.course.scenarios.lesson_07 import AutoScalingScenario
from aurora_lab.course.scenarios.lesson_08 import FailoverScenario
from support.live.experiments import make_experiment_cluster
from support.live.region import FAST_CLOCK_SCALE, LocalRegion


@pytest.fixture
def toll(region: LocalRegion, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabCluster]:
    monkeypatch.setattr(plt, "show", plt.close)
    cluster = make_experiment_cluster(region, monkeypatch, region.scale)
    cluster.create()
    cluster.create()  # idempotent
    cluster.add_instance()
    cluster.add_instance(f"{cluster.name}-2", "us-west-2b")
    yield cluster
    cluster.wait_until_available()
    cluster.delete()


@pytest.fixture
def failover(toll: LabCluster) -> FailoverScenario:
    return FailoverScenario(toll)


@pytest.mark.slow
def test_watch_records_failover_errors_and_watch_readers_reports_count(
    toll: LabCluster,
    failover: FailoverScenario,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    toll.query("create table payment (id int generated always as identity, by text)")
    pay = "insert into payment (by) values (aurora_db_instance_identifier() || %s)"
    first = toll.writer()

    def connect() -> psycopg.Connection[object]:
        return psycopg.connect(host=toll.describe()["Endpoint"], autocommit=True)

    assert failover.watch(connect, None, pay, "") == []
    assert "must be a function" in capsys.readouterr().out
    attempts = failover.watch(connect, toll.kill_writer, pay, "!")
    failover.plot_attempts(killed=attempts)
    assert attempts.gap > 0.1
    assert any(error for _, error in attempts)
    assert toll.writer() != first
    payments = toll.query("select distinct by from payment order by 1")
    assert payments == [(f"{toll.name}-1!",), (f"{toll.name}-2!",)]
    toll.wait_until_available()
    assert list(toll.readers()) == [first]
    # On a busy machine, the failover may begin only after a period without errors.
    monkeypatch.setattr(lesson_08, "NO_ERROR_SECONDS", 0.0)
    planned = failover.watch(
        connect, lambda: toll.rds.failover_db_cluster(DBClusterIdentifier=toll.name), pay, "?"
    )
    assert any(error for _, error in planned)
    assert toll.writer() == first
    toll.wait_until_available()
    auto_scaling = AutoScalingScenario(toll)
    assert auto_scaling.watch_readers(1, {f"{toll.name}-2": 3}) == 0
    assert capsys.readouterr().out == "1 reader\n"
    monkeypatch.setattr(auto_scaling, "scaling_activities", lambda: [{"StatusCode": "InProgress"}])
    monkeypatch.setattr(lesson_07, "AUTO_SCALING_SECONDS", 0.0)
    auto_scaling.watch_readers(1, {}, minutes=0)
    assert "auto scaling is still busy" in capsys.readouterr().out


@pytest.mark.slow
def test_wait_until_available_retries_while_writer_is_unreachable(
    toll: LabCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The endpoint may still resolve to a dead instance whose status is "available"."""
    errors = [
        psycopg.OperationalError('FATAL: the instance "toll-1" is not accepting connections'),
        psycopg.OperationalError("server is in hot standby mode"),
        psycopg.OperationalError('password authentication failed for user "keeper"'),
    ]
    remaining = list(errors)

    def connect(**_: object) -> None:
        raise remaining.pop(0)

    with monkeypatch.context() as patch:
        patch.setattr(psycopg, "connect", connect)
        toll.wait_until_available()
    assert remaining == []


@pytest.mark.extended
def test_lose_commit_ack_fails_commit_for_client_but_stores_row(
    toll: LabCluster, failover: FailoverScenario
) -> None:
    toll.query("create table ticket (car int)")
    session = psycopg.connect(host=toll.describe()["Endpoint"])
    session.execute("insert into ticket values (601)")
    failures: list[str] = []

    def commit(car: int) -> None:
        try:
            session.commit()
        except psycopg.Error:
            failures.append(f"{car} failed")

    failover.lose_commit_ack(commit, 601)
    assert failures == ["601 failed"]
    assert toll.query("select car from ticket") == [(601,)]


@pytest.mark.slow
def test_serverless_scenario_scales_up_under_load_then_pauses(
    fast_clock_region: LocalRegion, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(plt, "show", plt.close)
    ferry = make_experiment_cluster(fast_clock_region, monkeypatch, FAST_CLOCK_SCALE)
    ferry.create(ServerlessV2ScalingConfiguration={"MinCapacity": 0, "MaxCapacity": 8})
    ferry.add_instance(size="db.serverless")
    name = f"{ferry.name}-1"
    serverless = ServerlessScenario(ferry)
    began = serverless.generate_load(seconds=1)
    serverless.wait_for_min_capacity(name)
    assert max(acus for _, acus in serverless.metric_points(name, began)) > 0.5
    serverless.plot_capacity(began, name)
    with psycopg.connect(host=ferry.describe()["Endpoint"], application_name="kiosk"):
        serverless.wait_until_paused(name)
    assert "has an open connection from kiosk" in capsys.readouterr().out
    serverless.wait_until_paused(name)
    serverless.print_pause_events(name)
    output = capsys.readouterr().out
    assert f"Paused: {name}" in output
    assert "Successfully paused the DB instance." in output
    ferry.delete()
