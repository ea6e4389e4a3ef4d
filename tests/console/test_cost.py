"""Tests the estimate on the page Create database. A month has 730 hours, and a volume is assumed to have 20 GB."""

import pytest

from support.console_client import ConsoleClient, text_of

pytestmark = pytest.mark.extended

MINIMUM, MAXIMUM = "Minimum capacity (ACUs)", "Maximum capacity (ACUs)"
PAUSED_TO_TWO_ACUS = [
    ["Item", "At 0 ACUs", "At 2 ACUs"],
    ["Serverless", "$0.00", "$175.20"],  # $0.12 for an ACU-hour
    ["Volume", "$2.00", "$2.00"],
    ["Total", "$2.00", "$177.20"],
]


@pytest.mark.parametrize(
    ("method", "values", "table"),
    [
        pytest.param("express", {MINIMUM: 0, MAXIMUM: 2}, PAUSED_TO_TWO_ACUS, id="pauses"),
        pytest.param("express", {MINIMUM: -1, MAXIMUM: 2}, PAUSED_TO_TWO_ACUS, id="negative minimum"),
        pytest.param(
            "express",
            {MINIMUM: 2, MAXIMUM: 2},
            [["Item", "At 2 ACUs"], ["Serverless", "$175.20"], ["Volume", "$2.00"], ["Total", "$177.20"]],
            id="fixed capacity",
        ),
        pytest.param(
            "easy",
            {"Production": True},
            [
                ["Item", "Per month"],
                ["db.r7g.large, I/O-Optimized (2 instances)", "$523.85"],  # each at 1.3 times $0.276
                ["Volume, I/O-Optimized", "$4.50"],
                ["Database Insights Advanced (2 instances)", "$36.50"],
                ["Total", "$564.85"],
            ],
            id="Aurora with a reader",
        ),
        pytest.param(
            "easy",
            {"PostgreSQL": True, "Production": True},
            [
                ["Item", "Per month"],
                ["db.m6g.large Multi-AZ", "$232.14"],
                ["Gp3 storage Multi-AZ", "$46.00"],  # 200 GB at $0.23
                ["Total", "$278.14"],
            ],
            id="RDS with a standby",
        ),
    ],
)
def test_estimate_lists_every_item_of_its_total(
    console_client: ConsoleClient, method: str, values: dict[str, object], table: list[list[str]]
) -> None:
    page = console_client.get(f"actions/create-database?method={method}").fill(values)
    rows = page.soup.select("table:has(tfoot) tr")
    assert [list(map(text_of, row.select("th, td"))) for row in rows] == table
    assert ("for 20 GB of data" in page.text()) == ("PostgreSQL" not in values)
