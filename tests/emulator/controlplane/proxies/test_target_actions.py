"""A proxy's targets are described as their instances are, for a cluster and for an RDS instance."""

import pytest


@pytest.mark.parametrize(
    ("target", "roles"),
    [
        ({"DBClusterIdentifiers": ["shop"]}, {"shop-1": "READ_WRITE", "shop-2": "READ_ONLY"}),
        ({"DBInstanceIdentifiers": ["pg"]}, {"pg": "READ_WRITE"}),
    ],
    ids=["cluster", "instance"],
)
def test_targets_have_the_role_and_address_of_their_instances(read_back_region, target, roles):
    region = read_back_region.region
    region.create_rds_instance()
    region.rds("RegisterDBProxyTargets", DBProxyName="px", **target)
    targets = region.rds("DescribeDBProxyTargets", DBProxyName="px")["Targets"]
    described = {item["RdsResourceId"]: item for item in targets if item["Type"] == "RDS_INSTANCE"}
    assert {name: item["Role"] for name, item in described.items()} == roles
    for name, item in described.items():
        instance = region.describe_instance(name)
        assert item["Endpoint"] == instance["Endpoint"]["Address"]
        assert item["Port"] == instance["Endpoint"]["Port"]
        assert item.get("TrackedClusterId") == instance.get("DBClusterIdentifier")
    region.rds("DeregisterDBProxyTargets", DBProxyName="px", **target)
    assert region.rds("DescribeDBProxyTargets", DBProxyName="px")["Targets"] == []
