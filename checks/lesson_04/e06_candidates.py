from collections.abc import Callable

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..common import decode_literal
from .common import verify_random_cases

CANDIDATES = [
    (3, 2, 2),
    (3, 3, 1),
    (6, 4, 2),
    (6, 4, 3),
    (6, 4, 4),
    (6, 5, 2),
    (9, 5, 5),
    (9, 6, 4),
    (9, 7, 3),
    (12, 6, 7),
]

_Rule = Callable[[int, int, int], bool]
_RULES: tuple[_Rule, ...] = (
    lambda v, vw, vr: vr + vw > v,
    lambda v, vw, _: 2 * vw > v,
    lambda v, vw, _: v - v // 3 >= vw,
    lambda v, _, vr: v - v // 3 - 1 >= vr,
)
_STRICT_RULES: tuple[_Rule, ...] = (lambda v, vw, _: v - v // 3 > vw, lambda v, _, vr: v - v // 3 - 1 > vr)
"""Rules 3 and 4, wrongly written with `>`."""
_TWO_PER_AZ_RULE: _Rule = lambda v, vw, _: v - 2 >= vw  # noqa: E731 - a lambda like the other rules
"""Rule 3, wrongly assuming two copies in each AZ whatever the total."""


def _filter_candidates_code(rule: str) -> str:
    return f"""
def good(v, vw, vr):
    left = v - v // 3
    return {rule}
"""


@exercise(
    "04.6",
    "Apply four quorum rules",
    only_computes=True,
    hints=[
        "Each rule is one comparison. If each AZ has a third of the copies, how many are left with one AZ down?",
        "`left = v - v // 3`. Rule 3 compares `left` with `vw`, and rule 4 compares `left - 1` with `vr`. Join all "
        "four with `and`.",
        "Fill in the rest:\nleft = v - v // 3\nreturn vr + vw > v and vw > v / 2 and left >= ... and ... >= vr",
    ],
    wrong={
        "reads-miss-writes": Wrong(
            _filter_candidates_code("vw > v / 2 and left >= vw and left - 1 >= vr"),
            "If a write needs 4 of six copies and a read needs 2, the read could ask exactly the two that the write "
            "skipped. Rule 1 forbids that.",
        ),
        "writes-miss-writes": Wrong(
            _filter_candidates_code("vr + vw > v and left >= vw and left - 1 >= vr"),
            "If a write needs only 6 of 12 copies, two writes can go to two halves that know nothing about each other. "
            "Rule 2 forbids that.",
        ),
        "no-writes-without-an-az": Wrong(
            _filter_candidates_code("vr + vw > v and vw > v / 2 and left - 1 >= vr"),
            "You kept candidates that can't write when an AZ is down. Compare `left` with `vw`: rule 3.",
        ),
        "no-reads-at-an-az-and-one": Wrong(
            _filter_candidates_code("vr + vw > v and vw > v / 2 and left >= vw"),
            (
                "You kept a candidate with three copies, where a read needs two. After losing an AZ and one more "
                "copy, only one is left, which is no read quorum. Compare `left - 1` with `vr`: rule 4."
            ),
        ),
        "an-az-has-two": Wrong(
            _filter_candidates_code("vr + vw > v and vw > v / 2 and v - 2 >= vw and left - 1 >= vr"),
            "(9, 7, 3) can't write with an AZ down. With six copies, an AZ has two of them, but with nine, it has "
            "three. Subtract a third of the copies.",
        ),
        "more-than-enough": Wrong(
            _filter_candidates_code("vr + vw > v and vw > v / 2 and left > vw and left - 1 >= vr"),
            (
                "It's enough to have exactly the required number: with four copies left, a write that needs four can "
                "succeed. Use `>=` in rules 3 and 4."
            ),
        ),
        "constant": Wrong(
            _filter_candidates_code("(v, vw, vr) in [(6, 4, 3), (9, 5, 5), (9, 6, 4)]"),
            "Your function is right for the ten designs, but it must apply the four rules to any design.",
        ),
    },
    variables=("kept", "quorum_trials"),
    prediction=Prediction(
        "abc",
        "b",
        "One copy is left, and both quorums need two. Of six copies, three would be left: enough to recover the "
        "volume, and to rebuild the others [1.5].",
        tempting="**a**. That's how it is with six copies, so you'd expect the same from three.",
        ask="What do you get for three more copies, in one sentence that a manager would understand?",
        question="Aurora keeps six copies, two in each of three AZs. Suppose it kept only three, one in each AZ, and "
        "needed two of them to write and two to read. An AZ is down, and then one more copy is lost. Which "
        "quorums are left?",
    ),
)
def check_quorum_candidates(_region: RegionView, evidence: Evidence) -> Passed:
    """Check that the answer lists exactly the candidates that satisfy all four rules.

    Omitting any one rule gives a different set, which identifies the learner's mistake.
    """
    try:
        rows = (
            row.values() if isinstance(row, dict) else row for row in decode_literal(need(evidence, "kept"))
        )
        answer = {(int(v), int(vw), int(vr)) for v, vw, vr in rows}
    except TypeError, ValueError, OverflowError:
        raise Mistake(
            "not-candidates",
            "`kept` isn't a list of candidates.",
            "Some of CANDIDATES.",
            "Run the cell below your answer unchanged. It sets `kept`.",
        ) from None
    seen = f"`good` accepts {', '.join(map(str, sorted(answer))) or 'none of the designs'}."
    expected = _valid_candidates()
    if answer == expected:
        verify_random_cases(
            evidence, "quorum_trials", "good", lambda *design: all(rule(*design) for rule in _RULES)
        )
        return Passed(
            f"{seen} The smallest has {min(answer)[0]} copies, and a write quorum of {min(answer)[1]}."
        )
    for name, omitted_index in {
        "reads-miss-writes": 0,
        "writes-miss-writes": 1,
        "no-writes-without-an-az": 2,
        "no-reads-at-an-az-and-one": 3,
    }.items():
        if answer == _valid_candidates(omitted_index):
            raise Mistake(name, seen, "The candidates that follow all four rules.")
    if answer == _valid_candidates(2, _TWO_PER_AZ_RULE):
        raise Mistake("an-az-has-two", seen, "The candidates that follow all four rules.")
    if answer in (_valid_candidates(2, _STRICT_RULES[0]), _valid_candidates(3, _STRICT_RULES[1])):
        raise Mistake("more-than-enough", seen, "The candidates that follow all four rules.")
    if not answer:
        explanation = (
            "Does `good` have a `return`? And do rules 3 and 4 compare with `>=`? Exactly the required number of "
            "copies is enough. Try it by hand: `good(6, 4, 3)` follows all four rules."
        )
    elif extra := sorted((answer - expected) & set(CANDIDATES)):
        broken_rule = next(number for number, rule in enumerate(_RULES, 1) if not rule(*extra[0]))
        explanation = f"{extra[0]} breaks rule {broken_rule}. Why does `good{extra[0]}` let it through?"
    elif dropped := sorted(expected - answer):
        explanation = f"{dropped[0]} follows all four rules. Which comparison in `good{dropped[0]}` is false?"
    else:
        explanation = "Some of these aren't among the `CANDIDATES`. Leave that list as it was."
    raise Mistake("other-candidates", seen, "The candidates that follow all four rules.", explanation)


def _valid_candidates(omitted_index: int | None = None, *replacements: _Rule) -> set[tuple[int, int, int]]:
    """Return the candidates that satisfy the rules, optionally with one rule omitted or replaced."""
    rules = [rule for index, rule in enumerate(_RULES) if index != omitted_index] + list(replacements)
    return {candidate for candidate in CANDIDATES if all(rule(*candidate) for rule in rules)}
