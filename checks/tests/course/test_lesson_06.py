"""Lesson 06's cards name what the region shows, and right answers pass in any form."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.verdicts import run_check

LESSON = load_lesson(find_places().checks_path("06"))
START = datetime(2026, 12, 1, 12, tzinfo=UTC)
FLEET = ("ferry-1", "ferry-2", "ferry-3")
ENDPOINT = "ferry.cluster-abc"
RUSH = 100
"""Seconds after the start."""
PAUSE = ("Initiated pause for the DB instance.", "Successfully paused the DB instance.")
RESUME = ("Initiated resume for the DB instance.", "Successfully resumed the DB instance.")


def at(seconds: float) -> datetime:
    return START + timedelta(seconds=seconds)


def region(events: Sequence[str] = (), rows: Any = (), **more: Any) -> Any:
    """A cluster that may pause, whose writer has had these events, ten seconds apart."""
    cluster = {
        "DBClusterIdentifier": "ferry",
        "Status": "available",
        "Endpoint": ENDPOINT,
        "ReaderEndpoint": "ferry.cluster-ro-abc",
        "ClusterCreateTime": START,
        "ServerlessV2ScalingConfiguration": {
            "MinCapacity": 0,
            "MaxCapacity": 16,
            "SecondsUntilAutoPause": 300,
        },
    }
    usual = {
        "cluster": lambda _: cluster,
        "instance": lambda _: {"DBInstanceStatus": "available"},
        "events": lambda *_: [{"Date": at(10 * place), "Message": text} for place, text in enumerate(events)],
        "sql": lambda *_, **__: rows,
    }
    return SimpleNamespace(**usual | more)


def rushed(tiers: tuple[int, ...], changed: int, host: str, tops: tuple[float, ...]) -> Any:
    """After a rush to `host`. `changed`: when `ferry-3` got its tier."""
    began, peaks = at(RUSH).timestamp(), dict(zip(FLEET, tops, strict=True))
    shown = [{"id": "ferry-3", "tier_changed_at": at(changed).isoformat()}]
    return region(
        rows=[(began, began + 5, host)],
        instance=lambda name: {
            "DBInstanceStatus": "available",
            "PromotionTier": tiers[FLEET.index(name)],
            "InstanceCreateTime": START,
            "Endpoint": {"Address": f"{name}.abc"},
        },
        capacity=lambda _: [
            {"instance": name, "until": began + 9, "points": [{"at": began, "acus": top, "scale": 50}]}
            for name, top in peaks.items()
        ],
        status=lambda: {"clusters": [{"id": "ferry", "instances": shown}]},
    )


def test_an_instance_that_reboots_is_not_taken_for_a_missing_one() -> None:
    with pytest.raises(Mistake, match=r"^not-available: .* is rebooting"):
        LESSON["06.3"].check(region(instance=lambda _: {"DBInstanceStatus": "rebooting"}), {})


@pytest.mark.parametrize(
    ("tiers", "changed", "host", "tops", "mistake"),
    [
        ((1, 1, 15), RUSH - 5, ENDPOINT, (8, 8, 0.5), ""),
        ((1, 1, 15), RUSH - 5, "ferry-1.abc", (8, 8, 0.5), ""),
        ((1, 1, 15), RUSH - 5, "ferry-2.abc", (8, 8, 0.5), "asked-the-readers"),
        ((1, 1, 15), RUSH - 5, "ferry.cluster-ro-abc", (8, 8, 0.5), "asked-the-readers"),
        ((1, 1, 15), RUSH - 5, "ferry-1", (0.5, 0.5, 0.5), "other-host"),
        ((1, 1, 15), RUSH + 20, ENDPOINT, (8, 8, 8), "rush-before-the-change"),
        ((1, 1, 15), RUSH - 5, ENDPOINT, (8, 8, 8), "not-calm-before"),
        ((1, 15, 1), RUSH - 5, ENDPOINT, (8, 0.5, 8), "swapped"),
    ],
)
def test_a_card_says_why_a_rush_shows_nothing(
    tiers: tuple[int, ...], changed: int, host: str, tops: tuple[float, ...], mistake: str
) -> None:
    found, peaks = rushed(tiers, changed, host, tops), dict(zip(FLEET, tops, strict=True))
    assert run_check(LESSON["06.4"], found, {"peaks": peaks}).name == mistake


@pytest.mark.parametrize(
    ("exercise", "answer"),
    [("06.2", {"peak": 2, "share": 12.5}), ("06.4", {"peaks": dict.fromkeys(FLEET, 0.5)})],
)
def test_the_latest_point_for_the_highest_is_shown_the_way(exercise: str, answer: dict[str, Any]) -> None:
    with pytest.raises(Mistake) as caught:
        LESSON[exercise].check(rushed((1, 1, 15), RUSH - 5, ENDPOINT, (8, 8, 0.5)), answer)
    assert "max(acus for _, acus in curve(" in LESSON[exercise].explain_mistake(caught.value)


REFUSED = 'password authentication failed for user "purser"'


@pytest.mark.parametrize(
    ("events", "snapshot", "said", "mistake"),
    [
        (PAUSE + RESUME, 15, REFUSED, ""),
        (PAUSE + RESUME + PAUSE, 55, REFUSED, ""),
        (PAUSE + RESUME + PAUSE, 35, REFUSED, "snapshot-awake"),
        ((), 15, REFUSED, "not-asleep-yet"),
        (PAUSE, 15, REFUSED, "nobody-knocked"),
        (PAUSE + RESUME, 15, "welcome", "let-in"),
        (PAUSE + RESUME, 15, "wrong", "other-answer"),
    ],
)
def test_a_snapshot_counts_in_any_pause(
    events: tuple[str, ...], snapshot: int, said: str, mistake: str
) -> None:
    found = region(
        events,
        connections=lambda _: [SimpleNamespace(at=at(20))],
        snapshots=lambda: {"night": {"SnapshotCreateTime": at(snapshot), "ClusterCreateTime": START}},
    )
    assert run_check(LESSON["06.5"], found, {"said": said}).name == mistake


@pytest.mark.parametrize(
    ("knocks", "mistake", "seen"),
    [
        ({19.9: REFUSED}, "", "just to say"),
        ({19.9: REFUSED, 30.1: "welcome", 31: REFUSED}, "", "just to say"),
        ({19.9: "welcome", 29.99: REFUSED}, "already-awake", "wasn't asleep"),
        ({-5: REFUSED, 19.9: "welcome"}, "already-awake", "wasn't asleep"),
        ({}, "", "a client woke it"),
        ({19.9: "welcome"}, "", "a client woke it"),
    ],
)
def test_the_wrong_password_has_to_find_it_asleep(knocks: dict[float, str], mistake: str, seen: str) -> None:
    """Without a note of the refusal, the card doesn't say who woke it."""
    found = region(
        PAUSE + RESUME,
        connections=lambda _: [SimpleNamespace(at=at(20))],
        snapshots=lambda: {"night": {"SnapshotCreateTime": at(15), "ClusterCreateTime": START}},
    )
    evidence = {"said": REFUSED, "knocks": {at(when).isoformat(): said for when, said in knocks.items()}}
    verdict = run_check(LESSON["06.5"], found, evidence)
    assert (verdict.name, seen in verdict.seen) == (mistake, True)


@pytest.mark.parametrize(
    ("moment", "timeout", "mistake"),
    [
        (19.9, 60, ""),
        (20.0004, "60 s", ""),
        (19.9, "60 min", "not-a-number"),
        (20.5, 60, "nobody-hung-up"),
        (-5, 60, "nobody-hung-up"),
    ],
)
def test_only_the_resume_for_the_client_that_hung_up_counts(
    moment: float, timeout: Any, mistake: str
) -> None:
    evidence = {"moment": at(moment).isoformat(), "timeout": timeout}
    assert run_check(LESSON["06.7"], region(PAUSE + RESUME), evidence).name == mistake


@pytest.mark.parametrize(
    ("peak", "share", "mistake"),
    [
        (4.5, "28%", ""),
        ("4.5 ACUs", "28.1 %", ""),
        (4.5, "0.28 %", "not-percent"),
        ("9 GiB", 28, "not-a-number"),
    ],
)
def test_a_measurement_may_have_its_own_unit(peak: Any, share: str, mistake: str) -> None:
    began = at(RUSH).timestamp()
    curve = {"instance": "ferry-1", "until": began + 9, "points": [{"at": began, "acus": 4.5, "scale": 50}]}
    found = region(rows=[(began, began + 5, ENDPOINT)], capacity=lambda _: [curve])
    assert run_check(LESSON["06.2"], found, {"peak": peak, "share": share}).name == mistake


@pytest.mark.parametrize(
    ("culprit", "events", "connected", "mistake"),
    [
        ("the Tills", PAUSE, "", ""),
        (["tills"], PAUSE, "", ""),
        ("report", PAUSE, "", "other-program"),
        ("me", PAUSE, "", "no-program"),
        ("website, tills, report", PAUSE, "", "no-program"),
        ("tills", (), "tills", "still-open"),
        ("tills", (), "psql", "other-connection"),
        ("tills", PAUSE[:1], "", "pausing"),
    ],
)
def test_a_card_names_who_is_connected(
    culprit: Any, events: tuple[str, ...], connected: str, mistake: str
) -> None:
    assert run_check(LESSON["06.6"], region(events, [(connected,)]), {"culprit": culprit}).name == mistake


CHEAPER = ["night batch", "always 2", "sleeps", "ferry"]
HOURS = {"office": 79.5, "night batch": 27, "always 2": 48, "always 2.5": 60, "sleeps": 48, "ferry": 26.5}


@pytest.mark.parametrize(
    ("cheaper", "mistake"),
    [
        (CHEAPER, ""),
        (", ".join(CHEAPER), ""),
        ([" ".join(CHEAPER)], ""),
        ("Night batch, always 2, sleeps and ferry", ""),
        ("night batch, always 2, sleeps", "other-days"),
        ("night batch, always 2.5, sleeps, ferry", "other-days"),
        ([], "other-days"),
        (["night", "always 2", "sleeps", "ferry"], "no-day"),
        ([False, True, True, False, True, True], "no-day"),
    ],
)
def test_the_cheaper_days_may_be_in_one_string(cheaper: Any, mistake: str) -> None:
    assert run_check(LESSON["06.8"], None, {"hours": HOURS, "cheaper": cheaper}).name == mistake


def test_an_earlier_notebook_still_has_to_compute_the_areas() -> None:
    evidence = {"hours": HOURS | {"office": 192}, "cheaper": CHEAPER}
    assert run_check(LESSON["06.8"], None, evidence).name == "other-area"


def test_the_hours_of_a_day_may_be_called_hours() -> None:
    assert run_check(LESSON["06.8"], None, {"hours": 24, "cheaper": CHEAPER}).passed


@pytest.mark.parametrize(("low", "high"), [(0, 16), (0.5, 32), (1, 16), (0.5, 8)])
def test_a_wrong_range_may_be_left_from_an_earlier_try(low: float, high: float) -> None:
    left = region()
    left.cluster("ferry")["ServerlessV2ScalingConfiguration"] = {"MinCapacity": low, "MaxCapacity": high}
    with pytest.raises(Mistake) as raised:
        LESSON["06.1"].check(left, {})
    assert "already exists" in LESSON["06.1"].explain_mistake(raised.value)
