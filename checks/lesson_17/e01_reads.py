import re

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

LETTERS, WRITER_READS = frozenset("abcde"), frozenset("be")


@exercise(
    "17.1",
    "Sort the reads",
    leaves="",
    hints=[
        "For each read, imagine that it's from a second ago. Does anybody lose money?",
        "A read that only shows something can be a moment late. A read that decides something can't.",
        "There are two: one decides whether to take a bid, and the other who has to pay.",
    ],
    wrong={
        "too-many": Wrong(
            'from_writer = "b d e"\n',
            "Not all of these decide something. If a read only shows something, nobody notices that it's a moment "
            "late. That's what readers are for.",
        ),
        "too-old": Wrong(
            'from_writer = "b"\n',
            (
                "Right so far, but one read is missing. If it's a moment out of date, it misses the last bid, and "
                "the house does something that it can't take back."
            ),
        ),
        "other-way-round": Wrong(
            'from_writer = "a c d"\n',
            "Each of those can go to a reader. Which reads decide something?",
        ),
    },
    variables=("from_writer",),
    prediction=Prediction(
        "abc",
        "c",
        "The volume is the same, but each reader has a cache of its own, and that's a moment behind. A program that "
        "looks right away is too early.",
        tempting="**a**. There's only one copy of the table, so what could be out of date?",
        ask="Which of your pages shows people what they've just done?",
        question="A customer bids, and their page reads the bids right afterward, through the reader endpoint. "
        "A hundred customers do this. How many see their own bid?",
    ),
)
def check_reads_from_writer(_region: RegionView, evidence: Evidence) -> Passed:
    """Check that `from_writer` lists exactly the two reads that a decision depends on."""
    value = need(evidence, "from_writer")
    text = " ".join(map(str, value)) if isinstance(value, list) else str(value)
    letters = {letter for letter in re.sub(r"\band\b", "", text.lower()) if letter.isalnum()}
    if not letters or not letters <= LETTERS:
        raise Mistake(
            "no-letters",
            f"`from_writer` is {text[:60]!r}.",
            'Letters from the table, as in `"a c"`.',
            "Write the letters into one string.",
        )
    seen = f"From the writer: {', '.join(sorted(letters))}."
    if not letters & WRITER_READS:
        raise Mistake("other-way-round", seen, "The reads that decide something.")
    if letters - WRITER_READS:
        raise Mistake("too-many", seen, "Only the reads that decide something.")
    if letters != WRITER_READS:
        raise Mistake("too-old", seen, "All reads that decide something.")
    return Passed(f"{seen} The others only show something, and a moment's lag doesn't matter.")
