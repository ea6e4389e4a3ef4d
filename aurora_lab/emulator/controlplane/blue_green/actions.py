"""The API actions on blue/green deployments, and the rules for their request parameters."""

from collections.abc import Sequence
from operator import itemgetter
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import (
    AwsError,
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.blue_green.controller import BlueGreenController, invalid_state_error
from aurora_lab.emulator.controlplane.blue_green.documents import (
    build_deployment,
    deployment_arn,
    format_deployment,
    get_deployment,
)
from aurora_lab.emulator.controlplane.clusters import upgrades
from aurora_lab.emulator.controlplane.clusters.documents import (
    get_cluster,
    load_cluster_instances,
    require_cluster_available,
)
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, Cluster, uses_or_awaits_gateway
from aurora_lab.emulator.controlplane.schema.shapes import Tag
from aurora_lab.emulator.controlplane.simple_resources.tags import delete_all_tags, store_initial_tags
from aurora_lab.emulator.controlplane.state.arns import parse_arn
from aurora_lab.emulator.controlplane.state.common import Filters, apply_filters
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.databases import find_writer
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN
from aurora_lab.emulator.controlplane.state.global_databases import find_global_database
from aurora_lab.emulator.controlplane.state.validation import require_not_replica
from aurora_lab.emulator.controlplane.store import Document

VALID_TIMEOUT_SECONDS = range(30, 3601)
"""The range of SwitchoverTimeout (FACTS 16.14)."""
DEFAULT_TIMEOUT_SECONDS = 300

PRODUCT = "Aurora"
RDS_INSTANCES_ONLY = "it applies only to RDS DB instances, but the source is an Aurora cluster"
CREATE_DEPLOYMENT_RULES = RequestRules(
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
            RDS_INSTANCES_ONLY,
        ),
        "TargetResourceConfigurations": "modify the green cluster after it has been created",
    },
)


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
        **params: Any,
    ) -> Document:
        """Start a deployment. Raises SourceClusterNotSupportedFault, and the errors of an upgrade."""
        region = self.region
        CREATE_DEPLOYMENT_RULES.reject_unsupported(params)
        cluster = self._get_source_cluster(Source)
        upgrade_params = {
            "EngineVersion": TargetEngineVersion,
            "AllowMajorVersionUpgrade": True,
            "DBClusterParameterGroupName": TargetDBClusterParameterGroupName,
            "DBInstanceParameterGroupName": TargetDBParameterGroupName,
        }
        # Unlike ModifyDBCluster, a deployment accepts a DB parameter group without a new version.
        target_version = upgrades.resolve_target_version(
            region, cluster, {"EngineVersion": TargetEngineVersion}
        )
        with region.store.transaction():
            cluster = self._get_source_cluster(Source)
            self._validate_new_deployment(BlueGreenDeploymentName, cluster)
            if target_version is not None:
                upgrades.build_upgrade_record(region, cluster, target_version, upgrade_params)
            green_spec = {
                "EngineVersion": target_version or cluster["EngineVersion"],
                "groups": upgrade_params,
            }
            deployment = build_deployment(region, BlueGreenDeploymentName, cluster, green_spec)
            deployment["_lab"]["pairs"] = {
                item["DbiResourceId"]: None for item in load_cluster_instances(region, cluster)
            }
            region.store.put(BLUE_GREEN, deployment["BlueGreenDeploymentIdentifier"], deployment)
            store_initial_tags(region, deployment_arn(region, deployment), Tags)
        region.component(BlueGreenController).wake()
        return {"BlueGreenDeployment": format_deployment(region, deployment)}

    def describe_blue_green_deployments(
        self, *, BlueGreenDeploymentIdentifier: str | None = None, Filters: Filters | None = None, **_: Any
    ) -> Document:
        region = self.region
        if BlueGreenDeploymentIdentifier:
            deployments = [get_deployment(region, BlueGreenDeploymentIdentifier.lower())]
        else:
            deployments = region.store.all(BLUE_GREEN)
        matching = apply_filters(
            [format_deployment(region, item) for item in deployments],
            Filters,
            {
                "blue-green-deployment-identifier": itemgetter("BlueGreenDeploymentIdentifier"),
                "blue-green-deployment-name": itemgetter("BlueGreenDeploymentName"),
                "source": lambda item: item.get("Source"),
                "target": lambda item: item.get("Target"),
            },
        )
        return {"BlueGreenDeployments": matching}

    def switchover_blue_green_deployment(
        self, *, BlueGreenDeploymentIdentifier: str, SwitchoverTimeout: int = DEFAULT_TIMEOUT_SECONDS
    ) -> Document:
        """Switch over to the green cluster. Raises InvalidBlueGreenDeploymentStateFault."""
        if SwitchoverTimeout not in VALID_TIMEOUT_SECONDS:
            raise invalid_parameter_value(
                f"SwitchoverTimeout must be from {VALID_TIMEOUT_SECONDS.start} to "
                f"{VALID_TIMEOUT_SECONDS.stop - 1} seconds."
            )
        deployment = self.region.component(BlueGreenController).begin_switchover(
            BlueGreenDeploymentIdentifier, SwitchoverTimeout
        )
        return {"BlueGreenDeployment": format_deployment(self.region, deployment)}

    def delete_blue_green_deployment(
        self, *, BlueGreenDeploymentIdentifier: str, DeleteTarget: bool = False
    ) -> Document:
        """Delete a deployment, optionally with its green cluster. Raises InvalidBlueGreenDeploymentStateFault."""
        region = self.region
        with region.store.transaction():
            deployment = get_deployment(region, BlueGreenDeploymentIdentifier)
            status = deployment["Status"]
            if status in ("SWITCHOVER_IN_PROGRESS", "DELETING"):
                raise invalid_state_error(deployment)
            if DeleteTarget and status == "SWITCHOVER_COMPLETED":
                raise invalid_parameter_combination(
                    "You can't specify --delete-target if the blue/green deployment status is SWITCHOVER_COMPLETED."
                )
            deployment.update({"Status": "DELETING", "DeleteTime": region.now()})
            deployment["_lab"]["delete_green"] = DeleteTarget
            deployment["_lab"]["switched"] = status == "SWITCHOVER_COMPLETED"
            region.store.put(BLUE_GREEN, deployment["BlueGreenDeploymentIdentifier"], deployment)
            delete_all_tags(region, deployment_arn(region, deployment))
        region.component(BlueGreenController).wake()
        return {"BlueGreenDeployment": format_deployment(region, deployment)}

    def _get_source_cluster(self, arn: str) -> Cluster:
        parsed = parse_arn(arn)
        if parsed is None:
            raise invalid_parameter_value(f"The source must be the ARN of a DB cluster: {arn}")
        if parsed.kind == "db":
            if self.region.store.get(INSTANCE, parsed.name) is None:
                raise aws_error("DBInstanceNotFoundFault", f"Source DB instance [{arn}] not found")
            raise aws_error(
                "SourceDatabaseNotSupportedFault",
                (
                    "This local region supports blue/green deployments only for Aurora clusters, and not for DB "
                    "instances."
                ),
            )
        cluster = get_cluster(self.region, arn)
        if reason := get_engine(cluster).unsupported_locally.get("a deployment"):
            raise _unsupported_source_error(cluster, reason)
        require_cluster_available(cluster)
        return cluster

    def _validate_new_deployment(self, name: str, cluster: Cluster) -> None:
        region = self.region
        for other in region.store.all(BLUE_GREEN):
            if other["BlueGreenDeploymentName"] == name:
                raise aws_error(
                    "BlueGreenDeploymentAlreadyExistsFault", f"Blue/green deployment {name} already exists."
                )
            if cluster["DbClusterResourceId"] in (other["_lab"]["blue"], other["_lab"]["green"]):
                raise _unsupported_source_error(
                    cluster, f"it already belongs to the deployment {other['BlueGreenDeploymentName']}"
                )
        require_not_replica(cluster, "A blue/green deployment")
        if find_global_database(region, cluster) is not None:
            raise _unsupported_source_error(
                cluster, "it belongs to a global cluster, which this local region can't deploy"
            )
        if uses_or_awaits_gateway(cluster):
            raise _unsupported_source_error(
                cluster, "it uses an internet access gateway. Move it into a VPC first"
            )
        if "MasterUserSecret" in cluster:
            raise _unsupported_source_error(cluster, "its master password is managed by Secrets Manager")
        writer = find_writer(region.store, cluster)
        if writer is None:
            raise _unsupported_source_error(cluster, "it has no DB instance")
        if writer["_lab"].get("parameters", {}).get("wal_level") != "logical":
            raise _unsupported_source_error(
                cluster,
                "logical replication is off. Set rds.logical_replication to 1 in its DB cluster parameter group, and "
                "reboot the writer",
            )


def _unsupported_source_error(cluster: Cluster, reason: str) -> AwsError:
    return aws_error(
        "SourceClusterNotSupportedFault",
        f"DB cluster {cluster['DBClusterIdentifier']} can't be the source of a blue/green deployment: {reason}.",
    )
