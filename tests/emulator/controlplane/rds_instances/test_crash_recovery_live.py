"""RDS instances keep all acknowledged changes when the region is killed and restarted."""

import os
import threading
import time

import psycopg
import pytest
from botocore.exceptions import BotoCoreError, ClientError
from botocore.parsers import ResponseParserError

from aurora_lab.emulator.client.client import RegionError
from support.live.rds_instances import (
    create_rds_instance,
    create_read_replica,
    describe_rds_instance,
    instance_host,
    wait_for_instance,
    wait_for_sync_standby,
)
from support.live.region import LocalRegion, delete_rds_instances, eventually, start_local_region, unique_name
from support.live.write_checker import WriteChecker
from support.random_seed import seeded_random

KILL_COUNT = int(os.environ.get("AURORA_LAB_KILLS", "5"))
"""Set AURORA_LAB_KILLS=50 for a thorough run."""


class Workload:
    """Creates a Multi-AZ instance and a replica, writes during two failovers, and promotes the replica."""

    def __init__(self, region: LocalRegion) -> None:
        self.region = region
        self.name = self.replica = ""
        self.checker: WriteChecker | None = None
        self.promotion_requested = self.promoted = False

    def run(self) -> None:
        """Run all steps, or as many as possible before the region is killed."""
        region, rds = self.region, self.region.rds
        try:
            name = create_rds_instance(region, MultiAZ=True)
            self.name = name
            self.checker = WriteChecker(region, instance_host(region, name))
            with self.checker.writing():
                self.replica = create_read_replica(region, name)
                rds.reboot_db_instance(DBInstanceIdentifier=name, ForceFailover=True)
                wait_for_instance(region, name)
                wait_for_sync_standby(region, name)
                region.inject_fault(name, "kill")
                wait_for_sync_standby(region, name)
                self.promotion_requested = True
                rds.promote_read_replica(DBInstanceIdentifier=self.replica)
                self.promoted = True
                wait_for_instance(region, self.replica)
        except ClientError, BotoCoreError, ResponseParserError, OSError, AssertionError, psycopg.Error:
            pass  # The region was killed. Only the steps acknowledged so far are checked.
        except RegionError, StopIteration:
            pass


@pytest.mark.extended
def test_region_killed_during_failover_or_replica_promotion_loses_nothing() -> None:
    rng = seeded_random()
    with start_local_region() as region:
        for attempt in range(KILL_COUNT):
            workload = Workload(region)
            thread = threading.Thread(target=workload.run)
            thread.start()
            time.sleep(rng.uniform(0.1, 3.0))  # Picks a random moment for the kill.
            region.kill()
            thread.join(60)
            region.start()
            assert_recovered(region, workload, f"moment {attempt}")
            delete_rds_instances(region)
        assert region.has_no_servers()


def assert_recovered(region: LocalRegion, workload: Workload, label: str) -> None:
    """Assert that all acknowledged resources and commits exist, and that the standby is synchronous again."""
    if not workload.name:
        return  # The creation was not acknowledged, so either outcome is valid.
    wait_for_instance(region, workload.name)
    address = instance_host(region, workload.name)
    assert region.query_with_retry(address, "SELECT pg_is_in_recovery()") == [(False,)], label
    if workload.checker and workload.checker.history.acknowledged:
        assert workload.checker.find_violations() == [], f"{label}: acknowledged commits are lost"
    wait_for_sync_standby(region, workload.name)
    if not workload.replica:
        return
    if workload.promoted:
        eventually(
            lambda: "StatusInfos" not in describe_rds_instance(region, workload.replica),
            f"{label}: the replica is promoted",
        )
    wait_for_instance(region, workload.replica)
    in_recovery = region.query_with_retry(
        instance_host(region, workload.replica), "SELECT pg_is_in_recovery()"
    )
    # An unacknowledged promotion may have either outcome.
    if workload.promoted or not workload.promotion_requested:
        assert in_recovery == [(not workload.promoted,)], label


@pytest.mark.slow
def test_snapshot_and_restore_resume_after_region_is_killed() -> None:
    with start_local_region() as region:
        name, restored = create_rds_instance(region), unique_name("again")
        region.query(
            instance_host(region, name), "CREATE TABLE kept AS SELECT generate_series(1, 200000) AS n"
        )
        region.rds.create_db_snapshot(DBSnapshotIdentifier="half", DBInstanceIdentifier=name)
        region.kill()
        region.start()
        region.rds.get_waiter("db_snapshot_available").wait(
            DBSnapshotIdentifier="half", WaiterConfig={"Delay": 1, "MaxAttempts": 60}
        )
        region.rds.restore_db_instance_from_db_snapshot(
            DBInstanceIdentifier=restored, DBSnapshotIdentifier="half"
        )
        region.kill()
        region.start()
        wait_for_instance(region, restored)
        assert region.query_with_retry(instance_host(region, restored), "SELECT count(*) FROM kept") == [
            (200_000,)
        ]
        delete_rds_instances(region)
