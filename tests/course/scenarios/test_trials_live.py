"""Tests connection-cut trials: the lessons' solutions survive 200 seeds, and wrong answers fail at known ones."""

import gc
import os
import time
import uuid
import warnings
from collections.abc import Callable, Iterator
from types import SimpleNamespace
from typing import Any

import psycopg
import pytest

from aurora_lab.course.formats.lesson_source import find_solution
from aurora_lab.course.lab import Lab
from aurora_lab.course.scenarios import random_cuts, trials
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.drill_runner import NotebookCluster, run_cell_drill
from aurora_lab.course.scenarios.replays import replay_trial
from aurora_lab.testing.cluster import Login
from aurora_lab.testing.cut_relay import REQUEST_LOST, RESPONSE_LOST
from support.course.lesson_sources import load_source
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, start_local_region

COUNT_LEDGER_ROWS = "select count(*) from ledger where customer = 'trial ' || %s"
COUNT_REPORT_ROWS = "select count(*) from report where number = -%s"
KEYED_INSERT = "insert into ledger values (%s, %s, %s) on conflict do nothing"
ON_CONFLICT_SKIP = "on conflict do nothing"
CAUSES = {1: RESPONSE_LOST, 2: REQUEST_LOST}
SUMMARIES = {1: "a reply was lost", 2: "a connection broke"}
SEND_ONCE = f'attempt("{KEYED_INSERT}", [key, customer, cents])'

all_seeds = pytest.mark.slow
# An answer that is stopped may not close its connections, so garbage collection warns about them.
pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning"),
]

ONE_KEY_TEMPLATE = """
def take(customer, cents):
    key = uuid.uuid4()
    {then}
"""
NEW_KEYS = f"""
def take(customer, cents):
    while not attempt("{KEYED_INSERT}", [uuid.uuid4(), customer, cents]):
        time.sleep(0.05)
"""
REPORT_TEMPLATE = """
def report(number):
    for _ in range({times}):
        try:
            with psycopg.connect(host=WRITER, autocommit=True) as session:
                return session.execute("insert into report values (%s, 0) {conflict}", [number])
        except psycopg.Error:
            time.sleep(0.1)
"""

RunTrials = Callable[[LabCluster, str, range], None]


@pytest.fixture(scope="module")
def region() -> Iterator[LocalRegion]:
    with start_local_region() as local_region:
        yield local_region
    with warnings.catch_warnings():  # Collect leaked connections now, or a later test gets the warnings.
        warnings.simplefilter("ignore", ResourceWarning)
        gc.collect()


@pytest.fixture(scope="module")
def cluster_name(region: LocalRegion) -> str:
    return region.create_cluster(prefix="trials")


@pytest.fixture
def cluster(region: LocalRegion, cluster_name: str, monkeypatch: pytest.MonkeyPatch) -> LabCluster:
    for variable, value in region.environment().items():
        monkeypatch.setitem(os.environ, variable, value)
    monkeypatch.setitem(os.environ, "PGUSER", MASTER_USERNAME)
    monkeypatch.setitem(os.environ, "PGDATABASE", "postgres")
    lab_cluster = Lab(region.home, dict, None).cluster(cluster_name)  # type: ignore[arg-type]
    lab_cluster.query("drop table if exists ledger, report, trials")
    lab_cluster.query("create table report (number int primary key, bike int)")
    return lab_cluster


@pytest.fixture
def short_call_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(trials, "MAX_CALL_SECONDS", 2.0)


@pytest.fixture
def long_trial_timeouts(monkeypatch: pytest.MonkeyPatch) -> None:
    """Allow for 200 trials on a busy machine."""
    monkeypatch.setattr(trials, "MAX_TRIALS_SECONDS", 240.0)
    monkeypatch.setattr(random_cuts, "MAX_CUTS_SECONDS", 240.0)


def namespace_after(lesson: str, answer: str, cluster: LabCluster) -> dict[str, Any]:
    """Run `answer` after the lesson's cell that defines `attempt`, if there is one, and return the namespace.

    In that namespace, `time.sleep` sleeps for a tenth of the requested time.
    """
    given = [cell.source for cell in load_source(lesson).cells if "def attempt(statement" in cell.source]
    namespace: dict[str, Any] = {
        "WRITER": cluster.describe()["Endpoint"],
        "bridge": SimpleNamespace(run_day=lambda *_args: None),
        "fleet": SimpleNamespace(run_outage_test=lambda _report: None),
        "psycopg": psycopg,
        "settle": cluster.wait_until_available,
        "time": SimpleNamespace(sleep=lambda seconds: time.sleep(seconds / 10)),
        "uuid": uuid,
    }
    exec("\n".join([*given, answer]), namespace)
    return namespace


def run_payment_trials(cluster: LabCluster, answer: str, seeds: range) -> None:
    """Run trials of the `take` function of an answer to 08.7."""
    namespace = namespace_after("08", answer, cluster)
    cluster.query(
        namespace.get("TABLE", "create table ledger (key uuid primary key, customer text, cents int)")
    )
    trials.ConnectionCutScenario(cluster).run_trials(
        lambda number: namespace["take"](f"trial {number}", 250), COUNT_LEDGER_ROWS, seeds
    )


def run_report_trials(cluster: LabCluster, answer: str, seeds: range) -> None:
    """Run trials of the `report` function of an answer to 13.5."""
    namespace = namespace_after("13", answer, cluster)
    trials.ConnectionCutScenario(cluster).run_trials(
        lambda number: namespace["report"](-number), COUNT_REPORT_ROWS, seeds
    )


@all_seeds
@pytest.mark.usefixtures("long_trial_timeouts")
@pytest.mark.parametrize(
    ("exercise", "run_trials"), [("08.7", run_payment_trials), ("13.5", run_report_trials)]
)
def test_solution_survives_200_connection_cuts(
    exercise: str, run_trials: RunTrials, cluster: LabCluster, capsys: pytest.CaptureFixture[str]
) -> None:
    run_trials(cluster, find_solution(load_source(exercise[:2]), exercise), range(1, 201))
    assert "\r200 of 200 trials passed.\n" in capsys.readouterr().out


@pytest.mark.usefixtures("short_call_timeout")
@pytest.mark.parametrize(
    ("run_trials", "answer", "seed", "message"),
    [
        pytest.param(run_payment_trials, NEW_KEYS, 1, "its row is there twice", id="a new key each time"),
        pytest.param(
            run_payment_trials,
            ONE_KEY_TEMPLATE.format(then=SEND_ONCE),
            2,
            "its row isn't there",
            id="payment is never retried",
        ),
        pytest.param(
            run_payment_trials,
            ONE_KEY_TEMPLATE.format(then=f"{SEND_ONCE} or settle() or {SEND_ONCE}"),
            2,
            "its row isn't there",
            id="payment is retried only once",
        ),
        pytest.param(
            run_report_trials,
            REPORT_TEMPLATE.format(times=1, conflict=ON_CONFLICT_SKIP),
            2,
            "its row isn't there",
            id="report is never retried",
        ),
        pytest.param(
            run_report_trials,
            REPORT_TEMPLATE.format(times=2, conflict=ON_CONFLICT_SKIP),
            2,
            "its row isn't there",
            id="report is retried only once",
        ),
        pytest.param(
            run_report_trials,
            REPORT_TEMPLATE.format(times=10**9, conflict=""),
            1,
            "after 2 seconds, it was still retrying",
            id="duplicate key is retried forever",
        ),
    ],
)
def test_wrong_answer_fails_at_expected_seed_and_replay_shows_cause(
    run_trials: RunTrials,
    answer: str,
    seed: int,
    message: str,
    *,
    cluster: LabCluster,
    capsys: pytest.CaptureFixture[str],
) -> None:
    run_trials(cluster, answer, range(1, 5))
    output = capsys.readouterr().out
    assert f"Trial {seed} failed: {SUMMARIES[seed]} during the call. In the end, {message}" in output
    assert f"Replay it: lab.replay({seed})" in output
    replay_trial(seed)
    assert CAUSES[seed] in capsys.readouterr().out


def run_drill_with_cuts(
    region: LocalRegion, cluster: LabCluster, program: str, seeds: range
) -> dict[int, bool]:
    """Run a program for 08.9 while its connections are cut, and return for each seed whether it passed."""
    cluster.query("drop database if exists drill with (force)")
    cluster.query("create database drill")
    fast_program = program.replace("0.1 * pow", "0.01 * pow")
    notebook_cluster = NotebookCluster(region.home, cluster.name, Login(MASTER_USERNAME, PASSWORD, "drill"))
    result = run_cell_drill(fast_program, notebook_cluster, (), seeds)
    return result.passed_by_seed if result else {}


def drill_solution(change: tuple[str, str] = ("", "")) -> str:
    """Return the solution of 08.9 without its `%%drill` line, after applying the replacement `change`."""
    (cell,) = [
        cell.source
        for cell in load_source("08").cells
        if cell.exercise == "08.9" and cell.source.startswith("%%drill")
    ]
    assert change[0] in cell
    return cell.partition("\n")[2].replace(*change)


@all_seeds
@pytest.mark.usefixtures("long_trial_timeouts")
def test_drill_solution_survives_200_connection_cuts(region: LocalRegion, cluster: LabCluster) -> None:
    assert run_drill_with_cuts(region, cluster, drill_solution(), range(1, 201)) == dict.fromkeys(
        range(1, 201), True
    )


@pytest.mark.parametrize(
    ("change", "message"),
    [
        pytest.param(
            ("(number int primary key, car text)", "(number int, car text)"), "twice", id="no primary key"
        ),
        pytest.param(
            ("errors.OperationalError", "errors.InterfaceError"),
            "It ended",
            id="connection errors are not caught",
        ),
        pytest.param(("range(65)", "range(2)"), "Gave up", id="two tries"),
    ],
)
def test_drill_of_flawed_program_stops_at_first_failing_seed(
    change: tuple[str, str],
    message: str,
    region: LocalRegion,
    cluster: LabCluster,
    capsys: pytest.CaptureFixture[str],
) -> None:
    *earlier, last = run_drill_with_cuts(region, cluster, drill_solution(change), range(1, 9)).values()
    assert earlier == [True] * len(earlier)
    assert not last
    assert message in " ".join(capsys.readouterr().out.split())
