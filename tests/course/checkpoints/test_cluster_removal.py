"""Tests what `lab.set_up` and `checkpoint` remove."""

from types import SimpleNamespace

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.checkpoints.cluster_removal import Removal, plan_lesson_removal, remove_clusters
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.kernel.request_author import attributed_to
from aurora_lab.course.places import CourseError
from aurora_lab.course.records.replay_record import ReplayRecord
from aurora_lab.course.records.run_journal import read_journal, start_journal_after_replay
from aurora_lab.emulator.client import client
from support.fakes.lesson_region import start_lesson_region
from support.fakes.script import patch_everywhere

LESSON = Lesson("91", given_names=["cluster shop"], asked_names=["cluster copy"])


@pytest.fixture
def lab(tmp_path):
    with start_lesson_region(tmp_path) as region:
        with attributed_to("91"):
            region.create_group("settings")
            region.create_cluster("shop", DBClusterParameterGroupName="settings", DeletionProtection=True)
            region.create_snapshot("shop", "night")
        with attributed_to("92"):
            region.create_cluster("other")
        region.create_cluster("mine")
        yield region


def set_up(lab):
    removal = plan_lesson_removal(lab.home, LESSON)
    remove_clusters(lab.home, removal, print)
    return dict(removal.describe())


def test_all_that_the_lesson_made_goes_and_nothing_else(lab):
    lab.create_snapshot("shop", "my-copy")
    lab.insert("other", "a")
    for exercise in ("91.1", "92.1"):
        start_journal_after_replay(lab.home, exercise)
        ReplayRecord(lab.home).record(exercise[:2], [exercise])
    assert set_up(lab)["Deletes"].startswith(
        "the cluster `shop`, the snapshot `night` and the cluster parameter group `settings`, with all data"
    )
    assert (lab.names("DBCluster"), lab.rows("other")) == ({"mine", "other"}, ["a"])
    assert {"night", "my-copy"} & lab.names("DBClusterSnapshot") == {"my-copy"}
    assert "settings" not in lab.names("DBClusterParameterGroup")
    assert [bool(read_journal(lab.home, lesson)) for lesson in ("91", "92")] == [False, True]
    assert [ReplayRecord(lab.home).has_solved(name) for name in ("91.1", "92.1")] == [False, True]


def test_group_that_the_user_uses_is_kept(lab):
    lab.create_cluster("user", DBClusterParameterGroupName="settings")
    assert (
        set_up(lab)["Keeps"] == "The cluster parameter group `settings`, because the cluster `user` uses it."
    )
    assert "settings" in lab.names("DBClusterParameterGroup")


def test_cluster_that_the_user_renamed_is_kept(lab):
    lab.rename_cluster("shop", "keepsake")
    set_up(lab)
    assert lab.names("DBCluster") == {"mine", "other", "keepsake"}


def test_protected_cluster_that_the_user_changed_stops_the_setup(lab):
    lab.rds.modify_db_cluster(DBClusterIdentifier="shop", BackupRetentionPeriod=9, ApplyImmediately=True)
    with pytest.raises(CourseError, match="`shop` has deletion protection"):
        set_up(lab)
    assert "night" in lab.names("DBClusterSnapshot")


def test_name_that_is_taken_stops_the_setup(lab):
    lab.create_cluster("copy")
    with pytest.raises(CourseError, match="Yours: the cluster `copy`"):
        set_up(lab)
    assert {"shop", "copy"} <= lab.names("DBCluster")


def test_what_appeared_after_the_question_is_not_removed(lab):
    removal = plan_lesson_removal(lab.home, LESSON)
    with attributed_to("91"):
        lab.create_cluster("copy")
    with pytest.raises(CourseError, match="has just changed"):
        remove_clusters(lab.home, removal, print)
    assert {"shop", "copy"} <= lab.names("DBCluster")


FAULTS = [
    {"kind": "az", "name": "us-west-2c"},
    {"kind": "storage-node", "name": "a1", "cluster": "mine"},
    {"kind": "az", "name": "eu-west-1a", "region": "eu-west-1"},
]
NOTHING = Removal(LESSON, SimpleNamespace(changes=()))


def test_outages_are_ended_in_their_regions_except_those_of_other_clusters(monkeypatch, tmp_path):
    requests, messages = [], []

    def call_lab_api(home, route, body=None, **_):
        if route == "outages":
            return {"faults": FAULTS, "zones": []}
        requests.append((home.folder, home.region, route, body))
        return body

    patch_everywhere(monkeypatch, client, call_lab_api=call_lab_api)
    remove_clusters(Home(tmp_path), NOTHING, messages.append)
    assert requests == [
        (tmp_path, "", "fault", {"kind": "az", "name": "us-west-2c", "action": "undo"}),
        (tmp_path, "eu-west-1", "fault", {"kind": "az", "name": "eu-west-1a", "action": "undo"}),
    ]
    assert [message.split()[-3:] for message in messages] == [
        ["us-west-2c", "is", "back."],
        ["eu-west-1a", "is", "back."],
    ]


def test_outage_that_cannot_be_ended_stops_the_setup(monkeypatch, tmp_path):
    def call_lab_api(_home, route, *_, **__):
        if route == "fault":
            raise client.RegionError("refused")
        return {"faults": FAULTS, "zones": []}

    patch_everywhere(monkeypatch, client, call_lab_api=call_lab_api)
    with pytest.raises(CourseError, match=r"outage of us-west-2c could not be ended \(refused\)"):
        remove_clusters(Home(tmp_path), NOTHING, print)
