"""Creates the recorder for a cluster's engine."""

from aurora_lab.testing.cluster import MySqlCluster, ProgramCluster
from aurora_lab.testing.drill.recorder import Recorder
from aurora_lab.testing.drill.triggers import TriggerRecorder


def create_recorder(cluster: ProgramCluster) -> Recorder:
    if isinstance(cluster, MySqlCluster):
        from aurora_lab.testing.drill.binlog import BinlogRecorder

        return BinlogRecorder(cluster)
    return TriggerRecorder(cluster)
