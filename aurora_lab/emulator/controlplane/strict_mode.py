"""Notifies users once if a stored Aurora MySQL cluster has lost the strict `sql_mode` that it was created with.

The lab's first release with Aurora MySQL used MySQL's strict default. Now every version except 8.4.2 uses Aurora's
lenient default (FACTS 12.21). A volume's marker file `LENIENT_MARKER` means that it was never strict, or that its user
has been notified.
"""

from contextlib import suppress

from aurora_lab.emulator.controlplane.engines.mysql import AuroraMySql
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.parameters.effects import parameter_group_values, user_parameter_values
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    CLUSTER_PARAMETER_GROUP,
    Cluster,
    cluster_members,
)
from aurora_lab.emulator.controlplane.startup_notices import add_startup_notice
from aurora_lab.emulator.controlplane.state.component import Component
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.layout import ClusterLayout
from aurora_lab.emulator.runtime.mysql.versions import LEGACY_VERSION, LENIENT_MARKER, has_lenient_sql_mode

STRICT_SQL_MODE = (
    "ONLY_FULL_GROUP_BY,STRICT_TRANS_TABLES,NO_ZERO_IN_DATE,NO_ZERO_DATE,ERROR_FOR_DIVISION_BY_ZERO,"
    "NO_ENGINE_SUBSTITUTION"
)
STRICT_MODE_ADVICE = (
    "as on AWS, a value that doesn't fit its column is truncated instead of rejected. To get strict mode back, set the "
    f"parameter sql_mode to {STRICT_SQL_MODE} in a DB cluster parameter group of the cluster."
)


class StrictModeNotifier(Component):
    def open(self) -> None:
        for cluster in self.region.store.view(CLUSTER).values():
            if isinstance(get_engine(cluster), AuroraMySql) and cluster["EngineVersion"] != LEGACY_VERSION:
                # A full disk must not keep the region from opening. The next start retries.
                with suppress(OSError):
                    self._notify_once(cluster)

    def _notify_once(self, cluster: Cluster) -> None:
        region = self.region
        name = cluster["DBClusterIdentifier"]
        layout = ClusterLayout(
            region.runtime, region.home.data / "clusters" / cluster["DbClusterResourceId"].lower()
        )
        if (layout.volume / LENIENT_MARKER).exists() or (bootstrap := layout.bootstrap_record()) is None:
            return
        if not has_lenient_sql_mode(bootstrap.template) and not overrides_sql_mode(region, cluster):
            message = (
                f"The DB cluster {name} doesn't use strict SQL mode, as it did in earlier releases of aurora-lab: "
                f"{STRICT_MODE_ADVICE}"
            )
            add_startup_notice(region.home, message)
            region.add_event("db-cluster", name, ["notification"], message)
        (layout.volume / LENIENT_MARKER).touch()


def overrides_sql_mode(region: RegionState, cluster: Cluster) -> bool:
    """Return whether parameter groups set `sql_mode` for all of the cluster's instances, so the default is unused."""
    store = region.store
    if "sql_mode" in parameter_group_values(
        store, CLUSTER_PARAMETER_GROUP, cluster["DBClusterParameterGroup"], None
    ):
        return True
    instances = cluster_members(store, cluster["DBClusterIdentifier"])
    return bool(instances) and all(
        "sql_mode" in user_parameter_values(store, cluster, instance) for instance in instances
    )
