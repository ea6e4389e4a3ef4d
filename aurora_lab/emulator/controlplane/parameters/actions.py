"""The actions on parameter groups and their parameters."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.parameters.effects import effective_parameters
from aurora_lab.emulator.controlplane.parameters.groups import (
    CLUSTER_GROUP,
    INSTANCE_GROUP,
    SOURCES,
    GroupKind,
    check_family,
    create_group,
    family_parameters,
    find_group,
    find_own_group,
    groups,
    is_default,
    is_used,
    modify,
    parameter_shapes,
    reset,
)
from aurora_lab.emulator.controlplane.resources.documents import TAGS, changes_of
from aurora_lab.emulator.controlplane.resources.shapes import Tag
from aurora_lab.emulator.controlplane.state.common import (
    Filters,
    filtered,
    invalid_parameter_value,
    no_filters,
    public,
)
from aurora_lab.emulator.controlplane.state.events import notify
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.store import Document

__all__ = ["ParameterActions", "effective_parameters"]

Parameters = Sequence[Mapping[str, Any]]
Tags = Sequence[Tag]


class ParameterActions(Actions):
    def create_db_cluster_parameter_group(
        self,
        *,
        DBClusterParameterGroupName: str,
        DBParameterGroupFamily: str,
        Description: str,
        Tags: Tags | None = None,
    ) -> Document:
        return self._create(
            CLUSTER_GROUP, DBClusterParameterGroupName, DBParameterGroupFamily, Description, Tags
        )

    def copy_db_cluster_parameter_group(
        self,
        *,
        SourceDBClusterParameterGroupIdentifier: str,
        TargetDBClusterParameterGroupIdentifier: str,
        TargetDBClusterParameterGroupDescription: str,
        Tags: Tags | None = None,
    ) -> Document:
        source, target = SourceDBClusterParameterGroupIdentifier, TargetDBClusterParameterGroupIdentifier
        return self._copy(CLUSTER_GROUP, source, target, TargetDBClusterParameterGroupDescription, Tags)

    def describe_db_cluster_parameter_groups(
        self, *, DBClusterParameterGroupName: str | None = None, Filters: Filters | None = None
    ) -> Document:
        return self._groups(CLUSTER_GROUP, DBClusterParameterGroupName, Filters)

    def describe_db_cluster_parameters(
        self, *, DBClusterParameterGroupName: str, Source: str | None = None, Filters: Filters | None = None
    ) -> Document:
        return self._parameters(CLUSTER_GROUP, DBClusterParameterGroupName, Source, Filters)

    def modify_db_cluster_parameter_group(
        self, *, DBClusterParameterGroupName: str, Parameters: Parameters
    ) -> Document:
        return modify(self.region, CLUSTER_GROUP, DBClusterParameterGroupName, Parameters)

    def reset_db_cluster_parameter_group(
        self,
        *,
        DBClusterParameterGroupName: str,
        ResetAllParameters: bool | None = None,
        Parameters: Parameters | None = None,
    ) -> Document:
        return reset(self.region, CLUSTER_GROUP, DBClusterParameterGroupName, ResetAllParameters, Parameters)

    def delete_db_cluster_parameter_group(self, *, DBClusterParameterGroupName: str) -> Document:
        return self._delete(CLUSTER_GROUP, DBClusterParameterGroupName)

    def describe_engine_default_cluster_parameters(
        self, *, DBParameterGroupFamily: str, Filters: Filters | None = None, **_: Any
    ) -> Document:
        # AWS's reference has no filters here; CloudFormation filters by `parameter-name` all the same.
        return self._engine_defaults(CLUSTER_GROUP, DBParameterGroupFamily, Filters)

    def create_db_parameter_group(
        self,
        *,
        DBParameterGroupName: str,
        DBParameterGroupFamily: str,
        Description: str,
        Tags: Tags | None = None,
    ) -> Document:
        return self._create(INSTANCE_GROUP, DBParameterGroupName, DBParameterGroupFamily, Description, Tags)

    def copy_db_parameter_group(
        self,
        *,
        SourceDBParameterGroupIdentifier: str,
        TargetDBParameterGroupIdentifier: str,
        TargetDBParameterGroupDescription: str,
        Tags: Tags | None = None,
    ) -> Document:
        source, target = SourceDBParameterGroupIdentifier, TargetDBParameterGroupIdentifier
        return self._copy(INSTANCE_GROUP, source, target, TargetDBParameterGroupDescription, Tags)

    def describe_db_parameter_groups(
        self, *, DBParameterGroupName: str | None = None, Filters: Filters | None = None
    ) -> Document:
        return self._groups(INSTANCE_GROUP, DBParameterGroupName, Filters)

    def describe_db_parameters(
        self, *, DBParameterGroupName: str, Source: str | None = None, Filters: Filters | None = None
    ) -> Document:
        return self._parameters(INSTANCE_GROUP, DBParameterGroupName, Source, Filters)

    def modify_db_parameter_group(self, *, DBParameterGroupName: str, Parameters: Parameters) -> Document:
        answer = modify(self.region, INSTANCE_GROUP, DBParameterGroupName, Parameters)
        name = answer["DBParameterGroupName"]
        for item in Parameters:
            parameter, value, method = item["ParameterName"], item["ParameterValue"], item["ApplyMethod"]
            notify(self.region, "RDS-EVENT-0037", name, name=parameter, value=value, method=method)
        return answer

    def reset_db_parameter_group(
        self,
        *,
        DBParameterGroupName: str,
        ResetAllParameters: bool | None = None,
        Parameters: Parameters | None = None,
    ) -> Document:
        return reset(self.region, INSTANCE_GROUP, DBParameterGroupName, ResetAllParameters, Parameters)

    def delete_db_parameter_group(self, *, DBParameterGroupName: str) -> Document:
        return self._delete(INSTANCE_GROUP, DBParameterGroupName)

    def describe_engine_default_parameters(
        self, *, DBParameterGroupFamily: str, Filters: Filters | None = None, **_: Any
    ) -> Document:
        return self._engine_defaults(INSTANCE_GROUP, DBParameterGroupFamily, Filters)

    def _create(
        self, kind: GroupKind, name: str, family_name: str, description: str, tags: Tags | None
    ) -> Document:
        known = check_family(self.region, kind, family_name)
        group = create_group(self.region, kind, name, description, family_name=known, tags=tags, changes={})
        return {kind.store_kind: public(group)}

    def _groups(self, kind: GroupKind, name: str | None, filters: Filters | None) -> Document:
        no_filters(filters)
        found = groups(self.region, kind) if name is None else [find_group(self.region, kind, name)]
        return {f"{kind.store_kind}s": [public(item) for item in found]}

    def _parameters(
        self, kind: GroupKind, name: str, source: str | None, filters: Filters | None
    ) -> Document:
        if source is not None and source not in SOURCES:
            raise invalid_parameter_value(
                f"Invalid value {source} for parameter Source: {' | '.join(SOURCES)}"
            )
        shapes = _named(parameter_shapes(self.region, kind, find_group(self.region, kind, name)), filters)
        return {"Parameters": [item for item in shapes if source in (None, item["Source"])]}

    def _copy(
        self, kind: GroupKind, source: str, target: str, description: str, tags: Tags | None
    ) -> Document:
        found = find_group(self.region, kind, source)
        if is_default(kind.name(found)):
            raise invalid_parameter_value(
                f"You can't copy a default {kind.store_kind}: {kind.name(found)}. Create a new one, "
                "which takes its values from the defaults."
            )
        known, changes = found["DBParameterGroupFamily"], changes_of(found)
        group = create_group(
            self.region, kind, target, description, family_name=known, tags=tags, changes=changes
        )
        return {kind.store_kind: public(group)}

    def _delete(self, kind: GroupKind, name: str) -> Document:
        if is_default(kind.name(find_group(self.region, kind, name))):
            raise aws_error(
                "InvalidDBParameterGroupStateFault",
                f"Default {kind.store_kind} cannot be deleted: {name.lower()}",
            )
        with self.region.store.transaction():
            document = find_own_group(self.region, kind, name)
            stored = kind.name(document)
            if is_used(self.region, kind, stored):
                raise aws_error(
                    "InvalidDBParameterGroupStateFault",
                    f"One or more database {kind.level}s are still members of this parameter group {stored}, "
                    "so the group cannot be deleted",
                )
            self.region.store.delete(kind.store_kind, stored)
            self.region.store.delete(TAGS, kind.arn(document))
        return {}

    def _engine_defaults(self, kind: GroupKind, name: str, filters: Filters | None) -> Document:
        found = check_family(self.region, kind, name)
        known = family_parameters(self.region, kind, found).values()
        shapes = [item.shape(cluster=kind.is_cluster, in_group=False) for item in known]
        return {"EngineDefaults": {"DBParameterGroupFamily": found, "Parameters": _named(shapes, filters)}}


def _named(shapes: list[Document], filters: Filters | None) -> list[Document]:
    return filtered(shapes, filters, {"parameter-name": lambda item: item["ParameterName"]})
