"""Tests that invalid cluster requests return AWS's errors. They change nothing, so they share a region."""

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
FOREIGN_ARNS = (ARN.replace("us-west-2", "eu-west-1"), ARN.replace("123456789012", "999999999999"))
FOREIGN_SNAPSHOT_ARNS = [each.replace("cluster:shop", "cluster-snapshot:monday") for each in FOREIGN_ARNS]
RDS_SNAPSHOT_ARN = ARN.replace("cluster:shop", "snapshot:monday")
BRANCH = "the cluster of a branch"
INVALID_RESTORE_PARAMS: list[tuple[dict[str, Any], str]] = [
    ({"DBClusterIdentifier": "shop"}, "DBClusterAlreadyExistsFault"),
    ({"BackupRetentionPeriod": 36}, VALUE),
    ({"DBClusterParameterGroupName": "nosuch"}, "DBClusterParameterGroupNotFound"),
    ({"DBSubnetGroupName": "nosuch"}, "DBSubnetGroupNotFoundFault"),
    ({"PubliclyAccessible": True}, COMBINATION),
    ({"PerformanceInsightsRetentionPeriod": 94}, VALUE),
    ({"MonitoringInterval": 60}, COMBINATION),
    ({"EngineMode": "serverless"}, f"{VALUE}The engine mode serverless"),
    ({"NetworkType": "DUAL"}, "NetworkTypeNotSupported"),
    ({"OptionGroupName": "mine"}, "OptionGroupNotFoundFault"),
    ({"TagSpecifications": [{"ResourceType": "og", "Tags": []}]}, VALUE),
]
INVALID_REQUESTS: dict[str, tuple[dict[str, Any], list[tuple[dict[str, Any], str]]]] = {
    "CreateDBCluster": (
        {"DBClusterIdentifier": "new", "Engine": POSTGRESQL, **MASTER_LOGIN},
        [
            ({"DBClusterIdentifier": "SHOP"}, "DBClusterAlreadyExistsFault"),
            ({"Engine": "aurora-postgres"}, f"{VALUE}Invalid DB engine$"),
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
        [({"StaticMembers": ["shop-1"], "ExcludedMembers": ["shop-2"]}, f"{VALUE}You can't specify both")],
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
        [
            ({"SourceDBClusterSnapshotIdentifier": arn}, NO_SNAPSHOT)
            for arn in (*FOREIGN_SNAPSHOT_ARNS, RDS_SNAPSHOT_ARN)
        ],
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
            *INVALID_RESTORE_PARAMS,
            *(({"SnapshotIdentifier": name}, NO_SNAPSHOT) for name in ("nosuch", *FOREIGN_SNAPSHOT_ARNS)),
            ({"SnapshotIdentifier": RDS_SNAPSHOT_ARN}, "DBSnapshotNotFound"),
            ({"Engine": "mysql"}, VALUE),
            ({"Engine": "aurora-mysql"}, f"{COMBINATION}A snapshot of"),
            ({"EngineVersion": "18"}, f"{COMBINATION}.*or a later minor version of 17"),
        ],
    ),
    "RestoreDBClusterToPointInTime": (
        {"DBClusterIdentifier": "new", "SourceDBClusterIdentifier": "shop"},
        [
            *(({**overrides, **LATEST}, code) for overrides, code in INVALID_RESTORE_PARAMS),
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
"""For each operation: base parameters, and pairs of overrides and the error that they cause."""


@pytest.fixture(scope="module")
def region(tmp_path_factory: pytest.TempPathFactory) -> Iterator[FakeRegion]:
    """A region with three clusters. `shop` has a reader, a snapshot, a branch and the maximum of custom endpoints."""
    with start_fake_region(tmp_path_factory.mktemp("region")) as fake:
        rds, shop = fake.rds, {"DBClusterIdentifier": "shop"}
        family = {"DBParameterGroupFamily": "aurora-postgresql17", "Description": "of a test"}
        rds("CreateDBClusterParameterGroup", DBClusterParameterGroupName="own", **family)
        fake.create_cluster("shop", 2)
        fake.create_cluster("alone", 1, DBClusterParameterGroupName="own")
        fake.create_cluster("empty", 0, EngineVersion="18")
        for number in range(5):
            rds(
                "CreateDBClusterEndpoint",
                **shop,
                DBClusterEndpointIdentifier=f"e{number}",
                EndpointType="ANY",
            )
        rds("CreateDBClusterSnapshot", **shop, DBClusterSnapshotIdentifier="monday")
        rds("CreateBranch", BranchName="kept", SourceDBClusterIdentifier="shop", TtlSeconds=90 * 86_400)

        def all_available() -> bool:
            snapshots = rds("DescribeDBClusterSnapshots")["DBClusterSnapshots"]
            return {item["Status"] for item in (*snapshots, *rds("DescribeBranches")["Branches"])} == {
                "available"
            }

        eventually(all_available, "the snapshot and the branch are there")
        fake.stop_controllers()
        yield fake


@pytest.mark.parametrize("operation", INVALID_REQUESTS)
def test_invalid_request_returns_aws_error_and_changes_no_document(
    region: FakeRegion, operation: str
) -> None:
    def stored_documents() -> list[Any]:
        kinds = ("DBCluster", "DBInstance", "DBClusterEndpoint", "DBClusterSnapshot")
        return [region.store.all(kind) for kind in kinds]

    (branch,) = region.rds("DescribeBranches")["Branches"]
    defaults, cases = INVALID_REQUESTS[operation]
    before = stored_documents()
    for overrides, error in cases:
        params = {name: value for name, value in {**defaults, **overrides}.items() if value is not None}
        params |= {name: branch["Endpoint"].partition(".")[0] for name in params if params[name] == BRANCH}
        assert re.match(error, ": ".join(region.rds.expect_error(operation, **params))), overrides
        assert stored_documents() == before


@pytest.mark.parametrize("operation", ["Describe", "Modify", "Delete", "Stop", "Start", "Failover"])
def test_unknown_cluster_name_or_foreign_arn_returns_not_found(region: FakeRegion, operation: str) -> None:
    name = f"{operation}DBCluster{'s' if operation == 'Describe' else ''}"
    extra = {"SkipFinalSnapshot": True} if operation == "Delete" else {}
    for unknown in ("nosuch", ARN.replace(":cluster:", ":db:"), *FOREIGN_ARNS):
        assert region.rds.expect_error(name, DBClusterIdentifier=unknown, **extra)[0] == NO_CLUSTER[:-2], (
            unknown
        )
    (cluster,) = region.rds("DescribeDBClusters", DBClusterIdentifier=ARN)["DBClusters"]
    assert cluster["DBClusterArn"] == ARN


@pytest.mark.parametrize(
    ("low", "high", "pause", "message"),
    [
        (0.5, None, None, "needs both MinCapacity and MaxCapacity"),
        (0.3, 4, None, "steps of 0.5"),
        (0.5, 384.5, None, "0 to 384"),
        (-1, 4, None, "0 to 384"),
        (0.5, 0.5, None, "at least 1"),
        (4, 2, None, "less than or equal to maximum"),
        (0.5, 4, 300, "SecondsUntilAutoPause can only be specified when minimum capacity is 0"),
        (0, 4, 299, "from 300 to 86400"),
        (0, 4, 86401, "from 300 to 86400"),
    ],
)
def test_invalid_serverless_capacity_range_is_rejected(
    region: FakeRegion, low: float, high: float | None, pause: int | None, message: str
) -> None:
    """FACTS 5.1–5.3, 5.14."""
    values = {"MinCapacity": low, "MaxCapacity": high, "SecondsUntilAutoPause": pause}
    scaling = {name: value for name, value in values.items() if value is not None}
    defaults, _ = INVALID_REQUESTS["CreateDBCluster"]
    error = region.rds.expect_error("CreateDBCluster", **defaults, ServerlessV2ScalingConfiguration=scaling)
    assert re.match(f"{VALUE}.*{message}", ": ".join(error)), error
