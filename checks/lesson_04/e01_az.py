from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.quorum import AURORA_QUORUM

from ..common import format_names, require_available, require_cluster
from .common import CLUSTER, FAIL_AZ_CODE, describe_down, measurement_time, storage_history, storage_state_at

FAILED_ZONE = "us-west-2c"
FAILED_NODES = frozenset({"c1", "c2"})
"""The storage nodes of the AZ that fails."""

_SEND_MEASUREMENT = "commit = lab.run_in_background(WRITER, INSERT, 1)\ncommit.print_state()\n"


@exercise(
    "04.1",
    "Commit during an AZ outage",
    hints=[
        "The order matters: take the AZ down first, and then insert.",
        "Copy the last two lines of the cell that inserted measurement 0, and change the number.",
        'Fill in the rest:\nlab.fault("az", "us-west-2c")\ncommit = lab.run_in_background(WRITER, INSERT, '
        "...)\nstorage.wait_for_commit(commit)",
    ],
    wrong={
        "sent-before": Wrong(
            _SEND_MEASUREMENT + FAIL_AZ_CODE,
            "The AZ is down now, but measurement 1 was stored before that. Put the fault first.",
        ),
        "no-fault": Wrong(
            _SEND_MEASUREMENT,
            "All six nodes were up when you sent it. Add a first line that takes the AZ down.",
        ),
        "one-node": Wrong(
            'lab.fault("storage-node", "c1")\n' + _SEND_MEASUREMENT,
            "That's only one node, and an AZ has two. Take down the whole AZ with the fault `az`.",
        ),
        "other-az": Wrong(
            'lab.fault("az", "us-west-2b")\n' + _SEND_MEASUREMENT,
            "Take down `us-west-2c` instead, the AZ that has only storage nodes.",
        ),
        "back-already": Wrong(
            FAIL_AZ_CODE + _SEND_MEASUREMENT + 'lab.fault("az", "us-west-2c", "undo")\n',
            "Your measurement worked, but the next exercise begins with the AZ still down. If you haven't done that "
            "one yet, remove the line that brings it back.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "A write needs four of six [1.4]. You can lose any two, even a whole AZ, and writes continue [1.5].",
        tempting="**a**. Losing a third of the storage sounds serious.",
        ask="Six copies, three AZs. How many would you wait for before you confirm a commit?",
    ),
)
def check_commit_without_az(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that measurement 1 was sent during the AZ's outage, and that the AZ is still down."""
    require_available(require_cluster(region, CLUSTER))
    history = storage_history(region)
    sent_at = measurement_time(region, 1)
    if sent_at is None:
        raise Mistake(
            "not-sent" if history[-1].down <= FAILED_NODES else "other-az",
            f"Measurement 1 isn't stored. Down now: {format_names(history[-1].down)}.",
            f"The AZ {FAILED_ZONE} is down, and measurement 1 was sent during the outage.",
            f'`lab.fault("az", "{FAILED_ZONE}")` takes the AZ down, and `commit = lab.run_in_background(WRITER, '
            "INSERT, 1)` sends the measurement.",
        )
    down = storage_state_at(history, sent_at).down
    if not down >= FAILED_NODES:
        mistake_name = {0: "no-fault", 1: "one-node"}.get(len(down), "other-az")
        raise Mistake(
            "sent-before" if history[-1].down == FAILED_NODES else mistake_name,
            f"When measurement 1 was sent, {describe_down(down)}.",
            f"It's sent while the AZ {FAILED_ZONE} is down.",
        )
    if not history[-1].down >= FAILED_NODES:
        raise Mistake(
            "back-already",
            f"The AZ {FAILED_ZONE} is back.",
            "The AZ is still down, because the next exercise needs it that way.",
        )
    return Passed(
        f"Measurement 1 was stored on {AURORA_QUORUM.copies - len(down)} nodes, while {describe_down(down)}."
    )
