"""Reads resources back from a fake region and compares them with the request, as Terraform's provider does."""

from collections.abc import Mapping
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import AwsError
from support.fakes.documents import store_security_groups
from support.fakes.region import FakeRegion
from support.waiting import eventually

Params = dict[str, Any]

ROLE_ARN = "arn:aws:iam::123456789012:role/monitoring"
SUBNETS = ["subnet-0a0000000000000a0", "subnet-0b0000000000000b0"]
SECURITY_GROUPS = ["sg-0123456789abcdef0"]
OTHER_SECURITY_GROUPS = ["sg-0fedcba9876543210"]
TAGS = [{"Key": "team", "Value": "shop"}]
AURORA, NO_EXTENDED_SUPPORT = "aurora-postgresql", "open-source-rds-extended-support-disabled"
AUTH = {"AuthScheme": "SECRETS", "Description": "of the shop", "IAMAuth": "DISABLED"}
SECRET_ARN = "arn:aws:secretsmanager:us-west-2:123456789012:secret:shop"
PROXY = {
    "Auth": [{**AUTH, "SecretArn": SECRET_ARN}],
    "DebugLogging": False,
    "DefaultAuthScheme": "NONE",
    "EngineFamily": "POSTGRESQL",
    "IdleClientTimeout": 1800,
    "RequireTLS": True,
    "RoleArn": ROLE_ARN,
    "VpcSubnetIds": SUBNETS,
}
SUBNET_GROUP = {"DBSubnetGroupDescription": "Managed", "SubnetIds": SUBNETS}
OPTION_GROUP = {"EngineName": "postgres", "MajorEngineVersion": "17", "OptionGroupDescription": "Managed"}

WRITE_ONLY_PARAMS = {"MasterUserPassword", "ManageMasterUserPassword", "ApplyImmediately"}
REQUEST_NAMES = {
    "CustomEndpointType": "EndpointType",
    "DBClusterParameterGroup": "DBClusterParameterGroupName",
    "EnabledCloudwatchLogsExports": "EnableCloudwatchLogsExports",
    "HttpEndpointEnabled": "EnableHttpEndpoint",
    "IAMDatabaseAuthenticationEnabled": "EnableIAMDatabaseAuthentication",
    "InternetAccessGatewayEnabled": "EnableInternetAccessGateway",
    "PerformanceInsightsEnabled": "EnablePerformanceInsights",
    "ReadReplicaSourceDBInstanceIdentifier": "SourceDBInstanceIdentifier",
    "TagList": "Tags",
    "VPCNetworkingEnabled": "EnableVPCNetworking",
}
"""Maps a response member to the request parameter with the same meaning."""
LIST_MEMBERS = {
    "DBParameterGroups": ("DBParameterGroupName", "DBParameterGroupName"),
    "OptionGroupMemberships": ("OptionGroupName", "OptionGroupName"),
    "Subnets": ("SubnetIds", "SubnetIdentifier"),
    "VpcSecurityGroups": ("VpcSecurityGroupIds", "VpcSecurityGroupId"),
}
"""Maps a response's list of structures to the request parameter, and to the field that holds its value."""

BUSY_STATUSES = {"backing-up", "creating", "modifying", "rebooting"}
PENDING_STATUSES = {
    "DBCluster": {*BUSY_STATUSES, "resetting-master-credentials"},
    "DBInstance": {
        *BUSY_STATUSES,
        *("configuring-enhanced-monitoring", "configuring-iam-database-auth", "configuring-log-exports"),
        *("maintenance", "renaming", "resetting-master-credentials", "starting", "storage-optimization"),
    },
    "DBSnapshot": {"creating"},
    "DBClusterSnapshot": {"creating", "copying"},
}
"""By resource kind, the statuses in which Terraform keeps waiting. Other kinds allow `creating` and `modifying`."""


def response_to_params(response: Mapping[str, Any]) -> Params:
    """Convert a response to the request parameters that would produce it."""
    params = {REQUEST_NAMES.get(name, name): value for name, value in response.items()}
    for name, (param_name, member) in LIST_MEMBERS.items():
        if name in response:
            values = [item[member] for item in response[name]]
            params[param_name] = values if param_name.endswith("s") else values[0]
    if "Auth" in response:
        computed = "ClientPasswordAuthType"  # Unless it is configured, the provider accepts the API's value.
        params["Auth"] = [
            {name: auth[name] for name in auth if name != computed} for auth in response["Auth"]
        ]
    if "DBInstanceArn" in response:
        params |= {"DBSubnetGroupName": response["DBSubnetGroup"]["DBSubnetGroupName"]}
        params |= {"Port": response["Endpoint"]["Port"]}
    elif "DBClusterArn" in response:
        # Responses omit the storage type `aurora`.
        params |= {
            "StorageType": response.get("StorageType", "aurora"),
            "DBSubnetGroupName": response.get("DBSubnetGroup"),
        }
    if "DBInstanceArn" in response or "DBClusterArn" in response:
        params |= {"MasterUserSecretKmsKeyId": response.get("MasterUserSecret", {}).get("KmsKeyId")}
    return params


def normalize(value: Any) -> Any:
    """Prepare a value for comparison: the order of a list is ignored, and an empty string or list equals None."""
    return sorted(value, key=str) or None if isinstance(value, list) else None if value == "" else value


def find_drift(response: Mapping[str, Any], expected: Params) -> dict[str, tuple[Any, Any]]:
    """Return (expected, actual) for each parameter that differs."""
    actual = response_to_params(response)
    return {
        name: (value, actual.get(name))
        for name, value in expected.items()
        if name not in WRITE_ONLY_PARAMS and normalize(value) != normalize(actual.get(name))
    }


class ReadBackRegion:
    """A fake region with common prerequisites: groups named `own`, the cluster `shop` and the proxy `px`."""

    def __init__(self, region: FakeRegion) -> None:
        self.region, self.rds = region, region.rds
        self.seen_statuses: set[tuple[str, str]] = set()
        self._put, region.store.put = region.store.put, self.record_and_put  # type: ignore[method-assign]
        store_security_groups(region, *SECURITY_GROUPS, *OTHER_SECURITY_GROUPS)
        family = {"DBParameterGroupFamily": "aurora-postgresql17", "Description": "of the shop"}
        self.rds("CreateDBClusterParameterGroup", DBClusterParameterGroupName="own", **family)
        self.rds("CreateDBParameterGroup", DBParameterGroupName="own", **family)
        family["DBParameterGroupFamily"] = "postgres17"
        self.rds("CreateDBParameterGroup", DBParameterGroupName="of-rds", **family)
        self.rds("CreateDBSubnetGroup", DBSubnetGroupName="own", **SUBNET_GROUP)
        self.rds("CreateOptionGroup", OptionGroupName="own", **OPTION_GROUP)
        capacity = {"MinCapacity": 0.5, "MaxCapacity": 2.0}
        region.create_cluster("shop", instances=2, ServerlessV2ScalingConfiguration=capacity)
        self.rds("CreateDBProxy", DBProxyName="px", **PROXY)
        self.wait_available("DBProxy", {"DBProxyName": "px"})

    def record_and_put(self, kind: str, id: str, document: Params) -> None:
        self.seen_statuses |= {
            (kind, document[name]) for name in ("Status", "DBInstanceStatus") if name in document
        }
        self._put(kind, id, document)

    def describe(self, kind: str, identifier: Params) -> Mapping[str, Any] | None:
        response = self.rds(
            f"Describe{kind.removesuffix('y')}{'ies' if kind[-1] == 'y' else 's'}", **identifier
        )
        (items,) = (value for value in response.values() if isinstance(value, list))
        return items[0] if items else None

    def wait_available(self, kind: str, identifier: Params) -> Mapping[str, Any]:
        """Return the resource once it is available with nothing pending. Assert that no failure event was emitted."""

        def describe_if_available() -> Mapping[str, Any] | None:
            resource = self.describe(kind, identifier) or {}
            status = resource.get("DBInstanceStatus", resource.get("Status", "available"))
            return resource if status == "available" and not resource.get("PendingModifiedValues") else None

        resource = eventually(describe_if_available, f"{identifier} is available")
        events = self.rds("DescribeEvents", Duration=60)["Events"]
        assert not [item for item in events if "failure" in item["EventCategories"]]
        return resource or {}

    def unexpected_statuses(self) -> set[tuple[str, str]]:
        """Return the statuses seen so far that would make Terraform fail."""
        return {
            (kind, status)
            for kind, status in self.seen_statuses
            if status not in PENDING_STATUSES.get(kind, {"creating", "modifying"}) | {"available", "deleting"}
        }

    def is_deleted(self, kind: str, identifier: Params, not_found_code: str) -> bool:
        """Return whether the resource is gone.

        Describing a deleted resource must fail with `not_found_code`, or return an empty list if that code is empty.
        """
        try:
            return self.describe(kind, identifier) is None and not not_found_code
        except AwsError as error:
            assert error.code == not_found_code
            return True
