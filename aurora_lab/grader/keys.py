"""Keys of pytest's stashes, where the plugin, a notebook and its items share data."""

from __future__ import annotations

from typing import Any

import pytest

REPORT = pytest.StashKey[dict[str, Any]]()
"""What `--grade-report` writes: the level of confinement, the results, and each notebook's expected number of them."""
ITEM_PLACES = pytest.StashKey[int]()
HAS_RESULT = pytest.StashKey[bool]()
"""Whether an item has a line in the report."""
