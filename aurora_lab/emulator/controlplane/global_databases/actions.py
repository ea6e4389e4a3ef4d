"""The actions that create, describe, modify and delete global databases, and create their member clusters.

A global database has at most one cluster in each Region. The first one is the primary (FACTS 9.1).
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import (
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.clusters.actions import ClusterActions
from aurora_lab.emulator.controlplane.clusters.documents import (
    format_cluster,
    get_cluster,
    load_cluster_instances,
    require_cluster_available,
)
from aurora_lab.emulator.controlplane.engines.registry import ENGINES, get_engine
from aurora_lab.emulator.controlplane.global_databases.links import propagate_global_change
from aurora_lab.emulator.controlplane.global_databases.members import (
    add_global_member,
    format_global_database,
    get_global_database,
    global_cluster_response,
    prepare_global_join,
    require_global_available,
)
from aurora_lab.emulator.controlplane.managed_passwords import global_database_error
from aurora_lab.emulator.controlplane.schema.documents import Cluster
from aurora_lab.emulator.controlplane.schema.shapes import Tag
from aurora_lab.emulator.controlplane.simple_resources.engines import resolve_engine_version
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import (
    require_class_for_global_database,
)
from aurora_lab.emulator.controlplane.simple_resources.tags import normalize_tags
from aurora_lab.emulator.controlplane.state.arns import parse_arn
from aurora_lab.emulator.controlplane.state.common import AURORA_POSTGRESQL, Filters, apply_filters
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.global_databases import (
    GLOBAL_DATABASE,
    GlobalDatabase,
    find_global_database,
)
from aurora_lab.emulator.controlplane.state.identity import random_id
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import (
    cluster_state_error,
    normalize_identifier,
    require_not_replica,
    require_vpc_networking,
    unsupported_error,
    validate_lifecycle_support,
)
from aurora_lab.emulator.controlplane.store import Document, pick_fields
from aurora_lab.emulator.endpoints import names

SOURCE_CLUSTER_FIELDS = {
    "Engine": "engineName",
    "EngineVersion": "engineVersion",
    "DatabaseName": "databaseName",
    "StorageEncrypted": "storageEncrypted",
}
"""Fields that a global database copies from its first cluster, with their names in AWS's error messages."""
GLOBAL_CLUSTER_FILTERS: dict[str, Callable[[Document], Any]] = {
    "region": lambda item: [arn.split(":")[3] for arn in _member_arns(item)],
    # AWS documents only `region`, but accepts this filter, too: Terraform uses it.
    "db-cluster-id": lambda item: [name for arn in _member_arns(item) for name in (arn, arn.split(":")[-1])],
}


class GlobalClusterActions(Actions):
    def create_global_cluster(
        self,
        *,
        GlobalClusterIdentifier: str,
        SourceDBClusterIdentifier: str | None = None,
        DeletionProtection: bool = False,
        Tags: Sequence[Tag] | None = None,
        Engine: str | None = None,
        EngineVersion: str | None = None,
        EngineLifecycleSupport: str | None = None,
        DatabaseName: str | None = None,
        StorageEncrypted: bool | None = None,
    ) -> Document:
        """Create a global database, either empty or from a cluster in this Region."""
        region = self.region
        identifier = normalize_identifier(GlobalClusterIdentifier, "GlobalClusterIdentifier")
        validate_lifecycle_support(EngineLifecycleSupport)
        params = {
            "Engine": Engine,
            "EngineVersion": EngineVersion,
            "DatabaseName": DatabaseName,
            "StorageEncrypted": StorageEncrypted,
        }
        if SourceDBClusterIdentifier is not None:
            source = _resolve_source_cluster(region, SourceDBClusterIdentifier, params)
        else:
            source = None
            _validate_standalone_request(region, params)
        global_database = _build_global_document(
            region, identifier, source or params, DeletionProtection, normalize_tags(Tags or ())
        )
        if EngineLifecycleSupport is not None:
            global_database["EngineLifecycleSupport"] = EngineLifecycleSupport
        first_region = region.regions.first
        with region.store.transaction():
            with first_region.store.transaction():
                _require_unused_identifier(region, identifier)
                first_region.store.put(GLOBAL_DATABASE, identifier, global_database)
            if source is not None:
                add_global_member(
                    region, global_database, _get_source_cluster(region, source["DBClusterArn"])
                )
        propagate_global_change(region, global_database)
        return global_cluster_response(region, identifier)

    def describe_global_clusters(
        self, *, GlobalClusterIdentifier: str | None = None, Filters: Filters | None = None
    ) -> Document:
        """Describe all global databases, or one by identifier. Every Region gives the same answer."""
        region = self.region
        if GlobalClusterIdentifier is not None:
            global_databases = [get_global_database(region, GlobalClusterIdentifier)]
        else:
            global_databases = region.regions.first.store.all(GLOBAL_DATABASE)
        return {
            "GlobalClusters": apply_filters(
                [format_global_database(region, item) for item in global_databases],
                # AWS accepts this filter, and ignores it.
                [item for item in Filters or () if item["Name"] != "global-cluster-id"],
                GLOBAL_CLUSTER_FILTERS,
            )
        }

    def modify_global_cluster(
        self,
        *,
        GlobalClusterIdentifier: str,
        NewGlobalClusterIdentifier: str | None = None,
        DeletionProtection: bool | None = None,
        EngineVersion: str | None = None,
        AllowMajorVersionUpgrade: bool = False,
    ) -> Document:
        """Rename a global database and its writer endpoint, or set its deletion protection."""
        del AllowMajorVersionUpgrade  # The emulator doesn't upgrade global databases.
        region = self.region
        first_region = region.regions.first
        global_database = get_global_database(region, GlobalClusterIdentifier)
        require_global_available(global_database)
        if EngineVersion not in (None, global_database["EngineVersion"]):
            raise unsupported_error("An upgrade of a global cluster")
        old_name = global_database["GlobalClusterIdentifier"]
        new_name = normalize_identifier(NewGlobalClusterIdentifier or old_name, "NewGlobalClusterIdentifier")
        with first_region.store.transaction():
            global_database = get_global_database(region, old_name)
            if new_name != old_name:
                _require_unused_identifier(region, new_name)
            if DeletionProtection is not None:
                global_database["DeletionProtection"] = DeletionProtection
            first_region.store.delete(GLOBAL_DATABASE, old_name)
            global_database.update(_identifier_fields(region, new_name))
            first_region.store.put(GLOBAL_DATABASE, new_name, global_database)
        propagate_global_change(region, global_database)
        return global_cluster_response(region, new_name)

    def delete_global_cluster(self, *, GlobalClusterIdentifier: str) -> Document:
        region = self.region
        first_region = region.regions.first
        global_database = get_global_database(region, GlobalClusterIdentifier)
        identifier = global_database["GlobalClusterIdentifier"]
        response = format_global_database(region, global_database)
        if global_database["DeletionProtection"]:
            raise invalid_parameter_combination(
                "Cannot delete protected Global Cluster, please disable deletion protection and try again."
            )
        if response["GlobalClusterMembers"]:
            raise aws_error(
                "InvalidGlobalClusterStateFault",
                f"Global Cluster {global_database['GlobalClusterArn']} is not empty",
            )
        first_region.store.delete(GLOBAL_DATABASE, identifier)
        first_region.publish_changes()
        return {"GlobalCluster": {**response, "Status": "deleting"}}


def _member_arns(response: Document) -> list[str]:
    return [item["DBClusterArn"] for item in response["GlobalClusterMembers"]]


def _require_unused_identifier(region: RegionState, identifier: str) -> None:
    if region.regions.first.store.get(GLOBAL_DATABASE, identifier) is not None:
        raise aws_error("GlobalClusterAlreadyExistsFault", f"Global cluster {identifier} already exists")


def _resolve_source_cluster(region: RegionState, identifier: str, params: Document) -> Cluster:
    """Return the source cluster of a new global database. Raise AwsError if the request or the cluster is invalid."""
    for parameter, name in SOURCE_CLUSTER_FIELDS.items():
        if params[parameter] is not None:
            raise invalid_parameter_combination(
                f"When creating global cluster from existing db cluster, value for {name} should not be "
                "specified since it will be inherited from source cluster"
            )
    if parse_arn(identifier) is None:
        raise invalid_parameter_value(f"Malformed db cluster arn {identifier}")
    return _get_source_cluster(region, identifier)


def _validate_standalone_request(region: RegionState, params: Document) -> None:
    """Validate a request for an empty global database, and resolve its engine version. Raise InvalidParameterValue."""
    if not params["Engine"]:
        raise invalid_parameter_value(
            "When creating standalone global cluster, value for engineName should be specified"
        )
    if params["DatabaseName"]:
        ENGINES[AURORA_POSTGRESQL].validate_database_name(params["DatabaseName"])
    params["EngineVersion"] = resolve_engine_version(region, params["Engine"], params["EngineVersion"])
    get_engine(params["EngineVersion"]).require_feature("GlobalClusterIdentifier")


def _get_source_cluster(region: RegionState, identifier: str) -> Cluster:
    """Return the cluster that will become the primary. Raise DBClusterNotFoundFault or InvalidDBClusterStateFault."""
    cluster = get_cluster(region, identifier)
    get_engine(cluster).require_feature("GlobalClusterIdentifier")
    require_vpc_networking(cluster, "A global cluster")
    require_not_replica(cluster, "A global cluster")
    for instance in load_cluster_instances(region, cluster):
        require_class_for_global_database(instance["DBInstanceClass"])
    if "MasterUserSecret" in cluster:
        raise global_database_error()
    require_cluster_available(cluster)
    if find_global_database(region, cluster) is not None:
        raise cluster_state_error(
            cluster,
            "is already part of a global cluster.",
        )
    return cluster


def _build_global_document(
    region: RegionState,
    identifier: str,
    settings: Mapping[str, Any],
    deletion_protection: bool,
    tags: Sequence[Tag],
) -> GlobalDatabase:
    has_kms_key = bool(settings.get("StorageEncrypted"))
    global_database: GlobalDatabase = {
        "GlobalClusterResourceId": f"cluster-{random_id(16).lower()}",
        "Status": "available",
        "Engine": settings["Engine"],
        "EngineVersion": settings["EngineVersion"],
        "EngineLifecycleSupport": settings.get("EngineLifecycleSupport")
        or "open-source-rds-extended-support",
        "StorageEncrypted": has_kms_key,
        "StorageEncryptionType": "sse-kms" if has_kms_key else "sse-rds",
        "DeletionProtection": deletion_protection,
        "TagList": list(tags),
        "_lab": {"members": [], "primary": None, "change": None},
    }
    global_database.update(_identifier_fields(region, identifier) | pick_fields(settings, ("DatabaseName",)))
    return global_database


def _identifier_fields(region: RegionState, identifier: str) -> Any:
    """Return the fields of a global database that depend on its identifier."""
    return {
        "GlobalClusterIdentifier": identifier,
        "GlobalClusterArn": f"arn:aws:rds::{region.account}:global-cluster:{identifier}",
        "Endpoint": names.global_endpoint(identifier, region.global_dns_id),
    }


class GlobalAwareClusterActions(ClusterActions):
    """The DBCluster actions, extended so that a new cluster can join a global database."""

    def create_db_cluster(
        self,
        *,
        DBClusterIdentifier: str,
        Engine: str,
        GlobalClusterIdentifier: str | None = None,
        **params: Any,
    ) -> Document:
        """Create a cluster. If it joins a global database, it inherits settings from the primary."""
        region = self.region
        create_cluster = super().create_db_cluster
        if GlobalClusterIdentifier is None:
            return create_cluster(DBClusterIdentifier=DBClusterIdentifier, Engine=Engine, **params)
        normalize_identifier(DBClusterIdentifier, "DBClusterIdentifier")
        global_database = prepare_global_join(region, GlobalClusterIdentifier, Engine, params)
        with region.store.transaction():
            create_cluster(DBClusterIdentifier=DBClusterIdentifier, Engine=Engine, **params)
            cluster = get_cluster(region, DBClusterIdentifier)
            add_global_member(region, global_database, cluster)
        propagate_global_change(region, global_database)
        return {"DBCluster": format_cluster(region, cluster)}
