"""The last incident of a learner's drill: cuts the program's connections at 20 random times in a row."""

import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.testing.cluster import AddressesByHost, ProgramCluster
from aurora_lab.testing.cut_relay import ANSWERED, RELAY_HOST, CutRelay, plan_cuts
from aurora_lab.testing.drill import triggers
from aurora_lab.testing.drill.incidents import Incident, IncidentContext
from aurora_lab.testing.drill.program import ProgramUnderTest
from aurora_lab.testing.temporary_region import require_region_info

CUT_WINDOW_STATEMENTS = 3
"""A cut happens within this many statements, which is enough to cover one transaction."""
RECOVERED_STATEMENTS = 2
"""A program has recovered once this many consecutive statements were answered."""
MAX_CUTS_SECONDS = 15.0
"""No cut starts after this many seconds, which matters for programs with long backoffs."""
POLL_SECONDS = 0.005
LATEST_WRITE_TIME_SQL = "SELECT coalesce(max(at), now())::text FROM aurora_lab_drill.notes"
MISSING_ROW_SQL = """SELECT place, stored + 1 FROM (
    SELECT place, stored, lead(stored) OVER (PARTITION BY place ORDER BY stored) AS following FROM (
        SELECT DISTINCT place, (after ->> 'number')::bigint AS stored FROM aurora_lab_drill.writes
        WHERE at >= %s::timestamptz AND after ->> 'number' ~ '^[0-9]{1,18}$') AS numbers) AS pairs
WHERE following > stored + 1 ORDER BY 2 LIMIT 1"""
"""Finds the first gap in the `number` column of a table."""
REPEATED_NUMBERS_SQL = """SELECT place, coalesce(after, before) ->> 'number'
FROM aurora_lab_drill.writes WHERE coalesce(after, before) ->> 'number' IS NOT NULL GROUP BY 1, 2
HAVING count(*) FILTER (WHERE operation = 'INSERT') - count(*) FILTER (WHERE operation = 'DELETE') > 1"""
REORDER_GRACE_SECONDS = 0.5
"""How long to wait for a missing number, because a concurrent program may store numbers out of order."""


class RelayedCluster(ProgramCluster):
    """A program's view of a cluster, in which every endpoint resolves to the relay."""

    def __init__(self, cluster: ProgramCluster, relay: CutRelay) -> None:
        super().__init__(cluster.home, cluster.name, cluster.login)
        self._relay = relay
        self._endpoints = cluster.endpoint_addresses()

    @property
    def port(self) -> int:
        return self._relay.port

    @property
    def router_address(self) -> str:
        return RELAY_HOST

    def endpoint_addresses(self) -> AddressesByHost:
        """Map every endpoint to the relay's address. The region also recognizes an endpoint by its host name."""
        return dict.fromkeys(self._endpoints, RELAY_HOST)


@contextmanager
def open_relay(cluster: ProgramCluster) -> Iterator[CutRelay]:
    """Yield a relay to the cluster's region, after measuring how many round trips it takes to connect through it."""
    info = require_region_info(cluster.home)
    with closing(CutRelay((info.address, info.port))) as relay:
        cluster.connect(hostaddr=RELAY_HOST, port=relay.port).close()
        relay.handshake_round_trips = relay.answered_count
        yield relay


class RandomCuts:
    """Cuts a program's connections once for each seed, until the program fails to recover."""

    def __init__(
        self, relay: CutRelay, program: ProgramUnderTest, seeds: Sequence[int], recovery_seconds: float
    ) -> None:
        self._relay = relay
        self._program = program
        self._seeds = seeds
        self._recovery_seconds = recovery_seconds
        self.passed_by_seed: dict[int, bool] = {}
        """For each seed that was tried, whether the program recovered without a missing or duplicate row."""
        self.steps: tuple[str, ...] = ()
        """The relay's record of the connections for the last seed."""

    @property
    def incident(self) -> Incident:
        return Incident("random cuts", "connections broke at random moments", self._inject_cuts)

    def _inject_cuts(self, scene: IncidentContext) -> Iterator[None]:
        cluster = scene.cluster
        writer = scene.cluster.writer_and_readers()[0]
        # If numbers repeat without any cut, they don't identify the program's rows.
        has_unique_numbers = not triggers.query_recorder(cluster, writer, REPEATED_NUMBERS_SQL)
        ((since,),) = triggers.query_recorder(cluster, writer, LATEST_WRITE_TIME_SQL)
        timeout = StallTimeout(MAX_CUTS_SECONDS)
        for seed in self._seeds:
            self._relay.schedule_cuts(plan_cuts(seed, CUT_WINDOW_STATEMENTS))
            recovered = self._wait_for_recovery()
            self.steps = tuple(self._relay.events)
            if has_unique_numbers:
                scene.repeated_rows = [
                    f"It wrote {table} (number = {number}) more than once."
                    for table, number in triggers.query_recorder(cluster, writer, REPEATED_NUMBERS_SQL)
                ]

            self.passed_by_seed[seed] = (
                recovered and not scene.repeated_rows and not self._record_missing_row(scene, writer, since)
            )
            if not self.passed_by_seed[seed] or timeout.expired():
                break
        yield

    def _record_missing_row(self, scene: IncidentContext, writer: str, since: str) -> bool:
        """Return whether the program has skipped a row. If so, record the row as lost.

        The program has already stored later numbers, so it won't retry the missing one."""
        missing = triggers.query_recorder(scene.cluster, writer, MISSING_ROW_SQL, since)
        if missing:
            time.sleep(REORDER_GRACE_SECONDS)
        if not missing or triggers.query_recorder(scene.cluster, writer, MISSING_ROW_SQL, since) != missing:
            return False
        ((table, number),) = missing
        scene.lost_rows.append(f"{table} {number}")
        return True

    def _wait_for_recovery(self) -> bool:
        """Wait until the program's statements are answered again. Return False on a timeout or if it exits."""
        timeout = StallTimeout(self._recovery_seconds)
        while self._program.exit_code is None and not timeout.expired():
            if (
                self._relay.is_finished
                and self._relay.events[-RECOVERED_STATEMENTS:] == [ANSWERED] * RECOVERED_STATEMENTS
            ):
                return True
            time.sleep(POLL_SECONDS)
        return False
