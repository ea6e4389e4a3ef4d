"""Tells from a cluster's scaling settings and its load why auto scaling can't reach a number of readers."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from operator import attrgetter

from aurora_lab.common.type_aliases import Document
from aurora_lab.models.target_tracking import desired_readers

AUTO_SCALED_PREFIX = "application-autoscaling-"
CONNECTIONS_METRIC = "RDSReaderAverageDatabaseConnections"


@dataclass(frozen=True, slots=True)
class Limit:
    """The number of readers at which auto scaling stops."""

    readers: int
    reason: str
    is_minimum: bool = False


@dataclass(frozen=True, slots=True)
class ScalingState:
    target: Document | None
    """The scalable target."""
    policies: Sequence[Document]
    """Each policy's TargetTrackingScalingPolicyConfiguration."""
    readers: Sequence[str]
    connections: Mapping[str, int]
    """The application's connections by instance."""

    @property
    def minimum(self) -> int:
        return int(self.target["MinCapacity"]) if self.target else 0

    def find_limit(self, wanted: int) -> Limit | None:
        """Return where auto scaling stops short of `wanted` readers, or None if it may get there."""
        current = len(self.readers)
        if wanted == current:
            return None
        if self.target is None:
            return Limit(current, "the readers aren't registered as a scalable target")
        if wanted > current:
            limit = min(self._upper_limits(self.target), key=attrgetter("readers"))
            highest = max(limit.readers, current, self.minimum)
            return replace(limit, readers=highest) if wanted > highest else None
        limit = max(self._lower_limits(self.target), key=attrgetter("readers"))
        lowest = min(limit.readers, current)
        return replace(limit, readers=lowest) if wanted < lowest else None

    def _upper_limits(self, target: Document) -> Iterator[Limit]:
        yield Limit(target["MaxCapacity"], f"the maximum is {target['MaxCapacity']}")
        if not self.policies:
            yield Limit(0, "there is no scaling policy")
        elif not self.readers:
            yield Limit(0, "the metric is an average over the readers, and there are none")
        elif target["SuspendedState"].get("DynamicScalingOutSuspended"):
            yield Limit(0, "scale-out is suspended")
        else:
            yield from self._load_limit(self.readers)

    def _lower_limits(self, target: Document) -> Iterator[Limit]:
        maximum = target["MaxCapacity"]
        if not self.policies:
            yield Limit(maximum, "there is no scaling policy")
        elif target["SuspendedState"].get("DynamicScalingInSuspended"):
            yield Limit(maximum, "scale-in is suspended")
        elif all(policy.get("DisableScaleIn") for policy in self.policies):
            yield Limit(maximum, "the policy has DisableScaleIn")
        yield Limit(self.minimum, f"the minimum is {self.minimum}", is_minimum=True)
        manual = [name for name in self.readers if not name.startswith(AUTO_SCALED_PREFIX)]
        yield Limit(len(manual), "it removes only the readers that it added")
        # A reader that is removed takes its connections with it, so only the others are certain to stay.
        yield from (replace(limit, readers=min(limit.readers, maximum)) for limit in self._load_limit(manual))

    def _load_limit(self, readers: Sequence[str]) -> Iterator[Limit]:
        """Yield the reader count that the connections on `readers` require, if all policies track connections."""
        metrics = {
            policy.get("PredefinedMetricSpecification", {}).get("PredefinedMetricType")
            for policy in self.policies
        }
        if metrics == {CONNECTIONS_METRIC}:
            target = min(policy["TargetValue"] for policy in self.policies)
            count = sum(self.connections.get(name, 0) for name in readers)
            on_readers = sum(self.connections.get(name, 0) for name in self.readers)
            yield Limit(
                desired_readers(1, count, target),
                f"the readers have {on_readers} of the app's {sum(self.connections.values())} connections, and the "
                f"target is {target:g} per reader",
            )
