"""Tests how the results of calls with cut connections are judged and printed, on a fake relay."""

import os
from itertools import count

import pytest

from aurora_lab.course.scenarios import replays, trials
from aurora_lab.course.scenarios.trials import ConnectionCutScenario, TrialResult
from aurora_lab.testing.cut_relay import ANSWERED, REQUEST_LOST, RESPONSE_LOST, plan_cuts

COUNT_SQL = "select count(*) from sales where number = %s"
PASSED = TrialResult(1, "", False, (ANSWERED, ANSWERED))


class FakeRelay:
    port = 6001
    answered_count = 4
    is_closed = False

    def __init__(self):
        self.cuts = []

    def open(self, backend):
        self.backend = backend
        return self

    def schedule_cuts(self, cuts):
        self.cuts.append(list(cuts))

    def close(self):
        self.is_closed = True


@pytest.fixture
def relay(fakes, monkeypatch):
    fakes.db.expect("trials", "pg_terminate_backend")
    monkeypatch.setenv("PGPORT", "5433")
    fakes.patch_imports(trials, CutRelay=(relay := FakeRelay()).open)
    fakes.patch(replays, "_latest_replay", [])
    return relay


def run_trials(fakes, relay, results, seconds=0):
    """Call number N has the Nth result. The first call is the baseline."""
    numbers = count()

    def call_with_timeout(function, number):
        assert (function, os.environ["PGPORT"]) == (print, "6001")
        fakes.clock.sleep(seconds)
        relay.events = list(results[number].steps)
        return results[number].error, results[number].timed_out

    fakes.patch(trials, "call_with_timeout", call_with_timeout)
    fakes.db.answers = {
        "select clock_timestamp": [("noon",)],
        "insert into trials": lambda *_: [(next(numbers),)],
        "from sales": lambda number: [(results[number].rows,)],
    }
    ConnectionCutScenario(fakes.cluster).run_trials(print, COUNT_SQL, [5, 6, 7])
    return fakes.printed()[1:]


def test_cuts_are_planned_for_the_baselines_statements_and_the_relay_is_removed(fakes, relay):
    assert run_trials(fakes, relay, [PASSED] * 4) == ["3 of 3 trials passed."]
    assert relay.cuts[::2] == [[], *(plan_cuts(seed, 2) for seed in (5, 6, 7))]
    assert fakes.db.values("insert into trials") == [(seed, "noon") for seed in (0, 5, 6, 7)]
    assert (relay.backend, relay.handshake_round_trips, relay.is_closed) == (("127.0.0.1", 5433), 4, True)
    assert os.environ["PGPORT"] == "5433"


@pytest.mark.parametrize(
    ("result", "tally", "failure", "finished"),
    [
        (
            TrialResult(0, "gone", False, (REQUEST_LOST,)),
            "1 of 3",
            "a connection broke during the call. In the end, its row isn't there",
            4,
        ),
        (
            TrialResult(2, "", False, (RESPONSE_LOST, ANSWERED)),
            "1 of 3",
            "a reply was lost during the call. In the end, its row is there twice",
            4,
        ),
        (
            TrialResult(3, "", False, (RESPONSE_LOST,)),
            "1 of 3",
            "a reply was lost during the call. In the end, its row is there 3 times",
            4,
        ),
        (
            TrialResult(1, "duplicate key", False, (RESPONSE_LOST, ANSWERED)),
            "1 of 3",
            "a reply was lost during the call. In the end, its row is there once",
            2,
        ),
        (
            TrialResult(1, "", True, (REQUEST_LOST, ANSWERED)),
            "1 of 2",
            "a connection broke during the call. In the end, after 11 seconds, it was still retrying",
            2,
        ),
    ],
)
def test_first_failure_is_explained_with_its_seed(fakes, relay, *, result, tally, failure, finished):
    assert run_trials(fakes, relay, [PASSED, PASSED, result, result]) == [
        f"{tally} trials passed.",
        f"Trial 6 failed: {failure}.{result.error_suffix} Replay it: lab.replay(6)",
    ]
    assert fakes.db.values("set ended") == [(number,) for number in range(finished)]


def test_call_that_times_out_during_its_backoff_does_not_count(fakes, relay):
    (line,) = run_trials(fakes, relay, [PASSED, TrialResult(0, "", True, (REQUEST_LOST,))])
    assert line.startswith("Your function waits so long before retrying")
    assert fakes.db.values("delete from trials") == [(1,)]


def test_slow_calls_end_the_trials_early(fakes, relay):
    assert run_trials(fakes, relay, [PASSED] * 4, seconds=8) == ["2 of 2 trials passed."]


def test_connection_that_bypasses_the_relay_is_terminated_before_the_baseline_is_judged(fakes, relay):
    results = [TrialResult(1, "", False, ()), TrialResult(0, "closed", False, ())]
    assert run_trials(fakes, relay, results) == [
        "The call failed even without a broken connection: its row isn't there. The error was: closed"
    ]
    assert len(fakes.db.find("pg_terminate_backend")) == 1


def test_replay_prints_the_steps_and_belongs_to_no_run(fakes, relay):
    run_trials(fakes, relay, [*[PASSED] * 5, TrialResult(1, "", False, (REQUEST_LOST, ANSWERED))])
    replays.replay_trial(9)
    assert fakes.printed() == [REQUEST_LOST, ANSWERED, "In the end, its row is there once."]
    assert fakes.db.values("insert into trials")[-2:] == [(0, None), (9, None)]
