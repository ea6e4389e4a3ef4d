"""Point-in-time recovery of Aurora DSQL clusters (FACTS 10.37)."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from botocore.exceptions import ClientError

from support.live.dsql import DsqlCluster, delete_dsql_clusters
from support.live.region import LocalRegion

pytestmark = pytest.mark.extended


@pytest.fixture
def cluster(region: LocalRegion) -> Iterator[DsqlCluster]:
    """A cluster with a recovery period of one day and a table of two rows."""
    cluster = DsqlCluster(region)
    cluster.api.update_cluster(identifier=cluster.identifier, recoveryPeriodInDays=1)
    cluster.api.get_waiter("cluster_active").wait(identifier=cluster.identifier)
    cluster.query("CREATE TABLE seat (number int PRIMARY KEY)", "INSERT INTO seat VALUES (1), (2)")
    yield cluster
    delete_dsql_clusters(region)


def restore_cluster(cluster: DsqlCluster, moment: datetime | dict[str, Any], name: str = "") -> DsqlCluster:
    """Restore the cluster to `moment`, and assert that the new cluster inherits the recovery period."""
    target = {"timestamp": moment} if isinstance(moment, datetime) else moment
    source = {"sourceClusterIdentifier": name or cluster.identifier, "target": target}
    created = cluster.api.create_cluster(deletionProtectionEnabled=False, source={"pointInTime": source})
    assert created["recoveryDetails"]["recoveryPeriodInDays"] == 1
    cluster.api.get_waiter("cluster_active").wait(identifier=created["identifier"])
    return DsqlCluster(cluster.region, created["identifier"])


def test_recovery_restores_deleted_rows_and_deleted_cluster(cluster: DsqlCluster) -> None:
    before_delete = datetime.now(UTC)
    cluster.query("DELETE FROM seat", "INSERT INTO seat VALUES (3)")
    restored = restore_cluster(cluster, before_delete)
    assert restored.query("SELECT number FROM seat ORDER BY 1") == [(1,), (2,)]
    assert cluster.query("SELECT number FROM seat") == [(3,)]
    restored.query("INSERT INTO seat VALUES (4)")
    delete_dsql_clusters(cluster.region)
    with pytest.raises(cluster.api.exceptions.ResourceNotFoundException):
        cluster.api.get_cluster(identifier=cluster.identifier)
    cluster.region.kill()
    cluster.region.start()
    cluster.api = cluster.region.boto_client("dsql")
    listed = [item["identifier"] for item in cluster.api.list_clusters(includeDeleted=True)["clusters"]]
    assert {cluster.identifier, restored.identifier} <= set(listed)
    deleted = cluster.api.get_cluster(identifier=restored.identifier, includeDeleted=True)
    assert deleted["status"] == "DELETED"
    # The lab clock runs ten times faster than real time, so the recovery period of one day lasts 2.4 real hours.
    assert deleted["recoveryDetails"]["recoverableUntil"] - deleted["deletionTime"] == timedelta(hours=2.4)
    restored_again = restore_cluster(cluster, deleted["deletionTime"], deleted["arn"])
    assert restored_again.query("SELECT number FROM seat ORDER BY 1") == [(1,), (2,), (4,)]


def test_recovery_outside_window_or_without_recovery_period_is_rejected(cluster: DsqlCluster) -> None:
    window = cluster.api.get_cluster(identifier=cluster.identifier)["recoveryDetails"]
    early = window["earliestRecoverableTime"] - timedelta(seconds=1)
    for moment in (early, datetime.now(UTC) + timedelta(minutes=1)):
        with pytest.raises(ClientError, match="outside the recovery window"):
            restore_cluster(cluster, moment)
    cluster.api.update_cluster(identifier=cluster.identifier, recoveryPeriodInDays=0)
    cluster.api.get_waiter("cluster_active").wait(identifier=cluster.identifier)
    with pytest.raises(ClientError, match="recovery period is 0 days"):
        restore_cluster(cluster, {"timespec": {"seconds": int(datetime.now(UTC).timestamp())}})
