"""The base class of the lessons' scenarios."""

from __future__ import annotations

from typing import Any

from aurora_lab.course.scenarios.cluster import LabCluster


class Scenario:
    """The workload and the faults that one lesson runs on a cluster, as in `SchoolScenario(lab.cluster("school"))`."""

    def __init__(self, cluster: LabCluster) -> None:
        self.cluster = cluster
        """The cluster that the scenario runs on."""

    # The hooks of `kernel/rerun/`. They are private so that learners don't see them in `help()`.

    _workload_tables: tuple[str, ...] = ()
    """The tables to which background clients write between cells. Other rows from that time are the learner's own."""

    def _describe_clients(self) -> Any:
        """Return what `_after_rollback` needs to restart the background clients, or None if there are never any."""

    def _before_rollback(self) -> None:
        """Stop the background clients."""

    def _after_rollback(self, clients: Any) -> None:
        """Replace the clients and connections that a rollback has ended. Lists, dicts and sets are restored already."""

    def _new_process_ids(self) -> dict[int, int]:
        """Map the process IDs that sessions had before a rollback to their current ones."""
        return {}

    def __repr__(self) -> str:
        return f"{type(self).__name__} on the cluster {self.cluster.name}. help(...) lists its methods."
