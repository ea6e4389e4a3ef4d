"""Lesson 11's retry on a real DSQL cluster, while a rival buys the seat first."""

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

ONLY_THE_COMMIT = """
def sell(session, sale, customer):
    sale(session, customer)
    while True:
        try:
            return session.commit()
        except OC000:
            session.rollback()
"""
LOOP = """
def sell(session, sale, customer):
    {loop}:
        try:
            sale(session, customer)
            {then}
        except OC000:
            session.rollback()
"""


class Shop:
    """A DSQL cluster with the lesson's hall, and what a notebook has there."""

    def __init__(self, region: LocalRegion) -> None:
        self._region, self._api = region, region.boto_client("dsql")
        made = self._api.create_cluster(deletionProtectionEnabled=False)["identifier"]
        self._api.get_waiter("cluster_active").wait(identifier=made)
        self._host = str(self._api.get_cluster(identifier=made)["endpoint"])
        with self.connect(autocommit=True) as session:
            for statement in (
                "create table seat (number int primary key, buyer text)",
                "insert into seat select generate_series(1, 50)",
                "create table payment (id uuid primary key default gen_random_uuid(), customer text, seat int)",
            ):
                session.execute(statement)
        self.notebook: dict[str, Any] = {
            "OC000": psycopg.errors.SerializationFailure,
            "draw": str,
            "random": random,
            "rush": lambda _: (24, 1),
            "time": time,
        }
        (taking,) = [cell.source for cell in load_source("11").cells if "def take(" in cell.source]
        (selling,) = [cell.source for cell in load_source("11").cells if cell.source.startswith("def sale(")]
        exec(taking[taking.index("def take(") :] + "\n" + selling, self.notebook)

    def connect(self, autocommit: bool = False) -> psycopg.Connection[Any]:
        token = self._api.generate_db_connect_admin_auth_token(self._host, self._region.info.region)
        return self._region.connect(self._host, user="admin", password=token, autocommit=autocommit)

    @contextmanager
    def rehearsal(self, answer: str) -> Iterator[ConflictTrials]:
        """With the `sell` of an answer, in an empty hall."""
        with self.connect(autocommit=True) as session:
            session.execute("delete from payment")
            session.execute("update seat set buyer = null")
        exec(answer, self.notebook)
        sale: Sale = self.notebook["sale"]
        with closing(ConflictTrials(self.notebook["sell"], sale, self.connect)) as found:
            yield found


@pytest.fixture(scope="module")
def shop() -> Iterator[Shop]:
    with start_local_region() as region:
        yield Shop(region)


@pytest.mark.ci("200 rivals", unless=("solutions/11", "aurora_lab/course/scenarios/lesson_11.py"))
def test_the_solution_sells_two_hundred_times(shop: Shop) -> None:
    wrong = {}
    with shop.rehearsal(find_solution(load_source("11"), "11.3")) as rehearsal:
        for seed in range(1, 201):
            wrong[seed] = rehearsal.run_trial(seed)
            rehearsal.undo_trial(seed)
        assert not rehearsal.retries_permanent_errors()
    assert wrong == dict.fromkeys(range(1, 201), "")


@pytest.mark.parametrize(
    ("answer", "seed"),
    [
        pytest.param(ONLY_THE_COMMIT, 1, id="only commit"),
        pytest.param(
            LOOP.format(loop="for _ in range(2)", then="return session.commit()"),
            2,
            id="two tries",
        ),
    ],
)
def test_the_seed_shows_why_an_answer_fails(shop: Shop, answer: str, seed: int) -> None:
    with shop.rehearsal(answer) as rehearsal:
        assert [rehearsal.run_trial(earlier) for earlier in range(1, seed)] == [""] * (seed - 1)
        assert "has paid 0 times, and has 0 seats" in rehearsal.run_trial(seed)
        assert rehearsal.steps.count("A rival bought the same seat, and committed first.") == seed


def test_a_sale_that_never_ends_is_ended(shop: Shop) -> None:
    answer = LOOP.format(loop="while True", then="session.commit()")
    with shop.rehearsal(answer) as rehearsal, pytest.raises(EndlessRetryError, match="Is a `return` missing"):
        rehearsal.run_trial(1)
