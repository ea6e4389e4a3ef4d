"""Tests which clusters `lab.set_up` and `checkpoint` remove."""

from unittest.mock import Mock

import pytest

from aurora_lab.course.checkpoints.cluster_removal import (
    _select_instances,
    list_lesson_names,
    plan_lesson_removal,
    plan_removal,
    remove_clusters,
)
from aurora_lab.course.kernel.request_author import attributed_to
from aurora_lab.course.places import CourseError, find_places
from support.fakes.lesson_region import start_lesson_region


@pytest.fixture
def lab(tmp_path):
    with start_lesson_region(tmp_path) as region:
        with attributed_to("91"):
            region.create_cluster("lessons", DeletionProtection=True)
        region.create_cluster("mine")
        yield region


def test_own_cluster_is_named_and_kept_and_one_in_the_way_leaves_a_snapshot(lab):
    lab.create_cluster("shop")
    removal = plan_removal(lab.home, ["shop"], lab.client)
    assert [(label, text.partition(",")[0]) for label, text in removal.describe()] == [
        ("Deletes", "`lessons`"),
        ("Also deletes", "`shop`"),
        ("Keeps", "`mine`"),
    ]
    remove_clusters(lab.home, removal, print, lab.client)
    assert lab.names("DBCluster") == {"mine"}
    (snapshot,) = lab.rds.describe_db_cluster_snapshots(SnapshotType="manual")["DBClusterSnapshots"]
    assert snapshot["DBClusterIdentifier"] == "shop"


def test_protected_cluster_in_the_way_is_refused(lab):
    lab.create_cluster("shop", DeletionProtection=True)
    with pytest.raises(CourseError, match="shop is in this lesson's way"):
        plan_removal(lab.home, ["shop"], lab.client)


def test_names_come_from_python_and_shell_cells():
    assert "first" in list_lesson_names(find_places(), "00")
    assert "library" in list_lesson_names(find_places(), "05")


@pytest.mark.parametrize(("lesson", "name"), [("02", "rds-copy"), ("20", "shop-old")])
def test_instances_that_no_given_cell_creates_by_name_are_mentioned(lesson, name, monkeypatch):
    plan = Mock()
    monkeypatch.setattr("aurora_lab.course.checkpoints.cluster_removal.plan_removal", plan)
    plan_lesson_removal(Mock(), find_places(), lesson)
    assert {"rds-copy", "shop-old"} & plan.call_args.kwargs["mentioned"] == {name}


def test_lessons_cluster_that_the_learner_has_protected_is_kept(lab):
    with attributed_to("91"):
        lab.create_cluster("adopted")
    lab.rds.modify_db_cluster(DBClusterIdentifier="adopted", DeletionProtection=True)
    assert {cluster.name for cluster in plan_removal(lab.home, [], lab.client).kept} == {"adopted", "mine"}


def instance(name, **fields):
    return {"DBInstanceIdentifier": name, "DbiResourceId": f"db-{name}", **fields}


def select(*instances, owner="02"):
    rds = Mock()
    rds.get_paginator().paginate().search.return_value = instances
    creators = {"db-shop": owner, "db-copy": "02", "db-promoted": "02", "db-renamed": "02"}
    return _select_instances(rds, ["shop", "copy", "member"], ["promoted", "mine"], creators, ["removed"])


def test_only_this_lessons_instances_are_removed_and_replicas_first():
    assert select(
        instance(
            "shop", ReadReplicaDBInstanceIdentifiers=["copy"], ReadReplicaDBClusterIdentifiers=["removed"]
        ),
        instance("copy", ReadReplicaSourceDBInstanceIdentifier="shop"),
        instance("promoted"),
        instance("renamed"),
        instance("mine"),
        instance("member", DBClusterIdentifier="removed"),
    ) == ["copy", "shop", "promoted"]


def test_another_lessons_instance_is_removed_if_it_has_a_needed_name():
    assert select(instance("shop"), owner="20") == ["shop"]


def test_lessons_instance_stays_in_a_cluster_that_is_kept():
    assert select(instance("promoted", DBClusterIdentifier="adopted")) == []


def test_replica_with_a_mentioned_name_is_removed_only_if_the_lesson_made_it():
    def with_replica(name):
        source = instance("shop", ReadReplicaDBInstanceIdentifiers=[name])
        return source, instance(name, ReadReplicaSourceDBInstanceIdentifier="shop")

    assert select(*with_replica("promoted")) == ["promoted", "shop"]
    with pytest.raises(CourseError, match="mine is its replica"):
        select(*with_replica("mine"))


@pytest.mark.parametrize(
    ("item", "owner", "reason"),
    [
        (instance("shop"), "user", "You made"),
        (instance("member", DBClusterIdentifier="mine"), "02", "You made"),
        (instance("shop", ReadReplicaDBInstanceIdentifiers=["mine"]), "02", "mine is its replica"),
        (instance("shop", ReadReplicaDBClusterIdentifiers=["mine"]), "02", "mine is its replica"),
    ],
)
def test_users_instance_in_the_way_is_refused(item, owner, reason):
    with pytest.raises(CourseError, match=reason):
        select(item, owner=owner)
