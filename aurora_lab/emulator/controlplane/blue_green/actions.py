"""The operations on blue/green deployments."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.blue_green.documents import arn_of, get_deployment, new_deployment, show
from aurora_lab.emulator.controlplane.blue_green.keeper import BlueGreen, wrong_state
from aurora_lab.emulator.controlplane.clusters import upgrades
from aurora_lab.emulator.controlplane.clusters.documents import get_cluster, members, require_available
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.metadata.tags import remove_tags, tags_at_creation
from aurora_lab.emulator.controlplane.resources.documents import INSTANCE, Cluster
from aurora_lab.emulator.controlplane.resources.shapes import Tag
from aurora_lab.emulator.controlplane.state.common import (
    Filters,
    filtered,
    invalid_parameter_combination,
    invalid_parameter_value,
    parse_arn,
)
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN
from aurora_lab.emulator.controlplane.state.global_databases import global_of
from aurora_lab.emulator.controlplane.state.part import Actions

TIMEOUTS = range(30, 3601)
"""Seconds that a switchover may take (FACTS 16.14)."""
DEFAULT_TIMEOUT = 300


class BlueGreenActions(Actions):
    def create_blue_green_deployment(
        self,
        *,
        BlueGreenDeploymentName: str,
        Source: str,
        TargetEngineVersion: str | None = None,
        TargetDBParameterGroupName: str | None = None,
        TargetDBClusterParameterGroupName: str | None = None,
        Tags: Sequence[Tag] | None = None,
        **more: Any,
    ) -> dict[str, Any]:
        """Start a deployment. Raises SourceClusterNotSupportedFault, and the errors of an upgrade."""
        region = self.region
        CREATE_DEPLOYMENT.reject_unsupported(more)
        cluster = self._blue_cluster(Source)
        asked = {
            "EngineVersion": TargetEngineVersion,
            "AllowMajorVersionUpgrade": True,
            "DBClusterParameterGroupName": TargetDBClusterParameterGroupName,
            "DBInstanceParameterGroupName": TargetDBParameterGroupName,
        }
        target = upgrades.wanted_version(region, cluster, asked) if TargetEngineVersion else None
        with region.store.transaction():
            cluster = self._blue_cluster(Source)
            self._check_blue_cluster(BlueGreenDeploymentName, cluster)
            if target is not None:
                upgrades.check(region, cluster, target, asked)
            wanted = {"EngineVersion": target or cluster["EngineVersion"], "groups": asked}
            deployment = new_deployment(region, BlueGreenDeploymentName, cluster, wanted)
            deployment["_lab"]["pairs"] = {item["DbiResourceId"]: None for item in members(region, cluster)}
            region.store.put(BLUE_GREEN, deployment["BlueGreenDeploymentIdentifier"], deployment)
            tags_at_creation(region, arn_of(region, deployment), Tags)
        region.part(BlueGreen).wake()
        return {"BlueGreenDeployment": show(region, deployment)}

    def describe_blue_green_deployments(
        self, *, BlueGreenDeploymentIdentifier: str | None = None, Filters: Filters | None = None, **_: Any
    ) -> dict[str, Any]:
        region = self.region
        if BlueGreenDeploymentIdentifier:
            found = [get_deployment(region, BlueGreenDeploymentIdentifier)]
        else:
            found = region.store.all(BLUE_GREEN)
        shown = filtered(
            [show(region, item) for item in found],
            Filters,
            {
                "blue-green-deployment-identifier": lambda item: item["BlueGreenDeploymentIdentifier"],
                "blue-green-deployment-name": lambda item: item["BlueGreenDeploymentName"],
                "source": lambda item: item.get("Source"),
                "target": lambda item: item.get("Target"),
            },
        )
        return {"BlueGreenDeployments": shown}

    def switchover_blue_green_deployment(
        self, *, BlueGreenDeploymentIdentifier: str, SwitchoverTimeout: int = DEFAULT_TIMEOUT
    ) -> dict[str, Any]:
        """Switch over to the green cluster. Raises InvalidBlueGreenDeploymentStateFault."""
        if SwitchoverTimeout not in TIMEOUTS:
            raise invalid_parameter_value(
                f"SwitchoverTimeout must be from {TIMEOUTS.start} to {TIMEOUTS.stop - 1} seconds."
            )
        deployment = self.region.part(BlueGreen).begin_switchover(
            BlueGreenDeploymentIdentifier, SwitchoverTimeout
        )
        return {"BlueGreenDeployment": show(self.region, deployment)}

    def delete_blue_green_deployment(
        self, *, BlueGreenDeploymentIdentifier: str, DeleteTarget: bool = False
    ) -> dict[str, Any]:
        """End a deployment, maybe with its green cluster. Raises InvalidBlueGreenDeploymentStateFault."""
        region = self.region
        with region.store.transaction():
            deployment = get_deployment(region, BlueGreenDeploymentIdentifier)
            status = deployment["Status"]
            if status in ("SWITCHOVER_IN_PROGRESS", "DELETING"):
                raise wrong_state(deployment)
            if DeleteTarget and status == "SWITCHOVER_COMPLETED":
                raise invalid_parameter_combination(
                    "You can't specify --delete-target if the blue/green deployment status is SWITCHOVER_COMPLETED."
                )
            deployment.update({"Status": "DELETING", "DeleteTime": region.now()})
            deployment["_lab"]["delete_green"] = DeleteTarget
            deployment["_lab"]["switched"] = status == "SWITCHOVER_COMPLETED"
            region.store.put(BLUE_GREEN, deployment["BlueGreenDeploymentIdentifier"], deployment)
            remove_tags(region, arn_of(region, deployment))
        region.part(BlueGreen).wake()
        return {"BlueGreenDeployment": show(region, deployment)}

    def _blue_cluster(self, arn: str) -> Cluster:
        found = parse_arn(arn)
        if found is not None and found.kind == "db":
            raise aws_error(
                "SourceDatabaseNotSupportedFault",
                "This local region makes blue/green deployments of Aurora clusters, and not of DB instances.",
            )
        cluster = get_cluster(self.region, arn)
        if reason := engine_of(cluster).lacks.get("a deployment"):
            raise _not_supported(cluster, reason)
        require_available(cluster)
        return cluster

    def _check_blue_cluster(self, name: str, cluster: Cluster) -> None:
        region = self.region
        for other in region.store.all(BLUE_GREEN):
            if other["BlueGreenDeploymentName"] == name:
                raise aws_error(
                    "BlueGreenDeploymentAlreadyExistsFault", f"Blue/green deployment {name} already exists."
                )
            if cluster["DbClusterResourceId"] in (other["_lab"]["blue"], other["_lab"]["green"]):
                raise _not_supported(cluster, f"it belongs to {other['BlueGreenDeploymentName']} already")
        if global_of(region, cluster) is not None:
            raise _not_supported(cluster, "it belongs to a global cluster")
        if "MasterUserSecret" in cluster:
            raise _not_supported(cluster, "Secrets Manager has its master password")
        writer = region.store.get(INSTANCE, cluster["_lab"]["writer"] or "")
        if writer is None:
            raise _not_supported(cluster, "it has no DB instance")
        if writer["_lab"].get("parameters", {}).get("wal_level") != "logical":
            raise _not_supported(
                cluster,
                "logical replication is off. Set rds.logical_replication to 1 in its DB cluster parameter group, and "
                "reboot the writer",
            )


def _not_supported(cluster: Cluster, why: str) -> AwsError:
    return aws_error(
        "SourceClusterNotSupportedFault",
        f"DB cluster {cluster['DBClusterIdentifier']} can't be the source of a blue/green deployment: {why}.",
    )


# How each request parameter for blue/green deployments is treated (see `RequestRules`).

PRODUCT = "Aurora"
OF_RDS = "it is for RDS DB instances, and the source is an Aurora cluster"
CREATE_DEPLOYMENT = RequestRules(
    "CreateBlueGreenDeployment",
    applied="""BlueGreenDeploymentName Source Tags TargetDBClusterParameterGroupName TargetDBParameterGroupName
        TargetEngineVersion""",
    refused={
        **dict.fromkeys(
            [
                "TargetAllocatedStorage",
                "TargetDBInstanceClass",
                "TargetIops",
                "TargetStorageThroughput",
                "TargetStorageType",
                "UpgradeTargetStorageConfig",
            ],
            OF_RDS,
        ),
        "TargetResourceConfigurations": "change the green cluster once it is there",
    },
)
