from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.pizzeria_schema import INDEX_STATUS_SQL, LOOKUP_COLUMNS

from .common import (
    query_writer,
    require_incident,
    require_instances_unchanged,
    require_no_program_errors,
    verify_cause,
)

_NAME_CAUSE = 'cause_1 = "CPU", "vouchers"\n'
_RESTART_INCIDENT = "pizza.incident(1, seed=16)\n"


def _resize_instance_code(instance_class: str) -> str:
    return f"""
rds.modify_db_instance(
    DBInstanceIdentifier="pizza-1", DBInstanceClass="{instance_class}", ApplyImmediately=True)
pizza.settle()
"""


@exercise(
    "16.1",
    "Everything is slow",
    leaves="",
    hints=[
        (
            "The largest area in the plot is the wait. Below the plot, the statement with the most load shows which "
            "column it searches. The text above says which program uses that column."
        ),
        "PostgreSQL can build an index without locking anybody out. It takes one more word after `create index`.",
        'Nearly all of it:\ncause_1 = "CPU", "..."\npizza.ask("create index concurrently on orders (...)")',
    ],
    wrong={
        "bigger": Wrong(
            _NAME_CAUSE + _resize_instance_code("db.r6g.4xlarge"),
            "The caller wanted a bigger instance. But on any class, a lookup without an index reads the whole "
            "table. Change the class back, run the cell with `pizza.incident` again, and build an index.",
            _resize_instance_code("db.t4g.medium") + _RESTART_INCIDENT,
        ),
        "locked-out": Wrong(
            _NAME_CAUSE + 'pizza.ask("create index on orders (voucher)")\n',
            "Here that took a moment. On a table that's a thousand times as large, the pizzeria would have closed for "
            "the evening. `drop index` removes it; then build it again, with the word `concurrently` after `create "
            "index`.",
            _RESTART_INCIDENT,
        ),
        "still-reads-all": Wrong(
            _NAME_CAUSE + 'pizza.ask("create index concurrently on orders (price)")\n',
            "The statement with the most load says which column it looks for, after `where`. The index has to "
            "begin with that column. If you've tried to build it, did your cell end with an error?",
            _RESTART_INCIDENT,
        ),
    },
    variables=("cause_1",),
    prediction=Prediction(
        "abc",
        "c",
        "The table fits into memory, so nothing has to be fetched. Reading 60,000 rows for each lookup is work, and "
        "work is CPU.",
        tempting="**a**. A missing index sounds like a slow disk. That's what it used to mean, before everything fit "
        "into memory.",
        ask="Which of your queries has become slower every month, without anybody changing it?",
        question="In a pizzeria's database, a program keeps looking up old orders, in a table with 60,000 rows. "
        "Somebody forgot the index it needs. Meanwhile, the tills store new orders in the same table. What will "
        "most of the database's load be?",
    ),
)
def check_missing_index_fixed(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the lookups use an index, and that it was built without blocking writes."""
    incident = require_incident(region, 1)
    wait_event = verify_cause(region, incident, evidence, "cause_1")
    require_instances_unchanged(region, incident)
    column = LOOKUP_COLUMNS[incident.culprit]
    plan = " ".join(
        str(line) for (line,) in query_writer(region, f"explain select * from orders where {column} = 7")
    )
    indexes = query_writer(region, INDEX_STATUS_SQL, column)
    if "Seq Scan" in plan:
        seen = f"Each lookup of {incident.culprit} still reads the whole table."
        expected = f"An index on `orders` that finds a {column}."
        if not indexes:
            raise Mistake("still-reads-all", seen, expected)
        name, valid, _ = indexes[0]
        raise Mistake(
            "useless-index",
            f"{seen} There's an index, {name}, but it {'is not used' if valid else 'is not valid'}.",
            expected,
            "Does it have a `where`, or is it of another kind than the usual one? Drop it, and build an ordinary one."
            if valid
            else "If building an index fails or is interrupted, the unfinished index stays there, and is of no use. "
            "Drop it, and build it again.",
        )
    if blocking_builds := [name for name, _, concurrently in indexes if not concurrently]:
        raise Mistake(
            "locked-out",
            f"While {blocking_builds[0]} was built, no till could store an order.",
            "An index that's built while the tills are selling.",
        )
    require_no_program_errors(region)
    return Passed(
        f"{wait_event}, because of {incident.culprit}. Its lookups use an index now, and the tills never had to stop."
    )
