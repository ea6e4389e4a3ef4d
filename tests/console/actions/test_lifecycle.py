"""Tests of adding a reader, failing over, stopping and deleting."""

import pytest

from support.console_client import CONFIRMED, ConsoleClient
from support.fakes.region import FakeRegion
from support.waiting import eventually


def test_reader_is_added_and_becomes_the_writer_in_a_failover(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_cluster("shop", 2)
    console_client.act("add-reader?cluster=shop", {"Priority": "tier-9"})
    fake_lab.wait_for_status("shop")
    reader = fake_lab.describe_instance("shop-instance-1")
    assert (reader["DBInstanceClass"], reader["PromotionTier"]) == ("db.r6g.large", 9)
    assert reader["PerformanceInsightsEnabled"]
    result = console_client.get("actions/failover?instance=shop-instance-1").submit()
    assert [block["data-title"] for block in result.soup.select("details.code")] == ["Fail over shop"]
    eventually(lambda: fake_lab.writer_id("shop") == "shop-instance-1", "the selected reader is the writer")


@pytest.mark.extended
def test_first_serverless_reader_sets_the_clusters_capacity(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_cluster("shop")
    console_client.act("add-reader?cluster=shop", {"DB instance class": "Serverless v2"})
    assert fake_lab.describe_instance("shop-instance-1")["DBInstanceClass"] == "db.serverless"


def test_cluster_without_instances_gets_no_reader(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_cluster("shop", 0)
    assert "aws rds create-db-instance" in console_client.get("actions/add-reader?cluster=shop").error


def test_stop_needs_the_acknowledgement_and_start_undoes_it(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_cluster("shop")
    page = console_client.get("actions/stop?cluster=shop").press()
    assert "Select this to continue" in page.error
    page.submit({"I understand that it starts again by itself after 7 days": True})
    fake_lab.wait_for_status("shop", "stopped")
    console_client.get("clusters/shop").follow("Start").submit()
    fake_lab.wait_for_status("shop")


def test_delete_needs_its_words_and_an_empty_cluster_and_takes_a_final_snapshot(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_cluster("shop")
    assert "delete me" in console_client.get("actions/delete?instance=shop-1").press().error
    assert (
        "still contains DB instances"
        in console_client.get("actions/delete?cluster=shop").fill(CONFIRMED).press().error
    )
    console_client.act("delete?instance=shop-1", CONFIRMED)
    console_client.act("delete?cluster=shop", CONFIRMED)
    eventually(lambda: not fake_lab.rds("DescribeDBClusters")["DBClusters"], "the cluster is deleted")
    assert console_client.get("snapshots").rows("#manual-snapshots")[0][0] == "shop-final-snapshot"


def test_rds_instance_fails_over_by_rebooting(console_client: ConsoleClient, fake_lab: FakeRegion) -> None:
    zone = fake_lab.create_rds_instance(MultiAZ=True)["AvailabilityZone"]
    console_client.act("reboot?instance=pg", {"Reboot with failover": True})
    eventually(lambda: fake_lab.describe_instance()["AvailabilityZone"] != zone, "the standby has taken over")


@pytest.mark.extended
def test_read_replica_is_listed_under_its_source_until_it_is_promoted(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_rds_instance()
    console_client.act("create-read-replica?instance=pg")
    fake_lab.wait_for_instance("pg-replica-1")
    assert console_client.get("databases").text("tr.depth-1 .role") == "Replica"
    console_client.get("instances/pg-replica-1").follow("Promote").submit()
    eventually(lambda: not console_client.get("databases").text("tr.depth-1"), "the replica stands alone")
