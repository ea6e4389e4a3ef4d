"""Combines all RDS actions into the one provider class that the API server dispatches to.

Add a new action as a method of its resource's `…Actions` class, as in `clusters/actions.py`.
"""

import tomllib
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import cache, wraps
from inspect import getmembers, isfunction
from pathlib import Path
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.api.long_polling import long_poll
from aurora_lab.emulator.controlplane.blue_green.actions import BlueGreenActions
from aurora_lab.emulator.controlplane.branches import BranchActions
from aurora_lab.emulator.controlplane.clusters.backtracks import BacktrackActions
from aurora_lab.emulator.controlplane.clusters.deletion import ClusterDeletionActions
from aurora_lab.emulator.controlplane.clusters.documents import get_instance
from aurora_lab.emulator.controlplane.clusters.endpoints import ClusterEndpointActions
from aurora_lab.emulator.controlplane.clusters.instance_actions import InstanceActions
from aurora_lab.emulator.controlplane.clusters.maintenance_actions import MaintenanceActions
from aurora_lab.emulator.controlplane.clusters.restores import ClusterRestoreActions
from aurora_lab.emulator.controlplane.clusters.roles import ClusterRoleActions
from aurora_lab.emulator.controlplane.clusters.snapshots import ClusterSnapshotActions
from aurora_lab.emulator.controlplane.controllers.scheduling import WAITER_HOLD_SECONDS
from aurora_lab.emulator.controlplane.data_api.provider import HttpEndpointActions
from aurora_lab.emulator.controlplane.global_databases.actions import (
    GlobalAwareClusterActions,
    GlobalClusterActions,
)
from aurora_lab.emulator.controlplane.global_databases.failover_actions import GlobalFailoverActions
from aurora_lab.emulator.controlplane.notifications.actions import SubscriptionActions
from aurora_lab.emulator.controlplane.parameters.actions import ParameterActions
from aurora_lab.emulator.controlplane.proxies.actions import ProxyActions
from aurora_lab.emulator.controlplane.proxies.target_actions import ProxyTargetActions
from aurora_lab.emulator.controlplane.rds_api.empty_lists import add_empty_list_actions
from aurora_lab.emulator.controlplane.rds_instances.actions import RdsInstanceActions
from aurora_lab.emulator.controlplane.rds_instances.automated_backups import AutomatedBackupActions
from aurora_lab.emulator.controlplane.rds_instances.documents import (
    add_derived_instance_fields,
    is_backing_up,
    is_optimizing_storage,
)
from aurora_lab.emulator.controlplane.rds_instances.migrations import MigrationActions
from aurora_lab.emulator.controlplane.rds_instances.orderable_options import RdsOrderableActions
from aurora_lab.emulator.controlplane.rds_instances.restores import RdsRestoreActions
from aurora_lab.emulator.controlplane.rds_instances.snapshot_actions import RdsSnapshotActions
from aurora_lab.emulator.controlplane.replica_clusters.actions import ReplicaClusterActions
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, RDS_POSTGRES, is_rds_instance
from aurora_lab.emulator.controlplane.server_logs.actions import ServerLogActions
from aurora_lab.emulator.controlplane.simple_resources.account import AccountActions
from aurora_lab.emulator.controlplane.simple_resources.certificates import CertificateActions
from aurora_lab.emulator.controlplane.simple_resources.engines import EngineActions
from aurora_lab.emulator.controlplane.simple_resources.events import EventActions
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import OrderableOptionActions
from aurora_lab.emulator.controlplane.simple_resources.option_groups import OptionGroupActions
from aurora_lab.emulator.controlplane.simple_resources.subnets import SubnetGroupActions
from aurora_lab.emulator.controlplane.simple_resources.tags import TagActions
from aurora_lab.emulator.controlplane.state.arns import parse_arn
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document

ACTION_CLASSES: Final = (
    BlueGreenActions,
    BranchActions,
    ClusterSnapshotActions,
    HttpEndpointActions,
    GlobalClusterActions,
    GlobalFailoverActions,
    SubscriptionActions,
    ProxyActions,
    ProxyTargetActions,
    RdsSnapshotActions,
    ServerLogActions,
    GlobalAwareClusterActions,
    ClusterDeletionActions,
    BacktrackActions,
    ClusterEndpointActions,
    InstanceActions,
    ClusterRestoreActions,
    ClusterRoleActions,
    MaintenanceActions,
    RdsInstanceActions,
    RdsRestoreActions,
    ReplicaClusterActions,
    AutomatedBackupActions,
    RdsOrderableActions,
    OptionGroupActions,
    ParameterActions,
    EngineActions,
    SubnetGroupActions,
    TagActions,
    EventActions,
    CertificateActions,
    AccountActions,
)
"""The action classes of resources that have no `Component`. Add new ones here."""
EVENT_SOURCES: Final = {
    "DBInstanceIdentifier": "db-instance",
    "DBClusterIdentifier": "db-cluster",
    "DBProxyName": "db-proxy",
}
"""The source type of the resource that a field names. An instance also has its cluster's field, so it comes first."""


class SharedActions(Actions):
    """The actions that Aurora and RDS for PostgreSQL share. Each delegates to the product that owns the resource."""

    def create_db_cluster(self, *, ReplicationSourceIdentifier: str = "", **params: Any) -> Document:
        """Create an Aurora cluster, which may be a read replica of an RDS instance."""
        if ReplicationSourceIdentifier:
            return ReplicaClusterActions(self.region).create_db_cluster(
                ReplicationSourceIdentifier=ReplicationSourceIdentifier, **params
            )
        return GlobalAwareClusterActions(self.region).create_db_cluster(**params)

    def create_db_instance(self, *, Engine: str, **params: Any) -> Document:
        """Create an RDS instance with its own storage, or an instance of an Aurora cluster."""
        if Engine == RDS_POSTGRES:
            return RdsInstanceActions(self.region).create_db_instance(**params)
        return InstanceActions(self.region).create_db_instance(Engine=Engine, **params)

    def describe_db_instances(self, **params: Any) -> Document:
        """Describe instances.

        A call from an AWS waiter is also held open (a long poll) while a requested instance is being backed up or its
        storage is being optimized.
        """
        region = self.region

        def all_stable() -> bool:
            instances = region.store.all(INSTANCE)
            identifier = str(params.get("DBInstanceIdentifier") or "").rpartition(":")[2].lower()
            return not any(
                is_backing_up(region, item) or is_optimizing_storage(region, item)
                for item in instances
                if identifier in ("", item["DBInstanceIdentifier"])
            )

        long_poll(all_stable, region.changed, WAITER_HOLD_SECONDS)
        instances = InstanceActions(region).describe_db_instances(**params)["DBInstances"]
        return {
            "DBInstances": [
                add_derived_instance_fields(region, item) if is_rds_instance(item) else item
                for item in instances
            ]
        }

    def modify_db_instance(self, *, DBInstanceIdentifier: str, **params: Any) -> Document:
        return self._actions_for(DBInstanceIdentifier).modify_db_instance(
            DBInstanceIdentifier=DBInstanceIdentifier, **params
        )

    def delete_db_instance(self, *, DBInstanceIdentifier: str, **params: Any) -> Document:
        return self._actions_for(DBInstanceIdentifier).delete_db_instance(
            DBInstanceIdentifier=DBInstanceIdentifier, **params
        )

    def reboot_db_instance(self, *, DBInstanceIdentifier: str, ForceFailover: bool = False) -> Document:
        return self._actions_for(DBInstanceIdentifier).reboot_db_instance(
            DBInstanceIdentifier=DBInstanceIdentifier, ForceFailover=ForceFailover
        )

    def _actions_for(self, identifier: str) -> InstanceActions | RdsInstanceActions:
        is_rds = is_rds_instance(get_instance(self.region, identifier))
        return RdsInstanceActions(self.region) if is_rds else InstanceActions(self.region)

    def describe_orderable_db_instance_options(self, *, Engine: str, **params: Any) -> Document:
        actions_class = RdsOrderableActions if Engine == RDS_POSTGRES else OrderableOptionActions
        return actions_class(self.region).describe_orderable_db_instance_options(Engine=Engine, **params)

    def restore_db_cluster_from_snapshot(self, *, SnapshotIdentifier: str, **params: Any) -> Document:
        """Restore from a cluster snapshot or, by its ARN, from a DB snapshot (API `SnapshotIdentifier`)."""
        arn = parse_arn(SnapshotIdentifier)
        actions_class = (
            MigrationActions if arn is not None and arn.kind == "snapshot" else ClusterRestoreActions
        )
        return actions_class(self.region).restore_db_cluster_from_snapshot(
            SnapshotIdentifier=SnapshotIdentifier, **params
        )


def build_rds_provider(action_classes: Iterable[type[Actions]] = ACTION_CLASSES) -> type:
    """Build a class with one method per RDS action. Missing actions get a "not implemented" error.

    Raises TypeError if two classes define the same action, unless `SharedActions` dispatches between them.
    """
    shared = _action_methods(SharedActions)
    methods = dict(shared)
    for actions_class in action_classes:
        class_methods = _action_methods(actions_class)
        if duplicates := class_methods.keys() & methods.keys() - shared.keys():
            raise TypeError(
                f"{actions_class.__name__} defines actions that another class already has: "
                f"{', '.join(sorted(duplicates))}"
            )
        methods = class_methods | methods
    return add_empty_list_actions(type("RdsProvider", (Actions,), methods))


@cache
def _load_texts(file: str) -> Document:
    return tomllib.loads(Path(__file__).with_name(file).read_text(encoding="utf-8"))


def _report_ignored_settings(region: RegionState, action: str, params: Document, response: Document) -> None:
    """Emit an event on the request's resource for each setting that the lab has only stored."""
    keys = {action, *filter(params.get, params), *(f"{name}={value}" for name, value in params.items())}
    for key, message in _load_texts("ignored_settings.toml").items():
        if key in keys:
            # The response has the name as it is stored. AddRoleToDBCluster has no response.
            resource = next(iter(response.values()), params)
            field = next(filter(resource.get, EVENT_SOURCES))
            region.add_event(EVENT_SOURCES[field], resource[field].lower(), ["notification"], message)


def _action_methods(actions_class: type[Actions]) -> dict[str, Callable[..., Any]]:
    """Return a class's public methods, each wrapped to run on a new instance of that class.

    That way, private helpers of the same name in different action classes can't override each other.
    """

    def wrap(function: Callable[..., Any]) -> Callable[..., Any]:
        @wraps(function)
        def method(provider: Actions, *context: object, **params: Any) -> Any:
            try:
                response = function(actions_class(provider.region), *context, **params)
            except AwsError as error:
                with suppress(KeyError):
                    text = _load_texts("error_texts.toml")[function.__name__][error.code]
                    error.set_message(text.format(**params, region=provider.region.name))
                raise
            _report_ignored_settings(provider.region, function.__name__, params, response)
            return response

        return method

    return {
        name: wrap(member)
        for name, member in getmembers(actions_class, isfunction)
        if not name.startswith("_")
    }


RdsProvider = build_rds_provider()
