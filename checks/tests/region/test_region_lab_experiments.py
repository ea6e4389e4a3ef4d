"""What `lab.cluster(NAME)` does for the experiments of lessons: incidents under load, capacity, readers."""

from __future__ import annotations

from collections.abc import Iterator

import psycopg
import pytest
from matplotlib import pyplot as plt

from aurora_lab.course.scenarios import capacity, incidents
from aurora_lab.course.scenarios.attempts import Attempts
from aurora_lab.course.scenarios.cluster import LabCluster
from support import marks
from support.live.experiments import make_experiment_cluster
from support.live.region import FAST_CLOCK_SCALE, LocalRegion


@pytest.fixture
def toll(region: LocalRegion, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabCluster]:
    monkeypatch.setattr(plt, "show", plt.close)
    made = make_experiment_cluster(region, monkeypatch, region.scale)
    made.create()
    made.create()  # it stays as it is
    made.add()
    made.add(f"{made.name}-2", "us-west-2b")
    yield made
    made.settle()
    made.delete()


def test_the_longest_gap_and_the_errors_of_a_watch() -> None:
    tries = Attempts([(-0.1, ""), (0.2, "gone"), (0.4, "gone"), (1.9, ""), (2.0, "")])
    assert tries.gap == 2.0
    assert str(tries) == "   2 × gone"
    assert Attempts([(0.0, ""), (0.5, "gone"), (3.0, "gone")]).gap == 3.0, "it may not be over"
    assert (Attempts().gap, str(Attempts())) == (0, "no errors")


@marks.experiments
def test_a_client_is_watched_while_its_writer_dies(
    toll: LabCluster, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    toll.ask("create table payment (id int generated always as identity, by text)")
    pay = "insert into payment (by) values (aurora_db_instance_identifier() || %s)"
    first = toll.writer()

    def plain() -> psycopg.Connection[object]:
        return psycopg.connect(host=toll.about()["Endpoint"], autocommit=True)

    assert toll.watch(plain, None, pay, "") == []
    assert "must be a function" in capsys.readouterr().out
    tries = toll.watch(plain, toll.kill, pay, "!")
    toll.show(killed=tries)
    assert tries.gap > 0.1
    assert any(error for _, error in tries)
    assert toll.writer() != first
    taken = toll.ask("select distinct by from payment order by 1")
    assert taken == [(f"{toll.name}-1!",), (f"{toll.name}-2!",)]
    toll.settle()
    assert list(toll.readers()) == [first]
    # On a busy machine, a failover may only begin when nothing has happened for a while.
    monkeypatch.setattr(incidents, "NO_ERROR_SECONDS", 0.0)
    planned = toll.watch(plain, lambda: toll.rds.failover_db_cluster(DBClusterIdentifier=toll.name), pay, "?")
    assert any(error for _, error in planned)
    assert toll.writer() == first
    toll.settle()
    assert toll.watch_readers(1, {f"{toll.name}-2": 3}) == 0
    assert capsys.readouterr().out == "1 reader\n"
    monkeypatch.setattr(toll, "activities", lambda: [{"StatusCode": "InProgress"}])
    monkeypatch.setattr(capacity, "AUTO_SCALING_SECONDS", 0.0)
    toll.watch_readers(1, {}, minutes=0)
    assert "auto scaling is still busy" in capsys.readouterr().out


@marks.experiments
def test_a_settled_cluster_lets_clients_in(toll: LabCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """Its endpoint may have led to one that had just died, and was still shown as available."""
    answers = [
        psycopg.OperationalError('FATAL: the instance "toll-1" is not accepting connections'),
        psycopg.OperationalError("session is read-only"),
        psycopg.OperationalError('password authentication failed for user "keeper"'),
    ]
    left = list(answers)

    def connect(**_: object) -> None:
        raise left.pop(0)

    with monkeypatch.context() as patch:
        patch.setattr(psycopg, "connect", connect)
        toll.settle()
    assert left == []


def test_a_commit_whose_answer_is_lost_is_stored(toll: LabCluster) -> None:
    toll.ask("create table ticket (car int)")
    session = psycopg.connect(host=toll.about()["Endpoint"])
    session.execute("insert into ticket values (601)")
    said: list[str] = []

    def commit(car: int) -> None:
        try:
            session.commit()
        except psycopg.Error:
            said.append(f"{car} failed")

    toll.lose_answer(commit, 601)
    assert said == ["601 failed"]
    assert toll.ask("select car from ticket") == [(601,)]


@pytest.mark.ci("long scenes")
def test_capacity_follows_and_sleeps(
    fast_clock_region: LocalRegion, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(plt, "show", plt.close)
    ferry = make_experiment_cluster(fast_clock_region, monkeypatch, FAST_CLOCK_SCALE)
    ferry.create(ServerlessV2ScalingConfiguration={"MinCapacity": 0, "MaxCapacity": 8})
    ferry.add(size="db.serverless")
    name = f"{ferry.name}-1"
    began = ferry.busy(seconds=1)
    assert max(acus for _, acus in ferry.curve(name, began)) > 0.5
    ferry.calm(name)
    ferry.draw(began, name)
    ferry.until_asleep(name)
    ferry.diary(name)
    said = capsys.readouterr().out
    assert f"Asleep: {name}" in said
    assert "Successfully paused the DB instance." in said
    ferry.delete()
