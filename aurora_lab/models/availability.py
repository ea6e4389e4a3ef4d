"""The time until a quorum is lost, by an exact formula and by a seeded simulation (FACTS 1.4, 1.5).

Both assume:

    1. each copy fails and is repaired after exponentially distributed times (MTTF, MTTR)
    2. so does each AZ, and all of its copies are unavailable during its outage
    3. all of these events are independent, so a copy can fail during its AZ's outage

If AZ outages are long and independent, two at once are the main risk for any quorum. The advantage of six copies over
three shows only during an AZ outage, so calculate that case with the remaining AZs. All times are in hours.
"""

from collections import Counter
from dataclasses import dataclass
from math import exp

State = tuple[tuple[int, int], ...]
"""For each AZ, whether it is down (0 or 1) and its number of failed copies. Sorted, since AZs are interchangeable."""


@dataclass(frozen=True, slots=True)
class Placement:
    """The number of copies in each AZ. Raise ValueError if an AZ has none."""

    copies: tuple[int, ...]

    def __post_init__(self) -> None:
        if not self.copies or min(self.copies) < 1:
            raise ValueError("every AZ must hold at least one copy")

    @property
    def total(self) -> int:
        return sum(self.copies)


@dataclass(frozen=True, slots=True)
class Rates:
    """Mean times to failure and to repair, in hours. Raise ValueError unless all are positive."""

    copy_mttf: float
    copy_mttr: float
    az_mttf: float
    az_mttr: float

    def __post_init__(self) -> None:
        if min(self.copy_mttf, self.copy_mttr, self.az_mttf, self.az_mttr) <= 0:
            raise ValueError("mean times must be positive")


def mean_time_to_loss(needed: int, placement: Placement, rates: Rates) -> float:
    """Return the mean hours from full health until fewer than `needed` copies are available for the first time.

    If `needed` is the read quorum (Vr), that is when repair from the other copies becomes impossible. The result is
    exact under the module's assumptions. The Markov chain is solved without subtraction, so very long times keep their
    precision.
    """
    start: State = tuple(sorted((0, 0) for _ in placement.copies))
    if len(set(placement.copies)) > 1:
        raise ValueError("all AZs must have the same size (number of copies)")
    copies_per_az = placement.copies[0]
    if placement.total < needed:
        return 0.0
    flows: dict[State, Counter[State | None]] = {}
    states = [start]
    for state in states:  # the list grows during the loop
        flows[state] = Counter()
        for successor, rate in _transitions(state, copies_per_az, rates):
            is_lost = sum(copies_per_az - failed for is_down, failed in successor if not is_down) < needed
            flows[state][None if is_lost else successor] += rate  # type: ignore[assignment]
            if not is_lost and successor not in states:
                states.append(successor)
    return _mean_time_to_absorption(flows, states)


def lost_within(hours: float, mean_time: float) -> float:
    """Return the probability of at least one loss within `hours`, assuming that losses are rare."""
    return 1 - exp(-hours / mean_time) if mean_time else 1.0


def _transitions(state: State, copies_per_az: int, rates: Rates) -> list[tuple[State, float]]:
    """Return the successors of a state, with their transition rates per hour."""
    transitions = []
    for zone, (is_down, failed) in enumerate(state):
        options = [
            ((1 - is_down, failed), 1 / (rates.az_mttr if is_down else rates.az_mttf)),
            ((is_down, failed + 1), (copies_per_az - failed) / rates.copy_mttf),
            ((is_down, failed - 1), failed / rates.copy_mttr),
        ]
        for changed, rate in options:
            if rate > 0:
                transitions.append((tuple(sorted((*state[:zone], changed, *state[zone + 1 :]))), rate))
    return transitions


def _mean_time_to_absorption(flows: dict[State, Counter[State | None]], states: list[State]) -> float:
    """Return the mean time from the first state to absorption (None), by Grassmann-Taksar-Heyman elimination.

    The flow into an eliminated state is redirected to its successors, and the state's time is added to the source's.
    """
    times = dict.fromkeys(states, 1.0)
    for eliminated in reversed(states[1:]):
        outflow = flows.pop(eliminated)
        del outflow[eliminated]
        total = sum(outflow.values())
        for state, flow in flows.items():
            share = flow.pop(eliminated, 0.0) / total
            if share:
                times[state] += share * times[eliminated]
                for successor, rate in outflow.items():
                    flow[successor] += share * rate  # type: ignore[assignment]
    (start,) = flows
    return times[start] / flows[start][None]
