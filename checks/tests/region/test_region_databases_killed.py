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
from support.chance import seeded
from support.local_databases import available, host, make, replicate, shown, synchronous
from support.local_region import LocalRegion, delete_databases, eventually, local_region, unique
from support.referee import Referee

MOMENTS = int(os.environ.get("AURORA_LAB_KILLS", "5"))
"""How many moments a usual run tries; more by hand with AURORA_LAB_KILLS=50."""


class Life:
    """Created with a standby, replicated, written to while it fails over twice, its replica promoted."""

    def __init__(self, region: LocalRegion) -> None:
        self.region = region
        self.name = self.replica = ""
        self.referee: Referee | None = None
        self.asked_to_promote = self.promoted = False

    def run(self) -> None:
        """Until the end, or until the region is gone."""
        region, rds = self.region, self.region.rds
        try:
            name = make(region, MultiAZ=True)
            self.name = name
            self.referee = Referee(region, host(region, name))
            with self.referee.at_work():
                self.replica = replicate(region, name)
                rds.reboot_db_instance(DBInstanceIdentifier=name, ForceFailover=True)
                available(region, name)
                synchronous(region, name)
                region.fault(name, "kill")
                synchronous(region, name)
                self.asked_to_promote = True
                rds.promote_read_replica(DBInstanceIdentifier=self.replica)
                self.promoted = True
                available(region, self.replica)
        except (ClientError, BotoCoreError, ResponseParserError, OSError, AssertionError, psycopg.Error):
            pass  # Killed in the middle: what was promised until then counts.
        except (RegionError, StopIteration):
            pass


@pytest.mark.ci("servers and regions killed at random moments")
def test_killed_at_random_moments_an_instance_keeps_its_promises() -> None:
    moments = seeded()
    with local_region() as region:
        for moment in range(MOMENTS):
            life = Life(region)
            living = threading.Thread(target=life.run)
            living.start()
            time.sleep(moments.uniform(0.1, 3.0))  # The moment is the experiment, not a wait for something.
            region.kill()
            living.join(60)
            region.start()
            check(region, life, f"moment {moment}")
            delete_databases(region)
        assert region.no_servers_left()


def check(region: LocalRegion, life: Life, what: str) -> None:
    """All that was promised is there and serves; no acknowledged commit is lost; the standby comes back."""
    if not life.name:
        return  # The creation was not confirmed: both outcomes are right.
    available(region, life.name)
    address = host(region, life.name)
    assert region.eventually_ask(address, "SELECT pg_is_in_recovery()") == [(False,)], what
    if life.referee and life.referee.history.acknowledged:
        assert life.referee.wrong() == [], f"{what}: acknowledged commits are lost"
    synchronous(region, life.name)
    if not life.replica:
        return
    if life.promoted:
        eventually(
            lambda: "StatusInfos" not in shown(region, life.replica), f"{what}: the replica has parted"
        )
    available(region, life.replica)
    asked = region.eventually_ask(host(region, life.replica), "SELECT pg_is_in_recovery()")
    if life.promoted or not life.asked_to_promote:  # Asked and not confirmed: both outcomes are right.
        assert asked == [(not life.promoted,)], what


@pytest.mark.ci("servers and regions killed at random moments")
def test_a_region_killed_while_it_makes_a_snapshot_goes_on_with_it() -> None:
    with local_region() as region:
        name, again = make(region), unique("again")
        region.ask(host(region, name), "CREATE TABLE kept AS SELECT generate_series(1, 200000) AS n")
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
        available(region, again)
        assert region.eventually_ask(host(region, again), "SELECT count(*) FROM kept") == [(200_000,)]
        delete_databases(region)
