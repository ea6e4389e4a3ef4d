"""Tests which programs run during each of the pizzeria's incidents."""

import psycopg
import pytest

from aurora_lab.course.scenarios.pizzeria_incidents import (
    INCIDENTS,
    ProgramFactory,
    choose_culprit,
    find_incident_error,
)

FUNCTIONS = {"till": print, "scooters": print}


def run_once(fakes, number, seed, functions=FUNCTIONS):
    fakes.db.expect("stock", "orders")
    fakes.db.statements.clear()
    for program in ProgramFactory("host", number, seed, functions).build_programs():
        stop = fakes.clock.event()
        stop.set()
        program.work(psycopg.connect(application_name=program.program), stop)
    return [(item.session.params["application_name"], item.sql, item.values) for item in fakes.db.statements]


@pytest.mark.parametrize("number", [1, 7])
def test_seed_determines_the_orders(fakes, number):
    statements = run_once(fakes, number, 16)
    assert statements == run_once(fakes, number, 16) != run_once(fakes, number, 17)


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
