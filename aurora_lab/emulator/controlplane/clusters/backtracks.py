"""Backtrack: the actions and the reconcile step that rewind an Aurora MySQL cluster in place (FACTS 11.10, 12.11)."""

from datetime import UTC, datetime
from operator import itemgetter
from typing import Final
from uuid import uuid4

from aurora_lab.emulator.controlplane.api.errors import (
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.clusters.controller import ClusterController, start_aurora_instance
from aurora_lab.emulator.controlplane.clusters.documents import (
    edit_cluster,
    format_cluster,
    get_cluster,
    require_cluster_available,
)
from aurora_lab.emulator.controlplane.controllers.controller import (
    complete_transition,
    with_boot_time_settings,
)
from aurora_lab.emulator.controlplane.parameters.effects import parameter_group_values, user_parameter_values
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER_PARAMETER_GROUP,
    Cluster,
)
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp, parse_request_time
from aurora_lab.emulator.controlplane.state.common import Filters, apply_filters, public_fields
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.databases import find_writer
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind, Store
from aurora_lab.emulator.dataplane.types import ClusterError, MasterUser
from aurora_lab.emulator.runtime.base import ServerStartError

BACKTRACK: Final = Kind[Document]("DBClusterBacktrack")
PRODUCT = "Aurora"
BACKTRACK_CLUSTER = RequestRules(
    "BacktrackDBCluster",
    applied="DBClusterIdentifier BacktrackTo Force UseEarliestTimeOnPointInTimeUnavailable",
)
DESCRIBE_BACKTRACKS = RequestRules(
    "DescribeDBClusterBacktracks", applied="DBClusterIdentifier BacktrackIdentifier Filters Marker MaxRecords"
)


class BacktrackActions(Actions):
    """The API actions for backtracks of Aurora MySQL clusters."""

    def backtrack_db_cluster(
        self,
        *,
        DBClusterIdentifier: str,
        BacktrackTo: datetime,
        Force: bool = False,
        UseEarliestTimeOnPointInTimeUnavailable: bool = False,
    ) -> Document:
        """Rewind a cluster to a time within its backtrack window. This closes all connections."""
        region = self.region
        with edit_cluster(region, DBClusterIdentifier) as cluster:
            name = cluster["DBClusterIdentifier"]
            require_cluster_available(cluster)
            if not cluster.get("BacktrackWindow"):
                raise aws_error(
                    "InvalidDBClusterStateFault", "Backtrack is not currently available to this cluster."
                ).with_advice(
                    f"{name} has no backtrack window. Specify BacktrackWindow when you create a cluster."
                )
            earliest = format_cluster(region, cluster).get("EarliestBacktrackTime")
            if earliest is None:
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    f"The DB cluster {name} can't be backtracked yet: wait until it has an EarliestBacktrackTime.",
                )
            if not Force and _is_binlog_enabled(region.store, cluster):
                raise invalid_parameter_combination(
                    f"Binary logging is enabled for the DB cluster {name}. A backtrack breaks replication "
                    "from its binary log: set Force to backtrack anyway."
                )
            target_time = parse_request_time(BacktrackTo)
            now = datetime.now(UTC)
            earliest_time = datetime.fromisoformat(earliest)
            if target_time > now:
                raise invalid_parameter_value(
                    f"BacktrackTo is in the future: {iso_timestamp(target_time)}. The current time is "
                    f"{iso_timestamp(now)}."
                )
            if target_time < earliest_time and not UseEarliestTimeOnPointInTimeUnavailable:
                raise invalid_parameter_value(
                    f"The DB cluster {name} can't be backtracked to {iso_timestamp(target_time)}: its earliest "
                    f"backtrack time is {earliest}."
                )
            document: Document = {
                "DBClusterIdentifier": name,
                "BacktrackIdentifier": str(uuid4()),
                "BacktrackTo": iso_timestamp(max(target_time, earliest_time)),
                "BacktrackedFrom": iso_timestamp(now),
                "BacktrackRequestCreationTime": iso_timestamp(now),
                "Status": "applying",
                "_lab": {
                    "resource": cluster["DbClusterResourceId"],
                    "until": max(target_time, earliest_time).timestamp(),
                },
            }
            region.store.put(BACKTRACK, document["BacktrackIdentifier"], document)
            cluster["Status"] = "backtracking"
        return public_fields(document)

    def describe_db_cluster_backtracks(
        self,
        *,
        DBClusterIdentifier: str,
        BacktrackIdentifier: str | None = None,
        Filters: Filters | None = None,
        **_: object,
    ) -> Document:
        """Describe a cluster's backtracks, newest first."""
        cluster = get_cluster(self.region, DBClusterIdentifier)
        records = [
            item
            for item in list_backtracks(self.region, cluster)
            if BacktrackIdentifier in (None, item["BacktrackIdentifier"])
        ]
        if BacktrackIdentifier is not None and not records:
            raise aws_error("DBClusterBacktrackNotFoundFault", f"Backtrack {BacktrackIdentifier} not found.")
        filters = {
            "db-cluster-backtrack-id": itemgetter("BacktrackIdentifier"),
            "db-cluster-backtrack-status": itemgetter("Status"),
        }
        return {
            "DBClusterBacktracks": [public_fields(item) for item in apply_filters(records, Filters, filters)]
        }


def list_backtracks(region: RegionState, cluster: Cluster) -> list[Document]:
    """Return a cluster's backtrack documents, newest first."""
    resource_id = cluster["DbClusterResourceId"]
    records = [item for item in region.store.all(BACKTRACK) if item["_lab"]["resource"] == resource_id]
    return sorted(records, key=lambda item: str(item["BacktrackRequestCreationTime"]), reverse=True)


def apply_backtrack(controller: ClusterController, cluster: Cluster) -> bool:
    """Carry out a cluster's pending backtrack. If that fails, the cluster continues with its data unchanged."""
    record = next(
        (item for item in list_backtracks(controller.region, cluster) if item["Status"] == "applying"), None
    )
    status = "completed"
    for instance in controller.instances(cluster):
        controller.set_serving(instance["DbiResourceId"], False)
    controller.background.wait_for_all()
    if record is not None:
        try:
            master = MasterUser(cluster["MasterUsername"], cluster["_lab"]["master_password"])
            controller.plane.backtrack(record["_lab"]["until"], master, cluster.get("DatabaseName"))
        except (ClusterError, ServerStartError) as error:
            status = "failed"
            controller.emit_event(
                f"The cluster could not be backtracked, and its data is unchanged: {error}", "failure"
            )
    writer = controller.writer(cluster)
    if writer is not None:
        start_aurora_instance(controller, cluster, writer)
    with controller.region.store.transaction():
        if record is not None:
            controller.region.store.put(
                BACKTRACK, record["BacktrackIdentifier"], {**record, "Status": status}
            )
        for reader in controller.readers(cluster):
            controller.started_servers.discard(reader["DbiResourceId"])
            if reader["DBInstanceStatus"] == "available":
                controller.set_instance_status(reader, "rebooting")
        controller.update_cluster(complete_transition)
    return True


def _is_binlog_enabled(store: Store, cluster: Cluster) -> bool:
    """Return whether the writer runs with a binlog. A new value or parameter group counts only after a reboot."""
    if (writer := find_writer(store, cluster)) is None:
        values = parameter_group_values(
            store, CLUSTER_PARAMETER_GROUP, cluster["DBClusterParameterGroup"], None
        )
    else:
        values = user_parameter_values(store, *with_boot_time_settings(cluster, writer, lambda _: True))
    return values.get("binlog_format", "OFF") != "OFF"
