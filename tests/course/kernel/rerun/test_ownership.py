"""Tests that a lesson's cells change only what is the lesson's, on the fake region."""

import json
import re
import shutil
from contextlib import nullcontext

import pytest
from botocore.exceptions import ClientError

from aurora_lab.cli.learning.single_exercise import write_exercise_notebook
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.kernel.lesson_names import hand_over
from aurora_lab.course.kernel.request_author import attributed_to
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCells
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.run_journal import journal_path
from aurora_lab.course.region_view import RegionView
from aurora_lab.emulator.client.client import RegionError, call_lab_api
from aurora_lab.emulator.controlplane.savepoints.resources import list_resources
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER
from aurora_lab.emulator.controlplane.state.authors import find_owner
from aurora_lab.emulator.controlplane.state.outages import is_zone_down_for
from support.fakes.lesson_region import Kernel, write_lesson
from support.waiting import eventually

PLACES = find_places()
NAMES = {"given_names": ["cluster shop"], "asked_names": ["cluster copy"]}
OWN = {"DBClusterIdentifier": "own"}
INSTANCE = {"Engine": "aurora-postgresql", "DBInstanceClass": "db.t4g.medium", **OWN}
ALARM = {"Namespace": "N", "MetricName": "m", "Statistic": "Sum", "Period": 60, "EvaluationPeriods": 1}


@pytest.fixture
def kernel(lab, tmp_path):
    return Kernel(lab, write_lesson(tmp_path / "91.ipynb", "91"), **NAMES)


def make_one_of_each(lab):
    """Return requests that would change them, as a service, an action and its parameters."""
    lab.create_group("own")
    lab.create_cluster("own", DeletionProtection=True)
    lab.create_snapshot("own", "own")
    arn = lab.rds.describe_db_clusters(**OWN)["DBClusters"][0]["DBClusterArn"]
    key = lab.client("kms").create_key(Description="library")["KeyMetadata"]["KeyId"]
    vpc = lab.client("ec2").create_vpc(CidrBlock="10.9.0.0/16")["Vpc"]["VpcId"]
    group = lab.client("ec2").create_security_group(GroupName="own", Description="x", VpcId=vpc)["GroupId"]
    topic = lab.client("sns").create_topic(Name="own")["TopicArn"]
    queue = lab.client("sqs").create_queue(QueueName="own")["QueueUrl"]
    lab.client("secretsmanager").create_secret(Name="own", SecretString="x")
    lab.client("s3").create_bucket(
        Bucket="own", CreateBucketConfiguration={"LocationConstraint": "us-west-2"}
    )
    lab.client("cloudwatch").put_metric_alarm(
        AlarmName="own", Threshold=1, ComparisonOperator="GreaterThanThreshold", **ALARM
    )
    rule = {"IpProtocol": "tcp", "FromPort": 1, "ToPort": 1, "CidrIp": "10.0.0.0/8"}
    return [
        ("rds", "modify_db_cluster", {**OWN, "DeletionProtection": False}),
        ("rds", "modify_db_cluster", {**OWN, "NewDBClusterIdentifier": "new", "ApplyImmediately": True}),
        ("rds", "create_db_instance", {**INSTANCE, "DBInstanceIdentifier": "added"}),
        ("rds", "add_tags_to_resource", {"ResourceName": arn, "Tags": [{"Key": "a", "Value": "b"}]}),
        ("rds", "delete_db_cluster_snapshot", {"DBClusterSnapshotIdentifier": "own"}),
        ("rds", "delete_db_cluster_parameter_group", {"DBClusterParameterGroupName": "own"}),
        ("kms", "schedule_key_deletion", {"KeyId": key}),
        ("ec2", "authorize_security_group_ingress", {"GroupId": group, **rule}),
        ("ec2", "delete_security_group", {"GroupId": group}),
        ("sns", "delete_topic", {"TopicArn": topic}),
        ("sqs", "delete_queue", {"QueueUrl": queue}),
        ("s3", "delete_bucket", {"Bucket": "own"}),
        ("secretsmanager", "delete_secret", {"SecretId": "own", "ForceDeleteWithoutRecovery": True}),
        ("cloudwatch", "delete_alarms", {"AlarmNames": ["own"]}),
    ]


@pytest.mark.extended
@pytest.mark.parametrize("owner", ["user", "92"])
def test_lesson_can_change_no_kind_of_resource_of_another_owner_but_the_owner_can(lab, owner):
    def read():
        resources = list_resources(lab.region, with_referring=True)
        return {item.id: item.document for item in resources if item.rules.noun or item.name == "own"}

    with attributed_to(owner):
        requests = make_one_of_each(lab)
    before = read()
    for service, action, parameters in requests:
        with attributed_to("91"), pytest.raises(ClientError, match="isn't lesson 91's"):
            getattr(lab.client(service), action)(**parameters)
    assert read() == before
    for service, action, parameters in requests[3:]:
        with attributed_to(owner):
            getattr(lab.client(service), action)(**parameters)


def test_instance_goes_with_its_cluster_and_a_snapshot_is_its_makers(lab):
    with attributed_to("91"):
        lab.create_cluster("own")
    lab.rds.create_db_instance(DBInstanceIdentifier="added", **INSTANCE)
    lab.rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier="added")
    lab.create_snapshot("own", "mine")
    with attributed_to("91"):
        lab.rds.delete_db_instance(DBInstanceIdentifier="added")
        with pytest.raises(ClientError, match=re.escape('lab.hand_over("91", "mine")')):
            lab.rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier="mine")


@pytest.mark.parametrize("name", ["shop", "copy"])
def test_taken_name_stops_every_cell_until_it_is_free(lab, kernel, name):
    lab.create_cluster(name)
    for cell in ("first", "first", "2"):
        assert f"Yours: the cluster `{name}`" in kernel.run(cell, f"lab.insert('{name}', 'a')")
        assert kernel.has_asked
    lab.rename_cluster(name, "mine")
    assert kernel.run("first", "lab.create_cluster('shop')") == ""
    assert (kernel.error, lab.rows("mine")) == (None, [])


def test_card_names_the_other_lesson(lab, kernel):
    with attributed_to("92"):
        lab.create_cluster("copy")
    card = kernel.run("first", "pass")
    assert "Lesson 92 has: the cluster `copy`" in card
    assert "`aurora-lab checkpoint 92`" in card
    assert "hand_over" not in card


def test_only_a_name_that_an_exercise_asks_for_is_adopted_from_a_terminal(lab, kernel):
    kernel.run("first", "pass")
    lab.create_cluster("copy")
    assert "has taken over the cluster `copy`" in kernel.run("check", "1 + 1")
    for row in "ab":
        kernel.run("2", f"lab.insert('copy', '{row}')")
    assert lab.rows("copy") == ["b"]
    lab.create_cluster("shop")
    assert "Yours: the cluster `shop`, which" in kernel.run("3", "lab.delete_cluster('shop')")
    assert "shop" in lab.names("DBCluster")


@pytest.mark.parametrize(("last_cell", "is_adopted"), [("lab.progress()", True), ("lab.rows", False)])
def test_early_look_at_the_progress_does_not_end_the_lesson(lab, tmp_path, last_cell, is_adopted):
    path = write_lesson(tmp_path / "91.ipynb", "91")
    notebook = json.loads(path.read_text())
    mark = {"aurora_lab": {"id": "last", "role": "given"}}
    notebook["cells"].append({"cell_type": "code", "id": "last", "metadata": mark, "source": last_cell})
    path.write_text(json.dumps(notebook))
    kernel = Kernel(lab, path, **NAMES)
    kernel.run("first", "pass")
    kernel.run("last", last_cell)
    lab.create_cluster("copy")
    assert ("has taken over the cluster `copy`" in kernel.run("3", "pass")) is is_adopted


@pytest.mark.extended
@pytest.mark.parametrize("event", ["later answer", "passed check", "reset"])
def test_name_is_not_adopted_once_its_exercise_is_over(lab, tmp_path, event):
    path = write_lesson(tmp_path / "91.ipynb", "91")
    path.write_text(path.read_text().replace('"source": ""', '"source": "Create `copy`."', 1))
    kernel = Kernel(lab, path, **NAMES)
    kernel.run("first", "pass")
    if event == "later answer":
        kernel.run("2", "pass")
    elif event == "passed check":
        LessonRecord(lab.home, "91").record_pass("91.1")
    else:
        journal_path(lab.home, "91").unlink()
    lab.create_cluster("copy")
    assert "Yours: the cluster `copy`" in kernel.run("3", "pass")


def test_correction_leaves_a_cluster_alone_that_a_given_cell_mentions(lab, tmp_path):
    kernel = Kernel(lab, write_lesson(tmp_path / "91.ipynb", "91", "lab.cluster('own')"))
    lab.create_cluster("own")
    kernel.run("1", "lab.create_cluster('shpo'); lab.insert('own', 'meanwhile')")
    kernel.run("1", "lab.create_cluster('shop')")
    assert (kernel.error, lab.rows("own")) == (None, ["meanwhile"])


def test_home_without_records_goes_on_after_its_cluster_is_handed_over(lab, tmp_path):
    lesson = load_lesson(PLACES.checks_path("00"))
    lab.create_cluster("first")
    lab.create_group("first")
    for name in lab.names("Author"):
        lab.region.store.delete("Author", name)
    kernel = Kernel(lab, write_lesson(tmp_path / "00.ipynb", "00"), asked_names=lesson.asked_names)
    card = kernel.run("3", "lab.delete_cluster('first')")
    assert "no record of who made" in card
    assert 'lab.hand_over("00", "first")`' in card
    with pytest.raises(CourseError, match="Nothing of yours"):
        hand_over(lab.home, PLACES, "00", ["frist"])
    assert "now has the cluster `first`. Run" in repr(hand_over(lab.home, PLACES, "00", ["first"]))
    kernel.run("3", "lab.delete_cluster('first')")
    assert (kernel.error, lab.names("DBCluster")) == (None, set())


def test_first_cell_names_what_an_earlier_try_has_left(lab, tmp_path, kernel):
    kernel.run(
        "1", "lab.create_cluster('shop'); lab.delete_cluster('shop', FinalDBSnapshotIdentifier='last')"
    )
    journal_path(lab.home, "91").unlink()
    card = Kernel(lab, tmp_path / "91.ipynb", **NAMES).run("first", "pass")
    assert 'has left the snapshot `last`. To start from scratch, run `lab.set_up("91.1")`' in card


def test_setup_of_a_single_exercise_is_not_called_an_earlier_try(lab, tmp_path):
    Kernel(lab, write_lesson(tmp_path / "04.ipynb", "04"), **NAMES).run("1", "lab.create_cluster('shop')")
    journal_path(lab.home, "04").unlink()
    name, _ = write_exercise_notebook(PLACES, "04.7", tmp_path)
    first, *_ = LessonCells(tmp_path / name).cells
    assert Kernel(lab, tmp_path / name, **NAMES).run(first, "pass") == ""


@pytest.mark.extended
@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_each_lesson_stops_at_the_card_if_the_user_has_one_of_its_clusters(lab, tmp_path, number):
    lesson = load_lesson(PLACES.checks_path(number))
    names = {"given_names": lesson.given_names, "asked_names": lesson.asked_names}
    patterns = (
        re.fullmatch(r"cluster ([a-z-]+)", name) for name in (*lesson.given_names, *lesson.asked_names)
    )
    name = next(match[1] for match in patterns if match)
    lab.create_cluster(name)
    notebook = shutil.copy(PLACES.notebook_path(number), tmp_path / "lesson.ipynb")
    kernel = Kernel(lab, notebook, **names)
    cells = list(LessonCells(notebook).cells.values())
    for cell in (cells[0], cells[-1]):
        assert f"Yours: the cluster `{name}`" in kernel.run(cell.id, "pass")
        assert kernel.has_asked


def test_snapshot_that_the_region_takes_of_an_untouched_cluster_is_its_creators(lab):
    store = lab.region.store
    store.put("Author", "DBCluster cluster-GREEN", {"creator": "91", "changes": {}})
    snapshot = {"SnapshotType": "manual", "DbClusterResourceId": "cluster-GREEN", "_lab": {"folder": "f"}}
    store.before_change("DBClusterSnapshot", "preupgrade", snapshot)
    assert find_owner(store, "DBClusterSnapshot", "preupgrade", snapshot) == "91"


def test_card_offers_no_hand_over_for_an_instance_of_the_users_cluster(lab, tmp_path):
    lab.create_cluster("own")
    lab.rds.create_db_instance(DBInstanceIdentifier="shop-1", **INSTANCE)
    kernel = Kernel(lab, write_lesson(tmp_path / "91.ipynb", "91"), given_names=["instance shop-[1-9]"])
    del kernel.shell.user_ns["lab"]
    for cell, source in (("first", "import aurora_lab"), ("2", "shop.delete()")):
        card = kernel.run(cell, source)
        assert "Yours: the instance `shop-1`" in card
        assert "hand_over" not in card


@pytest.mark.extended
@pytest.mark.parametrize(
    "fault",
    [
        {"kind": "instance", "name": "own-1", "action": "kill"},
        {"kind": "network", "name": "own-1", "action": "cut"},
        {"kind": "storage-node", "name": "a1", "action": "kill", "cluster": "own"},
        {"kind": "dns", "name": "own", "action": "keep"},
        {"kind": "downtime", "name": "own", "action": "hold", "seconds": 1},
    ],
    ids=lambda fault: fault["kind"],
)
def test_lesson_cannot_aim_a_fault_at_the_users_database(lab, fault):
    lab.create_cluster("own")
    lab.rds.create_db_instance(DBInstanceIdentifier="own-1", **INSTANCE)
    with attributed_to("91"), pytest.raises(RegionError, match="isn't lesson 91's"):
        call_lab_api(lab.home, "fault", fault)


def test_refusal_names_the_users_cluster_and_not_the_instance_that_was_to_join_it(lab):
    lab.create_cluster("own")
    with attributed_to("91"), pytest.raises(ClientError, match="The cluster own isn't lesson 91's"):
        lab.rds.create_db_instance(DBInstanceIdentifier="new-1", **INSTANCE)


@pytest.mark.parametrize(("owner", "found"), [("91", "moved"), ("user", None)])
def test_check_finds_a_renamed_cluster_only_if_it_is_the_lessons(lab, owner, found):
    with attributed_to(owner):
        lab.create_cluster("own")
    rename = {"NewDBClusterIdentifier": "moved", "ApplyImmediately": True}
    lab.rds.modify_db_cluster(DBClusterIdentifier="own", **rename)
    view = RegionView.from_home(lab.home)
    eventually(lambda: view.find_renamed_cluster("own"), "the cluster is renamed")
    view.lesson = "91"
    assert view.find_renamed_cluster("own") == found


def test_outage_affects_the_lessons_that_started_it_or_else_everybody(lab):
    for owner in ("91", "92", "user"):
        with attributed_to(owner):
            lab.create_cluster(f"of-{owner}")
            lab.rds.create_db_instance(
                **INSTANCE | {"DBClusterIdentifier": f"of-{owner}"}, DBInstanceIdentifier=f"i-{owner}"
            )

    def affected_after(author, action):
        with nullcontext() if author == "user" else attributed_to(author):
            call_lab_api(lab.home, "fault", {"kind": "az", "name": "a", "action": action})
        clusters = lab.region.store.view(CLUSTER).items()
        return {name[3:] for name, item in clusters if is_zone_down_for(lab.region, "us-west-2a", item)}

    assert affected_after("91", "kill") == {"91"}
    assert sorted(call_lab_api(lab.home, "outages")["spared"]) == ["i-92", "i-user"]
    assert affected_after("92", "kill") == {"91", "92"}
    assert affected_after("91", "undo") == set()
    assert affected_after("user", "kill") == affected_after("91", "kill") == {"91", "92", "user"}
    assert affected_after("91", "undo") == set()


def test_users_cluster_named_default_is_not_everybodys(lab):
    lab.create_cluster("default")
    with attributed_to("91"), pytest.raises(ClientError, match="isn't lesson 91's"):
        lab.rds.delete_db_cluster(DBClusterIdentifier="default", SkipFinalSnapshot=True)
