from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .looks import COPY, NIGHT, SHOP, all_orders, available, orders, the_database

MORNING = (401, 410)

_MORNING = 'lab.fault("az", zone, "undo")\nwait_for("rds-shop")\n'
_NO_NIGHT = """
ask(COPY, "delete from orders where id between 301 and 400")
ask(SHOP, "delete from orders where id > 400")
"""


@exercise(
    "02.5",
    "Repair it",
    hints=[
        "Both databases are running, and you can connect to both. Read from one, write to the other.",
        "`ask(SHOP, ...)` returns a list of rows, each with an id and a time. For each row, run one `insert` in "
        "`COPY`, with two values.",
        "Nearly all of it:\n"
        'lab.fault("az", zone, "undo")\n'
        'wait_for("rds-shop")\n'
        'for order, at in ask(SHOP, "select id, at from orders where id between ..."):\n'
        '    ask(COPY, "insert into orders values (%s, %s)", ...)',
    ],
    wrong={
        "still-missing": Wrong(
            _MORNING + 'print(missing(SHOP, 301, 410), missing(COPY, 301, 410), "and now I wait")\n',
            "Nothing flows between the two by itself. Read the orders from rds-shop, and insert them "
            "into rds-copy.",
            _NO_NIGHT,
        ),
        "partly-copied": Wrong(
            _MORNING
            + """
for row in ask(SHOP, "select id, at from orders where id > 300 and id < 400"):
    ask(COPY, "insert into orders values (%s, %s)", *row)
""",
            "Does your query include both 301 and 400? Did the cell run to the end? To copy the rest without "
            "tripping over the others, end your `insert` with `on conflict do nothing`.",
            _NO_NIGHT,
        ),
        "sold-again": Wrong(
            _MORNING + "take_orders(COPY, 301, 400)\n",
            "The numbers are there, but the times aren't the ones in rds-shop. They should match to the microsecond. "
            "Delete these orders in rds-copy, and copy the rows with both columns, unchanged.",
            _NO_NIGHT,
        ),
        "wrong-way": Wrong(
            _MORNING
            + """
for row in ask(COPY, "select id, at from orders where id > 400"):
    ask(SHOP, "insert into orders values (%s, %s)", *row)
""",
            "The register sells on rds-copy now, so that's where the orders have to go. Delete orders 401 and up in "
            "rds-shop, and copy the other way.",
            _NO_NIGHT,
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "Once it's promoted, a read replica is a standalone instance. Nothing flows between the two anymore.",
        tempting="**b**. After a failover, the old machine usually joins again as the second one.",
        ask="Two databases, each with orders that the other one lacks. How would you merge yours?",
        question="`rds-shop` failed, and you promoted its read replica, `rds-copy`, which didn't have the last "
        "100 orders. What does `rds-shop` do when it's back?",
    ),
)
def check_repair(region: RegionView, _evidence: Evidence) -> Passed:
    """rds-copy has the lost orders with their own moments, and rds-shop is as it was."""
    available(the_database(region, SHOP))
    evidence = all_orders(region, SHOP, *NIGHT)
    strange = orders(region, SHOP, *MORNING)
    if strange:
        raise Mistake(
            "wrong-way", f"`{SHOP}` has {len(strange)} of the morning's orders.", f"`{SHOP}` the way it was."
        )
    there = orders(region, COPY, NIGHT[0], MORNING[1])
    if lost := sorted(evidence.keys() - there.keys()):
        raise Mistake(
            "still-missing" if len(lost) == len(evidence) else "partly-copied",
            f"`{COPY}` lacks {len(lost)} of orders 301 to 400, starting with order {lost[0]}.",
            "None are missing.",
        )
    if gone := [order for order in range(MORNING[0], MORNING[1] + 1) if order not in there]:
        raise Mistake(
            "no-morning",
            f"`{COPY}` has the night's orders, but lacks {len(gone)} of the morning's, 401 to 410.",
            "None are missing.",
            "rds-shop never had those, so you can't copy them. Did a `delete` go too far? Take them again: "
            "`take_orders(COPY, 401, 410)`.",
        )
    late = [order for order, at in evidence.items() if there[order] != at]
    if late:
        raise Mistake(
            "sold-again",
            f"{len(late)} of them have a different time in `{COPY}` than in `{SHOP}`.",
            "Each order with the time when it was taken.",
        )
    return Passed(f"{COPY} has every order from the night and the morning; {SHOP} has none from the morning.")
