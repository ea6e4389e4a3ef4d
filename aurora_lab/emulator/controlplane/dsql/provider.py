"""The actions of the Aurora DSQL API, on clusters and their tags (FACTS 10.33)."""

import secrets
from typing import Any

from aurora_lab.emulator.controlplane.api.long_polling import long_poll
from aurora_lab.emulator.controlplane.dsql.controller import DsqlComponent
from aurora_lab.emulator.controlplane.dsql.documents import (
    DELETED_DSQL_CLUSTER,
    DSQL_CLUSTER,
    DsqlCluster,
    linked_cluster_arns,
    recovery_period_days,
)
from aurora_lab.emulator.controlplane.dsql.errors import (
    cluster_not_found_error,
    conflict_error,
    quota_exceeded_error,
    validation_error,
)
from aurora_lab.emulator.controlplane.dsql.multi_region_params import (
    multi_region_properties_for_create,
    multi_region_properties_for_update,
)
from aurora_lab.emulator.controlplane.dsql.recovery import (
    describe_recovery,
    resolve_restore_source,
)
from aurora_lab.emulator.controlplane.dsql.request_rules import (
    CREATE_CLUSTER_RULES,
    DEFAULT_PARAMS,
    UPDATE_CLUSTER_RULES,
)
from aurora_lab.emulator.controlplane.state.common import public_fields
from aurora_lab.emulator.controlplane.state.identity import LOWERCASE_ALNUM, random_id
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, pick_fields
from aurora_lab.emulator.endpoints.names import dsql_endpoint

# An account's cluster quotas (FACTS 10.14).
MAX_SINGLE_REGION_CLUSTERS = 20
MAX_MULTI_REGION_CLUSTERS = 5

MAX_TAGS = 50
ENDPOINT_SERVICE = "dsql-fnh4"
"""The last part of the PrivateLink service name in the user guide's example. On AWS, it differs between Regions."""
SINGLE_REGION_ONLY_MESSAGE = (
    "In this local region, only clusters in a single Region can be recovered to a point in time."
)
SUMMARY_FIELDS = ("identifier", "arn", "status", "creationTime")
STABLE_STATUSES = frozenset({"ACTIVE", "FAILED", "PENDING_SETUP", "PENDING_DELETE"})
"""Statuses that don't change by themselves within seconds."""
MAX_CLIENT_TOKENS = 1000
"""The size of the idempotency cache. A client that gets no response retries within minutes."""


class DsqlProvider:
    def __init__(self, region: RegionState) -> None:
        self.region = region
        self._cached_responses: dict[tuple[str, str, str], Document] = {}
        """The responses to updates and deletions, by action, cluster and client token."""

    def create_cluster(
        self,
        *,
        deletionProtectionEnabled: bool = True,
        tags: dict[str, str] | None = None,
        clientToken: str | None = None,
        multiRegionProperties: Document | None = None,
        recoveryPeriodInDays: int | None = None,
        source: Document | None = None,
        **other_params: Any,
    ) -> Document:
        """Create a cluster, empty or from a `source`. A retry with the same client token returns the same cluster."""
        CREATE_CLUSTER_RULES.reject_unsupported(other_params, DEFAULT_PARAMS)
        region = self.region
        store = region.store
        component = region.component(DsqlComponent)
        with component.link_lock:
            clusters = store.all(DSQL_CLUSTER)
            for existing in clusters:
                if clientToken and existing["_lab"]["client_token"] == clientToken:
                    return public_fields(existing)
            identifier = random_id(26, LOWERCASE_ALNUM)
            arn = f"arn:aws:dsql:{region.name}:{region.account}:cluster/{identifier}"
            multi_region = None
            if multiRegionProperties is not None:
                multi_region = multi_region_properties_for_create(region, arn, multiRegionProperties)
            _validate_quota(clusters, multi_region is not None)
            restore_point = None if source is None else resolve_restore_source(region, source)
            days = recoveryPeriodInDays
            if days is None:
                days = 0 if restore_point is None else recovery_period_days(restore_point[0])
            if multi_region is not None and (restore_point or days):
                raise validation_error(SINGLE_REGION_ONLY_MESSAGE)
            cluster: DsqlCluster = {
                "identifier": identifier,
                "arn": arn,
                "status": "CREATING",
                "creationTime": region.now(),
                "deletionProtectionEnabled": deletionProtectionEnabled,
                "encryptionDetails": {"encryptionType": "AWS_OWNED_KMS_KEY", "encryptionStatus": "ENABLED"},
                "endpoint": dsql_endpoint(identifier, region.name),
                "recoveryDetails": {"recoveryPeriodInDays": days},
                "tags": _validate_tags(tags or {}),
                "_lab": {
                    "port": region.allocate_port(),
                    "password": secrets.token_urlsafe(24),
                    "client_token": clientToken,
                },
            }
            if multi_region is not None:
                cluster["status"] = "PENDING_SETUP"
                cluster["multiRegionProperties"] = multi_region
            if restore_point is not None:
                source_cluster, target_time = restore_point
                cluster["source"] = {"pointInTime": {"sourceClusterArn": source_cluster["arn"]}}
                # The restored data includes the roles, so the source's password still applies.
                cluster["_lab"]["password"] = source_cluster["_lab"]["password"]
                cluster["_lab"]["restore"] = {"source": source_cluster["identifier"], "until": target_time}
            store.put(DSQL_CLUSTER, identifier, cluster)
        component.wake()
        return public_fields(cluster)

    def get_cluster(self, *, identifier: str, includeDeleted: bool = False) -> Document:
        """Describe a cluster. A request from a waiter is held until the status is stable."""

        def is_stable() -> bool:
            current = self.region.store.get(DSQL_CLUSTER, identifier)
            return current is None or current["status"] in STABLE_STATUSES

        long_poll(is_stable, self.region.changed)
        deleted = self.region.store.get(DELETED_DSQL_CLUSTER, identifier) if includeDeleted else None
        cluster = deleted or self._require_cluster(identifier)
        response = public_fields(cluster) | {"recoveryDetails": describe_recovery(self.region, cluster)}
        if "restore" in cluster["_lab"] and cluster["status"] == "CREATING":
            response["creationProgressPercent"] = 0
        return response | {"status": self.region.component(DsqlComponent).reported_status(cluster)}

    def list_clusters(self, *, includeDeleted: bool = False) -> Document:
        clusters = self.region.store.all(DSQL_CLUSTER) + (
            self.region.store.all(DELETED_DSQL_CLUSTER) if includeDeleted else []
        )
        return {"clusters": [pick_fields(cluster, ("identifier", "arn")) for cluster in clusters]}

    def list_streams(self, *, clusterIdentifier: str) -> Document:
        """Return an empty list, because streams aren't emulated."""
        self._require_cluster(clusterIdentifier)
        return {"streams": []}

    def get_vpc_endpoint_service_name(self, *, identifier: str) -> Document:
        """Return the PrivateLink service of a cluster. Clients here reach it through its ordinary endpoint."""
        return {
            "serviceName": f"com.amazonaws.{self.region.name}.{ENDPOINT_SERVICE}",
            "clusterVpcEndpoint": self._require_cluster(identifier)["endpoint"],
        }

    def update_cluster(
        self,
        *,
        identifier: str,
        deletionProtectionEnabled: bool | None = None,
        clientToken: str | None = None,
        multiRegionProperties: Document | None = None,
        recoveryPeriodInDays: int | None = None,
        **other_params: Any,
    ) -> Document:
        """Update a cluster, or set the peers of one that is PENDING_SETUP."""
        UPDATE_CLUSTER_RULES.reject_unsupported(other_params, DEFAULT_PARAMS)
        component = self.region.component(DsqlComponent)
        with component.link_lock:
            if cached := self._cached_responses.get(("update", identifier, clientToken or "")):
                return cached
            multi_region = None
            if multiRegionProperties is not None:
                multi_region = multi_region_properties_for_update(
                    self.region, self._require_cluster(identifier), multiRegionProperties
                )
            with self.region.store.transaction():
                cluster = self._require_status(identifier, "ACTIVE", "PENDING_SETUP")
                if deletionProtectionEnabled is not None:
                    cluster["deletionProtectionEnabled"] = deletionProtectionEnabled
                if recoveryPeriodInDays is not None:
                    if recoveryPeriodInDays and "multiRegionProperties" in cluster:
                        raise validation_error(SINGLE_REGION_ONLY_MESSAGE)
                    cluster["recoveryDetails"] = {"recoveryPeriodInDays": recoveryPeriodInDays}
                if multi_region is not None:
                    cluster["multiRegionProperties"] = multi_region
                if cluster["status"] == "ACTIVE":
                    cluster["status"] = "UPDATING"
                self.region.store.put(DSQL_CLUSTER, identifier, cluster)
            # AWS responds with UPDATING even for a cluster that stays PENDING_SETUP while it waits for its peers.
            cluster["status"] = "UPDATING"
            self._cache_response("update", cluster, clientToken)
        component.advance_linked_clusters(identifier)
        component.wake()
        return _cluster_summary(cluster)

    def delete_cluster(self, *, identifier: str, clientToken: str | None = None) -> Document:
        """Delete a cluster. A multi-Region cluster stays PENDING_DELETE until its peers are deleted, too."""
        component = self.region.component(DsqlComponent)
        with component.link_lock, self.region.store.transaction():
            if cached := self._cached_responses.get(("delete", identifier, clientToken or "")):
                return cached
            # UPDATING is allowed, because usually the previous call just turned off deletion protection, which takes
            # effect immediately.
            cluster = self._require_status(identifier, "ACTIVE", "UPDATING", "PENDING_SETUP", "FAILED")
            if cluster["deletionProtectionEnabled"]:
                raise validation_error(
                    (
                        f"Cluster {identifier} has deletion protection enabled. Run update-cluster "
                        "--no-deletion-protection-enabled first."
                    ),
                    "deletionProtectionEnabled",
                )
            if cluster["status"] == "PENDING_SETUP":
                # The cluster was never linked with the peers that it lists.
                cluster["multiRegionProperties"]["clusters"] = [cluster["arn"]]
            cluster["status"] = "PENDING_DELETE" if len(linked_cluster_arns(cluster)) > 1 else "DELETING"
            cluster["deletionTime"] = self.region.now()
            self.region.store.put(DSQL_CLUSTER, identifier, cluster)
            self._cache_response("delete", cluster, clientToken)
        component.disconnect_unavailable_endpoints()
        component.advance_linked_clusters(identifier)
        component.wake()
        return _cluster_summary(cluster)

    def list_tags_for_resource(self, *, resourceArn: str) -> Document:
        return {"tags": self._require_cluster_by_arn(resourceArn)["tags"]}

    def tag_resource(self, *, resourceArn: str, tags: dict[str, str]) -> Document:
        """Add or change a cluster's tags."""
        with self.region.store.transaction():
            cluster = self._require_cluster_by_arn(resourceArn)
            cluster["tags"] = _validate_tags({**cluster["tags"], **tags})
            self.region.store.put(DSQL_CLUSTER, cluster["identifier"], cluster)
        return {}

    def untag_resource(self, *, resourceArn: str, tagKeys: list[str]) -> Document:
        """Remove a cluster's tags; unknown keys are ignored."""
        with self.region.store.transaction():
            cluster = self._require_cluster_by_arn(resourceArn)
            cluster["tags"] = {key: value for key, value in cluster["tags"].items() if key not in tagKeys}
            self.region.store.put(DSQL_CLUSTER, cluster["identifier"], cluster)
        return {}

    def _require_cluster(self, identifier: str) -> DsqlCluster:
        cluster = self.region.store.get(DSQL_CLUSTER, identifier)
        if cluster is None:
            raise cluster_not_found_error(identifier)
        return cluster

    def _cache_response(self, operation: str, cluster: DsqlCluster, client_token: str | None) -> None:
        """Cache the response, so that a retry with the same client token doesn't repeat the change."""
        if client_token:
            self._cached_responses[operation, cluster["identifier"], client_token] = _cluster_summary(cluster)
            while len(self._cached_responses) > MAX_CLIENT_TOKENS:
                del self._cached_responses[next(iter(self._cached_responses))]

    def _require_status(self, identifier: str, *statuses: str) -> DsqlCluster:
        cluster = self._require_cluster(identifier)
        if cluster["status"] not in statuses:
            advice = "wait until it is ACTIVE"
            if cluster["status"] == "PENDING_DELETE":
                advice = "delete its peers in the other Regions, too"
            raise conflict_error(identifier, f"Cluster {identifier} is {cluster['status']}: {advice}.")
        return cluster

    def _require_cluster_by_arn(self, arn: str) -> DsqlCluster:
        for cluster in self.region.store.all(DSQL_CLUSTER):
            if cluster["arn"] == arn:
                return cluster
        raise cluster_not_found_error(arn)


def _cluster_summary(cluster: DsqlCluster) -> Document:
    return dict(pick_fields(cluster, SUMMARY_FIELDS))


def _validate_tags(tags: dict[str, str]) -> dict[str, str]:
    if len(tags) > MAX_TAGS or any(key.lower().startswith("aws:") for key in tags):
        raise validation_error(
            f"A cluster can have at most {MAX_TAGS} tags, and tag keys cannot begin with 'aws:'."
        )
    return tags


def _validate_quota(clusters: list[DsqlCluster], is_multi_region: bool) -> None:
    """Raise AwsError if the quota for this kind of cluster is used up."""
    limit, kind = (
        (MAX_MULTI_REGION_CLUSTERS, "multi-Region")
        if is_multi_region
        else (MAX_SINGLE_REGION_CLUSTERS, "single-Region")
    )
    if sum(("multiRegionProperties" in cluster) == is_multi_region for cluster in clusters) >= limit:
        raise quota_exceeded_error(limit, kind)
