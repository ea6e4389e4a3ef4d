"""The actions that change a global database's primary by switchover or failover, or remove a member.

They only store the request. The clusters' controllers carry it out (see `steps.py`).
"""

from aurora_lab.emulator.controlplane.api.errors import aws_error, invalid_parameter_combination
from aurora_lab.emulator.controlplane.clusters.documents import (
    load_cluster_instances,
    require_cluster_available,
)
from aurora_lab.emulator.controlplane.global_databases.links import modify_global_database
from aurora_lab.emulator.controlplane.global_databases.members import (
    get_global_database,
    get_member_by_arn,
    get_member_to_remove,
    global_cluster_response,
    require_global_available,
)
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, Cluster
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.global_databases import (
    GlobalDatabase,
    member_clusters,
    secondary_storage_server,
)
from aurora_lab.emulator.controlplane.state.outages import is_region_down
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document


class GlobalFailoverActions(Actions):
    def switchover_global_cluster(
        self, *, GlobalClusterIdentifier: str, TargetDbClusterIdentifier: str
    ) -> Document:
        """Make a secondary cluster the primary, without data loss (FACTS 9.6)."""
        return self._begin_primary_change(
            GlobalClusterIdentifier, TargetDbClusterIdentifier, allow_data_loss=False
        )

    def failover_global_cluster(
        self,
        *,
        GlobalClusterIdentifier: str,
        TargetDbClusterIdentifier: str,
        AllowDataLoss: bool | None = None,
        Switchover: bool | None = None,
    ) -> Document:
        """With AllowDataLoss, promote the target with the data that it has. Otherwise, switch over (FACTS 9.7)."""
        if AllowDataLoss is not None and Switchover is not None:
            raise invalid_parameter_combination("AllowDataLoss and Switchover cannot be specified together.")
        return self._begin_primary_change(
            GlobalClusterIdentifier, TargetDbClusterIdentifier, allow_data_loss=bool(AllowDataLoss)
        )

    def remove_from_global_cluster(
        self, *, GlobalClusterIdentifier: str, DbClusterIdentifier: str
    ) -> Document:
        """Detach a cluster. A secondary cluster becomes independent, and accepts writes (FACTS 9.9)."""
        region = self.region
        global_database = get_global_database(region, GlobalClusterIdentifier)
        require_global_available(global_database)
        member_region, cluster = get_member_to_remove(region, global_database, DbClusterIdentifier)
        resource_id = cluster["DbClusterResourceId"]
        is_primary = resource_id == global_database["_lab"]["primary"]
        if is_primary and len(member_clusters(region, global_database)) > 1:
            raise aws_error(
                "InvalidGlobalClusterStateFault",
                f"Cluster {cluster['DBClusterArn']} is the primary of global cluster "
                f"{global_database['GlobalClusterIdentifier']}: remove the secondary clusters first.",
            )
        if not is_primary:
            if secondary_storage_server(cluster) is None:
                raise aws_error(
                    "InvalidGlobalClusterStateFault",
                    f"Cluster {cluster['DBClusterArn']} was the primary, and has none of the new primary's data yet: "
                    "this local region can remove it only once it is resynchronized.",
                )
            require_cluster_available(cluster)
            _set_status(member_region, cluster, "promoting")

        def remove_member(item: GlobalDatabase) -> None:
            private = item["_lab"]
            private["members"] = [
                member for member in private["members"] if member["resource"] != resource_id
            ]
            if is_primary:
                private["primary"] = None

        modify_global_database(region, global_database, remove_member)
        member_region.wake_cluster(cluster["DBClusterIdentifier"])
        return global_cluster_response(region, global_database["GlobalClusterIdentifier"])

    def _begin_primary_change(self, identifier: str, target: str, *, allow_data_loss: bool) -> Document:
        region = self.region
        global_database = get_global_database(region, identifier)
        require_global_available(global_database)
        target_region, cluster = get_member_by_arn(region, global_database, target)
        primary_region, primary = member_clusters(region, global_database)[0]
        if cluster["DbClusterResourceId"] == global_database["_lab"]["primary"]:
            kind = "failover" if allow_data_loss else "switchover"
            raise invalid_parameter_combination(
                f"The specified {kind} target is already the primary DB cluster."
            )
        require_cluster_available(cluster)
        if is_region_down(target_region) or not any(
            item["DBInstanceStatus"] == "available" for item in load_cluster_instances(target_region, cluster)
        ):
            raise aws_error(
                "InvalidDBClusterStateFault",
                f"Cluster {cluster['DBClusterArn']} has no available instance: add one first.",
            )
        if not allow_data_loss:
            if is_region_down(primary_region):
                raise aws_error(
                    "InvalidGlobalClusterStateFault",
                    f"The primary Region {primary_region.name} is not responding, and a switchover needs both Regions. "
                    "Use a failover with AllowDataLoss instead.",
                ).with_advice(
                    "Unless you accept the loss of recent commits with `AllowDataLoss=True`, Aurora tries a "
                    "switchover instead. That has to reach the old primary."
                )
            require_cluster_available(primary)
            _set_status(primary_region, primary, "modifying")
        _set_status(target_region, cluster, "promoting")

        def record_change(item: GlobalDatabase) -> None:
            item["Status"] = "failing-over" if allow_data_loss else "switching-over"
            item["_lab"]["change"] = {
                "target": cluster["DbClusterResourceId"],
                "old": primary["DbClusterResourceId"],
                "name": cluster["DBClusterIdentifier"],
                "region": target_region.name,
                "loss": allow_data_loss,
                "phase": "opening" if allow_data_loss else "waiting",
            }

        if not allow_data_loss:
            name = cluster["DBClusterIdentifier"]
            emit_rds_event(
                primary_region,
                "RDS-EVENT-0181",
                primary["DBClusterIdentifier"],
                name=name,
                region=target_region.name,
            )
        modify_global_database(region, global_database, record_change)
        return global_cluster_response(region, global_database["GlobalClusterIdentifier"])


def _set_status(region: RegionState, cluster: Cluster, status: str) -> None:
    region.update_document(
        CLUSTER, cluster["DBClusterIdentifier"], lambda item: item.update({"Status": status})
    )
