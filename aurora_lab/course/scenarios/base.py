"""The base class of the lessons' scenarios."""

from typing import Any

import psycopg

from aurora_lab.course.display.output import WithoutTraceback
from aurora_lab.course.display.rows import Row
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.waiting import ProgressProbe, cluster_progress_probe


class ScenarioError(WithoutTraceback, Exception):
    """The scenario can't run with these arguments or in this state. The message says what to do."""

    heading = "Not now"


class Scenario:
    """The workload and the faults that one lesson runs on a cluster, as in `SchoolScenario(lab.cluster("school"))`."""

    def __init__(self, cluster: LabCluster) -> None:
        self.cluster = cluster
        """The cluster that the scenario runs on."""

    @property
    def _host(self) -> str:
        """The cluster endpoint."""
        return str(self.cluster.describe()["Endpoint"])

    def _instance_host(self, name: str = "") -> str:
        """Return an instance's own endpoint, by default the writer's."""
        return str(self.cluster.instances()[name or self.cluster.writer()]["Endpoint"]["Address"])

    def _connect(self, host: str = "", *, autocommit: bool = True, **options: Any) -> psycopg.Connection[Any]:
        """Connect as `$PGUSER`, by default to the cluster endpoint."""
        return psycopg.connect(host=host or self._host, autocommit=autocommit, **options)

    def _rows(self, query: str, *values: Any) -> list[Row]:
        """Run a query that returns rows on the writer."""
        return self.cluster.query(query, *values) or []

    def _wait_for_available_status(self) -> None:
        """Wait only for the cluster's own status. Its instances and its endpoint may still be changing."""
        self.cluster.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=self.cluster.name)

    def _progress_probe(self) -> ProgressProbe:
        return cluster_progress_probe(self.cluster.rds, self.cluster.name)

    # The hooks of `kernel/rerun/`. They are private so that learners don't see them in `help()`.

    _workload_tables: tuple[str, ...] = ()
    """The tables to which background clients write between cells. Other rows from that time are the learner's own."""
    _has_independent_clients = False
    """Whether each start of the background clients replaces the earlier ones, and needs nothing that they did."""

    def _describe_clients(self) -> Any:
        """Return what `_after_rollback` needs to restart the background clients, or None if there are never any.

        It is false while none is running. If it is plain data, a new kernel starts the clients from it, too. Otherwise
        that kernel repeats the cells since their start.
        """

    def _before_rollback(self) -> None:
        """Stop the background clients."""

    def _after_rollback(self, clients: Any) -> None:
        """Replace the clients and connections that a rollback has ended. Lists, dicts and sets are restored already."""

    def _new_process_ids(self) -> dict[int, int]:
        """Map the process IDs that sessions had before a rollback to their current ones."""
        return {}

    def __repr__(self) -> str:
        return f"{type(self).__name__} on the cluster {self.cluster.name}. help(...) lists its methods."
