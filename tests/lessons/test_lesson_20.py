"""Tests which other answers the checks of lesson 20 accept."""

from datetime import UTC, datetime

import pytest

from aurora_lab.course.scenarios.lesson_20 import OLD_INSTANCE
from support.course.learner_kernel import start_learner_kernel
from support.course.replay import replay_edited

pytestmark = pytest.mark.extended

OLD_INSTANCE_DIMENSION = {"Name": "DBInstanceIdentifier", "Value": OLD_INSTANCE}
GROUP_ROLE = """
for host in (trial_host, old_host):
    lab.query(host, '''create role sellers;
        grant select on products to sellers; grant select, insert on orders to sellers;
        create role shop_app login password 'only-selling-20' in role sellers''')
"""
WAIT_FOR_LAG_METRIC = """
from datetime import UTC, datetime, timedelta

with shop.measure("replica and promotion"):
    shop.pause()
    paused_at, lags = datetime.now(UTC), []
    while 0 not in lags:
        time.sleep(0.5)
        points = boto3.client("cloudwatch").get_metric_statistics(
            Namespace="AWS/RDS", MetricName="RDSToAuroraPostgreSQLReplicaLag", Statistics=["Maximum"], Period=1,
            Dimensions=[{"Name": "DBClusterIdentifier", "Value": new.name}],
            StartTime=paused_at + timedelta(seconds=2), EndTime=paused_at + timedelta(minutes=5),
        )["Datapoints"]
        lags = [point["Maximum"] for point in points]
    rds.promote_read_replica_db_cluster(DBClusterIdentifier=new.name)
    rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=new.name)
    shop.resume(new_host)
"""


@pytest.mark.parametrize(
    ("change", "mistake"),
    [
        ({"Statistic": "Sum"}, ""),
        ({"Statistic": "Average"}, ""),
        ({"Statistic": "SampleCount"}, "always-on"),
        ({"Statistic": "SampleCount", "Threshold": 1}, "misses-one"),
        ({"Threshold": 0.5}, ""),
        ({"ComparisonOperator": "GreaterThanOrEqualToThreshold", "Threshold": 1}, ""),
        ({"ComparisonOperator": "GreaterThanOrEqualToThreshold", "Threshold": 0}, "always-on"),
        ({"ComparisonOperator": "LessThanThreshold", "Threshold": 1}, "always-on"),
        ({"Namespace": "AWS/EC2"}, "other-metric"),
        ({"Dimensions": []}, "other-instance"),
        ({"Dimensions": [OLD_INSTANCE_DIMENSION, {"Name": "Role", "Value": "WRITER"}]}, "other-instance"),
    ],
    ids=str,
)
def test_alarm_must_be_quiet_when_idle_and_fire_at_one_connection(
    change: dict[str, object], mistake: str
) -> None:
    assert replay_edited("20.8", {"alarm(": lambda alarm: alarm | change}).name == mistake


@pytest.mark.parametrize(("seconds_after_pause", "mistake"), [(0.001, ""), (-0.001, "skipped-wait")])
def test_request_to_cloudwatch_during_the_pause_counts_as_a_wait(
    seconds_after_pause: float, mistake: str
) -> None:
    requests = []

    def request_near_last_order(rows):
        requests.append(datetime.fromtimestamp(rows[0][0] + seconds_after_pause, UTC))
        return rows

    edits = {"max(ordered_at)": request_near_last_order, "cloudwatch_requests(": lambda _: requests}
    assert replay_edited("20.6", edits, "skipped-wait").name == mistake


@pytest.mark.parametrize(
    ("change", "mistake"),
    [
        ({"FromPort": 22, "ToPort": 22}, "too-many-ports"),
        ({"IpRanges": [{"CidrIp": "8.8.8.0/24"}]}, "too-many-addresses"),
    ],
)
def test_second_rule_must_open_nothing_else(change: dict[str, object], mistake: str) -> None:
    def add_rule(groups):
        return [
            group | {"IpPermissions": [rule := group["IpPermissions"][0], rule | change]} for group in groups
        ]

    assert replay_edited("20.2", {"security_groups_by_id(": add_rule}).name == mistake


def test_rule_of_another_attached_group_passes() -> None:
    def move_rule(groups):
        return [groups[0] | {"IpPermissions": []}, groups[0] | {"GroupName": "clients"}]

    verdict = replay_edited("20.2", {"security_groups_by_id(": move_rule})
    assert verdict.passed
    assert verdict.seen.startswith("`clients` allows TCP port")


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_group_role_and_waiting_for_the_lag_metric_pass() -> None:
    with start_learner_kernel("20") as kernel:
        kernel.solutions |= {"answer-20-4": GROUP_ROLE, "answer-20-6": WAIT_FOR_LAG_METRIC}
        kernel.solve("20.4")
        assert ": passed" in kernel.check("20.4")
        kernel.solve("20.6")
        assert ": passed" in kernel.check("20.6")
