"""Keys of the pytest stashes through which the plugin, notebooks and items share data."""

from typing import Any

import pytest

REPORT_KEY = pytest.StashKey[dict[str, Any]]()
"""The data for `--grade-report`: the sandbox level, the results, and the expected number of results per notebook."""
POSITION_KEY = pytest.StashKey[int]()
"""An item's position in its notebook."""
HAS_RESULT_KEY = pytest.StashKey[bool]()
"""Whether an item adds a result to the report."""
