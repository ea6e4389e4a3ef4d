"""Functions that must survive a broken connection, at 200 random moments: the lessons' solutions hold each time.

What a learner may write in their place fails, and the seed shows why.
"""

from __future__ import annotations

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

from aurora_lab.course.lab import Lab
from aurora_lab.course.lesson_source import find_solution
from aurora_lab.course.scenarios import random_cuts, trials
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.drill_runner import NotebookCluster, run_cell_drill
from aurora_lab.course.scenarios.replays import replay_trial
from aurora_lab.testing.cluster import Login
from aurora_lab.testing.cut_relay import REQUEST_LOST, RESPONSE_LOST
from support import marks
from support.course.lesson_sources import load_source
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, start_local_region

LEDGER = "select count(*) from ledger where customer = 'trial ' || %s"
REPORTS = "select count(*) from report where number = -%s"
KEYED = "insert into ledger values (%s, %s, %s) on conflict do nothing"
SKIP = "on conflict do nothing"
CAUSES = {1: RESPONSE_LOST, 2: REQUEST_LOST}
SUMMARIES = {1: "an answer got lost", 2: "a connection broke"}
ONCE = f'sent("{KEYED}", key, customer, cents)'

in_full = pytest.mark.ci(
    "200 broken connections", unless=("solutions/08", "solutions/13", "aurora_lab/testing/cut_relay.py")
)
# The lesson's own `sent` drops a connection that broke, and leaves the rest to Python.
pytestmark = [
    marks.slow("aurora_lab/course/scenarios/trials.py", "aurora_lab/testing/cut_relay.py"),
    pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning"),
]


@pytest.fixture(scope="module")
def region() -> Iterator[LocalRegion]:
    with start_local_region() as found:
        yield found
    with warnings.catch_warnings():  # or a later test is blamed for these connections
        warnings.simplefilter("ignore", ResourceWarning)
        gc.collect()


@pytest.fixture(scope="module")
def name(region: LocalRegion) -> str:
    return region.create_cluster(prefix="trials")


@pytest.fixture
def cluster(region: LocalRegion, name: str, monkeypatch: pytest.MonkeyPatch) -> LabCluster:
    for variable, value in region.environment().items():
        monkeypatch.setitem(os.environ, variable, value)
    monkeypatch.setitem(os.environ, "PGUSER", MASTER_USERNAME)
    monkeypatch.setitem(os.environ, "PGDATABASE", "postgres")
    found = Lab(region.home, dict, None).cluster(name)  # type: ignore[arg-type]
    found.ask("drop table if exists ledger, report, trials")
    found.ask("create table report (number int primary key, bike int)")
    return found


@pytest.fixture
def hurried(monkeypatch: pytest.MonkeyPatch) -> None:
    """A function that is stuck is given up soon."""
    monkeypatch.setattr(trials, "MAX_CALL_SECONDS", 2.0)


@pytest.fixture
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Nobody waits here, and the machine may be busy."""
    monkeypatch.setattr(trials, "MAX_TRIALS_SECONDS", 240.0)
    monkeypatch.setattr(random_cuts, "MAX_CUTS_SECONDS", 240.0)


ONE_KEY = """
def take(customer, cents):
    key = uuid.uuid4()
    {then}
"""
NEW_KEYS = f"""
def take(customer, cents):
    while not sent("{KEYED}", uuid.uuid4(), customer, cents):
        time.sleep(0.05)
"""
REPORT = """
def report(number):
    for _ in range({times}):
        try:
            with psycopg.connect(host=WRITER, autocommit=True) as session:
                return session.execute("insert into report values (%s, 0) {conflict}", [number])
        except psycopg.Error:
            time.sleep(0.1)
"""


def notebook_with(lesson: str, answer: str, cluster: LabCluster) -> dict[str, Any]:
    """What a notebook has after an answer, which may use the lesson's own `sent`. Pauses take a tenth of the time."""
    given = [cell.source for cell in load_source(lesson).cells if "def sent(" in cell.source]
    notebook: dict[str, Any] = {
        "WRITER": cluster.about()["Endpoint"],
        "DAY_LIST": [],
        "day": str,
        "psycopg": psycopg,
        "settle": cluster.settle,
        "storm": str,
        "time": SimpleNamespace(sleep=lambda seconds: time.sleep(seconds / 10)),
        "uuid": uuid,
    }
    exec("\n".join([*given, answer]), notebook)
    return notebook


def pay(cluster: LabCluster, answer: str, seeds: range) -> None:
    """Try a `take` of 08.7."""
    notebook = notebook_with("08", answer, cluster)
    cluster.ask(notebook.get("TABLE", "create table ledger (key uuid primary key, customer text, cents int)"))
    cluster.trials(lambda number: notebook["take"](f"trial {number}", 250), LEDGER, seeds)


def report(cluster: LabCluster, answer: str, seeds: range) -> None:
    """Try a `report` of 13.5."""
    notebook = notebook_with("13", answer, cluster)
    cluster.trials(lambda number: notebook["report"](-number), REPORTS, seeds)


Attempt = Callable[[LabCluster, str, range], None]


@in_full
@pytest.mark.usefixtures("patient")
@pytest.mark.parametrize(("exercise", "attempt"), [("08.7", pay), ("13.5", report)])
def test_a_solution_holds_two_hundred_times(
    exercise: str, attempt: Attempt, cluster: LabCluster, capsys: pytest.CaptureFixture[str]
) -> None:
    attempt(cluster, find_solution(load_source(exercise[:2]), exercise), range(1, 201))
    assert "\r200 of 200 held.\n" in capsys.readouterr().out


@marks.experiments
@pytest.mark.usefixtures("hurried")
@pytest.mark.parametrize(
    ("attempt", "answer", "seed", "why"),
    [
        pytest.param(pay, NEW_KEYS, 1, "its row is there twice", id="a new key each time"),
        pytest.param(pay, ONE_KEY.format(then=ONCE), 2, "its row isn't there", id="gives up"),
        pytest.param(
            pay,
            ONE_KEY.format(then=f"{ONCE} or settle() or {ONCE}"),
            2,
            "its row isn't there",
            id="once more",
        ),
        pytest.param(report, REPORT.format(times=1, conflict=SKIP), 2, "its row isn't there", id="goes on"),
        pytest.param(
            report, REPORT.format(times=2, conflict=SKIP), 2, "its row isn't there", id="tries twice"
        ),
        pytest.param(
            report,
            REPORT.format(times=10**9, conflict=""),
            1,
            "after 2 seconds, it was still trying",
            id="never ends",
        ),
    ],
)
def test_the_seed_shows_why_an_answer_fails(
    attempt: Attempt,
    answer: str,
    seed: int,
    why: str,
    *,
    cluster: LabCluster,
    capsys: pytest.CaptureFixture[str],
) -> None:
    attempt(cluster, answer, range(1, 5))
    told = capsys.readouterr().out
    assert f"Seed {seed} failed: {SUMMARIES[seed]}, and {why}" in told
    assert f"Replay it: lab.replay({seed})" in told
    replay_trial(seed)
    assert CAUSES[seed] in capsys.readouterr().out


def sent_through(region: LocalRegion, cluster: LabCluster, program: str, seeds: range) -> dict[int, bool]:
    """What came of a program of 08.9 whose connections broke, for each seed."""
    cluster.ask("drop database if exists drill with (force)")
    cluster.ask("create database drill")
    hasty = program.replace("sleep(0.1)", "sleep(0.01)").replace("sleep(0.02)", "sleep(0.002)")
    its_own = NotebookCluster(region.home, cluster.name, Login(MASTER_USERNAME, PASSWORD, "drill"))
    found = run_cell_drill(hasty, its_own, (), seeds)
    return found.passed_by_seed if found else {}


def program(change: tuple[str, str] = ("", "")) -> str:
    """The solution of 08.9 without its first line, which is the drill's."""
    (cell,) = [
        cell.source
        for cell in load_source("08").cells
        if cell.exercise == "08.9" and cell.source.startswith("%%drill")
    ]
    assert change[0] in cell
    return cell.partition("\n")[2].replace(*change)


@in_full
@pytest.mark.usefixtures("patient")
def test_a_program_comes_through_two_hundred_times(region: LocalRegion, cluster: LabCluster) -> None:
    assert sent_through(region, cluster, program(), range(1, 201)) == dict.fromkeys(range(1, 201), True)


@pytest.mark.parametrize(
    ("change", "said"),
    [
        pytest.param(
            ("(number int primary key, cents int)", "(number int, cents int)"), "twice", id="no key"
        ),
        pytest.param(
            ("except psycopg.Error:", "except psycopg.InterfaceError:"), "It ended", id="no other try"
        ),
        pytest.param(
            ("while True:", "for _ in range(2):"), "never got stored, such as payment", id="two tries"
        ),
    ],
)
def test_a_seed_is_too_much_for_a_program(
    change: tuple[str, str],
    said: str,
    region: LocalRegion,
    cluster: LabCluster,
    capsys: pytest.CaptureFixture[str],
) -> None:
    *held, last = sent_through(region, cluster, program(change), range(1, 9)).values()
    assert held == [True] * len(held)
    assert not last
    assert said in capsys.readouterr().out
