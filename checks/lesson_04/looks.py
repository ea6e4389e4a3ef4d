import re
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from aurora_lab.course.exercises import Evidence, Mistake, need
from aurora_lab.course.region_view import RegionView
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.runtime.timeouts import wait_until
from aurora_lab.models.quorum import AURORA_QUORUM

from ..looks import cluster_of, holds, numbers, rows_of, writer_of

CLUSTER = "weather"
DATABASE = "weather"
MADE = "DB cluster created."
_ONE = re.compile(r"Storage node (..) has been (killed|paused|cut|destroyed|brought back|rebuilt)\b")
_AZ = re.compile(r"AZ \S+(.) is (out|back)\b")
SLOW = "b1"
CASES = 3
"""The cases on which the lesson tries each of the learner's functions."""
ON_ITS_WAY = """select 1 from pg_stat_activity
  where state = 'active' and query like 'insert into measurements%%' and datname = %s"""
CATCH_UP_SECONDS = 8.0
"""How long a commit may take after a node is back, on a quiet machine: the node has to start, and to catch up."""


@dataclass(frozen=True, slots=True)
class Moment:
    """From here on, until the next one, these storage nodes are down."""

    at: datetime
    down: frozenset[str]
    message: str


def rows(region: RegionView, query: str, *parameters: Any) -> list[tuple[Any, ...]]:
    """Rows of a query on the writer."""
    return rows_of(region, writer_of(cluster_of(region, CLUSTER)), DATABASE, query, *parameters)


def told(region: RegionView) -> list[tuple[datetime, str]]:
    """What the event log says of the cluster since it was made, oldest first."""
    found = [(event["Date"], str(event["Message"])) for event in region.events(CLUSTER)]
    made = max((number for number, (_, text) in enumerate(found) if text == MADE), default=0)
    return found[made:]


def moments(region: RegionView) -> list[Moment]:
    """Which storage nodes were down from when on, since the cluster was made; the last one is how it is now."""
    events = told(region)
    found = [Moment(events[0][0], frozenset(), "")] if events else []
    for at, message in events:
        down = found[-1].down
        if of_zone := _AZ.match(message):
            zone = {node for node in NODE_NAMES if node[0] == of_zone[1]}
            found.append(Moment(at, down | zone if of_zone[2] == "out" else down - zone, message))
        elif of_one := _ONE.match(message):
            back = of_one[2] in ("brought back", "rebuilt")
            found.append(Moment(at, down - {of_one[1]} if back else down | {of_one[1]}, message))
    return found


def down_now(region: RegionView) -> frozenset[str]:
    found = moments(region)
    return found[-1].down if found else frozenset()


def stored(region: RegionView, number: int) -> datetime | None:
    """When this measurement was sent, or None where it is not stored: as one sees it who is not waiting for it."""
    if AURORA_QUORUM.can_write(AURORA_QUORUM.copies - len(down_now(region))):
        wait_until(lambda: not rows(region, ON_ITS_WAY, DATABASE), CATCH_UP_SECONDS, 0.1)
    found = rows(region, "select extract(epoch from at)::float8 from measurements where number = %s", number)
    return datetime.fromtimestamp(float(found[0][0])).astimezone() if found else None


def results(evidence: Evidence, name: str) -> list[float]:
    """What a function has returned for each case. Raises Mistake."""
    value = need(evidence, name)
    if isinstance(value, list) and None in value:
        raise Mistake(
            "no-return",
            f"{holds(name, value)} For case {value.index(None) + 1}, the function returned None.",
            "A number for each case.",
            "Does every way out of the function have a `return` with a number?",
        )
    return numbers(evidence, name, CASES)


def moment_at(found: list[Moment], at: datetime) -> Moment:
    """How it stood at a point in time."""
    return [moment for moment in found if moment.at <= at][-1]


# What wrong answers are made of.


def psql(statement: str) -> str:
    return f'!psql -q -h "$WRITER" -c "{statement}"\n'


AZ_OUT = 'lab.fault("az", "us-west-2c")\n'
