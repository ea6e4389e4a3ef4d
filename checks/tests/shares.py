"""A share of the tests, as `--share=2/4`: what is too much for each run of CI is proved by several runs in turn.

pytest-split would divide by time alone: in ten groups, 14 of 53 files and each lesson's run would be made ready twice
or more often (`--collect-only -m ci --splits 10`).
"""

from __future__ import annotations

import re

import pytest

from side_by_side import unit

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
    """What a test stays together with."""
    runs = [name for name in RUNS if name in getattr(item, "fixturenames", ())]
    return unit(item.nodeid), runs[0] if runs else ""


def deal(items: list[pytest.Item], share: str) -> list[pytest.Item]:
    """Leave one share in `items`, and return the others. All shares together are all tests. Raises NoShareError."""
    number, shares = parsed(share)
    # By what they run first: a share with several whole lessons would take twice as long as the others.
    hands = sorted({hand(item) for item in items}, key=lambda found: (found[1], found[0]))
    places = {name: place for place, name in enumerate(hands)}
    others = [item for item in items if places[hand(item)] % shares != number - 1]
    items[:] = [item for item in items if places[hand(item)] % shares == number - 1]
    return others
