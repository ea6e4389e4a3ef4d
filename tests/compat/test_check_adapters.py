"""Tests of the adapters, through the checks. The tests of lessons 06 to 08, 10, 11 and 13 cover the others."""

from __future__ import annotations

from datetime import UTC, datetime
from types import SimpleNamespace
from typing import Any
from unittest.mock import MagicMock

import pytest

from aurora_lab.course.checking.verdicts import run_check
from support.compat import load_exercise

NOON = datetime(2026, 7, 4, 12, tzinfo=UTC)


def fake_region(*readers: str) -> Any:
    """Return a region whose cluster has the writer `writer`, and has had no connections."""
    region = MagicMock()
    region.cluster.return_value = {
        "DBClusterIdentifier": "shop",
        "Status": "available",
        "DBClusterMembers": [{"DBInstanceIdentifier": "writer", "IsClusterWriter": True}],
        "Endpoint": "rw",
        "ReaderEndpoint": "ro",
        "ClusterCreateTime": NOON,
        "MasterUserSecret": {},
    }
    region.instances.return_value = dict.fromkeys(["writer", *readers])
    region.instance.return_value = {"DBInstanceStatus": "available", "Endpoint": {"Address": "direct"}}
    region.connections.return_value = []
    region.dns_ttl.return_value = 0.1
    return region


@pytest.mark.parametrize(("evidence", "mistake"), [({}, ""), ({"reader_endpoint": "ro"}, "constant")])
def test_only_an_old_notebook_may_skip_the_reader_endpoint(evidence: dict[str, str], mistake: str) -> None:
    assert run_check(load_exercise("00.5"), fake_region(), {"who": "writer", **evidence}).name == mistake


@pytest.mark.parametrize(("pause", "mistake"), [(None, ""), (0, "no-pause")])
def test_pool_of_an_old_notebook_needs_no_pause(pause: int | None, mistake: str) -> None:
    region = fake_region("a", "b")
    pool = [SimpleNamespace(at=NOON, instance=name) for name in "ab" * 10]
    region.connections = lambda host: pool if host == "ro" else []
    evidence = {"answers": ["a", "b"] * 50, "pause": pause}
    assert run_check(load_exercise("03.3"), region, evidence).name == mistake


@pytest.mark.parametrize(
    ("rows", "for_others", "mistake"),
    [
        (9, "read_only=on", "for-the-notebook"),
        (0, "read_only=on", "deleted"),
        (9, "", "not-by-the-reader-endpoint"),
    ],
)
def test_pgoptions_left_by_an_old_notebook_is_a_mistake(rows: int, for_others: str, mistake: str) -> None:
    region = fake_region()
    region.sql.side_effect = [[(rows, 0.0)], []]
    evidence = {"job": "read-only transaction", "for_others": for_others}
    assert run_check(load_exercise("03.6"), region, evidence).name == mistake


def test_omitted_rule_is_recognized_among_the_old_candidates() -> None:
    kept = [(3, 3, 1), (6, 4, 3), (6, 5, 2), (9, 5, 5), (9, 6, 4)]
    assert run_check(load_exercise("04.6"), None, {"kept": kept}).name == "no-writes-without-an-az"


def test_old_and_new_name_of_the_culprit_are_two_programs() -> None:
    region = fake_region()
    region.cluster.return_value["ServerlessV2ScalingConfiguration"] = {"SecondsUntilAutoPause": 300}
    verdict = run_check(load_exercise("06.6"), region, {"culprit": "kiosk or tills"})
    assert (verdict.name, verdict.seen) == ("no-program", "`culprit` is kiosk or tills.")


def test_logins_of_the_old_client_name_count() -> None:
    region = fake_region()
    region.sql.return_value = []
    assert run_check(load_exercise("14.7"), region, {"sales": 2}).name == "none-worked"
    assert region.sql.call_args.args[-1] == ["checkout", "till"]
