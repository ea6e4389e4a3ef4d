"""Tests what `lab.cluster(...)` asks of AWS, how long it waits, and how it logs in."""

import psycopg
import pytest

from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.scenarios import cluster as cluster_module
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.waiting import StillWaitingError
from support.fakes.clock import START, after
from support.fakes.scenarios import DNS_TTL, REGION, WRITER_HOST
from support.fakes.script import in_turn

SHOP = {"DBClusterIdentifier": "shop"}
WRITER_LOGIN = {"autocommit": True, "host": WRITER_HOST, "target_session_attrs": "primary"}


def test_readers_are_the_available_instances_of_this_cluster_except_its_writer(fakes):
    fakes.add_instance("shop-0")
    fakes.add_instance("shop-3", DBInstanceStatus="creating")
    fakes.add_instance("other-2", "other")
    assert list(fakes.cluster.readers().items()) == [
        (name, fakes.instances[name]) for name in ("shop-0", "shop-2")
    ]
    assert fakes.cluster.rds.meta.region_name == REGION


def test_cluster_without_instances_has_no_writer(fakes):
    assert fakes.add_cluster("empty").writer() == "nobody"


@pytest.mark.parametrize(("options", "seconds"), [({}, 3), ({"wait": False}, 0)])
def test_add_instance_waits_unless_told_not_to(fakes, options, seconds):
    instance = fakes.add_instance("shop-3", DBInstanceStatus="creating")
    fakes.aws.answers["create_db_instance"] = {}
    fakes.clock.at(3, lambda: instance.update(DBInstanceStatus="available"))
    fakes.cluster.add_instance("shop-3", **options)
    assert fakes.clock.now == seconds


@pytest.mark.parametrize(
    ("cluster", "instance", "roles", "seconds"),
    [
        ({}, {}, ["primary"], 0),
        ({"ReplicationSourceIdentifier": "arn"}, {}, ["any"], 0),
        ({"Engine": "aurora-mysql"}, {}, [], DNS_TTL),
        ({}, {"DBInstanceClass": "db.serverless"}, [], 0),
    ],
)
def test_wait_until_available_connects_only_where_that_is_harmless(fakes, cluster, instance, roles, seconds):
    fakes.clusters["shop"].update(cluster)
    fakes.instances["shop-2"].update(instance)
    fakes.cluster.wait_until_available()
    assert [session.params for session in fakes.db.sessions] == [
        {"host": WRITER_HOST, "target_session_attrs": role} for role in roles
    ]
    assert fakes.clock.now == seconds


@pytest.mark.parametrize(
    ("error", "seconds"),
    [("server closed the connection", 16), ("the database system is starting up", 16), ("no such role", 0)],
)
def test_wait_until_available_retries_only_errors_of_a_failover(fakes, error, seconds):
    fakes.db.connect_answer = psycopg.OperationalError(error)
    fakes.cluster.wait_until_available()
    assert round(fakes.clock.now) == seconds
    assert fakes.printed() == ["Waiting: shop has no reachable writer yet."] * bool(seconds)


def test_wait_until_available_skips_instances_whose_az_is_down(fakes):
    fakes.add_instance("shop-3", DBInstanceStatus="failed", AvailabilityZone="us-west-2c")
    fakes.patch_imports(cluster_module, failed_zones=lambda *_: ["us-west-2c"])
    fakes.cluster.wait_until_available()
    assert fakes.clock.now == 0


def test_wait_until_available_says_at_once_that_the_read_quorum_is_lost(fakes):
    fakes.patch_imports(
        cluster_module, describe_lost_read_quorum=lambda _home, name: f"{name} has no read quorum."
    )
    with pytest.raises(StillWaitingError, match=r"^shop has no read quorum\.$"):
        fakes.cluster.wait_until_available()


@pytest.mark.parametrize(
    ("later", "seconds", "last_line"),
    [
        ("backing-up", 2, "shop is backing-up."),
        (
            "stopped",
            7,
            "shop is stopped, and will stay that way until you start it: rds.start_db_cluster(...)",
        ),
        ("modifying", 63, "shop is still modifying. To wait longer, repeat this call in a new cell."),
    ],
)
def test_wait_for_status_says_how_it_ended(fakes, later, seconds, last_line):
    fakes.clock.at(2, lambda: fakes.clusters["shop"].update(Status=later))
    assert fakes.cluster.wait_for_status("backing") == later
    first, *_, last = fakes.printed()
    assert (first, last) == ("shop is available. Waiting until it's backing ...", last_line)
    assert int(fakes.clock.now + 0.85) == seconds


@pytest.mark.parametrize(("since", "start"), [(None, START), (after(-60), after(-60))])
def test_wait_for_metric_returns_all_values_in_order_once_there_is_a_new_one(fakes, since, start):
    old, new = {"Timestamp": after(0), "Maximum": 7}, {"Timestamp": after(1), "Maximum": 3}
    fakes.aws.answers["get_metric_statistics"] = in_turn(
        *({"Datapoints": points} for points in ([old], [old], [new, old]))
    )
    assert fakes.cluster.wait_for_metric("VolumeReadIOPs", since) == [7, 3]
    assert fakes.aws.requests("get_metric_statistics")[0]["StartTime"] == start


def test_wait_for_metric_gives_up_after_fifteen_lab_minutes(fakes):
    fakes.aws.answers["get_metric_statistics"] = {"Datapoints": []}
    with pytest.raises(StillWaitingError, match="no new Deadlocks for shop"):
        fakes.cluster.wait_for_metric("Deadlocks")
    assert round(fakes.clock.now) == 90


def test_failover_happens_once_and_the_new_writer_is_the_one_killed(fakes):
    fakes.cluster.fail_over("shop-2")
    fakes.cluster.fail_over("shop-2")
    fakes.cluster.kill_writer()
    assert fakes.changes == [
        ("failover_db_cluster", {**SHOP, "TargetDBInstanceIdentifier": "shop-2"}),
        ("fault", "instance", "shop-2"),
    ]


@pytest.mark.parametrize("status", [Status.FAIL, Status.INFO])
def test_only_a_failed_fault_is_printed(fakes, status):
    LabCluster("shop", None, float, lambda *_: Card(status, "About b9")).inject_fault("storage-node", "b9")
    assert ("About b9" in "".join(fakes.printed())) is (status is Status.FAIL)


def test_cluster_that_is_not_from_the_lab_cannot_inject_faults():
    with pytest.raises(TypeError, match=r"lab\.cluster"):
        LabCluster("shop", None, float).inject_fault("az", "us-west-2a")


@pytest.mark.parametrize("params", [{}, {"FinalDBSnapshotIdentifier": "last"}])
def test_delete_removes_the_writer_last_and_can_be_repeated(fakes, params):
    for _ in range(2):
        fakes.cluster.delete(**params)
    assert fakes.changes == [
        ("delete_db_instance", {"DBInstanceIdentifier": "shop-2"}),
        ("delete_db_instance", {"DBInstanceIdentifier": "shop-1"}),
        ("delete_db_cluster", SHOP | (params or {"SkipFinalSnapshot": True})),
    ]


def test_delete_waits_for_an_upgrade_a_reboot_and_deletions_that_have_begun(fakes):
    cluster, reader = fakes.clusters["shop"], fakes.instances["shop-2"]
    cluster["Status"], reader["DBInstanceStatus"] = "upgrading", "rebooting"
    fakes.clock.at(6, lambda: cluster.update(Status="deleting"))
    fakes.clock.at(12, lambda: reader.update(DBInstanceStatus="deleting"))
    fakes.clock.at(18, lambda: fakes.instances.pop("shop-2"))
    fakes.clock.at(24, fakes.clusters.clear)
    fakes.cluster.delete()
    assert fakes.changes == [("delete_db_instance", {"DBInstanceIdentifier": "shop-1"})]
    assert fakes.printed() == [
        "Waiting: shop is being upgraded. It will be deleted as soon as the upgrade finishes.",
        "Waiting: shop-2 is still rebooting.",
        "Waiting: shop-2 is still being deleted.",
        "Waiting: shop is still being deleted.",
    ]


TOKEN = {"user": "ann", "port": 5433}
OTHER_TOKEN = {"user": "bo", "port": 5433}
EXPRESS = {"InternetAccessGatewayEnabled": True}
IAM = {"IAMDatabaseAuthenticationEnabled": True}
MANAGED = {"MasterUserSecret": {"SecretArn": "arn:secret"}}


@pytest.mark.parametrize(
    ("fields", "iam_master_of", "login"),
    [
        ({}, "shop", {}),
        (EXPRESS, "other", TOKEN),
        (EXPRESS | {"MasterUsername": "bo"}, "other", OTHER_TOKEN | {"dbname": "postgres"}),
        (
            EXPRESS | {"MasterUsername": "bo", "DatabaseName": "toys"},
            "other",
            OTHER_TOKEN | {"dbname": "toys"},
        ),
        (IAM, "shop", TOKEN),
        (IAM, "other", {}),
        (MANAGED, "other", {"password": "from arn:secret"}),
        (MANAGED | {"MasterUsername": "bo"}, "other", {}),
    ],
)
def test_query_logs_in_as_the_master_user_can(fakes, fields, iam_master_of, login):
    fakes.clusters["shop"].update(fields)
    fakes.lab.clusters = [
        {"id": name, "master_uses_iam": name == iam_master_of} for name in ("shop", "other")
    ]
    fakes.aws.answers["get_secret_value"] = lambda SecretId: {
        "SecretString": f'{{"password": "from {SecretId}"}}'
    }
    fakes.db.answers["select"] = lambda value: [(value,)]
    assert fakes.cluster.query("select %s", 7) == [(7,)]
    if "user" in login:
        login = login | {"password": fakes.rds.generate_db_auth_token(WRITER_HOST, 5433, login["user"])}
    assert fakes.db.logins("select") == [WRITER_LOGIN | login]


@pytest.mark.parametrize(("engine", "seconds"), [("aurora-postgresql", 16), ("aurora-mysql", 0)])
def test_query_retries_a_refused_login_except_on_mysql(fakes, engine, seconds):
    fakes.clusters["shop"]["Engine"] = engine
    fakes.db.connect_answer = psycopg.OperationalError("password authentication failed")
    with pytest.raises(psycopg.OperationalError, match="password"):
        fakes.cluster.query("select 1")
    assert round(fakes.clock.now) == seconds


def test_express_cluster_is_created_without_a_password_and_gets_its_database_afterwards(fakes):
    fakes.db.expect('CREATE DATABASE "sales"')
    fakes.clusters.clear()
    fakes.cluster.create(WithExpressConfiguration=True)
    assert {"MasterUserPassword", "DatabaseName"}.isdisjoint(fakes.aws.requests("create_db_cluster")[0])
