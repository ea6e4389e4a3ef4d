"""Tests a cluster volume through the API: AZ outages, lost quorums and rebuilt storage nodes."""

import contextlib
from datetime import datetime

import psycopg
import pytest

from aurora_lab.emulator.client import client
from support.live.region import LocalRegion, eventually, on_each_runtime


def inject_fault(region: LocalRegion, kind: str, name: str, action: str, **params: str) -> None:
    client.call_lab_api(region.home, "fault", {"kind": kind, "name": name, "action": action, **params})


def volume_status(region: LocalRegion, cluster: str) -> dict[str, object]:
    (cluster_status,) = [
        item for item in client.region_status(region.home)["clusters"] if item["id"] == cluster
    ]
    status: dict[str, object] = cluster_status["volume"]
    return status


def create_three_az_cluster(region: LocalRegion) -> str:
    """Create a cluster with an instance in each AZ. The writer, NAME-1, is in the first."""
    name = region.create_cluster(instances=0)
    for number, letter in ((1, "a"), (2, "b"), (3, "c")):
        zone = f"{region.info.region}{letter}"
        region.add_instance(name, f"{name}-{number}", wait=number != 2, AvailabilityZone=zone)
    region.wait_available(name)
    return name


@pytest.mark.extended
@on_each_runtime
def test_writer_az_outage_fails_over_and_third_lost_node_blocks_commits(region: LocalRegion) -> None:
    name = create_three_az_cluster(region)
    endpoint = region.describe_cluster(name)["Endpoint"]
    region.query(endpoint, "CREATE TABLE kept AS SELECT 1 AS n")
    writer = region.writer_id(name)
    zone = region.describe_instances(name)[writer]["AvailabilityZone"]
    inject_fault(region, "az", zone, "kill")
    try:
        eventually(lambda: region.writer_id(name) != writer, "a reader in another AZ is the writer")
        assert region.query_with_retry(endpoint, "INSERT INTO kept VALUES (2) RETURNING n") == [(2,)]
        assert region.describe_instances(name)[writer]["DBInstanceStatus"] != "available"
        third_node = "b1" if zone[-1] != "b" else "c1"
        inject_fault(region, "storage-node", third_node, "kill", cluster=name)
        with contextlib.closing(region.connect(endpoint)) as connection:
            connection.pgconn.send_query(b"INSERT INTO kept VALUES (3)")
            eventually(lambda: not volume_status(region, name)["write_quorum"], "the write quorum is gone")
            assert region.query(region.describe_cluster(name)["ReaderEndpoint"], "SELECT count(*) FROM kept")
            connection.pgconn.consume_input()
            assert connection.pgconn.is_busy(), "the commit waits"
            inject_fault(region, "storage-node", third_node, "undo", cluster=name)

            def answered() -> bool:
                connection.pgconn.consume_input()
                return not connection.pgconn.is_busy()

            eventually(answered, "the waiting commit is acknowledged")
    finally:
        inject_fault(region, "az", zone, "undo")
    region.wait_available(name)
    old = region.describe_instances(name)[writer]["Endpoint"]["Address"]
    eventually(
        lambda: region.query_with_retry(old, "SELECT count(*) FROM kept") == [(3,)],
        "the old writer has all rows",
    )
    assert f"AZ {zone} is out (killed)." in region.event_messages(name)
    eventually(
        lambda: all(node["state"] == "in-sync" for node in volume_status(region, name)["nodes"]),
        "all six storage nodes are in sync",
    )


@pytest.mark.extended
def test_lost_read_quorum_emits_event_and_delays_failover_but_reader_serves(region: LocalRegion) -> None:
    name = region.create_cluster(instances=2)
    cluster = region.describe_cluster(name)
    region.query(cluster["Endpoint"], "CREATE TABLE kept AS SELECT 1 AS n")
    reader = region.describe_instances(name)[f"{name}-2"]["Endpoint"]["Address"]
    eventually(
        lambda: (
            region.query_with_retry(reader, "SELECT count(*) FROM pg_class WHERE relname = 'kept'") == [(1,)]
        ),
        "the reader has the table",
    )
    for node in ("a1", "a2", "b1", "b2"):
        inject_fault(region, "storage-node", node, "kill", cluster=name)
    inject_fault(region, "instance", f"{name}-1", "kill")
    expected = "The cluster volume has no read quorum: 2 of 6 storage nodes answer"
    eventually(
        lambda: any(message.startswith(expected) for message in region.event_messages(name)),
        "the event is emitted",
    )
    assert region.query(reader, "SELECT n FROM kept") == [(1,)]
    assert region.describe_cluster(name)["Status"] == "failing-over"
    inject_fault(region, "storage-node", "a1", "undo", cluster=name)
    eventually(
        lambda: region.writer_id(name) == f"{name}-2",
        "the reader is promoted once three of six storage nodes answer",
    )
    inject_fault(region, "storage-node", "a2", "undo", cluster=name)
    assert region.query_with_retry(cluster["Endpoint"], "INSERT INTO kept VALUES (2) RETURNING n") == [(2,)]
    assert len([message for message in region.event_messages(name) if message.startswith(expected)]) == 1


@pytest.mark.slow
def test_destroyed_storage_node_is_rebuilt_after_ten_lab_seconds(
    region: LocalRegion,
) -> None:
    name = region.create_cluster(instances=1)

    def event_times(text: str) -> list[datetime]:
        events = region.rds.describe_events(SourceType="db-cluster", SourceIdentifier=name)["Events"]
        return [event["Date"] for event in events if text in event["Message"]]

    inject_fault(region, "storage-node", "b1", "destroy", cluster=name)
    (rebuilt,) = eventually(
        lambda: event_times("Storage node b1 has been rebuilt from "), "the storage node is rebuilt"
    )
    (lost,) = event_times("Storage node b1 has been destroyed.")
    # Event times are rounded to milliseconds, and the loss is recorded just before its event.
    assert (rebuilt - lost).total_seconds() > 10 / region.scale - 0.2


@pytest.mark.slow
def test_cluster_accepts_writes_again_after_injected_crash(region: LocalRegion) -> None:
    name = region.create_cluster(instances=1)
    endpoint = region.describe_cluster(name)["Endpoint"]
    region.query(endpoint, "CREATE TABLE kept AS SELECT 1 AS n")
    with pytest.raises(psycopg.OperationalError):
        region.query(endpoint, "SELECT aurora_inject_crash('instance')")
    assert region.query_with_retry(endpoint, "INSERT INTO kept VALUES (2) RETURNING n") == [(2,)]
