"""Tests of the account's quotas and source Regions."""

import re

from aurora_lab.emulator.controlplane.simple_resources.account import QUOTAS
from support.fakes.documents import store_cluster, store_instance
from support.fakes.region import FakeRegion, RdsClient, expect_error


def test_account_quotas_count_existing_resources(
    call_rds: RdsClient,
    idle_region: FakeRegion,
    cluster_parameter_group: str,
    instance_parameter_group: str,
) -> None:
    """FACTS 1.24."""
    store_cluster(idle_region, "c1")
    store_cluster(idle_region, "c2")
    store_instance(idle_region)
    for number, cluster in enumerate(("c1", "c2", "c2")):
        idle_region.store.put("DBClusterEndpoint", f"e{number}", {"DBClusterIdentifier": cluster})
    subnets = ["subnet-0123456789abcdef0", "subnet-0123456789abcdef1"]
    call_rds(
        "CreateDBSubnetGroup",
        DBSubnetGroupName="mine",
        DBSubnetGroupDescription="of a test",
        SubnetIds=subnets,
    )
    assert (cluster_parameter_group, instance_parameter_group) == ("mine", "its")
    for kind in ("manual", "automated"):
        idle_region.store.put(
            "DBClusterSnapshot", kind, {"SnapshotType": kind, "Status": "creating", "_lab": {}}
        )
    quotas = call_rds("DescribeAccountAttributes")["AccountQuotas"]
    used = {item["AccountQuotaName"]: (item["Used"], item["Max"]) for item in quotas}
    assert used["DBClusters"] == (2, 40)
    assert used["DBInstances"] == (1, 40)
    assert used["ManualClusterSnapshots"] == (1, 100)
    assert used["CustomEndpointsPerDBCluster"] == (2, 5)
    assert used["DBParameterGroups"] == used["DBClusterParameterGroups"] == (1, 50)
    assert used["DBSubnetGroups"] == (2, 50)
    assert used["SubnetsPerDBSubnetGroup"] == (3, 20)
    assert used["AllocatedStorage"] == (2, 100_000)
    documentation = call_rds.model.shape_for("AccountQuota").documentation
    assert set(re.findall(r"<code>(\w+)</code>", documentation)) == set(QUOTAS)


def test_describe_source_regions_lists_other_regions_of_lab(
    call_rds: RdsClient, idle_region: FakeRegion
) -> None:
    for name in ("eu-west-1", "ap-south-1"):
        idle_region.regions.open(name)

    def source_regions(**params: str) -> list[str]:
        return [item["RegionName"] for item in call_rds("DescribeSourceRegions", **params)["SourceRegions"]]

    assert source_regions() == ["ap-south-1", "eu-west-1"]
    assert source_regions(RegionName="eu-west-1") == ["eu-west-1"]
    assert source_regions(RegionName="eu-west-3") == []
    assert expect_error(call_rds, "DescribeSourceRegions", RegionName="Ireland")[0] == "InvalidParameterValue"
