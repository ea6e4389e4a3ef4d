from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_cluster
from .common import (
    CLUSTER,
    PROBE_CODE,
    RESTORE_CODE,
    describe_probes,
    list_outages,
    node_fault_code,
    probed_node_counts,
    storage_history,
)

REQUIRED_COUNTS = {3, 2}
"""The numbers of storage nodes with which the learner has to probe."""


@exercise(
    "04.10",
    "Remove the nodes one by one",
    cell_seconds=90,
    hints=[
        "The write quorum is four of six nodes, and the read quorum is three. How many are one too few?",
        "Probe once with three nodes left, and once with two.",
        "Fill in the rest:\n"
        'for node in ["a1", "b1", ...]:\n'
        '    lab.fault("storage-node", node, cluster="weather")\n'
        "storage.probe()\n"
        "... one more node, and another probe",
    ],
    wrong={
        "no-probe": Wrong(
            node_fault_code("a1", "b1", "c1", "a2") + RESTORE_CODE,
            "Call `storage.probe()` while the nodes are down, above the line that brings them back.",
        ),
        "stopped-early": Wrong(
            node_fault_code("a1") + PROBE_CODE + RESTORE_CODE,
            "A quorum is lost only when fewer nodes are left than it needs: four for writes, and three for reads.",
        ),
        "skipped-a-step": Wrong(
            node_fault_code("a1", "b1", "c1", "a2") + PROBE_CODE + RESTORE_CODE,
            "You skipped one of the two states. Three nodes are too few for a commit, but are still a read quorum. "
            "Probe with three, and then with two.",
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "Despite its name, queries don't use the read quorum. An instance reads a page from its cache, or else from "
        "one node that's up to date [2.34].",
        tempting="**b**. It's called the read quorum, after all.",
        ask="If queries don't need the read quorum, what does?",
        question="Only two of a volume's six storage nodes are left, so the read quorum is lost. The reader is still "
        "running. What happens to a query for rows in its cache?",
    ),
)
def check_nodes_removed(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that, in one outage, a commit and a read were tried with three and with two nodes."""
    require_cluster(region, CLUSTER)
    history = storage_history(region)
    probes = probed_node_counts(region, history, list_outages(history))
    if any(counts >= REQUIRED_COUNTS for counts in probes):
        return Passed("You tried a commit and a read with 3 storage nodes, and with 2.")
    latest = probes[-1] if probes else set()
    seen = f"The last time that storage nodes were down, {describe_probes(latest)}."
    expected = "A probe just below the write quorum, and one just below the read quorum."
    if not latest:
        raise Mistake("no-probe", seen, expected)
    if min(latest) > min(REQUIRED_COUNTS):
        raise Mistake("stopped-early", seen, expected)
    raise Mistake("skipped-a-step", seen, expected)
