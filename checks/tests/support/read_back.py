"""A region on paper in which whatever is set can be read back, and compared as Terraform's provider does it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import AwsError
from support.paper_databases import PaperDatabases
from support.waiting import eventually

Asked = dict[str, Any]

ROLE = "arn:aws:iam::123456789012:role/monitoring"
SUBNETS = ["subnet-0a0000000000000a0", "subnet-0b0000000000000b0"]
GROUP = ["sg-0123456789abcdef0"]
TAGS = [{"Key": "team", "Value": "shop"}]
AURORA, SUPPORT = "aurora-postgresql", "open-source-rds-extended-support-disabled"
AUTH = {"AuthScheme": "SECRETS", "Description": "of the shop", "IAMAuth": "DISABLED"}
SECRET = "arn:aws:secretsmanager:us-west-2:123456789012:secret:shop"
PROXY = {
    "Auth": [{**AUTH, "SecretArn": SECRET}],
    "DebugLogging": False,
    "DefaultAuthScheme": "NONE",
    "EngineFamily": "POSTGRESQL",
    "IdleClientTimeout": 1800,
    "RequireTLS": True,
    "RoleArn": ROLE,
    "VpcSecurityGroupIds": GROUP,
    "VpcSubnetIds": SUBNETS,
}
SUBNET_GROUP = {"DBSubnetGroupDescription": "Managed", "SubnetIds": SUBNETS}
OPTIONS = {"EngineName": "postgres", "MajorEngineVersion": "17", "OptionGroupDescription": "Managed"}

NOT_SHOWN = {"MasterUserPassword", "ManageMasterUserPassword", "ApplyImmediately"}
RENAMED = {
    "CustomEndpointType": "EndpointType",
    "DBClusterParameterGroup": "DBClusterParameterGroupName",
    "EnabledCloudwatchLogsExports": "EnableCloudwatchLogsExports",
    "HttpEndpointEnabled": "EnableHttpEndpoint",
    "IAMDatabaseAuthenticationEnabled": "EnableIAMDatabaseAuthentication",
    "PerformanceInsightsEnabled": "EnablePerformanceInsights",
    "ReadReplicaSourceDBInstanceIdentifier": "SourceDBInstanceIdentifier",
    "TagList": "Tags",
}
"""Members of answers, and under which names requests have the same."""
OF_LISTS = {
    "DBParameterGroups": ("DBParameterGroupName", "DBParameterGroupName"),
    "OptionGroupMemberships": ("OptionGroupName", "OptionGroupName"),
    "Subnets": ("SubnetIds", "SubnetIdentifier"),
    "VpcSecurityGroups": ("VpcSecurityGroupIds", "VpcSecurityGroupId"),
}
"""Lists of structures in answers, the member of requests that has the same, and what of each structure it takes."""


def as_asked(found: Mapping[str, Any]) -> Asked:
    """An answer by the names that requests have for its members."""
    shown = {RENAMED.get(name, name): value for name, value in found.items()}
    for name, (asked, member) in OF_LISTS.items():
        if name in found:
            values = [item[member] for item in found[name]]
            shown[asked] = values if asked.endswith("s") else values[0]
    if "Auth" in found:
        taken = "ClientPasswordAuthType"  # Where it isn't configured, what the API says is taken.
        shown["Auth"] = [{name: each[name] for name in each if name != taken} for each in found["Auth"]]
    if "DBInstanceArn" in found:
        shown |= {"DBSubnetGroupName": found["DBSubnetGroup"]["DBSubnetGroupName"]}
        shown |= {"Port": found["Endpoint"]["Port"]}
    elif "DBClusterArn" in found:
        # The storage type `aurora` isn't named.
        shown |= {
            "StorageType": found.get("StorageType", "aurora"),
            "DBSubnetGroupName": found["DBSubnetGroup"],
        }
        shown |= {"MasterUserSecretKmsKeyId": found.get("MasterUserSecret", {}).get("KmsKeyId")}
    return shown


def unlike(found: Mapping[str, Any], wanted: Asked) -> dict[str, tuple[Any, Any]]:
    """What differs from what was asked for. Lists count as sets, and nothing is an empty text or list."""

    def compared(value: Any) -> Any:
        return sorted(value, key=str) or None if isinstance(value, list) else None if value == "" else value

    shown = as_asked(found)
    return {
        name: (value, shown.get(name))
        for name, value in wanted.items()
        if name not in NOT_SHOWN and compared(value) != compared(shown.get(name))
    }


BUSY = {"backing-up", "creating", "modifying", "rebooting"}
WAITED_FOR = {
    "DBCluster": {*BUSY, "resetting-master-credentials"},
    "DBInstance": {
        *BUSY,
        *("configuring-enhanced-monitoring", "configuring-iam-database-auth", "configuring-log-exports"),
        *("maintenance", "renaming", "resetting-master-credentials", "starting", "storage-optimization"),
    },
    "DBSnapshot": {"creating"},
    "DBClusterSnapshot": {"creating", "copying"},
}
"""By kind, the statuses that Terraform's provider waits through; where none are named, `creating` and `modifying`."""


class Shop:
    """A region with what others need: groups `own`, a cluster `shop` and a proxy `px`."""

    def __init__(self, region: PaperDatabases) -> None:
        self.region, self.rds = region, region.rds
        self.statuses: set[tuple[str, str]] = set()
        self._put, region.store.put = region.store.put, self.put  # type: ignore[method-assign]
        family = {"DBParameterGroupFamily": "aurora-postgresql17", "Description": "of the shop"}
        self.rds("CreateDBClusterParameterGroup", DBClusterParameterGroupName="own", **family)
        self.rds("CreateDBParameterGroup", DBParameterGroupName="own", **family)
        family["DBParameterGroupFamily"] = "postgres17"
        self.rds("CreateDBParameterGroup", DBParameterGroupName="of-rds", **family)
        self.rds("CreateDBSubnetGroup", DBSubnetGroupName="own", **SUBNET_GROUP)
        self.rds("CreateOptionGroup", OptionGroupName="own", **OPTIONS)
        capacity = {"MinCapacity": 0.5, "MaxCapacity": 2.0}
        region.cluster("shop", instances=2, ServerlessV2ScalingConfiguration=capacity)
        self.rds("CreateDBProxy", DBProxyName="px", **PROXY)
        self.settled("DBProxy", {"DBProxyName": "px"})

    def put(self, kind: str, id: str, document: Asked) -> None:
        self.statuses |= {
            (kind, document[name]) for name in ("Status", "DBInstanceStatus") if name in document
        }
        self._put(kind, id, document)

    def read(self, kind: str, named: Asked) -> Mapping[str, Any] | None:
        answer = self.rds(f"Describe{kind.removesuffix('y')}{'ies' if kind[-1] == 'y' else 's'}", **named)
        (found,) = (value for value in answer.values() if isinstance(value, list))
        return found[0] if found else None

    def settled(self, kind: str, named: Asked) -> Mapping[str, Any]:
        """The same once it's available, with nothing pending, and without a failure on the way."""

        def found() -> Mapping[str, Any] | None:
            shown = self.read(kind, named) or {}
            status = shown.get("DBInstanceStatus", shown.get("Status", "available"))
            return shown if status == "available" and not shown.get("PendingModifiedValues") else None

        shown = eventually(found, f"{named} is available")
        events = self.rds("DescribeEvents", Duration=60)["Events"]
        assert not [item for item in events if "failure" in item["EventCategories"]]
        return shown or {}

    def unexpected(self) -> set[tuple[str, str]]:
        """Statuses that end Terraform with an error."""
        return {
            (kind, status)
            for kind, status in self.statuses
            if status not in WAITED_FOR.get(kind, {"creating", "modifying"}) | {"available", "deleting"}
        }

    def gone(self, kind: str, named: Asked, fault: str) -> bool:
        """Whether something is not found, by the one error that means so."""
        try:
            return self.read(kind, named) is None and not fault
        except AwsError as error:
            assert error.code == fault
            return True
