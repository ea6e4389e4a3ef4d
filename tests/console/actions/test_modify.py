"""Tests of Modify and its summary."""

import pytest

from support.console_client import PASSWORD, ConsoleClient
from support.fakes.region import FakeRegion
from support.waiting import eventually

pytestmark = pytest.mark.extended


def test_summary_lists_the_changes_and_only_they_are_sent(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_cluster("shop", DeletionProtection=True)
    changes = {
        "Enable deletion protection": False,
        "New master password": PASSWORD,
        "Confirm master password": PASSWORD,
    }
    summary = console_client.get("actions/modify?cluster=shop").fill(changes).press("Continue")
    assert [row[:3] for row in summary.rows("#summary")] == [
        ["New master password", "–", "********"],
        ["Enable deletion protection", "On", "Off"],
    ]
    assert not summary.press("Back").control("Enable deletion protection").has_attr("checked")
    assert fake_lab.describe_cluster("shop")["DeletionProtection"]

    fake_lab.rds("ModifyDBCluster", DBClusterIdentifier="shop", BackupRetentionPeriod=9)
    result = summary.press("Modify cluster")
    cluster = fake_lab.describe_cluster("shop")
    assert (cluster["DeletionProtection"], cluster["BackupRetentionPeriod"]) == (False, 9)
    assert '--master-user-password="$PGPASSWORD"' in result.code()


def test_new_class_waits_unless_it_is_applied_immediately(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_cluster("shop")
    console_client.act("modify?instance=shop-1", {"DB instance class": "db.r7g.xlarge"})
    pending = console_client.get("instances/shop-1?tab=maintenance").rows("#pending-modifications")
    assert pending == [["DBInstanceClass", "db.r7g.xlarge"]]
    console_client.act(
        "modify?instance=shop-1", {"DB instance class": "db.r7g.2xlarge", "Apply immediately": True}
    )
    eventually(
        lambda: fake_lab.describe_instance("shop-1")["DBInstanceClass"] == "db.r7g.2xlarge", "it is resized"
    )


def test_pending_change_is_applied_at_once_without_another_change(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_cluster("shop")
    console_client.act("modify?instance=shop-1", {"DB instance class": "db.r7g.xlarge"})
    summary = console_client.get("actions/modify?instance=shop-1").press("Continue")
    assert summary.rows("#summary")[0][-1].startswith("In the next maintenance window")
    summary = (
        console_client.get("actions/modify?instance=shop-1")
        .fill({"Apply immediately": True})
        .press("Continue")
    )
    assert summary.rows("#summary") == [
        ["DB instance class (pending)", "db.r6g.large", "db.r7g.xlarge", "At once. The instance restarts."]
    ]
    assert "--apply-immediately" in summary.press("Modify DB instance").code()
    eventually(
        lambda: fake_lab.describe_instance("shop-1")["DBInstanceClass"] == "db.r7g.xlarge", "it is resized"
    )


def test_advanced_insights_and_enhanced_monitoring_bring_what_they_need(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_cluster("shop")
    console_client.act("modify?cluster=shop", {"Advanced": True, "Enable Enhanced Monitoring": True})
    cluster = fake_lab.describe_cluster("shop")
    assert (cluster["DatabaseInsightsMode"], cluster["MonitoringInterval"]) == ("advanced", 60)


def test_data_api_has_its_own_call(console_client: ConsoleClient, fake_lab: FakeRegion) -> None:
    fake_lab.create_cluster("shop")
    result = console_client.act("modify?cluster=shop", {"Enable the RDS Data API": True})
    assert fake_lab.describe_cluster("shop")["HttpEndpointEnabled"]
    assert "modify-db-cluster" not in result.code()


@pytest.mark.parametrize("target", ["cluster=shop", "instance=shop-1", "instance=pg"])
def test_untouched_form_has_no_changes(
    console_client: ConsoleClient, fake_lab: FakeRegion, target: str
) -> None:
    fake_lab.create_cluster("shop", ServerlessV2ScalingConfiguration={"MinCapacity": 0.5, "MaxCapacity": 8})
    fake_lab.create_rds_instance()
    summary = console_client.get(f"actions/modify?{target}").press("Continue")
    assert "You haven't changed anything" in summary.text("#summary")
    assert not summary.soup.select("button.primary")
