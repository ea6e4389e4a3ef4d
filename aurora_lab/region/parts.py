"""The parts of a Region that have servers, names or a thread of their own: each has a line here.

A part lists its own API operations. A resource that only has operations is listed in `rds/provider.py`.
"""

from __future__ import annotations

from collections.abc import Sequence

from aurora_lab.region.alarms import Alarms
from aurora_lab.region.blue_green.keeper import BlueGreen
from aurora_lab.region.branches import Branches
from aurora_lab.region.clusters.snapshots import SnapshotKeeper
from aurora_lab.region.clusters.worker import KeyWatch
from aurora_lab.region.data_api.transactions import Transactions
from aurora_lab.region.databases.snapshots import DatabaseSnapshots
from aurora_lab.region.dsql.clusters import DsqlClusters
from aurora_lab.region.global_databases.links import GlobalStatuses, Links
from aurora_lab.region.iam_authentication.keeper import IamAuthentication
from aurora_lab.region.insights import Insights
from aurora_lab.region.managed_passwords import ManagedPasswords
from aurora_lab.region.notifications import Notifications
from aurora_lab.region.proxies.keeper import Proxies
from aurora_lab.region.reader_scaling.keeper import ReaderScaling
from aurora_lab.region.security_groups.rules import SecurityGroups
from aurora_lab.region.server_logs.actions import ServerLogs
from aurora_lab.region.state.part import Part
from aurora_lab.region.strict_mode import StrictModeNotices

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
