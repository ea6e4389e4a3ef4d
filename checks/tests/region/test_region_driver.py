"""The AWS driver's plugins over the region: failover, host monitoring, read-write splitting, stale names."""

from __future__ import annotations

from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.client import client
from support.live.aws_wrapper import INSTANCE_ID_SQL, AwsWrapperClient
from support.live.region import LocalRegion, eventually


@pytest.mark.ci("long scenes")
@pytest.mark.parametrize("how", ["killed", "planned"])
def test_the_aws_driver_survives_a_failover(region: LocalRegion, how: str) -> None:
    name = region.create_cluster(instances=3)
    driver = AwsWrapperClient(region, region.describe_cluster(name)["Endpoint"])
    try:
        region.query(region.describe_cluster(name)["Endpoint"], "CREATE TABLE kept AS SELECT 1 AS n")
        assert driver.query(INSTANCE_ID_SQL) == [f"{name}-1"]
        if how == "killed":
            region.inject_fault(f"{name}-1", "kill")
        else:
            region.rds.failover_db_cluster(DBClusterIdentifier=name)
        seen: list[Any] = []

        def failed_over() -> bool:
            seen.append(driver.query(INSTANCE_ID_SQL))
            return isinstance(seen[-1], list) and seen[-1] != [f"{name}-1"]

        eventually(failed_over, "the same connection leads to the new writer", 30.0)
        assert "FailoverSuccessError" in seen, "the driver says that it has failed over"
        assert {each for each in seen if isinstance(each, str)} == {"FailoverSuccessError"}
        assert driver.query("INSERT INTO kept SELECT 2 RETURNING n") == [2]
    finally:
        driver.close()
    region.wait_available(name)


@pytest.mark.ci("long scenes")
def test_the_aws_driver_splits_reads_from_writes(region: LocalRegion) -> None:
    name = region.create_cluster(instances=2)
    endpoint = region.describe_cluster(name)["Endpoint"]
    driver = AwsWrapperClient(region, endpoint, "read_write_splitting,failover_v2,host_monitoring_v2")
    try:
        assert driver.query(INSTANCE_ID_SQL) == [f"{name}-1"]
        driver.set_read_only(True)
        assert driver.query(INSTANCE_ID_SQL) == [f"{name}-2"]
        driver.set_read_only(False)
        assert driver.query(INSTANCE_ID_SQL) == [f"{name}-1"]
    finally:
        driver.close()


@pytest.mark.ci("long scenes")
def test_the_aws_driver_gives_up_an_instance_that_hangs(region: LocalRegion) -> None:
    """Host monitoring alone: the server hangs, its connections stay open, and no answer will ever come."""
    name = region.create_cluster(instances=2)
    address = region.describe_instances(name)[f"{name}-2"]["Endpoint"]["Address"]
    quick = {
        "failure_detection_time_ms": 500,
        "failure_detection_interval_ms": 300,
        "failure_detection_count": 2,
    }
    driver = AwsWrapperClient(
        region, address, "host_monitoring_v2", **quick, **{"monitoring-connect_timeout": 2}
    )
    try:
        assert driver.query(INSTANCE_ID_SQL) == [f"{name}-2"]
        # So slow a clock that the region itself leaves the instance alone meanwhile.
        client.call_lab_api(region.home, "scale", {"scale": 0.1})
        region.inject_fault(f"{name}-2", "freeze")
        answer = driver.query("SELECT pg_sleep(600)")
        assert isinstance(answer, str), "the driver has ended the call by an error"
    finally:
        client.call_lab_api(region.home, "scale", {"scale": region.scale})
        region.inject_fault(f"{name}-2", "thaw")
        driver.close()


@pytest.mark.ci("long scenes")
@pytest.mark.parametrize("plugins", ["", "stale_dns"])
def test_the_aws_driver_sees_through_a_stale_name(region: LocalRegion, plugins: str) -> None:
    """For one TTL after a failover the cluster's name leads to the old writer; with `stale_dns` to the new one."""
    name = region.create_cluster(instances=2)
    host = region.describe_cluster(name)["Endpoint"]
    client.call_lab_api(region.home, "scale", {"scale": 0.1})  # One TTL takes 50 s.
    try:
        region.query(host, INSTANCE_ID_SQL)  # The answer that will be stale.
        region.rds.failover_db_cluster(DBClusterIdentifier=name)
        eventually(lambda: region.writer_id(name) == f"{name}-2", "failed over")

        def leads_to_the_old_writer() -> bool:
            try:
                return region.query(host, f"{INSTANCE_ID_SQL}, pg_is_in_recovery()") == [(f"{name}-1", True)]
            except psycopg.OperationalError:
                return False  # It has not come back as a reader yet.

        eventually(leads_to_the_old_writer, "the name is stale")
        driver = AwsWrapperClient(region, host, plugins)
        try:
            assert driver.query(INSTANCE_ID_SQL) == [f"{name}-2" if plugins else f"{name}-1"]
        finally:
            driver.close()
    finally:
        client.call_lab_api(region.home, "scale", {"scale": region.scale})
