"""The RDS API actions on a proxy's target group and targets. Target health is checked on request."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.documents import get_cluster, get_instance
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.pgwire.login import open_session
from aurora_lab.emulator.controlplane.pgwire.messages import ClosedError, RefusedError
from aurora_lab.emulator.controlplane.proxies.controller import ProxyController
from aurora_lab.emulator.controlplane.proxies.documents import (
    describe_target_group,
    find_proxy_targets,
    get_proxy,
    merge_pool_config,
    validate_target_group_name,
)
from aurora_lab.emulator.controlplane.proxies.request_rules import MODIFY_TARGET_GROUP_RULES
from aurora_lab.emulator.controlplane.schema.documents import (
    Cluster,
    Instance,
    Proxy,
    is_cluster,
    is_rds_instance,
    resource_id,
)
from aurora_lab.emulator.controlplane.secrets_manager import (
    InvalidSecretError,
    SecretNotFoundError,
    read_secret_credentials,
)
from aurora_lab.emulator.controlplane.security_groups.rules import (
    instance_blocked_reason,
    proxy_traffic_source,
)
from aurora_lab.emulator.controlplane.simple_resources.placement import require_target_in_proxy_vpc
from aurora_lab.emulator.controlplane.state.auto_pause import pause_state
from aurora_lab.emulator.controlplane.state.common import invalid_parameter_combination, reject_filters
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.databases import is_reader
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import require_not_replica, require_vpc_networking
from aurora_lab.emulator.controlplane.store import Document

TRACKED_CLUSTER = "TRACKED_CLUSTER"
AUTH_SQLSTATE_CLASS = "28"
"""The first two characters of the SQLSTATE of every rejected login."""
NO_CREDENTIALS_MESSAGE = "Proxy does not have any registered credentials"


class ProxyTargetActions(Actions):
    def register_db_proxy_targets(
        self,
        *,
        DBProxyName: str,
        TargetGroupName: str | None = None,
        DBInstanceIdentifiers: Sequence[str] | None = None,
        DBClusterIdentifiers: Sequence[str] | None = None,
    ) -> Document:
        """Register one cluster or DB instance as a proxy's target."""
        region = self.region
        validate_target_group_name(TargetGroupName)
        identifiers = [*(DBInstanceIdentifiers or ()), *(DBClusterIdentifiers or ())]
        if len(identifiers) != 1:
            raise invalid_parameter_combination("Specify one DB cluster, or one DB instance.")
        with region.component(ProxyController).edit_proxy(DBProxyName) as proxy:
            name = identifiers[0]
            target = (
                get_cluster(region, name) if DBClusterIdentifiers else _require_rds_instance(region, name)
            )
            get_engine(target).require_feature("RDS Proxy")
            if is_cluster(target):
                require_vpc_networking(target, "RDS Proxy")
                require_not_replica(target, "RDS Proxy")
            require_target_in_proxy_vpc(region, proxy, target)
            if proxy["_lab"]["target"] not in (None, resource_id(target)):
                raise aws_error(
                    "DBProxyTargetAlreadyRegisteredFault",
                    f"DBProxy {proxy['DBProxyName']} already has a target. Deregister that target first.",
                )
            proxy["_lab"]["target"] = resource_id(target)
        targets = describe_targets(region, proxy)
        if is_cluster(target):
            # The cluster comes first, because Terraform identifies the registration by the first target.
            tracked = {**describe_tracked_cluster(target), "TargetHealth": {"State": "REGISTERING"}}
            targets = [tracked, *(item for item in targets if item["Type"] != TRACKED_CLUSTER)]
        return {"DBProxyTargets": targets}

    def deregister_db_proxy_targets(
        self,
        *,
        DBProxyName: str,
        TargetGroupName: str | None = None,
        DBInstanceIdentifiers: Sequence[str] | None = None,
        DBClusterIdentifiers: Sequence[str] | None = None,
    ) -> Document:
        """Remove a proxy's target."""
        region = self.region
        validate_target_group_name(TargetGroupName)
        with region.component(ProxyController).edit_proxy(DBProxyName) as proxy:
            for name in (*(DBInstanceIdentifiers or ()), *(DBClusterIdentifiers or ())):
                target = (
                    get_cluster(region, name) if DBClusterIdentifiers else _require_rds_instance(region, name)
                )
                if proxy["_lab"]["target"] != resource_id(target):
                    raise aws_error("DBProxyTargetNotFoundFault", "Missing targets").with_advice(
                        f"{name} is not this proxy's target."
                    )
            proxy["_lab"]["target"] = None
        return {}

    def describe_db_proxy_targets(
        self, *, DBProxyName: str, TargetGroupName: str | None = None, Filters: Any = None
    ) -> Document:
        """List a proxy's target instances with their roles and health, and their cluster."""
        reject_filters(Filters)
        validate_target_group_name(TargetGroupName)
        return {"Targets": describe_targets(self.region, get_proxy(self.region, DBProxyName))}

    def describe_db_proxy_target_groups(
        self, *, DBProxyName: str, TargetGroupName: str | None = None, Filters: Any = None
    ) -> Document:
        reject_filters(Filters)
        validate_target_group_name(TargetGroupName)
        return {"TargetGroups": [describe_target_group(self.region, get_proxy(self.region, DBProxyName))]}

    def modify_db_proxy_target_group(
        self,
        *,
        DBProxyName: str,
        TargetGroupName: str,
        ConnectionPoolConfig: Document | None = None,
        **params: Any,
    ) -> Document:
        """Change how many connections a proxy has, and how long clients wait for one."""
        MODIFY_TARGET_GROUP_RULES.reject_unsupported(params)
        region = self.region
        validate_target_group_name(TargetGroupName)
        with region.component(ProxyController).edit_proxy(DBProxyName) as proxy:
            lab_fields = proxy["_lab"]
            lab_fields["pool"] = merge_pool_config(lab_fields["pool"], ConnectionPoolConfig or {})
        return {"DBProxyTargetGroup": describe_target_group(region, proxy)}


def _require_rds_instance(region: RegionState, name: str) -> Instance:
    instance = get_instance(region, name)
    if not is_rds_instance(instance):
        raise aws_error(
            "InvalidDBInstanceStateFault", f"DBInstance {name} belongs to a DB cluster: register the cluster."
        )
    return instance


def describe_targets(region: RegionState, proxy: Proxy) -> list[Document]:
    """Return a proxy's target instances with their health, followed by their cluster, if they have one."""
    cluster, instances = find_proxy_targets(region, proxy)
    login_failure = _find_login_failure(region, proxy)
    targets = []
    for instance in instances:
        target = {
            "Endpoint": instance["Endpoint"]["Address"],
            "RdsResourceId": instance["DBInstanceIdentifier"],
            "Port": instance["Endpoint"]["Port"],
            "Type": "RDS_INSTANCE",
            "Role": "READ_ONLY" if cluster and is_reader(cluster, instance) else "READ_WRITE",
            "TargetHealth": _target_health(region, proxy, instance, login_failure),
        }
        targets.append(
            target if cluster is None else {**target, "TrackedClusterId": cluster["DBClusterIdentifier"]}
        )
    return targets if cluster is None else [*targets, describe_tracked_cluster(cluster)]


def describe_tracked_cluster(cluster: Cluster) -> Document:
    """Return a cluster as a DBProxyTarget. It has no TargetHealth; only its instances do."""
    return {"RdsResourceId": cluster["DBClusterIdentifier"], "Port": cluster["Port"], "Type": TRACKED_CLUSTER}


def _target_health(
    region: RegionState, proxy: Proxy, instance: Instance, login_failure: dict[str, str]
) -> dict[str, str]:
    if proxy["Status"] == "creating":
        return {"State": "REGISTERING", "Reason": "PENDING_PROXY_CAPACITY"}
    blocked_reason = instance_blocked_reason(region, instance, proxy_traffic_source(region, proxy))
    if instance["DBInstanceStatus"] == "available" and not blocked_reason:
        return {"State": "UNAVAILABLE", **login_failure} if login_failure else {"State": "AVAILABLE"}
    description = (
        blocked_reason or f"DB instance {instance['DBInstanceIdentifier']} is {instance['DBInstanceStatus']}."
    )
    return {"State": "UNAVAILABLE", "Reason": "UNREACHABLE", "Description": description}


def _find_login_failure(region: RegionState, proxy: Proxy) -> dict[str, str]:
    """Return the `TargetHealth` fields that say why the proxy can't log in, or {} if any of its secrets works.

    Only the writer is tried, because all instances have the same roles and passwords.
    """
    logins = list(_read_credentials(region, proxy))
    if not logins:
        return {"Reason": "AUTH_FAILURE", "Description": NO_CREDENTIALS_MESSAGE}
    cluster, instances = find_proxy_targets(region, proxy)
    writer = cluster["_lab"]["writer"] if cluster is not None else None
    instance = next(
        (instance for instance in instances if writer in (None, instance["DBInstanceIdentifier"])), None
    )
    failure: dict[str, str] = {}
    if instance is None or instance["DBInstanceStatus"] != "available" or pause_state(instance) is not None:
        return failure
    for user, password in logins:
        failure = _try_login(("127.0.0.1", instance["_lab"]["port"]), user, password)
        if not failure:
            break
    return failure


def _read_credentials(region: RegionState, proxy: Proxy) -> Iterator[tuple[str, str]]:
    for auth in proxy["Auth"]:
        with suppress(SecretNotFoundError, InvalidSecretError):
            yield read_secret_credentials(region, auth["SecretArn"])


def _try_login(address: tuple[str, int], user: str, password: str) -> dict[str, str]:
    """Return the `TargetHealth` fields that say why this login fails, or {} if it succeeds."""
    try:
        channel, _ = open_session(address, {"user": user, "database": "postgres"}, password)
    except RefusedError as refusal:
        reason = "AUTH_FAILURE" if refusal.sqlstate.startswith(AUTH_SQLSTATE_CLASS) else "CONNECTION_FAILED"
        return {"Reason": reason, "Description": refusal.message}
    except (ClosedError, OSError) as error:
        return {
            "Reason": "CONNECTION_FAILED",
            "Description": str(error) or "The database closed the connection.",
        }
    channel.connection.close()
    return {}
