"""RDS DB instances as documents: the one stored for a new instance, and what the API shows of it."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from time import time
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.documents import (
    DEFAULT_BACKUP_WINDOW,
    DEFAULT_MAINTENANCE_WINDOW,
    security_groups,
    set_insights,
    set_monitoring,
    show_instance,
)
from aurora_lab.emulator.controlplane.engines.known import ENGINES
from aurora_lab.emulator.controlplane.metadata.certificates import AUTHORITY_NAMES
from aurora_lab.emulator.controlplane.metadata.engines import DATABASE_CLASSES
from aurora_lab.emulator.controlplane.metadata.option_groups import default_option_group
from aurora_lab.emulator.controlplane.metadata.subnets import DEFAULT, subnet_group
from aurora_lab.emulator.controlplane.parameters.groups import INSTANCE_GROUP, find_group
from aurora_lab.emulator.controlplane.rds_instances.worker import restorable
from aurora_lab.emulator.controlplane.resources.documents import (
    INSTANCE,
    INSTANCE_SNAPSHOT,
    Instance,
    ServerPlace,
)
from aurora_lab.emulator.controlplane.resources.documents import POSTGRES as ENGINE
from aurora_lab.emulator.controlplane.resources.shapes import OptionGroupMembership
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.clock import timestamp
from aurora_lab.emulator.controlplane.state.common import family, public, zones
from aurora_lab.emulator.controlplane.state.region_state import RegionState, random_id
from aurora_lab.emulator.controlplane.store import picked
from aurora_lab.emulator.endpoints import names

DEFAULT_CA = "rds-ca-rsa2048-g1"
"""FACTS 3.23."""
OF_THE_SOURCE = (
    "MasterUsername",
    "DBName",
    "EngineVersion",
    "StorageEncrypted",
    "StorageEncryptionType",
    "KmsKeyId",
)
"""Fields that a read replica always shares with its source."""
WRITTEN_DOWN = ("MaxAllocatedStorage", "PromotionTier")
"""Parameters that are only stored and shown: a learner's disk does not grow by itself."""


def new_database(
    region: RegionState,
    identifier: str,
    asked: dict[str, Any],
    storage: Any,
    source: Instance | None,
) -> Instance:
    """The document of an instance, or of a read replica of `source`; its status is `creating`."""
    if source is not None:
        asked = {**_inherited(source), **asked}
    resource = f"db-{random_id(26)}"
    multi_az = bool(asked.get("MultiAZ"))
    first = asked.get("AvailabilityZone") or _zone_apart(region, source)
    authority = asked.get("CACertificateIdentifier") or DEFAULT_CA
    with_key = bool(asked.get("KmsKeyId") or asked.get("StorageEncrypted"))
    port = asked.get("Port") or (source["Endpoint"]["Port"] if source else region.default_port)
    version = asked.get("EngineVersion") or region.engines.default.version
    document: Instance = {
        "DBInstanceIdentifier": identifier,
        "DBInstanceClass": asked["DBInstanceClass"],
        "Engine": ENGINE,
        "EngineVersion": version,
        "DBInstanceStatus": "creating",
        "MasterUsername": asked.get("MasterUsername", ""),
        "Endpoint": {
            "Address": names.instance_endpoint(identifier, region.dns_id, region.name),
            "Port": port,
        },
        "InstanceCreateTime": region.now(),
        # A replica has no backups by default (API `PromoteReadReplica`: it can get them at promotion).
        "BackupRetentionPeriod": _retention(asked, source),
        "DBSecurityGroups": [],
        "VpcSecurityGroups": security_groups(asked.get("VpcSecurityGroupIds")),
        "DBParameterGroups": [
            {
                "DBParameterGroupName": parameter_group(region, version, asked.get("DBParameterGroupName")),
                "ParameterApplyStatus": "in-sync",
            }
        ],
        "OptionGroupMemberships": [membership(asked.get("OptionGroupName") or default_option_group(version))],
        # Its subnets are looked up when it is shown.
        "DBSubnetGroup": {"DBSubnetGroupName": (asked.get("DBSubnetGroupName") or DEFAULT).lower()},
        "AvailabilityZone": first,
        "PendingModifiedValues": {},
        "MultiAZ": multi_az,
        "AutoMinorVersionUpgrade": asked.get("AutoMinorVersionUpgrade", True),
        "LicenseModel": "postgresql-license",
        "PubliclyAccessible": _is_public(asked),
        "StorageEncrypted": with_key,
        "StorageEncryptionType": "sse-kms" if with_key else "none",
        "DbInstancePort": 0,
        "DbiResourceId": resource,
        "CACertificateIdentifier": authority,
        "CertificateDetails": {"CAIdentifier": authority},
        "DomainMemberships": [],
        "CopyTagsToSnapshot": bool(asked.get("CopyTagsToSnapshot")),
        "MonitoringInterval": 0,
        "DBInstanceArn": region.arn("db", identifier),
        "IAMDatabaseAuthenticationEnabled": bool(asked.get("EnableIAMDatabaseAuthentication")),
        "DatabaseInsightsMode": "standard",
        "PerformanceInsightsEnabled": False,
        "DeletionProtection": bool(asked.get("DeletionProtection")),
        "AssociatedRoles": [],
        "NetworkType": "IPV4",
        "ActivityStreamStatus": "stopped",
        "BackupTarget": "region",
        "EngineLifecycleSupport": asked.get("EngineLifecycleSupport") or "open-source-rds-extended-support",
        "_lab": {
            "plane": source["_lab"]["plane"] if source else resource,
            "server": resource,
            "port": region.free_port(),
            "standby": new_server(region) if multi_az else None,
            "synchronous": False,
            "failover": None,
            "master_password": asked.get("MasterUserPassword"),
            "restart": False,
        },
    }
    if asked.get("EnableCloudwatchLogsExports"):
        document["EnabledCloudwatchLogsExports"] = asked["EnableCloudwatchLogsExports"]
    set_monitoring(document, asked)
    set_insights(region, document, asked)
    document.update(storage | windows(asked, source) | picked(asked, ("DBName", *WRITTEN_DOWN)))
    if with_key:
        document["KmsKeyId"] = (
            asked.get("KmsKeyId") or f"arn:aws:kms:{region.name}:{region.account}:alias/aws/rds"
        )
    if multi_az:
        document["SecondaryAvailabilityZone"] = other_zone(region, first)
    if source is not None:
        document.update(picked(source, OF_THE_SOURCE))
        if asked.get("KmsKeyId"):
            document["KmsKeyId"] = asked["KmsKeyId"]
        document["ReadReplicaSourceDBInstanceIdentifier"] = source["DBInstanceIdentifier"]
        document["_lab"]["master_password"] = source["_lab"]["master_password"]
    return document


def show_database(region: RegionState, instance: Instance) -> dict[str, Any]:
    return completed(region, show_instance(region, instance))


def completed(region: RegionState, shown: Any) -> dict[str, Any]:
    """The output for an instance, completed with all fields of AWS's; older releases stored fewer."""
    if shown["DBInstanceStatus"] == "available" and is_backing_up(region, shown):
        shown["DBInstanceStatus"] = "backing-up"
    elif shown["DBInstanceStatus"] == "available" and is_optimizing(region, shown):
        shown["DBInstanceStatus"] = "storage-optimization"
    name = (shown.get("DBSubnetGroup") or {}).get("DBSubnetGroupName", DEFAULT)
    window = restorable(region, shown) if shown["DBInstanceStatus"] != "creating" else None
    if window is not None:
        shown["LatestRestorableTime"] = timestamp(datetime.fromtimestamp(window[1], UTC))
    always = {
        "OptionGroupMemberships": [membership(default_option_group(shown["EngineVersion"]))],
        "DatabaseInsightsMode": "standard",
        "CustomerOwnedIpEnabled": False,
        "DedicatedLogVolume": False,
        "IsStorageConfigUpgradeAvailable": False,
    }
    return {**always, **shown, "DBSubnetGroup": public(subnet_group(region, name))}


def is_backing_up(region: RegionState, instance: Mapping[str, Any]) -> bool:
    """Whether a manual DB snapshot is being made; an automated one does not use the instance's server."""
    return any(
        item["Status"] == "creating"
        and item["SnapshotType"] == "manual"
        and item["DbiResourceId"] == instance["DbiResourceId"]
        for item in region.store.all(INSTANCE_SNAPSHOT)
    )


def is_optimizing(region: RegionState, instance: Mapping[str, Any]) -> bool:
    """Whether the storage of an instance shows as being optimized."""
    found = region.store.view(INSTANCE).get(instance["DBInstanceIdentifier"])
    return found is not None and changed_within(region, found, OPTIMIZING)


def membership(option_group: str) -> OptionGroupMembership:
    """An option group as an instance shows it."""
    return {"OptionGroupName": option_group, "Status": "in-sync"}


def other_zone(region: RegionState, zone: str) -> str:
    """The AZ of the standby of an instance in `zone`."""
    known = zones(region.name)
    return known[(known.index(zone) + 1) % len(known)]


def _inherited(source: Instance) -> dict[str, Any]:
    """Values that a replica copies from its source by default (API `CreateDBInstanceReadReplica`)."""
    found = {
        "AutoMinorVersionUpgrade": source["AutoMinorVersionUpgrade"],
        "DBParameterGroupName": source["DBParameterGroups"][0]["DBParameterGroupName"],
        "EngineVersion": source["EngineVersion"],
    }
    if "OptionGroupMemberships" in source:
        found["OptionGroupName"] = source["OptionGroupMemberships"][0]["OptionGroupName"]
        found["DBSubnetGroupName"] = source["DBSubnetGroup"]["DBSubnetGroupName"]
    return found


def _is_public(asked: Mapping[str, Any]) -> bool:
    """By default, instances without a subnet group or in the default one (API `PubliclyAccessible`)."""
    wanted = asked.get("PubliclyAccessible")
    return (asked.get("DBSubnetGroupName") or DEFAULT).lower() == DEFAULT if wanted is None else bool(wanted)


def _zone_apart(region: RegionState, source: Instance | None) -> str:
    return other_zone(region, source["AvailabilityZone"]) if source else zones(region.name)[0]


def _retention(asked: dict[str, Any], source: Instance | None) -> int:
    days = asked.get("BackupRetentionPeriod")
    return int(days) if days is not None else 0 if source else 1


def new_server(region: RegionState) -> ServerPlace:
    """A name and a port for one more server. Raises NoPortError."""
    return {"resource": f"db-{random_id(26)}", "port": region.free_port()}


# The requests to create or change an RDS DB instance that are refused, and AWS's errors for them.

RETENTION_DAYS = range(36)
"""0 turns backups off, unlike for an Aurora cluster (API `CreateDBInstance.BackupRetentionPeriod`)."""
PASSWORD_LENGTH = range(8, 129)
"""API `CreateDBInstance.MasterUserPassword`; Aurora allows less."""


def check_creation(region: RegionState, asked: dict[str, Any]) -> None:
    """Raises AwsError for an instance that can't be created."""
    if asked.get("DBClusterIdentifier"):
        raise rules.invalid_parameter_combination(
            "The engine name requested for your DB Instance (postgres) doesn't match the engine name of your "
            "DB Cluster (aurora-postgresql)."
        )
    for name in ("MasterUsername", "MasterUserPassword", "AllocatedStorage"):
        if not asked.get(name):
            raise rules.invalid_parameter_value(
                f"The parameter {name} must be provided and must not be blank."
            )
    ENGINES[ENGINE].check_username(asked["MasterUsername"])
    if asked.get("DBName"):
        ENGINES[ENGINE].check_database(asked["DBName"])
    asked["EngineVersion"] = ENGINES[ENGINE].installed(region.engines, asked.get("EngineVersion"))
    check_values(region, asked)


def check_values(region: RegionState, asked: Mapping[str, Any]) -> None:
    """The checks that creating an instance, changing it and making a replica share. Raises AwsError."""
    size = asked.get("DBInstanceClass")
    if size is not None and size not in DATABASE_CLASSES:
        raise rules.invalid_parameter_value(
            f"Invalid DB Instance class: {size}. describe-orderable-db-instance-options lists those there are."
        )
    if (password := asked.get("MasterUserPassword")) is not None:
        rules.check_password(password, PASSWORD_LENGTH)
    rules.check_range("BackupRetentionPeriod", asked.get("BackupRetentionPeriod"), RETENTION_DAYS)
    rules.check_range("Port", asked.get("Port"), rules.PORTS)
    rules.check_range("DBPortNumber", asked.get("DBPortNumber"), rules.PORTS)
    rules.check_range("PromotionTier", asked.get("PromotionTier"), rules.TIERS)
    _check_places(region, asked)
    if asked.get("LicenseModel") not in (None, "postgresql-license"):
        raise rules.invalid_parameter_combination(
            "RDS for PostgreSQL has one license model: postgresql-license."
        )
    rules.check_lifecycle(asked.get("EngineLifecycleSupport"))
    authority = asked.get("CACertificateIdentifier")
    if authority is not None and authority not in AUTHORITY_NAMES:
        raise aws_error("CertificateNotFoundFault", f"Certificate not found: {authority}")
    ENGINES[ENGINE].check_log_types(
        asked.get("EngineVersion", ""), asked.get("EnableCloudwatchLogsExports") or ()
    )


def _check_places(region: RegionState, asked: Mapping[str, Any]) -> None:
    """Check the AZ and the network."""
    zone = asked.get("AvailabilityZone")
    if zone is not None and asked.get("MultiAZ"):
        raise rules.invalid_parameter_combination(
            "Requesting a specific availability zone is not valid for Multi-AZ instances."
        )
    if zone is not None and zone not in zones(region.name):
        raise rules.invalid_parameter_value(
            f"Invalid availability zone {zone}: there are {', '.join(zones(region.name))}."
        )
    if asked.get("DBSubnetGroupName"):
        subnet_group(region, asked["DBSubnetGroupName"])
    if asked.get("NetworkType") not in (None, "IPV4"):
        raise aws_error(
            "NetworkTypeNotSupported",
            f"The DB subnet group doesn't support the network type {asked['NetworkType']}.",
        )
    if asked.get("BackupTarget") not in (None, "region"):
        raise rules.not_offered(f"BackupTarget {asked['BackupTarget']}")


def parameter_group(region: RegionState, version: str, name: str | None = None) -> str:
    """The stored name of a DB parameter group; the default group if `name` is None.

    Raises DBParameterGroupNotFoundFault, and InvalidParameterCombination for a group of another family.
    """
    wanted = family(version, ENGINE)
    group = find_group(region, INSTANCE_GROUP, name or f"default.{wanted}")
    if group["DBParameterGroupFamily"] != wanted:
        raise rules.invalid_parameter_combination(
            f"The Parameter Group {group['DBParameterGroupName']} with DBParameterGroupFamily "
            f"{group['DBParameterGroupFamily']} cannot be used for this instance. Please use a Parameter Group with "
            f"DBParameterGroupFamily {wanted}"
        )
    return str(group["DBParameterGroupName"])


# The daily backup window and the weekly maintenance window of an RDS DB instance, which must not conflict.

DAY, WEEK = 1440, 10_080
"""Minutes."""
DAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
WINDOWS = ("PreferredBackupWindow", "PreferredMaintenanceWindow")
OTHERS = {
    WINDOWS[0]: (DEFAULT_BACKUP_WINDOW, "13:00-13:30", "05:00-05:30"),
    WINDOWS[1]: (DEFAULT_MAINTENANCE_WINDOW, "sun:14:00-sun:14:30", "sat:06:00-sat:06:30"),
}
"""AWS chooses a random window that fits the requested one; the lab takes the first of these."""


def windows(asked: Mapping[str, Any], before: Mapping[str, Any] | None = None) -> Any:
    """Both windows of an instance: as asked for, else as they were `before`, else one that fits to the other.

    Raises InvalidParameterValue.
    """
    if (backup := asked.get(WINDOWS[0])) is not None:
        rules.check_backup_window(backup)
    if (maintenance := asked.get(WINDOWS[1])) is not None:
        rules.check_maintenance_window(maintenance)
    old = before or {}
    found = {name: str(value).lower() for name in WINDOWS if (value := asked.get(name) or old.get(name))}
    if len(found) == len(WINDOWS):
        if (backup or maintenance) and overlap(*(found[name] for name in WINDOWS)):
            raise rules.invalid_parameter_value("The backup window and maintenance window must not overlap.")
        return found
    for name in WINDOWS:
        if name not in found:
            choices = [{**found, name: choice} for choice in OTHERS[name]]
            fit = (
                each
                for each in choices
                if len(each) < len(WINDOWS) or not overlap(*(each[key] for key in WINDOWS))
            )
            found = next(fit, choices[0])
    return found


def overlap(backup: str, maintenance: str) -> bool:
    """Whether the daily window meets the weekly one at any time."""
    first, last = (_minute(each) for each in backup.split("-"))
    begin, end = (DAYS.index(each[:3]) * DAY + _minute(each[4:]) for each in maintenance.split("-"))
    length, weekly = (last - first) % DAY, (end - begin) % WEEK
    starts = [day * DAY + first for day in range(len(DAYS))]
    return any((start - begin) % WEEK < weekly or (begin - start) % WEEK < length for start in starts)


def _minute(clock: str) -> int:
    hours, minutes = clock.split(":")
    return int(hours) * 60 + int(minutes)


# The storage types of an RDS DB instance, and AWS's errors for requests that are refused.

STORAGE = {
    "gp2": range(20, 65537),
    "gp3": range(20, 65537),
    "io1": range(100, 65537),
    "io2": range(100, 65537),
    "standard": range(5, 3073),
}
"""The range of GiB by storage type, for PostgreSQL (API `CreateDBInstance.AllocatedStorage`, FACTS 4.6)."""
PROVISIONED = {"io1": 50, "io2": 1000}
"""The maximum IOPS per GiB (API `CreateDBInstance.Iops`; for io2, RUG `CHAP_Storage`)."""
FEWEST_IOPS_A_GIB = 0.5
STRIPED_FROM = 400
"""The GiB from which a gp3 volume is striped, and can exceed the included values (RUG `CHAP_Storage`)."""
GP3_SMALL, GP3_STRIPED = (3000, 125), (12_000, 500)
"""The IOPS and MiB/s included in gp3 (FACTS 8.23)."""
STORAGE_NAMES = ("AllocatedStorage", "StorageType", "Iops", "StorageThroughput")
BETWEEN_CHANGES = timedelta(hours=6)
"""The lab time between two changes (RUG `USER_PIOPS.StorageTypes`)."""
OPTIMIZING = timedelta(minutes=1)
"""The lab time for which a changed storage is shown as being optimized; the instance stays available."""


def new_storage(asked: Mapping[str, Any], before: Mapping[str, Any] | None = None) -> Any:
    """An instance's storage: as requested, else as `before`: its own, its source's or its snapshot's.

    Raises InvalidParameterValue, InvalidParameterCombination.
    """
    old = before or {}
    kind = asked.get("StorageType") or old.get("StorageType") or ("io1" if asked.get("Iops") else "gp3")
    size = asked.get("AllocatedStorage") or old.get("AllocatedStorage", 0)
    if kind not in STORAGE:
        raise rules.invalid_parameter_value(f"Invalid storage type {kind}: RDS has {', '.join(STORAGE)}.")
    if size not in STORAGE[kind]:
        raise rules.invalid_parameter_combination(
            f"Invalid storage size for engine name postgres and storage type {kind}: {size}. "
            f"It must be from {STORAGE[kind].start} to {STORAGE[kind].stop - 1} GiB."
        )
    iops, throughput = asked.get("Iops"), asked.get("StorageThroughput")
    found = {"StorageType": kind, "AllocatedStorage": size}
    same = old if kind == old.get("StorageType") else {}
    if kind == "gp3":
        return found | _of_gp3(size, iops, throughput, same)
    if throughput:
        raise rules.invalid_parameter_combination(
            f"You can't specify storage throughput for storage type {kind}."
        )
    if kind not in PROVISIONED:
        if iops:
            raise rules.invalid_parameter_combination(
                f"Invalid iops value for engine name postgres and storage type {kind}: {iops}"
            )
        return found
    iops = iops or same.get("Iops")
    if not iops:
        raise rules.invalid_parameter_combination(f"The storage type {kind} requires iops to be specified.")
    if not FEWEST_IOPS_A_GIB <= iops / size <= PROVISIONED[kind]:
        raise rules.invalid_parameter_combination(
            f"Invalid iops to storage (GB) ratio for engine name postgres and storage type {kind}: {iops / size:.4f}"
        )
    return found | {"Iops": iops}


def changed_storage(instance: Mapping[str, Any], asked: Mapping[str, Any]) -> Any:
    """An instance's changed storage, which never shrinks. Raises the same errors as `new_storage`."""
    wanted = {name: asked[name] for name in STORAGE_NAMES if asked.get(name) is not None}
    if size := wanted.get("AllocatedStorage"):
        wanted["AllocatedStorage"] = grown_storage(instance["AllocatedStorage"], size)
    provisioned = wanted.get("StorageType", instance["StorageType"]) in PROVISIONED
    if provisioned and len({"AllocatedStorage", "Iops"} & wanted.keys()) == 1 and "StorageType" not in wanted:
        raise rules.invalid_parameter_combination(
            "You must specify both the storage size and iops when modifying the storage size or iops on a DB instance "
            "that has iops."
        )
    return new_storage(wanted, instance)


def grown_storage(now: int, asked: int) -> int:
    """The new size in GiB: never less, and at least 10 % more (API `ModifyDBInstance.AllocatedStorage`).

    Raises InvalidParameterCombination.
    """
    if asked < now:
        raise rules.invalid_parameter_combination(
            f"Invalid storage size: {asked} GiB is less than the current {now} GiB."
        )
    return now if asked == now else max(asked, -(-now * 11 // 10))


def check_interval(region: RegionState, instance: Instance) -> None:
    """Raises InvalidParameterCombination if the storage was changed a short time ago."""
    if changed_within(region, instance, BETWEEN_CHANGES):
        raise rules.invalid_parameter_combination(
            "You can't currently modify the storage of this DB instance because the previous storage change is being "
            "optimized."
        )


def changed_within(region: RegionState, instance: Instance, lab_time: timedelta) -> bool:
    """Whether the storage of an instance was changed within `lab_time`."""
    since = time() - instance["_lab"].get("storage_changed_at", 0.0)
    return since < region.clock.real(lab_time.total_seconds())


def check_limit(size: int, limit: int | None) -> None:
    """Check MaxAllocatedStorage, the limit of automatic growth. Raises InvalidParameterCombination."""
    if limit is None:
        return
    if limit <= size:
        raise rules.invalid_parameter_combination("Max storage size must be greater than storage size")
    if limit * 10 < size * 11:
        raise rules.invalid_parameter_combination(
            "The maximum allocated storage must be increased by at least 10 percent."
        )


def _of_gp3(size: int, iops: int | None, throughput: int | None, before: Mapping[str, Any]) -> dict[str, Any]:
    """A small volume has gp3's included values, a striped one at least those, or more if once requested."""
    if size < STRIPED_FROM:
        if iops or throughput:
            raise rules.invalid_parameter_combination(
                "You can't specify IOPS or storage throughput for engine postgres and a storage size less than "
                f"{STRIPED_FROM}."
            )
        return dict(zip(("Iops", "StorageThroughput"), GP3_SMALL, strict=True))
    result = {}
    for name, asked, least in zip(
        ("Iops", "StorageThroughput"), (iops, throughput), GP3_STRIPED, strict=True
    ):
        if asked and asked < least:
            raise rules.invalid_parameter_combination(
                f"Invalid {name} for engine name postgres and storage type gp3: {asked}. It includes {least}."
            )
        result[name] = asked or max(before.get(name, 0), least)
    return result
