"""Aurora MySQL's default `sql_mode` is lenient (FACTS 12.21), except in STRICT_VERSION."""

from aurora_lab.emulator.controlplane.parameters.effects import parameter_group_values, user_parameter_values
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER_PARAMETER_GROUP,
    Cluster,
    cluster_members,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState

STRICT_SQL_MODE = (
    "ONLY_FULL_GROUP_BY,STRICT_TRANS_TABLES,NO_ZERO_IN_DATE,NO_ZERO_DATE,ERROR_FOR_DIVISION_BY_ZERO,"
    "NO_ENGINE_SUBSTITUTION"
)
STRICT_MODE_ADVICE = (
    "as on AWS, a value that doesn't fit its column is truncated instead of rejected. To get strict mode back, set the "
    f"parameter sql_mode to {STRICT_SQL_MODE} in a DB cluster parameter group of the cluster."
)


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
