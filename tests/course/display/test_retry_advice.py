"""Tests that the advice on trying again fits the editor."""

import pytest

from aurora_lab.course.display.cards import Status
from aurora_lab.course.display.retry_advice import build_already_exists_card, retry_rows


@pytest.mark.parametrize(
    ("code", "can_undo", "advice"),
    [
        ("DBClusterAlreadyExistsFault", False, 'in a new cell with `lab.cluster("NAME").delete()`, and'),
        ("DBInstanceAlreadyExists", False, 'in a new cell with `lab.delete_instances("NAME")`, and'),
        ("42P07", False, "in a new cell with `drop table NAME`, and"),
        ("42710", False, "in a new cell, and"),
        ("42P07", True, "Did another cell or the console create it"),
    ],
)
def test_card_says_how_to_delete_what_exists_unless_the_lab_undoes_it(
    code: str, can_undo: bool, advice: str
) -> None:
    card = build_already_exists_card(code, can_undo=can_undo)
    ((label, text),) = card.rows
    assert (card.status, label, advice in text) == (Status.INFO, "", True)


@pytest.mark.parametrize(
    ("is_in_kernel", "command"), [(True, "`!aurora-lab reset"), (False, "`aurora-lab reset")]
)
def test_starting_over_is_offered_from_the_third_failure_without_undo(
    is_in_kernel: bool, command: str
) -> None:
    editor = {"is_in_kernel": is_in_kernel}
    assert (
        retry_rows(can_undo=False, failures=2, **editor)
        == retry_rows(can_undo=True, failures=3, **editor)
        == []
    )
    ((label, text),) = retry_rows(can_undo=False, failures=3, **editor)
    assert (label, command in text) == ("To retry", True)
