from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names
from .common import query_writer

CARS = range(501, 561)

_DELETE_PASSAGES = 'settle()\nask("delete from passage")\n'


def _record_cars_code(on_error: str) -> str:
    return f"""
settle()
ask("delete from passage")
session = driver()
session.cursor().execute(NORTH)
for car in range(501, 561):
    if car == 530:
        kill()
    try:
        session.cursor().execute(PASS, [car])
    except FailoverSuccessError as error:
{on_error}
session.close()
"""


@exercise(
    "08.5",
    "Find the mistakes",
    leaves="",
    hints=[
        "The error says that the connection has changed, and that you should set up the session again. And the car "
        "that was going through at that moment: was it recorded?",
        "The new session doesn't know its gate, and you can't be sure that the interrupted statement was stored. "
        "`PASS` is safe to run twice. Do both in the `except` part, on the same `session`.",
        "Nearly all of it:\n"
        "    except FailoverSuccessError as error:\n"
        "        session.cursor().execute(NORTH)\n"
        "        session.cursor().execute(..., [car])",
    ],
    wrong={
        "gate-lost": Wrong(
            _record_cars_code("        session.cursor().execute(PASS, [car])"),
            "No car is missing. But the new session doesn't know its gate: whatever you set in the old session, you "
            "have to set again, and before the next statement.",
            _DELETE_PASSAGES,
        ),
        "car-lost": Wrong(
            _record_cars_code("        session.cursor().execute(NORTH)"),
            "This car's statement hit the error, and was never stored: run it again. (With `PASS`, that would be safe "
            "even if it had been stored.) Before that, tell the new session its gate.",
            _DELETE_PASSAGES,
        ),
        "stopped": Wrong(
            _record_cars_code("        break"),
            "The driver already has a working connection, but the script stops. Keep going with the same `session`.",
            _DELETE_PASSAGES,
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "The driver already has a new connection, but without the old session's settings. It raises an error to tell "
        "you [7.15].",
        tempting="**a**. It's true of every other driver.",
        ask="What does your application set on a connection right after opening it?",
        question="A program uses a driver that knows Aurora and follows a failover. At the start, it has told "
        "its session who it is: `set toll.gate = 'north'`. The writer dies. What happens to the program's "
        "connection?",
    ),
)
def check_failover_driver(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that all cars were recorded, by two instances, and that each row has its gate."""
    rows = query_writer(
        region,
        "select car, coalesce(gate, ''), taken_by from passage where car between %s and %s",
        CARS[0],
        CARS[-1],
    )
    writers = {str(row[2]) for row in rows}
    missing = sorted(set(CARS) - {int(row[0]) for row in rows})
    without_gate = sorted(int(row[0]) for row in rows if row[1] != "north")
    if not rows:
        raise Mistake("no-cars", "No car has passed.", f"{len(CARS)} cars.", "Run your answer cell.")
    if len(missing) > 1:
        raise Mistake("stopped", f"{len(missing)} cars are missing, from {missing[0]} on.", "All 60 cars.")
    if missing:
        raise Mistake("car-lost", f"Car {missing[0]} is missing.", "All 60 cars.")
    if without_gate:
        raise Mistake(
            "gate-lost",
            f"Cars without a gate: {len(without_gate)}, from car {without_gate[0]} on.",
            "All of them at `north`.",
        )
    if len(writers) < 2:
        raise Mistake(
            "no-failover",
            f"All cars were recorded by {format_names(writers)}.",
            "A writer that's killed before car 530.",
            "Leave the call to `kill()` where it is.",
        )
    return Passed(
        f"{len(rows)} cars at the north gate, recorded by {format_names(writers)}. None is missing."
    )
