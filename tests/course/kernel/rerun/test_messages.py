"""Tests the cards about a rollback, for each kind of change, loss and obstacle."""

import pytest

from aurora_lab.common.changes import UNREADABLE, Change, Preview, Verb
from aurora_lab.course.kernel.rerun import messages
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCell

ANSWER = LessonCell("answer-05-1", 1, "answer", "05.1", "")
GIVEN = LessonCell("first", 0, "given", "", "")


def shop(verb: Verb, *other: str) -> Change:
    return Change(verb, "cluster", "shop", "us-west-2", *other)


def setting(noun: str, name: str = "") -> Change:
    return Change(Verb.SETTING, noun, name)


PREVIEWS = {
    "nothing": Preview(),
    "resources": Preview(
        changes=(
            shop(Verb.CHANGED),
            Change(Verb.WRITTEN, "cluster", "far", "eu-west-1"),
            Change(Verb.RENAMED, "snapshot", "old", other_name="new"),
            Change(Verb.DELETED, "instance", "shop-1"),
            Change(Verb.CREATED, "instance", "shop-2"),
            Change(Verb.CREATED, "instance", "shop-3"),
            shop(Verb.STORAGE_FAULT),
        ),
        kept=(shop(Verb.PROTECTED), Change(Verb.USED_BY, "subnet group", "net", "", "cluster", "mine")),
    ),
    "promotion": Preview(changes=(shop(Verb.CHANGED, "a promotion"), shop(Verb.WRITTEN))),
    "settings": Preview(changes=(shop(Verb.CHANGED), *map(setting, ("clock", "replica-lag", "global-lag")))),
    "outages": Preview(
        changes=(setting("az", "us-west-2a"), setting("region", "eu-west-1"), setting("network", "eu-west-1"))
    ),
    "losses": Preview(
        losses=(
            *(shop(verb) for verb in (Verb.CREATED, Verb.CHANGED, Verb.DELETED)),
            *(shop(Verb.WRITTEN, noun, "orders") for noun in ("rows", "data", UNREADABLE, "table")),
        )
    ),
}
REASONS = [verb for verb in Verb if list(Verb).index(verb) >= list(Verb).index(Verb.USED_BY)]


@pytest.mark.parametrize("name", PREVIEWS)
def test_cards_before_and_after_a_rollback(assert_expected, name: str) -> None:
    cards = [
        messages.question_card(ANSWER, ["05.2", "05.3"], PREVIEWS[name], is_skipped=False),
        messages.question_card(GIVEN, [], PREVIEWS[name], is_skipped=True),
        messages.undone_card(PREVIEWS[name], ["05.2"], has_later_runs=True, repeats_above=True),
        messages.undone_card(PREVIEWS[name], [], has_later_runs=False, repeats_above=False),
    ]
    assert [bool(card.rerun_button) for card in cards] == [True, True, False, False]
    assert_expected("\n".join(map(repr, cards)))


def test_card_explains_each_obstacle(assert_expected) -> None:
    previews = [Preview(obstacles=(shop(verb, "cluster", "mine"),)) for verb in REASONS]
    cards = [messages.question_card(ANSWER, [], preview, is_skipped=False) for preview in previews]
    cards.append(messages.question_card(GIVEN, [], Preview(has_copy=False), is_skipped=False))
    cards += [messages.not_undone_card(cell, "A reason.") for cell in (ANSWER, GIVEN)]
    assert_expected("\n".join(map(repr, cards)))


@pytest.mark.parametrize(("count", "end"), [(20, " and the cluster `shop`"), (21, "`shop` and 1 more")])
def test_long_list_of_losses_is_cut(count: int, end: str) -> None:
    text = messages.list_losses([shop(Verb.CREATED)] * count)
    assert (text.count("shop"), text.endswith(end)) == (20, True)
