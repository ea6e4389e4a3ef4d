"""Changes a global database by clicking. The servers are real, because fake ones can't replicate between Regions."""

from functools import partial

import pytest

from support.console.accessibility import find_violations
from support.console.regions import create_cluster, real_region
from support.console.replay import Recorder
from support.console.state import describe_state

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(600)]

NEAR, FAR, GLOBAL = "shop", "shop-eu-west-1", "shop-global"


def test_add_region_switch_over_remove_and_delete(recorder: Recorder) -> None:
    describe = partial(describe_state, other_regions=("eu-west-1",))
    with recorder.record_and_replay(create_cluster, start_region=real_region, describe=describe) as console:
        console.choose_action(NEAR, "Add AWS Region")
        console.fill({"Secondary Region": "eu-west-1"})
        assert list(console.perform("add-region", "Add Region")["eu-west-1 DBInstances"]) == [
            f"{FAR}-instance-1"
        ]
        console.expect_row(GLOBAL, "Available", "Global database", "2 clusters")
        console.expect_row(FAR, "Available", "Secondary cluster")
        console.follow(GLOBAL)
        assert find_violations(console.page) == []

        console.choose_action(GLOBAL, "Switch over or fail over global database")
        assert find_violations(console.page) == []
        console.perform("switch-over", "Confirm")
        console.expect_row(FAR, "Primary cluster")
        console.expect_row(NEAR, "Secondary cluster")

        console.choose_action(GLOBAL, "Switch over or fail over global database")
        console.fill({"Failover (allow data loss)": True})
        console.perform("switch-over", "Confirm")
        console.expect_row(NEAR, "Primary cluster")

        console.choose_action(FAR, "Remove from Global")
        assert find_violations(console.page) == []
        console.perform("remove-from-global", "Remove and promote")
        console.expect_row(FAR, "Available", "Regional cluster")

        console.page.get_by_text("Region:").locator("..").click()
        console.follow(console.page.get_by_role("link", name="us-west-2", exact=True))
        console.choose_action(NEAR, "Remove from Global")
        console.perform("remove-from-global", "Remove and promote")

        console.choose_action(GLOBAL, "Delete")
        console.fill({"To confirm, type delete me": "delete me"})
        assert console.perform("delete", "Delete")["GlobalClusters"] == {}
