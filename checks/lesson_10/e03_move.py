import re
from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import moment
from .looks import Move, at_home, moves, need_oregon, rows, the_world, writer_of

SHUT = re.compile(r"Old primary DB cluster \S+ in Region \S+ successfully shut down\.")

_MOVE = """def move(to):
    rds[to.name].switchover_global_cluster(GlobalClusterIdentifier="tickets",
        TargetDbClusterIdentifier=to.about()["DBClusterArn"])

"""
_THERE = "offices(lambda: move(ireland), bend=OREGON, cork=WORLD)\n"
_BACK = "offices(lambda: move(oregon), bend=WORLD, cork=WORLD)\n"


@exercise(
    "10.3",
    "There, and back",
    leaves="",
    hints=[
        "You call the API of the Region that should become the writer, and pass the ARN of its cluster: use `to` for "
        "both.",
        "After the first move, look at the lines: which office found the new writer? Give the other one the same host.",
        "Nearly all of it:\n"
        "rds[to.name].switchover_global_cluster(\n"
        '    GlobalClusterIdentifier="tickets", TargetDbClusterIdentifier=to.about()[...])\n'
        "... and back again:\n"
        "offices(lambda: move(oregon), bend=..., cork=WORLD)",
    ],
    wrong={
        "never-moved": Wrong(
            "def move(to):\n    rds[to.name].failover_db_cluster(DBClusterIdentifier=to.name)\n\n" + _THERE,
            "Does `move` call `switchover_global_cluster`, and was that refused? (`failover_db_cluster`, from lesson "
            "08, only chooses among the instances of one cluster.)",
        ),
        "one-closed": Wrong(
            _MOVE + _THERE + 'offices(lambda: move(oregon), bend=ireland.about()["Endpoint"], cork=WORLD)\n',
            "Which host did you give it? The name of a single cluster leads to the writer only while that cluster "
            "writes. One name follows the writer. Move there and back once more.",
        ),
        "closed-abroad": Wrong(
            _MOVE + _THERE.replace("OREGON", "WORLD") + _BACK.replace("bend=WORLD", "bend=OREGON"),
            "Did `bend` still use the name of `oregon`? Then it was closed until the writer came home. Which name does "
            "`cork` use? Move there and back once more.",
        ),
        "nothing-moved": Wrong(
            _MOVE + _THERE + _BACK + "def move(to): ...\n\n" + _THERE + _BACK,
            "An earlier trip doesn't count for the cell as it is now. Does `move` still call "
            "`switchover_global_cluster`, and was that refused? Move there and back once more.",
        ),
        "lossy": Wrong(
            "def move(to):\n"
            '    rds[to.name].failover_global_cluster(GlobalClusterIdentifier="tickets",\n'
            '        TargetDbClusterIdentifier=to.about()["DBClusterArn"], AllowDataLoss=True)\n\n'
            + _THERE
            + _BACK,
            "A failover waits for no one: whatever was on its way across the ocean is lost. For a planned move, use "
            "`switchover_global_cluster`. Go there and back once more.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "`bend` still asks for the writer of `oregon`, and a secondary doesn't have one. The global endpoint moved "
        "with the writer [3.6].",
        tempting="**a**. The move was planned, and nothing was lost.",
        ask="Which name should be in `bend`'s settings, so that nobody ever has to change it?",
        question="Two offices sell tickets through a global database. `bend` connects to the writer endpoint "
        "of the cluster in Oregon, and `cork` to the global endpoint. The writer moves to Ireland. Who can "
        "still sell afterward?",
    ),
)
def check_move(region: RegionView, _evidence: Evidence) -> Passed:
    """The writer moved to Ireland and back, each time by a switchover, and both offices sold after it."""
    need_oregon(region)
    world, every = the_world(region), moves(region)
    made = planned(every)
    last = {move.to: move for move in made}
    if world["Status"] == "switching-over" and not (made and made[-1].to == "oregon"):
        raise Pending(
            "on-the-way",
            "The writer is being moved right now.",
            "It moved to `ireland`, then back to `oregon`.",
            "Until that's done, any other move is refused. Run `ireland.settle()`, which waits for it. Then continue "
            "with `offices`.",
        )
    if "ireland" not in last:
        raise Mistake(
            "never-moved",
            "There has been no planned move to `ireland` yet.",
            "The writer moved to `ireland`, then back to `oregon`.",
        )
    if made[-1].to != "oregon":
        raise Mistake(
            "still-away",
            f"`{made[-1].to}` writes.",
            "`oregon` is the writer again.",
            "That was the trip there. Now call `offices` with a move to `oregon`.",
        )
    if any(move.kind == "failover" for move in last.values()):
        raise Mistake("lossy", "The writer was moved by a failover.", "One switchover there, and one back.")
    back, writes = last["oregon"].at, writer_of(world)
    shifts = _shifts(region, writes)
    if shifts and shifts[-1] > every[-1].at:
        raise Mistake(
            "nothing-moved",
            "The last time that the offices were open, the writer didn't move.",
            "It moves back to `oregon` while they sell.",
        )
    sold = rows(
        region,
        writes,
        "select fan, count(*) from sales where fan in ('bend', 'cork') and at > %s::timestamptz group by fan",
        back.isoformat(),
    )
    if not sold:
        raise Mistake(
            "no-offices",
            "Neither `bend` nor `cork` has sold a seat since the move back.",
            "Both offices sell after the move.",
            "Did `offices` make that move, with these two names, and with hosts that follow the writer? Move there "
            "and back once more.",
        )
    if closed := {"bend", "cork"} - {fan for fan, _ in sold}:
        raise Mistake(
            "one-closed",
            f"No sales since the move back: {closed.pop()}.",
            "Both offices sell after the move.",
        )
    ((abroad,),) = rows(
        region,
        writes,
        "select count(*) from sales where fan = 'bend' and at between %s::timestamptz and %s::timestamptz",
        max([last["ireland"].at, *(at for at in shifts if at < back)]).isoformat(),
        shut(region, "ireland", back).isoformat(),
    )
    if not abroad:
        raise Mistake(
            "closed-abroad",
            "On the way back, `bend` sold nothing while `ireland` was still the writer.",
            "Both offices also sell before that move.",
        )
    counts = " and ".join(f"{count} at `{fan}`" for fan, count in sorted(sold))
    return Passed(f"There and back with two switchovers. Since then: {counts}.")


def planned(every: list[Move]) -> list[Move]:
    """The moves of this exercise: without the rescue in part 4, and without the way home after it."""
    return [
        move
        for before, move in zip([None, *every], every, strict=False)
        if not move.rescue and not (before and before.rescue)
    ]


def shut(region: RegionView, cluster: str, until: datetime) -> datetime:
    """When a cluster stopped writing for the switchover that ended at this moment."""
    told = at_home(region, cluster).events(cluster)
    stops = [event["Date"] for event in told if SHUT.fullmatch(event["Message"])]
    return max((at for at in stops if at <= until), default=until)


def _shifts(region: RegionView, cluster: str) -> list[datetime]:
    """When `offices` was called, oldest first. The notebooks of earlier releases don't note that."""
    if rows(region, cluster, "select to_regclass('shifts')::text") == [(None,)]:
        return []
    found = rows(region, cluster, "select extract(epoch from at)::float8 from shifts order by at")
    return [moment(at) for (at,) in found]
