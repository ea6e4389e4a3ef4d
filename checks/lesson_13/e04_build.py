from collections import Counter

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import Document, RegionView
from aurora_lab.emulator.controlplane.metadata.instance_classes import SERVERLESS_CLASS
from aurora_lab.models.usage import ClusterUsage

from ..looks import cluster_of, names
from .looks import (
    ACU_GIB,
    BIKES,
    DAYS,
    FIRST_DAY,
    QUIET_GIB,
    RUSH_GIB,
    counted,
    planned,
    provisioned_fits,
    steps,
    the_plan,
)

SETTINGS = {"Engine": "aurora-postgresql", "DatabaseName": BIKES, "MasterUsername": "mechanic"}


def _build(
    size: str = "db.serverless",
    zones: str = "ab",
    days: str = "BackupRetentionPeriod=7,",
    least: int = 1,
    most: int = 4,
) -> str:
    return (
        "rds.create_db_cluster(\n"
        '    DBClusterIdentifier="bikes", Engine="aurora-postgresql", DatabaseName="bikes",\n'
        f'    MasterUsername="mechanic", MasterUserPassword="two-wheels-13", {days}\n'
        f'    ServerlessV2ScalingConfiguration={{"MinCapacity": {least}, "MaxCapacity": {most}}},\n)\n'
        f'for number, zone in enumerate("{zones}", 1):\n'
        f'    bikes.add(f"bikes-{{number}}", f"us-west-2{{zone}}", size="{size}", wait=False)\nbikes.settle()\n'
    )


_CLEAR = "bikes.delete()\n"


@exercise(
    "13.4",
    "Build",
    hints=[
        "How far back do backups go if you don't say anything? And where should the two instances be when an AZ fails?",
        "`create_db_cluster` takes `BackupRetentionPeriod`, and, for serverless instances, "
        "`ServerlessV2ScalingConfiguration` as well, with `MinCapacity` and `MaxCapacity`. `bikes.add` takes a name, "
        "an AZ such as `us-west-2a`, and `size`, the class.",
        "Nearly all of it:\n"
        "rds.create_db_cluster(\n"
        '    DBClusterIdentifier="bikes", Engine="aurora-postgresql",\n'
        '    DatabaseName="bikes", BackupRetentionPeriod=...,\n'
        '    MasterUsername="mechanic", MasterUserPassword="two-wheels-13",\n'
        '    ServerlessV2ScalingConfiguration={"MinCapacity": 1, "MaxCapacity": ...})\n'
        'bikes.add("bikes-1", "us-west-2a", size="db.serverless")\n'
        "... and the other one, in another AZ",
    ],
    wrong={
        "alone": Wrong(
            _build(zones="a"),
            "One instance writes, and another one takes over if it fails. Create what's missing with `bikes.add`.",
            _CLEAR,
        ),
        "one-az": Wrong(
            _build(zones="aa"),
            "If this AZ fails, they're all gone at once. Delete one of the instances, and create it in another AZ.",
            _CLEAR,
        ),
        "small": Wrong(
            _build(most=2),
            "Serverless instances stop growing at `MaxCapacity`, and 1 ACU has 2 GiB [5.1]. "
            "`rds.modify_db_cluster` changes it.",
            _CLEAR,
        ),
        "high-minimum": Wrong(
            _build(least=2, most=8),
            "An instance never shrinks below `MinCapacity`, so this costs more than you planned. It's in ACUs, and "
            "1 ACU has 2 GiB [5.1]. `rds.modify_db_cluster` changes it.",
            _CLEAR,
        ),
        "default-retention": Wrong(
            _build(days=""),
            "That's set by `BackupRetentionPeriod`, which is one day by default [11.1]. You can change it in place, "
            "with `rds.modify_db_cluster` and `ApplyImmediately=True`.",
            _CLEAR,
        ),
        "not-the-plan": Wrong(
            _build(size="db.r6g.large"),
            "This isn't what you priced. Build what the plan says, or change the plan and check 13.3 again.",
            _CLEAR,
        ),
    },
    variables=("plan",),
)
def check_build(region: RegionView, evidence: Evidence) -> Passed:
    """What is in the region is what the plan says, and keeps the brief."""
    cluster = cluster_of(region, BIKES, "Create it with `rds.create_db_cluster`, and name it `bikes`.")
    for setting, asked in SETTINGS.items():
        if cluster.get(setting) != asked:
            raise Mistake(
                "other-setting",
                f"`{setting}` is {cluster.get(setting) or 'not set'}.",
                f'`{setting}="{asked}"`: the cells below connect with it.',
                "That can't be changed later. Run `bikes.delete()`, and create the cluster again.",
            )
    instances = region.instances(BIKES)
    sizes = Counter(str(item["DBInstanceClass"]) for item in instances.values())
    zones = sorted({str(item["AvailabilityZone"]) for item in instances.values()})
    seen = f"`{BIKES}` has {counted(sizes)}{f', in {names(zones)}' if zones else ''}."
    if len(instances) < 2:
        raise Mistake("alone", seen, "A second instance that can take over.")
    if len(zones) < 2:
        raise Mistake("one-az", seen, "Instances in at least two AZs.")
    usage, _ = the_plan(evidence)
    wanted, _ = planned(usage)
    if sizes != wanted:
        raise Mistake(
            "not-the-plan", f"{seen} The plan says {counted(wanted)}.", "What you planned and priced."
        )
    if (built := _storage(cluster)) != bool(usage.io_optimized.at(0)):
        ours, theirs = ("I/O-Optimized", "Standard") if built else ("Standard", "I/O-Optimized")
        raise Mistake(
            "not-the-plan",
            f"The storage of `{BIKES}` is {ours}. The plan says {theirs}.",
            "What you planned and priced.",
        )
    small = [name for name, item in instances.items() if not _fits(cluster, item)]
    if small:
        raise Mistake(
            "small" if instances[small[0]]["DBInstanceClass"] == SERVERLESS_CLASS else "small-class",
            f"{names(small)} can't reach {RUSH_GIB} GiB.",
            f"{RUSH_GIB} GiB during rush hour, for each instance that might become the writer.",
            "That's what your plan says, but the class is too small for the brief. Solve 13.3 first.",
        )
    least = (cluster.get("ServerlessV2ScalingConfiguration") or {}).get("MinCapacity", 0)
    if SERVERLESS_CLASS in sizes and least > (lowest := _lowest(usage)):
        raise Mistake(
            "high-minimum",
            f"`MinCapacity` is {least:g}.",
            f"At most {lowest:g}: outside rush hour, the instances have to shrink that far.",
        )
    if cluster["BackupRetentionPeriod"] < DAYS:
        raise Mistake(
            "default-retention",
            f"{seen} Its backups are kept for {cluster['BackupRetentionPeriod']} day(s).",
            f"{DAYS} days.",
        )
    busy = [name for name, item in instances.items() if item["DBInstanceStatus"] != "available"]
    if busy:
        raise Mistake(
            "not-available",
            f"Not available yet: {names(busy)}.",
            "All instances are available.",
            "Run `bikes.settle()`, then check again.",
        )
    return Passed(f"{seen} Backups go back {cluster['BackupRetentionPeriod']} days. As planned.")


def _lowest(usage: ClusterUsage) -> float:
    """The fewest ACUs in a plan, but no fewer than the brief's: a plan that's too small is 13.3's mistake."""
    curves = [item.capacity for item in usage.serverless if item.capacity is not None]
    lowest = min((acus for curve in curves for acus in steps(curve, FIRST_DAY).values()), default=0)
    return max(float(lowest), QUIET_GIB / ACU_GIB)


def _storage(cluster: Document) -> bool:
    """Whether a cluster is I/O-Optimized; the API does not show Standard (FACTS 8.40)."""
    return bool(cluster.get("StorageType") == "aurora-iopt1")


def _fits(cluster: Document, instance: Document) -> bool:
    """Whether an instance can have the memory of the rush."""
    if instance["DBInstanceClass"] == SERVERLESS_CLASS:
        scaling = cluster.get("ServerlessV2ScalingConfiguration") or {}
        return bool(scaling.get("MaxCapacity", 0) * 2 >= RUSH_GIB)
    return provisioned_fits(instance["DBInstanceClass"])
