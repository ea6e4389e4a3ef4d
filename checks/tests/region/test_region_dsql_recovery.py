"""Aurora DSQL's recovery to a point in time (FACTS 10.37)."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from botocore.exceptions import ClientError

from support.live.dsql import DsqlCluster, delete_dsql_clusters
from support.live.region import LocalRegion


@pytest.fixture
def cluster(region: LocalRegion) -> Iterator[DsqlCluster]:
    """The region's cluster with a recovery period, and a `delete` without a `where`."""
    made = DsqlCluster(region)
    made.api.update_cluster(identifier=made.identifier, recoveryPeriodInDays=1)
    made.api.get_waiter("cluster_active").wait(identifier=made.identifier)
    made.query("CREATE TABLE seat (number int PRIMARY KEY)", "INSERT INTO seat VALUES (1), (2)")
    yield made
    delete_dsql_clusters(region)


def restored(cluster: DsqlCluster, moment: datetime | dict[str, Any], name: str = "") -> DsqlCluster:
    """A new cluster with the data of that moment; it has a recovery period, too."""
    target = {"timestamp": moment} if isinstance(moment, datetime) else moment
    source = {"sourceClusterIdentifier": name or cluster.identifier, "target": target}
    made = cluster.api.create_cluster(deletionProtectionEnabled=False, source={"pointInTime": source})
    assert made["recoveryDetails"]["recoveryPeriodInDays"] == 1
    cluster.api.get_waiter("cluster_active").wait(identifier=made["identifier"])
    return DsqlCluster(cluster.region, made["identifier"])


def test_deleted_rows_and_a_deleted_cluster_come_back(cluster: DsqlCluster) -> None:
    good = datetime.now(UTC)
    cluster.query("DELETE FROM seat", "INSERT INTO seat VALUES (3)")
    before = restored(cluster, good)
    assert before.query("SELECT number FROM seat ORDER BY 1") == [(1,), (2,)]
    assert cluster.query("SELECT number FROM seat") == [(3,)]
    # The new one is a cluster like any other.
    before.query("INSERT INTO seat VALUES (4)")
    delete_dsql_clusters(cluster.region)
    with pytest.raises(cluster.api.exceptions.ResourceNotFoundException):
        cluster.api.get_cluster(identifier=cluster.identifier)
    cluster.region.kill()
    cluster.region.start()
    cluster.api = cluster.region.boto_client("dsql")
    listed = [each["identifier"] for each in cluster.api.list_clusters(includeDeleted=True)["clusters"]]
    assert {cluster.identifier, before.identifier} <= set(listed)
    gone = cluster.api.get_cluster(identifier=before.identifier, includeDeleted=True)
    assert gone["status"] == "DELETED"
    # A day is 2.4 hours on the lab clock.
    assert gone["recoveryDetails"]["recoverableUntil"] - gone["deletionTime"] == timedelta(hours=2.4)
    again = restored(cluster, gone["deletionTime"], gone["arn"])
    assert again.query("SELECT number FROM seat ORDER BY 1") == [(1,), (2,), (4,)]


def test_what_cannot_be_recovered_is_refused(cluster: DsqlCluster) -> None:
    window = cluster.api.get_cluster(identifier=cluster.identifier)["recoveryDetails"]
    early = window["earliestRecoverableTime"] - timedelta(seconds=1)
    for moment in (early, datetime.now(UTC) + timedelta(minutes=1)):
        with pytest.raises(ClientError, match="outside the recovery window"):
            restored(cluster, moment)
    cluster.api.update_cluster(identifier=cluster.identifier, recoveryPeriodInDays=0)
    cluster.api.get_waiter("cluster_active").wait(identifier=cluster.identifier)
    with pytest.raises(ClientError, match="recovery period is 0 days"):
        restored(cluster, {"timespec": {"seconds": int(datetime.now(UTC).timestamp())}})
