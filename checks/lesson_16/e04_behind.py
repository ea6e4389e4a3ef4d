from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.emulator.runtime.timeouts import wait_until

from .looks import AGAIN, LOOK_SECONDS, TRANSACTION, ask, named, nobody_harmed, same_server, the_incident

NEWEST, EACH_COMMIT = 200, 20
"""Positions of a district that are looked at, and how many of them a commit has at least."""
STORE_SECONDS = 5.0
"""Until the next position is there. The scooters send some several times a second."""


def _save(*lines: str) -> str:
    body = "\n".join(f"    {line}" for line in lines)
    return f"""
cause_4 = "XactSync", "scooters"


def save(session, positions):
{body}


pizza.deploy(scooters=save)
"""


_EACH = "for position in positions:"
_INSERT = '    session.execute("insert into positions values (%s, %s, %s)", position)'
_BEHIND = f"""
def save(session, positions):
    {_EACH}
    {_INSERT}

pizza.incident(4, seed=16, scooters=save)
"""


@exercise(
    "16.4",
    "Minutes behind",
    leaves="",
    hints=[
        "In autocommit mode, every statement is a transaction, and ends with a commit.",
        "You've seen a block in `sell` that turns several statements into one transaction.",
        "Nearly all of it:\n"
        "def save(session, positions):\n"
        "    with session.transaction():\n"
        "        ...  # the loop, as it was",
    ],
    wrong={
        "still-single": Wrong(
            _save('session.execute("set synchronous_commit = off")', _EACH, _INSERT),
            "Each commit is one more trip to the storage. Put the whole loop into one transaction. If you have, did "
            "`pizza.deploy` say that the new version is in use?",
        ),
        "lost": Wrong(
            _save(
                TRANSACTION, '    session.execute("insert into positions values (%s, %s, %s)", positions[-1])'
            ),
            "`save` gets a hundred positions at a time. Store all of them.",
        ),
        "no-commit": Wrong(
            _save('session.execute("begin")', _EACH, _INSERT),
            "Does `save` begin a transaction, and never commit it? If yours commits by now, an earlier version may "
            "have left one open: `pizza.deploy` keeps the connections. Once `save` is right, run the cell with "
            "`pizza.incident` again, and then your answer.",
            _BEHIND,
        ),
        "unlogged": Wrong(
            'pizza.ask("alter table positions set unlogged")\n' + _save(_EACH, _INSERT),
            "Now nobody waits for the storage, because nothing gets there: after a crash or a failover, the table is "
            "empty. Undo it with `alter table positions set logged`, and put the loop into one transaction.",
            'pizza.ask("alter table positions set logged")\n',
        ),
    },
    variables=("cause_4",),
    prediction=Prediction(
        "abc",
        "b",
        "In autocommit mode, each `insert` is a transaction, and each commit has to reach the storage before the next "
        "row can follow.",
        tempting="**a**. `save` does nothing but write rows.",
        ask="Does your framework commit after every statement? How would you find out?",
        question="Scooters report where they are. For each position, `save` sends an `insert` to Aurora, in "
        "autocommit mode. What does it spend most of its time on?",
    ),
)
def check_behind(region: RegionView, evidence: Evidence) -> Passed:
    """A commit has many positions, and none is missing."""
    now = the_incident(region, 4)
    wait = named(region, now, evidence, "cause_4")
    same_server(region, now)
    ((kept,),) = ask(region, "select relpersistence::text from pg_class where oid = 'positions'::regclass")
    if kept != "p":
        raise Mistake(
            "unlogged", "The table `positions` is unlogged.", "A table that survives the writer's death."
        )
    still_storing(region)
    ((count, different, commits, numbers),) = ask(
        region,
        "select count(*), count(distinct number), count(distinct commit),"
        " coalesce(max(number) - min(number) + 1, 0) from ("
        "select number, xmin::text as commit from positions where district = 0 order by number desc limit %s) newest",
        NEWEST,
    )
    if different != numbers:
        raise Mistake(
            "lost",
            f"Of the newest {numbers} positions, {numbers - different} are missing.",
            "Every position is stored once.",
        )
    if count != different:
        raise Mistake(
            "twice",
            f"The newest {count} rows hold only {different} different positions.",
            "Every position is stored once.",
            "Does `save` have more than one `insert`, or one loop inside another?",
        )
    if count < EACH_COMMIT * commits:
        raise Mistake(
            "still-single",
            f"The newest {count} positions took {commits} commits.",
            "One commit for each call of `save`.",
        )
    nobody_harmed(region)
    return Passed(
        f"{wait}, because of the scooters. {count} positions take {commits} commits now, not {count}."
    )


def still_storing(region: RegionView) -> None:
    """Raises Mistake unless new positions arrive: the ones that are there may be an earlier version's."""
    newest = "select max(number) from positions where district = 0"
    before = ask(region, newest)
    if wait_until(lambda: ask(region, newest) != before, STORE_SECONDS, LOOK_SECONDS):
        return
    seen, expected = (
        "No new position has arrived for several seconds.",
        "Each call of `save` commits its positions.",
    )
    if ask(
        region,
        "select 1 from pg_stat_activity where application_name = 'scooters'"
        " and xact_start < clock_timestamp() - %s * interval '1 second'",
        STORE_SECONDS,
    ):
        raise Mistake(
            "no-commit", f"{seen} All that time, the scooters have had a transaction open.", expected
        )
    nobody_harmed(region)
    raise Mistake(
        "nothing-stored",
        seen,
        expected,
        "Does `save` run its `insert`, with the positions as it gets them? Does it roll back? " + AGAIN,
    )
