"""The actions on parameter groups and their parameters."""

from collections.abc import Mapping, Sequence
from operator import itemgetter
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error, invalid_parameter_value
from aurora_lab.emulator.controlplane.parameters.groups import (
    CLUSTER_GROUP,
    INSTANCE_GROUP,
    PARAMETER_SOURCES,
    ParameterGroupKind,
    create_parameter_group,
    family_parameters,
    format_group_parameters,
    get_custom_group,
    get_parameter_group,
    is_default_group,
    is_group_in_use,
    list_parameter_groups,
    modify_parameters,
    normalize_family_name,
    reset_parameters,
)
from aurora_lab.emulator.controlplane.schema.documents import TAGS, parameter_changes
from aurora_lab.emulator.controlplane.schema.shapes import Tag
from aurora_lab.emulator.controlplane.state.common import (
    Filters,
    apply_filters,
    public_fields,
    reject_filters,
)
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.store import Document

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
        return self._create_group(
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
        source = SourceDBClusterParameterGroupIdentifier
        target = TargetDBClusterParameterGroupIdentifier
        return self._copy_group(CLUSTER_GROUP, source, target, TargetDBClusterParameterGroupDescription, Tags)

    def describe_db_cluster_parameter_groups(
        self, *, DBClusterParameterGroupName: str | None = None, Filters: Filters | None = None
    ) -> Document:
        return self._describe_groups(CLUSTER_GROUP, DBClusterParameterGroupName, Filters)

    def describe_db_cluster_parameters(
        self, *, DBClusterParameterGroupName: str, Source: str | None = None, Filters: Filters | None = None
    ) -> Document:
        return self._describe_parameters(CLUSTER_GROUP, DBClusterParameterGroupName, Source, Filters)

    def modify_db_cluster_parameter_group(
        self, *, DBClusterParameterGroupName: str, Parameters: Parameters
    ) -> Document:
        return modify_parameters(self.region, CLUSTER_GROUP, DBClusterParameterGroupName, Parameters)

    def reset_db_cluster_parameter_group(
        self,
        *,
        DBClusterParameterGroupName: str,
        ResetAllParameters: bool | None = None,
        Parameters: Parameters | None = None,
    ) -> Document:
        return reset_parameters(
            self.region, CLUSTER_GROUP, DBClusterParameterGroupName, ResetAllParameters, Parameters
        )

    def delete_db_cluster_parameter_group(self, *, DBClusterParameterGroupName: str) -> Document:
        return self._delete_group(CLUSTER_GROUP, DBClusterParameterGroupName)

    def describe_engine_default_cluster_parameters(
        self, *, DBParameterGroupFamily: str, Filters: Filters | None = None, **_: Any
    ) -> Document:
        # AWS's reference lists no filters here, but CloudFormation filters by `parameter-name` anyway.
        return self._describe_engine_defaults(CLUSTER_GROUP, DBParameterGroupFamily, Filters)

    def create_db_parameter_group(
        self,
        *,
        DBParameterGroupName: str,
        DBParameterGroupFamily: str,
        Description: str,
        Tags: Tags | None = None,
    ) -> Document:
        return self._create_group(
            INSTANCE_GROUP, DBParameterGroupName, DBParameterGroupFamily, Description, Tags
        )

    def copy_db_parameter_group(
        self,
        *,
        SourceDBParameterGroupIdentifier: str,
        TargetDBParameterGroupIdentifier: str,
        TargetDBParameterGroupDescription: str,
        Tags: Tags | None = None,
    ) -> Document:
        source = SourceDBParameterGroupIdentifier
        target = TargetDBParameterGroupIdentifier
        return self._copy_group(INSTANCE_GROUP, source, target, TargetDBParameterGroupDescription, Tags)

    def describe_db_parameter_groups(
        self, *, DBParameterGroupName: str | None = None, Filters: Filters | None = None
    ) -> Document:
        return self._describe_groups(INSTANCE_GROUP, DBParameterGroupName, Filters)

    def describe_db_parameters(
        self, *, DBParameterGroupName: str, Source: str | None = None, Filters: Filters | None = None
    ) -> Document:
        return self._describe_parameters(INSTANCE_GROUP, DBParameterGroupName, Source, Filters)

    def modify_db_parameter_group(self, *, DBParameterGroupName: str, Parameters: Parameters) -> Document:
        response = modify_parameters(self.region, INSTANCE_GROUP, DBParameterGroupName, Parameters)
        name = response["DBParameterGroupName"]
        for item in Parameters:
            parameter = item["ParameterName"]
            value = item["ParameterValue"]
            method = item["ApplyMethod"]
            emit_rds_event(self.region, "RDS-EVENT-0037", name, name=parameter, value=value, method=method)
        return response

    def reset_db_parameter_group(
        self,
        *,
        DBParameterGroupName: str,
        ResetAllParameters: bool | None = None,
        Parameters: Parameters | None = None,
    ) -> Document:
        return reset_parameters(
            self.region, INSTANCE_GROUP, DBParameterGroupName, ResetAllParameters, Parameters
        )

    def delete_db_parameter_group(self, *, DBParameterGroupName: str) -> Document:
        return self._delete_group(INSTANCE_GROUP, DBParameterGroupName)

    def describe_engine_default_parameters(
        self, *, DBParameterGroupFamily: str, Filters: Filters | None = None, **_: Any
    ) -> Document:
        return self._describe_engine_defaults(INSTANCE_GROUP, DBParameterGroupFamily, Filters)

    def _create_group(
        self, kind: ParameterGroupKind, name: str, family_name: str, description: str, tags: Tags | None
    ) -> Document:
        stored_family = normalize_family_name(self.region, kind, family_name)
        group = create_parameter_group(
            self.region, kind, name, description, family_name=stored_family, tags=tags, changes={}
        )
        return {kind.store_kind: public_fields(group)}

    def _describe_groups(
        self, kind: ParameterGroupKind, name: str | None, filters: Filters | None
    ) -> Document:
        reject_filters(filters)
        groups = (
            list_parameter_groups(self.region, kind)
            if name is None
            else [get_parameter_group(self.region, kind, name)]
        )
        return {f"{kind.store_kind}s": [public_fields(item) for item in groups]}

    def _describe_parameters(
        self, kind: ParameterGroupKind, name: str, source: str | None, filters: Filters | None
    ) -> Document:
        if source is not None and source not in PARAMETER_SOURCES:
            raise invalid_parameter_value(
                f"Invalid value {source} for parameter Source: {' | '.join(PARAMETER_SOURCES)}"
            )
        parameters = _filter_by_name(
            format_group_parameters(self.region, kind, get_parameter_group(self.region, kind, name)), filters
        )
        return {"Parameters": [item for item in parameters if source in (None, item["Source"])]}

    def _copy_group(
        self, kind: ParameterGroupKind, source: str, target: str, description: str, tags: Tags | None
    ) -> Document:
        source_group = get_parameter_group(self.region, kind, source)
        if is_default_group(kind.name(source_group)):
            raise invalid_parameter_value(
                f"You can't copy a default {kind.store_kind}: {kind.name(source_group)}. Create a new group "
                "instead: it starts with the default values."
            )
        family_name = source_group["DBParameterGroupFamily"]
        changes = parameter_changes(source_group)
        group = create_parameter_group(
            self.region, kind, target, description, family_name=family_name, tags=tags, changes=changes
        )
        return {kind.store_kind: public_fields(group)}

    def _delete_group(self, kind: ParameterGroupKind, name: str) -> Document:
        if is_default_group(kind.name(get_parameter_group(self.region, kind, name))):
            raise aws_error(
                "InvalidDBParameterGroupStateFault",
                f"Default {kind.store_kind} cannot be deleted: {name.lower()}",
            )
        with self.region.store.transaction():
            document = get_custom_group(self.region, kind, name)
            stored_name = kind.name(document)
            if is_group_in_use(self.region, kind, stored_name):
                raise aws_error(
                    "InvalidDBParameterGroupStateFault",
                    f"One or more database instances are still members of this parameter group {stored_name}, "
                    "so the group cannot be deleted",
                )
            self.region.store.delete(kind.store_kind, stored_name)
            self.region.store.delete(TAGS, kind.arn(document))
        return {}

    def _describe_engine_defaults(
        self, kind: ParameterGroupKind, family_name: str, filters: Filters | None
    ) -> Document:
        stored_family = normalize_family_name(self.region, kind, family_name)
        definitions = family_parameters(self.region, kind, stored_family).values()
        parameters = [item.to_response(is_cluster=kind.is_cluster, in_group=False) for item in definitions]
        return {
            "EngineDefaults": {
                "DBParameterGroupFamily": stored_family,
                "Parameters": _filter_by_name(parameters, filters),
            }
        }


def _filter_by_name(parameters: list[Document], filters: Filters | None) -> list[Document]:
    return apply_filters(parameters, filters, {"parameter-name": itemgetter("ParameterName")})
