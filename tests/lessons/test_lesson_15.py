"""Tests lesson 15's checks on a fake region, for answers that would take a whole upgrade to reach on a real one."""

from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places

pytestmark = pytest.mark.extended

LESSON = load_lesson(find_places().checks_path("15"))
CLUSTER = {
    "DBClusterIdentifier": "depot",
    "Status": "available",
    "EngineVersion": "18.6",
    "DBClusterMembers": [{"DBInstanceIdentifier": "depot-1", "IsClusterWriter": True}],
}
DEPLOYMENT = {"Status": "AVAILABLE", "Source": "arn:cluster:depot", "Target": "arn:cluster:depot-green-new"}


def fake_region(clusters: list[str], rows_by_keyword: dict[str, list[Any]]) -> Any:
    """Return a region whose clusters are upgraded, and answer a query with the rows of a word in it."""
    return SimpleNamespace(
        cluster=lambda name: CLUSTER if name in clusters else None,
        instance=lambda _name: {"DBInstanceStatus": "available"},
        engine_versions=lambda _engine: {"17.11", "18.6"},
        events=lambda _name: [],
        blue_green_deployments=lambda: [DEPLOYMENT],
        status=lambda: {"clusters": [{"id": name} for name in clusters]},
        sql=lambda _instance, query, *_values, **_options: next(
            rows for keyword, rows in rows_by_keyword.items() if keyword in query
        ),
    )


def check_nightly_jobs(count: str, tidy_up: str) -> str:
    jobs = [("count", count), ("tidy up", tidy_up)]
    rows: dict[str, list[Any]] = {"udt_name": [], "'call'": [(1,)], "from nightly": jobs}
    return str(LESSON["15.2"].check(fake_region(["rehearsal"], rows), {}).seen)


@pytest.mark.parametrize("form", ["{}", "{}()", "public.{}", "public.{}()"])
def test_function_names_pass_with_schema_or_argument_list(form: str) -> None:
    assert "intact" in check_nightly_jobs(form.format("count_parcels"), form.format("forget_scans"))


@pytest.mark.parametrize("calls", [("16645", "16646"), ("forget_scans", "count_parcels")])
def test_object_ids_and_swapped_names_are_lost_jobs(calls: tuple[str, str]) -> None:
    with pytest.raises(Mistake) as raised:
        check_nightly_jobs(*calls)
    assert raised.value.name == "jobs-lost"
    assert f"`{calls[0]}` for the job `count`" in raised.value.seen


def test_green_cluster_left_without_delete_target_is_a_mistake() -> None:
    clusters = ["depot", "rehearsal", "depot-green-new"]
    jobs = [("count", "count_parcels"), ("tidy up", "forget_scans")]
    rows: dict[str, list[Any]] = {"udt_name": [], "pg_attribute": [(1,)], "from nightly": jobs}
    assert "in sync" in LESSON["15.4"].check(fake_region(clusters, rows), {}).seen
    with pytest.raises(Mistake) as raised:
        LESSON["15.4"].check(fake_region([*clusters, "depot-green-old"], rows), {})
    assert (raised.value.name, "`depot-green-old`" in raised.value.seen) == ("green-left", True)
