"""The kinds of resources that lessons create on AWS, and how the RDS API lists and deletes each."""

from dataclasses import dataclass, field
from typing import Final

from aurora_lab.common.type_aliases import Document

RETAINED_ONLY: Final[Document] = {"Filters": [{"Name": "status", "Values": ["retained"]}]}
MANUAL_ONLY: Final[Document] = {"SnapshotType": "manual"}
WITHOUT_BACKUPS: Final[Document] = {"SkipFinalSnapshot": True, "DeleteAutomatedBackups": True}


@dataclass(frozen=True, slots=True, eq=False)
class ResourceKind:
    """A type of RDS resource, with the boto3 operations and fields for listing and deleting it."""

    title: str
    describe_operation: str
    list_field: str
    """The field of the describe response that lists the resources."""
    id_field: str
    """The identifier's name, both in the describe response and in the delete request."""
    arn_field: str
    delete_operation: str
    delete_params: Document = field(default_factory=dict)
    describe_params: Document = field(default_factory=dict)
    modify_operation: str = ""
    """The operation that turns off deletion protection, if the kind has it."""


RESOURCE_KINDS: Final = (
    # In deletion order: endpoints and instances before their cluster, and the cluster's dependencies after it. A read
    # replica may be deleted before or after its source, since deleting the source promotes it.
    ResourceKind(
        "custom endpoint",
        "describe_db_cluster_endpoints",
        "DBClusterEndpoints",
        "DBClusterEndpointIdentifier",
        "DBClusterEndpointArn",
        "delete_db_cluster_endpoint",
    ),
    ResourceKind(
        "DB instance",
        "describe_db_instances",
        "DBInstances",
        "DBInstanceIdentifier",
        "DBInstanceArn",
        "delete_db_instance",
        delete_params=WITHOUT_BACKUPS,
        modify_operation="modify_db_instance",
    ),
    ResourceKind(
        "DB cluster",
        "describe_db_clusters",
        "DBClusters",
        "DBClusterIdentifier",
        "DBClusterArn",
        "delete_db_cluster",
        delete_params=WITHOUT_BACKUPS,
        modify_operation="modify_db_cluster",
    ),
    ResourceKind(
        "global database",
        "describe_global_clusters",
        "GlobalClusters",
        "GlobalClusterIdentifier",
        "GlobalClusterArn",
        "delete_global_cluster",
        modify_operation="modify_global_cluster",
    ),
    ResourceKind(
        "cluster snapshot",
        "describe_db_cluster_snapshots",
        "DBClusterSnapshots",
        "DBClusterSnapshotIdentifier",
        "DBClusterSnapshotArn",
        "delete_db_cluster_snapshot",
        describe_params=MANUAL_ONLY,
    ),
    ResourceKind(
        "DB snapshot",
        "describe_db_snapshots",
        "DBSnapshots",
        "DBSnapshotIdentifier",
        "DBSnapshotArn",
        "delete_db_snapshot",
        describe_params=MANUAL_ONLY,
    ),
    ResourceKind(
        "retained cluster backup",
        "describe_db_cluster_automated_backups",
        "DBClusterAutomatedBackups",
        "DbClusterResourceId",
        "DBClusterAutomatedBackupsArn",
        "delete_db_cluster_automated_backup",
        describe_params=RETAINED_ONLY,
    ),
    ResourceKind(
        "retained backup",
        "describe_db_instance_automated_backups",
        "DBInstanceAutomatedBackups",
        "DbiResourceId",
        "DBInstanceAutomatedBackupsArn",
        "delete_db_instance_automated_backup",
        describe_params=RETAINED_ONLY,
    ),
    ResourceKind(
        "cluster parameter group",
        "describe_db_cluster_parameter_groups",
        "DBClusterParameterGroups",
        "DBClusterParameterGroupName",
        "DBClusterParameterGroupArn",
        "delete_db_cluster_parameter_group",
    ),
    ResourceKind(
        "parameter group",
        "describe_db_parameter_groups",
        "DBParameterGroups",
        "DBParameterGroupName",
        "DBParameterGroupArn",
        "delete_db_parameter_group",
    ),
    ResourceKind(
        "subnet group",
        "describe_db_subnet_groups",
        "DBSubnetGroups",
        "DBSubnetGroupName",
        "DBSubnetGroupArn",
        "delete_db_subnet_group",
    ),
)
ENDPOINT, INSTANCE, CLUSTER, GLOBAL_CLUSTER, CLUSTER_SNAPSHOT, SNAPSHOT, CLUSTER_BACKUP, BACKUP = (
    RESOURCE_KINDS[:8]
)
GROUP_KINDS: Final = RESOURCE_KINDS[8:]
