"""A share of the tests, as `--share=2/4`: what is too much for each run of CI is proved by several runs in turn.

pytest-split would divide by time alone, which has to be measured first, and several shares would each make the same
lesson's run ready. Here the tests are dealt like cards, so that each share gets as many of each kind and of each file.
"""

from __future__ import annotations

import re

import pytest

from support.side_by_side import unit

RUNS = ("proof", "slipped", "untouched", "on_containers")
"""Fixtures that run a lesson's notebook: every test with the same one looks at the same run."""


class NoShareError(ValueError):
    """The option cannot be read."""


def parsed(text: str) -> tuple[int, int]:
    """Which share of how many. Raises NoShareError."""
    found = re.fullmatch(r"(\d+)/(\d+)", text)
    if found is None or not 1 <= int(found[1]) <= int(found[2]):
        raise NoShareError(
            f"--share wants two numbers, as --share=2/4: the second of four. This is {text!r}."
        )
    return int(found[1]), int(found[2])


def hand(item: pytest.Item) -> tuple[str, str]:
    """What a test stays together with: the kind of what it shares with others, and the name of them all."""
    runs = [name for name in RUNS if name in getattr(item, "fixturenames", ())]
    if runs:
        return runs[0], unit(item.nodeid)
    fixtures = item._fixtureinfo.name2fixturedefs.values()  # type: ignore[attr-defined]
    if any(overriding[-1].scope == "module" for overriding in fixtures):
        return "a fixture of its file", unit(item.nodeid)
    return "nothing", item.nodeid


def deal(items: list[pytest.Item], share: str) -> list[pytest.Item]:
    """Leave one share in `items`, and return the others. All shares together are all tests. Raises NoShareError."""
    number, shares = parsed(share)
    # Neighbors in this order take about as long as each other, and go to different shares.
    hands = sorted({hand(item) for item in items})
    places = {name: place for place, name in enumerate(hands)}
    others = [item for item in items if places[hand(item)] % shares != number - 1]
    items[:] = [item for item in items if places[hand(item)] % shares == number - 1]
    return others
