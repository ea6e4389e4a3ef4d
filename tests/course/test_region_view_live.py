"""Tests what a check's view of a running region returns for resources that don't exist."""

from datetime import UTC, datetime

import pytest

from aurora_lab.course.region_view import Login, RegionView, SqlError
from support.live.region import LocalRegion

pytestmark = [pytest.mark.extended, pytest.mark.user]

LOGIN = Login("ann", "secret", "orders")
LOOKUPS = {
    **dict.fromkeys(("cluster", "instance", "global_cluster", "subnet_group", "parameters"), ()),
    **dict.fromkeys(("branches", "backtracks", "capacity", "metered_usage", "find_renamed_cluster"), ()),
    **dict.fromkeys(("alarm", "key_state", "scalable_target", "dsql_transactions"), ()),
    "logs": (2,),
    "has_master_password": ("secret",),
    "can_log_in_to_mysql": (LOGIN,),
}
SEARCHES = {
    **dict.fromkeys(("instances", "endpoints", "events", "engine_versions", "security_groups"), ()),
    **dict.fromkeys(("scaling_policies", "scaling_activities", "cooldowns", "connections"), ()),
    "metric": ("CPUUtilization", datetime.now(UTC)),
}


@pytest.mark.parametrize("name", ["no-such-thing", "No such_thing!"])
def test_missing_resource_is_none_and_never_a_dead_region(region: LocalRegion, name: str) -> None:
    view = RegionView.from_home(region.home)
    lookups = {method: getattr(view, method)(name, *more) for method, more in LOOKUPS.items()}
    assert lookups == dict.fromkeys(LOOKUPS)
    sizes = {method: len(getattr(view, method)(name, *more)) for method, more in SEARCHES.items()}
    assert sizes == dict.fromkeys(SEARCHES, 0)
    assert view.security_groups_by_id([name]) == []
    for query in (view.sql, view.mysql, view.query_dsql):
        with pytest.raises(SqlError):
            query(name, "select 1")


def test_security_group_is_found_beside_a_missing_one(region: LocalRegion) -> None:
    view = RegionView.from_home(region.home)
    group = view.security_groups("default")[0]["GroupId"]
    assert [item["GroupId"] for item in view.security_groups_by_id([group, "sg-0123456789abcdef0"])] == [
        group
    ]
