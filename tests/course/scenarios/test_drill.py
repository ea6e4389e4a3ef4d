"""Tests what `%%drill` prepares, records and replays around a drill."""

from types import SimpleNamespace

import pytest

from aurora_lab.course.scenarios import replays
from aurora_lab.course.scenarios.drill import build_drill_magic
from aurora_lab.testing.cluster import Login
from support.fakes.scenarios import REGION


@pytest.fixture
def drills(fakes):
    """The drills that have run. The program fails at its third seed."""
    fakes.db.expect("database", "trials")
    drills = []

    def run_cell_drill(program, cluster, incidents, seeds):
        drills.append((program, cluster.name, cluster.home.region, cluster.login, incidents, list(seeds)))
        return SimpleNamespace(passed_by_seed={1: True, 2: True, 3: False}, steps=["Cut."]) if seeds else None

    fakes.patch("aurora_lab.course.scenarios.drill.run_cell_drill", run_cell_drill)
    fakes.patch(replays, "_latest_replay", [])
    return drills


def run_magic(fakes, line):
    build_drill_magic({"shop": fakes.cluster}.get)(line, "print(1)")


@pytest.mark.parametrize(
    ("line", "message"),
    [
        (" ", "The first line must name a cluster"),
        ("shop", "What should happen to shop? Name one or more of: failover, crash, cut, "),
        ("shop crash flood", "What should happen to shop?"),
        ("shop crash", "shop needs a second instance"),
    ],
)
def test_drill_that_cannot_run_says_why_and_changes_nothing(fakes, drills, line, message):
    del fakes.instances["shop-2"]
    run_magic(fakes, line)
    assert fakes.printed()[0].startswith(message)
    assert (drills, fakes.db.statements) == ([], [])


def test_drill_without_cuts_gets_its_own_database_and_no_seeds(fakes, drills):
    run_magic(fakes, "shop crash az")
    assert drills == [("print(1)", "shop", REGION, Login("ann", "secret", "drill"), ("crash", "az"), [])]


def test_cuts_are_recorded_and_replayed_in_another_database_with_the_managed_password(fakes, drills):
    fakes.clusters["shop"]["MasterUserSecret"] = {"SecretArn": "arn"}
    fakes.aws.answers["get_secret_value"] = {"SecretString": '{"password": "managed"}'}
    run_magic(fakes, "shop cut")
    replays.replay_trial(3)
    assert fakes.printed() == ["To see the last random cut step by step, run lab.replay(3).", "", "Cut."]
    assert drills == [
        ("print(1)", "shop", REGION, Login("ann", "managed", "drill"), ("cut",), list(range(1, 21))),
        ("print(1)", "shop", REGION, Login("ann", "managed", "replay"), (), [3]),
    ]
    assert fakes.db.values("into trials") == [(1, True), (2, True), (3, False)]
    assert fakes.db.logins("into trials")[0]["password"] == "managed"
