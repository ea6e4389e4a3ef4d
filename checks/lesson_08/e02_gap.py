from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import read_dict, read_number_dict
from .common import fetch_gate_payments, require_failover

TOLERANCE_SECONDS = 0.5

_WATCH_PLANNED = (
    'planned = watch("planned", plain, lambda: rds.failover_db_cluster(DBClusterIdentifier="toll"))\n'
)
_WATCH_KILLED = 'killed = watch("killed", plain, kill)\n'
_STORE_GAPS = 'longest = {"planned": planned.gap, "killed": killed.gap}\n'
KILLED_MARKERS, PLANNED_MARKERS = ("fault: instance",), ("administrator command", "is shutting down")
"""Phrases that appear in the output of `watch` only if the writer was killed, or only if it was shut down."""

_DELETE_PAYMENTS = """settle()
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
            "settle()\n" + _WATCH_KILLED + _STORE_GAPS,
            "Did you give `watch` this gate's name? It also needs a function for the incident: without `lambda:`, the "
            "call runs right away, before anyone is watching.",
            _DELETE_PAYMENTS,
        ),
        "one-instance": Wrong(
            _WATCH_PLANNED
            + """
reader = next(name for name in members() if name != writer())
killed = watch("killed", plain, lambda: lab.fault("instance", reader))
"""
            + _STORE_GAPS,
            "There was no failover during the watch. Either a reader died, or nobody did: `kill` is a function, and "
            "so is `lambda: kill()`, but `lambda: kill` never calls it.",
            _DELETE_PAYMENTS,
        ),
        "other-number": Wrong(
            _WATCH_PLANNED
            + _WATCH_KILLED
            + 'longest = {"planned": planned[-1][0] + 5, "killed": killed[-1][0] + 5}\n',
            "The gap is the longest time between two payments, not the number of tries or how long the gate was "
            "watched. `planned.gap` has it.",
            _DELETE_PAYMENTS,
        ),
        "same-incident": Wrong(
            'planned = watch("planned", plain, kill)\n' + _WATCH_KILLED + _STORE_GAPS,
            (
                "At the gate `planned`, call `rds.failover_db_cluster`, so that the writer is told to stop. At the "
                "gate `killed`, use `kill`, which stops it without warning."
            ),
            _DELETE_PAYMENTS,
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
def check_downtime(region: RegionView, evidence: Evidence) -> Passed:
    """Check that both gates took payments across a failover, and that `longest` matches their gaps."""
    gates = {name: require_failover(fetch_gate_payments(region, name)) for name in ("planned", "killed")}
    _reject_wrong_incident(evidence, "planned", KILLED_MARKERS, "killed")
    _reject_wrong_incident(evidence, "killed", PLANNED_MARKERS, "told to stop")
    answers = read_number_dict(evidence, "longest", *gates)
    for name, gate in gates.items():
        min_gap = gate.longest_gap - max(TOLERANCE_SECONDS, 0.3 * gate.longest_gap)
        if not min_gap <= answers[name] <= gate.max_client_gap + TOLERANCE_SECONDS:
            raise Mistake(
                "other-number",
                f"`longest` says {answers[name]:g} s for `{name}`. In the table, the longest gap is "
                f"{gate.longest_gap:.2f} s.",
                "The longest time without a payment.",
            )
    return Passed(
        "; ".join(
            f"{name}: from {gate.instances[0]} to {gate.instances[-1]}, {answers[name]:.2f} s without a payment"
            for name, gate in gates.items()
        )
        + "."
    )


def _reject_wrong_incident(
    evidence: Evidence, gate: str, markers: tuple[str, ...], actual_incident: str
) -> None:
    """Raise Mistake if the output of `watch` for this gate contains one of `markers`.

    Notebooks of earlier releases don't keep that output, so nothing is checked for them.
    """
    output = str(read_dict(evidence, "stories").get(gate, "")) if evidence.get("stories") else ""
    if any(marker in output for marker in markers):
        raise Mistake(
            "same-incident",
            f"At the gate `{gate}`, the writer was {actual_incident}.",
            "A planned failover at one gate, and a writer that's killed at the other.",
        )
