"""Tests how a cluster gets a writer again if its AZ is down and no reader runs (FACTS 4.12)."""

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.client import client
from support.live.rds_instances import az_outage, can_write, count_rows
from support.live.region import LocalRegion, eventually

pytestmark = pytest.mark.extended


def inject_az_fault(region: LocalRegion, letter: str, action: str) -> None:
    client.call_lab_api(region.home, "fault", {"kind": "az", "name": letter, "action": action})


def server_state(region: LocalRegion, cluster: str, instance: str) -> str:
    (status,) = [item for item in client.region_status(region.home)["clusters"] if item["id"] == cluster]
    return str(next(item["server"] for item in status["instances"] if item["id"] == instance))


@pytest.mark.slow
@pytest.mark.parametrize("restarted", [False, True])
def test_recovered_reader_is_promoted_with_all_rows_while_writer_az_is_down(
    region: LocalRegion, restarted: bool
) -> None:
    cluster = region.create_cluster(instances=2)
    address = region.describe_cluster(cluster)["Endpoint"]
    region.query(address, "CREATE TABLE kept (at timestamptz DEFAULT now())")
    inject_az_fault(region, "b", "kill")
    try:
        # The reader is down and misses this row.
        assert can_write(region, address)
        with az_outage(region, "a"):
            if restarted:
                # A restarted region has never seen the writer running.
                region.kill()
                region.start()
            eventually(
                lambda: server_state(region, cluster, f"{cluster}-1") == "stopped", "the writer is down, too"
            )
            inject_az_fault(region, "b", "undo")
            eventually(lambda: can_write(region, address), "the reader has become the writer", 30.0)
            assert region.writer_id(cluster) == f"{cluster}-2"
            assert count_rows(region, address) == 2
    finally:
        inject_az_fault(region, "b", "undo")
    region.wait_available(cluster)
    assert region.writer_id(cluster) == f"{cluster}-2"
    old = region.describe_instances(cluster)[f"{cluster}-1"]["Endpoint"]["Address"]
    eventually(
        lambda: region.query_with_retry(old, "SELECT count(*) FROM kept") == [(2,)],
        "the old writer has both rows",
    )


@pytest.mark.slow
def test_instance_added_during_writer_az_outage_becomes_writer(
    region: LocalRegion,
) -> None:
    cluster = region.create_cluster(instances=1)
    address = region.describe_cluster(cluster)["Endpoint"]
    region.query(address, "CREATE TABLE kept (at timestamptz DEFAULT now())")
    assert can_write(region, address)
    with az_outage(region, "a"):
        assert server_state(region, cluster, f"{cluster}-1") == "stopped"
        assert region.writer_id(cluster) == f"{cluster}-1", "without a reader, there is no failover"
        assert not can_write(region, address)
        # By default, it is placed in a healthy AZ.
        region.add_instance(cluster, f"{cluster}-2", wait=False)
        assert region.describe_instances(cluster)[f"{cluster}-2"]["AvailabilityZone"] != "us-west-2a"
        eventually(lambda: can_write(region, address), "the new instance accepts writes")
        assert region.writer_id(cluster) == f"{cluster}-2"
        assert count_rows(region, address) == 2
        state = lambda: region.describe_instances(cluster)[f"{cluster}-2"]["DBInstanceStatus"]  # noqa: E731
        eventually(lambda: state() == "available", "the new instance is available")
    region.wait_available(cluster)
    assert region.writer_id(cluster) == f"{cluster}-2"
    old = region.describe_instances(cluster)[f"{cluster}-1"]["Endpoint"]["Address"]
    eventually(
        lambda: region.query_with_retry(old, "SELECT count(*) FROM kept") == [(2,)],
        "the old writer has both rows",
    )


def test_second_instance_becomes_writer_if_first_is_created_in_failed_az(region: LocalRegion) -> None:
    cluster = region.create_cluster(instances=0)
    with az_outage(region, "a"):
        region.add_instance(cluster, f"{cluster}-1", wait=False, AvailabilityZone="us-west-2a")
        region.add_instance(cluster, f"{cluster}-2", wait=False, AvailabilityZone="us-west-2b")
        eventually(lambda: region.writer_id(cluster) == f"{cluster}-2", "the second instance is the writer")
        address = region.describe_cluster(cluster)["Endpoint"]
        assert region.query_with_retry(address, "SELECT pg_is_in_recovery()") == [(False,)]
        assert region.describe_instances(cluster)[f"{cluster}-1"]["DBInstanceStatus"] == "creating"
    region.wait_available(cluster)
    assert region.writer_id(cluster) == f"{cluster}-2"


@pytest.mark.slow
def test_new_instance_avoids_failed_azs_and_unknown_az_is_rejected(region: LocalRegion) -> None:
    cluster = region.create_cluster(instances=1)
    with az_outage(region, "b"), az_outage(region, "c"):
        region.add_instance(cluster, f"{cluster}-2", wait=False)
        assert region.describe_instances(cluster)[f"{cluster}-2"]["AvailabilityZone"] == "us-west-2a"
        with pytest.raises(ClientError, match="Invalid availability zone"):
            region.add_instance(cluster, f"{cluster}-3", wait=False, AvailabilityZone="us-west-2z")
    region.wait_available(cluster)
