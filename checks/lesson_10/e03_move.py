import re
from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import from_epoch
from .common import (
    PrimaryChange,
    cluster_region,
    primary_changes,
    primary_cluster_name,
    query_cluster,
    require_global_cluster,
    require_oregon_up,
)

SHUTDOWN_EVENT = re.compile(r"Old primary DB cluster \S+ in Region \S+ successfully shut down\.")

_DEFINE_MOVE = """def move(to):
    rds[to.name].switchover_global_cluster(GlobalClusterIdentifier="tickets",
        TargetDbClusterIdentifier=to.about()["DBClusterArn"])

"""
_MOVE_TO_IRELAND = "offices(lambda: move(ireland), bend=OREGON, cork=WORLD)\n"
_MOVE_TO_OREGON = "offices(lambda: move(oregon), bend=WORLD, cork=WORLD)\n"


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
            "def move(to):\n    rds[to.name].failover_db_cluster(DBClusterIdentifier=to.name)\n\n"
            + _MOVE_TO_IRELAND,
            "Does `move` call `switchover_global_cluster`, and was that refused? (`failover_db_cluster`, from lesson "
            "08, only chooses among the instances of one cluster.)",
        ),
        "one-closed": Wrong(
            _DEFINE_MOVE
            + _MOVE_TO_IRELAND
            + 'offices(lambda: move(oregon), bend=ireland.about()["Endpoint"], cork=WORLD)\n',
            (
                "Which host did you give that office? A cluster's own endpoint leads to the writer only while that "
                "cluster is the primary. Only one name follows the writer. Move there and back once more."
            ),
        ),
        "closed-abroad": Wrong(
            _DEFINE_MOVE
            + _MOVE_TO_IRELAND.replace("OREGON", "WORLD")
            + _MOVE_TO_OREGON.replace("bend=WORLD", "bend=OREGON"),
            "Did `bend` still use the name of `oregon`? Then it was closed until the writer came home. Which name does "
            "`cork` use? Move there and back once more.",
        ),
        "nothing-moved": Wrong(
            _DEFINE_MOVE
            + _MOVE_TO_IRELAND
            + _MOVE_TO_OREGON
            + "def move(to): ...\n\n"
            + _MOVE_TO_IRELAND
            + _MOVE_TO_OREGON,
            "An earlier trip doesn't count for the cell as it is now. Does `move` still call "
            "`switchover_global_cluster`, and was that refused? Move there and back once more.",
        ),
        "lossy": Wrong(
            "def move(to):\n"
            '    rds[to.name].failover_global_cluster(GlobalClusterIdentifier="tickets",\n'
            '        TargetDbClusterIdentifier=to.about()["DBClusterArn"], AllowDataLoss=True)\n\n'
            + _MOVE_TO_IRELAND
            + _MOVE_TO_OREGON,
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
def check_switchover_and_back(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that switchovers moved the writer to Ireland and back, and that both offices kept selling."""
    require_oregon_up(region)
    global_cluster, all_changes = require_global_cluster(region), primary_changes(region)
    planned_changes = _exclude_outage_changes(all_changes)
    latest_by_target = {change.new_primary: change for change in planned_changes}
    if global_cluster["Status"] == "switching-over" and not (
        planned_changes and planned_changes[-1].new_primary == "oregon"
    ):
        raise Pending(
            "on-the-way",
            "The writer is being moved right now.",
            "The writer moved to `ireland`, then back to `oregon`.",
            "Until that's done, any other move is refused. Run `ireland.settle()`, which waits for it. Then continue "
            "with `offices`.",
        )
    if "ireland" not in latest_by_target:
        raise Mistake(
            "never-moved",
            "There has been no planned move to `ireland` yet.",
            "The writer moved to `ireland`, then back to `oregon`.",
        )
    if planned_changes[-1].new_primary != "oregon":
        raise Mistake(
            "still-away",
            f"`{planned_changes[-1].new_primary}` is the writer.",
            "`oregon` is the writer again.",
            "That was the trip there. Now call `offices` with a move to `oregon`.",
        )
    if any(change.kind == "failover" for change in latest_by_target.values()):
        raise Mistake("lossy", "The writer was moved by a failover.", "One switchover there, and one back.")
    returned_at, primary = latest_by_target["oregon"].at, primary_cluster_name(global_cluster)
    opening_times = _office_opening_times(region, primary)
    if opening_times and opening_times[-1] > all_changes[-1].at:
        raise Mistake(
            "nothing-moved",
            "The last time that the offices were open, the writer didn't move.",
            "The writer moves back to `oregon` while the offices are selling.",
        )
    sales_by_office = query_cluster(
        region,
        primary,
        "select fan, count(*) from sales where fan in ('bend', 'cork') and at > %s::timestamptz group by fan",
        returned_at.isoformat(),
    )
    if not sales_by_office:
        raise Mistake(
            "no-offices",
            "Neither `bend` nor `cork` has sold a seat since the move back.",
            "Both offices sell after the move.",
            "Did `offices` make that move, with these two names, and with hosts that follow the writer? Move there "
            "and back once more.",
        )
    if closed_offices := {"bend", "cork"} - {fan for fan, _ in sales_by_office}:
        raise Mistake(
            "one-closed",
            f"No sales since the move back: {closed_offices.pop()}.",
            "Both offices sell after the move.",
        )
    ((sales_in_ireland,),) = query_cluster(
        region,
        primary,
        "select count(*) from sales where fan = 'bend' and at between %s::timestamptz and %s::timestamptz",
        max([latest_by_target["ireland"].at, *(at for at in opening_times if at < returned_at)]).isoformat(),
        _writes_stopped_at(region, "ireland", returned_at).isoformat(),
    )
    if not sales_in_ireland:
        raise Mistake(
            "closed-abroad",
            "On the way back, `bend` sold nothing while `ireland` was still the writer.",
            "Both offices also sell before that move.",
        )
    counts = " and ".join(f"{count} at `{fan}`" for fan, count in sorted(sales_by_office))
    return Passed(f"There and back with two switchovers. Since then: {counts}.")


def _exclude_outage_changes(changes: list[PrimaryChange]) -> list[PrimaryChange]:
    """Return the changes without the failover of part 4 and the switchover back that follows it."""
    return [
        change
        for previous, change in zip([None, *changes], changes, strict=False)
        if not change.is_outage_failover and not (previous and previous.is_outage_failover)
    ]


def _writes_stopped_at(region: RegionView, cluster: str, switchover_end: datetime) -> datetime:
    """Return when a cluster stopped writing for the switchover that ended at `switchover_end`."""
    events = cluster_region(region, cluster).events(cluster)
    stops = [event["Date"] for event in events if SHUTDOWN_EVENT.fullmatch(event["Message"])]
    return max((at for at in stops if at <= switchover_end), default=switchover_end)


def _office_opening_times(region: RegionView, cluster: str) -> list[datetime]:
    """Return when the notebook called `offices`, oldest first. Notebooks of earlier releases don't record this."""
    if query_cluster(region, cluster, "select to_regclass('shifts')::text") == [(None,)]:
        return []
    rows = query_cluster(region, cluster, "select extract(epoch from at)::float8 from shifts order by at")
    return [from_epoch(at) for (at,) in rows]
