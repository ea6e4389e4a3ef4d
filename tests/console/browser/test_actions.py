"""Changes databases by clicking. The shown code must lead to the same state in a fresh region."""

from datetime import UTC, datetime, timedelta
from functools import partial

import pytest
from playwright.sync_api import expect

from aurora_lab.common.home import Home
from aurora_lab.testing.temporary_region import aws_client
from support.console.regions import create_cluster, create_rds_instance
from support.console.replay import Recorder

pytestmark = [pytest.mark.browser, pytest.mark.slow]

CONFIRMATION = {"To confirm, type delete me": "delete me"}
ACKNOWLEDGEMENT = {"I understand that it starts again by itself after 7 days": True}
CLOSED_WINDOW = "{0:%a}:05:00-{0:%a}:05:30".format(datetime.now(UTC) + timedelta(days=3)).lower()
"""A maintenance window that doesn't open during the tests."""


def test_add_reader_failover_reboot_stop_and_start(recorder: Recorder) -> None:
    with recorder.record_and_replay(partial(create_cluster, instances=2)) as console:
        console.choose_action("shop", "Add reader")
        console.fill(
            {"DB instance identifier": "shop-3", "DB instance class": "Serverless v2", "Priority": "tier-9"}
        )
        assert console.perform("add-reader", "Add reader")["DBInstances"]["shop-3"]["PromotionTier"] == 9
        console.expect_row("shop-3", "Available", "Reader instance", "Serverless v2 (0.5–16 ACUs)")

        console.choose_action("shop-3", "Failover")
        console.perform("failover", "Failover")
        console.expect_row("shop-3", "Writer instance")
        console.expect_row("shop-1", "Reader instance")

        console.choose_action("shop-2", "Reboot")
        console.perform("reboot", "Reboot")
        console.open_database("shop-2", "Logs & events")
        expect(console.page.get_by_role("cell", name="DB instance restarted").first).to_be_visible()

        console.choose_action("shop", "Stop temporarily")
        console.fill(ACKNOWLEDGEMENT)
        console.perform("stop", "Stop temporarily")
        console.expect_row("shop", "Stopped")

        console.choose_action("shop", "Start")
        console.perform("start", "Start")
        console.expect_row("shop", "Available")


def test_modify_waits_for_the_window_unless_applied_immediately(recorder: Recorder) -> None:
    def prepare(home: Home) -> None:
        create_cluster(home, PreferredMaintenanceWindow=CLOSED_WINDOW)
        aws_client(home).modify_db_instance(
            DBInstanceIdentifier="shop-1", PreferredMaintenanceWindow=CLOSED_WINDOW
        )

    with recorder.record_and_replay(prepare) as console:
        console.choose_action("shop-1", "Modify")
        console.fill({"DB instance class": "db.r6g.xlarge"})
        console.press("Continue")
        console.expect_row("DB instance class", "db.r6g.large", "db.r6g.xlarge")
        instance = console.perform("modify", "Modify DB instance")["DBInstances"]["shop-1"]
        assert instance["DBInstanceClass"] == "db.r6g.large"
        assert instance["PendingModifiedValues"] == {"DBInstanceClass": "db.r6g.xlarge"}

        console.choose_action("shop-1", "Modify")
        console.fill({"Failover priority": "tier-0"})
        console.press("Continue")
        console.fill({"Apply immediately": True})
        instance = console.perform("modify", "Modify DB instance")["DBInstances"]["shop-1"]
        assert (instance["PromotionTier"], instance["PendingModifiedValues"]) == (0, {})
        console.expect_row("shop-1", "Available", "db.r6g.xlarge")

        console.choose_action("shop", "Modify")
        console.fill({"DB cluster identifier": "store", "Retention period (days)": "9"})
        console.fill({"Enable the RDS Data API": True})
        console.fill_password("New master password")
        console.press("Continue")
        console.press("Back")
        expect(console.field("Retention period (days)")).to_have_value("9")
        console.press("Continue")
        console.fill({"Apply immediately": True})
        cluster = console.perform("modify", "Modify cluster")["DBClusters"]["store"]
        assert (cluster["BackupRetentionPeriod"], cluster["HttpEndpointEnabled"]) == (9, True)


def test_snapshot_restore_and_clone_each_create_a_writer(recorder: Recorder) -> None:
    with recorder.record_and_replay(create_cluster) as console:
        console.choose_action("shop", "Take snapshot")
        console.fill({"Snapshot name": "friday"})
        console.perform("take-snapshot", "Take snapshot")
        console.expect_row("friday", "shop", "Available")

        console.follow("Restore snapshot friday")
        console.fill({"DB instance identifier": "restored"})
        state = console.perform("restore-snapshot", "Restore DB cluster")
        assert state["DBInstances"]["restored"]["DBClusterIdentifier"] == "restored-cluster"

        console.navigate("Snapshots")
        console.follow("Delete friday")
        assert console.perform("delete-snapshot", "Delete")["DBClusterSnapshots"] == {}

        console.choose_action("shop", "Create clone")
        console.fill({"DB instance identifier": "copy"})
        assert "CloneGroupId" in console.perform("create-clone", "Create clone")["DBClusters"]["copy-cluster"]
        console.expect_row("copy", "Available", "Writer instance")

        console.choose_action("shop", "Restore to point in time")
        console.fill({"DB cluster identifier": "earlier"})
        console.perform("restore-to-point-in-time", "Restore to point in time")
        console.expect_row("earlier-instance-1", "Available", "Writer instance")


def test_actions_on_the_tabs_of_a_cluster(recorder: Recorder) -> None:
    with recorder.record_and_replay(partial(create_cluster, instances=2)) as console:
        console.open_database("shop")
        console.follow("Create custom endpoint")
        console.fill({"Endpoint name": "reports", "shop-2": True})
        endpoints = console.perform("create-endpoint", "Create endpoint")["DBClusterEndpoints"]
        (endpoint,) = (item for item in endpoints.values() if item["EndpointType"] == "CUSTOM")
        assert (endpoint["CustomEndpointType"], endpoint["StaticMembers"]) == ("ANY", ["shop-2"])
        console.follow("Delete reports")
        assert len(console.perform("delete-endpoint", "Delete")["DBClusterEndpoints"]) == 2

        console.follow("Add inbound rule")
        console.fill({"Port": "6000", "Source": "10.1.0.0/16"})
        console.perform("add-inbound-rule", "Add rule")
        console.expect_row("10.1.0.0/16", "TCP", "6000")
        console.follow("Remove TCP 6000 10.1.0.0/16")
        assert "10.1.0.0/16" not in str(
            console.perform("remove-inbound-rule", "Remove rule")["SecurityGroups"]
        )

        console.choose_action("shop", "Add replica auto scaling")
        console.fill({"Target value": "42.5", "Maximum capacity": "3"})
        console.perform("auto-scaling", "Add policy")
        console.expect_row("shop-readers", "42.5", "1 to 3")
        console.follow("Delete shop-readers")
        state = console.perform("delete-auto-scaling", "Delete")
        assert (state["ScalingPolicies"], state["ScalableTargets"]) == ({}, {})


def test_pending_maintenance_can_be_scheduled(recorder: Recorder) -> None:
    prepare = partial(create_cluster, PreferredMaintenanceWindow=CLOSED_WINDOW)
    with recorder.record_and_replay(prepare) as console:
        console.open_database("shop", "Maintenance & backups")
        console.follow("Apply at next maintenance window")
        cluster = console.perform("apply-maintenance", "Apply")["DBClusters"]["shop"]
        assert cluster["EngineVersion"] != cluster["PendingModifiedValues"]["EngineVersion"]
        console.expect_row("shop", "next window")


def test_parameter_group_is_created_edited_attached_and_deleted(recorder: Recorder) -> None:
    with recorder.record_and_replay(create_cluster) as console:
        console.navigate("Parameter groups")
        console.follow("Create parameter group")
        console.fill({"Parameter group name": "tuned", "Description": "For reports"})
        console.perform("create-parameter-group", "Create")
        for name, value, method in (
            ("work_mem", "8192", "immediate"),
            ("max_connections", "90", "pending-reboot"),
        ):
            console.page.get_by_role("searchbox").fill(name)
            console.follow(f"Edit {name}")
            console.fill({"Value": value})
            group = console.perform("edit-parameter", "Save changes")["DBClusterParameterGroups"]["tuned"]
            assert group["Parameters"][name]["ApplyMethod"] == method
            console.expect_row(name, value, "Modified")

        for name in ("tuned", "default.aurora-postgresql17"):
            console.choose_action("shop", "Modify")
            console.fill({"DB cluster parameter group": name})
            console.press("Continue")
            assert (
                console.perform("modify", "Modify cluster")["DBClusters"]["shop"]["DBClusterParameterGroup"]
                == name
            )

        console.navigate("Parameter groups")
        console.follow("Delete tuned")
        assert console.perform("delete-parameter-group", "Delete")["DBClusterParameterGroups"] == {}


def test_rds_instance_is_created_replicated_promoted_and_deleted(recorder: Recorder) -> None:
    with recorder.record_and_replay() as console:
        console.follow("Create database")
        console.fill({"PostgreSQL": True, "Dev/Test": True, "DB instance identifier": "plain"})
        console.fill_password()
        assert console.perform("create-database", "Create database")["DBClusters"] == {}
        console.expect_row("plain", "Available", "Instance", "PostgreSQL")

        console.choose_action("plain", "Create read replica")
        console.perform("create-read-replica", "Create read replica")
        console.expect_row("plain", "Primary")
        console.expect_row("plain-replica-1", "Replica")

        console.choose_action("plain-replica-1", "Promote")
        console.perform("promote", "Promote")
        console.expect_row("plain-replica-1", "Available", "Instance")

        console.choose_action("plain", "Delete")
        console.fill(CONFIRMATION)
        assert list(console.perform("delete", "Delete")["DBInstances"]) == ["plain-replica-1"]

        console.navigate("Snapshots")
        console.follow("Restore snapshot plain-final-snapshot")
        console.fill({"DB instance identifier": "again"})
        console.perform("restore-snapshot", "Restore DB instance")
        console.expect_row("again", "Available", "Instance")


def test_multi_az_rds_instance_fails_over_stops_and_starts(recorder: Recorder) -> None:
    with recorder.record_and_replay(partial(create_rds_instance, MultiAZ=True)) as console:
        before = aws_client(console.home).describe_db_instances()["DBInstances"][0]
        console.choose_action("plain", "Reboot")
        console.fill({"Reboot with failover": True})
        after = console.perform("reboot", "Reboot")["DBInstances"]["plain"]
        assert after["AvailabilityZone"] == before["SecondaryAvailabilityZone"]

        console.choose_action("plain", "Stop temporarily")
        console.fill(ACKNOWLEDGEMENT)
        console.perform("stop", "Stop temporarily")
        console.expect_row("plain", "Stopped")

        console.choose_action("plain", "Start")
        console.perform("start", "Start")
        console.expect_row("plain", "Available")
