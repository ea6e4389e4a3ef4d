from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.attempts import FAULT_PREFIX

from .common import fetch_gate_payments, fetch_story, require_failover

# Phrases that a measurement records only if the writer was killed, or only if it was shut down.
KILLED_MARKERS = (f"{FAULT_PREFIX}instance",)
PLANNED_MARKERS = ("administrator command", "is shutting down")

_FAIL_OVER = 'rds.failover_db_cluster(DBClusterIdentifier="toll")'
_KILL = "toll.kill_writer()"


def _measure_code(name: str, incident: str) -> str:
    return f'with bridge.measure("{name}"):\n    {incident}\n'


@exercise(
    "08.2",
    "Measure a planned failover and a crash",
    hints=[
        "You need two `with` blocks, one after the other. The first one is in the text above.",
        "`toll.kill_writer()` crashes the writer. Indent it by four spaces, below its `with` line.",
        "Fill in the rest:\n" + _measure_code("planned", _FAIL_OVER) + _measure_code("killed", "..."),
    ],
    wrong={
        "no-payments": Wrong(
            _measure_code("planned", _FAIL_OVER),
            'The check looks for two measurements, named exactly `"planned"` and `"killed"`. Each needs its own '
            "`with` block.",
        ),
        "one-instance": Wrong(
            _measure_code("planned", _FAIL_OVER) + _measure_code("killed", "toll.kill_writer"),
            "The writer didn't change during this measurement. A reboot doesn't fail over. A call that does, such "
            "as `toll.kill_writer()`, must be inside the `with` block, and have its parentheses.",
        ),
        "same-incident": Wrong(
            _measure_code("planned", _KILL) + _measure_code("killed", _KILL),
            "In `planned`, call `rds.failover_db_cluster`, which shuts the writer down cleanly. In `killed`, call "
            "`toll.kill_writer()`, which stops it without warning.",
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "Every failover, even a planned one, breaks all connections to the old writer [3.19].",
        tempting='**b**. "Planned" sounds like "nobody notices".',
        ask="When would you do a planned failover, now that you've seen the errors?",
        question="A client keeps writing to Aurora. First there's a **planned** failover, and later the writer "
        "**crashes**. When does the client get errors?",
    ),
)
def check_downtime(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that one measurement spans a planned failover, and the other a crash."""
    gates = {name: require_failover(fetch_gate_payments(region, name)) for name in ("planned", "killed")}
    for name, markers, incident in (
        ("planned", KILLED_MARKERS, "killed"),
        ("killed", PLANNED_MARKERS, "shut down cleanly"),
    ):
        story = fetch_story(region, name)
        if any(marker in story for marker in markers):
            raise Mistake(
                "same-incident",
                f"In the measurement `{name}`, the writer was {incident}.",
                "A planned failover in `planned`, and a crash in `killed`.",
            )
    return Passed(
        " ".join(
            f"In `{name}`, {gate.instances[-1]} took over from {gate.instances[0]}."
            for name, gate in gates.items()
        )
    )
