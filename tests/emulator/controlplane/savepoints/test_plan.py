"""Tests what a rollback replaces, keeps, loses and refuses, on lists of documents."""

import pytest

from aurora_lab.common.changes import Change, Verb
from aurora_lab.emulator.controlplane.savepoints.plan import State, plan_rollback
from aurora_lab.emulator.controlplane.savepoints.resources import Resource

WEST = "us-west-2"
MINE = {"creator": "91", "changes": {"91": 1}}
USERS = {"creator": "user", "changes": {"user": 1}}
EDITED = {"creator": "91", "changes": {"91": 1, "user": 1}}
NOBODYS = {"creator": "", "changes": {}}


def cluster(name, resource_id="", region=WEST, private=None, **fields):
    document = {"DbClusterResourceId": resource_id or f"cluster-{name}", "_lab": private or {}, **fields}
    return Resource(region, "DBCluster", name, document)


def instance(name, cluster_name, region=WEST):
    document = {"DbiResourceId": f"db-{name}", "DBClusterIdentifier": cluster_name, "_lab": {}}
    return Resource(region, "DBInstance", name, document)


def snapshot(name, kind="manual", status="available"):
    document = {"SnapshotType": kind, "Status": status, "DbClusterResourceId": "cluster-shop", "_lab": {}}
    return Resource(WEST, "DBClusterSnapshot", name, document)


SHOP = cluster("shop")
WRITER = instance("shop-1", "shop")
GROUP = Resource(WEST, "DBClusterParameterGroup", "group", {"DBClusterParameterGroupArn": "arn:group"})
VPC = Resource(WEST, "ec2:Vpc", "vpc-1", {})
SUBNET = Resource(WEST, "ec2:Subnet", "subnet-1", {"VpcId": "vpc-1"})


def plan(now, saved=(), needed=(), deleted=()):
    """The lists have pairs of a resource and its author. `deleted` has the authors of resources that are gone."""

    def state(pairs, others=()):
        return State([item for item, _ in pairs], {item.id: author for item, author in (*pairs, *others)})

    return plan_rollback("91", state(now, deleted), state(saved), needed)


@pytest.mark.parametrize(
    ("now", "saved", "replaced"),
    [
        ([(SHOP, MINE), (WRITER, USERS)], [], ["shop", "shop-1"]),
        ([(SHOP, USERS), (WRITER, MINE)], [], []),
        ([(SHOP, NOBODYS)], [], []),
        ([(SHOP, {"creator": "92", "changes": {"91": 1}})], [], []),
        ([(SHOP, USERS)], [(SHOP, USERS)], ["shop"]),
        ([(cluster("new", "cluster-shop"), USERS)], [(SHOP, USERS)], ["new"]),
        ([(SHOP, MINE), (instance("far", "shop", "eu-west-1"), USERS)], [], ["shop"]),
        ([(SHOP, MINE), (snapshot("a", "automated"), NOBODYS), (snapshot("m"), USERS)], [], ["shop", "a"]),
        ([(snapshot("a", "automated"), NOBODYS)], [(SHOP, MINE)], ["a"]),
        ([(cluster("shop", "cluster-2"), USERS), (WRITER, USERS)], [(SHOP, MINE)], []),
        ([(Resource(WEST, "SqsQueue", "queue", {}), MINE)], [], []),
    ],
    ids=[
        "the lesson's cluster with all its parts",
        "the lesson's part of the user's cluster",
        "unknown creator",
        "another lesson's",
        "the user's, but saved",
        "renamed",
        "part of a namesake in another Region",
        "automated and manual snapshots",
        "what is left of a deleted cluster",
        "part of the user's namesake",
        "a kind that is never rolled back",
    ],
)
def test_rollback_replaces_what_is_saved_or_the_lessons(now, saved, replaced):
    assert [item.key for item in plan(now, saved).replaced] == replaced


@pytest.mark.parametrize(
    ("user", "is_kept"),
    [
        (cluster("own", DBClusterParameterGroup="group"), True),
        (cluster("own", Description="group"), False),
        (cluster("own", region="eu-west-1", DBClusterParameterGroup="group"), False),
        (cluster("own", region="eu-west-1", DBClusterParameterGroup="arn:group"), True),
    ],
)
def test_new_resource_is_kept_if_somebody_else_uses_it(user, is_kept):
    result = plan([(GROUP, MINE), (user, USERS)])
    kept = [Change(Verb.USED_BY, "cluster parameter group", "group", WEST, "cluster", "own")]
    assert (result.replaced, result.kept, result.obstacles) == (
        ([], kept, []) if is_kept else ([GROUP], [], [])
    )


def test_what_a_kept_resource_uses_is_kept_too_but_a_saved_one_is_replaced():
    now = [(VPC, MINE), (SUBNET, MINE), (Resource(WEST, "ec2:NatGateway", "nat", {"Id": "subnet-1"}), USERS)]
    assert plan(now).kept == [
        Change(Verb.USED_BY, "subnet", "subnet-1", WEST, "ec2:NatGateway", "nat"),
        Change(Verb.USED_BY, "VPC", "vpc-1", WEST, "subnet", "subnet-1"),
    ]
    result = plan(now, now[:2])
    assert (result.replaced, result.kept, result.obstacles) == ([VPC, SUBNET], [], [])


@pytest.mark.parametrize(
    ("now", "saved", "deleted", "verb"),
    [
        ([(WRITER, {"creator": "91", "changes": {"91": 5}})], [(WRITER, MINE)], [], None),
        ([(WRITER, EDITED)], [(WRITER, EDITED)], [], None),
        ([(WRITER, EDITED)], [(WRITER, MINE)], [], Verb.CHANGED),
        ([(WRITER, MINE)], [], [], None),
        ([(WRITER, NOBODYS)], [], [], None),
        ([(WRITER, EDITED)], [], [], Verb.CHANGED),
        ([(WRITER, USERS)], [], [], Verb.CREATED),
        ([], [(WRITER, MINE)], [(WRITER, MINE)], None),
        ([], [(WRITER, MINE)], [(WRITER, EDITED)], Verb.DELETED),
    ],
)
def test_only_somebody_elses_change_since_the_savepoint_is_a_loss(now, saved, deleted, verb):
    losses = plan([(SHOP, MINE), *now], [(SHOP, MINE), *saved], deleted=deleted).losses
    assert losses == ([Change(verb, "instance", "shop-1", WEST)] if verb else [])


@pytest.mark.parametrize(
    ("shop", "other", "verb", "noun"),
    [
        (SHOP, cluster("own", private={"replica": {"source": "cluster-shop"}}), Verb.LINKED_TO, "cluster"),
        (
            cluster("shop", private={"replica": {"source": "cluster-own"}}),
            cluster("own"),
            Verb.LINKED_TO,
            "cluster",
        ),
        (
            SHOP,
            cluster("own", region="eu-west-1", private={"replica": {"source": "cluster-shop"}}),
            Verb.LINKED_TO,
            "cluster",
        ),
        (SHOP, snapshot("own", status="creating"), Verb.BEING_COPIED_TO, "snapshot"),
        (SHOP, Resource(WEST, "DBProxy", "own", {"_lab": {"target": "cluster-shop"}}), Verb.USED_BY, "proxy"),
    ],
)
def test_somebody_elses_dependency_on_a_database_is_an_obstacle(shop, other, verb, noun):
    result = plan([(shop, MINE), (other, USERS)])
    assert (result.obstacles[:1], result.kept) == ([Change(verb, "cluster", "shop", WEST, noun, "own")], [])
    assert plan([(shop, MINE), (other, MINE)]).obstacles == []


def test_taken_name_and_missing_dependency_are_obstacles():
    def security_group(key):
        return Resource(WEST, "SecurityGroup", key, {"GroupName": "web"})

    saved = [(SHOP, MINE), (security_group("sg-1"), MINE)]
    assert plan([(GROUP, USERS), (security_group("sg-2"), USERS)], saved, [GROUP]).obstacles == []
    assert plan([(cluster("shop", "cluster-2"), USERS)], saved, [GROUP]).obstacles == [
        Change(Verb.NAME_TAKEN, "cluster", "shop", WEST),
        Change(Verb.MISSING, "cluster parameter group", "group", WEST),
    ]


def test_lost_tags_are_named_after_their_resource():
    arn = "arn:aws:rds:us-west-2:123456789012:cluster:shop"
    now = [(cluster("shop", DBClusterArn=arn), MINE), (Resource(WEST, "Tags", arn, {}), USERS)]
    assert plan(now).losses == [Change(Verb.CREATED, "tags of", "shop", WEST)]
