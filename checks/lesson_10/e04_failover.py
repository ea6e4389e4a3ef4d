import re
from datetime import timedelta

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import led_to
from .looks import (
    IRELAND,
    LIGHTS_ON,
    NO_IRELAND,
    answers,
    at_home,
    members,
    outages,
    rescue,
    rows,
    the_world,
    writer_of,
)

OTHERS = re.compile(r"fan \d+|Oisin|Sean|Tadhg|Una")
"""The fans to whom the lesson's own cells sell. Any other buyer is Niamh, however her name is spelled."""

_TARGET = 'GlobalClusterIdentifier="tickets",\n    TargetDbClusterIdentifier=ireland.about()["DBClusterArn"]'
_UNDO = 'lab.fault("region", "us-west-2", "undo")\n'
_AGAIN = "receipts = scenes.saturday(ireland, sell)\n"


@exercise(
    "10.4",
    "Reopen the shop",
    leaves="""
receipts = scenes.saturday(ireland, sell)
rds["ireland"].failover_global_cluster(
    GlobalClusterIdentifier="tickets",
    TargetDbClusterIdentifier=ireland.about()["DBClusterArn"],
    AllowDataLoss=True,
)
ireland.settle()
attempt(WORLD, "Niamh")
""",
    hints=[
        "The error names one more argument. Its name tells you what it costs.",
        "Without `AllowDataLoss=True`, a failover is just a switchover [9.7]: it would wait for Oregon.",
        "Nearly all of it:\n"
        'rds["ireland"].failover_global_cluster(\n'
        '    GlobalClusterIdentifier="tickets",\n'
        '    TargetDbClusterIdentifier=ireland.about()["DBClusterArn"],\n'
        "    AllowDataLoss=...)\n"
        "ireland.settle()\n"
        "attempt(...)",
    ],
    wrong={
        "still-closed": Wrong(
            f'rds["ireland"].failover_global_cluster({_TARGET})\nireland.settle()\n',
            'No failover has begun. What did the cell say? If it couldn\'t connect: `rds["oregon"]` and `oregon` are '
            "dark, too, so ask Ireland. If it was refused: a switchover needs the old writer [9.7], and so does a "
            "failover with just two arguments. Call `failover_global_cluster`, and add the one the error names.",
        ),
        "brought-back": Wrong(
            _UNDO + 'oregon.settle()\nattempt(WORLD, "Niall")\n',
            "The lights came back on before Ireland took over. AWS has no call for that: an outage ends when it ends. "
            "Run the cell with `saturday` again, then open the shop in Ireland.",
            _AGAIN,
        ),
        "alone": Wrong(
            'rds["ireland"].remove_from_global_cluster(GlobalClusterIdentifier="tickets",\n'
            '    DbClusterIdentifier=ireland.about()["DBClusterArn"])\n'
            'rds["ireland"].get_waiter("db_cluster_available").wait(DBClusterIdentifier="ireland")\n',
            "That's the old, manual way [9.9]. `ireland` can write now, but the global endpoint still leads to Oregon, "
            f"and two shops would sell the same seats. Bring Oregon back with {LIGHTS_ON}, run `ireland.delete()`, "
            "repeat steps 2 and 3 of 10.1, and then Saturday.",
            _UNDO + NO_IRELAND + IRELAND + 'ireland.add(size="db.r6g.large")\noregon.settle()\n' + _AGAIN,
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "AWS never fails over to another Region for you [9.8].",
        tempting="**a**. Within a Region, that's exactly what Aurora does.",
        ask="What does Ireland know about Oregon when it hears nothing?",
        question="A global database has its writer in Oregon, and all of Oregon fails. The copy in Ireland is "
        "fine. Who makes it the writer?",
    ),
)
def check_failover(region: RegionView, _evidence: Evidence) -> Passed:
    """After an outage of Oregon, Ireland writes by a failover, and has sold a seat."""
    world = the_world(region)
    expected = "`ireland` is the writer of `tickets`, and Niamh has a seat."
    if "ireland" not in members(world):
        raise Mistake("alone", "`ireland` has left `tickets`, and is on its own.", expected)
    if world["Status"] != "available":
        raise Pending(
            "on-the-way",
            "The writer is being moved right now.",
            expected,
            'Wait until that\'s done (`ireland.settle()`), then run `attempt(WORLD, "Niamh")`.',
        )
    writes, taken = writer_of(world), rescue(region)
    if not answers(region, "oregon"):
        if writes != "ireland":
            raise Mistake(
                "still-closed", "Oregon is dark, and `oregon` is still supposed to be the writer.", expected
            )
    elif writes == "oregon" and (dark := outages(region)) and (taken is None or taken.at < dark[-1]):
        raise Mistake("brought-back", "Oregon is back, and is the writer.", expected)
    if taken is None:
        home = "Move the writer back to Oregon, as in 10.3. Then run" if writes != "oregon" else "Run"
        raise Mistake(
            "no-outage",
            f"`{writes}` is the writer, and Ireland has never had to take over from a dark Oregon.",
            expected,
            f"{home} the cell with `saturday`, which turns out the lights.",
        )
    # The event is written a moment after the shop has opened.
    since = taken.at - timedelta(seconds=1)
    query = "select seat, fan from sales where at > %s::timestamptz order by seat"
    sold = [
        (seat, fan)
        for seat, fan in rows(region, "ireland", query, since.isoformat())
        if not OTHERS.fullmatch(str(fan))
    ]
    if not sold:
        raise Mistake(
            "nothing-sold",
            "Ireland has taken over, but hasn't sold Niamh a seat since.",
            expected,
            'Run `ireland.settle()`, then `attempt(WORLD, "Niamh")`. Don\'t repeat the failover: it would be refused.',
        )
    seat, fan = sold[0]
    seen = f"Ireland has taken over, and {fan} has seat {seat}."
    # Notebooks of earlier releases name no host, so a sale through Ireland's own endpoint counts, too.
    if not led_to(region, world["Endpoint"], since).keys() & at_home(region, "ireland").instances("ireland"):
        seen += (
            " But the lab has seen no connection reach Ireland through the global endpoint since then, and that's "
            "the only name that follows the writer. Use `WORLD` for your next sale."
        )
    return Passed(seen)
