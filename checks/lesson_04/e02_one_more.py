from aurora_lab.common.lab_events import ZoneEvent
from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.quorum import AURORA_QUORUM

from ..common import format_names, require_available, require_cluster
from .common import (
    CLUSTER,
    StorageState,
    measurement_time,
    node_fault_code,
    storage_history,
    storage_state_at,
)

_KILL_NODE = 'lab.fault("storage-node", "a2", cluster="weather")\n'
_SEND_MEASUREMENT = "commit = lab.run_in_background(WRITER, INSERT, 2)\ncommit.print_state(1)\n"
_READ_BOTH_ENDPOINTS = "print(lab.query(WRITER, READ))\nprint(lab.query(READER, READ))\n"


@exercise(
    "04.2",
    "Lose a third node",
    outages=[("az", "us-west-2c")],
    hints=[
        "Measurement 2 has to wait, but the notebook doesn't, so all the steps can go in one cell.",
        "Send it as you sent measurement 1. The reads must come before the node is back.",
        "Fill in the rest:\n" + _KILL_NODE + "commit = lab.run_in_background(WRITER, INSERT, ...)\n"
        "print(lab.query(WRITER, READ))\n"
        "print(lab.query(..., READ))",
    ],
    wrong={
        "four-were-left": Wrong(
            _SEND_MEASUREMENT + _KILL_NODE + _READ_BOTH_ENDPOINTS,
            "Four nodes are a write quorum, so the commit didn't have to wait. The AZ has to be down, too. Kill "
            "`a2` before you send measurement 2.",
        ),
        "nobody-read": Wrong(
            _KILL_NODE + _READ_BOTH_ENDPOINTS + _SEND_MEASUREMENT,
            "The reads only count while the commit is waiting. Read through both `WRITER` and `READER` after you "
            "send measurement 2, and before you bring the node back. The check sees only connections that are "
            "opened during the wait.",
        ),
        "the-whole-az": Wrong(
            _KILL_NODE
            + _SEND_MEASUREMENT
            + _READ_BOTH_ENDPOINTS
            + 'lab.fault("az", "us-west-2c", "undo")\ncommit.print_state(10)\n',
            "That works, but it's more than you needed. One node is enough for a fourth copy, and `a2` isn't in the "
            "AZ that's down. Bring back only `a2`.",
        ),
        "mended": Wrong(
            _KILL_NODE
            + _SEND_MEASUREMENT
            + _READ_BOTH_ENDPOINTS
            + "lab.restore_storage(WRITER)\ncommit.print_state(10)\n",
            "That repairs everything at once, so you can't tell whether one node was enough. Use "
            '`lab.fault("storage-node", "a2", "undo")` instead.',
        ),
        "still-waits": Wrong(
            _KILL_NODE + node_fault_code("b1") + _SEND_MEASUREMENT + _READ_BOTH_ENDPOINTS,
            "With fewer than four nodes, a commit keeps waiting. Kill only `a2`, send the measurement, and read "
            'through both `WRITER` and `READER`. After that, `a2` has to come back with `"undo"`.',
        ),
    },
    prediction=Prediction(
        "abcd",
        "b",
        "A commit needs four storage nodes [1.5], and a reader isn't one of them [1.3]. A query has nothing to "
        "commit, and the instances have these rows in their caches.",
        tempting="**a**. Most databases are either up or down.",
        ask="If you could only keep one of the two, reading or writing, which would your customers miss first?",
        question="A volume has six storage nodes. An AZ is down, with two of them in it, and a third node has failed. "
        "The "
        "writer and a reader are fine. What happens to commits, and to reads?",
    ),
)
def check_lost_write_quorum(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that measurement 2 waited while only three storage nodes were up, and committed when a fourth came back.

    Both endpoints must have been queried during the wait.
    """
    cluster = require_available(require_cluster(region, CLUSTER))
    history = storage_history(region)
    sent_at = measurement_time(region, 2)
    if not AURORA_QUORUM.can_write(AURORA_QUORUM.copies - len(history[-1].down)):
        # Check this first: a row stored by an earlier attempt says nothing about the commit that is waiting now.
        raise Mistake(
            "still-waits",
            f"These storage nodes are down: {format_names(history[-1].down)}. No commit can be confirmed right now.",
            "Measurement 2 is confirmed.",
        )
    if sent_at is None:
        raise Mistake(
            "not-sent",
            "Measurement 2 isn't stored, although there's a write quorum.",
            "Measurement 2, sent while only three storage nodes are up.",
            "With the AZ down, kill `a2`, then run `commit = lab.run_in_background(WRITER, INSERT, 2)`. "
            "`commit.print_state()` shows any error.",
        )
    nodes_up = AURORA_QUORUM.copies - len(storage_state_at(history, sent_at).down)
    if AURORA_QUORUM.can_write(nodes_up):
        raise Mistake(
            "four-were-left",
            f"When measurement 2 was sent, {nodes_up} storage nodes were up.",
            "Measurement 2 is sent while only three are up.",
        )
    recovery = next((state for state in history if state.at > sent_at and len(state.down) <= 2), None)
    if recovery is None:
        raise Mistake("still-waits", "No storage node has come back since then.", "A fourth storage node.")
    connections = {
        field: [item for item in region.connections(cluster[field]) if sent_at < item.at < recovery.at]
        for field in ("Endpoint", "ReaderEndpoint")
    }
    if not all(connections.values()):
        unused_endpoint = "cluster" if not connections["Endpoint"] else "reader"
        raise Mistake(
            "nobody-read",
            f"While measurement 2 waited, no client connected to the {unused_endpoint} endpoint.",
            "A query to both endpoints while measurement 2 waits.",
        )
    index = history.index(recovery)
    restored_nodes = history[index - 1].down - recovery.down
    if _restores_all_zones(history[max(index - 2, 0) : index + 3]):
        raise Mistake(
            "mended",
            "All three AZs were repaired at once, as `lab.restore_storage` does.",
            "One storage node comes back.",
        )
    if isinstance(recovery.cause, ZoneEvent) and len(restored_nodes) > 1:
        raise Mistake(
            "the-whole-az", f"A whole AZ came back, with {format_names(restored_nodes)}.", "One storage node."
        )
    queried_instances = sorted({item.instance for items in connections.values() for item in items})
    return Passed(
        f"Measurement 2 was sent to {nodes_up} nodes, and waited {(recovery.at - sent_at).total_seconds():.1f} s for a "
        f"fourth. In the meantime, {' and '.join(queried_instances)} answered queries."
    )


def _restores_all_zones(states: list[StorageState]) -> bool:
    """Return whether three consecutive states restore the AZs a, b and c in turn, as `restore_storage` does."""
    return "abc" in "".join(map(_restored_zone_letter, states))


def _restored_zone_letter(state: StorageState) -> str:
    """Return the letter of the AZ whose recovery caused this state, or "-"."""
    cause = state.cause
    return cause.zone[-1] if isinstance(cause, ZoneEvent) and not cause.is_down else "-"
