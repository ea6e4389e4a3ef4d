"""Lesson 17's website reads too early, unless the machine is busy: then the evening says so."""

from __future__ import annotations

from typing import Any

import pytest

from aurora_lab.course.scenarios.lesson_17 import BIDDERS, first_row_values, has_too_many_fresh_reads

ROW = (7, 100, "hammer-2")
NAMED = dict(zip(("lot", "price", "by"), ROW, strict=True))


@pytest.mark.parametrize(("saw", "says"), [(0, False), (3, False), (14, True), (25, True)])
def test_a_busy_machine_hides_a_page_that_does_not_wait(saw: int, says: bool) -> None:
    assert has_too_many_fresh_reads(saw, BIDDERS) is says


@pytest.mark.parametrize("rows", [[ROW], (ROW, ROW), ROW, [NAMED], NAMED, iter([ROW]), [list(ROW)]])
def test_rows_are_read_in_any_form(rows: Any) -> None:
    assert first_row_values(rows) == list(ROW)


@pytest.mark.parametrize("rows", [None, [], [()], "hammer-2", True])
def test_what_has_no_row_shows_no_bid(rows: Any) -> None:
    assert first_row_values(rows) == []
