"""Validates requests that create or modify an RDS instance, and raises AWS's errors."""

from collections.abc import Mapping
from functools import partial
from typing import Any

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_combination
from aurora_lab.emulator.controlplane.clusters.validation import (
    resolve_instance_parameter_group,
    validate_certificate_authority,
)
from aurora_lab.emulator.controlplane.engines.registry import ENGINES
from aurora_lab.emulator.controlplane.managed_passwords import generate_password_if_managed
from aurora_lab.emulator.controlplane.schema.documents import RDS_POSTGRES
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import (
    RDS_CLASSES,
    SERVERLESS_CLASS,
    unknown_class_error,
    unsupported_class_error,
)
from aurora_lab.emulator.controlplane.simple_resources.subnets import get_subnet_group
from aurora_lab.emulator.controlplane.state.common import availability_zones
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import (
    PROMOTION_TIERS,
    VALID_PORTS,
    require_params,
    unsupported_error,
    validate_choice,
    validate_lifecycle_support,
    validate_network_type,
    validate_password,
    validate_range,
)

VALID_RETENTION_DAYS = range(36)
"""0 turns backups off, which an Aurora cluster doesn't allow (API `CreateDBInstance.BackupRetentionPeriod`)."""
VALID_PASSWORD_LENGTHS = range(8, 129)
"""The limits of API `CreateDBInstance.MasterUserPassword`. Aurora's maximum length is lower."""


def validate_create_params(region: RegionState, params: Document) -> None:
    """Raise AwsError for an invalid CreateDBInstance request. Also resolves `params["EngineVersion"]`."""
    if params.get("DBClusterIdentifier"):
        raise invalid_parameter_combination(
            "The engine name requested for your DB Instance (postgres) doesn't match the engine name of your "
            "DB Cluster (aurora-postgresql)."
        )
    generate_password_if_managed(params)
    require_params(params, "MasterUsername", "MasterUserPassword", "AllocatedStorage")
    if params.get("KmsKeyId") and not params.get("StorageEncrypted"):
        raise invalid_parameter_combination(
            "KmsKeyId can't be specified for an unencrypted DB instance: also specify StorageEncrypted."
        )
    ENGINES[RDS_POSTGRES].validate_master_username(params["MasterUsername"])
    if params.get("DBName"):
        ENGINES[RDS_POSTGRES].validate_database_name(params["DBName"], "DBName")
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
        validate_password(password, VALID_PASSWORD_LENGTHS)
    validate_range(params, "BackupRetentionPeriod", VALID_RETENTION_DAYS)
    validate_range(params, "Port", VALID_PORTS)
    validate_range(params, "DBPortNumber", VALID_PORTS)
    validate_range(params, "PromotionTier", PROMOTION_TIERS)
    _validate_placement(region, params)
    if params.get("LicenseModel") not in (None, "postgresql-license"):
        raise invalid_parameter_combination(
            "RDS for PostgreSQL supports only one license model: postgresql-license."
        )
    validate_lifecycle_support(params.get("EngineLifecycleSupport"))
    validate_certificate_authority(params.get("CACertificateIdentifier"))
    ENGINES[RDS_POSTGRES].validate_log_types(
        params.get("EngineVersion", ""), params.get("EnableCloudwatchLogsExports") or ()
    )


def _validate_placement(region: RegionState, params: Mapping[str, Any]) -> None:
    """Validate the Availability Zone, the network settings and the backup target."""
    zone = params.get("AvailabilityZone")
    if zone is not None and params.get("MultiAZ"):
        raise invalid_parameter_combination(
            "Requesting a specific availability zone is not valid for Multi-AZ instances."
        )
    validate_choice("availability zone", zone, availability_zones(region.name))
    if params.get("DBSubnetGroupName"):
        get_subnet_group(region, params["DBSubnetGroupName"])
    validate_network_type(params.get("NetworkType"))
    if params.get("BackupTarget") not in (None, "region"):
        raise unsupported_error(f"BackupTarget {params['BackupTarget']}")


resolve_parameter_group = partial(resolve_instance_parameter_group, engine=RDS_POSTGRES)
