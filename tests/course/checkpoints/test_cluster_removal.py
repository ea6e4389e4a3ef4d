"""Tests which clusters `lab.set_up` and `checkpoint` remove."""

import pytest

from aurora_lab.course.checkpoints.cluster_removal import list_lesson_names, plan_removal, remove_clusters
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


def test_lessons_cluster_that_the_learner_has_protected_is_kept(lab):
    with attributed_to("91"):
        lab.create_cluster("adopted")
    lab.rds.modify_db_cluster(DBClusterIdentifier="adopted", DeletionProtection=True)
    assert {cluster.name for cluster in plan_removal(lab.home, [], lab.client).kept} == {"adopted", "mine"}
