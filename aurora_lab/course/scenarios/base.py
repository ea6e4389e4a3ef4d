"""The base class of the lessons' scenarios."""

from __future__ import annotations

from aurora_lab.course.scenarios.cluster import LabCluster


class Scenario:
    """The workload and the faults that one lesson runs on a cluster, as in `SchoolScenario(lab.cluster("school"))`."""

    def __init__(self, cluster: LabCluster) -> None:
        self.cluster = cluster
        """The cluster that the scenario runs on."""

    def __repr__(self) -> str:
        return f"{type(self).__name__} on the cluster {self.cluster.name}. help(...) lists its methods."
