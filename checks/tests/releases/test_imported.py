"""The lessons and checks of each release find what they import."""

from __future__ import annotations

from importlib import import_module

import pytest

# By module of aurora_lab, from 0f9fba8, e6aeac2, 361d4cf6 and 0f7fcccb. (`lab` would start a region.)
IMPORTED = {
    "cli.hub_spawner": "ForkingSpawner",  # by the settings of a JupyterHub
    "cluster.quorum": "NAMES",
    "course.classroom": "NoClassError as_json chosen end_regions for_the_room homes look",
    "course.exercises": "Copied Evidence Mistake Passed Prediction Wrong exercise need need_lines",
    "course.on_call.incidents": "INCIDENTS culprit",
    "course.on_call.tables": "BUILT LOOKUPS MIGRATION TILLS USERS",
    "course.on_call.work": "PAID_LATE",
    "course.region_view": "Document Login RegionGoneError RegionView Row SqlError",
    "course.stages.lesson_10": "",
    "course.stages.lesson_16": "BUILT INCIDENTS LOOKUPS MIGRATION PAID_LATE TILLS USERS culprit",
    "models.availability": "Placement Rates lost_within mean_time_to_loss simulate_times_to_loss",
    "models.billing": "BreakEven ClusterUsage Curve MINIMUM_HOURS NOTHING bill break_even shown",
    "models.break_even": "BreakEven break_even",
    "models.choice": "CANDIDATES RULES choose deciding rules_out",
    "models.curves": "Curve",
    "models.lsn": "pgcl vcl vdl",
    "models.money": "shown",
    "models.plan": "PlanError read_plan",
    "models.plan_table": "PlanError",
    "models.price_book": "PriceBookError price_book",
    "models.quorum": "AURORA",
    "models.serverless": "State bounds next_second",
    "models.target_tracking": "HIGH_POINTS LOW_POINTS LOW_SHARE",
    "models.usage": "ClusterUsage MINIMUM_HOURS NOTHING",
    "models.write_path": "Comparison LogOnly PAPER_IOS PAPER_SECONDS PAPER_TRANSACTIONS PageWrites",
    "region.rds.orderable": "SERVERLESS instance_class",
    "region.records.engines": "SERVERLESS instance_class",
    "region.records.orderable": "SERVERLESS instance_class",
    "view.bill_picture": "bill_image",
}


@pytest.mark.parametrize("module", IMPORTED)
def test_a_released_lesson_finds_it(module: str) -> None:
    found = import_module(f"aurora_lab.{module}")
    assert [name for name in IMPORTED[module].split() if not hasattr(found, name)] == []
