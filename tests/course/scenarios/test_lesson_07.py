"""Tests lesson 07's connection pool, and what it reports while it watches auto scaling."""

from itertools import cycle

import psycopg
import pytest

from aurora_lab.course.scenarios import lesson_07
from aurora_lab.course.scenarios.lesson_07 import AutoScalingScenario
from aurora_lab.course.scenarios.reader_limits import AUTO_SCALED_PREFIX
from aurora_lab.course.scenarios.readers_plot import ReaderSample
from support.fakes.scenarios import DNS_TTL, READER_HOST
from support.fakes.script import in_turn

pytestmark = pytest.mark.extended

ADDED = f"{AUTO_SCALED_PREFIX}1"
WHICH_INSTANCE = "aurora_db_instance_identifier"
HIGH_ALARM = {
    "AlarmName": "x-AlarmHigh-1",
    "MetricName": "DatabaseConnections",
    "StateValue": "ALARM",
    "Threshold": 2,
}
LOW_ALARM = {"AlarmName": "x-AlarmLow-1", "MetricName": "DatabaseConnections", "StateValue": "OK"}


@pytest.fixture
def scaling(fakes):
    policy = {
        "TargetValue": 2,
        "PredefinedMetricSpecification": {"PredefinedMetricType": "RDSReaderAverageDatabaseConnections"},
    }
    fakes.aws.answers |= {
        "describe_scalable_targets": {
            "ScalableTargets": [{"MinCapacity": 1, "MaxCapacity": 2, "SuspendedState": {}}]
        },
        "describe_scaling_policies": {
            "ScalingPolicies": [{"TargetTrackingScalingPolicyConfiguration": policy}]
        },
        "describe_scaling_activities": {"ScalingActivities": []},
    }
    cpu_alarm = LOW_ALARM | {"MetricName": "CPUUtilization"}
    fakes.aws.answers["describe_alarms"] = {"MetricAlarms": [HIGH_ALARM, LOW_ALARM, cpu_alarm]}
    return fakes.aws


@pytest.fixture
def plots(fakes):
    plots = []
    fakes.patch_imports(lesson_07, plot_readers=lambda *args: plots.append(args))
    return plots


@pytest.fixture
def app(fakes):
    fakes.db.answers[WHICH_INSTANCE] = [("shop-2",)]
    app = AutoScalingScenario(fakes.cluster)
    app.set_connections(3)
    return app


def test_pool_replaces_closed_connections_and_closes_its_newest(fakes, app):
    first, second, _ = app.pool
    assert fakes.clock.now == 3 * DNS_TTL
    first.close()
    app.set_connections(1)
    assert app.pool == fakes.db.open_sessions() == [second]


def test_each_connection_is_asked_once_and_broken_or_closed_ones_do_not_count(fakes, app):
    broken = psycopg.OperationalError()
    fakes.db.answers[WHICH_INSTANCE] = in_turn([("shop-3",)], [("shop-2",)], broken)
    assert list(app.count_connections().items()) == [("shop-2", 1), ("shop-3", 1)]
    app.pool[0].close()
    assert app.count_connections() == {"shop-2": 1}


def test_rollback_reconnects_to_the_same_instances_or_else_to_a_reader(fakes, app):
    fakes.db.answers[WHICH_INSTANCE] = in_turn([("shop-1",)], [("deleted",)], psycopg.OperationalError())
    app.count_connections()
    app._after_rollback(None)
    assert [session.info.host for session in app.pool] == [
        "shop-1.rds.test",
        "shop-2.rds.test",
        "shop-2.rds.test",
    ]
    assert fakes.db.open_sessions() == app.pool


@pytest.mark.parametrize(("calls_until_new_reader", "calls"), [(1, 3), (5, 5)])
def test_rebalance_renews_every_connection_and_goes_on_until_each_reader_has_one(
    fakes, app, calls_until_new_reader, calls
):
    fakes.add_instance("shop-3")
    app.count_connections()
    names = cycle(["shop-2"] * (calls_until_new_reader - 1) + ["shop-3", "shop-2"])
    fakes.db.answers[WHICH_INSTANCE] = lambda: [(next(names),)]

    def renew():
        app.pool.pop(0).close()
        app.pool.append(psycopg.connect(host=READER_HOST))

    assert app.rebalance(renew) == {
        "calls": calls,
        "closed": [0],
        "removed": [0],
        "hosts": [READER_HOST],
        "appended": True,
    }
    assert fakes.printed() == [f"Connections renewed: {calls}"]


def test_wrong_renewal_is_recorded_and_the_pool_gets_its_size_back(fakes, app):
    def renew():
        app.pool.pop().close()
        app.pool.insert(0, psycopg.connect(host="other"))

    assert app.rebalance(renew) == {
        "calls": 1,
        "closed": [2],
        "removed": [2],
        "hosts": ["other"],
        "appended": False,
    }
    assert fakes.printed()[0].startswith("Stopped: renew()")
    assert [session.info.host for session in fakes.db.open_sessions()] == [READER_HOST] * 3


def test_renewal_that_raises_leaves_the_pool_as_it_was(app):
    before = list(app.pool)
    with pytest.raises(AttributeError):
        app.rebalance(lambda: app.pool.append("not a connection"))
    assert app.pool == before


@pytest.mark.usefixtures("scaling")
def test_watch_samples_until_the_readers_are_stable(fakes, plots):
    fakes.clock.at(1.2, lambda: fakes.add_instance(ADDED))
    assert AutoScalingScenario(fakes.cluster).watch_readers(2, {"shop-2": 6}, show_progress=True) == 0.2
    assert fakes.printed() == ["Minute 0, readers: 2 ", "2 readers after 0 minutes"]
    ((samples, target),) = plots
    assert samples[0] == ReaderSample(0, 1, 1, 6, ["High"])
    assert samples[-1] == ReaderSample(pytest.approx(0.35), 2, 1, 3, ["High"])
    assert target == 2


@pytest.mark.parametrize(
    ("number", "status", "minutes", "last_line"),
    [
        (
            2,
            "Successful",
            2,
            "After 2 minutes, the number of readers isn't 2. It may change later, or not at all.",
        ),
        (
            2,
            "Successful",
            20,
            "After 4 minutes, the number of readers isn't 2. It may change later, or not at all.",
        ),
        (1, "InProgress", 1, "After 4 minutes, auto scaling is still busy. Watch again."),
        (1, "Pending", 1, "After 4 minutes, auto scaling is still busy. Watch again."),
        (1, "Successful", 1, "1 reader"),
    ],
)
@pytest.mark.usefixtures("plots")
def test_watch_says_why_it_stopped(fakes, scaling, *, number, status, minutes, last_line):
    scaling.answers["describe_scaling_activities"] = {"ScalingActivities": [{"StatusCode": status}]}
    assert AutoScalingScenario(fakes.cluster).watch_readers(number, {"shop-2": 6}, minutes) == 0
    assert fakes.printed()[-1] == last_line


@pytest.mark.usefixtures("scaling", "plots")
def test_watch_beyond_the_maximum_waits_only_for_the_maximum(fakes, app):
    app.set_connections(9)
    fakes.clock.at(fakes.clock.now + 0.6, lambda: fakes.add_instance(ADDED))
    app.watch(5)
    first, reason, *_, last = fakes.printed()
    assert first == "Auto scaling won't get to 5 readers:"
    assert reason == "  the maximum is 2."
    assert last == "2 readers after 0 minutes"


@pytest.mark.usefixtures("scaling")
def test_watch_draws_no_plot_if_the_readers_are_already_there(fakes, plots):
    AutoScalingScenario(fakes.cluster).watch(1)
    assert (plots, fakes.printed()[-1]) == ([], "1 reader")


def test_watch_without_a_policy_shows_six_unchanged_minutes(fakes, scaling, plots):
    scaling.answers["describe_scalable_targets"] = {"ScalableTargets": []}
    fakes.aws.answers["describe_alarms"] = {"MetricAlarms": []}
    fakes.cluster.dns_ttl = lambda: 0.01
    del fakes.instances["shop-2"]
    AutoScalingScenario(fakes.cluster).watch(2)
    assert fakes.printed()[2:] == ["Minute 6, readers: 0 ", "0 readers"]
    assert plots[0][1] is None


@pytest.mark.parametrize(
    ("newest", "last_line", "seconds"),
    [
        ({"Cause": "AlarmLow", "NotScaledReasons": []}, "The low alarm is firing, but 2 readers remain.", 0),
        ({"Cause": "AlarmLow"}, "Auto scaling hasn't reacted to the low alarm yet. To keep", 50),
        ({"Cause": "AlarmHigh", "NotScaledReasons": []}, "Auto scaling hasn't reacted", 50),
    ],
)
def test_only_the_newest_activity_can_be_the_blocked_scale_in(fakes, scaling, newest, last_line, seconds):
    older = {"Cause": "AlarmLow", "NotScaledReasons": []}
    fakes.add_instance(ADDED)
    scaling.answers["describe_scalable_targets"]["ScalableTargets"][0]["MinCapacity"] = 2
    scaling.answers["describe_scaling_activities"] = lambda IncludeNotScaledActivities, **_: {
        "ScalingActivities": [newest, older] * IncludeNotScaledActivities
    }
    AutoScalingScenario(fakes.cluster).wait_for_blocked_scale_in()
    assert fakes.printed()[-1].startswith(last_line)
    assert round(fakes.clock.now) == seconds


def test_blocked_scale_in_is_not_awaited_without_a_scalable_target(fakes, scaling):
    scaling.answers["describe_scalable_targets"] = {"ScalableTargets": []}
    AutoScalingScenario(fakes.cluster).wait_for_blocked_scale_in()
    (line,) = fakes.printed()
    assert line.startswith("Scale-in won't stop at the minimum: ")
    assert "None" not in line
