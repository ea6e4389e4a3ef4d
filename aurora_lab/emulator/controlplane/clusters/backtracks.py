"""BacktrackDBCluster: sets the volume of an Aurora MySQL cluster back, in place (FACTS 11.10, 12.11)."""

from __future__ import annotations

from datetime import UTC, datetime
from functools import partial
from typing import Any, Final
from uuid import uuid4

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.clusters.documents import get_cluster, require_available, show_cluster
from aurora_lab.emulator.controlplane.clusters.worker import ClusterWorker, start_instance
from aurora_lab.emulator.controlplane.controllers.worker import as_booted, end_step
from aurora_lab.emulator.controlplane.parameters.effects import group_values, user_values
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    CLUSTER_PARAMETERS,
    INSTANCE,
    Cluster,
)
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.clock import timestamp
from aurora_lab.emulator.controlplane.state.common import Filters, filtered, public
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.store import Document, Kind
from aurora_lab.emulator.dataplane.types import ClusterError, MasterUser
from aurora_lab.emulator.runtime.base import ServerStartError

BACKTRACK: Final = Kind[Document]("DBClusterBacktrack")
BACKTRACK_CLUSTER = RequestRules(
    "BacktrackDBCluster",
    applied="DBClusterIdentifier BacktrackTo Force UseEarliestTimeOnPointInTimeUnavailable",
)
DESCRIBE_BACKTRACKS = RequestRules(
    "DescribeDBClusterBacktracks", applied="DBClusterIdentifier BacktrackIdentifier Filters Marker MaxRecords"
)


class BacktrackActions(Actions):
    """Backtracks of Aurora MySQL clusters."""

    def backtrack_db_cluster(
        self,
        *,
        DBClusterIdentifier: str,
        BacktrackTo: datetime,
        Force: bool = False,
        UseEarliestTimeOnPointInTimeUnavailable: bool = False,
    ) -> dict[str, Any]:
        """Set a cluster back to a moment in its backtrack window; all connections end."""
        region = self.region
        with region.store.transaction():
            cluster = get_cluster(region, DBClusterIdentifier)
            name = cluster["DBClusterIdentifier"]
            require_available(cluster)
            if not cluster.get("BacktrackWindow"):
                raise rules.invalid_parameter_combination(
                    f"Backtrack is not enabled for the DB cluster {name}: give BacktrackWindow when you create one."
                )
            earliest = show_cluster(region, cluster).get("EarliestBacktrackTime")
            if earliest is None:
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    f"The DB cluster {name} can't be backtracked yet: wait until it has an EarliestBacktrackTime.",
                )
            if not Force and _has_binlog(self, cluster):
                raise rules.invalid_parameter_combination(
                    f"Binary logging is enabled for the DB cluster {name}. After a backtrack, its binary log is "
                    "useless for whoever follows it: set Force to do it all the same."
                )
            to, now = BacktrackTo, datetime.now(UTC)
            to = to if to.tzinfo else to.replace(tzinfo=UTC)
            first = datetime.fromisoformat(earliest)
            if to > now:
                raise rules.invalid_parameter_value(
                    f"BacktrackTo is in the future: {timestamp(to)}. It is {timestamp(now)} now."
                )
            if to < first and not UseEarliestTimeOnPointInTimeUnavailable:
                raise rules.invalid_parameter_value(
                    f"The DB cluster {name} can't be backtracked to {timestamp(to)}: its earliest time is {earliest}."
                )
            document: Document = {
                "DBClusterIdentifier": name,
                "BacktrackIdentifier": str(uuid4()),
                "BacktrackTo": timestamp(max(to, first)),
                "BacktrackedFrom": timestamp(now),
                "BacktrackRequestCreationTime": timestamp(now),
                "Status": "applying",
                "_lab": {"resource": cluster["DbClusterResourceId"], "until": max(to, first).timestamp()},
            }
            region.store.put(BACKTRACK, document["BacktrackIdentifier"], document)
            cluster["Status"] = "backtracking"
            region.store.put(CLUSTER, name, cluster)
        region.publish_changes()
        region.wake(name)
        return public(document)

    def describe_db_cluster_backtracks(
        self,
        *,
        DBClusterIdentifier: str,
        BacktrackIdentifier: str | None = None,
        Filters: Filters | None = None,
        **_: object,
    ) -> dict[str, Any]:
        """A cluster's backtracks, the newest first."""
        cluster = get_cluster(self.region, DBClusterIdentifier)
        found = [
            item
            for item in backtracks(self, cluster)
            if BacktrackIdentifier in (None, item["BacktrackIdentifier"])
        ]
        if BacktrackIdentifier is not None and not found:
            raise aws_error("DBClusterBacktrackNotFoundFault", f"Backtrack {BacktrackIdentifier} not found.")
        filters = {
            "db-cluster-backtrack-id": lambda item: item["BacktrackIdentifier"],
            "db-cluster-backtrack-status": lambda item: item["Status"],
        }
        return {"DBClusterBacktracks": [public(item) for item in filtered(found, Filters, filters)]}


def backtracks(owner: Actions | ClusterWorker, cluster: Cluster) -> list[Document]:
    """A cluster's backtracks, the newest first."""
    resource = cluster["DbClusterResourceId"]
    found = [item for item in owner.region.store.all(BACKTRACK) if item["_lab"]["resource"] == resource]
    return sorted(found, key=lambda item: str(item["BacktrackRequestCreationTime"]), reverse=True)


def backtrack(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Do the backtrack that a cluster with that status waits for. If it fails, the cluster goes on as it was."""
    record = next((item for item in backtracks(worker, cluster) if item["Status"] == "applying"), None)
    status = "completed"
    for instance in worker.instances(cluster):
        worker.set_serving(instance["DbiResourceId"], False)
    worker.background.wait()
    if record is not None:
        try:
            master = MasterUser(cluster["MasterUsername"], cluster["_lab"]["master_password"])
            worker.plane.backtrack(record["_lab"]["until"], master, cluster.get("DatabaseName"))
        except (ClusterError, ServerStartError) as error:
            status = "failed"
            worker.tell(f"The cluster could not be backtracked, and stays as it was: {error}", "failure")
    writer = worker.writer(cluster)
    if writer is not None:
        start_instance(worker, cluster, writer)
    with worker.region.store.transaction():
        if record is not None:
            worker.region.store.put(BACKTRACK, record["BacktrackIdentifier"], {**record, "Status": status})
        for reader in worker.readers(cluster):
            worker.started.discard(reader["DbiResourceId"])
            if reader["DBInstanceStatus"] == "available":
                worker.region.update(
                    INSTANCE, reader["DBInstanceIdentifier"], partial(end_step, status="rebooting")
                )
        worker.change_cluster(end_step)
    return True


def _has_binlog(actions: Actions, cluster: Cluster) -> bool:
    """Whether the writer runs with it: a new value, or another group, counts from its next reboot on."""
    store = actions.region.store
    if (writer := store.get(INSTANCE, cluster["_lab"]["writer"] or "")) is None:
        values = group_values(store, CLUSTER_PARAMETERS, cluster["DBClusterParameterGroup"], None)
    else:
        values = user_values(store, *as_booted(cluster, writer, lambda _: True))
    return values.get("binlog_format", "OFF") != "OFF"
