"""Tests how lesson 11 counts, judges and plots a learner's sales, on a scripted database."""

import psycopg
import pytest
from psycopg.errors import SerializationFailure

from aurora_lab.course.scenarios import lesson_11, replays
from aurora_lab.course.scenarios.lesson_11 import (
    ConflictTrials,
    EndlessRetryError,
    TicketSalesScenario,
    run_conflict_trials,
)
from support.fakes.script import in_turn
from support.fakes.threads import InlineExecutor

pytestmark = pytest.mark.extended

CONFLICT = "Another client sold the same seat, and committed first."


@pytest.fixture
def shop(fakes):
    """A commit fails if the rival has taken the seat. Otherwise the customer has paid for seat 7."""
    fakes.db.expect("seat", "trial", "counter", "lobby_reading", "guard")
    paid, taken, customers = [], [], []

    def commit():
        if taken:
            taken.clear()
            return SerializationFailure("OC000\ndetails")
        return paid.extend(customers[-1:])

    fakes.db.answers = {
        "to_regclass": [(None,)],
        "call sell": customers.append,
        "update seat set buyer = %s where": lambda *values: taken.append(values),
        "select number from seat": [(7,)],
        "select seat from payment": lambda customer: [(7,)] * paid.count(customer),
        "delete from payment": lambda *_: paid.clear(),
        "from seet": psycopg.errors.UndefinedTable("seet"),
        "COMMIT": commit,
    }
    fakes.patch_imports(lesson_11, ThreadPoolExecutor=InlineExecutor)
    fakes.patch(lesson_11, "_cached_result", [])
    fakes.patch(replays, "_latest_replay", [])
    return TicketSalesScenario(psycopg.connect)


def sale(session, customer):
    session.execute("call sell(%s)", [customer])


def build_sell(attempts, retried=SerializationFailure):
    def sell(session, sale, customer):
        for remaining in reversed(range(attempts)):
            try:
                sale(session, customer)
                return session.commit()
            except retried:
                if not remaining:
                    raise
        return None

    return sell


@pytest.mark.parametrize(
    ("sell", "hidden", "lines"),
    [
        (build_sell(6), False, ["20 of 20 trials passed."]),
        (build_sell(6, Exception), True, ["20 of 20 trials passed."]),
        (
            build_sell(4),
            False,
            [
                "14 of 20 trials passed.",
                "Trial 4 failed: the customer has paid 0 times, and has 1 seats. Replay it: lab.replay(4)",
            ],
        ),
    ],
)
@pytest.mark.usefixtures("shop")
def test_trials_need_six_attempts_and_notice_a_hidden_error(fakes, sell, hidden, lines):
    for _ in range(2):  # The second result is cached.
        assert run_conflict_trials(sell, sale, psycopg.connect) == {"sales": 20, "hidden": hidden}
    assert fakes.printed()[1:] == lines
    assert fakes.db.open_sessions() == []


@pytest.mark.usefixtures("shop")
def test_slow_sales_end_the_trials_after_fifteen_seconds(fakes):
    def sell(*args):
        fakes.clock.sleep(5)
        build_sell(6)(*args)

    assert run_conflict_trials(sell, sale, psycopg.connect)["sales"] == 4


@pytest.mark.parametrize(
    ("seed", "lines"),
    [
        (
            7,
            [
                CONFLICT,
                "Nobody else wanted the seat.",
                "In the end, the customer has paid once, and has that seat.",
            ],
        ),
        (
            2,
            [
                f"{CONFLICT} (2 times)",
                "`sell` raised an error: OC000",
                "In the end, the customer has paid 0 times, and has 1 seats.",
            ],
        ),
    ],
)
def test_replay_prints_its_steps_and_undoes_its_sale(fakes, shop, seed, lines):
    run_conflict_trials(build_sell(2), sale, psycopg.connect)
    shop._cancel_sales()
    fakes.printed()
    replays.replay_trial(seed)
    assert fakes.printed() == lines
    assert [statement.values for statement in fakes.db.statements[-2:]] == [(f"trial {seed}",)] * 2


@pytest.mark.usefixtures("shop")
def test_sell_that_never_returns_is_stopped_two_attempts_after_its_commit(fakes):
    def sell(session, sale, customer):
        for _ in range(99):
            sale(session, customer)

    with pytest.raises(EndlessRetryError, match="`return` missing"):
        ConflictTrials(sell, sale, psycopg.connect).run_trial(1)
    assert fakes.db.values("call sell") == [("trial 1",)] * 4


@pytest.mark.parametrize("clients", [0, 25])
def test_number_of_clients_is_limited_by_the_customers(shop, clients):
    with pytest.raises(ValueError, match=f"between 1 and 24, not {clients}"):
        shop.sell_tickets(build_sell(1), sale, clients)


@pytest.mark.parametrize(
    ("attempts", "conflicts", "confirmed", "total"),
    [(1, 1, 23, 24), (5, 5, 23, 28), (6, 6, 23, 30), (6, 24, 23, 47)],
)
def test_customer_tries_again_only_if_sell_has_made_six_attempts(
    fakes, shop, *, attempts, conflicts, confirmed, total
):
    fakes.db.answers["COMMIT"] = in_turn(*[SerializationFailure()] * conflicts, None)
    fakes.db.answers["call sell"] = lambda _: fakes.clock.sleep(0.01)
    shop.sell_tickets(build_sell(attempts), sale, 24)
    result, *remarks = fakes.printed()
    assert result == f"sell() returned without an error for {confirmed} of 24 customers. Attempts: {total}."
    assert ["It gave up for 1 customer," in line for line in remarks] == [True] * (attempts == 6)
    assert set(fakes.db.values("call sell")) == {(f"customer {number}",) for number in range(24)}


def test_error_other_than_a_conflict_ends_the_sales(fakes, shop):
    fakes.db.answers["call sell"] = psycopg.errors.UndefinedColumn("no such column")
    with pytest.raises(psycopg.errors.UndefinedColumn):
        shop.sell_tickets(build_sell(9), sale)
    assert fakes.db.open_sessions() == []


def test_first_client_reads_the_lobby_after_each_sale_and_ignores_a_broken_view(fakes, shop):
    fakes.db.answers |= {
        "to_regclass": [("exists",)],
        "from lobby)": in_turn([(0, None)], psycopg.DataError(), psycopg.ProgrammingError(), [(3, 2)]),
        "md5": [("hash",)],
    }
    shop.sell_tickets(build_sell(1), sale)
    assert fakes.db.values("insert into lobby_reading") == [("hash", [0, 3], [None, 2])]


def test_attempts_are_plotted_by_client(fakes, shop, assert_plot):
    shop.plot_attempts("Before")
    assert fakes.printed() == ["There are no attempts to plot: no sale has run."]
    fakes.patch(lesson_11, "CUSTOMERS", 3)
    fakes.db.answers |= {
        "call sell": lambda _: fakes.clock.sleep(0.5),
        "COMMIT": in_turn(None, SerializationFailure(), None),
    }
    shop.sell_tickets(build_sell(2), sale, 2)
    shop.plot_attempts("With retries")
    assert_plot("sale_attempts")


def test_comparison_marks_the_sale_with_the_most_attempts(fakes, shop, assert_plot):
    seen = set()

    def contended_sale(session, customer):
        if len(fakes.db.open_sessions()) > 2 and (session, customer) not in seen:
            seen.add((session, customer))
            raise SerializationFailure

    shop.compare(build_sell(2), {"one row": contended_sale, "own rows": sale})
    assert fakes.printed() == ["Run 6 of 6"]
    assert_plot("sale_comparison")


@pytest.mark.parametrize(
    ("second_commit", "on_duty", "lines"),
    [
        (None, [], ["Ben: committed", "On duty: nobody"]),
        (
            SerializationFailure("OC000"),
            [("Ben",)],
            [
                "Ben: OC000",
                "On duty: Ben",
                "",
                "An hour later, Ben asks again.",
                "Ben stays.",
                "Ben: committed",
                "On duty: Ben",
            ],
        ),
    ],
)
def test_guard_who_is_left_asks_again(fakes, shop, *, second_commit, on_duty, lines):
    fakes.db.answers = {"COMMIT": in_turn(None, second_commit, None), "select name from guard": on_duty}
    shop.let_guards_leave(in_turn(True, True, False))
    assert fakes.printed() == ["Ann signs off.", "Ben signs off.", "Ann: committed", *lines]
