"""Writes documents straight into a fake region's store, for states that are hard to reach through the API."""

from typing import Any

from aurora_lab.emulator.controlplane.simple_resources.subnets import DEFAULT_VPC_ID, EC2_SECURITY_GROUP
from aurora_lab.emulator.controlplane.store import Document, Kind
from support.fakes.region import DEFAULT_GROUP, FakeRegion

ARN = "arn:aws:rds:us-west-2:123456789012:"


def store_cluster(region: FakeRegion, name: str = "c1", **extra: Any) -> Document:
    document: Document = {
        "DBClusterIdentifier": name,
        "DBClusterArn": region.arn("cluster", name),
        "DbClusterResourceId": f"cluster-{name.upper()}",
        "BackupRetentionPeriod": 1,
        "EngineVersion": "17.10",
        "EngineLifecycleSupport": "open-source-rds-extended-support",
        "DBClusterParameterGroup": DEFAULT_GROUP,
        "DBSubnetGroup": "default",
        "AllocatedStorage": 1,
        "Port": 5432,
        **extra,
    }
    region.store.put("DBCluster", name, document)
    return document


def store_instance(
    region: FakeRegion, name: str = "i1", group: str = DEFAULT_GROUP, **extra: Any
) -> Document:
    document: Document = {
        "DBInstanceIdentifier": name,
        "DBInstanceArn": region.arn("db", name),
        "DbiResourceId": f"db-{name.upper()}",
        "DBClusterIdentifier": "c1",
        "DBInstanceStatus": "available",
        "DBInstanceClass": "db.r6g.large",
        "DBParameterGroups": [{"DBParameterGroupName": group, "ParameterApplyStatus": "in-sync"}],
        "_lab": {},
        **extra,
    }
    region.store.put("DBInstance", name, document)
    return document


def store_security_groups(region: FakeRegion, *group_ids: str) -> None:
    """Store groups of the default VPC that let everyone in, without loading EC2."""
    rule = {"ip_protocol": "-1", "source_group": None, "ip_range": {"CidrIp": "0.0.0.0/0"}}
    for name in group_ids:
        group = {"GroupId": name, "GroupName": name, "VpcId": DEFAULT_VPC_ID, "Ingress": [rule], "Tags": {}}
        region.store.put(EC2_SECURITY_GROUP, name, group)


def change_document(region: FakeRegion, kind: Kind[Any], name: str, **fields: Any) -> None:
    """Set fields of a stored document. Those in `_lab` are added to the existing ones."""
    document = region.store.get(kind, name)
    assert document is not None
    private = document["_lab"] | fields.pop("_lab", {})
    region.store.put(kind, name, {**document, **fields, "_lab": private})
