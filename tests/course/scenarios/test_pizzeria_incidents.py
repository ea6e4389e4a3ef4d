"""Tests which programs run during each of the pizzeria's incidents."""

from __future__ import annotations

from collections import Counter

import psycopg
import pytest

from aurora_lab.course.scenarios.pizzeria_incidents import (
    INCIDENTS,
    ProgramFactory,
    choose_culprit,
    find_incident_error,
)

TILLS = {("till", "till", 0.06, True): 6}
FUNCTIONS = {"till": print, "scooters": print}


def lookups(hot=""):
    return {
        (name, name, 0.001 if name == hot else 0.1, True): 1 + (name == hot)
        for name in ("loyalty", "delivery", "vouchers")
    }


def idle_transactions(culprit):
    return {(name, name, 0.1, name != culprit): 1 for name in ("stocktake", "refunds", "recipes")}


@pytest.mark.parametrize(
    ("number", "programs"),
    [
        (0, {("accountant", "accountant", 0.005, True): 1} | TILLS | lookups()),
        (1, TILLS | lookups(choose_culprit(1, 16))),
        (2, idle_transactions(choose_culprit(2, 16)) | TILLS | lookups()),
        (3, {("till", "till", 0.001, True): 6} | lookups()),
        (4, {("scooters", "scooters", 0.001, True): 4} | TILLS | lookups()),
        (
            5,
            {("accountant", "accountant", 0.1, True): 1, ("migration", "ann", 0.1, False): 1}
            | TILLS
            | lookups(),
        ),
        (7, TILLS | lookups(choose_culprit(7, 16))),
        (8, {("warehouse", "ann", 0.5, True): 1} | TILLS | lookups()),
    ],
)
@pytest.mark.usefixtures("fakes")
def test_only_the_culprit_is_hot_or_stays_away_after_an_error(number, programs):
    built = ProgramFactory("pizza.host", number, 16, FUNCTIONS).build_programs()
    assert Counter((item.program, item.user, item.pause, item.reconnects) for item in built) == programs
    assert {(item.host, callable(item.work)) for item in built} == {("pizza.host", True)}


def run_once(fakes, number, seed, functions=FUNCTIONS):
    fakes.db.statements.clear()
    for program in ProgramFactory("host", number, seed, functions).build_programs():
        stop = fakes.clock.event()
        stop.set()
        program.work(psycopg.connect(application_name=program.program), stop)
    return [(item.session.params["application_name"], item.sql, item.values) for item in fakes.db.statements]


@pytest.mark.parametrize(("number", "lookup"), [(1, "select id"), (7, "select (select count(*)")])
def test_seed_determines_the_orders_and_each_connection_has_its_own(fakes, number, lookup):
    statements = run_once(fakes, number, 16)
    assert statements == run_once(fakes, number, 16) != run_once(fakes, number, 17)
    assert len({str(values) for _, sql, values in statements if sql.startswith(lookup)}) == 4
    assert len({values for _, sql, values in statements if sql.startswith("update")}) > 1


def test_only_the_culprit_locks_the_stock_and_it_starts_after_the_harmless_programs(fakes):
    *harmless, blocker = [
        (name, sql) for name, sql, _ in run_once(fakes, 2, 16) if "stock" in sql and name != "till"
    ]
    assert blocker == (choose_culprit(2, 16), "update stock set remaining = remaining - 1")
    assert [sql for _, sql in harmless] == ["select sum(remaining) from stock"] * 2


def test_each_district_saves_its_positions_with_the_learners_function(fakes):
    batches = []
    run_once(fakes, 4, 16, {"scooters": lambda _session, positions: batches.append(positions)})
    assert [batch[0][:2] for batch in batches] == [(district, 1) for district in range(4)]


@pytest.mark.parametrize(
    ("number", "functions", "error"),
    [
        (1, [], ""),
        (3, ["till"], ""),
        (4, ["scooters"], ""),
        (6, [], "There is no incident 6. The incidents are 1, 2, 3, 4, 5, 7, 8."),
        (
            4,
            ["till"],
            "Incident 4 needs a function from your notebook: pizzeria.start_incident(4, seed=16, scooters=...)",
        ),
        (5, ["till"], "Incident 5 doesn't take a function from your notebook."),
    ],
)
def test_incident_takes_exactly_the_function_that_it_runs(number, functions, error):
    assert find_incident_error(number, functions) == error


@pytest.mark.parametrize("number", [1, 2, 3, 4, 5, 7])
@pytest.mark.usefixtures("fakes")
def test_every_possible_culprit_runs_during_its_incident(number):
    running = {item.program for item in ProgramFactory("host", number, 1, FUNCTIONS).build_programs()}
    assert {choose_culprit(number, seed) for seed in range(30)} == set(INCIDENTS[number].programs) <= running
