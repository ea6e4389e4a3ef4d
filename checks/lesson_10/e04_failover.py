import re
from datetime import timedelta

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import count_connections
from .common import (
    CREATE_IRELAND_CODE,
    DELETE_IRELAND_CODE,
    END_OUTAGE_COMMAND,
    cluster_region,
    global_members,
    is_region_up,
    latest_outage_failover,
    oregon_outage_times,
    primary_cluster_name,
    query_cluster,
    require_global_cluster,
)

SCRIPTED_FANS = re.compile(r"fan \d+|Oisin|Sean|Tadhg|Una")
"""The fans that the lesson's own cells sell to.

The exercise asks for a sale to Niamh. Any buyer who doesn't match counts as her, so that misspellings pass.
"""

_FAILOVER_ARGUMENTS = (
    'GlobalClusterIdentifier="tickets",\n    TargetDbClusterIdentifier=ireland.about()["DBClusterArn"]'
)
_END_OUTAGE = 'lab.fault("region", "us-west-2", "undo")\n'
_REPLAY_SATURDAY = "receipts = scenes.saturday(ireland, sell)\n"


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
            f'rds["ireland"].failover_global_cluster({_FAILOVER_ARGUMENTS})\nireland.settle()\n',
            (
                'No failover has begun. What did the cell print? If it couldn\'t connect: `rds["oregon"]` and '
                "`oregon` are down with their Region, so ask Ireland. If it was refused: a switchover needs the old "
                "writer [9.7], and so does a failover with just two arguments. Call `failover_global_cluster`, and "
                "add the argument that the error names."
            ),
        ),
        "brought-back": Wrong(
            _END_OUTAGE + 'oregon.settle()\nattempt(WORLD, "Niall")\n',
            "The lights came back on before Ireland took over. AWS has no call for that: an outage ends when it ends. "
            "Run the cell with `saturday` again, then open the shop in Ireland.",
            _REPLAY_SATURDAY,
        ),
        "alone": Wrong(
            'rds["ireland"].remove_from_global_cluster(GlobalClusterIdentifier="tickets",\n'
            '    DbClusterIdentifier=ireland.about()["DBClusterArn"])\n'
            'rds["ireland"].get_waiter("db_cluster_available").wait(DBClusterIdentifier="ireland")\n',
            "That's the old, manual way [9.9]. `ireland` can write now, but the global endpoint still leads to Oregon, "
            f"and two shops would sell the same seats. Bring Oregon back with {END_OUTAGE_COMMAND}, run "
            "`ireland.delete()`, repeat steps 2 and 3 of 10.1, and then rerun the cell with `saturday`.",
            _END_OUTAGE
            + DELETE_IRELAND_CODE
            + CREATE_IRELAND_CODE
            + 'ireland.add(size="db.r6g.large")\noregon.settle()\n'
            + _REPLAY_SATURDAY,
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
def check_global_failover(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that Ireland became the writer by a failover during an outage of Oregon, and has sold a seat."""
    global_cluster = require_global_cluster(region)
    expected = "`ireland` is the writer of `tickets`, and Niamh has a seat."
    if "ireland" not in global_members(global_cluster):
        raise Mistake("alone", "`ireland` has left `tickets`, and is on its own.", expected)
    if global_cluster["Status"] != "available":
        raise Pending(
            "on-the-way",
            "The writer is being moved right now.",
            expected,
            'Wait until that\'s done (`ireland.settle()`), then run `attempt(WORLD, "Niamh")`.',
        )
    primary, failover = primary_cluster_name(global_cluster), latest_outage_failover(region)
    if not is_region_up(region, "oregon"):
        if primary != "ireland":
            raise Mistake(
                "still-closed", "Oregon is dark, and `oregon` is still supposed to be the writer.", expected
            )
    elif (
        primary == "oregon"
        and (outage_times := oregon_outage_times(region))
        and (failover is None or failover.at < outage_times[-1])
    ):
        raise Mistake("brought-back", "Oregon is back, and is the writer.", expected)
    if failover is None:
        first_step = "Move the writer back to Oregon, as in 10.3. Then run" if primary != "oregon" else "Run"
        raise Mistake(
            "no-outage",
            f"`{primary}` is the writer, and Ireland has never had to take over from a dark Oregon.",
            expected,
            f"{first_step} the cell with `saturday`, which turns out the lights.",
        )
    # The event is emitted shortly after Ireland starts to accept writes.
    since = failover.at - timedelta(seconds=1)
    query = "select seat, fan from sales where at > %s::timestamptz order by seat"
    new_sales = [
        (seat, fan)
        for seat, fan in query_cluster(region, "ireland", query, since.isoformat())
        if not SCRIPTED_FANS.fullmatch(str(fan))
    ]
    if not new_sales:
        raise Mistake(
            "nothing-sold",
            "Ireland has taken over, but hasn't sold Niamh a seat since.",
            expected,
            'Run `ireland.settle()`, then `attempt(WORLD, "Niamh")`. Don\'t repeat the failover: it would be refused.',
        )
    seat, fan = new_sales[0]
    seen = f"Ireland has taken over, and {fan} has seat {seat}."
    # Notebooks of earlier releases don't say which host to use, so a sale through Ireland's own endpoint passes too,
    # with a warning.
    reached_instances = count_connections(region, global_cluster["Endpoint"], since).keys()
    if not reached_instances & cluster_region(region, "ireland").instances("ireland"):
        seen += (
            " But the lab has seen no connection reach Ireland through the global endpoint since then, and that's "
            "the only name that follows the writer. Use `WORLD` for your next sale."
        )
    return Passed(seen)
