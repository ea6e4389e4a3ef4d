from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.quorum import AURORA_QUORUM

from ..looks import available, cluster_of, names
from .looks import AZ_OUT, CLUSTER, moment_at, moments, psql, stored

ZONE = "us-west-2c"
OUT = frozenset({"c1", "c2"})
"""The storage nodes of the AZ that fails."""

_FIRST = "first = Commit(1)\nfirst.look()\n"
_NO_FIRST = "mend()\n" + psql("delete from measurements where number = 1")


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
            _FIRST + AZ_OUT,
            "The AZ is out now, but the stored measurement 1 is from before that. Send it again, with the same number: "
            "`first = Commit(1)`.",
            _NO_FIRST,
        ),
        "no-fault": Wrong(
            _FIRST,
            "All six nodes were up when you sent it. Take the AZ out first, and then send measurement 1 again.",
            _NO_FIRST,
        ),
        "one-node": Wrong(
            'lab.fault("storage-node", "c1")\n' + _FIRST,
            "One node is half an AZ. Run `mend()`, take out the whole AZ with the fault `az`, and send measurement 1 "
            "again.",
            _NO_FIRST,
        ),
        "other-az": Wrong(
            'lab.fault("az", "us-west-2b")\n' + _FIRST,
            "`mend()` brings everything back. Then take out `us-west-2c`, the AZ that has only storage nodes, and send "
            "measurement 1 again.",
            _NO_FIRST,
        ),
        "back-already": Wrong(
            AZ_OUT + _FIRST + 'lab.fault("az", "us-west-2c", "undo")\n',
            "Your measurement was right, but 04.2 begins with the AZ still out. If you haven't done that one yet, take "
            "the AZ out again.",
            _NO_FIRST,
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
def check_az(region: RegionView, _evidence: Evidence) -> Passed:
    """Measurement 1 was sent while the AZ was out, and the AZ still is."""
    available(cluster_of(region, CLUSTER))
    found, sent = moments(region), stored(region, 1)
    if sent is None:
        raise Mistake(
            "not-sent" if found[-1].down <= OUT else "other-az",
            f"Measurement 1 isn't stored. Down now: {names(found[-1].down)}.",
            f"The AZ {ZONE} is out, and measurement 1 was sent without it.",
            f'`lab.fault("az", "{ZONE}")` takes the AZ out; `first = Commit(1)` sends the measurement.',
        )
    down = moment_at(found, sent).down
    if not down >= OUT:
        kind = {0: "no-fault", 1: "one-node"}.get(len(down), "other-az")
        raise Mistake(
            "sent-before" if found[-1].down == OUT else kind,
            f"When measurement 1 was sent, these storage nodes were down: {names(down)}.",
            f"It's sent while the AZ {ZONE} is out.",
        )
    if not found[-1].down >= OUT:
        raise Mistake(
            "back-already", f"The AZ {ZONE} is back.", "It's still out: the next exercise needs it that way."
        )
    return Passed(
        f"Measurement 1 was stored without {names(OUT)}: {AURORA_QUORUM.copies - len(down)} nodes have it."
    )
