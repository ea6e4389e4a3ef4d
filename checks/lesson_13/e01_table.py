from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, read_dict
from .common import CANDIDATES, RULES, parse_candidates

MISTAKE_BY_LINE = {
    "foreign keys": "as-it-was",
    "scale to zero": "never-sleeps",
    "in-place rewind": "backtrack-for-all",
    "survives a Region outage": "one-region",
}
"""The mistake's name for each line that is wrong in the colleague's table."""

_ORIGINAL_LINES = {
    "foreign keys": "rds rds-mysql aurora aurora-mysql global global-mysql",
    "scale to zero": "dsql",
    "in-place rewind": "aurora aurora-mysql",
    "survives a Region outage": "global dsql",
}


def _feature_table_code(unfixed_line: str) -> str:
    """Return a cell in which all lines of the table are corrected except one."""
    correct = {requirement: " ".join(sorted(rule.candidates)) for requirement, rule in RULES.items()}
    return f"can = {correct | {unfixed_line: _ORIGINAL_LINES[unfixed_line]}!r}\n"


@exercise(
    "13.1",
    "Fix the table",
    only_computes=True,
    hints=[
        "Take one line at a time, and ask for each name in `CANDIDATES` whether it meets that requirement by itself.",
        "Three of the lines leave out candidates, and one has an extra name. `CANDIDATES` says what the names mean.",
        "Every candidate has foreign keys. Both single-Region Aurora engines and DSQL scale to zero. Only one "
        "candidate can rewind in place. Every candidate with two Regions survives a Region outage.",
    ],
    wrong={
        "as-it-was": Wrong(
            _feature_table_code("foreign keys"),
            "All of them have foreign keys: DSQL was the last to get them, in August 2026 [10.20].",
        ),
        "never-sleeps": Wrong(
            _feature_table_code("scale to zero"),
            "Serverless v2 pauses when its minimum is 0 [5.14], with either engine [5.2], but not in a global database "
            "[5.18]. For an idle DSQL cluster, you pay only for storage [10.34]. The two RDS candidates keep running.",
        ),
        "backtrack-for-all": Wrong(
            _feature_table_code("in-place rewind"),
            "Rewinding in place is called Backtrack, and only Aurora MySQL has it [11.10]. It isn't offered in a "
            "global database [9.14].",
        ),
        "one-region": Wrong(
            _feature_table_code("survives a Region outage"),
            "A Global Database has a copy in another Region, with either engine [12.10], and so does DSQL [10.32]. "
            "The other candidates are in one Region. RDS can have a read replica in another [12.15], but the two RDS "
            "candidates only have a standby.",
        ),
    },
    variables=("can",),
    prediction=Prediction(
        "abc",
        "b",
        "A DSQL transaction can change at most 3,000 rows [10.11]. DSQL has had foreign keys since August 2026 "
        "[10.20].",
        tempting="**a**. It was true until recently, and most articles still say so.",
        ask="How do you find out whether a comparison is still true?",
    ),
)
def check_feature_table(_region: RegionView, evidence: Evidence) -> Passed:
    """Check that each line of the table lists exactly the candidates that meet its requirement."""
    table = read_dict(evidence, "can")
    candidates: dict[str, set[str]] = {}
    for requirement in RULES:
        line = table.get(requirement)
        if not isinstance(line, str | list):
            raise Mistake(
                "no-line",
                f"In `can`, the line {requirement!r} is {'missing' if line is None else repr(line)[:100]}.",
                "A dictionary that maps each requirement to a string of names.",
                "Keep `can = CORRECT_LINES | {…}` as it was, and change only the names on its four lines.",
            )
        candidates[requirement] = parse_candidates(line)
        if unknown := candidates[requirement] - set(CANDIDATES):
            raise Mistake(
                "no-candidate",
                f"The line {requirement!r} has {format_names(unknown)}.",
                f"Only these names, spelled like this: {', '.join(CANDIDATES)}.",
                "`choose` looks for exactly these names in the next part.",
            )
    wrong_lines = [
        requirement for requirement, rule in RULES.items() if candidates[requirement] != rule.candidates
    ]
    if not wrong_lines:
        return Passed(f"All {len(RULES)} lines match the facts.")
    first_wrong_line = wrong_lines[0]
    raise Mistake(
        MISTAKE_BY_LINE.get(first_wrong_line, "spoiled"),
        f"{len(RULES) - len(wrong_lines)} of the {len(RULES)} lines are right. The line {first_wrong_line!r} isn't: it "
        f"lists {format_names(candidates[first_wrong_line])}.",
        "On each line, every candidate that meets the requirement, according to the facts above.",
        f"This line was right before. {RULES[first_wrong_line].explanation}",
    )
