"""An account's resources as canned API responses. Their settings differ from the defaults of the console's forms."""

from datetime import UTC, datetime
from typing import Any

from support.fakes.aws import READS, FakeAws, aws_error

ZONES = ["us-west-2a", "us-west-2b", "us-west-2c"]
EARLIEST = datetime(2026, 3, 1, 8, tzinfo=UTC)
LATEST = datetime(2026, 3, 2, 9, 30, tzinfo=UTC)
CAPACITY = {"ServerlessV2ScalingConfiguration": {"MinCapacity": 1.5, "MaxCapacity": 7.0}}
GATEWAY = {"InternetAccessGatewayEnabled": True, "IAMDatabaseAuthenticationEnabled": True}
MANAGED_PASSWORD = {"MasterUserSecret": {"SecretArn": "arn:aws:secretsmanager:managed"}}
DATABASE_SETTINGS = {
    "EngineVersion": "17.9",
    "MasterUsername": "teacher",
    "IAMDatabaseAuthenticationEnabled": False,
    "BackupRetentionPeriod": 3,
    "PreferredBackupWindow": "01:00-01:30",
    "PreferredMaintenanceWindow": "sun:05:00-sun:05:30",
    "CopyTagsToSnapshot": False,
    "DeletionProtection": False,
    "StorageEncrypted": False,
    "VpcSecurityGroups": [{"VpcSecurityGroupId": "sg-default"}],
    "LatestRestorableTime": LATEST,
}
CLASSES = (
    "db.r7g.xlarge",
    "db.t4g.large",
    "db.r7g.12xlarge",
    "db.r7g.2xlarge",
    "db.r7g.large",
    "db.t4g.medium",
)
LISTINGS = (
    "describe_db_cluster_automated_backups",
    "describe_db_cluster_endpoints",
    "describe_db_cluster_parameter_groups",
    "describe_db_cluster_snapshots",
    "describe_db_clusters",
    "describe_db_engine_versions",
    "describe_db_instance_automated_backups",
    "describe_db_instances",
    "describe_db_parameter_groups",
    "describe_db_proxies",
    "describe_db_snapshots",
    "describe_global_clusters",
    "describe_orderable_db_instance_options",
    "list_roles",
    "list_secrets",
)
CREATED_IDS = {
    "create_vpc": {"Vpc": {"VpcId": "vpc-new"}},
    "create_subnet": lambda AvailabilityZone, **_: {"Subnet": {"SubnetId": f"subnet-{AvailabilityZone}"}},
    "create_internet_gateway": {"InternetGateway": {"InternetGatewayId": "igw-new"}},
    "create_security_group": {"GroupId": "sg-new"},
    "create_role": lambda RoleName, **_: {"Role": {"Arn": f"arn:aws:iam::123456789012:role/{RoleName}"}},
    "get_role": aws_error("NoSuchEntity"),
    **{
        name: {"ARN": "arn:aws:secretsmanager:login"}
        for name in ("create_secret", "describe_secret", "put_secret_value")
    },
}


def arn(kind: str, name: str, region: str = "us-west-2") -> str:
    return f"arn:aws:rds:{region}:123456789012:{kind}:{name}"


def subnet_group(name: str, vpc: str, zones: list[str]) -> dict[str, Any]:
    subnets = [
        {"SubnetIdentifier": f"subnet-{name}-{zone[-1]}", "SubnetAvailabilityZone": {"Name": zone}}
        for zone in zones
    ]
    return {"DBSubnetGroupName": name, "VpcId": vpc, "Subnets": subnets}


def _response_fields(item: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in item.items() if name != "Region"}


DEFAULT_SUBNETS = subnet_group("default", "vpc-default", ZONES)
PRIVATE_SUBNETS = subnet_group("private", "vpc-other", ZONES[::2])
WEB_RULES = [
    {
        "IpProtocol": "tcp",
        "FromPort": 5432,
        "ToPort": 5432,
        "IpRanges": [{"CidrIp": "10.1.0.0/16"}],
        "UserIdGroupPairs": [{"GroupId": "sg-default"}, {"GroupId": "sg-web"}],
    },
    {"IpProtocol": "udp", "FromPort": 1, "ToPort": 9, "Ipv6Ranges": [{"CidrIpv6": "::/0"}]},
    {"IpProtocol": "-1", "PrefixListIds": [{"PrefixListId": "pl-1"}]},
]


class Account(FakeAws):
    """It starts with a catalog and a network, but without databases."""

    def __init__(self) -> None:
        super().__init__()
        self.listings = {operation: [] for operation in LISTINGS}
        for engine in ("aurora-postgresql", "aurora-mysql", "postgres"):
            self._add_engine(engine)
        self.listings["describe_db_subnet_groups"] = [DEFAULT_SUBNETS, PRIVATE_SUBNETS]
        self.listings["describe_security_groups"] = [
            {"GroupName": "default", "GroupId": "sg-other", "VpcId": "vpc-other", "IpPermissions": []},
            {"GroupName": "default", "GroupId": "sg-default", "VpcId": "vpc-default", "IpPermissions": []},
            {"GroupName": "web", "GroupId": "sg-web", "VpcId": "vpc-default", "IpPermissions": WEB_RULES},
        ]
        self.answers |= CREATED_IDS | {"create_db_subnet_group": self._create_subnet_group}
        for name in (
            "create_db_cluster",
            "restore_db_cluster_from_snapshot",
            "restore_db_cluster_to_point_in_time",
        ):
            self.answers[name] = self._create_cluster
        for name in ("create_db_instance", "create_db_instance_read_replica"):
            self.answers[name] = self._create_instance

    def respond(self, operation: str, params: dict[str, Any]) -> Any:
        """Accept every change, because the tests compare the list of changes with a reviewed copy."""
        if not operation.startswith(READS):
            self.expect(operation)
        return super().respond(operation, params)

    def add_cluster(
        self, name: str = "shop", instances: int = 2, region: str = "us-west-2", **fields: Any
    ) -> dict[str, Any]:
        """Its instances are NAME-1, NAME-2 and so on. The last is the writer, and larger than the others."""
        cluster = {
            **DATABASE_SETTINGS,
            "Region": region,
            "DBClusterIdentifier": name,
            "DBClusterArn": arn("cluster", name, region),
            "DbClusterResourceId": f"cluster-{name.upper()}",
            "Engine": "aurora-postgresql",
            "Status": "available",
            "Endpoint": f"{name}.cluster.test",
            "ReaderEndpoint": f"{name}.cluster-ro.test",
            "Port": 5433,
            "EarliestRestorableTime": EARLIEST,
            "MultiAZ": instances > 1,
            "AvailabilityZones": ZONES,
            "DBSubnetGroup": "default",
            "DBClusterParameterGroup": "tuned-cluster",
            "DBClusterMembers": [
                {
                    "DBInstanceIdentifier": f"{name}-{number}",
                    "IsClusterWriter": number == instances,
                    "DBClusterParameterGroupStatus": "in-sync",
                }
                for number in range(1, instances + 1)
            ],
            **fields,
        }
        self.listings["describe_db_clusters"].append(cluster)
        for number in range(1, instances + 1):
            self.add_instance(
                f"{name}-{number}",
                region,
                DBClusterIdentifier=name,
                Engine=cluster["Engine"],
                PromotionTier=number + 1,
                DBInstanceClass="db.r7g.2xlarge" if number == instances else "db.r7g.xlarge",
            )
        return cluster

    def add_instance(self, name: str = "pg", region: str = "us-west-2", **fields: Any) -> dict[str, Any]:
        instance = {
            **DATABASE_SETTINGS,
            "Region": region,
            "DBInstanceIdentifier": name,
            "DBInstanceArn": arn("db", name, region),
            "DbiResourceId": f"db-{name.upper()}",
            "Engine": "postgres",
            "DBInstanceStatus": "available",
            "DBInstanceClass": "db.t4g.large",
            "Endpoint": {"Address": f"{name}.test", "Port": 5434},
            "AvailabilityZone": ZONES[0],
            "AllocatedStorage": 30,
            "StorageType": "gp3",
            "MultiAZ": False,
            "PubliclyAccessible": True,
            "DBSubnetGroup": DEFAULT_SUBNETS,
            "DBParameterGroups": [{"DBParameterGroupName": "tuned", "ParameterApplyStatus": "in-sync"}],
            **fields,
        }
        self.listings["describe_db_instances"].append(instance)
        self.listings["describe_db_instance_automated_backups"].append(
            {"DbiResourceId": instance["DbiResourceId"], "RestoreWindow": {"EarliestTime": EARLIEST}}
        )
        return instance

    def add_global(self, name: str, *clusters: dict[str, Any]) -> None:
        """The first cluster is the primary, but the API lists it last."""
        members = [
            {
                "DBClusterArn": cluster["DBClusterArn"],
                "IsWriter": cluster is clusters[0],
                "SynchronizationStatus": "connected",
            }
            for cluster in reversed(clusters)
        ]
        self.listings["describe_global_clusters"].append(
            {
                "GlobalClusterIdentifier": name,
                "GlobalClusterArn": arn("global-cluster", name, ""),
                "Status": "available",
                "Engine": "aurora-postgresql",
                "EngineVersion": "17.9",
                "DeletionProtection": True,
                "Endpoint": f"{name}.global.test",
                "GlobalClusterMembers": members,
            }
        )

    def add_snapshot(self, name: str, source: dict[str, Any], kind: str = "manual") -> None:
        is_cluster = "DBClusterArn" in source
        name_field = "DBClusterSnapshotIdentifier" if is_cluster else "DBSnapshotIdentifier"
        snapshot = {
            name_field: name,
            "SnapshotType": kind,
            "Status": "available",
            "SnapshotCreateTime": LATEST,
        }
        operation = "describe_db_cluster_snapshots" if is_cluster else "describe_db_snapshots"
        self.listings[operation].append(source | snapshot)

    def add_backup(self, cluster: str, resource_id: str, status: str = "retained") -> None:
        self.listings["describe_db_cluster_automated_backups"].append(
            {
                "DBClusterIdentifier": cluster,
                "DbClusterResourceId": resource_id,
                "Status": status,
                "Engine": "aurora-postgresql",
                "Port": 5433,
                "RestoreWindow": {"EarliestTime": EARLIEST, "LatestTime": LATEST},
            }
        )

    def instance(self, name: str) -> dict[str, Any]:
        return next(
            item for item in self.listings["describe_db_instances"] if item["DBInstanceIdentifier"] == name
        )

    def _add_engine(self, engine: str) -> None:
        versions = ("17.9", "17.10", "18.1")
        for index, version in enumerate(versions):
            upgrades = [
                {"EngineVersion": later, "IsMajorVersionUpgrade": later[:2] != version[:2]}
                for later in versions[index + 1 :]
            ]
            self.listings["describe_db_engine_versions"].append(
                {
                    "Engine": engine,
                    "EngineVersion": version,
                    "DefaultOnly": version == "17.10",
                    "DBParameterGroupFamily": f"{engine}{version[:2]}",
                    "ValidUpgradeTarget": upgrades,
                    "ExportableLogTypes": ["instance", "postgresql"],
                }
            )
        zones = [{"Name": zone} for zone in ZONES]
        self.listings["describe_orderable_db_instance_options"] += [
            {"Engine": engine, "DBInstanceClass": name, "AvailabilityZones": zones}
            for name in (*CLASSES, "db.m6g.large" if engine == "postgres" else "db.serverless")
        ]
        family = {"DBParameterGroupFamily": f"{engine}17", "Description": f"For {engine}"}
        self.listings["describe_db_parameter_groups"].append({"DBParameterGroupName": "tuned", **family})
        self.listings["describe_db_cluster_parameter_groups"].append(
            {"DBClusterParameterGroupName": "tuned-cluster", **family}
        )

    def _create_cluster(self, DBClusterIdentifier: str, **params: Any) -> dict[str, Any]:
        fields = {name: params[name] for name in ("Engine", "MasterUsername") if name in params}
        fields |= MANAGED_PASSWORD if params.get("ManageMasterUserPassword") else {}
        instances = int(params.get("WithExpressConfiguration", False))
        return {"DBCluster": _response_fields(self.add_cluster(DBClusterIdentifier, instances, **fields))}

    def _create_subnet_group(self, DBSubnetGroupName: str, **_: Any) -> dict[str, Any]:
        self.listings["describe_db_subnet_groups"].append(subnet_group(DBSubnetGroupName, "vpc-new", ZONES))
        return {}

    def _create_instance(self, DBInstanceIdentifier: str, **params: Any) -> dict[str, Any]:
        fields = {name: params[name] for name in ("MasterUsername",) if name in params}
        return {"DBInstance": _response_fields(self.add_instance(DBInstanceIdentifier, **fields))}
