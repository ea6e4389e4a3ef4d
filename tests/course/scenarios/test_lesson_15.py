"""Tests lesson 15's windows, its downtime and its plot, its waits for a deployment, and its cleanup."""

import psycopg
import pytest
from matplotlib import pyplot

from aurora_lab.course.scenarios import lesson_15
from aurora_lab.course.scenarios.lesson_15 import ParcelDepotScenario
from aurora_lab.course.scenarios.waiting import StillWaitingError
from support.fakes.scenarios import cluster_arn
from support.fakes.script import in_turn
from support.fakes.threads import DeferredExecutor

pytestmark = pytest.mark.extended


def set_deployments(fakes, *states):
    """Each state is a status, the fields of a deployment, or None if there is no deployment."""
    other = {"Source": cluster_arn("my-shop"), "Status": "AVAILABLE"}
    ours = {"BlueGreenDeploymentIdentifier": "bgd-1", "Source": cluster_arn("shop")}
    fields = [{"Status": state} if isinstance(state, str) else state for state in states]
    fakes.aws.answers["describe_blue_green_deployments"] = in_turn(
        *({"BlueGreenDeployments": [other, *([ours | item] if item else [])]} for item in fields)
    )


@pytest.fixture
def depot(fakes):
    fakes.db.expect("scans")
    set_deployments(fakes, None)
    fakes.aws.listings |= {"describe_db_cluster_parameter_groups": [], "describe_db_cluster_snapshots": []}
    fakes.patch_imports(lesson_15, ThreadPoolExecutor=DeferredExecutor)
    fakes.patch_imports(lesson_15, Event=fakes.clock.event)
    return ParcelDepotScenario(fakes.cluster)


def test_measure_waits_for_the_switchover_and_prints_the_downtime(fakes, depot):
    set_deployments(fakes, *["SWITCHOVER_IN_PROGRESS"] * 10, "SWITCHOVER_COMPLETED")
    fakes.db.answers["into scans"] = in_turn(None, *[psycopg.OperationalError("gone")] * 4, None)
    with depot.measure("belt") as attempts:
        pass
    assert fakes.printed() == [
        "Waiting: The blue/green deployment is switching over.",
        "Downtime: 1.6 s. 4 of 45 attempts to write failed.",
    ]
    assert attempts.downtime_span == pytest.approx((-0.5, 1.1))
    assert fakes.db.open_sessions() == []


def test_measure_can_write_to_another_cluster(fakes, depot):
    with depot.measure("clone", fakes.add_cluster("clone")):
        pass
    depot.plot_downtime()
    assert fakes.printed() == [
        "No downtime: all 41 attempts to write succeeded.",
        "No downtime has been measured yet, so there is nothing to plot.",
    ]
    assert fakes.db.logins("into scans")[0]["host"] == "clone.cluster.rds.test"


def test_scanner_that_keeps_failing_stops_twenty_seconds_after_the_change(fakes, depot):
    fakes.db.answers["into scans"] = psycopg.OperationalError("gone")
    with depot.measure("belt") as attempts:
        fakes.clock.sleep(3)
    assert {error for _, error in attempts} == {"gone"}
    assert round(attempts[-1][0]) == 23


def test_change_that_never_ends_raises_with_advice(fakes, depot):
    with (
        pytest.raises(StillWaitingError, match=r"^shop-2 is rebooting\. Once `lab.map"),
        depot.measure("belt"),
    ):
        fakes.instances["shop-2"].update(DBInstanceStatus="rebooting")
    assert int(fakes.clock.now) == 111


def provisioning(*statuses):
    return {
        "Status": "PROVISIONING",
        "Tasks": [{"Name": f"TASK_{n}", "Status": status} for n, status in enumerate(statuses)],
    }


@pytest.mark.parametrize(
    ("wanted", "states", "lines"),
    [
        (
            "AVAILABLE",
            [
                provisioning(),
                provisioning("IN_PROGRESS"),
                provisioning("COMPLETED"),
                *[provisioning("COMPLETED", "IN_PROGRESS")] * 2,
                "AVAILABLE",
            ],
            ["PROVISIONING", "TASK_0", "TASK_1", "AVAILABLE"],
        ),
        ("deleted", ["DELETING", None], ["DELETING", "deleted"]),
        ("SWITCHOVER_FAILED", ["SWITCHOVER_FAILED"], ["SWITCHOVER_FAILED"]),
    ],
)
def test_each_step_of_a_deployment_is_printed_once(fakes, depot, wanted, states, lines):
    set_deployments(fakes, *states)
    assert depot.wait_for_deployment(wanted).get("Status", "deleted") == wanted
    assert fakes.printed() == [f"Deployment: {line}" for line in lines]


@pytest.mark.parametrize(
    ("state", "seconds", "advice"),
    [
        ({"Status": "INVALID_CONFIGURATION", "StatusDetails": "No replication."}, 0, "No replication."),
        ("SWITCHOVER_COMPLETED", 0, "To wait longer"),
        (None, 0, "To wait longer"),
        ("SWITCHOVER_FAILED", 20, "To wait longer"),
        ("PROVISIONING", 110, "To wait longer"),
        ("SWITCHOVER_IN_PROGRESS", 110, "To wait longer"),
    ],
)
def test_deployment_is_awaited_only_as_long_as_its_status_can_change(fakes, depot, state, seconds, advice):
    set_deployments(fakes, state)
    depot.wait_for_deployment("AVAILABLE")
    assert fakes.printed()[-1].startswith(f"The deployment isn't AVAILABLE. {advice}")
    assert round(fakes.clock.now) == seconds


def test_unknown_deployment_status_is_refused(depot):
    with pytest.raises(ValueError, match=r"no status 'available'\. Use AVAILABLE, INVALID_CONFIGURATION, "):
        depot.wait_for_deployment("available")


def test_deployment_is_also_found_by_its_target(fakes, depot):
    assert depot.describe_deployment() == {}
    set_deployments(
        fakes, {"Status": "DELETING", "Source": cluster_arn("shop-old1"), "Target": cluster_arn("shop")}
    )
    assert depot.describe_deployment()["BlueGreenDeploymentIdentifier"] == "bgd-1"
    assert fakes.printed() == []


@pytest.mark.parametrize(
    ("state", "deletes_target"),
    [
        ({"Status": "AVAILABLE", "Target": "green"}, True),
        ({"Status": "SWITCHOVER_COMPLETED", "Target": "green"}, False),
        ("PROVISIONING", False),
    ],
)
def test_cleanup_deletes_the_green_cluster_only_before_a_switchover(fakes, depot, state, deletes_target):
    fakes.aws.expect("delete_blue_green_deployment")
    set_deployments(fakes, state, None)
    fakes.add_cluster("shop-old1")
    depot.tear_down()
    assert fakes.changes[0] == (
        "delete_blue_green_deployment",
        {"BlueGreenDeploymentIdentifier": "bgd-1", "DeleteTarget": deletes_target},
    )
    assert (fakes.printed(), fakes.clusters) == (["Deployment: deleted"], {})


def test_cleanup_keeps_what_only_starts_like_the_lessons_names(fakes, depot):
    kept = {"shop-old-orders", "shop-green", "shop-eu"}
    for name in (*kept, "shop-old1", "shop-green-a1b2c3"):
        fakes.add_cluster(name)
    snapshots = {"preupgrade-shop-16": "shop", "preupgrade-shop-eu-16": "shop-eu", "mine": "shop"}
    fakes.aws.listings["describe_db_cluster_snapshots"] += [
        {"DBClusterSnapshotIdentifier": name, "DBClusterIdentifier": source, "SnapshotType": "manual"}
        for name, source in snapshots.items()
    ]
    groups = [{"DBClusterParameterGroupName": f"shop-logical{suffix}"} for suffix in ("", "-18", "-mine")]
    fakes.aws.listings["describe_db_cluster_parameter_groups"] += groups
    fakes.aws.expect("delete_db_cluster_snapshot", "delete_db_cluster_parameter_group")
    depot.tear_down()
    assert set(fakes.clusters) == kept
    assert fakes.aws.requests("delete_db_cluster_snapshot") == [
        {"DBClusterSnapshotIdentifier": "preupgrade-shop-16"}
    ]
    assert fakes.aws.requests("delete_db_cluster_parameter_group") == groups[:2]


def test_plot_keeps_outage_when_second_run_has_no_downtime(fakes, depot):
    for label, failures in (("first attempt", 0), ("rehearsal", 4), ("rehearsal", 0)):
        fakes.db.answers["into scans"] = in_turn(None, *[psycopg.OperationalError("gone")] * failures, None)
        with depot.measure(label):
            pass
    fakes.patch(pyplot, "show", lambda: None)
    depot.plot_downtime()
    figure = pyplot.gcf()
    pyplot.close(figure)
    (axes,) = figure.axes
    assert [label.get_text() for label in axes.get_yticklabels()] == ["rehearsal"]
    assert axes.texts[0].get_text().endswith(" s, 4 failed attempts")
