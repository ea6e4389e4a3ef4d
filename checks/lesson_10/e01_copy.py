from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import count_connections, format_names, require_cluster
from .common import (
    CREATE_IRELAND_CODE,
    DELETE_IRELAND_CODE,
    cluster_region,
    global_members,
    ireland_hosts,
    primary_cluster_name,
    query_cluster,
    require_global_cluster,
    require_oregon_up,
)

INSTANCE_CLASS = "db.r6g.large"

_CREATE_GLOBAL = (
    'rds["oregon"].create_global_cluster(GlobalClusterIdentifier="tickets",\n'
    '    SourceDBClusterIdentifier=oregon.about()["DBClusterArn"])\n'
)
_STANDALONE_ARGUMENTS = (
    'DatabaseName="tickets", MasterUsername="clerk", MasterUserPassword="two-for-tonight-10"'
)
_CREATE_STANDALONE_IRELAND = (
    'rds["ireland"].create_db_cluster(DBClusterIdentifier="ireland", Engine="aurora-postgresql",\n'
    f"    {_STANDALONE_ARGUMENTS})\n"
)
_DETACH_OREGON = (
    'rds["oregon"].remove_from_global_cluster(GlobalClusterIdentifier="tickets",\n'
    '    DbClusterIdentifier=oregon.about()["DBClusterArn"])\n'
    "oregon.settle()\n"
)
_DELETE_GLOBAL = 'rds["ireland"].delete_global_cluster(GlobalClusterIdentifier="tickets")\n'


@exercise(
    "10.1",
    "Create the copy, and try it",
    hints=[
        "Three calls, in this order: the global database, from `oregon`; the cluster in Ireland; and its instance.",
        "The second call has three arguments. With `GlobalClusterIdentifier`, the new cluster becomes a copy. Without "
        "that argument, it would be a separate shop.",
        "Nearly all of it:\n"
        'rds["oregon"].create_global_cluster(\n'
        '    GlobalClusterIdentifier="tickets", SourceDBClusterIdentifier=...)\n'
        'rds["ireland"].create_db_cluster(\n'
        '    DBClusterIdentifier="ireland", Engine="aurora-postgresql", GlobalClusterIdentifier=...)\n'
        "ireland.add(...)\n"
        'attempt(ireland.about()["ReaderEndpoint"], "Aoife")',
    ],
    wrong={
        "headless": Wrong(
            _CREATE_GLOBAL + CREATE_IRELAND_CODE,
            "The copy is there, but nobody can read it: a cluster created through the API has no instance. Give it one "
            'with `ireland.add(size="db.r6g.large")`.',
            DELETE_IRELAND_CODE + _DETACH_OREGON + _DELETE_GLOBAL,
        ),
        "other-class": Wrong(
            _CREATE_GLOBAL
            + CREATE_IRELAND_CODE
            + 'ireland.add()\nattempt(ireland.about()["ReaderEndpoint"], "Aoife")\n',
            "One day, this instance has to do the work of Oregon's, so it should be just as large. Delete it with "
            '`ireland.remove(*ireland.instances())`, then run `ireland.add(size="db.r6g.large")`.',
            DELETE_IRELAND_CODE + _DETACH_OREGON + _DELETE_GLOBAL,
        ),
        "own-shop": Wrong(
            _CREATE_GLOBAL
            + _CREATE_STANDALONE_IRELAND
            + 'ireland.add(size="db.r6g.large")\nattempt(ireland.about()["ReaderEndpoint"], "Aoife")\n',
            "This `ireland` is a separate shop that doesn't follow Oregon. Was it created without "
            "`GlobalClusterIdentifier`? Delete it with `ireland.delete()`, then repeat steps 2 to 4. A copy doesn't "
            "need a user and password.",
            DELETE_IRELAND_CODE + _DETACH_OREGON + _DELETE_GLOBAL,
        ),
        "two-shops": Wrong(
            'rds["oregon"].create_global_cluster(\n'
            '    GlobalClusterIdentifier="tickets", Engine="aurora-postgresql")\n'
            + CREATE_IRELAND_CODE.replace(")\n", f",\n    {_STANDALONE_ARGUMENTS})\n"),
            "The first member of a global database becomes its writer, and here that's Ireland, without a single sale. "
            "Delete both with `ireland.delete()`, and start again with `SourceDBClusterIdentifier`.",
            DELETE_IRELAND_CODE,  # also deletes the global database, since Ireland is its only member
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "There's one writer, in the primary Region. Instances everywhere else are read-only.",
        tempting="**c**. It's how offline apps work: store it here, send it later.",
        ask="What if two people buy the same seat, one in each Region?",
    ),
)
def check_secondary_cluster(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that Ireland is a secondary of Oregon, has an instance, and has received a connection."""
    require_oregon_up(region)
    require_cluster(region, "oregon")
    ireland_region = cluster_region(region, "ireland")
    global_cluster = require_global_cluster(region)
    members = global_members(global_cluster)
    expected = "A global database with both: `oregon` writes, `ireland` follows."
    if not members:
        raise Mistake(
            "no-source",
            "The global database `tickets` has no members.",
            expected,
            'Delete it with `rds["oregon"].delete_global_cluster(GlobalClusterIdentifier="tickets")`, and create it '
            "again with `SourceDBClusterIdentifier`.",
        )
    secondary = require_cluster(
        ireland_region,
        "ireland",
        'Create it with `rds["ireland"].create_db_cluster`, the second step. Run only the steps that are missing: '
        "the first can't be done twice.",
    )
    if "oregon" not in members:
        raise Mistake("two-shops", f"Members of `tickets`: {format_names(members)}.", expected)
    if "ireland" not in members:
        raise Mistake(
            "own-shop", f"Members of `tickets`: {format_names(members)}. `ireland` is on its own.", expected
        )
    instances = ireland_region.instances("ireland")
    if not instances:
        raise Mistake(
            "headless", "`ireland` follows, but has no instance.", "An instance that can answer queries."
        )
    if INSTANCE_CLASS not in (classes := {item["DBInstanceClass"] for item in instances.values()}):
        raise Mistake(
            "other-class", f"The instance in Ireland is a {format_names(classes)}.", f"A {INSTANCE_CLASS}."
        )
    ((sales,),) = query_cluster(region, "ireland", "select count(*) from sales")
    # Count only connections since the cluster's creation, because an earlier cluster may have had the same host
    # names.
    if not any(
        count_connections(region, host, secondary["ClusterCreateTime"]) for host in ireland_hosts(region)
    ):
        raise Mistake(
            "never-tried",
            "No connection has reached the instance in Ireland yet.",
            "Aoife has tried to buy a ticket in Ireland.",
            'That\'s the last step: `attempt(ireland.about()["ReaderEndpoint"], "Aoife")`. If she has tried already, '
            "was that with another host, or before the instance was there?",
        )
    return Passed(
        f"`{primary_cluster_name(global_cluster)}` is the writer. `ireland` has a copy of its sales ({sales} so "
        "far), and only the writer can add to them."
    )
