from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import amounts, mapping
from .looks import failed_over, the_gate

CLOSE_SECONDS = 0.5

_PLANNED = 'planned = watch("planned", plain, lambda: rds.failover_db_cluster(DBClusterIdentifier="toll"))\n'
_KILLED = 'killed = watch("killed", plain, kill)\n'
_LONGEST = 'longest = {"planned": planned.gap, "killed": killed.gap}\n'
KILLED, PLANNED = ("fault: instance",), ("administrator command", "is shutting down")
"""What a watch only tells if the writer was killed, or only if it was told to stop."""

_CLOSED = """settle()
ask("delete from payment where gate in ('planned', 'killed')")
"""


@exercise(
    "08.2",
    "Measure both",
    leaves="""
ask("create table payment (gate text, at timestamptz default clock_timestamp(), "
    "taken_by text default aurora_db_instance_identifier())")
""",
    hints=[
        "`watch` wants three things: the gate's name in quotes, a function that connects, and a function that breaks "
        "something.",
        "`lambda: rds.failover_db_cluster(...)` is a function. Without `lambda:`, the failover happens before anyone "
        "is watching. `plain` and `kill` are already functions: write them without parentheses.",
        "Nearly all of it:\n"
        'planned = watch("planned", plain, lambda: rds.failover_db_cluster(DBClusterIdentifier=...))\n'
        'killed = watch("killed", plain, ...)\n'
        'longest = {"planned": planned.gap, "killed": ...}',
    ],
    wrong={
        "no-payments": Wrong(
            'planned = watch("planned", plain, rds.failover_db_cluster(DBClusterIdentifier="toll"))\n'
            "settle()\n" + _KILLED + _LONGEST,
            "Did you give `watch` this gate's name? It also needs a function for the incident: without `lambda:`, the "
            "call runs right away, before anyone is watching.",
            _CLOSED,
        ),
        "one-instance": Wrong(
            _PLANNED
            + """
reader = next(name for name in members() if name != writer())
killed = watch("killed", plain, lambda: lab.fault("instance", reader))
"""
            + _LONGEST,
            "There was no failover during the watch. Either a reader died, or nobody did: `kill` is a function, and "
            "so is `lambda: kill()`, but `lambda: kill` never calls it.",
            _CLOSED,
        ),
        "other-number": Wrong(
            _PLANNED + _KILLED + 'longest = {"planned": planned[-1][0] + 5, "killed": killed[-1][0] + 5}\n',
            "The gap is the longest time between two payments, not the number of tries or how long the gate was "
            "watched. `planned.gap` has it.",
            _CLOSED,
        ),
        "same-incident": Wrong(
            'planned = watch("planned", plain, kill)\n' + _KILLED + _LONGEST,
            "At the gate `planned`, call `rds.failover_db_cluster`, so that the writer is told to stop. At the gate "
            "`killed`, use `kill`, which doesn't ask.",
            _CLOSED,
        ),
    },
    variables=("longest", "stories"),
    prediction=Prediction(
        "abc",
        "c",
        "Every failover, even a planned one, breaks all connections to the old writer [3.19].",
        tempting='**b**. "Planned" sounds like "nobody notices".',
        ask="When would you do a planned failover, now that you've seen the crosses?",
        question="A client writes to Aurora all the time. First there's a **planned** failover, and later, the "
        "writer gets **killed**. In which of the two does the client see errors?",
    ),
)
def check_gap(region: RegionView, evidence: Evidence) -> Passed:
    """At both gates cars paid through a failover, and the longest gaps are those that the table shows."""
    gates = {name: failed_over(the_gate(region, name)) for name in ("planned", "killed")}
    _was(evidence, "planned", KILLED, "killed")
    _was(evidence, "killed", PLANNED, "told to stop")
    told = amounts(evidence, "longest", *gates)
    for name, gate in gates.items():
        least = gate.gap - max(CLOSE_SECONDS, 0.3 * gate.gap)
        if not least <= told[name] <= gate.most + CLOSE_SECONDS:
            raise Mistake(
                "other-number",
                f"`longest` says {told[name]:g} s for `{name}`. In the table, the longest gap is {gate.gap:.2f} s.",
                "The longest time without a payment.",
            )
    return Passed(
        "; ".join(
            f"{name}: from {gate.instances[0]} to {gate.instances[-1]}, {told[name]:.2f} s without a payment"
            for name, gate in gates.items()
        )
        + "."
    )


def _was(evidence: Evidence, gate: str, signs: tuple[str, ...], how: str) -> None:
    """Raises Mistake if the writer of a gate ended this way, by what `watch` told. Earlier notebooks don't keep it."""
    story = str(mapping(evidence, "stories").get(gate, "")) if evidence.get("stories") else ""
    if any(sign in story for sign in signs):
        raise Mistake(
            "same-incident",
            f"At the gate `{gate}`, the writer was {how}.",
            "A planned failover at one gate, and a writer that's killed at the other.",
        )
