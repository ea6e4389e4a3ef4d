"""Tests that deleted DSQL clusters expire after their recovery period (FACTS 10.37)."""

from datetime import UTC, datetime, timedelta
from unittest.mock import Mock

import pytest

from aurora_lab.emulator.controlplane.dsql.documents import DELETED_DSQL_CLUSTER, DsqlCluster
from aurora_lab.emulator.controlplane.dsql.recovery import DAY_SECONDS, DsqlBackups
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from support.fakes.served_region import ServedRegion


@pytest.mark.parametrize(("days_ago", "is_kept"), [(1.9, True), (2.1, False)])
def test_deleted_cluster_and_backup_are_kept_only_for_recovery_period(
    served_region: ServedRegion, days_ago: float, is_kept: bool
) -> None:
    region = served_region.region
    ago = timedelta(seconds=region.clock.to_real_seconds(days_ago * DAY_SECONDS))
    deleted: DsqlCluster = {
        "identifier": "tickets",
        "arn": "arn:aws:dsql:us-west-2:123456789012:cluster/tickets",
        "status": "DELETED",
        "deletionTime": iso_timestamp(datetime.now(UTC) - ago),
        "recoveryDetails": {"recoveryPeriodInDays": 2},
        "_lab": {"port": 1, "password": "", "client_token": None},
    }
    region.store.put(DELETED_DSQL_CLUSTER, "tickets", deleted)
    backup = region.home.bucket / "dsql-backups" / "dsql-tickets"
    backup.mkdir(parents=True)
    DsqlBackups(region, Mock()).delete_expired()
    listed = served_region.boto_client("dsql").list_clusters(includeDeleted=True)["clusters"]
    assert (bool(listed), backup.exists()) == (is_kept, is_kept)
