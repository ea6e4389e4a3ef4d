from __future__ import annotations

import re
from types import SimpleNamespace

import pytest

from aurora_lab.emulator.controlplane.clusters.maintenance_actions import MAINTENANCE_ACTIONS, OPT_IN_TYPES
from aurora_lab.emulator.controlplane.metadata.account import QUOTAS
from support.fakes.bare_region import (
    BareRegion,
    BareRegionClient,
    expect_error,
    parameter_documentation,
    store_cluster,
    store_instance,
)


def test_certificate_authorities(call_rds: BareRegionClient) -> None:
    """FACTS 3.23."""
    found = call_rds("DescribeCertificates")
    names = {item["CertificateIdentifier"] for item in found["Certificates"]}
    assert names == {"rds-ca-rsa2048-g1", "rds-ca-rsa4096-g1", "rds-ca-ecc384-g1"}
    assert found["DefaultCertificateForNewLaunches"] == "rds-ca-rsa2048-g1"
    assert all(item["ValidTill"] > item["ValidFrom"] for item in found["Certificates"])
    [one] = call_rds("DescribeCertificates", CertificateIdentifier="RDS-CA-ECC384-G1")["Certificates"]
    assert one["CertificateArn"] == "arn:aws:rds:us-west-2::cert:rds-ca-ecc384-g1"
    for operation in ("DescribeCertificates", "ModifyCertificates"):
        asked = {"CertificateIdentifier": "rds-ca-2015"}
        assert expect_error(call_rds, operation, **asked)[:2] == ("CertificateNotFound", 404)


def test_another_default_authority(call_rds: BareRegionClient) -> None:
    changed = call_rds("ModifyCertificates", CertificateIdentifier="rds-ca-rsa4096-g1")["Certificate"]
    assert changed["CustomerOverride"]
    assert call_rds("DescribeCertificates")["DefaultCertificateForNewLaunches"] == "rds-ca-rsa4096-g1"
    call_rds("ModifyCertificates", RemoveCustomerOverride=True)
    assert call_rds("DescribeCertificates")["DefaultCertificateForNewLaunches"] == "rds-ca-rsa2048-g1"
    assert expect_error(call_rds, "ModifyCertificates")[0] == "InvalidParameterCombination"


def test_quotas_count_what_there_is(
    call_rds: BareRegionClient,
    bare_region: BareRegion,
    cluster_parameter_group: str,
    instance_parameter_group: str,
) -> None:
    """FACTS 1.24."""
    store_cluster(bare_region, "c1")
    store_cluster(bare_region, "c2")
    store_instance(bare_region)
    for number, cluster in enumerate(("c1", "c2", "c2")):
        bare_region.store.put("DBClusterEndpoint", f"e{number}", {"DBClusterIdentifier": cluster})
    subnets = ["subnet-0123456789abcdef0", "subnet-0123456789abcdef1"]
    call_rds(
        "CreateDBSubnetGroup",
        DBSubnetGroupName="mine",
        DBSubnetGroupDescription="of a test",
        SubnetIds=subnets,
    )
    assert (cluster_parameter_group, instance_parameter_group) == ("mine", "its")
    for kind in ("manual", "automated"):
        bare_region.store.put("DBClusterSnapshot", kind, {"SnapshotType": kind})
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
    named = call_rds.model.shape_for("AccountQuota").documentation
    assert set(re.findall(r"<code>(\w+)</code>", named)) == set(QUOTAS)


def test_nothing_is_pending_for_the_newest_version(
    call_rds: BareRegionClient, bare_region: BareRegion
) -> None:
    newest = {"Engine": "aurora-postgresql", "EngineVersion": bare_region.engines.offered_versions()[-1]}
    arn = store_cluster(bare_region, **newest)["DBClusterArn"]
    assert call_rds("DescribePendingMaintenanceActions")["PendingMaintenanceActions"] == []
    filters = [{"Name": "db-cluster-id", "Values": ["c1"]}]
    asked = {"ResourceIdentifier": arn, "Filters": filters}
    assert call_rds("DescribePendingMaintenanceActions", **asked)["PendingMaintenanceActions"] == []
    gone = bare_region.arn("db", "nobody")
    not_found = ("ResourceNotFoundFault", 404)
    assert (
        expect_error(call_rds, "DescribePendingMaintenanceActions", ResourceIdentifier=gone)[:2] == not_found
    )
    wanted = {"ResourceIdentifier": arn, "ApplyAction": "system-update", "OptInType": "immediate"}
    assert expect_error(call_rds, "ApplyPendingMaintenanceAction", **wanted)[:2] == not_found
    for wrong in ({"ApplyAction": "paint"}, {"OptInType": "never"}):
        asked = {**wanted, **wrong}
        assert expect_error(call_rds, "ApplyPendingMaintenanceAction", **asked)[0] == "InvalidParameterValue"
    for member, known in (("ApplyAction", MAINTENANCE_ACTIONS), ("OptInType", OPT_IN_TYPES)):
        text = parameter_documentation(call_rds, "ApplyPendingMaintenanceAction", member)
        assert all(value in text for value in known)


def test_snapshots_can_be_copied_from_the_labs_other_regions(
    call_rds: BareRegionClient, bare_region: BareRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab = [bare_region, SimpleNamespace(name="eu-west-1"), SimpleNamespace(name="ap-south-1")]
    monkeypatch.setattr(bare_region, "regions", SimpleNamespace(all=lambda: lab), raising=False)

    def found(**asked: str) -> list[str]:
        return [item["RegionName"] for item in call_rds("DescribeSourceRegions", **asked)["SourceRegions"]]

    assert found() == ["ap-south-1", "eu-west-1"]
    assert found(RegionName="eu-west-1") == ["eu-west-1"]
    assert found(RegionName="eu-west-3") == []
    assert expect_error(call_rds, "DescribeSourceRegions", RegionName="Ireland")[0] == "InvalidParameterValue"
