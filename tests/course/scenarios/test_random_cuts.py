"""Tests how a drill's random cuts judge a program, on a fake relay and recorder."""

from types import SimpleNamespace

import pytest

from aurora_lab.course.scenarios.random_cuts import RandomCuts, RelayedCluster
from aurora_lab.testing.cut_relay import ANSWERED, RELAY_HOST, REQUEST_LOST, plan_cuts
from support.fakes.script import in_turn
from support.fakes.shift_cluster import FakeShiftCluster

RECOVERED = [REQUEST_LOST, ANSWERED, ANSWERED]
ROW = [("orders", 8)]


def run_cuts(
    fakes, *, events=RECOVERED, is_finished=True, exit_code=None, repeated=([],), missing=([],), seconds=0
):
    planned = []
    relay = SimpleNamespace(
        events=events,
        is_finished=is_finished,
        schedule_cuts=lambda cuts: planned.append(cuts) or fakes.clock.sleep(seconds),
    )
    fakes.db.answers = {"max(at)": [("noon",)], "HAVING": in_turn(*repeated), "lead(": in_turn(*missing)}
    scene = SimpleNamespace(cluster=FakeShiftCluster(fakes), repeated_rows=[], lost_rows=[])
    cuts = RandomCuts(relay, SimpleNamespace(exit_code=exit_code), [4, 5, 6], 2)
    with cuts.incident.inject(scene):
        assert planned == [plan_cuts(seed, 3) for seed in cuts.passed_by_seed]
    assert cuts.steps == tuple(events)
    return cuts.passed_by_seed, scene.repeated_rows + scene.lost_rows


@pytest.mark.parametrize(
    ("script", "passed", "findings", "seconds"),
    [
        ({}, [True] * 3, [], 0),
        ({"seconds": 15}, [True] * 2, [], 30),
        ({"repeated": ([], [], ROW)}, [True, False], ["It wrote orders (number = 8) more than once."], 0),
        ({"repeated": (ROW,)}, [True] * 3, [], 0),
        ({"missing": (ROW,)}, [False], ["orders 8"], 0.5),
        ({"missing": (ROW, [])}, [True] * 3, [], 0.5),
        ({"exit_code": 0}, [False], [], 0),
        ({"events": RECOVERED[:2]}, [False], [], 2),
        ({"is_finished": False}, [False], [], 2),
    ],
    ids=[
        "correct",
        "slow",
        "duplicate",
        "numbers always repeat",
        "gap",
        "out of order",
        "exit",
        "one answer",
        "idle",
    ],
)
def test_cuts_end_at_the_first_seed_that_the_program_fails(fakes, script, passed, findings, seconds):
    assert run_cuts(fakes, **script) == (dict(zip([4, 5, 6], passed, strict=False)), findings)
    assert fakes.clock.now == pytest.approx(seconds, abs=0.02)


def test_every_endpoint_of_a_relayed_cluster_leads_to_the_relay(fakes):
    cluster = FakeShiftCluster(fakes)
    cluster.endpoint_addresses = lambda: {"writer": "127.0.0.2", "reader": "127.0.0.3"}
    relayed = RelayedCluster(cluster, SimpleNamespace(port=6001))
    assert relayed.endpoint_addresses() == {"writer": RELAY_HOST, "reader": RELAY_HOST}
    assert (relayed.port, relayed.router_address) == (6001, RELAY_HOST)
    assert (relayed.home, relayed.name, relayed.login) == (cluster.home, cluster.name, cluster.login)
