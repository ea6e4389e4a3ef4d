"""The parts of a Region that have servers, names or a thread of their own: each has a line here.

A part lists its own API operations. A resource that only has operations is listed in `rds/provider.py`.
"""

from __future__ import annotations

from collections.abc import Sequence

from aurora_lab.emulator.controlplane.alarms import Alarms
from aurora_lab.emulator.controlplane.autoscaling.keeper import ReaderScaling
from aurora_lab.emulator.controlplane.blue_green.keeper import BlueGreen
from aurora_lab.emulator.controlplane.branches import Branches
from aurora_lab.emulator.controlplane.clusters.snapshots import SnapshotKeeper
from aurora_lab.emulator.controlplane.clusters.worker import KeyWatch
from aurora_lab.emulator.controlplane.data_api.transactions import Transactions
from aurora_lab.emulator.controlplane.dsql.clusters import DsqlClusters
from aurora_lab.emulator.controlplane.global_databases.links import GlobalStatuses, Links
from aurora_lab.emulator.controlplane.iam_authentication.component import IamAuthentication
from aurora_lab.emulator.controlplane.insights import Insights
from aurora_lab.emulator.controlplane.managed_passwords import ManagedPasswords
from aurora_lab.emulator.controlplane.notifications import Notifications
from aurora_lab.emulator.controlplane.proxies.keeper import Proxies
from aurora_lab.emulator.controlplane.rds_instances.snapshots import DatabaseSnapshots
from aurora_lab.emulator.controlplane.security_groups.rules import SecurityGroups
from aurora_lab.emulator.controlplane.server_logs.actions import ServerLogs
from aurora_lab.emulator.controlplane.state.part import Part
from aurora_lab.emulator.controlplane.strict_mode import StrictModeNotices

PARTS: Sequence[type[Part]] = (
    Links,
    GlobalStatuses,
    KeyWatch,
    SnapshotKeeper,
    DatabaseSnapshots,
    ReaderScaling,
    ManagedPasswords,
    Transactions,
    Proxies,
    IamAuthentication,
    DsqlClusters,
    SecurityGroups,
    ServerLogs,
    Insights,
    BlueGreen,
    Branches,
    Notifications,
    Alarms,
    StrictModeNotices,
)
