"""Each documented limit of the RDS API accepts its own value, and refuses the next one.

The numbers are those of the API reference, and of the user guides' pages on quotas and storage.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

import pytest

from support.fakes.read_back import AURORA, OPTION_GROUP, PROXY, ROLE_ARN, SUBNET_GROUP, SUBNETS
from support.fakes.region import MASTER_LOGIN, FakeRegion, start_fake_region
from support.waiting import eventually

CLUSTER, READER, INSTANCE, RESTORE = "cluster", "reader", "instance", "restore"
NEW_PROXY, POOL = "proxy", "pool"
ACTIONS = {
    CLUSTER: ("CreateDBCluster", {"DBClusterIdentifier": "new", "Engine": AURORA, **MASTER_LOGIN}),
    READER: (
        "CreateDBInstance",
        {
            "DBInstanceIdentifier": "new",
            "DBClusterIdentifier": "shop",
            "Engine": AURORA,
            "DBInstanceClass": "db.r6g.large",
        },
    ),
    INSTANCE: (
        "CreateDBInstance",
        {
            "DBInstanceIdentifier": "new",
            "Engine": "postgres",
            "DBInstanceClass": "db.m6g.large",
            "AllocatedStorage": 100,
            **MASTER_LOGIN,
        },
    ),
    RESTORE: (
        "RestoreDBInstanceFromDBSnapshot",
        {"DBInstanceIdentifier": "new", "DBSnapshotIdentifier": "of-50-gib"},
    ),
    NEW_PROXY: ("CreateDBProxy", {"DBProxyName": "new", **PROXY}),
    POOL: ("ModifyDBProxyTargetGroup", {"DBProxyName": "px", "TargetGroupName": "default"}),
}
Build = Callable[[Any], dict[str, Any]]


def value_of(name: str, **others: Any) -> Build:
    return lambda value: {name: value, **others}


def length_of(name: str) -> Build:
    return lambda length: {name: "a" * length}


def member_of(structure: str, name: str, **others: Any) -> Build:
    return lambda value: {structure: {name: value, **others}}


def scaling(name: str, **others: Any) -> Build:
    return member_of("ServerlessV2ScalingConfiguration", name, **others)


def pool(name: str, **others: Any) -> Build:
    return member_of("ConnectionPoolConfig", name, **others)


def backup_beside_maintenance(window: str) -> dict[str, str]:
    return {"PreferredBackupWindow": window, "PreferredMaintenanceWindow": "wed:04:00-wed:05:00"}


INSIGHTS = {"EnablePerformanceInsights": True}
RETENTION = "PerformanceInsightsRetentionPeriod"
SHARED_LIMITS: dict[str, tuple[Build, list[Any], list[Any]]] = {
    "user": (length_of("MasterUsername"), [1], [0, 64]),
    "port": (value_of("Port"), [], [1149, 65536]),  # Accepting one would listen on it.
    "backup-window": (
        value_of("PreferredBackupWindow"),
        ["03:00-03:30", "23:45-00:15", "09:45-10:15"],
        ["03:00-03:29", "23:45-00:14", "24:00-00:30", "03:60-05:00"],
    ),
    "maintenance-window": (
        value_of("PreferredMaintenanceWindow"),
        ["mon:03:00-mon:03:30", "Sun:23:45-Mon:00:15", "mon:09:00-mon:10:00"],
        ["mon:03:00-mon:03:29", "sun:23:45-mon:00:14", "mon:03:00-tue:03:01", "03:00-04:00"],
    ),
    "overlap": (backup_beside_maintenance, ["03:30-04:00", "05:00-05:30"], ["03:31-04:01", "04:59-05:29"]),
    "monitoring": (
        value_of("MonitoringInterval", MonitoringRoleArn=ROLE_ARN),
        [1, 5, 10, 15, 30, 60],
        [0, 2, 61],
    ),
    "insights": (value_of(RETENTION, **INSIGHTS), [7, 31, 713, 731], [0, 8, 30, 730, 744]),
    "advanced-insights": (value_of(RETENTION, DatabaseInsightsMode="advanced", **INSIGHTS), [465], [434]),
    "tags": (lambda tags: {"Tags": [{"Key": f"k{n}", "Value": ""} for n in range(tags)]}, [50], [51]),
}
LIMITS: dict[tuple[str, str], tuple[Build, list[Any], list[Any]]] = {
    **{(action, name): limit for action in (CLUSTER, INSTANCE) for name, limit in SHARED_LIMITS.items()},
    (CLUSTER, "identifier"): (length_of("DBClusterIdentifier"), [1, 63], [0, 64]),
    (CLUSTER, "password"): (length_of("MasterUserPassword"), [8, 41], [7, 100]),
    (CLUSTER, "password-characters"): (
        lambda character: {"MasterUserPassword": f"password{character}"},
        ["!", "~", "'"],
        ["/", "@", '"', " ", "\x7f", "é"],
    ),
    (CLUSTER, "database"): (length_of("DatabaseName"), [1, 63], [65]),
    (CLUSTER, "retention"): (value_of("BackupRetentionPeriod"), [1, 35], [0, 36]),
    (CLUSTER, "zones"): (
        lambda zones: {"AvailabilityZones": [f"us-west-2{z}" for z in zones]},
        ["abc"],
        ["abca"],
    ),
    (CLUSTER, "min-capacity"): (scaling("MinCapacity", MaxCapacity=4.0), [0.0, 0.5, 4.0], [-0.5, 0.25, 4.5]),
    (CLUSTER, "max-capacity"): (
        scaling("MaxCapacity", MinCapacity=0.5),
        [1.0, 1.5, 384.0],
        [0.5, 1.2, 384.5],
    ),
    (CLUSTER, "auto-pause"): (
        scaling("SecondsUntilAutoPause", MinCapacity=0.0, MaxCapacity=1.0),
        [300, 86_400],
        [299, 86_401],
    ),
    (READER, "identifier"): (length_of("DBInstanceIdentifier"), [1, 63], [0, 64]),
    (READER, "tier"): (value_of("PromotionTier"), [0, 15], [-1, 16]),
    (INSTANCE, "password"): (length_of("MasterUserPassword"), [8, 128], [7, 129]),
    (INSTANCE, "retention"): (value_of("BackupRetentionPeriod"), [0, 35], [-1, 36]),
    (INSTANCE, "gp2"): (value_of("AllocatedStorage", StorageType="gp2"), [5, 65_536], [4, 65_537]),
    (INSTANCE, "gp3"): (value_of("AllocatedStorage", StorageType="gp3"), [20, 65_536], [19, 65_537]),
    **{
        (INSTANCE, f"{kind}-{iops}"): (
            value_of("AllocatedStorage", StorageType=kind, Iops=iops),
            [size],
            [beyond],
        )
        for kind in ("io1", "io2")
        for iops, size, beyond in ((1000, 100, 99), (1001, 2002, 2003), (40_000, 65_536, 65_537))
    },
    (INSTANCE, "io1-ratio"): (value_of("Iops", StorageType="io1"), [5000], [5001]),
    (INSTANCE, "io2-ratio"): (value_of("Iops", StorageType="io2"), [100_000], [100_001]),
    (INSTANCE, "striping"): (value_of("AllocatedStorage", StorageType="gp3", Iops=15_000), [400], [399]),
    (INSTANCE, "gp3-iops"): (value_of("Iops", StorageType="gp3", AllocatedStorage=400), [12_000], [11_999]),
    (INSTANCE, "gp3-throughput"): (value_of("StorageThroughput", AllocatedStorage=400), [500], [499]),
    (INSTANCE, "autoscaling"): (value_of("MaxAllocatedStorage"), [110], [100, 109]),
    (RESTORE, "storage"): (value_of("AllocatedStorage"), [50, 60], [49]),
    (NEW_PROXY, "idle"): (value_of("IdleClientTimeout"), [1, 28_800], [0, 28_801]),
    (POOL, "connections"): (pool("MaxConnectionsPercent"), [1, 100], [0, 101]),
    (POOL, "idle"): (pool("MaxIdleConnectionsPercent", MaxConnectionsPercent=60), [0, 60], [-1, 61]),
    (POOL, "borrow"): (pool("ConnectionBorrowTimeout"), [0, 300], [-1, 301]),
}


class RollbackError(Exception):
    """Undoes an accepted request."""


@pytest.fixture(scope="module")
def region(tmp_path_factory: pytest.TempPathFactory) -> Iterator[FakeRegion]:
    """Its controllers are stopped, and each test undoes its requests."""
    with start_fake_region(tmp_path_factory.mktemp("limits")) as region:
        region.create_cluster("shop")
        region.create_rds_instance(AllocatedStorage=50)
        region.rds("CreateDBSnapshot", DBInstanceIdentifier="pg", DBSnapshotIdentifier="of-50-gib")
        region.wait_for_snapshot("of-50-gib")
        region.rds("CreateDBProxy", DBProxyName="px", **PROXY)
        eventually(
            lambda: region.rds("DescribeDBProxies")["DBProxies"][0]["Status"] == "available", "px is up"
        )
        region.wait_for_instance()
        region.stop_controllers()
        yield region


@contextmanager
def undone(region: FakeRegion) -> Iterator[None]:
    with suppress(RollbackError), region.store.transaction():
        yield
        raise RollbackError


@pytest.mark.extended
@pytest.mark.parametrize(("action", "name"), LIMITS)
def test_value_at_the_limit_is_accepted_and_the_next_is_refused(
    region: FakeRegion, action: str, name: str
) -> None:
    operation, defaults = ACTIONS[action]
    build, accepted, refused = LIMITS[action, name]
    for value in accepted:
        with undone(region):
            region.rds(operation, **{**defaults, **build(value)})
    for value in refused:
        with undone(region):
            code, _ = region.rds.expect_error(operation, **{**defaults, **build(value)})
        assert code in ("InvalidParameterValue", "InvalidParameterCombination"), value


@pytest.mark.parametrize("requested", [55, 56])
def test_storage_grows_by_at_least_a_tenth(region: FakeRegion, requested: int) -> None:
    region.rds.expect_error("ModifyDBInstance", DBInstanceIdentifier="pg", AllocatedStorage=54)
    with undone(region):
        response = region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", AllocatedStorage=requested)
    assert response["DBInstance"]["PendingModifiedValues"] == {"AllocatedStorage": requested}


@pytest.mark.extended
@pytest.mark.parametrize(
    ("operation", "identifier", "params", "room", "code"),
    [
        (
            "CreateDBCluster",
            "DBClusterIdentifier",
            ACTIONS[CLUSTER][1],
            40 - 1,
            "DBClusterQuotaExceededFault",
        ),
        ("CreateDBInstance", "DBInstanceIdentifier", ACTIONS[READER][1], 15, "InvalidDBClusterStateFault"),
        ("CreateDBInstance", "DBInstanceIdentifier", ACTIONS[INSTANCE][1], 40 - 2, "InstanceQuotaExceeded"),
        (
            "CreateDBInstanceReadReplica",
            "DBInstanceIdentifier",
            {"SourceDBInstanceIdentifier": "pg"},
            15,
            "InstanceQuotaExceeded",
        ),
        (
            "CreateDBClusterEndpoint",
            "DBClusterEndpointIdentifier",
            {"DBClusterIdentifier": "shop", "EndpointType": "ANY"},
            5,
            "DBClusterEndpointQuotaExceededFault",
        ),
        ("CreateDBProxy", "DBProxyName", PROXY, 20 - 1, "DBProxyQuotaExceededFault"),
        (
            "CreateDBProxyEndpoint",
            "DBProxyEndpointName",
            {"DBProxyName": "px", "VpcSubnetIds": SUBNETS},
            20,
            "DBProxyEndpointQuotaExceededFault",
        ),
        ("CreateDBSubnetGroup", "DBSubnetGroupName", SUBNET_GROUP, 50 - 1, "DBSubnetGroupQuotaExceeded"),
        ("CreateOptionGroup", "OptionGroupName", OPTION_GROUP, 20, "OptionGroupQuotaExceededFault"),
    ],
)
def test_quota_is_reached_exactly(  # noqa: PLR0917
    region: FakeRegion, operation: str, identifier: str, params: dict[str, Any], room: int, code: str
) -> None:
    """`room` is the quota, less what the region has already."""
    with undone(region):
        for number in range(room):
            region.rds(operation, **{**params, identifier: f"new-{number}"})
        assert region.rds.expect_error(operation, **{**params, identifier: "one-more"})[0] == code
