from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.lesson_20 import NEW_GROUPS, OLD_INSTANCE

from ..common import require_available, require_cluster
from .common import (
    NEW_CLUSTER,
    find_security_group,
    promotion_time,
    read_orders,
    require_gift_cards,
    require_old_instance,
)

_CREATE = """
rds.create_db_cluster(DBClusterIdentifier="shop-new", Engine="aurora-postgresql", {})
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="shop-new")
"""
_SOURCE = 'ReplicationSourceIdentifier=old["DBInstanceArn"]'
_NETWORK = 'DBSubnetGroupName="shop-aurora", VpcSecurityGroupIds=[group_id]'


@exercise(
    "20.5",
    "Create the replica",
    hints=[
        "Which table in the preflight differs from the others? And which network does a new cluster get by default?",
        "Run `alter table NAME set logged` first. Then pass the same two network parameters as for `shop-trial`.",
        "Fill in the blanks, and then call `new.add_instance()`:\n"
        'lab.query(old_host, "alter table ... set logged")\n'
        "rds.create_db_cluster(\n"
        '    DBClusterIdentifier="shop-new", Engine="aurora-postgresql", EngineVersion=old["EngineVersion"],\n'
        "    ReplicationSourceIdentifier=..., DBSubnetGroupName=..., VpcSecurityGroupIds=[group_id])",
    ],
    wrong={
        "not-a-replica": Wrong(
            _CREATE.format(f'MasterUsername="postgres", MasterUserPassword="moving-day-20", {_NETWORK}'),
            "A cluster can't become a replica later. Create it with `ReplicationSourceIdentifier` instead of a "
            "user and a password.",
        ),
        "other-network": Wrong(
            _CREATE.format(_SOURCE),
            "A replica doesn't inherit the network of its source. Pass your DB subnet group and your security group.",
        ),
        "unlogged": Wrong(
            _CREATE.format(f"{_SOURCE}, {_NETWORK}") + "new.add_instance()\n",
            "An unlogged table isn't in the WAL. Use `alter table` to make it logged.",
        ),
        "cards-lost": Wrong(
            'lab.query(old_host, "drop table gift_cards")\n'
            + _CREATE.format(f"{_SOURCE}, {_NETWORK}")
            + "new.add_instance()\n",
            "Customers have paid for these cards. Keep the table and its rows, and make it logged.",
        ),
        "no-instance": Wrong(
            _CREATE.format(f"{_SOURCE}, {_NETWORK}"),
            "The cluster has the data, but only an instance can answer queries. Add `new.add_instance()`.",
        ),
    },
)
def check_replica(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster replicates from the shop, or did until its promotion, and is in the learner's network."""
    source_arn = require_old_instance(region)["DBInstanceArn"]
    cluster = require_cluster(region, NEW_CLUSTER, "If your call ended with an error, read its last line.")
    if cluster.get("ReplicationSourceIdentifier") != source_arn and not promotion_time(region, cluster):
        raise Mistake(
            "not-a-replica",
            f"`{NEW_CLUSTER}` doesn't replicate from `{OLD_INSTANCE}`.",
            f"An Aurora read replica of `{OLD_INSTANCE}`.",
        )
    groups = [group["VpcSecurityGroupId"] for group in cluster["VpcSecurityGroups"]]
    group_id = (find_security_group(region) or {}).get("GroupId")
    if group_id not in groups:
        raise Mistake(
            "other-network",
            f"The cluster uses the DB subnet group `{cluster.get('DBSubnetGroup')}` "
            f"and the security group {', '.join(groups)}.",
            f"The DB subnet group `{NEW_GROUPS}` and the security group {group_id}.",
        )
    instances = region.instances(NEW_CLUSTER)
    if not instances:
        raise Mistake("no-instance", f"`{NEW_CLUSTER}` has no DB instance.", "A replica with one instance.")
    require_available(cluster)
    name, instance = next(iter(instances.items()))
    if (status := instance["DBInstanceStatus"]) != "available":
        raise Mistake(
            "not-available",
            f"`{name}` is {status}.",
            "The instance is available.",
            "Wait a moment, then check again.",
        )
    require_gift_cards(region, OLD_INSTANCE)
    return Passed(
        f"`{name}` has the past orders, and {len(read_orders(region, name)):,} new ones from this lesson."
    )
