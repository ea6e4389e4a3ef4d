"""Tells users once that a stored Aurora MySQL cluster no longer has the strict `sql_mode` that it was created with.

The lab's first release with Aurora MySQL had MySQL's own default. Since then, every version but 8.4.2 has Aurora's
(FACTS 12.21). A volume's file `LENIENT_MARKER` says that it has never had another, or that its user was told.
"""

from __future__ import annotations

from contextlib import suppress

from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.engines.mysql import AuroraMySql
from aurora_lab.emulator.controlplane.notices import add_notice
from aurora_lab.emulator.controlplane.parameters.effects import group_values, user_values
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    CLUSTER_PARAMETERS,
    Cluster,
    members_of,
)
from aurora_lab.emulator.controlplane.state.part import Part
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.layout import ClusterLayout
from aurora_lab.emulator.runtime.mysql.versions import LEGACY_VERSION, LENIENT_MARKER, has_lenient_sql_mode

STRICT = (
    "ONLY_FULL_GROUP_BY,STRICT_TRANS_TABLES,NO_ZERO_IN_DATE,NO_ZERO_DATE,ERROR_FOR_DIVISION_BY_ZERO,"
    "NO_ENGINE_SUBSTITUTION"
)
ADVICE = (
    "as on AWS, a value that doesn't fit its column is cut off instead of refused. To get strict mode back, set the "
    f"parameter sql_mode to {STRICT} in a DB cluster parameter group of the cluster."
)


class StrictModeNotices(Part):
    def open(self) -> None:
        for cluster in self.region.store.view(CLUSTER).values():
            if isinstance(engine_of(cluster), AuroraMySql) and cluster["EngineVersion"] != LEGACY_VERSION:
                with suppress(
                    OSError
                ):  # a full disk must not keep the region from opening: the next start tells
                    self._notify_once(cluster)

    def _notify_once(self, cluster: Cluster) -> None:
        region, name = self.region, cluster["DBClusterIdentifier"]
        layout = ClusterLayout(
            region.runtime, region.home.data / "clusters" / cluster["DbClusterResourceId"].lower()
        )
        if (layout.volume / LENIENT_MARKER).exists() or (birth := layout.bootstrap_record()) is None:
            return
        if not has_lenient_sql_mode(birth.template) and not sets_sql_mode(region, cluster):
            message = (
                f"The DB cluster {name} isn't strict, unlike in earlier releases of aurora-lab: {ADVICE}"
            )
            add_notice(region.home, message)
            region.add_event("db-cluster", name, ["notification"], message)
        (layout.volume / LENIENT_MARKER).touch()


def sets_sql_mode(region: RegionState, cluster: Cluster) -> bool:
    """Whether parameter groups decide the mode of all of a cluster's instances, so that the default doesn't matter."""
    store = region.store
    if "sql_mode" in group_values(store, CLUSTER_PARAMETERS, cluster["DBClusterParameterGroup"], None):
        return True
    instances = members_of(store, cluster["DBClusterIdentifier"])
    return bool(instances) and all("sql_mode" in user_values(store, cluster, each) for each in instances)
