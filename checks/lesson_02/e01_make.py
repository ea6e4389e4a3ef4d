from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView, SqlError

from ..looks import word
from .looks import LOGIN, SHOP, available, the_database

GIB, SIZE = 20, "db.r6g.large"


def _make(more: str, size: str = "db.r6g.large") -> str:
    return f"""
rds.create_db_instance(
    DBInstanceIdentifier="rds-shop", Engine="postgres", DBInstanceClass="{size}",
    AllocatedStorage=20, **LOGIN, {more})
wait_for("rds-shop")
"""


_STANDBY = 'standby = instance("rds-shop")["SecondaryAvailabilityZone"]\n'
_NO_SHOP = 'remove("rds-shop")\n'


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
            _make('DBName="shop"') + 'standby = instance("rds-shop")["AvailabilityZone"]\n',
            "One machine, one disk, one AZ: RDS creates a standby only if you ask for one. To add it: "
            '`rds.modify_db_instance(DBInstanceIdentifier="rds-shop", MultiAZ=True, ApplyImmediately=True)`.',
            _NO_SHOP,
        ),
        "standby-pending": Wrong(
            _make('DBName="shop"')
            + 'rds.modify_db_instance(DBInstanceIdentifier="rds-shop", MultiAZ=True)\n'
            + 'standby = instance("rds-shop").get("SecondaryAvailabilityZone")\n',
            "The change is waiting for the next maintenance window. Make the same call again, with "
            "`ApplyImmediately=True`.",
            _NO_SHOP,
        ),
        "no-database": Wrong(
            _make("MultiAZ=True") + _STANDBY,
            'The server is there, but it needs `DBName="shop"` and the login from above, `**LOGIN`. Which one did the '
            "call lack? Remove rds-shop, and create it again.",
            _NO_SHOP,
        ),
        "other-class": Wrong(
            _make('DBName="shop", MultiAZ=True', size="db.t4g.medium") + _STANDBY,
            "Both shops should run on machines of the same size. To change it: `rds.modify_db_instance("
            'DBInstanceIdentifier="rds-shop", DBInstanceClass="db.r6g.large", ApplyImmediately=True)`.',
            _NO_SHOP,
        ),
        "other-az": Wrong(
            _make('DBName="shop", MultiAZ=True') + 'standby = instance("rds-shop")["AvailabilityZone"]\n',
            "That's the primary's AZ. The other machine's is in the field `SecondaryAvailabilityZone`.",
            _NO_SHOP,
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
def check_make(region: RegionView, evidence: Evidence) -> Passed:
    """rds-shop, of the engine postgres, with a standby, whose AZ the learner has found."""
    found = available(the_database(region, SHOP))
    if not found["MultiAZ"] and found.get("PendingModifiedValues", {}).get("MultiAZ"):
        raise Mistake(
            "standby-pending",
            f"`{SHOP}` has no standby yet: MultiAZ is in its `PendingModifiedValues`.",
            "An instance with a standby.",
        )
    if not found["MultiAZ"]:
        raise Mistake(
            "single-az", f"`{SHOP}` has no standby: MultiAZ is false.", "An instance with a standby."
        )
    if found["AllocatedStorage"] != GIB:
        raise Mistake(
            "other-size",
            f"It has {found['AllocatedStorage']} GiB of storage.",
            f"{GIB} GiB.",
            "Storage can't shrink. Remove rds-shop, and create it again.",
        )
    if found["DBInstanceClass"] != SIZE:
        raise Mistake("other-class", f"It has the class {found['DBInstanceClass']}.", f"The class {SIZE}.")
    try:
        region.query(found["Endpoint"]["Address"], "select 1", LOGIN)
    except SqlError as error:
        raise Mistake(
            "no-database",
            f"A connection as {LOGIN.user} to the database {LOGIN.database} was refused: {error}.",
            "You can connect.",
        ) from error
    there = found["SecondaryAvailabilityZone"]
    if (told := word(evidence, "standby")) != there:
        raise Mistake(
            "other-az" if told == found["AvailabilityZone"] else "no-az",
            f"`standby` is {str(told)[:60]}; the primary is in {found['AvailabilityZone']}.",
            "The AZ of the other machine.",
            "Store the name of the AZ alone, as a string: the field `SecondaryAvailabilityZone` as it is.",
        )
    return Passed(
        f"{SHOP} has its primary in {found['AvailabilityZone']}, its standby in {there}, and a single name: "
        f"{found['Endpoint']['Address']}."
    )
