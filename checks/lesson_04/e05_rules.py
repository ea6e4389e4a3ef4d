from collections.abc import Callable

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models import lsn as lsn_module

from .common import read_case_results, verify_random_cases

IssuedRecords = list[tuple[int, object]]
PgclByGroup = dict[object, int]
VCL_CASES: list[tuple[IssuedRecords, PgclByGroup]] = [
    ([(101, 1), (102, 2), (103, 1), (104, 2), (105, 1), (106, 2)], {1: 103, 2: 104}),
    ([(7, "A"), (8, "A"), (9, "A")], {"A": 9, "B": 3}),
    ([(1, "A"), (2, "B"), (3, "A"), (4, "A")], {"A": 4, "B": 0}),
]
VDL_CASES = [([900, 1000, 1100], 1007), ([20, 30], 30), ([5], 4)]

_DEFINE_VCL = """
def vcl(issued, pgcls):
    for lsn, group in issued:
        if lsn > pgcls[group]:
            return lsn - 1
    return lsn
"""
_DEFINE_VDL = """
def vdl(cpls, complete):
    return max([cpl for cpl in cpls if cpl <= complete], default=0)
"""


@exercise(
    "04.5",
    "Fix the VCL and the VDL",
    only_computes=True,
    hints=[
        "Start with VCL, and work through the third case on paper: all of A's records are safe, but B's record isn't. "
        "What's the last record before the first gap?",
        "Go through `issued` in order. At the first record whose LSN is above `pgcls[group]`, the log is complete up "
        "to the LSN before it. For VDL, drop the points above `complete` before you take the largest.",
        "Fill in the rest:\n"
        "for lsn, group in issued:\n"
        "    if lsn > pgcls[group]:\n"
        "        return ...\n"
        "return lsn\n"
        "and: return max([cpl for cpl in cpls if ...], default=0)",
    ],
    wrong={
        "the-minimum": Wrong(
            "def vcl(issued, pgcls):\n    return min(pgcls.values())\n" + _DEFINE_VDL,
            (
                "That's the lowest PGCL, as in the original code. In the first case, record 104 is safe, and so "
                "is everything below it. In the second, the minimum lets an idle group hold back the "
                "whole volume."
            ),
        ),
        "the-maximum": Wrong(
            "def vcl(issued, pgcls):\n    return max(pgcls.values())\n" + _DEFINE_VDL,
            "In the third case, record 2 has no quorum, yet you say the log is complete up to 4. The VCL stops at the "
            "first gap, however far ahead another group is.",
        ),
        "one-too-far": Wrong(
            _DEFINE_VCL.replace("lsn - 1", "lsn") + _DEFINE_VDL,
            "That's the first record that *isn't* covered. The log is complete up to the LSN before it.",
        ),
        "at-the-pgcl": Wrong(
            _DEFINE_VCL.replace("lsn > pgcls", "lsn >= pgcls") + _DEFINE_VDL,
            (
                "A record exactly at its group's PGCL has four copies, like 103 in the table. Only a record above "
                "the PGCL is a gap. Compare with `>`."
            ),
        ),
        "above-the-vcl": Wrong(
            _DEFINE_VCL + "def vdl(cpls, complete):\n    return max(cpls)\n",
            "1100 is above 1007: the log in between isn't complete, and a commit there could still be lost. Use only "
            "consistency points up to the VCL.",
        ),
        "strictly-below": Wrong(
            _DEFINE_VCL + _DEFINE_VDL.replace("<=", "<"),
            "The VCL is inclusive: a consistency point exactly at the VCL counts. Compare with `<=`.",
        ),
        "constant": Wrong(
            "def vcl(issued, pgcls):\n    return {101: 104, 7: 9}.get(issued[0][0], 1)\n" + _DEFINE_VDL,
            "Your functions are right for the examples, but they must apply the rules to any records.",
        ),
    },
    variables=("vcls", "vdls", "vcl_trials", "vdl_trials"),
    prediction=Prediction(
        "abc",
        "b",
        "104 is covered by its own group's PGCL, and so is every record below it; 105 isn't. This is the example "
        "from the 2018 paper. In general, the VCL is neither the minimum nor the maximum of the PGCLs [2.25].",
        tempting="**a**. The minimum looks right, because nothing after a gap should count.",
        ask="Have someone draw the two logs on the board, and mark where the first gap is.",
    ),
)
def check_vcl_and_vdl(_region: RegionView, evidence: Evidence) -> Passed:
    """Check that the learner's VCL and VDL functions are right for cases that expose common mistakes."""
    vcls = read_case_results(evidence, "vcls")
    vdls = read_case_results(evidence, "vdls")
    seen = f"For the three cases, your VCLs are {_format_numbers(vcls)}."
    expected = "The VCL for each of the three cases."
    wrong_rules: dict[str, Callable[[IssuedRecords, PgclByGroup], int]] = {
        "the-minimum": lambda _, pgcls: min(pgcls.values()),
        "the-maximum": lambda _, pgcls: max(pgcls.values()),
        "one-too-far": _first_uncovered_lsn,
        "at-the-pgcl": lambda issued, pgcls: next(lsn - 1 for lsn, group in issued if lsn >= pgcls[group]),
    }
    for name, rule in wrong_rules.items():
        if vcls == [rule(*case) for case in VCL_CASES]:
            raise Mistake(name, seen, expected)
    expected_vcls = [lsn_module.volume_complete_lsn(*case) for case in VCL_CASES]  # type: ignore[arg-type]
    if vcls != expected_vcls:
        raise Mistake(
            "other-vcl",
            seen,
            expected,
            "Go through the records in order, and stop at the first one that its own group doesn't cover.",
        )
    seen = f"For the three cases, your VDLs are {_format_numbers(vdls)}."
    expected = "The VDL for each of the three cases."
    if vdls == [max(cpls) for cpls, _ in VDL_CASES]:
        raise Mistake("above-the-vcl", seen, expected)
    if vdls == [max((cpl for cpl in cpls if cpl < complete), default=0) for cpls, complete in VDL_CASES]:
        raise Mistake("strictly-below", seen, expected)
    if vdls != [lsn_module.volume_durable_lsn(cpls, complete) for cpls, complete in VDL_CASES]:
        raise Mistake(
            "other-vdl", seen, expected, "The highest consistency point up to the VCL, or 0 if there is none."
        )
    verify_random_cases(evidence, "vcl_trials", "vcl", lsn_module.volume_complete_lsn)
    verify_random_cases(evidence, "vdl_trials", "vdl", lsn_module.volume_durable_lsn)
    return Passed(f"Your VCLs ({_format_numbers(vcls)}) and VDLs ({_format_numbers(vdls)}) are all correct.")


def _first_uncovered_lsn(issued: IssuedRecords, pgcls: PgclByGroup) -> int:
    return next((lsn for lsn, group in issued if lsn > pgcls[group]), issued[-1][0])


def _format_numbers(values: list[float]) -> str:
    return ", ".join(f"{value:g}" for value in values) or "nothing"
