"""Tests lesson 05's checks on a busy machine, where statistics and deletions come late."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places

LESSON = load_lesson(find_places().checks_path("05"))
REFUSAL, NO_READER = LESSON["05.5"], LESSON["05.9"]
ANSWER = {"refusal": ["library-2", "ERROR:  25006: cannot execute INSERT in a read-only transaction"]}


def fake_region(*answers: bool) -> Any:
    """Return a fake region whose successive queries return `answers`, and then repeat the last one.

    Each answer says whether the reader's statistics show a refused write yet.
    """
    remaining = list(answers)
    members = [
        {"DBInstanceIdentifier": name, "IsClusterWriter": name == "library-1"}
        for name in ("library-1", "library-2", "library-3")
    ]
    cluster = {
        "DBClusterIdentifier": "library",
        "Status": "available",
        "DBClusterMembers": members,
        "ReaderEndpoint": "reader",
    }
    return SimpleNamespace(
        cluster=lambda _name: cluster,
        instances=lambda _name: {item["DBInstanceIdentifier"]: {} for item in members},
        connections=lambda *_args: [SimpleNamespace(instance="library-2")],
        sql=lambda *_args, **_kwargs: [(remaining.pop(0) if len(remaining) > 1 else remaining[0],)],
    )


def test_refusal_check_waits_for_late_statistics() -> None:
    assert "library-2 refused" in REFUSAL.check(fake_region(False, False, True), ANSWER).seen


def test_refusal_unknown_to_reader_fails_as_not_asked() -> None:
    with pytest.raises(Mistake) as raised:
        REFUSAL.check(fake_region(False), ANSWER)
    assert raised.value.name == "not-asked"


@pytest.mark.parametrize(
    ("status", "books", "mistake", "advice"),
    [("deleting", [], "not-gone-yet", "then insert the book"), ("", [], "no-row", "insert it again")],
)
def test_insert_before_readers_are_gone_gets_advice_to_insert_again(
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
