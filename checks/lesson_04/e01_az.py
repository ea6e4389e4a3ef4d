from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.quorum import AURORA_QUORUM

from ..common import format_names, require_available, require_cluster
from .common import CLUSTER, FAIL_AZ_CODE, measurement_time, psql_code, storage_history, storage_state_at

FAILED_ZONE = "us-west-2c"
FAILED_NODES = frozenset({"c1", "c2"})
"""The storage nodes of the AZ that fails."""

_SEND_MEASUREMENT = "first = Commit(1)\nfirst.look()\n"
_RESET = "mend()\n" + psql_code("delete from measurements where number = 1")


@exercise(
    "04.1",
    "Commit without an AZ",
    hints=[
        "First break it, then commit. The order matters.",
        '`lab.fault("az", ...)` takes the name of the AZ. `Commit(1)` sends the measurement; store it in `first`.',
        'Nearly all of it:\nlab.fault("az", "us-west-2c")\nfirst = Commit(...)\nfirst....',
    ],
    wrong={
        "sent-before": Wrong(
            _SEND_MEASUREMENT + FAIL_AZ_CODE,
            "The AZ is out now, but the stored measurement 1 is from before that. Send it again, with the same number: "
            "`first = Commit(1)`.",
            _RESET,
        ),
        "no-fault": Wrong(
            _SEND_MEASUREMENT,
            "All six nodes were up when you sent it. Take the AZ out first, and then send measurement 1 again.",
            _RESET,
        ),
        "one-node": Wrong(
            'lab.fault("storage-node", "c1")\n' + _SEND_MEASUREMENT,
            "One node is half an AZ. Run `mend()`, take out the whole AZ with the fault `az`, and send measurement 1 "
            "again.",
            _RESET,
        ),
        "other-az": Wrong(
            'lab.fault("az", "us-west-2b")\n' + _SEND_MEASUREMENT,
            "`mend()` brings everything back. Then take out `us-west-2c`, the AZ that has only storage nodes, and send "
            "measurement 1 again.",
            _RESET,
        ),
        "back-already": Wrong(
            FAIL_AZ_CODE + _SEND_MEASUREMENT + 'lab.fault("az", "us-west-2c", "undo")\n',
            "Your measurement was right, but 04.2 begins with the AZ still out. If you haven't done 04.2 yet, take "
            "the AZ out again.",
            _RESET,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "A write needs four of six [1.4]. You can lose any two, even a whole AZ, and writes go on [1.5].",
        tempting="**a**. Losing a third of your storage sounds like a reason to wait.",
        ask='Six copies, three AZs. How many would you ask for before you say "saved"?',
    ),
)
def check_commit_without_az(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that measurement 1 was sent during the AZ's outage, and that the AZ is still down."""
    require_available(require_cluster(region, CLUSTER))
    history, sent_at = storage_history(region), measurement_time(region, 1)
    if sent_at is None:
        raise Mistake(
            "not-sent" if history[-1].down <= FAILED_NODES else "other-az",
            f"Measurement 1 isn't stored. Down now: {format_names(history[-1].down)}.",
            f"The AZ {FAILED_ZONE} is out, and measurement 1 was sent without it.",
            f'`lab.fault("az", "{FAILED_ZONE}")` takes the AZ out; `first = Commit(1)` sends the measurement.',
        )
    down = storage_state_at(history, sent_at).down
    if not down >= FAILED_NODES:
        mistake_name = {0: "no-fault", 1: "one-node"}.get(len(down), "other-az")
        raise Mistake(
            "sent-before" if history[-1].down == FAILED_NODES else mistake_name,
            f"When measurement 1 was sent, these storage nodes were down: {format_names(down)}.",
            f"It's sent while the AZ {FAILED_ZONE} is out.",
        )
    if not history[-1].down >= FAILED_NODES:
        raise Mistake(
            "back-already",
            f"The AZ {FAILED_ZONE} is back.",
            "The AZ is still out, because the next exercise needs it that way.",
        )
    return Passed(
        f"Measurement 1 was stored without {format_names(FAILED_NODES)}: {AURORA_QUORUM.copies - len(down)} "
        "nodes have it."
    )
