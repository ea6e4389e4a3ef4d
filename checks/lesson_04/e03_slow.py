from dataclasses import dataclass
from datetime import datetime, timedelta

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import available, cluster_of, names
from .looks import CLUSTER, SLOW, Moment, down_now, moments, psql, rows

SERIES = ("well", "one_slow", "no_spare")
BRIEF = timedelta(seconds=1)
"""The rows of a run that nothing held up are spread over three times as long."""


@dataclass(frozen=True, slots=True)
class _Series:
    """One run of `pace`, as its rows show it."""

    commits: int
    since: datetime
    until: datetime
    middle: float
    """Milliseconds from one commit to the next: the median and the maximum."""
    longest: float


_WELL = 'well = pace("well", 1)\n'
_ONE = 'with slow("b1"):\n    one_slow = pace("one_slow", 1)\n'
_PAUSE = 'lab.fault("storage-node", "{}", "pause")\n'
_THIN = 'with slow("b1"):\n    no_spare = pace("no_spare", 1)\n'
_TWO = _PAUSE.format("c1") + _PAUSE.format("c2")
_NO_RUNS = "mend()\n" + psql("truncate pace")


@exercise(
    "04.3",
    "Three runs",
    leaves="",
    hints=[
        "It's the same measurement three times, each time with different nodes available. The node is slow only "
        "inside the `with` block.",
        'The second run is two lines: `with slow("b1"):` and, indented, `one_slow = pace("one_slow")`. For the '
        "third, pause two nodes first, and run `mend()` afterward.",
        "Nearly all of it:\n"
        'well = pace("well")\n'
        'with slow("b1"):\n'
        '    one_slow = pace("one_slow")\n'
        'lab.fault("storage-node", "c1", "pause")\n'
        "... and c2\n"
        'with slow("b1"):\n'
        '    no_spare = pace("...")\n'
        "mend()",
    ],
    wrong={
        "no-run": Wrong(
            _WELL + _ONE,
            "One run is missing. Each has its own name, which `pace` writes into its rows: `well`, `one_slow`, "
            "`no_spare`.",
            _NO_RUNS,
        ),
        "nothing-slow": Wrong(
            _WELL + 'one_slow = pace("one_slow", 1)\n' + _TWO + _THIN + "mend()\n",
            'In that run, `b1` answered like all the others. Is it inside `with slow("b1"):`, indented, and does '
            "`pace` get this name there? The check sees the last run of each name, from earlier tries too.",
            _NO_RUNS,
        ),
        "still-a-spare": Wrong(
            _WELL + _ONE + _PAUSE.format("c1") + _THIN + "mend()\n",
            "At least four nodes were fast, and four are enough. Pause both `c1` and `c2` before the third run, and "
            "call `mend()` only after it.",
            _NO_RUNS,
        ),
        "no-spare-yet": Wrong(
            _WELL + _TWO + _ONE + _THIN + "mend()\n",
            "Then the second run shows the same as the third. Run `mend()`, and pause `c1` and `c2` only after "
            "`one_slow`.",
            _NO_RUNS,
        ),
        "left-hanging": Wrong(
            _WELL + _ONE + _TWO + _THIN,
            "The runs are done, but the volume has little or nothing to spare. `mend()` brings all nodes back.",
            _NO_RUNS,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "Four answers make a commit, and five nodes are fast. Only when there are just four nodes does a commit "
        "have to wait for every one.",
        tempting="**a**. One slow member holds up the whole meeting.",
        ask="Where else do you wait for everyone, when four out of six would do?",
        question="All six storage nodes are up, but one of them, `b1`, is slow. What does that do to "
        "commits?",
    ),
)
def check_slow(region: RegionView, _evidence: Evidence) -> Passed:
    """Rows of three runs: with nothing wrong, with b1 hanging again and again, and that without a spare node."""
    available(cluster_of(region, CLUSTER))
    found, runs = moments(region), _series(region)
    missing = [name for name in SERIES if name not in runs]
    if missing:
        raise Mistake(
            "no-run",
            f"The table `pace` has no rows from the run `{missing[0]}`.",
            f"Three runs: {', '.join(SERIES)}.",
        )
    states = {
        name: [moment.down for moment in during(found, run.since, run.until)] for name, run in runs.items()
    }
    if any(states["well"]):
        raise Mistake(
            "not-well",
            f"During `well`, these nodes were down: {names(frozenset().union(*states['well']))}.",
            "All six nodes, for the first run.",
            "Did an earlier try leave them down, or does a later run have the name `well`, too? Begin your cell with "
            "`mend()`, and give each run its own name.",
        )
    for name in SERIES[1:]:
        if not was_slow(found, runs[name].since, runs[name].until):
            raise Mistake(
                "nothing-slow",
                f"During `{name}`, {SLOW} never hung.",
                f"That run inside `with slow({SLOW!r}):`.",
            )
    if all(len(down - {SLOW}) >= 2 for down in states["one_slow"]):
        raise Mistake(
            "no-spare-yet",
            f"During `one_slow`, {names(states['one_slow'][0] - {SLOW})} were down, too.",
            f"Only {SLOW} is slow in the second run.",
        )
    if not all(len(down - {SLOW}) >= 2 for down in states["no_spare"]):
        fewest = min(len(down - {SLOW}) for down in states["no_spare"])
        raise Mistake(
            "still-a-spare",
            f"Nodes that were down during `no_spare`, besides {SLOW}: {fewest}.",
            "Two, the whole time.",
        )
    left = down_now(region)
    if left:
        raise Mistake("left-hanging", f"Still down: {names(left)}.", "All six storage nodes.")
    told = [
        f"{name}: {run.commits} commits, typically {run.middle:.1f} ms apart, at most {run.longest:.0f} ms"
        for name, run in ((name, runs[name]) for name in SERIES)
    ]
    return Passed(f"{'; '.join(told)}.")


def was_slow(found: list[Moment], since: datetime, until: datetime) -> bool:
    """Whether the slow node hung during a run, whose first and last rows were written at these times.

    A row has the time before its commit. On a busy machine, all rows of a run may come from one of the moments in which
    the node runs, and the last commit waits for the rest of the time.
    """
    touched = during(found, since, until)
    if any(SLOW in moment.down for moment in touched):
        return True
    place = found.index(touched[0])
    around = [moment.message for moment in found[place : place + 2]]
    between = [f"Storage node {SLOW} has been brought back.", f"Storage node {SLOW} has been paused."]
    return until - since < BRIEF and around == between


def during(found: list[Moment], since: datetime, until: datetime) -> list[Moment]:
    """The moments that reach into a span of time."""
    ends = [moment.at for moment in found[1:]] + [None]
    return [
        moment
        for moment, end in zip(found, ends, strict=True)
        if moment.at <= until and (end is None or end >= since)
    ]


def _series(region: RegionView) -> dict[str, _Series]:
    query = """
        select series, count(*), extract(epoch from min(at))::float8, extract(epoch from max(at))::float8,
               coalesce(percentile_cont(0.5) within group (order by extract(epoch from gap)), 0)::float8 * 1000,
               coalesce(max(extract(epoch from gap)), 0)::float8 * 1000
        from (select series, at, at - lag(at) over (partition by series order by at) as gap from pace) each
        group by series
    """
    return {
        str(name): _Series(
            int(count),
            datetime.fromtimestamp(since).astimezone(),
            datetime.fromtimestamp(until).astimezone(),
            float(middle),
            float(longest),
        )
        for name, count, since, until, middle, longest in rows(region, query)
    }
