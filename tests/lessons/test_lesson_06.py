"""Tests that lesson 06's checks report what the region shows, and accept correct answers in any format."""

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.checking.verdicts import run_check
from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places

pytestmark = pytest.mark.extended

LESSON = load_lesson(find_places().checks_path("06"))
START = datetime(2026, 12, 1, 12, tzinfo=UTC)
FLEET = ("ferry-1", "ferry-2", "ferry-3")
ENDPOINT = "ferry.cluster-abc"
RUSH = 100
"""When the burst of load begins, in seconds after `START`."""
PAUSE = ("Initiated pause for the DB instance.", "Successfully paused the DB instance.")
RESUME = ("Initiated resume for the DB instance.", "Successfully resumed the DB instance.")

REFUSED = 'password authentication failed for user "purser"'


def at(seconds: float) -> datetime:
    return START + timedelta(seconds=seconds)


def fake_region(events: Sequence[str] = (), rows: Any = (), **overrides: Any) -> Any:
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
    defaults = {
        "cluster": lambda _: cluster,
        "instance": lambda _: {"DBInstanceStatus": "available"},
        "events": lambda *_: [{"Date": at(10 * place), "Message": text} for place, text in enumerate(events)],
        "sql": lambda *_, **__: rows,
    }
    return SimpleNamespace(**defaults | overrides)


def region_after_rush(tiers: tuple[int, ...], changed: int, host: str, tops: tuple[float, ...]) -> Any:
    """Return a fake region after a rush to `host`. `changed` is the second at which `ferry-3` got its tier."""
    began, peaks = at(RUSH).timestamp(), dict(zip(FLEET, tops, strict=True))
    instances = [{"id": "ferry-3", "tier_changed_at": at(changed).isoformat()}]
    return fake_region(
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
        status=lambda: {"clusters": [{"id": "ferry", "instances": instances}]},
    )


def test_rebooting_instance_fails_as_not_available() -> None:
    with pytest.raises(Mistake, match=r"^not-available: .* is rebooting"):
        LESSON["06.3"].check(fake_region(instance=lambda _: {"DBInstanceStatus": "rebooting"}), {})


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
def test_rush_check_tells_wrong_host_tiers_and_timing_apart(
    tiers: tuple[int, ...], changed: int, host: str, tops: tuple[float, ...], mistake: str
) -> None:
    view, peaks = region_after_rush(tiers, changed, host, tops), dict(zip(FLEET, tops, strict=True))
    assert run_check(LESSON["06.4"], view, {"peaks": peaks, "tier": 2}).name == mistake


@pytest.mark.parametrize(
    ("seconds_before", "peak", "mistake"),
    [(1, 1, ""), (1, 0.5, ""), (1, 1.5, "other-peaks"), (1, 0, "other-peaks"), (5, 1, "other-peaks")],
)
def test_peak_may_come_from_the_minute_in_which_the_load_began(seconds_before, peak, mistake):
    """The independent reader scaled down from 1 ACU shortly before the load."""
    view = region_after_rush((1, 1, 15), RUSH - 5, ENDPOINT, (8, 8, 0.5))
    histories = view.capacity("ferry")
    histories[-1]["points"] = [
        {"at": START.timestamp(), "acus": 1, "scale": 50},
        {"at": at(RUSH - seconds_before).timestamp(), "acus": 0.5, "scale": 50},
    ]
    view.capacity = lambda _: histories
    peaks = dict(zip(FLEET, (8, 8, peak), strict=True))
    assert run_check(LESSON["06.4"], view, {"peaks": peaks, "tier": 2}).name == mistake


@pytest.mark.parametrize(
    ("exercise", "answer"),
    [("06.2", {"peak": 2, "share": 12.5}), ("06.4", {"peaks": dict.fromkeys(FLEET, 0.5)})],
)
def test_wrong_peak_card_says_when_to_read_metric(exercise: str, answer: dict[str, Any]) -> None:
    with pytest.raises(Mistake) as raised:
        LESSON[exercise].check(region_after_rush((1, 1, 15), RUSH - 5, ENDPOINT, (8, 8, 0.5)), answer)
    assert "after `app.wait_for_min_capacity()`" in LESSON[exercise].explain_mistake(raised.value)


@pytest.mark.parametrize(
    ("events", "snapshot", "reply", "mistake"),
    [
        (PAUSE + RESUME, 15, REFUSED, ""),
        (PAUSE + RESUME + PAUSE, 55, REFUSED, ""),
        (PAUSE + RESUME + PAUSE, 35, REFUSED, "snapshot-awake"),
        ((), 15, REFUSED, "not-asleep-yet"),
        (PAUSE, 15, REFUSED, "skipped-login"),
        (PAUSE + RESUME, 15, "welcome", "let-in"),
        (PAUSE + RESUME, 15, "wrong", "other-answer"),
    ],
)
def test_snapshot_check_needs_any_pause_and_refused_login(
    events: tuple[str, ...], snapshot: int, reply: str, mistake: str
) -> None:
    view = fake_region(
        events,
        connections=lambda _: [SimpleNamespace(at=at(20))],
        snapshots=lambda: {"night": {"SnapshotCreateTime": at(snapshot), "ClusterCreateTime": START}},
    )
    assert run_check(LESSON["06.5"], view, {"login_result": reply}).name == mistake


@pytest.mark.parametrize(
    ("logins", "mistake", "seen"),
    [
        ({19.9: REFUSED}, "", "Only then"),
        ({19.9: REFUSED, 30.1: "welcome", 31: REFUSED}, "", "Only then"),
        ({19.9: "welcome", 29.99: REFUSED}, "already-awake", "wasn't paused"),
        ({-5: REFUSED, 19.9: "welcome"}, "already-awake", "wasn't paused"),
        ({}, "", "a client resumed it"),
        ({19.9: "welcome"}, "", "a client resumed it"),
    ],
)
def test_wrong_password_login_must_arrive_while_paused(
    logins: dict[float, str], mistake: str, seen: str
) -> None:
    """If the refused login wasn't recorded, the card doesn't say who resumed the instance."""
    view = fake_region(
        PAUSE + RESUME,
        connections=lambda _: [SimpleNamespace(at=at(20))],
        snapshots=lambda: {"night": {"SnapshotCreateTime": at(15), "ClusterCreateTime": START}},
    )
    evidence = {
        "login_result": REFUSED,
        "login_attempts": {at(when).isoformat(): reply for when, reply in logins.items()},
    }
    verdict = run_check(LESSON["06.5"], view, evidence)
    assert (verdict.name, seen in verdict.seen) == (mistake, True)


@pytest.mark.parametrize(
    ("moment", "timeout", "mistake"),
    [
        (19.9, 60, ""),
        (20.0004, "60 s", ""),
        (19.9, "60 min", "not-a-number"),
        (20.5, 60, "skipped-attempt"),
        (-5, 60, "skipped-attempt"),
    ],
)
def test_resume_must_follow_disconnected_client_and_timeout_be_seconds(
    moment: float, timeout: Any, mistake: str
) -> None:
    evidence = {"moment": at(moment).isoformat(), "timeout": timeout}
    assert run_check(LESSON["06.7"], fake_region(PAUSE + RESUME), evidence).name == mistake


@pytest.mark.parametrize(
    ("peak", "share", "mistake"),
    [
        (4.5, "28%", ""),
        ("4.5 ACUs", "28.1 %", ""),
        (4.5, "0.28 %", "not-percent"),
        ("9 GiB", 28, "not-a-number"),
    ],
)
def test_peak_and_share_accept_only_matching_units(peak: Any, share: str, mistake: str) -> None:
    began = at(RUSH).timestamp()
    curve = {"instance": "ferry-1", "until": began + 9, "points": [{"at": began, "acus": 4.5, "scale": 50}]}
    view = fake_region(rows=[(began, began + 5, ENDPOINT)], capacity=lambda _: [curve])
    assert run_check(LESSON["06.2"], view, {"peak": peak, "share": share}).name == mistake


@pytest.mark.parametrize(
    ("culprit", "events", "connected", "mistake"),
    [
        ("the Kiosk", PAUSE, "", ""),
        (["kiosk"], PAUSE, "", ""),
        ("kiosk", (), "kiosk", "still-open"),
        ("report", PAUSE, "", "other-program"),
        ("me", PAUSE, "", "no-program"),
        ("website, kiosk, report", PAUSE, "", "no-program"),
        ("kiosk", (), "psql", "other-connection"),
        ("kiosk", PAUSE[:1], "", "pausing"),
    ],
)
def test_culprit_check_reads_program_name_and_open_connections(
    culprit: Any, events: tuple[str, ...], connected: str, mistake: str
) -> None:
    assert (
        run_check(LESSON["06.6"], fake_region(events, [(connected,)]), {"culprit": culprit}).name == mistake
    )


@pytest.mark.parametrize(
    ("cheaper", "mistake"),
    [
        (["night batch", "always 2"], ""),
        ("night batch, always 2", ""),
        (["night batch always 2"], ""),
        ("Night batch and always 2", ""),
        ("night batch", "other-days"),
        ([], "other-days"),
        (["night", "always 2"], "no-day"),
        ([False, True, True], "no-day"),
    ],
)
def test_cheaper_days_are_accepted_as_list_or_string(cheaper: Any, mistake: str) -> None:
    assert run_check(LESSON["06.8"], None, {"cheaper": cheaper}).name == mistake


@pytest.mark.parametrize(("low", "high"), [(0, 16), (0.5, 32), (1, 16), (0.5, 8)])
def test_wrong_capacity_range_card_says_to_correct_it(low: float, high: float) -> None:
    view = fake_region()
    view.cluster("ferry")["ServerlessV2ScalingConfiguration"] = {"MinCapacity": low, "MaxCapacity": high}
    with pytest.raises(Mistake) as raised:
        LESSON["06.1"].check(view, {})
    assert "Correct the range." in LESSON["06.1"].explain_mistake(raised.value)


@pytest.mark.parametrize(
    ("low", "high", "mistake"),
    [
        (12, 26, ""),
        (12, 30, ""),
        (0, 32, "cache-too-small"),
        (11, 26, "cache-too-small"),
        (13, 26, "minimum-too-large"),
        (12, 25, "no-headroom"),
        (12, 31, "over-budget"),
    ],
)
def test_production_range_may_have_any_maximum_between_headroom_and_budget(low, high, mistake):
    view = fake_region()
    scaling = {"MinCapacity": low, "MaxCapacity": high}
    view.cluster("ferry")["ServerlessV2ScalingConfiguration"] = scaling
    assert run_check(LESSON["06.9"], view, {}).name == mistake


@pytest.mark.parametrize(
    ("serverless", "provisioned", "mistake"),
    [
        (2263, 1515.48, ""),
        (310 * 30 * 0.24, 1.038 * 48 * 30, ""),
        (310 * 31 * 0.24, 1.038 * 48 * 31, ""),
        (13 * 730 * 0.24, 1516, ""),
        (310 * 0.24, 1516, "other-serverless"),
        (2263, 1.038 * 730, "half-the-capacity"),
        (2263, 2.076 * 730 * 2, "other-provisioned"),
    ],
)
def test_monthly_prices_may_be_rounded_and_use_any_month(serverless, provisioned, mistake):
    evidence = {"serverless": f"${serverless:,.2f}", "provisioned": provisioned}
    assert run_check(LESSON["06.10"], None, evidence).name == mistake
