"""Plans a shift from a seed: one incident from each lesson, two of them hard, and a culprit for each."""

from dataclasses import dataclass
from random import Random

from aurora_lab.course.shift.incidents import INCIDENTS, INCIDENTS_BY_NAME, Incident
from aurora_lab.course.shift.record import REQUIRED_LESSONS, ShiftRecord

EDITION = 2
"""New incidents change a seed's plan. A handed-in notebook names its edition, so it is graded with its own plan."""
HARD_INCIDENTS_PER_SHIFT = 2
"""Fixed, so that all shifts are about equally difficult."""


@dataclass(frozen=True, slots=True)
class PlannedIncident:
    incident: Incident
    program: str
    """The program that causes it."""


def plan_shift(seed: int, edition: int = EDITION) -> list[PlannedIncident]:
    """Return the incidents for a seed, in order."""
    rng = Random(seed)
    variant_rng = Random(f"variants {seed}")
    lessons = [*REQUIRED_LESSONS]
    rng.shuffle(lessons)
    hard = rng.sample(lessons, HARD_INCIDENTS_PER_SHIFT)
    planned: list[PlannedIncident] = []
    for lesson in lessons:
        kind = (lesson, lesson in hard)
        incident = variant_rng.choice(
            [item for item in INCIDENTS if (item.lesson, item.is_hard) == kind and item.edition <= edition]
        )
        planned.append(_assign_culprit(incident, rng, {item.program for item in planned}))
    return planned


def plan_replay(previous: ShiftRecord, seed: int) -> list[PlannedIncident]:
    """Plan a replay of the incidents that were missed in the previous shift.

    They get different culprits, because the previous shift's report has revealed the old ones."""
    rng = Random(seed)
    names = previous.missed_incidents()
    rng.shuffle(names)
    return [
        _assign_culprit(
            INCIDENTS_BY_NAME[name],
            rng,
            {outcome.program for outcome in previous.outcomes if outcome.name == name},
        )
        for name in names
    ]


def _assign_culprit(incident: Incident, rng: Random, used: set[str]) -> PlannedIncident:
    """Choose a program to cause the incident, avoiding those in `used` if possible."""
    unused = [program for program in incident.suspects if program not in used]
    return PlannedIncident(incident, rng.choice(unused or incident.suspects))
