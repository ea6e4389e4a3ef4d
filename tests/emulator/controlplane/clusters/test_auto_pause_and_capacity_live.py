"""Tests Serverless v2 on a real region: capacity ranges, scaling under load, auto-pause and resume."""

import threading
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from datetime import UTC, datetime, timedelta
from typing import Any

import psycopg
import pytest

import docker
from aurora_lab.emulator.client import client
from support.live.global_database import OTHER_REGION, GlobalDatabase
from support.live.proxies import temporary_proxy
from support.live.region import (
    FAST_CLOCK_SCALE,
    LocalRegion,
    eventually,
    expect_aws_error,
    start_local_region,
    unique_name,
)

SERVERLESS = "db.serverless"
AUTO_PAUSE_RANGE = {"MinCapacity": 0, "MaxCapacity": 4}
BURN_CPU_SQL = """
    DO $$ DECLARE began timestamptz := clock_timestamp(); n bigint := 0;
    BEGIN WHILE clock_timestamp() < began + interval '0.4 s' LOOP n := n + 1; END LOOP; END $$
"""


def create_serverless_cluster(region: LocalRegion, tiers: tuple[int, ...], **scaling: float) -> str:
    """A cluster of serverless instances NAME-1 (the writer), NAME-2 … with these promotion tiers."""
    name = region.create_cluster(instances=0, ServerlessV2ScalingConfiguration=scaling)
    for number, tier in enumerate(tiers, 1):
        region.add_instance(
            name, f"{name}-{number}", wait=False, DBInstanceClass=SERVERLESS, PromotionTier=tier
        )
    region.wait_available(name)
    return name


def instance_status(region: LocalRegion, instance: str) -> dict[str, Any]:
    matches = [
        item
        for cluster in client.region_status(region.home)["clusters"]
        for item in cluster["instances"]
        if item["id"] == instance
    ]
    return dict(matches[0]) if matches else {"serverless": {}}


def acus(region: LocalRegion, instance: str) -> float:
    return float(instance_status(region, instance)["serverless"].get("acus") or 0.0)


def pause_state(region: LocalRegion, instance: str) -> str | None:
    state = instance_status(region, instance)["serverless"]["pause"]
    return str(state) if state else None


def wait_paused(region: LocalRegion, *instances: str) -> None:
    for instance in instances:
        eventually(lambda name=instance: pause_state(region, name) == "paused", f"{instance} is paused")


def endpoint(region: LocalRegion, instance: str) -> str:
    description = region.rds.describe_db_instances(DBInstanceIdentifier=instance)["DBInstances"][0]
    return str(description["Endpoint"]["Address"])


def pause_events(region: LocalRegion, *instances: str) -> list[tuple[str, str]]:
    """Return the instances' pause events as (instance, event number), oldest first."""
    return [
        (event["SourceIdentifier"], event["_lab"]["event_id"][-4:])
        for event in client.call_lab_api(region.home, "events")
        if event["SourceIdentifier"] in instances and "serverless" in event["EventCategories"]
    ]


@contextmanager
def clock_scale(region: LocalRegion, scale: float) -> Iterator[None]:
    client.call_lab_api(region.home, "scale", {"scale": scale})
    try:
        yield
    finally:
        client.call_lab_api(region.home, "scale", {"scale": FAST_CLOCK_SCALE})


def metric_values(region: LocalRegion, metric: str, statistic: str, instance: str) -> list[float]:
    now = datetime.now(UTC)
    points = region.boto_client("cloudwatch").get_metric_statistics(
        Namespace="AWS/RDS",
        MetricName=metric,
        Dimensions=[{"Name": "DBInstanceIdentifier", "Value": instance}],
        StartTime=now - timedelta(minutes=10),
        EndTime=now + timedelta(minutes=1),
        Period=60,
        Statistics=[statistic],
    )["Datapoints"]
    return [float(point[statistic]) for point in points] or [0.0]


@pytest.mark.extended
def test_new_capacity_range_applies_at_once_but_max_connections_needs_reboot(
    fast_clock_region: LocalRegion,
) -> None:
    """FACTS 5.1, 5.4, 5.11, 5.14."""
    rds = fast_clock_region.rds
    provisioned = fast_clock_region.create_cluster(instances=1)
    assert "ServerlessV2PlatformVersion" not in fast_clock_region.describe_cluster(provisioned)
    expect_aws_error(
        rds.modify_db_instance,
        "InvalidParameterCombination",
        DBInstanceIdentifier=f"{provisioned}-1",
        DBInstanceClass=SERVERLESS,
    )
    name = create_serverless_cluster(fast_clock_region, (1,), MinCapacity=0, MaxCapacity=4)
    cluster = fast_clock_region.describe_cluster(name)
    assert cluster["ServerlessV2ScalingConfiguration"] == {
        "MinCapacity": 0.0,
        "MaxCapacity": 4.0,
        "SecondsUntilAutoPause": 300,
    }
    assert (cluster["EngineMode"], cluster["ServerlessV2PlatformVersion"]) == ("provisioned", "4")
    query = "SHOW max_connections"
    assert fast_clock_region.query(cluster["Endpoint"], query) == [("823",)]

    wait_paused(fast_clock_region, f"{name}-1")
    rds.modify_db_cluster(
        DBClusterIdentifier=name, ServerlessV2ScalingConfiguration={"MinCapacity": 1, "MaxCapacity": 16}
    )
    assert fast_clock_region.describe_cluster(name)["ServerlessV2ScalingConfiguration"] == {
        "MinCapacity": 1.0,
        "MaxCapacity": 16.0,
    }
    assert fast_clock_region.query(cluster["Endpoint"], query) == [("823",)], "resuming is not a reboot"

    def parameter_apply_status() -> str:
        return str(
            fast_clock_region.describe_instances(name)[f"{name}-1"]["DBParameterGroups"][0][
                "ParameterApplyStatus"
            ]
        )

    eventually(lambda: parameter_apply_status() == "pending-reboot", "a reboot is pending")
    eventually(
        lambda: acus(fast_clock_region, f"{name}-1") >= 1, "the instance has scaled up to the new minimum"
    )
    rds.reboot_db_instance(DBInstanceIdentifier=f"{name}-1")
    fast_clock_region.wait_available(name)
    assert fast_clock_region.query(cluster["Endpoint"], query) == [("3360",)]
    eventually(lambda: parameter_apply_status() == "in-sync", "nothing is pending")


@contextmanager
def cpu_load(region: LocalRegion, host: str) -> Iterator[None]:
    """Keep an instance's CPU busy."""
    stop = threading.Event()

    def burn() -> None:
        with region.connect(host) as connection:
            while not stop.is_set():
                connection.execute(BURN_CPU_SQL)

    thread = threading.Thread(target=burn)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join(60)


@pytest.mark.slow
def test_capacity_follows_load_and_tier_1_reader_follows_writer(fast_clock_region: LocalRegion) -> None:
    """FACTS 5.6, 5.8, 5.21."""
    name = create_serverless_cluster(fast_clock_region, (1, 1, 9), MinCapacity=0.5, MaxCapacity=8)
    writer, follower, other = (f"{name}-{number}" for number in (1, 2, 3))
    with cpu_load(fast_clock_region, endpoint(fast_clock_region, writer)):
        eventually(
            lambda: acus(fast_clock_region, writer) >= 1.5 and acus(fast_clock_region, follower) >= 1.5,
            "the writer and the tier 1 reader have scaled up",
        )
    eventually(
        lambda: {acus(fast_clock_region, each) for each in (writer, follower, other)} == {0.5},
        "all instances have scaled down to the minimum",
    )

    curves = client.call_lab_api(fast_clock_region.home, f"capacity?cluster={name}")["instances"]
    highest = {curve["instance"]: max(point["acus"] for point in curve["points"]) for curve in curves}
    assert highest[writer] >= 1.5
    assert highest[follower] >= 1.5
    assert highest[other] < highest[writer], "a reader of tier 9 follows its own load"

    eventually(
        lambda: (
            max(metric_values(fast_clock_region, "ServerlessDatabaseCapacity", "Maximum", writer))
            == highest[writer]
        ),
        "CloudWatch has the peak",
    )
    assert max(metric_values(fast_clock_region, "ACUUtilization", "Maximum", writer)) == pytest.approx(
        100 * highest[writer] / 8
    )


@pytest.mark.slow
def test_idle_instances_pause_and_resume_on_connection(fast_clock_region: LocalRegion) -> None:
    """FACTS 5.15–5.20."""
    name = create_serverless_cluster(fast_clock_region, (1, 1, 9), **AUTO_PAUSE_RANGE)
    writer, follower, other = (f"{name}-{number}" for number in (1, 2, 3))
    host = endpoint(fast_clock_region, writer)
    with fast_clock_region.connect(host):
        wait_paused(fast_clock_region, other)
        eventually(
            lambda: instance_status(fast_clock_region, follower)["serverless"]["idle_lab_seconds"] > 600,
            "the tier 1 reader has been idle for twice the auto-pause delay",
        )
        assert (pause_state(fast_clock_region, writer), pause_state(fast_clock_region, follower)) == (
            None,
            None,
        ), "an idle connection prevents pausing"
    wait_paused(fast_clock_region, writer, follower)
    assert pause_events(fast_clock_region, writer) == [(writer, "0370"), (writer, "0372")]
    assert {item["DBInstanceStatus"] for item in fast_clock_region.describe_instances(name).values()} == {
        "available"
    }
    assert instance_status(fast_clock_region, writer)["server"] == "paused"
    eventually(lambda: acus(fast_clock_region, writer) == 0, "the paused writer is at 0 ACUs")
    curves = client.call_lab_api(fast_clock_region.home, f"capacity?cluster={name}")["instances"]
    [billed] = [curve["acu_seconds"] for curve in curves if curve["instance"] == writer]
    eventually(
        lambda: (
            sum(metric_values(fast_clock_region, "ServerlessDatabaseCapacity", "Sum", writer))
            == pytest.approx(billed, rel=0.01)
        ),
        "the sum of the capacity metric matches the billed ACU-seconds",
        seconds=20,
    )

    snapshot = unique_name("s")
    fast_clock_region.rds.create_db_cluster_snapshot(
        DBClusterSnapshotIdentifier=snapshot, DBClusterIdentifier=name
    )
    fast_clock_region.rds.get_waiter("db_cluster_snapshot_available").wait(
        DBClusterSnapshotIdentifier=snapshot
    )
    assert pause_state(fast_clock_region, writer) == "paused", "a snapshot does not resume the writer"

    with clock_scale(fast_clock_region, 10.0):
        began = time.monotonic()
        assert "password authentication failed" in fast_clock_region.connection_error(host, password="wrong")
        assert 1.5 <= time.monotonic() - began < 30, "the client waits 15 lab seconds for the resume"
        eventually(
            lambda: pause_state(fast_clock_region, follower) is None, "the reader of tier 1 resumes too"
        )
        assert pause_state(fast_clock_region, other) == "paused", "the reader of tier 9 stays paused"
        assert fast_clock_region.query(host, "SELECT 1") == [(1,)]
        assert pause_events(fast_clock_region, writer)[2:] == [(writer, "0373"), (writer, "0374")]
    wait_paused(fast_clock_region, writer, other)

    assert fast_clock_region.query(endpoint(fast_clock_region, other), "SELECT pg_is_in_recovery()") == [
        (True,)
    ]
    events = pause_events(fast_clock_region, writer, other)
    last = len(events) - 1 - events[::-1].index((other, "0374"))
    assert (writer, "0373") in events[last - 4 : last], "waking a reader wakes the writer"


@pytest.mark.slow
def test_paused_cluster_keeps_data_across_region_kill_and_failover(fast_clock_region: LocalRegion) -> None:
    name = create_serverless_cluster(fast_clock_region, (1, 1), **AUTO_PAUSE_RANGE)
    writer, reader = f"{name}-1", f"{name}-2"
    host = fast_clock_region.describe_cluster(name)["Endpoint"]
    fast_clock_region.query(host, "CREATE TABLE kept AS SELECT 6 AS n")
    wait_paused(fast_clock_region, writer, reader)
    fast_clock_region.kill()
    fast_clock_region.start()
    assert (pause_state(fast_clock_region, writer), instance_status(fast_clock_region, writer)["server"]) == (
        "paused",
        "paused",
    )
    assert fast_clock_region.query(host, "SELECT n FROM kept") == [(6,)]

    wait_paused(fast_clock_region, writer, reader)
    with clock_scale(fast_clock_region, 20.0):
        fast_clock_region.rds.failover_db_cluster(DBClusterIdentifier=name)
        fast_clock_region.wait_available(name)
        eventually(
            lambda: (
                (pause_state(fast_clock_region, writer), pause_state(fast_clock_region, reader))
                == (None, None)
            ),
            "both instances have resumed",
        )
        assert fast_clock_region.writer_id(name) == reader
        assert "administrative" in "; ".join(
            instance_status(fast_clock_region, reader)["serverless"]["not_paused_because"]
        )
    assert fast_clock_region.query(host, "SELECT n FROM kept") == [(6,)]
    fast_clock_region.kill()
    fast_clock_region.start()
    eventually(
        lambda: instance_status(fast_clock_region, writer)["server"] == "running",
        "the restarted region adopts the running server",
    )
    assert fast_clock_region.query(host, "SELECT n FROM kept") == [(6,)]


@pytest.mark.slow
def test_logical_replication_and_provisioned_writer_prevent_auto_pause(
    fast_clock_region: LocalRegion,
) -> None:
    """FACTS 5.18, 5.19."""
    group = fast_clock_region.create_parameter_group(rds__logical_replication="1")
    name = fast_clock_region.create_cluster(
        instances=0, ServerlessV2ScalingConfiguration=AUTO_PAUSE_RANGE, DBClusterParameterGroupName=group
    )
    writer, low, high = (f"{name}-{number}" for number in (1, 2, 3))
    fast_clock_region.add_instance(name, writer, wait=False, DBInstanceClass=SERVERLESS)
    fast_clock_region.add_instance(name, low, wait=False, DBInstanceClass="db.r6g.large")
    fast_clock_region.add_instance(name, high, wait=False, DBInstanceClass=SERVERLESS, PromotionTier=15)
    fast_clock_region.wait_available(name)
    wait_paused(fast_clock_region, high)
    eventually(
        lambda: instance_status(fast_clock_region, writer)["serverless"]["idle_lab_seconds"] > 600,
        "the writer is idle",
    )
    reasons = instance_status(fast_clock_region, writer)["serverless"]["not_paused_because"]
    assert (pause_state(fast_clock_region, writer), reasons) == (
        None,
        ["logical replication is on", f"reader {low} is awake"],
    )

    fast_clock_region.rds.failover_db_cluster(DBClusterIdentifier=name, TargetDBInstanceIdentifier=low)
    fast_clock_region.wait_available(name)
    eventually(
        lambda: acus(fast_clock_region, writer) == 4,
        "a reader of tier 1 is as large as the provisioned writer",
    )
    reasons = "; ".join(instance_status(fast_clock_region, writer)["serverless"]["not_paused_because"])
    assert "its promotion tier ties it to a writer that is not serverless" in reasons


@pytest.mark.slow
def test_reader_of_global_primary_pauses_until_a_switchover() -> None:
    """FACTS 5.18."""
    with start_local_region(scale=FAST_CLOCK_SCALE) as region:
        world = GlobalDatabase(region)
        reader = f"{world.name}-2"
        region.rds.modify_db_cluster(
            DBClusterIdentifier=world.name, ServerlessV2ScalingConfiguration=AUTO_PAUSE_RANGE
        )
        region.add_instance(world.name, reader, DBInstanceClass=SERVERLESS, PromotionTier=15)
        world.add_secondary()
        wait_paused(region, reader)
        world.switch_over(OTHER_REGION)
        eventually(
            lambda: world.primary_region() == OTHER_REGION and world.is_in_sync(), "it has switched over"
        )
        state = instance_status(region, reader)["serverless"]
        assert state["pause"] is None
        assert "the cluster belongs to a global database" in state["not_paused_because"]
        host = region.describe_instances(world.name)[reader]["Endpoint"]["Address"]
        assert region.query(host, "SELECT count(*) FROM paid") == [(0,)]


@pytest.mark.slow
def test_proxy_prevents_auto_pause_until_it_is_deleted(fast_clock_region: LocalRegion) -> None:
    """FACTS 5.18."""
    name = create_serverless_cluster(fast_clock_region, (1,), **AUTO_PAUSE_RANGE)
    with temporary_proxy(fast_clock_region, DBClusterIdentifiers=[name]):
        fast_clock_region.query(fast_clock_region.describe_cluster(name)["Endpoint"], "SELECT 1")
        eventually(
            lambda: instance_status(fast_clock_region, f"{name}-1")["serverless"]["idle_lab_seconds"] > 600,
            "the writer is idle",
        )
        reasons = instance_status(fast_clock_region, f"{name}-1")["serverless"]["not_paused_because"]
        assert pause_state(fast_clock_region, f"{name}-1") is None
        assert "the cluster is the target of a proxy" in reasons
    wait_paused(fast_clock_region, f"{name}-1")


@pytest.mark.extended
def test_connection_that_times_out_still_resumes_instance(fast_clock_region: LocalRegion) -> None:
    name = create_serverless_cluster(fast_clock_region, (1,), **AUTO_PAUSE_RANGE)
    wait_paused(fast_clock_region, f"{name}-1")
    with clock_scale(fast_clock_region, 5.0):
        with pytest.raises(psycopg.OperationalError):
            fast_clock_region.query(
                fast_clock_region.describe_cluster(name)["Endpoint"], "SELECT 1", connect_timeout=2
            )
        eventually(
            lambda: (f"{name}-1", "0374") in pause_events(fast_clock_region, f"{name}-1"),
            "the instance has resumed",
        )


@pytest.mark.containers
def test_container_memory_and_cpu_limits_follow_capacity(containers_region: LocalRegion) -> None:
    region = containers_region
    name = create_serverless_cluster(region, (1,), MinCapacity=0.5, MaxCapacity=8)
    instance = f"{name}-1"
    eventually(
        lambda: instance_status(region, instance)["serverless"]["enforced"],
        "the container's limits are enforced",
    )
    resource = region.describe_instances(name)[instance]["DbiResourceId"].lower()
    with closing(docker.from_env()) as engine:

        def acu_limit() -> float:
            """Return the memory limit in ACUs. Assert that the CPU limit matches, with a minimum of 0.25."""
            host = engine.api.inspect_container(resource)["HostConfig"]
            acus = float(host["Memory"] / (2 << 30))
            assert host["CpuQuota"] / host["CpuPeriod"] == max(0.25, acus / 4)
            return acus

        eventually(lambda: acu_limit() == 0.5, "the idle container is limited to the minimum capacity")
        with cpu_load(region, endpoint(region, instance)):
            eventually(lambda: acu_limit() > 0.5, "the container's limits rise under load")
