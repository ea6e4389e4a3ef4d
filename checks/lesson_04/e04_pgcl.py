from collections.abc import Callable

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models import lsn

from ..common import format_names, read_number, require_available, require_cluster
from .common import CLUSTER, SLOW_NODE, nodes_down_now, query_writer, read_case_results, verify_random_cases

PAUSED_NODES = frozenset({"b1", "c1", "c2"})
SCL_CASES = ([90, 90, 90, 90, 90, 90], [50, 40, 60, 10, 30, 20], [7, 100, 100, 100, 8, 9])


def _pgcl_code(expression: str) -> str:
    return f"def pgcl(scls):\n    return {expression}\n"


@exercise(
    "04.4",
    "Compute the PGCL",
    outages=[("storage-node", name) for name in ("b1", "c1", "c2")],
    hints=[
        "Write down six positions, largest first. Which of them have four nodes reached?",
        "`sorted(scls, reverse=True)` puts the largest first. Python counts from 0.",
        "Fill in the index of the fourth item: `return sorted(scls, reverse=True)[...]`",
    ],
    wrong={
        "the-lowest": Wrong(
            _pgcl_code("min(scls)"),
            (
                "That's the position that all six nodes have reached. If you waited for all six, every commit would "
                "be as slow as the slowest node. Four are enough."
            ),
        ),
        "the-highest": Wrong(
            _pgcl_code("max(scls)"),
            "That's the largest: only one node has reached it. Lose that node, and a confirmed commit is gone. "
            "Sort the six, and take the fourth-largest.",
        ),
        "only-three": Wrong(
            _pgcl_code("sorted(scls)[3]"),
            "That's the third-largest: only three nodes have reached it. You need the fourth-largest. "
            "`sorted` puts the smallest first, unless you add `reverse=True`.",
        ),
        "the-fifth": Wrong(
            _pgcl_code("sorted(scls, reverse=True)[4]"),
            "That's the fifth-largest: five nodes have reached it, and four are enough. Python counts from 0, and "
            "a node that's exactly at a position has reached it.",
        ),
        "constant": Wrong(
            _pgcl_code("{90: 90, 50: 30, 7: 9}.get(scls[0], 0)"),
            "Your function is right for the three examples, but it must find the fourth-largest of any six numbers.",
        ),
    },
    variables=("mine", "others", "pgcl_trials"),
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
    """Check that the learner's function returns the PGCL for three fixed cases and for the live SCLs."""
    require_available(require_cluster(region, CLUSTER))
    live_answer = read_number(evidence, "mine")
    case_answers = read_case_results(evidence, "others")
    mismatches = [
        (scls, answer)
        for scls, answer in zip(SCL_CASES, case_answers, strict=False)
        if answer != lsn.protection_group_complete_lsn(scls)
    ]
    seen = (
        "For {}, the function returns {:g}.".format(*mismatches[0])
        if mismatches
        else f"`others` is {case_answers}."
    )
    wrong_rules: dict[str, Callable[[list[int]], int]] = {
        "the-lowest": min,
        "the-highest": max,
        "only-three": lambda scls: sorted(scls)[3],
        "the-fifth": lambda scls: sorted(scls)[1],
    }
    for name, rule in wrong_rules.items():
        if case_answers == [rule(scls) for scls in SCL_CASES]:
            raise Mistake(name, seen, "The highest position that four have reached.")
    if case_answers != [lsn.protection_group_complete_lsn(scls) for scls in SCL_CASES]:
        raise Mistake(
            "other-rule",
            seen,
            "The highest position that four have reached.",
            "Sort the six from largest to smallest, and count down to the fourth.",
        )
    verify_random_cases(evidence, "pgcl_trials", "pgcl", lsn.protection_group_complete_lsn)
    if nodes_down_now(region) != PAUSED_NODES:
        raise Mistake(
            "not-paused",
            f"Nodes that are down: {format_names(nodes_down_now(region))}.",
            f"{format_names(PAUSED_NODES)} are paused.",
            "Your function is right. Run the cell that pauses these nodes, then the cell that tests your function, and "
            "then this check.",
        )
    scl_by_node = dict(
        query_writer(region, "select storage_node, (scl - '0/0')::bigint from aurora_lab_storage_nodes()")
    )
    expected_pgcl = lsn.protection_group_complete_lsn(scl_by_node.values())
    # After a node has been paused for a minute, the region reads the node's LSN from its files. That value is only
    # accurate to eight bytes.
    if abs(live_answer - expected_pgcl) > 16:
        raise Mistake(
            "other-moment",
            f"`mine` is {live_answer:.0f}.",
            f"The PGCL is now {expected_pgcl}.",
            "Run the cell that tests your function again, and then this check.",
        )
    ahead = sorted(node for node, scl in scl_by_node.items() if scl > expected_pgcl)
    return Passed(
        f"The PGCL is {expected_pgcl}, the position of {SLOW_NODE}. Only {len(ahead)} nodes are ahead of it: "
        f"{format_names(ahead)}."
    )
