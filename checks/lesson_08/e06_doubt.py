from collections import Counter

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..looks import as_number, mapping, meant, names, words
from .looks import rows

DOUBTED = range(601, 605)

_AS_THE_CRASH_LEFT_IT = "ask(\"delete from ticket where paid = 'later'\")\n"
_LOOK = 'there = [car for (car,) in ask("select car from ticket")]\n'


@exercise(
    "08.6",
    "Find out, then finish",
    leaves="",
    hints=[
        "The errors don't tell you, but the table does.",
        '`ask("select car from ticket")` returns rows with one column, like `[(601,), ...]`. Look first, then add.',
        "Nearly all of it:\n"
        'there = [car for (car,) in ask("select car from ticket")]\n'
        "stored = {car: car in there for car in range(601, 605)}\n"
        "for car in stored:\n"
        "    if ...:\n"
        "        pay_later(car)",
    ],
    wrong={
        "twice": Wrong(
            _LOOK
            + "stored = {car: car in there for car in range(601, 605)}\nfor car in stored:\n    pay_later(car)\n",
            "An error doesn't mean that nothing was done: two of the commits are there. Add only what's missing. (Are "
            "you looking for a car among the rows? A row is a tuple: `(601,)`, not `601`.)",
            _AS_THE_CRASH_LEFT_IT,
        ),
        "missing": Wrong(
            _LOOK + "stored = {car: car in there for car in range(601, 605)}\n",
            "They're still missing. Check that `stored` tells them from the others, and call `pay_later` only for the "
            "missing ones. (A row is a tuple: `(601,)`, not `601`.)",
            _AS_THE_CRASH_LEFT_IT,
        ),
        "other-answer": Wrong(
            "stored = {car: False for car in range(601, 605)}\n"
            + _LOOK
            + "for car in stored:\n    if car not in there:\n        pay_later(car)\n",
            "The table is right. But `stored` should say what was there before you added anything: ask the table, not "
            "the errors.",
            _AS_THE_CRASH_LEFT_IT,
        ),
    },
    variables=("stored",),
    prediction=Prediction(
        "abc",
        "c",
        "Two commits had reached the storage nodes, and two had never been sent. To the client, all four looked the "
        "same.",
        tempting="**a**. An error means that it didn't work. Except when it means that nobody knows.",
        ask="What does your program tell the customer at this moment?",
        question="Four programs each send `COMMIT`, and the writer dies. For two of them, it dies before the "
        "commit has arrived; for the other two, after the commit has reached the storage nodes, but before the "
        "answer. All four get an error. How many of their rows are in the table afterward?",
    ),
)
def check_doubt(region: RegionView, evidence: Evidence) -> Passed:
    """Each of the four is there once; what was stored by the interrupted commits is known."""
    found = [(int(car), str(paid)) for car, paid in rows(region, "select car, paid from ticket")]
    count = Counter(car for car, _ in found)
    twice = [str(car) for car in DOUBTED if count[car] > 1]
    missing = [str(car) for car in DOUBTED if not count[car]]
    kept = {str(car) for car, paid in found if paid == "at the gate"}
    told = meant(need(evidence, "stored"))
    if twice:
        raise Mistake("twice", f"Twice in `ticket`: {names(twice)}.", "Each of the four, once.")
    if missing:
        raise Mistake("missing", f"Not in `ticket`: {names(missing)}.", "Each of the four, once.")
    if isinstance(told, list) and told and all(isinstance(item, list) and len(item) == 2 for item in told):
        told = mapping(evidence, "stored")
    if isinstance(told, dict):
        told_there = {str(car) for car in told if as_number(told[car], f"stored[{car}]") == 1}
    else:
        told_there = set(words(evidence, "stored"))
    if told_there != kept:
        raise Mistake(
            "other-answer",
            f"`stored` is {str(told)[:100]}. Before you added anything, the table had {names(kept)}.",
            "What was there before you added anything.",
        )
    return Passed(
        f"{names(kept)} had been committed, but the answer got lost. The other two hadn't. Now each is there once."
    )
