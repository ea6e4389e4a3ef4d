"""Tests of adding a Region, which the fake servers can do without replicating."""

import pytest

from aurora_lab.emulator.controlplane.global_databases.links import ReplicationLinks
from support.console_client import ConsoleClient, text_of
from support.fakes.region import OTHER_REGION, FakeRegion, open_other_region


@pytest.mark.extended
def test_add_region_creates_the_global_database_and_a_secondary_cluster(
    console_client: ConsoleClient, fake_lab: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Fake servers have no WAL receiver.
    monkeypatch.setattr(ReplicationLinks, "is_streaming", lambda *_: True)
    fake_lab.create_cluster("shop")
    other = open_other_region(fake_lab)
    other.stop_controllers()
    result = console_client.act("add-region?cluster=shop", {"Secondary Region": OTHER_REGION})
    assert result.code().count(f"--region {OTHER_REGION}") == 4
    for region in ("us-west-2", OTHER_REGION):
        rows = console_client.get(f"/{region}/databases").rows("#tree")
        assert [(row[1], row[3]) for row in rows] == [
            ("shop-global", "Global database"),
            ("shop", "Primary cluster"),
            ("shop-1", "Writer instance"),
            ("shop-eu-west-1", "Secondary cluster"),
            ("shop-eu-west-1-instance-1", "Reader instance"),
        ]
    options = (
        console_client.get("actions/add-region?global=shop-global")
        .control("Secondary Region")
        .select("option")
    )
    assert {"us-west-2", OTHER_REGION}.isdisjoint(map(text_of, options))
    page = console_client.get("actions/switch-over?global=shop-global")
    assert page.press().error.startswith("SwitchoverGlobalCluster failed: InvalidDBClusterStateFault")
    assert (
        page.fill({"Failover (allow data loss)": True})
        .press()
        .error.startswith("FailoverGlobalCluster failed")
    )


def test_refused_secondary_leaves_no_global_database(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_cluster("shop")
    open_other_region(fake_lab)
    page = (
        console_client.get("actions/add-region?cluster=shop")
        .fill({"DB cluster identifier": "not valid"})
        .press()
    )
    assert "DBClusterIdentifier" in page.error
    assert fake_lab.rds("DescribeGlobalClusters")["GlobalClusters"] == []
