from collections import Counter

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..common import decode_literal, format_names, parse_number, read_dict, read_names
from .common import query_writer

IN_DOUBT_CARS = range(601, 605)

_DELETE_LATE_PAYMENTS = "ask(\"delete from ticket where paid = 'later'\")\n"
_QUERY_CARS = 'there = [car for (car,) in ask("select car from ticket")]\n'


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
            _QUERY_CARS
            + "stored = {car: car in there for car in range(601, 605)}\nfor car in stored:\n    pay_later(car)\n",
            "An error doesn't mean that nothing was done: two of the commits are there. Add only what's missing. (Are "
            "you looking for a car among the rows? A row is a tuple: `(601,)`, not `601`.)",
            _DELETE_LATE_PAYMENTS,
        ),
        "missing": Wrong(
            _QUERY_CARS + "stored = {car: car in there for car in range(601, 605)}\n",
            (
                "These cars are still missing. Check that `stored` tells them apart from the others, and call "
                "`pay_later` only for the missing ones. (A row is a tuple: `(601,)`, not `601`.)"
            ),
            _DELETE_LATE_PAYMENTS,
        ),
        "other-answer": Wrong(
            "stored = {car: False for car in range(601, 605)}\n"
            + _QUERY_CARS
            + "for car in stored:\n    if car not in there:\n        pay_later(car)\n",
            "The table is right. But `stored` should say what was there before you added anything: ask the table, not "
            "the errors.",
            _DELETE_LATE_PAYMENTS,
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
def check_in_doubt_commits(region: RegionView, evidence: Evidence) -> Passed:
    """Check that each car is stored once, and that `stored` says which interrupted commits succeeded."""
    tickets = [(int(car), str(paid)) for car, paid in query_writer(region, "select car, paid from ticket")]
    counts = Counter(car for car, _ in tickets)
    duplicates = [str(car) for car in IN_DOUBT_CARS if counts[car] > 1]
    missing = [str(car) for car in IN_DOUBT_CARS if not counts[car]]
    committed = {str(car) for car, paid in tickets if paid == "at the gate"}
    answer = decode_literal(need(evidence, "stored"))
    if duplicates:
        raise Mistake("twice", f"Twice in `ticket`: {format_names(duplicates)}.", "Each of the four, once.")
    if missing:
        raise Mistake("missing", f"Not in `ticket`: {format_names(missing)}.", "Each of the four, once.")
    if (
        isinstance(answer, list)
        and answer
        and all(isinstance(item, list) and len(item) == 2 for item in answer)
    ):
        answer = read_dict(evidence, "stored")
    if isinstance(answer, dict):
        answered_cars = {str(car) for car in answer if parse_number(answer[car], f"stored[{car}]") == 1}
    else:
        answered_cars = set(read_names(evidence, "stored"))
    if answered_cars != committed:
        raise Mistake(
            "other-answer",
            f"`stored` is {str(answer)[:100]}. Before you added anything, the table had {format_names(committed)}.",
            "What was there before you added anything.",
        )
    return Passed(
        f"{format_names(committed)} had been committed, but the answer got lost. The other two hadn't. Now each "
        "is there once."
    )
