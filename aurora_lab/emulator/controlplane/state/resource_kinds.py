"""Defines how the kinds of stored documents relate to each other, and which kinds savepoints leave out."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final

Fields = Mapping[str, Any]
ANY_FIELD = ".*"
"""A `used_in` pattern for ids that AWS generates. They are unique, so a match in any field is a reference."""


def _nothing(_key: str, _document: Fields) -> str:
    return ""


def _no_ids(_document: Fields) -> Iterable[str]:
    return ()


@dataclass(frozen=True, slots=True)
class ResourceKind:
    """A *handle* is a string by which documents refer to a resource: its id, its ARN, or `PREFIX:NAME`."""

    noun: str = ""
    """The kind's name in messages. Empty for a kind that changes by itself, which isn't reported and has no author."""
    name_field: str = ""
    """The field with the resource's name, if that isn't the key."""
    unique_id: Callable[[str, Fields], str] = _nothing
    """Returns an id that survives a rename, and that another resource of the same name doesn't get."""
    arn_field: str = ""
    prefix: str = ""
    parent: Callable[[str, Fields], str] = _nothing
    """Returns the handle of the resource's parent."""
    peers: Callable[[Fields], Iterable[str]] = _no_ids
    """Returns the handles of the databases that it replicates with."""
    sources: Callable[[Fields], Iterable[str]] = _no_ids
    """Returns the handles of the sources from which the resource is currently being copied."""
    used_in: str = ""
    """Matches the fields in which dependent resources store this resource's key or handle."""
    service: str = ""
    """The moto service that stores the resource, if any."""
    is_monitoring: bool = False
    """Whether the document is monitoring data. No file depends on it, so it may be newer than a savepoint's copy."""

    def name(self, key: str, document: Fields) -> str:
        """Where the key is an ARN, the name is its last part."""
        name = str(document.get(self.name_field, key))
        return name.rpartition(":")[2] if name.startswith("arn:") else name

    def handles(self, kind: str, key: str, document: Fields) -> list[str]:
        arn = document.get(self.arn_field, "")
        return [self.unique_id(key, document), arn, f"{self.prefix or kind}:{self.name(key, document)}"]


def _field(name: str) -> Callable[[str, Fields], str]:
    return lambda _key, document: str(document.get(name, ""))


def _private(name: str) -> Callable[[str, Fields], str]:
    return lambda _key, document: str(document["_lab"].get(name, ""))


def _key(key: str, _document: Fields) -> str:
    return key


def _named_cluster(_key: str, document: Fields) -> str:
    return f"cluster:{document['DBClusterIdentifier']}" if "DBClusterIdentifier" in document else ""


def _if_automated(source: Callable[[str, Fields], str]) -> Callable[[str, Fields], str]:
    return lambda key, document: source(key, document) if document["SnapshotType"] == "automated" else ""


def _restore_sources(snapshot_prefix: str) -> Callable[[Fields], list[str]]:
    def sources(document: Fields) -> list[str]:
        restore = document["_lab"].get("restore") or {}
        return [
            restore.get("resource", ""),
            f"{snapshot_prefix}:{restore.get('snapshot')}",
            f"dsql-{restore.get('source')}",
        ]

    return sources


def _snapshot_sources(document: Fields) -> list[str]:
    if document["Status"] == "creating":
        return [document.get("DbClusterResourceId", ""), document["_lab"].get("plane", "")]
    if document["Status"] == "copying":
        return [document.get("SourceDBClusterSnapshotArn", ""), f"snapshot:{document['_lab'].get('copy_of')}"]
    return []


def _ledger_parent(_key: str, entry: Fields) -> str:
    if entry["kind"] == "snapshot" and entry["end"] is None:
        return f"cluster-snapshot:{entry['snapshot']}"
    return str(entry["id"] if entry["kind"] == "cluster" else entry.get("cluster", ""))


_DATABASE_USERS = "target|root|source"
_SCALED_CLUSTER = _field("ResourceId")

COVERED_KINDS: Final[Mapping[str, ResourceKind]] = {
    "DBCluster": ResourceKind(
        "cluster",
        unique_id=_field("DbClusterResourceId"),
        arn_field="DBClusterArn",
        prefix="cluster",
        peers=lambda item: [item["_lab"].get("replica", {}).get("source", "")],
        sources=_restore_sources("cluster-snapshot"),
        used_in=_DATABASE_USERS,
    ),
    "DBInstance": ResourceKind(
        "instance",
        unique_id=_field("DbiResourceId"),
        arn_field="DBInstanceArn",
        parent=_named_cluster,
        peers=lambda item: [item["_lab"].get("plane", "")],
        sources=_restore_sources("snapshot"),
        used_in=_DATABASE_USERS,
    ),
    "DsqlCluster": ResourceKind(
        "DSQL cluster",
        unique_id=lambda key, _item: f"dsql-{key}",
        arn_field="arn",
        peers=lambda item: item.get("multiRegionProperties", {}).get("clusters", ()),
        sources=_restore_sources(""),
    ),
    "DBClusterSnapshot": ResourceKind(
        "snapshot",
        unique_id=_private("folder"),
        arn_field="DBClusterSnapshotArn",
        prefix="cluster-snapshot",
        parent=_if_automated(_field("DbClusterResourceId")),
        sources=_snapshot_sources,
    ),
    "DBSnapshot": ResourceKind(
        "snapshot",
        unique_id=_private("folder"),
        arn_field="DBSnapshotArn",
        prefix="snapshot",
        parent=_if_automated(_private("plane")),
        sources=_snapshot_sources,
    ),
    "GlobalCluster": ResourceKind(
        "global database",
        unique_id=_field("GlobalClusterResourceId"),
        arn_field="GlobalClusterArn",
        peers=lambda item: [member["resource"] for member in item["_lab"]["members"]],
    ),
    "BlueGreenDeployment": ResourceKind(
        "deployment",
        "BlueGreenDeploymentName",
        peers=lambda item: [item["_lab"]["blue"], item["_lab"]["green"] or ""],
    ),
    "Branch": ResourceKind("branch", "BranchName", peers=lambda item: [f"cluster:{item['_lab']['cluster']}"]),
    "DBClusterEndpoint": ResourceKind("endpoint", arn_field="DBClusterEndpointArn", parent=_named_cluster),
    "DBClusterBacktrack": ResourceKind("backtrack", "DBClusterIdentifier", parent=_private("resource")),
    "DBProxy": ResourceKind("proxy", "DBProxyName", arn_field="DBProxyArn"),
    "DBProxyEndpoint": ResourceKind(
        "proxy endpoint",
        "DBProxyEndpointName",
        arn_field="DBProxyEndpointArn",
        parent=lambda _key, item: f"DBProxy:{item['DBProxyName']}",
    ),
    "ScalableTarget": ResourceKind("scalable target", parent=_SCALED_CLUSTER),
    "ScalingPolicy": ResourceKind("scaling policy", "PolicyName", parent=_SCALED_CLUSTER, is_monitoring=True),
    "DBSubnetGroup": ResourceKind(
        "subnet group", arn_field="DBSubnetGroupArn", used_in="DBSubnetGroup(Name)?"
    ),
    "OptionGroup": ResourceKind("option group", arn_field="OptionGroupArn", used_in="OptionGroupName"),
    "DBClusterParameterGroup": ResourceKind(
        "cluster parameter group",
        arn_field="DBClusterParameterGroupArn",
        used_in=".*ClusterParameterGroup(Name)?",
    ),
    "DBParameterGroup": ResourceKind(
        "parameter group", arn_field="DBParameterGroupArn", used_in=".*DB(Instance)?ParameterGroupName"
    ),
    "EventSubscription": ResourceKind("event subscription", arn_field="EventSubscriptionArn"),
    "Tags": ResourceKind("tags of", parent=_key),
    "Secret": ResourceKind("secret", "name", _field("arn"), used_in="SecretArn", service="secretsmanager"),
    "MetricAlarm": ResourceKind("alarm", service="cloudwatch", is_monitoring=True),
    "kms:Key": ResourceKind("key", arn_field="Arn", used_in=ANY_FIELD, service="kms"),
    "ec2:Vpc": ResourceKind("VPC", unique_id=_key, used_in=ANY_FIELD, service="ec2"),
    "ec2:Subnet": ResourceKind("subnet", used_in=ANY_FIELD, service="ec2"),
    "ec2:InternetGateway": ResourceKind("internet gateway", used_in=ANY_FIELD, service="ec2"),
    "ec2:RouteTable": ResourceKind("route table", parent=_field("VpcId"), service="ec2"),
    "ec2:NetworkAcl": ResourceKind("network ACL", parent=_field("VpcId"), service="ec2"),
    "SecurityGroup": ResourceKind(
        "security group",
        "GroupName",
        parent=lambda _key, item: item.get("VpcId", "") if item.get("GroupName") == "default" else "",
        used_in=ANY_FIELD,
        service="ec2",
    ),
    "DBClusterAutomatedBackup": ResourceKind(parent=_key),
    "DeletedDsqlCluster": ResourceKind(parent=lambda key, _item: f"dsql-{key}"),
    "ScalingActivity": ResourceKind(parent=_SCALED_CLUSTER, is_monitoring=True),
    "Capacity": ResourceKind(parent=_field("cluster"), is_monitoring=True),
    "BilledIO": ResourceKind(parent=_key, is_monitoring=True),
    "LentPassword": ResourceKind(parent=lambda key, _item: key.partition("/")[0]),
    "Ledger": ResourceKind(parent=_ledger_parent),
}

EXEMPT_KINDS: Final[Mapping[str, str]] = {
    "Author": "It describes another document, and is restored with that.",
    "ReplacedRecord": "It is no resource anymore.",
    "Region": "Its faults and lags are restored as settings, and the rest is everybody's.",
    **dict.fromkeys(("VpcSummary", "Subnet", "DeletedEc2Resource"), "It is derived from EC2's records."),
    **dict.fromkeys(
        ("s3:ObjectVersion", "logs:LogStream", "logs:EventBatch", "SqsMessage"), "It is the user's content."
    ),
    **dict.fromkeys(
        ("Dashboard", "InsightRule", "ec2:Other", "events:Other", "iam:Other", "logs:Other", "sns:Other"),
        "A rollback keeps it, and it has no owner.",
    ),
}
REFERRING_KINDS: Final[Mapping[str, str]] = {
    "s3:Bucket": "bucket",
    "logs:LogGroup": "log group",
    "logs:ResourcePolicy": "resource policy",
    "SqsQueue": "queue",
    "SnsTopic": "topic",
    "SnsSubscription": "subscription",
    "EventBus": "event bus",
    "EventRule": "rule",
    "iam:Role": "role",
    "iam:Policy": "policy",
    "iam:User": "user",
    "iam:Group": "group",
    "iam:InstanceProfile": "instance profile",
    "ec2:Address": "address",
    "ec2:DhcpOptions": "DHCP option set",
    "ec2:EgressOnlyInternetGateway": "internet gateway",
    "ec2:NatGateway": "NAT gateway",
    "ec2:NetworkInterface": "network interface",
    "ec2:PrefixList": "prefix list",
    "ec2:VpcEndpoint": "VPC endpoint",
}
"""Kinds that a rollback keeps, with their dependencies. Savepoints lack their content, or no lesson changes them."""
ATTRIBUTED_KINDS: Final[Mapping[str, ResourceKind]] = {
    **{kind: rules for kind, rules in COVERED_KINDS.items() if rules.noun},
    **{kind: ResourceKind(noun) for kind, noun in REFERRING_KINDS.items()},
}
"""The kinds of resources that have an owner."""


def identity(kind: str, key: str, document: Fields) -> str:
    """Return what identifies a resource within its Region."""
    unique_id = COVERED_KINDS[kind].unique_id(key, document) if kind in COVERED_KINDS else ""
    return f"{kind} {unique_id or key}"
