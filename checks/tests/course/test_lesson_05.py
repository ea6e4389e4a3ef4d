"""Lesson 05: a busy machine doesn't undo a right answer."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places

LESSON = load_lesson(find_places().checks_path("05"))
REFUSAL, NO_READER = LESSON["05.5"], LESSON["05.9"]
ANSWER = {"refusal": ["library-2", "ERROR:  25006: cannot execute INSERT in a read-only transaction"]}


def counted(*answers: bool) -> Any:
    """A region whose reader was asked, and counts its refusal late: the last of these answers stays."""
    left = list(answers)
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
        connections=lambda *_asked: [SimpleNamespace(instance="library-2")],
        sql=lambda *_asked, **_more: [(left.pop(0) if len(left) > 1 else left[0],)],
    )


def test_a_refusal_may_be_counted_a_moment_after_psql_has_ended() -> None:
    assert "library-2 refused" in REFUSAL.check(counted(False, False, True), ANSWER).seen


def test_a_refusal_that_was_typed_is_none() -> None:
    with pytest.raises(Mistake) as caught:
        REFUSAL.check(counted(False), ANSWER)
    assert caught.value.name == "not-asked"


@pytest.mark.parametrize(
    ("status", "books", "mistake", "advice"),
    [("deleting", [], "not-gone-yet", "then insert the book"), ("", [], "no-row", "insert it again")],
)
def test_who_inserted_too_soon_is_told_to_insert_again(
    status: str, books: list[Any], mistake: str, advice: str
) -> None:
    """The readers refused the book while they were being deleted, and checking again doesn't bring it back."""
    region = counted()
    left = {"library-3": {"DBInstanceStatus": status}} if status else {}
    region.instances = lambda _name: {"library-1": {"DBInstanceStatus": "available"}, **left}
    region.sql = lambda *_asked, **_more: books
    with pytest.raises(Mistake) as caught:
        NO_READER.check(region, {})
    assert (caught.value.name, advice in caught.value.explanation) == (mistake, True)
