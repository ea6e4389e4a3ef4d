"""Tests of the phrases that messages share."""

import pytest

from aurora_lab.common.wording import pluralize


@pytest.mark.parametrize(("count", "phrase"), [(0, "0 rows"), (1, "1 row"), (2, "2 rows")])
def test_only_one_is_singular(count: int, phrase: str) -> None:
    assert pluralize(count, "row") == phrase
