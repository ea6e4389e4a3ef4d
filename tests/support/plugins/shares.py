"""Splits the tests into shares (shards), as in `--share=2/4`, so that successive CI runs cover them all.

pytest-split doesn't fit: it divides only by duration, which has to be measured first, and several of its shares would
each run the same lesson's notebook. Here the tests are assigned round-robin, so that the shares get equally many of
each kind and file.
"""

from __future__ import annotations

import re

import pytest

from support.plugins.scheduling import work_unit

NOTEBOOK_RUN_FIXTURES = ("grade_solved", "slip_verdicts", "grade_untouched", "grade_on_containers")
"""Fixtures that run a lesson's notebook. All tests that use the same one share that run."""


class InvalidShareError(ValueError):
    """The option's value is not of the form K/N."""


def parse_share(text: str) -> tuple[int, int]:
    """Parse K/N into the share's number and the number of shares. Raise InvalidShareError if it is malformed."""
    match = re.fullmatch(r"(\d+)/(\d+)", text)
    if match is None or not 1 <= int(match[1]) <= int(match[2]):
        raise InvalidShareError(
            f"--share must be two numbers, such as --share=2/4 for the second of four shares, not {text!r}."
        )
    return int(match[1]), int(match[2])


def group_key(item: pytest.Item) -> tuple[str, str]:
    """Return a key that is equal for tests that must stay in the same share.

    Its first part says what the tests have in common. Its second is their work unit, or the ID of a test that stands
    alone.
    """
    runs = [name for name in NOTEBOOK_RUN_FIXTURES if name in getattr(item, "fixturenames", ())]
    if runs:
        return runs[0], work_unit(item.nodeid)
    fixtures = item._fixtureinfo.name2fixturedefs.values()  # type: ignore[attr-defined]
    if any(overriding[-1].scope == "module" for overriding in fixtures):
        return "a fixture of its file", work_unit(item.nodeid)
    return "nothing", item.nodeid


def select_share(items: list[pytest.Item], share: str) -> list[pytest.Item]:
    """Keep one share in `items`, and return the other tests. Raise InvalidShareError if `share` is malformed."""
    number, shares = parse_share(share)
    # Groups that are adjacent in sorted order take about equally long, so dealing them out in turn balances the
    # shares.
    groups = sorted({group_key(item) for item in items})
    positions = {name: position for position, name in enumerate(groups)}
    deselected = [item for item in items if positions[group_key(item)] % shares != number - 1]
    items[:] = [item for item in items if positions[group_key(item)] % shares == number - 1]
    return deselected
