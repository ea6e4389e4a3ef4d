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

REQUIRED_COUNTS = {5, 4, 3, 2}
"""The numbers of storage nodes with which the learner has to probe."""


@exercise(
    "04.10",
    "Remove the nodes one by one",
    cell_seconds=90,
    hints=[
        "It's the same two steps four times: kill a node, and probe.",
        "Loop over a list of four nodes. Both calls belong inside the loop.",
        "Fill in the rest:\n"
        'for node in ["a1", "b1", ...]:\n'
        '    lab.fault("storage-node", node, cluster="weather")\n'
        "    ...",
    ],
    wrong={
        "no-probe": Wrong(
            node_fault_code("a1", "b1", "c1", "a2") + RESTORE_CODE,
            "Kill a node, call `storage.probe()`, and repeat. Leave each node down until you've killed all four.",
        ),
        "stopped-early": Wrong(
            node_fault_code("a1") + PROBE_CODE + RESTORE_CODE,
            "Keep going until only two are left. That takes four different nodes, with a probe after each.",
        ),
        "skipped-a-step": Wrong(
            node_fault_code("a1", "b1", "c1", "a2") + PROBE_CODE + RESTORE_CODE,
            "To see which node makes the difference, kill one at a time, and probe after each. In a loop, "
            "`storage.probe()` has to be indented, too.",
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
    """Check that, in one outage, a commit and a read were tried with five, four, three and two nodes."""
    require_cluster(region, CLUSTER)
    history = storage_history(region)
    probes = probed_node_counts(region, history, list_outages(history))
    if any(counts >= REQUIRED_COUNTS for counts in probes):
        return Passed("You tried a commit and a read with 5, 4, 3 and 2 storage nodes.")
    latest = probes[-1] if probes else set()
    seen = f"The last time that storage nodes were down, {describe_probes(latest)}."
    expected = "A probe each with 5, 4, 3 and 2 nodes up."
    if not latest:
        raise Mistake("no-probe", seen, expected)
    if min(latest) > min(REQUIRED_COUNTS):
        raise Mistake("stopped-early", seen, expected)
    raise Mistake("skipped-a-step", seen, expected)
