"""Tests that no action is added to the console without a test that clicks it and runs its code."""

import re
from pathlib import Path

from aurora_lab.console.actions.registry import ACTIONS

WITHOUT_CODE = {"get-token"}
"""A token is signed locally, without a call."""


def test_every_action_is_performed_by_a_browser_test() -> None:
    source = "".join(file.read_text(encoding="utf-8") for file in Path(__file__).parent.glob("test_*.py"))
    assert set(re.findall(r'\.perform\(\s*"([\w-]+)"', source)) == set(ACTIONS) - WITHOUT_CODE
