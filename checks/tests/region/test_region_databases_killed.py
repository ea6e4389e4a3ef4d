"""`kill -9` of the region at random moments of an RDS DB instance's life: started again, it keeps its promises."""

from __future__ import annotations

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

MOMENTS = int(os.environ.get("AURORA_LAB_KILLS", "5"))
"""How many moments a usual run tries; more by hand with AURORA_LAB_KILLS=50."""


class Life:
    """Created with a standby, replicated, written to while it fails over twice, its replica promoted."""

    def __init__(self, region: LocalRegion) -> None:
        self.region = region
        self.name = self.replica = ""
        self.referee: WriteChecker | None = None
        self.asked_to_promote = self.promoted = False

    def run(self) -> None:
        """Until the end, or until the region is gone."""
        region, rds = self.region, self.region.rds
        try:
            name = create_rds_instance(region, MultiAZ=True)
            self.name = name
            self.referee = WriteChecker(region, instance_host(region, name))
            with self.referee.writing():
                self.replica = create_read_replica(region, name)
                rds.reboot_db_instance(DBInstanceIdentifier=name, ForceFailover=True)
                wait_for_instance(region, name)
                wait_for_sync_standby(region, name)
                region.inject_fault(name, "kill")
                wait_for_sync_standby(region, name)
                self.asked_to_promote = True
                rds.promote_read_replica(DBInstanceIdentifier=self.replica)
                self.promoted = True
                wait_for_instance(region, self.replica)
        except (ClientError, BotoCoreError, ResponseParserError, OSError, AssertionError, psycopg.Error):
            pass  # Killed in the middle: what was promised until then counts.
        except (RegionError, StopIteration):
            pass


@pytest.mark.ci("servers and regions killed at random moments")
def test_killed_at_random_moments_an_instance_keeps_its_promises() -> None:
    moments = seeded_random()
    with start_local_region() as region:
        for moment in range(MOMENTS):
            life = Life(region)
            living = threading.Thread(target=life.run)
            living.start()
            time.sleep(moments.uniform(0.1, 3.0))  # The moment is the experiment, not a wait for something.
            region.kill()
            living.join(60)
            region.start()
            check(region, life, f"moment {moment}")
            delete_rds_instances(region)
        assert region.has_no_servers()


def check(region: LocalRegion, life: Life, what: str) -> None:
    """All that was promised is there and serves; no acknowledged commit is lost; the standby comes back."""
    if not life.name:
        return  # The creation was not confirmed: both outcomes are right.
    wait_for_instance(region, life.name)
    address = instance_host(region, life.name)
    assert region.query_with_retry(address, "SELECT pg_is_in_recovery()") == [(False,)], what
    if life.referee and life.referee.history.acknowledged:
        assert life.referee.find_violations() == [], f"{what}: acknowledged commits are lost"
    wait_for_sync_standby(region, life.name)
    if not life.replica:
        return
    if life.promoted:
        eventually(
            lambda: "StatusInfos" not in describe_rds_instance(region, life.replica),
            f"{what}: the replica has parted",
        )
    wait_for_instance(region, life.replica)
    asked = region.query_with_retry(instance_host(region, life.replica), "SELECT pg_is_in_recovery()")
    if life.promoted or not life.asked_to_promote:  # Asked and not confirmed: both outcomes are right.
        assert asked == [(not life.promoted,)], what


@pytest.mark.ci("servers and regions killed at random moments")
def test_a_region_killed_while_it_makes_a_snapshot_goes_on_with_it() -> None:
    with start_local_region() as region:
        name, again = create_rds_instance(region), unique_name("again")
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
            DBInstanceIdentifier=again, DBSnapshotIdentifier="half"
        )
        region.kill()
        region.start()
        wait_for_instance(region, again)
        assert region.query_with_retry(instance_host(region, again), "SELECT count(*) FROM kept") == [
            (200_000,)
        ]
        delete_rds_instances(region)
