"""Tests that a course folder of any release still finds the methods that it calls on a scenario."""

from __future__ import annotations

import re

import pytest

from aurora_lab.compat.names import CLASS_ATTRIBUTES
from support import ROOT
from support.releases.commits import NEWEST_RELEASE, RELEASES
from support.releases.notebooks import find_released_text

SCENARIOS = "aurora_lab/course/scenarios"
DEFINITION = r"def [a-z][a-z0-9_]*"

pytestmark = pytest.mark.extended


@pytest.mark.parametrize("release", RELEASES)
def test_scenario_method_that_a_release_calls_still_exists(release):
    calls = find_released_text(
        release, r"\.[a-z][a-z0-9_]*\(", "checks/*.py", "solutions/[0-9]*.py", ":!checks/tests"
    )
    offered = {
        text.removeprefix("def ") for text in find_released_text(NEWEST_RELEASE, DEFINITION, SCENARIOS)
    }
    needed = offered & {text.strip(".(") for text in calls}
    source = "".join(path.read_text(encoding="utf-8") for path in (ROOT / SCENARIOS).glob("*.py"))
    current = {text.removeprefix("def ") for text in re.findall(DEFINITION, source)}
    aliases = {name for classes in CLASS_ATTRIBUTES.values() for names in classes.values() for name in names}
    assert needed
    assert needed - current - aliases == set()
