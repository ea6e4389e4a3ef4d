from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.quorum import AURORA_QUORUM

from ..looks import available, cluster_of, names
from .looks import AZ_OUT, CLUSTER, Moment, moment_at, moments, psql, stored

_KILL, _BACK = 'lab.fault("storage-node", "a2")\n', 'lab.fault("storage-node", "a2", "undo")\n'
_SECOND = "second = Commit(2)\nsecond.look(1)\n"
_READ = '!psql -h "$WRITER" -c "$READ"\n!psql -h "$READER" -c "$READ"\n'
_NO_SECOND = "mend()\nsecond.look(10)\n" + psql("delete from measurements where number = 2") + AZ_OUT


@exercise(
    "04.2",
    "Break it, and repair it with one call",
    hints=[
        "Measurement 2 has to wait, but the notebook doesn't: `look()` returns after two seconds. So the next step "
        "can go in the same cell.",
        'To read, run `!psql -h "$WRITER" -c "$READ"`, and the same with `$READER`. To bring a node back, use a '
        'fault with a third argument: `lab.fault("storage-node", "a2", "undo")`.',
        "Nearly all of it:\n"
        'lab.fault("storage-node", "a2")\n'
        "second = Commit(2)\n"
        "second.look()\n"
        '!psql -h "$WRITER" -c "$READ"\n'
        "... the same through the reader endpoint\n"
        'lab.fault("storage-node", "a2", ...)\n'
        "second.look(10)",
    ],
    wrong={
        "four-were-left": Wrong(
            _SECOND + _KILL + _READ + _BACK,
            "Four nodes are a write quorum, so the commit didn't have to wait. Start over: `mend()`, take the AZ "
            "out, kill `a2`, and send measurement 2 again.",
            _NO_SECOND,
        ),
        "nobody-read": Wrong(
            _KILL + _SECOND + _BACK + "second.look(10)\n" + _READ,
            "Only a read during the wait shows anything. With the AZ out, kill `a2` again, send measurement 2, and "
            "read through both `$WRITER` and `$READER` before you bring the node back. The check sees only "
            "connections that are opened during the wait.",
            _NO_SECOND,
        ),
        "the-whole-az": Wrong(
            _KILL + _SECOND + _READ + 'lab.fault("az", "us-west-2c", "undo")\nsecond.look(10)\n' + _BACK,
            "That works, but it's more than you needed. One node is enough for a fourth copy, and `a2` isn't in the "
            "AZ that's out. Take the AZ out again, and repeat this with `a2`.",
            _NO_SECOND,
        ),
        "mended": Wrong(
            _KILL + _SECOND + _READ + "mend()\nsecond.look(10)\n",
            "That repairs everything at once, so you can't tell whether one node was enough. Take the AZ out again, "
            'and repeat the steps. This time, end with `lab.fault("storage-node", "a2", "undo")`.',
            _NO_SECOND,
        ),
        "still-waits": Wrong(
            _KILL + _SECOND + _READ,
            "With fewer than four copies, a commit waits forever. Have you read through both `$WRITER` and `$READER` "
            'since you sent it? Do that first. Then bring back a node with `"undo"`. Choose one whose AZ is up: a node '
            "can't come back while its AZ is out.",
            _NO_SECOND,
        ),
    },
    prediction=Prediction(
        "abcd",
        "b",
        "With an AZ and one more node down, there's no write quorum, but there's still a read quorum [1.5]. A "
        "reader follows asynchronously and isn't part of either [1.3].",
        tempting="**a**. For most databases, down is down.",
        ask="If you could only keep one of the two, reading or writing, which would your customers miss first?",
        question="A volume has six storage nodes. An AZ is out, with two of them in it, and a third node has died. The "
        "writer and a reader are fine. What happens to commits, and to reads?",
    ),
)
def check_one_more(region: RegionView, _evidence: Evidence) -> Passed:
    """Measurement 2 was sent to three nodes, waited while both endpoints answered, and went on with a fourth."""
    cluster = available(cluster_of(region, CLUSTER))
    found, sent = moments(region), stored(region, 2)
    if not AURORA_QUORUM.can_write(AURORA_QUORUM.copies - len(found[-1].down)):
        # What is stored of an earlier try says nothing of the one that waits.
        raise Mistake(
            "still-waits",
            f"These storage nodes are down: {names(found[-1].down)}. No commit can be confirmed right now.",
            "Measurement 2, confirmed in the end.",
        )
    if sent is None:
        raise Mistake(
            "not-sent",
            "Measurement 2 isn't stored, although nothing is stopping it.",
            "Measurement 2, sent while only three storage nodes are up.",
            "With the AZ out, kill `a2`, then run `second = Commit(2)`. If you did, what does `second.look()` say?",
        )
    there = AURORA_QUORUM.copies - len(moment_at(found, sent).down)
    if AURORA_QUORUM.can_write(there):
        raise Mistake(
            "four-were-left",
            f"When measurement 2 was sent, {there} storage nodes were up.",
            "It's sent while only three are up.",
        )
    back = next((moment for moment in found if moment.at > sent and len(moment.down) <= 2), None)
    if back is None:
        raise Mistake("still-waits", "No storage node has come back since then.", "A fourth storage node.")
    asked = {
        host: [item for item in region.connections(cluster[host]) if sent < item.at < back.at]
        for host in ("Endpoint", "ReaderEndpoint")
    }
    if not all(asked.values()):
        silent = "writer" if not asked["Endpoint"] else "reader"
        raise Mistake(
            "nobody-read",
            f"While measurement 2 waited, nobody connected to the {silent} endpoint.",
            "A query to both endpoints while it waits.",
        )
    place = found.index(back)
    returned = found[place - 1].down - back.down
    if _all_zones(found[max(place - 2, 0) : place + 3]):
        raise Mistake(
            "mended",
            "All three AZs were repaired in one go, as `mend()` does it.",
            "One storage node comes back.",
        )
    if back.message.startswith("AZ") and len(returned) > 1:
        raise Mistake("the-whole-az", f"A whole AZ came back, with {names(returned)}.", "One storage node.")
    readers = sorted({item.instance for items in asked.values() for item in items})
    return Passed(
        f"Measurement 2 was sent to {there} nodes, and waited {(back.at - sent).total_seconds():.1f} s for a "
        f"fourth. In the meantime, {names(readers)} answered."
    )


def _all_zones(around: list[Moment]) -> bool:
    """Whether the moment in the middle of these five is one of three that bring back each AZ in turn."""
    zones = "".join(each.message[-10] if each.message.endswith(" is back.") else "-" for each in around)
    return "abc" in zones
