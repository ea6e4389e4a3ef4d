from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView, SqlError

from ..common import read_string
from .common import LOGIN, PRIMARY, require_instance_available, require_rds_instance

STORAGE_GIB, INSTANCE_CLASS = 20, "db.r6g.large"

_READ_STANDBY_AZ = 'standby = instance("rds-shop")["SecondaryAvailabilityZone"]\n'
_REMOVE_PRIMARY = 'remove("rds-shop")\n'


def _create_instance_code(arguments: str, instance_class: str = "db.r6g.large") -> str:
    return f"""
rds.create_db_instance(
    DBInstanceIdentifier="rds-shop", Engine="postgres", DBInstanceClass="{instance_class}",
    AllocatedStorage=20, **LOGIN, {arguments})
wait_for("rds-shop")
"""


@exercise(
    "02.1",
    "Create it",
    hints=[
        "It's one call. There's no cluster, so the login and the name of the database go into this call, too.",
        "`rds.create_db_instance` takes `DBInstanceIdentifier`, `Engine`, `DBInstanceClass`, `AllocatedStorage`, "
        '`DBName`, `MultiAZ`, and `**LOGIN`. Print `instance("rds-shop")`: two of its fields end in '
        "`AvailabilityZone`.",
        "Nearly all of it:\n"
        'rds.create_db_instance(DBInstanceIdentifier="rds-shop", Engine="postgres",\n'
        '    DBInstanceClass="db.r6g.large", AllocatedStorage=20, DBName="shop", MultiAZ=..., **LOGIN)\n'
        'wait_for("rds-shop")\n'
        'standby = instance("rds-shop")["Secondary..."]',
    ],
    wrong={
        "single-az": Wrong(
            _create_instance_code('DBName="shop"') + 'standby = instance("rds-shop")["AvailabilityZone"]\n',
            "One machine, one disk, one AZ: RDS creates a standby only if you ask for one. To add it: "
            '`rds.modify_db_instance(DBInstanceIdentifier="rds-shop", MultiAZ=True, ApplyImmediately=True)`.',
            _REMOVE_PRIMARY,
        ),
        "standby-pending": Wrong(
            _create_instance_code('DBName="shop"')
            + 'rds.modify_db_instance(DBInstanceIdentifier="rds-shop", MultiAZ=True)\n'
            + 'standby = instance("rds-shop").get("SecondaryAvailabilityZone")\n',
            "The change is waiting for the next maintenance window. Make the same call again, with "
            "`ApplyImmediately=True`.",
            _REMOVE_PRIMARY,
        ),
        "no-database": Wrong(
            _create_instance_code("MultiAZ=True") + _READ_STANDBY_AZ,
            (
                'The server is there, but the call needs both `DBName="shop"` and the login from above, `**LOGIN`. '
                "Which one was missing? Remove rds-shop, and create it again."
            ),
            _REMOVE_PRIMARY,
        ),
        "other-class": Wrong(
            _create_instance_code('DBName="shop", MultiAZ=True', instance_class="db.t4g.medium")
            + _READ_STANDBY_AZ,
            "Both shops should run on machines of the same size. To change it: `rds.modify_db_instance("
            'DBInstanceIdentifier="rds-shop", DBInstanceClass="db.r6g.large", ApplyImmediately=True)`.',
            _REMOVE_PRIMARY,
        ),
        "other-az": Wrong(
            _create_instance_code('DBName="shop", MultiAZ=True')
            + 'standby = instance("rds-shop")["AvailabilityZone"]\n',
            "That's the primary's AZ. The standby's AZ is in the field `SecondaryAvailabilityZone`.",
            _REMOVE_PRIMARY,
        ),
    },
    variables=("standby",),
    prediction=Prediction(
        "abc",
        "a",
        "One endpoint. In a failover, it's switched to the other machine [4.2].",
        tempting="**b**. Two machines, two names: that's how servers work elsewhere.",
        ask="If you can't name the second machine, what can you use it for?",
    ),
)
def check_multi_az_instance(region: RegionView, evidence: Evidence) -> Passed:
    """Check that rds-shop is a Multi-AZ RDS instance, and that `standby` holds its standby's AZ."""
    instance = require_instance_available(require_rds_instance(region, PRIMARY))
    if not instance["MultiAZ"] and instance.get("PendingModifiedValues", {}).get("MultiAZ"):
        raise Mistake(
            "standby-pending",
            f"`{PRIMARY}` has no standby yet: MultiAZ is in its `PendingModifiedValues`.",
            "An instance with a standby.",
        )
    if not instance["MultiAZ"]:
        raise Mistake(
            "single-az", f"`{PRIMARY}` has no standby: MultiAZ is false.", "An instance with a standby."
        )
    if instance["AllocatedStorage"] != STORAGE_GIB:
        raise Mistake(
            "other-size",
            f"`{PRIMARY}` has {instance['AllocatedStorage']} GiB of storage.",
            f"{STORAGE_GIB} GiB.",
            "Storage can't shrink. Remove rds-shop, and create it again.",
        )
    if instance["DBInstanceClass"] != INSTANCE_CLASS:
        raise Mistake(
            "other-class",
            f"`{PRIMARY}` has the class {instance['DBInstanceClass']}.",
            f"The class {INSTANCE_CLASS}.",
        )
    try:
        region.query(instance["Endpoint"]["Address"], "select 1", LOGIN)
    except SqlError as error:
        raise Mistake(
            "no-database",
            f"A connection as {LOGIN.user} to the database {LOGIN.database} was refused: {error}.",
            "You can connect.",
        ) from error
    standby_zone = instance["SecondaryAvailabilityZone"]
    if (answer := read_string(evidence, "standby")) != standby_zone:
        raise Mistake(
            "other-az" if answer == instance["AvailabilityZone"] else "no-az",
            f"`standby` is {str(answer)[:60]}; the primary is in {instance['AvailabilityZone']}.",
            "The AZ of the other machine.",
            "Store only the name of the AZ, as a string: the value of the field `SecondaryAvailabilityZone`.",
        )
    return Passed(
        f"{PRIMARY} has its primary in {instance['AvailabilityZone']}, its standby in {standby_zone}, and a "
        f"single name: {instance['Endpoint']['Address']}."
    )
