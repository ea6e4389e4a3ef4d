"""Tests lesson 05's checks that read the server logs and the connection log, and a deletion that comes late."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from aurora_lab.course.checking.verdicts import run_check
from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.region_view import SqlError
from support.course.replay import replay_edited

pytestmark = pytest.mark.extended

LESSON = load_lesson(find_places().checks_path("05"))
REFUSAL, CONNECTIONS, CUSTOM, NO_READER = (LESSON[name] for name in ("05.5", "05.6", "05.7", "05.9"))
CREATED_AT = datetime(2026, 1, 1, tzinfo=UTC)
DNS_TTL = 0.5
LOG_PREFIX = "2026-01-01 00:00:00 UTC::librarian@library:[7]:"


def fake_region(server_log: str = "", pause: float = DNS_TTL, **reached: list[str]) -> Any:
    """Return a fake region. `reached` lists, by host name, the instances that connections reached.

    The connections to a host are `pause` seconds apart.
    """
    members = [
        {"DBInstanceIdentifier": name, "IsClusterWriter": name == "library-1"}
        for name in ("library-1", "library-2", "library-3")
    ]
    cluster = {
        "DBClusterIdentifier": "library",
        "Status": "available",
        "ClusterCreateTime": CREATED_AT,
        "DBClusterMembers": members,
        "Endpoint": "writer",
        "ReaderEndpoint": "reader",
    }
    at = CREATED_AT + timedelta(seconds=1)
    return SimpleNamespace(
        cluster=lambda _name: cluster,
        instances=lambda _name: {
            item["DBInstanceIdentifier"]: {"InstanceCreateTime": CREATED_AT} for item in members
        },
        connections=lambda host: [
            SimpleNamespace(instance=name, at=at + timedelta(seconds=pause * position))
            for position, name in enumerate(reached.get(host, []))
        ],
        logs=lambda *_args: [server_log],
        sql=lambda *_args, **_kwargs: [],
    )


def failed_insert(error: str) -> str:
    return f"{LOG_PREFIX}ERROR:  {error}\n{LOG_PREFIX}STATEMENT:  insert into books default values\n"


def test_rejected_insert_counts_only_through_reader_endpoint() -> None:
    server_log = failed_insert("cannot execute INSERT in a read-only transaction")
    assert "library-2 rejected" in REFUSAL.check(fake_region(server_log, reader=["library-2"]), {}).seen
    with pytest.raises(Mistake, match=r"^skipped"):
        REFUSAL.check(fake_region(server_log), {})


def test_card_quotes_other_error_of_insert() -> None:
    with pytest.raises(Mistake, match=r"^other-error.*syntax error"):
        REFUSAL.check(fake_region(failed_insert("syntax error"), reader=["library-2"]), {})


@pytest.mark.parametrize("pause", [0.001, 10 * DNS_TTL])
@pytest.mark.parametrize("readers", [["library-2"] * 10, ["library-2", "library-3"] * 5])
def test_connection_count_passes_at_any_speed_and_with_any_dns_answers(
    pause: float, readers: list[str]
) -> None:
    region = fake_region(pause=pause, writer=["library-1"] * 10, reader=readers)
    assert f"{readers.count('library-2')} × library-2" in CONNECTIONS.check(region, {}).seen


def test_card_without_any_connection_does_not_guess_that_the_loop_is_missing() -> None:
    explanation = run_check(CONNECTIONS, fake_region(), {}).explanation
    assert "printed an error" in explanation
    assert "loop" not in explanation


def test_failed_login_is_quoted_and_not_blamed_on_password() -> None:
    region = fake_region()
    endpoint = {
        "Endpoint": "reports",
        "CustomEndpointType": "READER",
        "DBClusterEndpointIdentifier": "library-reports",
    }
    region.endpoints = lambda _name: [{**endpoint, "StaticMembers": ["library-3"], "ExcludedMembers": []}]
    region.query = Mock(side_effect=SqlError("28000", "role is not permitted to log in"))
    with pytest.raises(Mistake, match=r"^login-failed.*not permitted to log in"):
        CUSTOM.check(region, {})


@pytest.mark.parametrize(
    ("status", "books", "mistake", "advice"),
    [("deleting", [], "not-gone-yet", "then insert the book"), ("", [], "no-row", "Read what psql printed")],
)
def test_insert_before_readers_are_gone_gets_its_own_advice(
    status: str, books: list[Any], mistake: str, advice: str
) -> None:
    """The INSERT was refused by a reader that was still being deleted, so rerunning the check alone won't help."""
    region = fake_region()
    readers = {"library-3": {"DBInstanceStatus": status}} if status else {}
    region.instances = lambda _name: {"library-1": {"DBInstanceStatus": "available"}, **readers}
    region.sql = lambda *_args, **_kwargs: books
    with pytest.raises(Mistake) as raised:
        NO_READER.check(region, {})
    assert (raised.value.name, advice in raised.value.explanation) == (mistake, True)


def test_cleanup_card_names_the_clusters_remaining_snapshots():
    snapshots = {"last": {"DBClusterIdentifier": "library"}, "mine": {"DBClusterIdentifier": "own"}}
    verdict = replay_edited("05.10", {"snapshots()": lambda _: snapshots})
    assert verdict.passed
    assert verdict.seen.endswith("you have last.")
