"""Tests lesson 11's retry exercise on an emulated DSQL cluster, where a rival buys the same seat first."""

import random
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, nullcontext
from types import SimpleNamespace
from typing import Any

import psycopg
import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.formats.lesson_source import find_solution
from aurora_lab.course.places import find_places
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.lesson_11 import ConflictTrials, EndlessRetryError, Sale, TicketSalesScenario
from support.course.lesson_sources import load_source
from support.live.region import LocalRegion, start_local_region

pytestmark = pytest.mark.extended

RETRY_COMMIT_ONLY = """
def sell(session, sale, customer):
    sale(session, customer)
    while True:
        try:
            return session.commit()
        except SerializationFailure:
            session.rollback()
"""
RETRY_LOOP_TEMPLATE = """
def sell(session, sale, customer):
    {loop}:
        try:
            sale(session, customer)
            {then}
        except SerializationFailure:
            session.rollback()
"""
LIMITED_RETRIES = """
def sell(session, sale, customer):
    for attempt in range(1, {limit} + 1):
        try:
            sale(session, customer)
            return session.commit()
        except SerializationFailure:
            session.rollback()
            if attempt == {limit}:
                {give_up}
"""


class TicketShop:
    """A DSQL cluster with the lesson's tables, and the notebook's definitions."""

    def __init__(self, region: LocalRegion) -> None:
        self._region, self._api = region, region.boto_client("dsql")
        self.view = RegionView(region.info, region.home.ca_file)
        cluster_id = self._api.create_cluster(tags={"Name": "tickets"})["identifier"]
        self._api.get_waiter("cluster_active").wait(identifier=cluster_id)
        self._host = str(self._api.get_cluster(identifier=cluster_id)["endpoint"])
        with self.connect(autocommit=True) as session:
            for statement in (
                "create table seat (number int primary key, buyer text)",
                "insert into seat select generate_series(1, 50)",
                "create table payment (id uuid primary key default gen_random_uuid(), customer text, seat int, "
                "at timestamptz default now())",
                "create table counter (id int primary key, sold bigint)",
                "insert into counter select generate_series(0, 23), 0",
                "create view sold_seat as select * from seat where buyer is not null",
            ):
                session.execute(statement)
        self.namespace: dict[str, Any] = {
            "SerializationFailure": psycopg.errors.SerializationFailure,
            "random": random,
            "tickets": SimpleNamespace(test_retries=lambda *_: {}),
            "time": time,
        }
        (cell,) = [cell.source for cell in load_source("11").cells if "def book(" in cell.source]
        exec(cell[cell.index("def book(") :], self.namespace)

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
        sale: Sale = self.namespace["first_free_seat"]
        with closing(ConflictTrials(self.namespace["sell"], sale, self.connect)) as trials:
            yield trials


@pytest.fixture(scope="module")
def shop() -> Iterator[TicketShop]:
    with start_local_region() as region:
        yield TicketShop(region)


@pytest.mark.slow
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
        assert trials.steps.count("Another client sold the same seat, and committed first.") == seed


def test_endless_retry_loop_raises_error(shop: TicketShop) -> None:
    answer = RETRY_LOOP_TEMPLATE.format(loop="while True", then="session.commit()")
    with shop.trials(answer) as trials, pytest.raises(EndlessRetryError, match="Is a `return` missing"):
        trials.run_trial(1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("limit", "give_up", "passes"),
    [(6, "raise", True), (10, "raise RuntimeError('try later')", True), (5, "raise", False)],
)
def test_limit_on_attempts_is_judged_by_trials_and_not_by_chance(shop, monkeypatch, limit, give_up, passes):
    """Without a backoff, some of the eight clients lose more than ten times in a row."""
    monkeypatch.setattr(TicketSalesScenario, "plot_attempts", lambda *_: None)
    exec(LIMITED_RETRIES.format(limit=limit, give_up=give_up), shop.namespace)
    tickets = TicketSalesScenario(shop.connect)
    trial = tickets.test_retries(shop.namespace["sell"], shop.namespace["first_free_seat"])
    with nullcontext() if passes else pytest.raises(Mistake, match=r"^(went-away|not-each-time)"):
        load_lesson(find_places().checks_path("11"))["11.3"].check(shop.view, {"trial": trial})


LOBBY_CI = pytest.mark.slow
FUNCTIONS = {
    "count_above(int)": "as 'select count(*) from public.payment where seat > $1'",
    "count_taken(lowest int)": "return (select count(buyer) from seat where number >= lowest)",
    "fixed_total(int)": "as 'select max($1::bigint) from payment'",
}


def sell_fixed_seats(shop: TicketShop, *, keeps_count: bool = False) -> None:
    """Sell each customer a different seat. With `keeps_count`, each sale also updates its own row of `counter`."""

    def sale(session: Any, customer: str) -> None:
        number = int(customer.split()[1])
        shop.namespace["book"](session, customer, number + 1)
        if keeps_count:
            session.execute("update counter set sold = sold + 1 where id = %s", [number])

    exec(find_solution(load_source("11"), "11.3"), shop.namespace)
    TicketSalesScenario(shop.connect).sell_tickets(shop.namespace["sell"], sale)


def create_lobby(shop: TicketShop, view: str) -> None:
    with shop.connect(autocommit=True) as session:
        for signature, body in FUNCTIONS.items():
            session.execute(
                f"create or replace function {signature} returns bigint language sql {body}".encode()
            )
        session.execute(f"create or replace view lobby as select {view}".encode())


def lobby_mistake(shop: TicketShop) -> str:
    try:
        load_lesson(find_places().checks_path("11"))["11.4"].check(shop.view, {})
    except Mistake as mistake:
        return mistake.name
    return ""


@LOBBY_CI
@pytest.mark.parametrize(
    ("view", "mistake"),
    [
        ("count_above(0) as total", ""),
        ("total from count_taken(1) total", ""),
        ("sum(sold)::bigint as total from counter", ""),
        ("count(*) * count(*) / count(*) as total from payment", ""),
        ("fixed_total(24) as total", "constant"),
        ("24::bigint as total", "constant"),
    ],
)
def test_lobby_check_judges_what_view_showed_during_sales(shop: TicketShop, view: str, mistake: str) -> None:
    create_lobby(shop, view)
    sell_fixed_seats(shop, keeps_count="counter" in view)
    assert lobby_mistake(shop) == mistake


@LOBBY_CI
@pytest.mark.parametrize("keeps_count", [False, True])
def test_lobby_check_tests_view_created_after_sales_on_sample(shop: TicketShop, keeps_count: bool) -> None:
    create_lobby(shop, "0::bigint as total")
    sell_fixed_seats(shop, keeps_count=keeps_count)
    expected = {
        "count(*) as total from payment": "",
        "count(buyer) as total from seat": "",
        "50 - count(*) as total from seat where buyer is null": "",
        "count(*) as total from sold_seat": "",
        "sum(sold)::bigint as total from counter": "" if keeps_count else "constant",
        "24::bigint as total": "constant",
        "max(24::bigint) as total from payment": "constant",
        "count(*) - 26 as total from seat": "constant",
        "fixed_total(24) as total": "changed-after-sales",
        "1::bigint as total from payment": "many-rows",
    }
    with shop.connect(autocommit=True) as session:
        session.execute("update counter set sold = 1")  # the right sum, whether or not the sales keep it
    mistakes = {}
    for view in expected:
        create_lobby(shop, view)
        mistakes[view] = lobby_mistake(shop)
    assert mistakes == expected
