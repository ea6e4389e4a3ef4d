"""The API actions on proxies, their endpoints and their targets, on fake servers."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.proxies import controller
from support.fakes.read_back import PROXY, ROLE_ARN, SECRET_ARN, SUBNETS
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually

PX = {"DBProxyName": "px"}
REQUIRED = {"EngineFamily": "POSTGRESQL", "RoleArn": ROLE_ARN, "VpcSubnetIds": SUBNETS}
VALUE, COMBINATION = "InvalidParameterValue", "InvalidParameterCombination"


@pytest.fixture
def region(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeRegion]:
    """It has the proxy `px`, with default settings."""
    monkeypatch.setattr(controller, "POLL_SECONDS", 0.02)
    with start_fake_region(tmp_path) as region:
        created = region.rds("CreateDBProxy", **PX, **REQUIRED, Auth=[{"SecretArn": SECRET_ARN}])
        assert created["DBProxy"]["Status"] == "creating"
        region.wait_for_event("px", "RDS created DB proxy px.", "db-proxy")
        yield region


def targets(region: FakeRegion) -> dict[str, str]:
    found = region.rds("DescribeDBProxyTargets", **PX)["Targets"]
    return {item["RdsResourceId"]: item.get("Role", item["Type"]) for item in found}


def change_pool(region: FakeRegion, **config: Any) -> dict[str, Any]:
    region.rds("ModifyDBProxyTargetGroup", **PX, TargetGroupName="default", ConnectionPoolConfig=config)
    return region.rds("DescribeDBProxyTargetGroups", **PX)["TargetGroups"][0]["ConnectionPoolConfig"]


def test_idle_connections_default_to_half_of_the_maximum(region: FakeRegion) -> None:
    assert change_pool(region, MaxConnectionsPercent=80)["MaxIdleConnectionsPercent"] == 40
    pool = change_pool(region, InitQuery="SET x = 1")
    assert (pool["MaxConnectionsPercent"], pool["MaxIdleConnectionsPercent"]) == (80, 40)


def test_endpoints_follow_a_renamed_proxy_and_go_with_it(region: FakeRegion) -> None:
    endpoint = {"DBProxyEndpointName": "ro"}
    created = region.rds("CreateDBProxyEndpoint", **PX, **endpoint, VpcSubnetIds=SUBNETS)["DBProxyEndpoint"]
    assert (created["IsDefault"], created["TargetRole"]) == (False, "READ_WRITE")
    host = region.rds("ModifyDBProxy", **PX, NewDBProxyName="till")["DBProxy"]["Endpoint"]
    assert host.startswith("till.proxy-")
    eventually(lambda: set(region.dns_zone.names()) == {host, created["Endpoint"]}, "the names are published")
    (described,) = region.rds("DescribeDBProxyEndpoints", **endpoint)["DBProxyEndpoints"]
    assert described["DBProxyName"] == "till"
    assert region.rds("DeleteDBProxy", DBProxyName="till")["DBProxy"]["Status"] == "deleting"
    assert region.rds.expect_error("DeleteDBProxyEndpoint", **endpoint)[0] == "DBProxyEndpointNotFoundFault"
    eventually(lambda: not region.dns_zone.names(), "the names are gone")
    assert region.event_messages("till", "db-proxy") == [
        "RDS modified DB proxy till.",
        "RDS deleted DB proxy till.",
    ]
    assert region.event_messages("ro", "db-proxy") == ["RDS created endpoint ro for DB proxy px."]


def test_targets_follow_the_cluster_until_it_is_deleted(region: FakeRegion) -> None:
    region.create_cluster("shop", instances=2)
    first = region.rds("RegisterDBProxyTargets", **PX, DBClusterIdentifiers=["shop"])["DBProxyTargets"][0]
    assert (first["Type"], first["RdsResourceId"]) == ("TRACKED_CLUSTER", "shop")
    assert targets(region) == {"shop": "TRACKED_CLUSTER", "shop-1": "READ_WRITE", "shop-2": "READ_ONLY"}
    region.rds("FailoverDBCluster", DBClusterIdentifier="shop")
    region.wait_for_status("shop")
    assert targets(region) == {"shop": "TRACKED_CLUSTER", "shop-1": "READ_ONLY", "shop-2": "READ_WRITE"}
    for name in ("shop-1", "shop-2"):
        region.rds("DeleteDBInstance", DBInstanceIdentifier=name)
        region.wait_until_deleted(name)
        assert name not in targets(region)
    region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    region.create_rds_instance()

    def register_instance() -> bool:
        with suppress(AwsError):
            return bool(region.rds("RegisterDBProxyTargets", **PX, DBInstanceIdentifiers=["pg"]))
        return False

    eventually(register_instance, "the deleted cluster is deregistered")
    assert targets(region) == {"pg": "READ_WRITE"}
    region.rds("DeregisterDBProxyTargets", **PX, DBInstanceIdentifiers=["pg"])
    assert targets(region) == {}


def test_target_health_names_a_missing_secret_and_a_stopped_instance(region: FakeRegion) -> None:
    def health() -> tuple[str, str]:
        found = region.rds("DescribeDBProxyTargets", **PX)["Targets"][0]["TargetHealth"]
        return found["State"], found["Reason"]

    region.create_rds_instance()
    region.rds("RegisterDBProxyTargets", **PX, DBInstanceIdentifiers=["pg"])
    assert health() == ("UNAVAILABLE", "AUTH_FAILURE")
    region.rds("StopDBInstance", DBInstanceIdentifier="pg")
    assert health() == ("UNAVAILABLE", "UNREACHABLE")


def test_invalid_requests_get_the_documented_errors(region: FakeRegion) -> None:
    for name in ("shop", "other"):
        region.create_cluster(name)
    region.rds("RegisterDBProxyTargets", **PX, DBClusterIdentifiers=["shop"])
    region.rds("CreateDBProxy", DBProxyName="second", **PROXY)
    endpoint = {**PX, "VpcSubnetIds": SUBNETS}
    for name in ("one", "two"):
        region.rds("CreateDBProxyEndpoint", **endpoint, DBProxyEndpointName=name)
    new = {**PROXY, "DBProxyName": "new"}
    secret = {"SecretArn": SECRET_ARN}
    group = {**PX, "TargetGroupName": "default"}
    taken = "DBProxyEndpointAlreadyExistsFault"
    for action, params, code in [
        ("CreateDBProxy", {**new, **PX}, "DBProxyAlreadyExistsFault"),
        ("CreateDBProxy", {**new, "EngineFamily": "SQLSERVER"}, VALUE),
        ("CreateDBProxy", {**new, "Auth": []}, COMBINATION),
        ("CreateDBProxy", {**new, "Auth": [{"IAMAuth": "REQUIRED"}]}, COMBINATION),
        ("CreateDBProxy", {**new, "Auth": [{**secret, "IAMAuth": "ENABLED"}]}, VALUE),
        ("CreateDBProxy", {**new, "Auth": [{**secret, "ClientPasswordAuthType": "POSTGRES_MD5"}]}, VALUE),
        ("ModifyDBProxy", {**PX, "NewDBProxyName": "second"}, "DBProxyAlreadyExistsFault"),
        ("ModifyDBProxy", {"DBProxyName": "none"}, "DBProxyNotFoundFault"),
        ("CreateDBProxyEndpoint", {**endpoint, "DBProxyEndpointName": "one"}, taken),
        ("ModifyDBProxyEndpoint", {"DBProxyEndpointName": "one", "NewDBProxyEndpointName": "two"}, taken),
        ("DescribeDBProxyEndpoints", {"DBProxyEndpointName": "none"}, "DBProxyEndpointNotFoundFault"),
        ("DescribeDBProxyTargets", {**PX, "TargetGroupName": "own"}, "DBProxyTargetGroupNotFoundFault"),
        ("RegisterDBProxyTargets", PX, COMBINATION),
        ("RegisterDBProxyTargets", {**PX, "DBClusterIdentifiers": ["shop", "other"]}, COMBINATION),
        (
            "RegisterDBProxyTargets",
            {**PX, "DBClusterIdentifiers": ["other"]},
            "DBProxyTargetAlreadyRegisteredFault",
        ),
        ("RegisterDBProxyTargets", {**PX, "DBInstanceIdentifiers": ["shop-1"]}, "InvalidDBInstanceState"),
        ("DeregisterDBProxyTargets", {**PX, "DBClusterIdentifiers": ["other"]}, "DBProxyTargetNotFoundFault"),
        (
            "ModifyDBProxyTargetGroup",
            {**group, "ConnectionPoolConfig": {"MaxIdleConnectionsPercent": 5}},
            COMBINATION,
        ),
    ]:
        assert region.rds.expect_error(action, **params)[0] == code, (action, params)
    assert set(targets(region)) == {"shop", "shop-1"}
