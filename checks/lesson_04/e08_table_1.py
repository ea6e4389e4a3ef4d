from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.quorum import AURORA_QUORUM
from aurora_lab.models.write_path import PAPER_IOS, PAPER_SECONDS, PAPER_TRANSACTIONS, Comparison, LogOnly

from ..common import read_number

RATIO_HINTS = {
    "faster": "It's Aurora's transactions, divided by MySQL's.",
    "at_database": "It's MySQL's I/Os per transaction, divided by Aurora's.",
    "at_a_node": "It's MySQL's I/Os per transaction, divided by a sixth of Aurora's.",
}


def _ratios_code(
    at_database: str = "7.4 / 0.95", at_a_node: str = "7.4 / (0.95 / 6)", most: str = "46"
) -> str:
    return f"faster = 27_378_000 / 780_000\nat_database = {at_database}\nat_a_node = {at_a_node}\nmost = {most}\n"


@exercise(
    "04.8",
    "Compute the paper's ratios",
    only_computes=True,
    hints=[
        "`faster` comes from the first column, the others from the second. Which of the two figures is larger?",
        "At the database, it's 7.4 to 0.95. One storage node gets a sixth of the 0.95. For `most`, start with 6 "
        "copies and add more until the total reaches 7.4.",
        "Fill in the rest:\n"
        "faster = 27_378_000 / ...\n"
        "at_database = 7.4 / ...\n"
        "at_a_node = 7.4 / (0.95 / ...)\n"
        "most = max(n for n in range(1, 100) if LogOnly(copies=n).ios(RATE).total < ...)",
    ],
    wrong={
        "upside-down": Wrong(
            _ratios_code(at_database="0.95 / 7.4"),
            "That ratio is inverted. Divide the larger figure by the smaller one, so that the result is above 1.",
        ),
        "divided": Wrong(
            _ratios_code(at_a_node="7.4 / 0.95 / 6"),
            "One node gets a sixth of what leaves the database, so its share is smaller and the ratio is larger. "
            "Divide 0.95 by 6 first.",
        ),
        "one-too-many": Wrong(
            _ratios_code(most="min(n for n in range(1, 100) if LogOnly(copies=n).ios(RATE).total >= 7.4)"),
            "With that many copies, Aurora already sends 7.4 I/Os or more. You want the number right before it.",
        ),
    },
    variables=("faster", "at_database", "at_a_node", "most"),
    prediction=Prediction(
        "abc",
        "c",
        "0.95 I/Os per transaction, compared with 7.4 [2.1]: only the log crosses the network, and a page is "
        "never written [2.32].",
        tempting="**a**. Six copies sound like six times the traffic.",
        ask="What does a mirrored MySQL send over the network that Aurora doesn't?",
    ),
)
def check_paper_ratios(_region: RegionView, evidence: Evidence) -> Passed:
    """Check that the ratios match Table 1 of the Aurora paper, and that `most` matches the model."""
    paper = Comparison(PAPER_IOS["mirrored MySQL"], PAPER_IOS["Aurora"])
    speedup = PAPER_TRANSACTIONS["Aurora"] / PAPER_TRANSACTIONS["mirrored MySQL"]
    answers = {name: read_number(evidence, name) for name in ("faster", "at_database", "at_a_node", "most")}
    ratios = {
        "faster": speedup,
        "at_database": paper.database_io_ratio,
        "at_a_node": paper.storage_node_io_ratio,
    }
    for name, ratio in ratios.items():
        value = answers[name]
        if abs(value - ratio) <= 0.02 * ratio:
            continue
        expected = "The ratio, from the figures in the table."
        if value and abs(1 / value - ratio) <= 0.02 * ratio:
            raise Mistake("upside-down", f"`{name}` is {value:.3g}.", expected)
        if name == "at_a_node" and abs(value - paper.database_io_ratio / AURORA_QUORUM.copies) < 0.1:
            raise Mistake("divided", f"`{name}` is {value:.3g}.", expected)
        raise Mistake(
            "other-ratio", f"`{name}` is {value:.4g}.", expected, f"{RATIO_HINTS[name]} Keep one decimal."
        )
    rate = PAPER_TRANSACTIONS["Aurora"] / PAPER_SECONDS
    ios_by_copies = {copies: LogOnly(copies=copies).ios(rate).total for copies in range(1, 100)}
    max_copies = max(copies for copies, ios in ios_by_copies.items() if ios < PAPER_IOS["mirrored MySQL"])
    if answers["most"] == max_copies + 1:
        raise Mistake(
            "one-too-many",
            f"`most` is {max_copies + 1}.",
            "The largest number of copies that stays under 7.4 I/Os.",
        )
    if answers["most"] != max_copies:
        explanation = "Try `LogOnly(copies=n).ios(RATE).total` with whole numbers for n; it grows with n."
        if answers["most"] in range(1, max_copies):
            next_copies = int(answers["most"]) + 1
            explanation = (
                f"With {next_copies} copies, it's {ios_by_copies[next_copies]:.2f}: still under 7.4. Does your "
                "search go far enough?"
            )
        raise Mistake(
            "other-most",
            f"`most` is {answers['most']:g}.",
            "The largest number of copies that stays under 7.4 I/Os.",
            explanation,
        )
    return Passed(
        f"Aurora ran {answers['faster']:.1f} times the transactions, with {answers['at_database']:.1f} times fewer "
        f"I/Os at the database, and {answers['at_a_node']:.0f} times fewer at a node. Even with {max_copies} "
        "copies, it would send fewer I/Os than MySQL."
    )
