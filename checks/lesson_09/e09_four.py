from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import read_number_dict
from .common import CORRECT, MONTH_HOURS, classify_amount, format_dollars, unit_price

ADVICE_BY_TEAM = {
    "A": "What's the total size of the snapshots, in GB? The price is already per month.",
    "B": f"How many vCPUs do the two instances have in total? Each is billed for {MONTH_HOURS} hours.",
    "C": f"How many fewer ACUs would the two readers use together? Each is billed for {MONTH_HOURS} hours.",
    "D": "How many GB are transferred in a month, counting both directions? Each GB is billed once.",
}
"""Shown for an amount that matches no known error."""


def _savings_code(
    a: str = "1095 * 500 * 0.021",
    b: str = "2 * 8 * 0.10 * MONTH",
    c: str = "2 * (6 - 0.5) * 0.12 * MONTH",
    d: str = "10_000 * 0.01",
) -> str:
    return f'savings = {{"A": {a}, "B": {b}, "C": {c}, "D": {d}}}\n'


@exercise(
    "09.9",
    "Calculate the savings",
    needs=(),
    only_computes=True,
    hints=[
        "Each one is a single multiplication. Watch the units: GB, vCPU-hours, ACU-hours, GB in each direction.",
        "A: every snapshot counts as a full 500 GB. B: the vCPUs of both instances. C: two readers, at 6 ACUs each "
        "now, and 0.5 afterward. D: both directions.",
        'savings = {\n    "A": 1095 * 500 * ...,\n    "B": 2 * 8 * ... * MONTH,\n'
        '    "C": 2 * (6 - ...) * 0.12 * MONTH,\n    "D": (5000 + ...) * 0.01,\n}',
    ],
    wrong={
        "incremental": Wrong(
            _savings_code(a="500 * 0.021"),
            "That's the price of one snapshot. Each of the 1,095 is billed as a full copy, however little has "
            "changed.",
        ),
        "by-the-instance": Wrong(
            _savings_code(b="2 * 0.10 * MONTH"),
            "Extended Support is charged per vCPU-hour, and each of these instances has eight vCPUs.",
        ),
        "writer-only": Wrong(
            _savings_code(b="8 * 0.10 * MONTH"),
            "Extended Support applies to readers, too. Count the vCPUs of both instances.",
        ),
        "all-of-the-readers": Wrong(
            _savings_code(c="2 * 6 * 0.12 * MONTH"),
            "In tier 15, the readers are small, but they still exist: each stays at the minimum of 0.5 ACU. Subtract "
            "that.",
        ),
        "what-is-left": Wrong(
            _savings_code(c="2 * 0.5 * 0.12 * MONTH"),
            "That's what the two readers would still cost. Subtract it from what they cost today.",
        ),
        "one-reader": Wrong(
            _savings_code(c="(6 - 0.5) * 0.12 * MONTH"),
            "That's what one reader would save, and C has two.",
        ),
        "one-way": Wrong(
            _savings_code(d="5_000 * 0.01"),
            "Traffic between AZs is charged in both directions: to the writer, and back.",
        ),
    },
    variables=("savings",),
    prediction=Prediction(
        "abc",
        "b",
        "Readers in tier 0 or 1 scale with the writer, so that they can take over right away [5.8], and tier 1 is the "
        "default [5.9]. Two of them triple the compute cost.",
        tempting="**a**. People expect an idle instance to cost the minimum.",
        ask="What do you get for the money? When is it worth it?",
        question="A serverless writer is using 6 ACUs. Its two readers have the default tier, 1, and nobody "
        "queries them. How many ACUs does each of them use?",
    ),
)
def check_four_savings(_region: RegionView, evidence: Evidence) -> Passed:
    """Check that the monthly savings of the four teams match the price book."""
    savings = read_number_dict(evidence, "savings", "A", "B", "C", "D")
    backup_price = unit_price("backup")
    acu_price = unit_price("acu.standard")
    vcpu_price = unit_price("support.years-1-2.vcpu")
    cross_az_price = unit_price("transfer.cross-az")
    correct = {
        "A": 1095 * 500 * backup_price,
        "B": 2 * 8 * vcpu_price * MONTH_HOURS,
        "C": 2 * (6 - 0.5) * acu_price * MONTH_HOURS,
        "D": 10_000 * cross_az_price,
    }
    known_errors = {
        "A": {"incremental": 500 * backup_price},
        "B": {"by-the-instance": 2 * vcpu_price * MONTH_HOURS, "writer-only": 8 * vcpu_price * MONTH_HOURS},
        "C": {
            "all-of-the-readers": 2 * 6 * acu_price * MONTH_HOURS,
            "what-is-left": 2 * 0.5 * acu_price * MONTH_HOURS,
            "one-reader": (6 - 0.5) * acu_price * MONTH_HOURS,
        },
        "D": {"one-way": 5_000 * cross_az_price},
    }
    for team, amount in correct.items():
        if (outcome := classify_amount(savings[team], amount, known_errors[team])) != CORRECT:
            raise Mistake(
                outcome,
                f"For team {team}, you have {format_dollars(savings[team])} a month.",
                "What the team could save in a month.",
                ADVICE_BY_TEAM[team],
            )
    return Passed(
        " ".join(f"Team {team} saves {format_dollars(amount)} a month." for team, amount in correct.items())
    )
