"""Takes the last two exercises of lesson 16 in Chromium, with plausible wrong answers first."""

from __future__ import annotations

import pytest

from aurora_lab.course.formats.lesson_source import read_source, strip_solution_markers
from aurora_lab.course.places import find_places
from support.course.browser import show_optional_sections
from support.course.browser_learner import open_as_learner

pytestmark = [pytest.mark.slow, pytest.mark.browser, pytest.mark.timeout(1800)]

OF_CLUSTER = '{"Name": "DBClusterIdentifier", "Value": "pizza"},'
ROLE = '{"Name": "Role", "Value": "WRITER"},'
DROP = "select pg_drop_replication_slot('search')"
MISTAKES = {
    "16.8": [
        (
            {"SnsTopicArn=topic": 'SnsTopicArn=topic, SourceType="db-instance"'},
            "No subscription sends a failover",
        ),
        (
            {OF_CLUSTER: '{"Name": "DBInstanceIdentifier", "Value": "pizza-1"},', ROLE: ""},
            "The writer is pizza-2",
        ),
        (
            {OF_CLUSTER: '{"Name": "DBInstanceIdentifier", "Value": "pizza-2"},', ROLE: ""},
            "the next failover",
        ),
    ],
    "16.9": [
        ({DROP: "vacuum freeze"}, "still exists"),
        ({"'search'": "'warehouse'"}, "still exists"),
    ],
}
"""Replacements in the solution, and what the card says then."""


def test_wrong_answers_get_their_cards_and_corrected_ones_pass():
    cells = [cell for cell in read_source(find_places().source_path("16")).cells if cell.kind == "code"]
    first = next(number for number, cell in enumerate(cells) if "create_pager" in cell.source)
    checks = {cell.exercise: cell for cell in cells if cell.role == "check"}
    with open_as_learner("16") as learner:
        show_optional_sections(learner.page)
        for cell in (cells[0], *cells[first:]):
            if cell.role == "prediction":
                learner.predict(cell)
            elif cell.role == "given":
                assert "Traceback" not in learner.run(cell)
            elif cell.role == "answer":
                solution = strip_solution_markers(cell.source)
                for replacements, message in MISTAKES[cell.exercise]:
                    source = solution
                    for old, new in replacements.items():
                        source = source.replace(old, new)
                    learner.run(cell, source)
                    assert message in learner.run(checks[cell.exercise])
                learner.run(cell, solution)
                assert "passed" in learner.run(checks[cell.exercise])
