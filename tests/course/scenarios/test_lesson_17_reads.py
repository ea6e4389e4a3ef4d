"""Tests how lesson 17's auction interprets the reads of a learner's page."""

from typing import Any
from unittest.mock import MagicMock

import pytest

from aurora_lab.course.scenarios.lesson_17 import (
    BIDDERS,
    AuctionScenario,
    first_row_values,
    has_too_many_fresh_reads,
)

pytestmark = pytest.mark.extended

ROW = (7, 100, "hammer-2")
ROW_AS_DICT = dict(zip(("lot", "price", "by"), ROW, strict=True))


@pytest.mark.parametrize(("fresh_reads", "expected"), [(0, False), (3, False), (14, True), (25, True)])
def test_has_too_many_fresh_reads_is_true_only_for_high_counts(fresh_reads: int, expected: bool) -> None:
    assert has_too_many_fresh_reads(fresh_reads, BIDDERS) is expected


@pytest.mark.parametrize(
    ("earlier_rounds", "too_low", "lagging_rounds"),
    [([], 2, [2, 10]), ([], 9, [2]), ([], 0, [2]), ([(1,)], 2, [2])],
)
def test_first_rival_bids_are_repeated_with_lag_if_most_low_bids_were_rejected(
    monkeypatch, earlier_rounds, too_low, lagging_rounds
):
    cluster, run = MagicMock(), MagicMock(return_value=too_low)
    cluster.query.return_value = earlier_rounds
    monkeypatch.setattr(AuctionScenario, "_run_rival_bids", run)
    AuctionScenario(cluster).run_rival_bids(print, list)
    assert [call.args[-1] for call in run.call_args_list] == lagging_rounds


@pytest.mark.parametrize(
    "rows", [[ROW], (ROW, ROW), ROW, [ROW_AS_DICT], ROW_AS_DICT, iter([ROW]), [list(ROW)]]
)
def test_first_row_values_accepts_tuples_lists_dicts_and_iterators(rows: Any) -> None:
    assert first_row_values(rows) == list(ROW)


@pytest.mark.parametrize("rows", [None, [], [()], "hammer-2", True])
def test_first_row_values_is_empty_without_row(rows: Any) -> None:
    assert first_row_values(rows) == []
