"""What is refused, and with which error: it changes nothing, so that all of it asks the same region on paper."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from support.fakes.region import MASTER_LOGIN, FakeRegion, start_fake_region
from support.waiting import eventually

POSTGRESQL = "aurora-postgresql"
VALUE, COMBINATION, STATE = (
    f"Invalid{what}: " for what in ("ParameterValue", "ParameterCombination", "DBClusterStateFault")
)
NO_CLUSTER, NO_SNAPSHOT = "DBClusterNotFoundFault: ", "DBClusterSnapshotNotFoundFault: "
LATEST = {"UseLatestRestorableTime": True}
EARLY, LATE = (datetime.now(UTC) + timedelta(hours=hours) for hours in (-24, 1))
ARN = "arn:aws:rds:us-west-2:123456789012:cluster:shop"
FOREIGN = (ARN.replace("us-west-2", "eu-west-1"), ARN.replace("123456789012", "999999999999"))
SNAPSHOTS = [each.replace("cluster:shop", "cluster-snapshot:monday") for each in FOREIGN]
OF_RDS = ARN.replace("cluster:shop", "snapshot:monday")
BRANCH = "the cluster of a branch"
RESTORES: list[tuple[dict[str, Any], str]] = [
    ({"DBClusterIdentifier": "shop"}, "DBClusterAlreadyExistsFault"),
    ({"BackupRetentionPeriod": 36}, VALUE),
    ({"DBClusterParameterGroupName": "nosuch"}, "DBClusterParameterGroupNotFound"),
    ({"DBSubnetGroupName": "nosuch"}, "DBSubnetGroupNotFoundFault"),
    ({"PubliclyAccessible": True}, COMBINATION),
    ({"PerformanceInsightsRetentionPeriod": 94}, VALUE),
    ({"MonitoringInterval": 60}, COMBINATION),
    ({"EngineMode": "serverless"}, COMBINATION),
    ({"NetworkType": "DUAL"}, "NetworkTypeNotSupported"),
    ({"OptionGroupName": "mine"}, "OptionGroupNotFoundFault"),
    ({"TagSpecifications": [{"ResourceType": "og", "Tags": []}]}, VALUE),
]
REFUSED: dict[str, tuple[dict[str, Any], list[tuple[dict[str, Any], str]]]] = {
    "CreateDBCluster": (
        {"DBClusterIdentifier": "new", "Engine": POSTGRESQL, **MASTER_LOGIN},
        [
            ({"DBClusterIdentifier": "SHOP"}, "DBClusterAlreadyExistsFault"),
            ({"Engine": "aurora-postgres"}, f"{VALUE}Invalid DB engine: aurora-postgres does not exist"),
        ],
    ),
    "ModifyDBCluster": (
        {"DBClusterIdentifier": "shop", "EngineVersion": "18", "ApplyImmediately": True},
        [
            ({}, f"{COMBINATION}.*flag must be present"),
            ({"EngineVersion": "19.1"}, f"{COMBINATION}Cannot find version"),
            ({"DBClusterIdentifier": "empty", "EngineVersion": "17"}, f"{COMBINATION}Cannot upgrade"),
            (
                {"DBClusterIdentifier": "alone", "AllowMajorVersionUpgrade": True},
                f"{COMBINATION}.*own is custom",
            ),
        ],
    ),
    "DeleteDBCluster": (
        {"DBClusterIdentifier": "shop"},
        [({}, COMBINATION), ({"SkipFinalSnapshot": True}, f"{STATE}.*still contains DB instances")],
    ),
    "FailoverDBCluster": (
        {"DBClusterIdentifier": "shop"},
        [
            ({"DBClusterIdentifier": "alone"}, STATE),
            ({"TargetDBInstanceIdentifier": "shop-1"}, "InvalidDBInstanceState"),
        ],
    ),
    "CreateDBInstance": (
        {"DBInstanceIdentifier": "new", "Engine": POSTGRESQL, "DBInstanceClass": "db.serverless"},
        [({"DBClusterIdentifier": BRANCH}, STATE)],
    ),
    "CreateDBClusterEndpoint": (
        {"DBClusterIdentifier": "shop", "DBClusterEndpointIdentifier": "new", "EndpointType": "ANY"},
        [({}, "DBClusterEndpointQuotaExceededFault")],
    ),
    "ModifyDBClusterEndpoint": (
        {"DBClusterEndpointIdentifier": "e0"},
        [({"StaticMembers": ["shop-1"], "ExcludedMembers": ["shop-2"]}, COMBINATION)],
    ),
    "CreateDBClusterSnapshot": (
        {"DBClusterIdentifier": "shop", "DBClusterSnapshotIdentifier": "new"},
        [
            ({"DBClusterSnapshotIdentifier": "monday"}, "DBClusterSnapshotAlreadyExistsFault"),
            ({"DBClusterSnapshotIdentifier": "two--hyphens"}, VALUE),
            ({"DBClusterIdentifier": "nosuch"}, NO_CLUSTER),
        ],
    ),
    "DeleteDBClusterSnapshot": ({"DBClusterSnapshotIdentifier": "nosuch"}, [({}, NO_SNAPSHOT)]),
    "CopyDBClusterSnapshot": (
        {"TargetDBClusterSnapshotIdentifier": "copy"},
        [({"SourceDBClusterSnapshotIdentifier": arn}, NO_SNAPSHOT) for arn in (*SNAPSHOTS, OF_RDS)],
    ),
    "ModifyDBClusterSnapshotAttribute": (
        {"DBClusterSnapshotIdentifier": "monday", "AttributeName": "restore"},
        [
            ({"AttributeName": "other"}, VALUE),
            ({"ValuesToAdd": ["me"]}, VALUE),
            ({"ValuesToAdd": [f"{number:012}" for number in range(21)]}, "SharedSnapshotQuotaExceeded"),
        ],
    ),
    "RestoreDBClusterFromSnapshot": (
        {"DBClusterIdentifier": "new", "SnapshotIdentifier": "monday", "Engine": POSTGRESQL},
        [
            *RESTORES,
            *(({"SnapshotIdentifier": name}, NO_SNAPSHOT) for name in ("nosuch", *SNAPSHOTS)),
            ({"SnapshotIdentifier": OF_RDS}, "DBSnapshotNotFound"),
            ({"Engine": "mysql"}, VALUE),
            ({"Engine": "aurora-mysql"}, f"{COMBINATION}A snapshot of"),
            ({"EngineVersion": "18"}, f"{COMBINATION}.*or a later minor version of 17"),
        ],
    ),
    "RestoreDBClusterToPointInTime": (
        {"DBClusterIdentifier": "new", "SourceDBClusterIdentifier": "shop"},
        [
            *(({**asked, **LATEST}, code) for asked, code in RESTORES),
            ({"SourceDBClusterIdentifier": "nosuch", **LATEST}, NO_CLUSTER),
            (
                {"SourceDBClusterIdentifier": None, "SourceDbClusterResourceId": "nosuch", **LATEST},
                "DBClusterAutomatedBackupNotFoundFault",
            ),
            ({}, COMBINATION),
            ({"RestoreToTime": LATE, **LATEST}, COMBINATION),
            ({"RestoreToTime": LATE, "RestoreType": "copy-on-write"}, COMBINATION),
            ({"RestoreType": "other", **LATEST}, VALUE),
            ({"RestoreToTime": LATE}, "InvalidRestoreFault"),
            ({"RestoreToTime": EARLY}, "InvalidRestoreFault"),
            (
                {"SourceDBClusterIdentifier": "empty", "RestoreType": "copy-on-write", **LATEST},
                f"{STATE}DB cluster empty has no DB instance: it cannot be cloned.",
            ),
        ],
    ),
    "CreateBlueGreenDeployment": (
        {"BlueGreenDeploymentName": "next", "Source": ARN},
        [
            ({}, "SourceClusterNotSupportedFault: .*rds.logical_replication"),
            ({"Source": f"{ARN}s"}, NO_CLUSTER),
            ({"TargetEngineVersion": "16"}, COMBINATION),
        ],
    ),
    "DescribeBlueGreenDeployments": (
        {"BlueGreenDeploymentIdentifier": "bgd-none"},
        [({}, "BlueGreenDeploymentNotFoundFault")],
    ),
    "CreateBranch": (
        {"BranchName": "new", "SourceDBClusterIdentifier": "shop"},
        [
            ({"BranchName": "KEPT"}, "BranchAlreadyExists"),
            ({"BranchName": "4th"}, VALUE),
            ({"TtlSeconds": 3599}, VALUE),
            ({"TtlSeconds": 3600, "SourceBranchName": "kept"}, COMBINATION),
            ({"ScalingConfiguration": {"MaxCapacity": 65}}, VALUE),
            ({"SourceDBClusterIdentifier": "nosuch"}, NO_CLUSTER),
            ({"SourceDBClusterIdentifier": BRANCH}, "InvalidBranchSource"),
        ],
    ),
}
"""By operation, a request that is well, and what makes a wrong one of it, with the error."""


@pytest.fixture(scope="module")
def region(tmp_path_factory: pytest.TempPathFactory) -> Iterator[FakeRegion]:
    """With a cluster that has a reader, a snapshot, a branch and as many endpoints as it may have; and two others."""
    with start_fake_region(tmp_path_factory.mktemp("region")) as found:
        rds, shop = found.rds, {"DBClusterIdentifier": "shop"}
        family = {"DBParameterGroupFamily": "aurora-postgresql17", "Description": "of a test"}
        rds("CreateDBClusterParameterGroup", DBClusterParameterGroupName="own", **family)
        found.create_cluster("shop", 2)
        found.create_cluster("alone", 1, DBClusterParameterGroupName="own")
        found.create_cluster("empty", 0, EngineVersion="18")
        for number in range(5):
            rds(
                "CreateDBClusterEndpoint",
                **shop,
                DBClusterEndpointIdentifier=f"e{number}",
                EndpointType="ANY",
            )
        rds("CreateDBClusterSnapshot", **shop, DBClusterSnapshotIdentifier="monday")
        rds("CreateBranch", BranchName="kept", SourceDBClusterIdentifier="shop", TtlSeconds=90 * 86_400)

        def at_rest() -> bool:
            snapshots = rds("DescribeDBClusterSnapshots")["DBClusterSnapshots"]
            return {item["Status"] for item in (*snapshots, *rds("DescribeBranches")["Branches"])} == {
                "available"
            }

        eventually(at_rest, "the snapshot and the branch are there")
        found.stop_controllers()
        yield found


@pytest.mark.parametrize("operation", REFUSED)
def test_it_is_refused_and_changes_nothing(region: FakeRegion, operation: str) -> None:
    def stored() -> list[Any]:
        kinds = ("DBCluster", "DBInstance", "DBClusterEndpoint", "DBClusterSnapshot")
        return [region.store.all(kind) for kind in kinds]

    (branch,) = region.rds("DescribeBranches")["Branches"]
    usual, wrong = REFUSED[operation]
    before = stored()
    for asked, error in wrong:
        wanted = {name: value for name, value in {**usual, **asked}.items() if value is not None}
        wanted |= {name: branch["Endpoint"].partition(".")[0] for name in wanted if wanted[name] == BRANCH}
        assert re.match(error, ": ".join(region.rds.expect_error(operation, **wanted))), asked
        assert stored() == before


@pytest.mark.parametrize("operation", ["Describe", "Modify", "Delete", "Stop", "Start", "Failover"])
def test_unknown_clusters_are_not_found(region: FakeRegion, operation: str) -> None:
    name = f"{operation}DBCluster{'s' if operation == 'Describe' else ''}"
    more = {"SkipFinalSnapshot": True} if operation == "Delete" else {}
    for unknown in ("nosuch", ARN.replace(":cluster:", ":db:"), *FOREIGN):
        assert region.rds.expect_error(name, DBClusterIdentifier=unknown, **more)[0] == NO_CLUSTER[:-2], (
            unknown
        )
    (found,) = region.rds("DescribeDBClusters", DBClusterIdentifier=ARN)["DBClusters"]
    assert found["DBClusterArn"] == ARN


@pytest.mark.parametrize(
    ("low", "high", "pause", "message"),
    [
        (0.5, None, None, "needs both MinCapacity and MaxCapacity"),
        (0.3, 4, None, "steps of 0.5"),
        (0.5, 384.5, None, "0 to 384"),
        (-1, 4, None, "0 to 384"),
        (0.5, 0.5, None, "at least 1"),
        (4, 2, None, "greater than the maximum"),
        (0.5, 4, 300, "SecondsUntilAutoPause can only be specified when minimum capacity is 0"),
        (0, 4, 299, "from 300 to 86400"),
        (0, 4, 86401, "from 300 to 86400"),
    ],
)
def test_a_range_that_is_refused(
    region: FakeRegion, low: float, high: float | None, pause: int | None, message: str
) -> None:
    """FACTS 5.1–5.3, 5.14."""
    asked = {"MinCapacity": low, "MaxCapacity": high, "SecondsUntilAutoPause": pause}
    scaling = {name: value for name, value in asked.items() if value is not None}
    usual, _ = REFUSED["CreateDBCluster"]
    said = region.rds.expect_error("CreateDBCluster", **usual, ServerlessV2ScalingConfiguration=scaling)
    assert re.match(f"{VALUE}.*{message}", ": ".join(said)), said
