"""A blue/green deployment from its creation to its deletion, on fake servers (FACTS 16.10 to 16.15)."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.blue_green import steps
from aurora_lab.emulator.controlplane.state.retry_limit import RetryLimit
from aurora_lab.emulator.dataplane.types import ClusterError
from support.fakes.logical_replication import CLONE_LSN, CONNECTION_LIMITS, FakeLogicalReplication
from support.fakes.read_back import PROXY, ROLE_ARN, TAGS
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually

pytestmark = pytest.mark.extended

ARN = "arn:aws:rds:us-west-2:123456789012"
EVENTS = "blue-green-deployment"
INVALID_STATE = "InvalidBlueGreenDeploymentStateFault"
FENCE = dict.fromkeys(CONNECTION_LIMITS, 0)


class Deployment:
    def __init__(self, region: FakeRegion, **params: Any) -> None:
        self.region = region
        self.created = region.rds(
            "CreateBlueGreenDeployment",
            BlueGreenDeploymentName="next",
            Source=f"{ARN}:cluster:shop",
            **params,
        )["BlueGreenDeployment"]
        self.id = self.created["BlueGreenDeploymentIdentifier"]
        self.key = {"BlueGreenDeploymentIdentifier": self.id}

    def describe(self) -> dict[str, Any]:
        return self.region.rds("DescribeBlueGreenDeployments", **self.key)["BlueGreenDeployments"][0]

    def wait_until_not(self, status: str) -> dict[str, Any]:
        eventually(lambda: self.describe()["Status"] != status, f"the deployment is no longer {status}")
        return self.describe()

    def provision(self) -> str:
        """Wait until the green cluster is available, and return its name."""
        described = self.wait_until_not("PROVISIONING")
        assert described["Status"] == "AVAILABLE", described
        green = described["Target"].rpartition(":")[2]
        self.region.wait_for_status(green)
        return green

    def switch_over(self, **params: Any) -> dict[str, Any]:
        response = self.region.rds("SwitchoverBlueGreenDeployment", **self.key, **params)
        assert response["BlueGreenDeployment"]["Status"] == "SWITCHOVER_IN_PROGRESS"
        return self.wait_until_not("SWITCHOVER_IN_PROGRESS")

    def delete(self, **params: Any) -> None:
        response = self.region.rds("DeleteBlueGreenDeployment", **self.key, **params)["BlueGreenDeployment"]
        assert (response["Status"], response["TagList"]) == ("DELETING", [])
        self.region.wait_for_event(self.id, "Blue/green deployment deleted.", EVENTS)
        error = self.region.rds.expect_error("DescribeBlueGreenDeployments", **self.key)
        assert error[0] == "BlueGreenDeploymentNotFoundFault"


@pytest.fixture(autouse=True)
def databases(monkeypatch: pytest.MonkeyPatch) -> FakeLogicalReplication:
    monkeypatch.setattr(steps, "BUSY_POLL_SECONDS", 0.01)
    monkeypatch.setattr(steps, "STEADY_POLL_SECONDS", 0.02)
    return FakeLogicalReplication(monkeypatch)


@pytest.fixture
def region(tmp_path: Path) -> Iterator[FakeRegion]:
    """It has the cluster parameter group `logical`."""
    with start_fake_region(tmp_path) as region:
        group = {"DBClusterParameterGroupName": "logical"}
        family = "aurora-postgresql17"
        region.rds("CreateDBClusterParameterGroup", **group, DBParameterGroupFamily=family, Description="a")
        setting = {"ParameterName": "rds.logical_replication", "ParameterValue": "1"}
        region.rds(
            "ModifyDBClusterParameterGroup",
            **group,
            Parameters=[{**setting, "ApplyMethod": "pending-reboot"}],
        )
        yield region


def create_blue(region: FakeRegion, instances: int = 1, **params: Any) -> None:
    region.create_cluster("shop", instances, **{"DBClusterParameterGroupName": "logical", **params})


def describe_instance(region: FakeRegion, name: str) -> dict[str, Any]:
    return region.rds("DescribeDBInstances", DBInstanceIdentifier=name)["DBInstances"][0]


def writer_server(region: FakeRegion, cluster: str) -> str:
    return describe_instance(region, region.writer_id(cluster))["DbiResourceId"].lower()


def cluster_names(region: FakeRegion) -> set[str]:
    return {item["DBClusterIdentifier"] for item in region.rds("DescribeDBClusters")["DBClusters"]}


def test_green_cluster_is_a_read_only_copy_with_all_instances_and_settings(
    region: FakeRegion, databases: FakeLogicalReplication
) -> None:
    create_blue(
        region,
        Tags=TAGS,
        BackupRetentionPeriod=9,
        CopyTagsToSnapshot=True,
        DeletionProtection=True,
        EnableIAMDatabaseAuthentication=True,
        PreferredBackupWindow="01:00-01:30",
        PreferredMaintenanceWindow="tue:03:00-tue:03:30",
        ServerlessV2ScalingConfiguration={"MinCapacity": 2.0, "MaxCapacity": 8.0},
        StorageType="aurora-iopt1",
    )
    reader = {"DBInstanceClass": "db.r6g.xlarge", "PromotionTier": 7, "AvailabilityZone": "us-west-2c"}
    reader |= {"MonitoringInterval": 30, "MonitoringRoleArn": ROLE_ARN, "CopyTagsToSnapshot": True}
    region.add_instance("shop", "reports", **reader, Tags=TAGS)
    region.wait_for_status("shop")

    deployment = Deployment(region, Tags=TAGS)
    tasks = ["CREATING_READ_REPLICA_OF_SOURCE", "CREATE_DB_INSTANCES_FOR_CLUSTER"]
    assert deployment.created["Tasks"] == [{"Name": name, "Status": "PENDING"} for name in tasks]
    assert (deployment.created["Status"], deployment.created["TagList"]) == ("PROVISIONING", TAGS)
    green = deployment.provision()

    assert re.fullmatch("shop-green-[a-z0-9]{6}", green)
    suffix = green.removeprefix("shop")
    described = deployment.describe()
    assert described["Tasks"] == [{"Name": name, "Status": "COMPLETED"} for name in tasks]
    assert sorted(described["SwitchoverDetails"], key=lambda item: item["SourceMember"]) == [
        {"SourceMember": f"{ARN}:{name}", "TargetMember": f"{ARN}:{name}{suffix}", "Status": "AVAILABLE"}
        for name in ("cluster:shop", "db:reports", "db:shop-1")
    ]
    blue_cluster, green_cluster = region.describe_cluster("shop"), region.describe_cluster(green)
    for field in (
        "BackupRetentionPeriod",
        "CopyTagsToSnapshot",
        "DBClusterParameterGroup",
        "DeletionProtection",
        "IAMDatabaseAuthenticationEnabled",
        "PreferredBackupWindow",
        "PreferredMaintenanceWindow",
        "ServerlessV2ScalingConfiguration",
        "StorageType",
        "TagList",
    ):
        assert green_cluster[field] == blue_cluster[field], field
    green_reader = describe_instance(region, f"reports{suffix}")
    assert green_reader == {**green_reader, **reader, "TagList": TAGS}
    assert region.writer_id(green) == f"shop-1{suffix}"
    assert (databases.is_published, databases.subscribed_from) == (True, CLONE_LSN)
    assert databases.read_only == {writer_server(region, green)}
    region.wait_for_event(deployment.id, "Blue/green deployment tasks completed.", EVENTS)


@pytest.mark.essential
def test_switchover_gives_the_green_cluster_the_names_endpoints_and_proxy(
    region: FakeRegion, databases: FakeLogicalReplication
) -> None:
    create_blue(region, 2)
    region.create_cluster("shop-old1", instances=0)
    endpoint = {"DBClusterEndpointIdentifier": "reports", "EndpointType": "READER"}
    host = region.rds("CreateDBClusterEndpoint", DBClusterIdentifier="shop", **endpoint)["Endpoint"]
    region.rds("CreateDBProxy", DBProxyName="till", **PROXY)
    region.rds("RegisterDBProxyTargets", DBProxyName="till", DBClusterIdentifiers=["shop"])
    deployment = Deployment(region)
    green = deployment.provision()
    for name in ("cluster:shop", "db:shop-2"):
        region.rds("AddTagsToResource", ResourceName=f"{ARN}:{name}", Tags=TAGS)
    region.rds("AddTagsToResource", ResourceName=f"{ARN}:cluster:{green}", Tags=[{"Key": "a", "Value": "b"}])
    blue_before, green_before = region.describe_cluster("shop"), region.describe_cluster(green)
    blue_server, green_server = writer_server(region, "shop"), writer_server(region, green)

    done = deployment.switch_over()

    assert done["Status"] == "SWITCHOVER_COMPLETED"
    assert {item["Status"] for item in done["SwitchoverDetails"]} == {"SWITCHOVER_COMPLETED"}
    assert (done["Source"], done["Target"]) == (f"{ARN}:cluster:shop-old2", f"{ARN}:cluster:shop")
    assert cluster_names(region) == {"shop", "shop-old1", "shop-old2"}
    shop = region.describe_cluster("shop")
    assert shop["DbClusterResourceId"] == green_before["DbClusterResourceId"]
    assert (shop["Endpoint"], shop["CustomEndpoints"]) == (blue_before["Endpoint"], [host])
    assert shop["TagList"] == describe_instance(region, "shop-2")["TagList"] == TAGS
    assert (region.writer_id("shop"), region.writer_id("shop-old2")) == ("shop-1", "shop-1-old2")
    eventually(lambda: region.dns_zone.instances(shop["Endpoint"]) == ["shop-1"], "the endpoint resolves")
    assert region.dns_zone.find_record(green_before["Endpoint"]) is None
    assert region.rds("DescribeDBProxyTargets", DBProxyName="till")["Targets"][-1]["RdsResourceId"] == "shop"
    assert (databases.read_only, databases.disconnected) == ({blue_server}, {blue_server, green_server})
    assert databases.connection_limits == [FENCE, CONNECTION_LIMITS]
    assert databases.has_copied_sequences
    assert (databases.is_published, databases.subscribed_from) == (False, None)
    region.wait_for_event(deployment.id, "Switchover completed on blue/green deployment.", EVENTS)
    events = " ".join(region.event_messages(deployment.id, EVENTS))
    assert f"Switchover from shop to {green} started." in events
    assert f"Renamed shop to shop-old2 and {green} to shop." in events

    assert region.rds.expect_error("SwitchoverBlueGreenDeployment", **deployment.key)[0] == INVALID_STATE
    error = region.rds.expect_error("DeleteBlueGreenDeployment", **deployment.key, DeleteTarget=True)
    assert error[0] == "InvalidParameterCombination"
    deployment.delete()
    assert (databases.read_only, cluster_names(region)) == (set(), {"shop", "shop-old1", "shop-old2"})


def test_canceled_switchover_changes_nothing_and_can_be_repeated(
    region: FakeRegion, databases: FakeLogicalReplication
) -> None:
    create_blue(region)
    deployment = Deployment(region)
    green = deployment.provision()
    longest_write_seconds = 60 / region.clock.scale
    for name, value, reason, limits in [
        ("lag", None, "is not replicating", []),
        ("lag", 65 * 2**20, "65 MB behind", []),
        ("oldest_write_seconds", longest_write_seconds * 1.01, "more than a minute", []),
        ("lag_after_fence", 1, "did not catch up", [FENCE, CONNECTION_LIMITS]),
    ]:
        setattr(databases, name, value)
        canceled = deployment.switch_over(SwitchoverTimeout=30)
        assert canceled["Status"] == "SWITCHOVER_FAILED", name
        assert reason in canceled["StatusDetails"]
        assert (cluster_names(region), databases.connection_limits) == ({"shop", green}, limits)
        assert (databases.read_only, databases.subscribed_from) == ({writer_server(region, green)}, CLONE_LSN)
        setattr(databases, name, 0)
    region.wait_for_event(deployment.id, "Switchover canceled on blue/green deployment.", EVENTS)
    host = region.describe_cluster("shop")["Endpoint"]
    eventually(lambda: region.dns_zone.instances(host) == ["shop-1"], "the endpoint resolves again")

    for seconds in (29, 3601):
        error = region.rds.expect_error(
            "SwitchoverBlueGreenDeployment", **deployment.key, SwitchoverTimeout=seconds
        )
        assert error[0] == "InvalidParameterValue"
    databases.lag, databases.oldest_write_seconds = 64 * 2**20, longest_write_seconds * 0.99
    done = deployment.switch_over(SwitchoverTimeout=3600)
    assert (done["Status"], done.get("StatusDetails")) == ("SWITCHOVER_COMPLETED", None)


def test_endpoints_of_both_clusters_resolve_to_nothing_during_a_switchover(
    region: FakeRegion, databases: FakeLogicalReplication
) -> None:
    create_blue(region)
    other = region.describe_cluster(region.create_cluster("other"))
    deployment = Deployment(region)
    deployment.provision()
    resolving = []
    databases.copy_sequences = lambda: resolving.extend(
        filter(region.dns_zone.instances, region.dns_zone.names())
    )
    deployment.switch_over()
    instance = describe_instance(region, "other-1")["Endpoint"]["Address"]
    assert set(resolving) == {other["Endpoint"], other["ReaderEndpoint"], instance}


@pytest.mark.parametrize(("changed", "reason"), [("schema", "DDL"), ("views", "materialized view")])
def test_change_that_is_not_replicated_degrades_the_deployment(
    region: FakeRegion, databases: FakeLogicalReplication, changed: str, reason: str
) -> None:
    create_blue(region)
    deployment = Deployment(region)
    deployment.provision()
    databases.fingerprints[changed]["orders"] = "2"
    degraded = deployment.wait_until_not("AVAILABLE")
    assert degraded["Status"] == "INVALID_CONFIGURATION"
    assert re.match(f"Replication degraded: .*{reason}", degraded["StatusDetails"])
    assert region.rds.expect_error("SwitchoverBlueGreenDeployment", **deployment.key)[0] == INVALID_STATE


def test_warnings_are_reported_once_and_go_when_their_cause_does(
    region: FakeRegion, databases: FakeLogicalReplication
) -> None:
    create_blue(region)
    deployment = Deployment(region)
    deployment.provision()
    databases.stall_reason = "a duplicate key"
    region.wait_for_event(deployment.id, "Replication has stalled: a duplicate key.", EVENTS)
    assert "a duplicate key" in deployment.describe()["StatusDetails"]
    databases.stall_reason = ""
    eventually(lambda: "StatusDetails" not in deployment.describe(), "the warning is gone")
    databases.fingerprints["grants"]["orders"] = "2"
    region.wait_for_event(deployment.id, "roles or privileges have changed", EVENTS)
    assert deployment.describe()["Status"] == "AVAILABLE"
    assert len(region.event_messages(deployment.id, EVENTS)) == 3


@pytest.mark.parametrize("delete_target", [False, True])
def test_deletion_ends_replication_and_keeps_the_green_cluster_unless_asked(
    region: FakeRegion, databases: FakeLogicalReplication, delete_target: bool
) -> None:
    create_blue(region, 2, DeletionProtection=True)
    deployment = Deployment(region, Tags=TAGS)
    green = deployment.provision()
    for name in ("shop", green):
        error = region.rds.expect_error("StopDBCluster", DBClusterIdentifier=name)
        assert error[0] == "InvalidDBClusterStateFault"
    deployment.delete(**({"DeleteTarget": True} if delete_target else {}))
    assert (databases.is_published, databases.subscribed_from, databases.read_only) == (False, None, set())
    if delete_target:
        eventually(lambda: cluster_names(region) == {"shop"}, "the green cluster is deleted")
    else:
        assert region.statuses(green) == {"available"}
    region.rds("StopDBCluster", DBClusterIdentifier="shop")


@pytest.mark.parametrize(
    ("name", "value", "reason"),
    [
        ("other_replication", ["the replication slot feed"], "slot feed"),
        ("database_count", 500, "500 databases"),
    ],
)
def test_provisioning_that_cannot_succeed_fails_and_leaves_nothing(
    region: FakeRegion, databases: FakeLogicalReplication, name: str, value: object, reason: str
) -> None:
    create_blue(region)
    setattr(databases, name, value)
    deployment = Deployment(region)
    failed = deployment.wait_until_not("PROVISIONING")
    assert failed["Status"] == "INVALID_CONFIGURATION"
    assert [task["Status"] for task in failed["Tasks"]] == ["FAILED", "PENDING"]
    assert reason in failed["StatusDetails"]
    assert (cluster_names(region), databases.is_published) == ({"shop"}, False)
    region.wait_for_event(deployment.id, "Creation of blue/green deployment failed because", EVENTS)


def test_source_must_be_an_unused_cluster_with_logical_replication(region: FakeRegion) -> None:
    create_blue(region)
    Deployment(region).provision()
    region.create_cluster("plain")
    for name, instances in (("empty", 0), ("primary", 1)):
        region.create_cluster(name, instances, DBClusterParameterGroupName="logical")
    region.rds(
        "CreateGlobalCluster",
        GlobalClusterIdentifier="world",
        SourceDBClusterIdentifier=f"{ARN}:cluster:primary",
    )
    unsupported = "SourceClusterNotSupportedFault"
    for name, source, code, reason in [
        ("next", "cluster:plain", "BlueGreenDeploymentAlreadyExistsFault", "next"),
        ("new", "cluster:shop", unsupported, "deployment next"),
        ("new", "cluster:plain", unsupported, "rds.logical_replication"),
        ("new", "cluster:empty", unsupported, "no DB instance"),
        ("new", "cluster:primary", unsupported, "global cluster"),
        ("new", "cluster:none", "DBClusterNotFoundFault", "none"),
        ("new", "db:shop-1", "SourceDatabaseNotSupportedFault", "Aurora clusters"),
    ]:
        error = region.rds.expect_error(
            "CreateBlueGreenDeployment", BlueGreenDeploymentName=name, Source=f"{ARN}:{source}"
        )
        assert (error[0], reason in error[1]) == (code, True), error
    for name, value in (("blue-green-deployment-name", "next"), ("source", f"{ARN}:cluster:shop")):
        for values, count in (([value], 1), (["other"], 0)):
            response = region.rds("DescribeBlueGreenDeployments", Filters=[{"Name": name, "Values": values}])
            assert len(response["BlueGreenDeployments"]) == count


def test_cleanup_that_keeps_failing_is_reported_and_does_not_block_the_deletion(
    region: FakeRegion, databases: FakeLogicalReplication, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail() -> None:
        raise ClusterError("the slot is in use")

    create_blue(region)
    deployment = Deployment(region)
    deployment.provision()
    monkeypatch.setattr(RetryLimit, "record_failure", lambda _limit, _step: True)
    monkeypatch.setattr(databases, "unpublish", fail)
    deployment.delete()
    events = region.rds("DescribeEvents", SourceIdentifier=deployment.id, SourceType=EVENTS)["Events"]
    remains = [
        item["EventCategories"] for item in events if item["Message"].endswith("remain: the slot is in use")
    ]
    assert remains == [["notification"]]


def test_deployment_is_invalid_once_its_green_cluster_is_deleted(region: FakeRegion) -> None:
    create_blue(region)
    deployment = Deployment(region)
    green = deployment.provision()
    region.rds("DeleteDBCluster", DBClusterIdentifier=green, SkipFinalSnapshot=True, DeleteDBInstances=True)
    described = deployment.wait_until_not("AVAILABLE")
    assert (described["Status"], described["StatusDetails"]) == (
        "INVALID_CONFIGURATION",
        "One of its clusters was deleted.",
    )
    assert described["SwitchoverDetails"] == [
        {"SourceMember": f"{ARN}:{name}", "Status": "MISSING_TARGET"}
        for name in ("cluster:shop", "db:shop-1")
    ]
