"""Tests how a program of the pizzeria reconnects, complains and stops."""

import threading

import psycopg

from aurora_lab.course.scenarios import pizzeria_programs
from aurora_lab.course.scenarios.pizzeria_programs import Program, running_programs, stop_programs
from support.fakes.script import in_turn

GONE = psycopg.OperationalError("gone")


def run_program(fakes, seconds, **options):
    program = Program(
        "pizza.host", "till", lambda session, stop: stop.is_set() or session.execute("call sell()"), **options
    )
    program.stop_event = fakes.clock.event(set_at=seconds)
    program.run()
    return program


def test_program_reconnects_and_records_one_complaint_per_error(fakes):
    fakes.db.expect("complaints")
    fakes.db.answers["call sell()"] = in_turn(None, GONE, None)
    program = run_program(fakes, 1)
    assert (program.calls, program.error, program.process_ids) == (8, "gone", [101, 102])
    assert fakes.db.values("complaints") == [("till", "gone")]


def test_program_that_does_not_reconnect_ends_at_its_first_error(fakes):
    fakes.db.answers["call sell()"] = GONE
    program = run_program(fakes, 1, reconnects=False, user="owner")
    assert (program.error, [session.params["user"] for session in fakes.db.sessions]) == ("gone", ["owner"])


def test_program_gives_up_two_minutes_after_its_last_connection(fakes):
    fakes.db.connect_answer = in_turn(None, GONE)
    fakes.db.answers["call sell()"] = lambda: GONE if fakes.clock.now >= 200 else None
    run_program(fakes, 999, pause=100)
    assert round(fakes.clock.now) == 320


def test_only_this_clusters_programs_are_stopped_and_awaited(fakes):
    ours, other = Program("pizza.host", "till", print), Program("pizza-2.host", "till", print)
    ours.is_alive = lambda: fakes.clock.now < 0.3
    fakes.patch_imports(pizzeria_programs, threading, enumerate=lambda: [object(), ours, other])
    terminations = []
    for cluster in ("pizza", "empty"):
        stop_programs(running_programs(cluster), lambda: terminations.append(ours.stop_event.is_set()))
    assert (terminations, other.stop_event.is_set(), fakes.clock.now) == ([True], False, 0.3)
