"""Tests lesson 04's waits and plots, and that its random cases expose functions that only know the examples."""

import json
from types import SimpleNamespace
from typing import Any
from unittest.mock import MagicMock

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.scenarios import lesson_04
from aurora_lab.course.scenarios.lesson_04 import StorageScenario
from support.fakes.clock import after
from support.fakes.script import in_turn

pytestmark = pytest.mark.extended

LESSON = load_lesson(find_places().checks_path("04"))
STORAGE = StorageScenario(MagicMock())
VALID_DESIGNS = [(6, 4, 3), (9, 5, 5), (9, 6, 4)]


def check(exercise: str, **evidence: Any) -> str:
    return LESSON[exercise].check(MagicMock(), json.loads(json.dumps(evidence))).seen


def vcl(issued: list[tuple[int, str]], pgcls: dict[str, int]) -> int:
    return next((lsn - 1 for lsn, group in issued if lsn > pgcls[group]), issued[-1][0])


def vdl(points: list[int], complete: int) -> int:
    while points and points[-1] > complete:
        points.pop()  # a learner's function may change its arguments
    return points[-1] if points else 0


def test_random_log_positions_accept_rules_and_reject_constant() -> None:
    examples = {"vcls": [104, 9, 1], "vdls": [1000, 30, 0], "vdl_trials": STORAGE.try_vdl(vdl)}
    assert "VCLs (104" in check("04.5", **examples, vcl_trials=STORAGE.try_vcl(vcl))
    with pytest.raises(Mistake, match=r"^constant"):
        check("04.5", **examples, vcl_trials=STORAGE.try_vcl(lambda *_: 104))


def test_random_quorums_accept_rules_and_reject_list_of_answers() -> None:
    trials = STORAGE.try_quorums(lambda v, vw, vr: v / 2 < vw <= 2 * v // 3 and v - vw < vr < 2 * v // 3)
    assert "smallest has 6 copies" in check("04.6", kept=VALID_DESIGNS, quorum_trials=trials)
    with pytest.raises(Mistake, match=r"^constant"):
        check(
            "04.6", kept=VALID_DESIGNS, quorum_trials=STORAGE.try_quorums(lambda *each: each in VALID_DESIGNS)
        )


@pytest.mark.parametrize(
    ("steps", "seconds"),
    [
        (["destroyed"], None),
        (["destroyed", "rebuilt from a1"], 1),
        (["destroyed", "rebuilt from a1", "destroyed"], None),
    ],
)
def test_repair_time_is_none_until_latest_loss_is_repaired(fakes, steps, seconds) -> None:
    fakes.aws.answers["describe_events"]["Events"] = [
        {"Date": after(index), "Message": f"Storage node b1 has been {step}."}
        for index, step in enumerate(steps)
    ]
    assert StorageScenario(fakes.cluster).repair_time("b1") == seconds


def test_wait_for_repair_of_intact_node_says_why_at_once(fakes) -> None:
    fakes.aws.answers["describe_events"]["Events"] = [
        {"Date": after(0), "Message": "Storage node b1 has been killed."}
    ]
    assert (StorageScenario(fakes.cluster).wait_for_repair("b1"), fakes.clock.now) == (None, 0)
    assert "b1 hasn't been destroyed" in fakes.printed()[0]


@pytest.mark.parametrize(
    ("states", "reason"), [(["killed"] * 3, " (3 of 6 nodes up)"), (["catching-up", "killed", "paused"], "")]
)
def test_slow_commit_is_only_given_up_without_write_quorum(fakes, states, reason) -> None:
    nodes = [{"state": state} for state in ["in-sync"] * 3 + states]
    fakes.lab.clusters = [{"id": "shop", "volume": {"nodes": nodes}}]
    commit = SimpleNamespace(join=fakes.clock.sleep, is_alive=lambda: fakes.clock.now < 30)
    StorageScenario(fakes.cluster).wait_for_commit(commit)
    assert (fakes.printed()[-1], commit.is_alive()) == (f"{commit!r}{reason}", bool(reason))


@pytest.mark.parametrize(
    ("no_spare", "plot"),
    [([0.01, 0.5, 0.02, 0.5], "commits_early_wait"), ([0.2, 0.4, 0.41], "commits_late_wait")],
)
def test_commits_are_timed_and_plotted_by_run(fakes, assert_plot, no_spare, plot):
    fakes.db.expect("pace")
    durations = iter([1.0, 0.5, 1.5, *no_spare])
    fakes.db.answers["insert"] = lambda _: fakes.clock.sleep(next(durations))
    storage = StorageScenario(fakes.cluster)
    storage.time_commits("well")
    storage.time_commits("no_spare", 1)
    assert fakes.printed() == ["well: 3 commits in 3 s", f"no_spare: {len(no_spare)} commits in 1 s"]
    storage.plot_commits()
    assert_plot(plot)


def test_risk_plot_compares_six_copies_with_three(assert_plot):
    STORAGE.plot_risk()
    assert_plot("quorum_risk")


def test_wait_for_repair_prints_its_event_and_returns_its_duration(fakes):
    lost = {"Date": after(1), "Message": "Storage node b1 has been destroyed."}
    rebuilt = {"Date": after(5), "Message": "Storage node b1 has been rebuilt from a1."}
    fakes.aws.answers["describe_events"] = in_turn(*[{"Events": [lost]}] * 3, {"Events": [lost, rebuilt]})
    assert StorageScenario(fakes.cluster).wait_for_repair("b1") == 4
    assert fakes.printed() == [rebuilt["Message"]]


def test_probe_without_read_quorum_only_queries_a_reader(fakes):
    volume = {"read_quorum": False}
    fakes.lab.clusters = [
        {"id": "other"},
        {"id": "shop", "instances": [], "problem": "lost", "volume": volume},
    ]
    fakes.db.answers["measurements"] = [("shop-2", 5)]
    shown = []
    fakes.patch_imports(lesson_04, render_volume=lambda *args: args)
    fakes.patch("aurora_lab.course.scenarios.lesson_04.display", shown.append)
    StorageScenario(fakes.cluster).probe()
    assert shown == [
        (volume | {"hides_recovery": True}, "No commit: there is no writer", "Query on shop-2: answered")
    ]
    assert [login["host"] for login in fakes.db.logins("")] == ["shop.cluster-ro.rds.test"]
    assert fakes.clock.now == 2
