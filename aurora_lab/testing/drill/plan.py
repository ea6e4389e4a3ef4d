"""Decides which incidents run and how often, and estimates the time that the rest will take."""

import time
from collections.abc import Sequence

from aurora_lab.testing.cluster import ProgramCluster
from aurora_lab.testing.drill.coverage import Coverage
from aurora_lab.testing.drill.incidents import UNSUPPORTED_INCIDENTS, Incident
from aurora_lab.testing.drill.options import DrillOptions, FaultProgress
from aurora_lab.testing.drill.positions import Target
from aurora_lab.testing.drill.repeats import MAX_EXTRA_INJECTIONS

AWS_DOWNTIME_SECONDS = 30.0
"""An ordinary failover on AWS (FACTS 4.8)."""


class Plan:
    def __init__(self, cluster: ProgramCluster, options: DrillOptions) -> None:
        self._cluster = cluster
        self._options = options
        self.skip_reasons = {**options.skip_reasons, **UNSUPPORTED_INCIDENTS.get(cluster.engine, {})}
        self.repeats = options.repeats
        self.upcoming: list[Incident] = []
        """The current incident and the later ones."""
        self._uses_readers = False
        self._fault_count = 0
        self._started_at = 0.0
        self._held_seconds = 0.0

    def schedule(self, incidents: Sequence[Incident]) -> None:
        self.upcoming = list(incidents)
        for incident in incidents:
            if incident.name not in self.skip_reasons and (reason := incident.explain_skip(self._cluster)):
                self.skip_reasons[incident.name] = reason

    def count_repeats(self, incident: Incident) -> int:
        is_harmless = incident.affects_only_readers and not self._uses_readers
        return 1 if incident.is_permanent or is_harmless else self.repeats

    def held_downtime(self, incident: Incident, number: int) -> float:
        """Return how long the outage of an injection, counted from 0, is held."""
        if incident.default_downtime is None:
            return 0.0
        # The long crash comes first, so that the others fill the wait for its late retries.
        is_long = self._options.has_long_crash and incident.name == "crash" and not number
        return self._options.downtime or (AWS_DOWNTIME_SECONDS if is_long else incident.default_downtime)

    def detect_reader_use(self) -> None:
        """The region logs only its recent connections, so this has to be called regularly."""
        is_needed = self.repeats > 1 and any(incident.affects_only_readers for incident in self.upcoming)
        if is_needed and not self._uses_readers:
            self._uses_readers = self._cluster.has_used_other_endpoint()

    def begin_fault(self, injected: int, target: Target | None, coverage: Coverage) -> FaultProgress:
        """Count a fault of the current incident, which has had `injected` before."""
        current, *later = self.upcoming
        count = max(1, self._count_faults(current, injected + len(coverage.left)) - injected)
        outages = [self.held_downtime(current, injected + number) for number in range(count)]
        for incident in later:
            count = self._count_faults(incident, coverage.position_count)
            outages += [self.held_downtime(incident, number) for number in range(count)]
        seconds_left = None
        if self._fault_count:
            mean = max(0.0, time.time() - self._started_at - self._held_seconds) / self._fault_count
            seconds_left = mean * len(outages) + sum(outages)
        else:
            self._started_at = time.time()
        total = self._fault_count + len(outages)
        self._fault_count += 1
        self._held_seconds += outages[0]
        position = coverage.name(target) if target else ""
        return FaultProgress(self._fault_count, total, current.name, position, seconds_left)

    def _count_faults(self, incident: Incident, positions: int) -> int:
        count = 0 if incident.name in self.skip_reasons else self.count_repeats(incident)
        if incident.covers_positions and count > 1:
            return min(max(count, positions), count + MAX_EXTRA_INJECTIONS)
        return count
