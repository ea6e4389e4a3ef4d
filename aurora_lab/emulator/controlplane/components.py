"""Lists a Region's components: the kinds of resources that have their own servers, DNS records or thread.

A component lists its own API actions. A resource that has only actions is listed in `rds_api/provider.py`.
"""

from collections.abc import Sequence

from aurora_lab.emulator.controlplane.autoscaling.controller import AutoScalingController
from aurora_lab.emulator.controlplane.blue_green.controller import BlueGreenController
from aurora_lab.emulator.controlplane.branches import BranchController
from aurora_lab.emulator.controlplane.cloudwatch.alarm_controller import AlarmController
from aurora_lab.emulator.controlplane.clusters.snapshot_controller import ClusterSnapshotController
from aurora_lab.emulator.controlplane.clusters.stopping import KmsKeyChangeHook
from aurora_lab.emulator.controlplane.data_api.transactions import DataApiTransactions
from aurora_lab.emulator.controlplane.dsql.controller import DsqlComponent
from aurora_lab.emulator.controlplane.global_databases.lag_monitor import GlobalLagMonitors
from aurora_lab.emulator.controlplane.global_databases.links import ReplicationLinks
from aurora_lab.emulator.controlplane.history import HistoryRecorder
from aurora_lab.emulator.controlplane.iam_authentication.component import IamAuthentication
from aurora_lab.emulator.controlplane.insights.sampler import SessionSampler
from aurora_lab.emulator.controlplane.managed_passwords import PasswordRotator
from aurora_lab.emulator.controlplane.notifications.publisher import EventPublisher
from aurora_lab.emulator.controlplane.proxies.controller import ProxyController
from aurora_lab.emulator.controlplane.rds_instances.snapshots import RdsSnapshotController
from aurora_lab.emulator.controlplane.security_groups.rules import SecurityGroupComponent
from aurora_lab.emulator.controlplane.server_logs.actions import ServerLogComponent
from aurora_lab.emulator.controlplane.state.component import Component

COMPONENTS: Sequence[type[Component]] = (
    ReplicationLinks,
    GlobalLagMonitors,
    KmsKeyChangeHook,
    ClusterSnapshotController,
    RdsSnapshotController,
    AutoScalingController,
    PasswordRotator,
    DataApiTransactions,
    ProxyController,
    IamAuthentication,
    DsqlComponent,
    SecurityGroupComponent,
    ServerLogComponent,
    SessionSampler,
    BlueGreenController,
    BranchController,
    EventPublisher,
    AlarmController,
    HistoryRecorder,
)
