"""Validates requests that create or modify an RDS instance, and raises AWS's errors."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.engines.registry import ENGINES
from aurora_lab.emulator.controlplane.parameters.groups import INSTANCE_GROUP, get_parameter_group
from aurora_lab.emulator.controlplane.schema.documents import RDS_POSTGRES
from aurora_lab.emulator.controlplane.simple_resources.certificates import AUTHORITY_NAMES
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import (
    RDS_CLASSES,
    SERVERLESS_CLASS,
    unknown_class_error,
    unsupported_class_error,
)
from aurora_lab.emulator.controlplane.simple_resources.subnets import get_subnet_group
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state import validation
from aurora_lab.emulator.controlplane.state.common import availability_zones, parameter_group_family
from aurora_lab.emulator.controlplane.state.region_state import RegionState

VALID_RETENTION_DAYS = range(36)
"""0 turns backups off, which an Aurora cluster doesn't allow (API `CreateDBInstance.BackupRetentionPeriod`)."""
VALID_PASSWORD_LENGTHS = range(8, 129)
"""The limits of API `CreateDBInstance.MasterUserPassword`. Aurora's maximum length is lower."""


def validate_create_params(region: RegionState, params: dict[str, Any]) -> None:
    """Raise AwsError for an invalid CreateDBInstance request. Also resolves `params["EngineVersion"]`."""
    if params.get("DBClusterIdentifier"):
        raise rules.invalid_parameter_combination(
            "The engine name requested for your DB Instance (postgres) doesn't match the engine name of your "
            "DB Cluster (aurora-postgresql)."
        )
    for name in ("MasterUsername", "MasterUserPassword", "AllocatedStorage"):
        if not params.get(name):
            raise rules.invalid_parameter_value(
                f"The parameter {name} must be provided and must not be blank."
            )
    if params.get("KmsKeyId") and not params.get("StorageEncrypted"):
        raise rules.invalid_parameter_combination(
            "KmsKeyId can't be specified for an unencrypted DB instance: also specify StorageEncrypted."
        )
    ENGINES[RDS_POSTGRES].validate_master_username(params["MasterUsername"])
    if params.get("DBName"):
        ENGINES[RDS_POSTGRES].validate_database_name(params["DBName"])
    params["EngineVersion"] = ENGINES[RDS_POSTGRES].resolve_and_install(
        region.engines, params.get("EngineVersion")
    )
    validate_instance_params(region, params)


def validate_instance_params(region: RegionState, params: Mapping[str, Any]) -> None:
    """Validate the parameters common to creating, modifying and replicating an instance. Raises AwsError."""
    instance_class = params.get("DBInstanceClass")
    if instance_class == SERVERLESS_CLASS:
        raise unsupported_class_error(instance_class, "postgres", params.get("EngineVersion"))
    if instance_class is not None and instance_class not in RDS_CLASSES:
        raise unknown_class_error(instance_class)
    if (password := params.get("MasterUserPassword")) is not None:
        validation.validate_password(password, VALID_PASSWORD_LENGTHS)
    validation.validate_range(
        "BackupRetentionPeriod", params.get("BackupRetentionPeriod"), VALID_RETENTION_DAYS
    )
    validation.validate_range("Port", params.get("Port"), validation.VALID_PORTS)
    validation.validate_range("DBPortNumber", params.get("DBPortNumber"), validation.VALID_PORTS)
    validation.validate_range("PromotionTier", params.get("PromotionTier"), validation.PROMOTION_TIERS)
    _validate_placement(region, params)
    if params.get("LicenseModel") not in (None, "postgresql-license"):
        raise rules.invalid_parameter_combination(
            "RDS for PostgreSQL supports only one license model: postgresql-license."
        )
    validation.validate_lifecycle_support(params.get("EngineLifecycleSupport"))
    authority = params.get("CACertificateIdentifier")
    if authority is not None and authority not in AUTHORITY_NAMES:
        raise aws_error("CertificateNotFoundFault", f"Certificate not found: {authority}")
    ENGINES[RDS_POSTGRES].validate_log_types(
        params.get("EngineVersion", ""), params.get("EnableCloudwatchLogsExports") or ()
    )


def _validate_placement(region: RegionState, params: Mapping[str, Any]) -> None:
    """Validate the Availability Zone, the network settings and the backup target."""
    zone = params.get("AvailabilityZone")
    if zone is not None and params.get("MultiAZ"):
        raise rules.invalid_parameter_combination(
            "Requesting a specific availability zone is not valid for Multi-AZ instances."
        )
    if zone is not None and zone not in availability_zones(region.name):
        raise rules.invalid_parameter_value(
            f"Invalid availability zone {zone}: use one of {', '.join(availability_zones(region.name))}."
        )
    if params.get("DBSubnetGroupName"):
        get_subnet_group(region, params["DBSubnetGroupName"])
    validation.validate_network_type(params.get("NetworkType"))
    if params.get("BackupTarget") not in (None, "region"):
        raise validation.unsupported_error(f"BackupTarget {params['BackupTarget']}")


def resolve_parameter_group(region: RegionState, version: str, name: str | None = None) -> str:
    """Return the stored name of a DB parameter group, or of the default group if `name` is None.

    Raises DBParameterGroupNotFoundFault, or InvalidParameterCombination for a group of another family.
    """
    family_name = parameter_group_family(version, RDS_POSTGRES)
    group = get_parameter_group(region, INSTANCE_GROUP, name or f"default.{family_name}")
    if group["DBParameterGroupFamily"] != family_name:
        raise rules.invalid_parameter_combination(
            f"The Parameter Group {group['DBParameterGroupName']} with DBParameterGroupFamily "
            f"{group['DBParameterGroupFamily']} cannot be used for this instance. Please use a Parameter Group with "
            f"DBParameterGroupFamily {family_name}"
        )
    return str(group["DBParameterGroupName"])
