from collections import Counter

from aurora_lab.common.wording import pluralize
from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import Document, RegionView
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import SERVERLESS_CLASS
from aurora_lab.models.usage import ClusterUsage

from ..common import format_names, require_cluster, require_existing
from .common import (
    CLUSTER,
    FIRST_DAY,
    GIB_PER_ACU,
    QUIET_GIB,
    RETENTION_DAYS,
    RUSH_GIB,
    acus_by_hour,
    class_has_rush_memory,
    format_instances,
    planned_instances,
    read_priced_plan,
)

REQUIRED_SETTINGS = {"Engine": "aurora-postgresql", "DatabaseName": CLUSTER, "MasterUsername": "mechanic"}

PASSWORD = "two-wheels-13"


def _create_cluster_code(
    *,
    size: str = "db.serverless",
    zones: str = "ab",
    retention_argument: str = "BackupRetentionPeriod=7,",
    min_acus: int = 1,
    max_acus: int = 4,
    password: str = PASSWORD,
) -> str:
    return (
        "rds.create_db_cluster(\n"
        '    DBClusterIdentifier="bikes", Engine="aurora-postgresql", DatabaseName="bikes",\n'
        f'    MasterUsername="mechanic", MasterUserPassword="{password}", {retention_argument}\n'
        f'    ServerlessV2ScalingConfiguration={{"MinCapacity": {min_acus}, "MaxCapacity": {max_acus}}},\n)\n'
        f'for number, zone in enumerate("{zones}", 1):\n'
        f'    bikes.add_instance(f"bikes-{{number}}", f"us-west-2{{zone}}", size="{size}", wait=False)\n'
        "bikes.wait_until_available()\n"
    )


@exercise(
    "13.4",
    "Build the cluster",
    hints=[
        "How long are backups kept by default? And where do the two instances have to be, to survive an AZ outage?",
        "`create_db_cluster` takes `BackupRetentionPeriod`, and, for serverless instances, "
        "`ServerlessV2ScalingConfiguration` as well, with `MinCapacity` and `MaxCapacity`. `bikes.add_instance` takes "
        "a name, an AZ such as `us-west-2a`, and `size`, the class.",
        "rds.create_db_cluster(\n"
        '    DBClusterIdentifier="bikes", Engine="aurora-postgresql",\n'
        '    DatabaseName="bikes", BackupRetentionPeriod=...,\n'
        '    MasterUsername="mechanic", MasterUserPassword="two-wheels-13",\n'
        '    ServerlessV2ScalingConfiguration={"MinCapacity": 1, "MaxCapacity": ...})\n'
        'bikes.add_instance("bikes-1", "us-west-2a", size="db.serverless")\n'
        "... and the other one, in another AZ",
    ],
    wrong={
        "other-password": Wrong(
            _create_cluster_code(zones="", password="another-password"),
            f'The next cells log in with that password. Create the cluster with `MasterUserPassword="{PASSWORD}"`.',
        ),
        "alone": Wrong(
            _create_cluster_code(zones="a"),
            "One instance writes, and another one takes over if it fails. Create both with `bikes.add_instance`.",
        ),
        "one-az": Wrong(
            _create_cluster_code(zones="aa"),
            "If this AZ fails, all instances fail together. Create one of the instances in another AZ.",
        ),
        "small": Wrong(
            _create_cluster_code(max_acus=2),
            "Serverless instances stop growing at `MaxCapacity`, and 1 ACU has 2 GiB [5.1]. Correct it in "
            "`rds.create_db_cluster`.",
        ),
        "high-minimum": Wrong(
            _create_cluster_code(min_acus=2, max_acus=8),
            "An instance never shrinks below `MinCapacity`, so this costs more than you planned. It's in ACUs, and 1 "
            "ACU has 2 GiB [5.1]. Correct it in `rds.create_db_cluster`.",
        ),
        "default-retention": Wrong(
            _create_cluster_code(retention_argument=""),
            (
                "How long backups are kept is set by `BackupRetentionPeriod`, which is one day by default [11.1]. "
                "Pass it to `rds.create_db_cluster`."
            ),
        ),
        "not-the-plan": Wrong(
            _create_cluster_code(size="db.r6g.large"),
            "This isn't what you priced. Build what the plan says, or change the plan and check it again.",
        ),
    },
    variables=("plan",),
)
def check_cluster_matches_plan(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the cluster in the region matches the plan and meets the brief."""
    cluster = require_cluster(region, CLUSTER, "Create it with `rds.create_db_cluster`, and name it `bikes`.")
    for setting, required in REQUIRED_SETTINGS.items():
        if cluster.get(setting) != required:
            raise Mistake(
                "other-setting",
                f"`{setting}` is {cluster.get(setting) or 'not set'}.",
                f'`{setting}="{required}"`: the cells below connect with it.',
                "That can't be changed later. Correct it in `rds.create_db_cluster`.",
            )
    if "MasterUserSecret" in cluster:
        raise Mistake(
            "managed-password",
            "RDS manages the master password.",
            f"The password `{PASSWORD}`.",
            "That's a good choice at work, but the next cells use this password. Create the cluster with "
            "`MasterUserPassword`.",
        )
    if not require_existing(region.has_master_password(CLUSTER, PASSWORD), f"cluster `{CLUSTER}`"):
        raise Mistake(
            "other-password", "The master user has a different password.", f"The password `{PASSWORD}`."
        )
    instances = region.instances(CLUSTER)
    sizes = Counter(str(item["DBInstanceClass"]) for item in instances.values())
    zones = sorted({str(item["AvailabilityZone"]) for item in instances.values()})
    placement = f" in {' and '.join(zones)}" if zones else ""
    seen = f"`{CLUSTER}` has {format_instances(sizes)}{placement}."
    if len(instances) < 2:
        raise Mistake("alone", seen, "A second instance that can take over.")
    if len(zones) < 2:
        raise Mistake("one-az", seen, "Instances in at least two AZs.")
    usage, _ = read_priced_plan(evidence)
    planned_sizes, _ = planned_instances(usage)
    if sizes != planned_sizes:
        raise Mistake(
            "not-the-plan",
            f"{seen} The plan says {format_instances(planned_sizes)}.",
            "What you planned and priced.",
        )
    if (is_optimized := _is_io_optimized(cluster)) != bool(usage.io_optimized.at(0)):
        actual_storage, planned_storage = (
            ("I/O-Optimized", "Standard") if is_optimized else ("Standard", "I/O-Optimized")
        )
        raise Mistake(
            "not-the-plan",
            f"The storage of `{CLUSTER}` is {actual_storage}. The plan says {planned_storage}.",
            "What you planned and priced.",
        )
    too_small = [name for name, item in instances.items() if not _can_reach_rush_memory(cluster, item)]
    if too_small:
        raise Mistake(
            "small" if instances[too_small[0]]["DBInstanceClass"] == SERVERLESS_CLASS else "small-class",
            f"`{too_small[0]}` can't reach {RUSH_GIB} GiB.",
            f"{RUSH_GIB} GiB during rush hour, for each instance that might become the writer.",
            "The class matches your plan, but it's too small for the requirements. Correct the plan first.",
        )
    min_capacity = (cluster.get("ServerlessV2ScalingConfiguration") or {}).get("MinCapacity", 0)
    if SERVERLESS_CLASS in sizes and min_capacity > (lowest := _lowest_planned_acus(usage)):
        raise Mistake(
            "high-minimum",
            f"`MinCapacity` is {min_capacity:g}.",
            f"At most {lowest:g}: outside rush hour, the instances have to shrink that far.",
        )
    if cluster["BackupRetentionPeriod"] < RETENTION_DAYS:
        raise Mistake(
            "default-retention",
            f"{seen} Its backups are kept for {pluralize(cluster['BackupRetentionPeriod'], 'day')}.",
            f"{RETENTION_DAYS} days.",
        )
    unavailable = [name for name, item in instances.items() if item["DBInstanceStatus"] != "available"]
    if unavailable:
        raise Mistake(
            "not-available",
            f"Not available yet: {format_names(unavailable)}.",
            "All instances are available.",
            "Run `bikes.wait_until_available()`, then check again.",
        )
    return Passed(f"{seen} Backups go back {cluster['BackupRetentionPeriod']} days, as planned.")


def _lowest_planned_acus(usage: ClusterUsage) -> float:
    """Return the plan's lowest ACUs, but at least the brief's minimum, since 13.3 rejects smaller plans."""
    curves = [item.capacity for item in usage.serverless if item.capacity is not None]
    lowest = min((acus for curve in curves for acus in acus_by_hour(curve, FIRST_DAY).values()), default=0)
    return max(float(lowest), QUIET_GIB / GIB_PER_ACU)


def _is_io_optimized(cluster: Document) -> bool:
    """Return whether the cluster is I/O-Optimized. The API omits the storage type for Standard (FACTS 8.40)."""
    return bool(cluster.get("StorageType") == "aurora-iopt1")


def _can_reach_rush_memory(cluster: Document, instance: Document) -> bool:
    if instance["DBInstanceClass"] == SERVERLESS_CLASS:
        scaling = cluster.get("ServerlessV2ScalingConfiguration") or {}
        return bool(scaling.get("MaxCapacity", 0) * 2 >= RUSH_GIB)
    return class_has_rush_memory(instance["DBInstanceClass"])
