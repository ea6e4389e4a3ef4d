"""DescribeAccountAttributes and DescribeSourceRegions: quotas, their usage, and the Regions to copy from."""

import re
from collections import Counter

from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    CLUSTER_PARAMETER_GROUP,
    CLUSTER_SNAPSHOT,
    CUSTOM_ENDPOINT,
    INSTANCE,
    INSTANCE_PARAMETER_GROUP,
    INSTANCE_SNAPSHOT,
    OPTION_GROUP,
    SUBNET_GROUP,
    SUBSCRIPTION,
    is_rds_instance,
    replica_source,
)
from aurora_lab.emulator.controlplane.state.common import (
    QUOTAS,
    Filters,
    invalid_parameter_value,
    reject_filters,
)
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.store import Document

DEFAULT_GROUP_SUBNET_COUNT = 3
REGION_NAME_PATTERN = re.compile(r"[a-z]{2}(-[a-z]+)+-\d+")


class AccountActions(Actions):
    def describe_account_attributes(self) -> Document:
        """List every quota. Usage is 0 for resources that the lab doesn't have."""
        usage = self._quota_usage()
        return {
            "AccountQuotas": [
                {"AccountQuotaName": name, "Used": usage.get(name, 0), "Max": limit}
                for name, limit in QUOTAS.items()
            ]
        }

    def describe_source_regions(
        self, *, RegionName: str | None = None, Filters: Filters | None = None
    ) -> Document:
        """List the lab's other Regions, from which snapshots can be copied. Raises InvalidParameterValue."""
        reject_filters(Filters)
        if RegionName is not None and not REGION_NAME_PATTERN.fullmatch(RegionName):
            raise invalid_parameter_value(f"{RegionName} is not a valid AWS Region name.")
        names = sorted(region.name for region in self.region.regions.all())
        return {
            "SourceRegions": [
                {
                    "RegionName": name,
                    "Endpoint": f"https://rds.{name}.amazonaws.com",
                    "Status": "available",
                    "SupportsDBInstanceAutomatedBackupsReplication": False,
                }
                for name in names
                if name != self.region.name and RegionName in (None, name)
            ]
        }

    def _quota_usage(self) -> dict[str, int]:
        store = self.region.store
        clusters = store.all(CLUSTER)
        rds_instances = [item for item in store.all(INSTANCE) if is_rds_instance(item)]
        replicas = Counter(replica_source(item) for item in rds_instances if replica_source(item))
        endpoints = Counter(item["DBClusterIdentifier"] for item in store.all(CUSTOM_ENDPOINT))
        subnet_groups = store.all(SUBNET_GROUP)
        subnets = [len(item["Subnets"]) for item in subnet_groups]
        return {
            "AllocatedStorage": sum(item.get("AllocatedStorage", 0) for item in (*clusters, *rds_instances)),
            "CustomEndpointsPerDBCluster": max(endpoints.values(), default=0),
            "DBClusterParameterGroups": len(store.all(CLUSTER_PARAMETER_GROUP)),
            "DBClusters": len(clusters),
            "DBInstances": len(store.all(INSTANCE)),
            "DBParameterGroups": len(store.all(INSTANCE_PARAMETER_GROUP)),
            "DBSubnetGroups": len(subnet_groups) + 1,
            "EventSubscriptions": len(store.all(SUBSCRIPTION)),
            "ManualClusterSnapshots": sum(
                item["SnapshotType"] == "manual" for item in store.all(CLUSTER_SNAPSHOT)
            ),
            "ManualSnapshots": sum(item["SnapshotType"] == "manual" for item in store.all(INSTANCE_SNAPSHOT)),
            "OptionGroups": len(store.all(OPTION_GROUP)),
            "ReadReplicasPerMaster": max(replicas.values(), default=0),
            "SubnetsPerDBSubnetGroup": max([DEFAULT_GROUP_SUBNET_COUNT, *subnets]),
        }
