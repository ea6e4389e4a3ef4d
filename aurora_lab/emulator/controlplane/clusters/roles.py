"""AddRoleToDBCluster and RemoveRoleFromDBCluster. Roles are only recorded, because no server here calls AWS."""

import re

from aurora_lab.emulator.controlplane.api.errors import aws_error, invalid_parameter_value
from aurora_lab.emulator.controlplane.clusters.documents import (
    edit_cluster,
    require_cluster_available,
)
from aurora_lab.emulator.controlplane.schema.shapes import DBClusterRole
from aurora_lab.emulator.controlplane.state.common import AURORA_POSTGRESQL
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.store import Document

MAX_ROLES = 5
"""The quota "IAM roles per DB cluster"."""
_ROLE_ARN = re.compile(r"arn:aws[a-z-]*:iam::\d{12}:role/\S+")


class ClusterRoleActions(Actions):
    def add_role_to_db_cluster(
        self, *, DBClusterIdentifier: str, RoleArn: str, FeatureName: str = ""
    ) -> Document:
        with edit_cluster(self.region, DBClusterIdentifier) as cluster:
            name = cluster["DBClusterIdentifier"]
            roles = cluster["AssociatedRoles"]
            require_cluster_available(cluster)
            if not _ROLE_ARN.fullmatch(RoleArn):
                raise invalid_parameter_value(
                    f"Invalid RoleArn {RoleArn}: it must be the ARN of an IAM role."
                )
            if cluster["Engine"] == AURORA_POSTGRESQL and not FeatureName:
                raise invalid_parameter_value("Aurora PostgreSQL needs a FeatureName, such as s3Import.")
            if any(role["RoleArn"] == RoleArn for role in roles):
                raise aws_error(
                    "DBClusterRoleAlreadyExistsFault", f"DB cluster {name} already has the role {RoleArn}."
                )
            if FeatureName and any(role.get("FeatureName") == FeatureName for role in roles):
                raise invalid_parameter_value(
                    f"DB cluster {name} already has a role for {FeatureName}. Remove it first."
                )
            if len(roles) >= MAX_ROLES:
                raise aws_error(
                    "DBClusterRoleQuotaExceededFault", f"A DB cluster can have at most {MAX_ROLES} roles."
                )
            added: DBClusterRole = {"RoleArn": RoleArn, "Status": "ACTIVE"}
            if FeatureName:
                added["FeatureName"] = FeatureName
            roles.append(added)
        return {}

    def remove_role_from_db_cluster(
        self, *, DBClusterIdentifier: str, RoleArn: str, FeatureName: str = ""
    ) -> Document:
        with edit_cluster(self.region, DBClusterIdentifier) as cluster:
            name = cluster["DBClusterIdentifier"]
            roles = cluster["AssociatedRoles"]
            require_cluster_available(cluster)
            cluster["AssociatedRoles"] = [
                role
                for role in roles
                if role["RoleArn"] != RoleArn or FeatureName not in ("", role.get("FeatureName"))
            ]
            if cluster["AssociatedRoles"] == roles:
                feature = f" for {FeatureName}" if FeatureName else ""
                raise aws_error(
                    "DBClusterRoleNotFoundFault",
                    f"DB cluster {name} doesn't have the role {RoleArn}{feature}.",
                )
        return {}
