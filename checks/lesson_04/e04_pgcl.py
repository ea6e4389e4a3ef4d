from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models import lsn

from ..looks import available, cluster_of, names, number
from .looks import CLUSTER, SLOW, down_now, results, rows

PAUSED = frozenset({"b1", "c1", "c2"})
SETS = ([90, 90, 90, 90, 90, 90], [50, 40, 60, 10, 30, 20], [7, 100, 100, 100, 8, 9])


def _pgcl(result: str) -> str:
    return f"""
def pgcl(scls):
    return {result}

mine = pgcl([scl for _, _, scl in ask(os.environ["NODES"])])
others = [pgcl(each) for each in SETS]
"""


@exercise(
    "04.4",
    "Compute it",
    leaves="",
    hints=[
        "Write down six positions, largest first. Which of them have been reached by four nodes?",
        "`sorted(scls, reverse=True)` puts the largest first. Python counts from 0.",
        "Nearly all of it: `return sorted(scls, reverse=True)[...]`, where the dots are the index of the fourth.",
    ],
    wrong={
        "the-lowest": Wrong(
            _pgcl("min(scls)"),
            "That's what all six have. If you waited for all six, every commit would be as slow as the slowest node. "
            "Four are enough.",
        ),
        "the-highest": Wrong(
            _pgcl("max(scls)"),
            "That's the largest: only one node has come that far. Lose that one, and a confirmed commit is gone. "
            "Do you sort the six first, and then take the fourth from the large end?",
        ),
        "only-three": Wrong(
            _pgcl("sorted(scls)[3]"),
            "That's the third-largest: only three nodes have come that far. Sort the six, and take the fourth from "
            "the large end. If you do that already, is your index off by one? Python counts from 0.",
        ),
        "the-fifth": Wrong(
            _pgcl("sorted(scls, reverse=True)[4]"),
            "That's the fifth-largest: five nodes have come that far, and four are enough. Python counts from 0. Or do "
            "you count only the nodes that are *above* a position? Those exactly at it have reached it, too.",
        ),
    },
    variables=("mine", "others"),
    prediction=Prediction(
        "abc",
        "c",
        "The PGCL is the highest position that four of six have reached: the fourth-largest SCL [2.23].",
        tempting="**a**. The lowest is the safest. But a commit doesn't have to wait for all six.",
        ask="What would happen to commits if all six had to agree?",
        question="Each storage node knows how far its copy of the log is complete: that's its SCL. Here, `a1` "
        "has 108, `a2` 107, `b2` 106, `b1` 105, `c2` 103, and `c1` 101. A write needs four of the six. Which "
        "SCL is the PGCL, the position that the group as a whole has reached?",
    ),
)
def check_pgcl(region: RegionView, evidence: Evidence) -> Passed:
    """The function applied to four sets of SCLs, one of them that of the nodes as they are."""
    available(cluster_of(region, CLUSTER))
    mine, others = number(evidence, "mine"), results(evidence, "others")
    off = [
        (scls, got)
        for scls, got in zip(SETS, others, strict=False)
        if got != lsn.protection_group_complete_lsn(scls)
    ]
    seen = "For {}, the function returns {:g}.".format(*off[0]) if off else f"`others` is {others}."
    rules = {
        "the-lowest": min,
        "the-highest": max,
        "only-three": lambda scls: sorted(scls)[3],
        "the-fifth": lambda scls: sorted(scls)[1],
    }
    for name, rule in rules.items():
        if others == [rule(scls) for scls in SETS]:
            raise Mistake(name, seen, "The highest position that four have reached.")
    if others != [lsn.protection_group_complete_lsn(scls) for scls in SETS]:
        raise Mistake(
            "other-rule",
            seen,
            "The highest position that four have reached.",
            "Sort the six from largest to smallest, and count down to the fourth.",
        )
    if down_now(region) != PAUSED:
        raise Mistake(
            "not-paused",
            f"Nodes that are down: {names(down_now(region))}.",
            f"{names(PAUSED)} are paused.",
            "Your function is right. Run `mend()`, then the cell that pauses them, then yours, then the check.",
        )
    nodes = dict(rows(region, "select storage_node, (scl - '0/0')::bigint from aurora_lab_storage_nodes()"))
    right = lsn.protection_group_complete_lsn(nodes.values())
    # Of a node that has hung for a minute, the region knows only what its files show, to eight bytes.
    if abs(mine - right) > 16:
        raise Mistake(
            "other-moment",
            f"`mine` is {mine:.0f}.",
            f"The PGCL is now {right}.",
            "Run your cell again, then check.",
        )
    ahead = sorted(node for node, scl in nodes.items() if scl > right)
    return Passed(
        f"PGCL {right}: that's how far {SLOW} has come. Only {len(ahead)} nodes have more: {names(ahead)}."
    )
