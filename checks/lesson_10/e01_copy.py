from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import count_connections, format_names, require_cluster
from .common import (
    CREATE_IRELAND_CODE,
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
    "    SourceDBClusterIdentifier=OREGON_ARN)\n"
)
_STANDALONE_ARGUMENTS = (
    'DatabaseName="tickets", MasterUsername="clerk", MasterUserPassword="two-for-tonight-10"'
)
_CREATE_STANDALONE_IRELAND = (
    'rds["ireland"].create_db_cluster(DBClusterIdentifier="ireland", Engine="aurora-postgresql",\n'
    f"    {_STANDALONE_ARGUMENTS})\n"
)


@exercise(
    "10.1",
    "Create a secondary cluster",
    hints=[
        "Create three things, in this order: the global database, the cluster in Ireland, and its instance.",
        "The second call has three arguments. `GlobalClusterIdentifier` is what makes the new cluster a secondary.",
        "Almost the whole answer:\n"
        'rds["oregon"].create_global_cluster(\n'
        '    GlobalClusterIdentifier="tickets", SourceDBClusterIdentifier=...)\n'
        'rds["ireland"].create_db_cluster(\n'
        '    DBClusterIdentifier="ireland", Engine="aurora-postgresql", GlobalClusterIdentifier=...)\n'
        "ireland.add_instance(...)\n"
        'try_to_sell(ireland.describe()["ReaderEndpoint"], "Aoife")',
    ],
    wrong={
        "headless": Wrong(
            _CREATE_GLOBAL + CREATE_IRELAND_CODE,
            "A new cluster has no instances, so nobody can read the secondary yet. Give it one with "
            '`ireland.add_instance(size="db.r6g.large")`.',
        ),
        "other-class": Wrong(
            _CREATE_GLOBAL
            + CREATE_IRELAND_CODE
            + 'ireland.add_instance(size="db.r8g.large")\ntry_to_sell(ireland.describe()["ReaderEndpoint"], "Aoife")\n',
            "After a failover, this instance takes over Oregon's load, so it should be the same size. Use "
            '`ireland.add_instance(size="db.r6g.large")`.',
        ),
        "own-shop": Wrong(
            _CREATE_GLOBAL
            + _CREATE_STANDALONE_IRELAND
            + 'ireland.add_instance(size="db.r6g.large")\ntry_to_sell(ireland.describe()["ReaderEndpoint"], "Aoife")\n',
            "This `ireland` is a standalone cluster, not a secondary. A secondary needs "
            "`GlobalClusterIdentifier`, and no user or password.",
        ),
        "two-shops": Wrong(
            'rds["oregon"].create_global_cluster(\n'
            '    GlobalClusterIdentifier="tickets", Engine="aurora-postgresql")\n'
            + CREATE_IRELAND_CODE.replace(")\n", f",\n    {_STANDALONE_ARGUMENTS})\n"),
            "The first member of a global database becomes its primary. Here that's Ireland, which has no data. "
            "Create the global database with `SourceDBClusterIdentifier`.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "Only the primary has a writer. The instances of a secondary are read-only.",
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
    expected = "A global database with `oregon` as the primary, and `ireland` as a secondary."
    if not members:
        raise Mistake(
            "no-source",
            "The global database `tickets` has no members.",
            expected,
            "Create it with `SourceDBClusterIdentifier`.",
        )
    secondary = require_cluster(
        ireland_region,
        "ireland",
        'Create it with `rds["ireland"].create_db_cluster`, the second step.',
    )
    if "oregon" not in members:
        raise Mistake("two-shops", "`oregon` isn't a member of `tickets`.", expected)
    if "ireland" not in members:
        raise Mistake("own-shop", "`ireland` isn't a member of `tickets`.", expected)
    instances = ireland_region.instances("ireland")
    if not instances:
        raise Mistake(
            "headless",
            "`ireland` is a secondary, but has no instance.",
            "An instance that can answer queries.",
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
            'That\'s the last step: `try_to_sell(ireland.describe()["ReaderEndpoint"], "Aoife")`. It only counts once '
            "the instance is available.",
        )
    return Passed(
        f"`{primary_cluster_name(global_cluster)}` is the primary. `ireland` has a read-only copy of its sales "
        f"({sales} so far)."
    )
