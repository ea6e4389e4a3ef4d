"""Two lasting faults of a kind at once: each begins and ends without affecting the other."""

import pytest

from aurora_lab.emulator.controlplane.lab_api.faults import FAULT_KINDS, apply_fault
from aurora_lab.emulator.controlplane.state.outages import failed_regions, isolated_regions, zone_outages
from support.fakes.region import OTHER_REGION, start_two_fake_regions

CLUSTERS = ("one", "two")
REGIONS = ("us-west-2", OTHER_REGION)


def is_frozen(region, name):
    plane = region.cluster_plane(name.partition("-")[0])
    return plane.find_server(region.store.get("DBInstance", name)["DbiResourceId"]).frozen


def is_pinned(region, name):
    return region.describe_cluster(name)["Endpoint"] in region.frontend.resolver._pinned


def is_held(region, name):
    hold = region.router._outages._holds.get(region.describe_cluster(name)["Endpoint"])
    return bool(hold and hold.seconds)


FAULTS = {
    "az": ("pause", ("us-west-2b", "us-west-2c"), lambda region, name: name in zone_outages(region)),
    "instance": ("pause", ("one-1", "two-1"), is_frozen),
    "network": ("cut", REGIONS, lambda region, name: name in isolated_regions(region)),
    "region": ("kill", REGIONS, lambda region, name: name in failed_regions(region)),
    "dns": ("keep", CLUSTERS, is_pinned),
    "downtime": ("hold", CLUSTERS, is_held),
}
"""By kind: the action, two targets, and whether a target has the fault."""


# Fake storage nodes have no state. The quorum's tests fail several real ones at once.
@pytest.mark.parametrize("kind", [kind for kind in FAULT_KINDS if kind != "storage-node"])
def test_faults_of_two_targets_are_independent(tmp_path, kind):
    action, targets, has_fault = FAULTS[kind]
    first, second = targets
    with start_two_fake_regions(tmp_path) as (region, _):
        for name in CLUSTERS:
            region.create_cluster(name)
        region.stop_controllers()

        def send(name, action):
            apply_fault(region, {"kind": kind, "name": name, "action": action, "seconds": 60})
            return [target for target in targets if has_fault(region, target)]

        assert send(first, action) == [first]
        assert send(second, action) == [first, second]
        assert send(second, action) == [first, second]
        assert send(second, "undo") == [first]
        assert send(second, "undo") == [first]
        assert send(first, "undo") == []


def test_event_says_that_an_az_is_back_only_if_it_was_down(fake_region):
    fake_region.create_cluster("shop", instances=0)
    for action in ("undo", "kill", "undo"):
        apply_fault(fake_region, {"kind": "az", "name": "us-west-2a", "action": action})
    events = fake_region.rds("DescribeEvents", SourceType="db-cluster", SourceIdentifier="shop")["Events"]
    assert [item["Message"] for item in events if item["Message"].startswith("AZ ")] == [
        "AZ us-west-2a wasn't down, and all of its storage nodes are up now.",
        "AZ us-west-2a is out (killed).",
        "AZ us-west-2a is back.",
    ]
