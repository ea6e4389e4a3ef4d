"""Tests lesson 11's retry exercise on an emulated DSQL cluster, where a rival buys the same seat first."""

from __future__ import annotations

import random
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Any

import psycopg
import pytest

from aurora_lab.course.lesson_source import find_solution
from aurora_lab.course.scenarios.lesson_11 import ConflictTrials, EndlessRetryError, Sale
from support.course.lesson_sources import load_source
from support.live.region import LocalRegion, start_local_region

RETRY_COMMIT_ONLY = """
def sell(session, sale, customer):
    sale(session, customer)
    while True:
        try:
            return session.commit()
        except OC000:
            session.rollback()
"""
RETRY_LOOP_TEMPLATE = """
def sell(session, sale, customer):
    {loop}:
        try:
            sale(session, customer)
            {then}
        except OC000:
            session.rollback()
"""


class TicketShop:
    """A DSQL cluster with the lesson's tables, and the notebook's definitions."""

    def __init__(self, region: LocalRegion) -> None:
        self._region, self._api = region, region.boto_client("dsql")
        cluster_id = self._api.create_cluster(deletionProtectionEnabled=False)["identifier"]
        self._api.get_waiter("cluster_active").wait(identifier=cluster_id)
        self._host = str(self._api.get_cluster(identifier=cluster_id)["endpoint"])
        with self.connect(autocommit=True) as session:
            for statement in (
                "create table seat (number int primary key, buyer text)",
                "insert into seat select generate_series(1, 50)",
                "create table payment (id uuid primary key default gen_random_uuid(), customer text, seat int)",
            ):
                session.execute(statement)
        self.namespace: dict[str, Any] = {
            "OC000": psycopg.errors.SerializationFailure,
            "draw": str,
            "random": random,
            "rush": lambda _: (24, 1),
            "time": time,
        }
        (take_cell,) = [cell.source for cell in load_source("11").cells if "def take(" in cell.source]
        (sale_cell,) = [
            cell.source for cell in load_source("11").cells if cell.source.startswith("def sale(")
        ]
        exec(take_cell[take_cell.index("def take(") :] + "\n" + sale_cell, self.namespace)

    def connect(self, autocommit: bool = False) -> psycopg.Connection[Any]:
        token = self._api.generate_db_connect_admin_auth_token(self._host, self._region.info.region)
        return self._region.connect(self._host, user="admin", password=token, autocommit=autocommit)

    @contextmanager
    def trials(self, answer: str) -> Iterator[ConflictTrials]:
        """Empty the tables, and yield trials of the `sell` function that `answer` defines."""
        with self.connect(autocommit=True) as session:
            session.execute("delete from payment")
            session.execute("update seat set buyer = null")
        exec(answer, self.namespace)
        sale: Sale = self.namespace["sale"]
        with closing(ConflictTrials(self.namespace["sell"], sale, self.connect)) as trials:
            yield trials


@pytest.fixture(scope="module")
def shop() -> Iterator[TicketShop]:
    with start_local_region() as region:
        yield TicketShop(region)


@pytest.mark.ci("200 rivals", unless=("solutions/11", "aurora_lab/course/scenarios/lesson_11.py"))
def test_solution_passes_200_conflict_trials(shop: TicketShop) -> None:
    problems = {}
    with shop.trials(find_solution(load_source("11"), "11.3")) as trials:
        for seed in range(1, 201):
            problems[seed] = trials.run_trial(seed)
            trials.undo_trial(seed)
        assert not trials.retries_permanent_errors()
    assert problems == dict.fromkeys(range(1, 201), "")


@pytest.mark.parametrize(
    ("answer", "seed"),
    [
        pytest.param(RETRY_COMMIT_ONLY, 1, id="retries only the commit"),
        pytest.param(
            RETRY_LOOP_TEMPLATE.format(loop="for _ in range(2)", then="return session.commit()"),
            2,
            id="two tries",
        ),
    ],
)
def test_incomplete_retry_fails_at_expected_seed(shop: TicketShop, answer: str, seed: int) -> None:
    with shop.trials(answer) as trials:
        assert [trials.run_trial(earlier) for earlier in range(1, seed)] == [""] * (seed - 1)
        assert "has paid 0 times, and has 0 seats" in trials.run_trial(seed)
        assert trials.steps.count("A rival bought the same seat, and committed first.") == seed


def test_endless_retry_loop_raises_error(shop: TicketShop) -> None:
    answer = RETRY_LOOP_TEMPLATE.format(loop="while True", then="session.commit()")
    with shop.trials(answer) as trials, pytest.raises(EndlessRetryError, match="Is a `return` missing"):
        trials.run_trial(1)
