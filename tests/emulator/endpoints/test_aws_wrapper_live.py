"""The AWS Advanced Python Wrapper's plugins: failover, read/write splitting, host monitoring, stale DNS."""

from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.client import client
from support.live.aws_wrapper import INSTANCE_ID_SQL, AwsWrapperClient
from support.live.region import LocalRegion, eventually


@pytest.mark.slow
@pytest.mark.parametrize("failover_kind", ["killed", "planned"])
def test_failover_plugin_reconnects_to_new_writer(region: LocalRegion, failover_kind: str) -> None:
    name = region.create_cluster(instances=3)
    driver = AwsWrapperClient(region, region.describe_cluster(name)["Endpoint"])
    try:
        region.query(region.describe_cluster(name)["Endpoint"], "CREATE TABLE kept AS SELECT 1 AS n")
        assert driver.query(INSTANCE_ID_SQL) == [f"{name}-1"]
        if failover_kind == "killed":
            region.inject_fault(f"{name}-1", "kill")
        else:
            region.rds.failover_db_cluster(DBClusterIdentifier=name)
        results: list[Any] = []

        def has_failed_over() -> bool:
            results.append(driver.query(INSTANCE_ID_SQL))
            return isinstance(results[-1], list) and results[-1] != [f"{name}-1"]

        eventually(has_failed_over, "the same connection reaches the new writer", 30.0)
        assert "FailoverSuccessError" in results, "the driver says that it has failed over"
        assert {result for result in results if isinstance(result, str)} == {"FailoverSuccessError"}
        assert driver.query("INSERT INTO kept SELECT 2 RETURNING n") == [2]
    finally:
        driver.close()
    region.wait_available(name)


@pytest.mark.slow
def test_read_write_splitting_plugin_switches_between_writer_and_reader(region: LocalRegion) -> None:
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


@pytest.mark.slow
def test_host_monitoring_plugin_aborts_query_on_frozen_instance(region: LocalRegion) -> None:
    """The frozen server keeps its connections open, so only host monitoring can end the query."""
    name = region.create_cluster(instances=2)
    address = region.describe_instances(name)[f"{name}-2"]["Endpoint"]["Address"]
    fast_detection = {
        "failure_detection_time_ms": 500,
        "failure_detection_interval_ms": 300,
        "failure_detection_count": 2,
    }
    driver = AwsWrapperClient(
        region, address, "host_monitoring_v2", **fast_detection, **{"monitoring-connect_timeout": 2}
    )
    try:
        assert driver.query(INSTANCE_ID_SQL) == [f"{name}-2"]
        # Slow the clock, so that the region doesn't restart the instance first.
        client.call_lab_api(region.home, "scale", {"scale": 0.1})
        region.inject_fault(f"{name}-2", "freeze")
        result = driver.query("SELECT pg_sleep(600)")
        assert isinstance(result, str), "the driver must end the query with an error"
    finally:
        client.call_lab_api(region.home, "scale", {"scale": region.scale})
        region.inject_fault(f"{name}-2", "thaw")
        driver.close()


@pytest.mark.slow
@pytest.mark.parametrize("plugins", ["", "stale_dns"])
def test_only_stale_dns_plugin_reaches_new_writer_during_dns_ttl(region: LocalRegion, plugins: str) -> None:
    """For one TTL after a failover, the cluster endpoint resolves to the old writer."""
    name = region.create_cluster(instances=2)
    host = region.describe_cluster(name)["Endpoint"]
    client.call_lab_api(region.home, "scale", {"scale": 0.1})  # One TTL takes 50 s.
    try:
        region.query(host, INSTANCE_ID_SQL)  # Caches the DNS answer that will become stale.
        region.rds.failover_db_cluster(DBClusterIdentifier=name)
        eventually(lambda: region.writer_id(name) == f"{name}-2", "the second instance is the writer")

        def resolves_to_old_writer() -> bool:
            try:
                return region.query(host, f"{INSTANCE_ID_SQL}, pg_is_in_recovery()") == [(f"{name}-1", True)]
            except psycopg.OperationalError:
                return False  # The old writer has not come back as a reader yet.

        eventually(
            resolves_to_old_writer, "the cluster endpoint resolves to the old writer, which is now a reader"
        )
        driver = AwsWrapperClient(region, host, plugins)
        try:
            assert driver.query(INSTANCE_ID_SQL) == [f"{name}-2" if plugins else f"{name}-1"]
        finally:
            driver.close()
    finally:
        client.call_lab_api(region.home, "scale", {"scale": region.scale})
