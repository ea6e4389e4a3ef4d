"""The cluster volume seen from outside: an AZ that goes, and too few copies."""

from __future__ import annotations

import contextlib
from datetime import datetime

import psycopg
import pytest

from aurora_lab.emulator.client import client
from support import marks
from support.live.region import LocalRegion, eventually, on_each_runtime


def fault(region: LocalRegion, kind: str, name: str, action: str, **more: str) -> None:
    client.call_lab_api(region.home, "fault", {"kind": kind, "name": name, "action": action, **more})


def volume(region: LocalRegion, cluster: str) -> dict[str, object]:
    (found,) = [item for item in client.region_status(region.home)["clusters"] if item["id"] == cluster]
    shown: dict[str, object] = found["volume"]
    return shown


def spread(region: LocalRegion) -> str:
    """A cluster with an instance in each AZ; NAME-1, the writer, in the first."""
    name = region.create_cluster(instances=0)
    for number, letter in ((1, "a"), (2, "b"), (3, "c")):
        zone = f"{region.info.region}{letter}"
        region.add_instance(name, f"{name}-{number}", wait=number != 2, AvailabilityZone=zone)
    region.wait_available(name)
    return name


@on_each_runtime
def test_an_az_with_the_writer_goes_and_comes_back(region: LocalRegion) -> None:
    name = spread(region)
    endpoint = region.describe_cluster(name)["Endpoint"]
    region.query(endpoint, "CREATE TABLE kept AS SELECT 1 AS n")
    writer = region.writer_id(name)
    zone = region.describe_instances(name)[writer]["AvailabilityZone"]
    fault(region, "az", zone, "kill")
    try:
        eventually(lambda: region.writer_id(name) != writer, "a reader in another AZ is the writer")
        assert region.query_with_retry(endpoint, "INSERT INTO kept VALUES (2) RETURNING n") == [(2,)]
        assert region.describe_instances(name)[writer]["DBInstanceStatus"] != "available"
        one_more = "b1" if zone[-1] != "b" else "c1"
        fault(region, "storage-node", one_more, "kill", cluster=name)
        with contextlib.closing(region.connect(endpoint)) as connection:
            connection.pgconn.send_query(b"INSERT INTO kept VALUES (3)")
            eventually(lambda: not volume(region, name)["write_quorum"], "the write quorum is gone")
            assert region.query(region.describe_cluster(name)["ReaderEndpoint"], "SELECT count(*) FROM kept")
            connection.pgconn.consume_input()
            assert connection.pgconn.is_busy(), "the commit waits"
            fault(region, "storage-node", one_more, "undo", cluster=name)

            def answered() -> bool:
                connection.pgconn.consume_input()
                return not connection.pgconn.is_busy()

            eventually(answered, "the waiting commit is acknowledged")
    finally:
        fault(region, "az", zone, "undo")
    region.wait_available(name)
    old = region.describe_instances(name)[writer]["Endpoint"]["Address"]
    eventually(lambda: region.query_with_retry(old, "SELECT count(*) FROM kept") == [(3,)], "it has all rows")
    assert f"AZ {zone} is out (killed)." in region.event_messages(name)
    eventually(lambda: all(node["state"] == "in-sync" for node in volume(region, name)["nodes"]), "six nodes")


def test_without_a_read_quorum_the_cluster_says_so_and_readers_serve(region: LocalRegion) -> None:
    name = region.create_cluster(instances=2)
    shown = region.describe_cluster(name)
    region.query(shown["Endpoint"], "CREATE TABLE kept AS SELECT 1 AS n")
    reader = region.describe_instances(name)[f"{name}-2"]["Endpoint"]["Address"]
    eventually(
        lambda: (
            region.query_with_retry(reader, "SELECT count(*) FROM pg_class WHERE relname = 'kept'") == [(1,)]
        ),
        "replicated",
    )
    for node in ("a1", "a2", "b1", "b2"):
        fault(region, "storage-node", node, "kill", cluster=name)
    fault(region, "instance", f"{name}-1", "kill")
    said = "The cluster volume has no read quorum: 2 of 6 storage nodes answer"
    eventually(lambda: any(message.startswith(said) for message in region.event_messages(name)), "it says so")
    assert region.query(reader, "SELECT n FROM kept") == [(1,)]
    assert region.describe_cluster(name)["Status"] == "failing-over"
    fault(region, "storage-node", "a1", "undo", cluster=name)
    eventually(lambda: region.writer_id(name) == f"{name}-2", "with three of six it opens")
    fault(region, "storage-node", "a2", "undo", cluster=name)
    assert region.query_with_retry(shown["Endpoint"], "INSERT INTO kept VALUES (2) RETURNING n") == [(2,)]
    assert len([message for message in region.event_messages(name) if message.startswith(said)]) == 1


@marks.clusters
def test_the_loss_of_a_copy_is_noticed_after_ten_seconds_of_the_labs_clock(
    region: LocalRegion,
) -> None:
    name = region.create_cluster(instances=1)

    def told(words: str) -> list[datetime]:
        events = region.rds.describe_events(SourceType="db-cluster", SourceIdentifier=name)["Events"]
        return [event["Date"] for event in events if words in event["Message"]]

    fault(region, "storage-node", "b1", "destroy", cluster=name)
    (rebuilt,) = eventually(lambda: told("Storage node b1 has been rebuilt from "), "it is rebuilt")
    (lost,) = told("Storage node b1 has been destroyed.")
    # The event log has milliseconds, and the loss is noted a moment before it is told.
    assert (rebuilt - lost).total_seconds() > 10 / region.scale - 0.2


@marks.clusters
def test_a_crash_of_the_engine_is_over_within_moments(region: LocalRegion) -> None:
    name = region.create_cluster(instances=1)
    endpoint = region.describe_cluster(name)["Endpoint"]
    region.query(endpoint, "CREATE TABLE kept AS SELECT 1 AS n")
    with pytest.raises(psycopg.OperationalError):
        region.query(endpoint, "SELECT aurora_inject_crash('instance')")
    assert region.query_with_retry(endpoint, "INSERT INTO kept VALUES (2) RETURNING n") == [(2,)]
