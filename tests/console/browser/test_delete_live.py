"""Deletes a cluster by clicking. The servers are real, because fake ones have no backup to take a snapshot from."""

import pytest
from playwright.sync_api import expect

from aurora_lab.common.home import Home
from aurora_lab.testing.temporary_region import aws_client
from support.console.accessibility import find_violations
from support.console.regions import create_cluster, real_region
from support.console.replay import Recorder

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(600)]

CONFIRMATION = {"To confirm, type delete me": "delete me"}


def test_delete_needs_its_confirmation_and_can_keep_a_snapshot_and_the_backups(recorder: Recorder) -> None:
    def prepare(home: Home) -> None:
        rds = aws_client(home)
        subnets = rds.describe_db_subnet_groups()["DBSubnetGroups"][0]["Subnets"]
        ids = [subnet["SubnetIdentifier"] for subnet in subnets]
        rds.create_db_subnet_group(
            DBSubnetGroupName="mine", DBSubnetGroupDescription="of a test", SubnetIds=ids
        )
        create_cluster(home, DBSubnetGroupName="mine")

    with recorder.record_and_replay(prepare, start_region=real_region) as console:
        console.choose_action("shop-1", "Delete")
        console.press("Delete")
        expect(console.error).to_contain_text("Type the words delete me")
        console.fill(CONFIRMATION)
        assert console.perform("delete", "Delete")["DBInstances"] == {}

        console.choose_action("shop", "Delete")
        console.fill({"Retain automated backups": True, **CONFIRMATION})
        state = console.perform("delete", "Delete")
        assert (state["DBClusters"], list(state["DBClusterSnapshots"])) == ({}, ["shop-final-snapshot"])
        assert state["DBClusterAutomatedBackups"]["shop"]["Status"] == "retained"

        console.navigate("Automated backups")
        assert find_violations(console.page) == []
        console.follow("Delete shop")
        assert find_violations(console.page) == []
        assert console.perform("delete-backup", "Delete")["DBClusterAutomatedBackups"] == {}

        console.navigate("Subnet groups")
        console.follow("Delete mine")
        assert list(console.perform("delete-subnet-group", "Delete")["DBSubnetGroups"]) == ["default"]
