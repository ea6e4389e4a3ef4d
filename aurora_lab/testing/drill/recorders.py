"""Which recorder watches a cluster."""

from __future__ import annotations

from aurora_lab.testing.cluster import MySqlCluster, ProgramCluster
from aurora_lab.testing.drill.evidence import Recorder
from aurora_lab.testing.drill.triggers import Triggers


def recorder_of(cluster: ProgramCluster) -> Recorder:
    if isinstance(cluster, MySqlCluster):
        from aurora_lab.testing.drill.binlog import Binlog  # noqa: PLC0415 - only where there is MySQL

        return Binlog(cluster)
    return Triggers(cluster)
