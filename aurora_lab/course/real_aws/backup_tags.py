"""Tags automated backups, which outlive their cluster or instance, so that a teardown can find them.

A backup has only the tags that were requested for it when its cluster or instance was created.
"""

from typing import Any, Final

from aurora_lab.common.type_aliases import Document
from aurora_lab.course.real_aws.resources import TAG_KEY, TAG_VALUE

CLUSTER_BACKUP_TYPE = "cluster-auto-backup"
INSTANCE_BACKUP_TYPE = "auto-backup"
BACKUP_TYPE_BY_OPERATION: Final = {
    "CreateDBCluster": CLUSTER_BACKUP_TYPE,
    "RestoreDBClusterFromSnapshot": CLUSTER_BACKUP_TYPE,
    "RestoreDBClusterToPointInTime": CLUSTER_BACKUP_TYPE,
    "CreateDBInstance": INSTANCE_BACKUP_TYPE,
    "CreateDBInstanceReadReplica": INSTANCE_BACKUP_TYPE,
    "RestoreDBInstanceFromDBSnapshot": INSTANCE_BACKUP_TYPE,
    "RestoreDBInstanceToPointInTime": INSTANCE_BACKUP_TYPE,
}
"""The operations that accept tags for the automated backup, and the `ResourceType` that each expects."""


def enable_backup_tagging(rds: Any, on_lab: bool) -> None:
    """Make an RDS client copy a lesson's tags to the automated backup of each cluster or instance that it creates.

    The lab's region supports these tags only in CreateDBCluster.
    """

    def add_backup_tags(params: Document, model: Any, **_: Any) -> None:
        has_lesson_tag = {"Key": TAG_KEY, "Value": TAG_VALUE} in params.get("Tags", [])
        # Skip cluster instances, which have no backup of their own, and express configuration, where AWS chooses the
        # settings.
        skip = params.get("DBClusterIdentifier") if model.name == "CreateDBInstance" else None
        skip = skip or params.get("WithExpressConfiguration")
        if has_lesson_tag and not skip and (model.name == "CreateDBCluster" or not on_lab):
            specification = {"ResourceType": BACKUP_TYPE_BY_OPERATION[model.name], "Tags": params["Tags"]}
            params.setdefault("TagSpecifications", [specification])

    for operation in BACKUP_TYPE_BY_OPERATION:
        rds.meta.events.register(f"provide-client-params.rds.{operation}", add_backup_tags)
