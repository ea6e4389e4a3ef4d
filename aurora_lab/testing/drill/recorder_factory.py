"""Creates the recorder for a cluster's engine."""

from aurora_lab.testing.cluster import MySqlCluster, ProgramCluster
from aurora_lab.testing.drill.recorder import Recorder
from aurora_lab.testing.drill.triggers import TriggerRecorder
lazy from aurora_lab.testing.drill.binlog import BinlogRecorder


def create_recorder(cluster: ProgramCluster) -> Recorder:
    if isinstance(cluster, MySqlCluster):
        return BinlogRecorder(cluster)
    return TriggerRecorder(cluster)
