"""DescribeAccountAttributes: an account's quotas, and how much of each is used."""

from __future__ import annotations

import re
from collections import Counter

from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    CLUSTER_PARAMETERS,
    CLUSTER_SNAPSHOT,
    CUSTOM_ENDPOINT,
    INSTANCE,
    INSTANCE_PARAMETERS,
    INSTANCE_SNAPSHOT,
    OPTION_GROUP,
    SUBNET_GROUP,
    SUBSCRIPTION,
    is_database,
    source_of,
)
from aurora_lab.emulator.controlplane.state.common import QUOTAS, Filters, invalid_parameter_value, no_filters
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.store import Document

SUBNETS_OF_DEFAULT_GROUP = 3
REGION_NAME = re.compile(r"[a-z]{2}(-[a-z]+)+-\d+")


class AccountActions(Actions):
    """The account's quotas, and the Regions from which it can copy."""

    def describe_account_attributes(self) -> Document:
        """Every quota, with 0 used of resources that the lab lacks. No errors."""
        used = self._used()
        return {
            "AccountQuotas": [
                {"AccountQuotaName": name, "Used": used.get(name, 0), "Max": most}
                for name, most in QUOTAS.items()
            ]
        }

    def describe_source_regions(
        self, *, RegionName: str | None = None, Filters: Filters | None = None
    ) -> Document:
        """The lab's other Regions, from which snapshots can be copied. Raises InvalidParameterValue."""
        no_filters(Filters)
        if RegionName is not None and not REGION_NAME.fullmatch(RegionName):
            raise invalid_parameter_value(f"{RegionName} is not a valid AWS Region name.")
        names = sorted(there.name for there in self.region.regions.all())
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

    def _used(self) -> dict[str, int]:
        store = self.region.store
        clusters = store.all(CLUSTER)
        databases = [item for item in store.all(INSTANCE) if is_database(item)]
        replicas = Counter(source_of(item) for item in databases if source_of(item))
        endpoints = Counter(item["DBClusterIdentifier"] for item in store.all(CUSTOM_ENDPOINT))
        subnet_groups = store.all(SUBNET_GROUP)
        subnets = [len(item["Subnets"]) for item in subnet_groups]
        return {
            "AllocatedStorage": sum(item.get("AllocatedStorage", 0) for item in (*clusters, *databases)),
            "CustomEndpointsPerDBCluster": max(endpoints.values(), default=0),
            "DBClusterParameterGroups": len(store.all(CLUSTER_PARAMETERS)),
            "DBClusters": len(clusters),
            "DBInstances": len(store.all(INSTANCE)),
            "DBParameterGroups": len(store.all(INSTANCE_PARAMETERS)),
            "DBSubnetGroups": len(subnet_groups) + 1,
            "EventSubscriptions": len(store.all(SUBSCRIPTION)),
            "ManualClusterSnapshots": sum(
                item["SnapshotType"] == "manual" for item in store.all(CLUSTER_SNAPSHOT)
            ),
            "ManualSnapshots": sum(item["SnapshotType"] == "manual" for item in store.all(INSTANCE_SNAPSHOT)),
            "OptionGroups": len(store.all(OPTION_GROUP)),
            "ReadReplicasPerMaster": max(replicas.values(), default=0),
            "SubnetsPerDBSubnetGroup": max([SUBNETS_OF_DEFAULT_GROUP, *subnets]),
        }
