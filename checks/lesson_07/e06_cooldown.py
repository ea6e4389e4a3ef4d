from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import MINUTES_UNIT, read_number
from .common import (
    CLUSTER,
    CONNECTIONS_METRIC,
    fetch_readers,
    require_tracking_config,
    scale_out_activities,
    scale_out_times,
)

COOLDOWN_SECONDS = 36_000
"""Ten hours."""
MAX_GAP_SECONDS = 300
"""The longest real time between two scale-outs for the second to count as within the cooldown of the first.

This is shorter than the cooldown as long as the lab clock runs at most 100 times faster than real time.
"""
RUSH_READERS = 6


_RESET_TO_FIVE_READERS = """
board(0)
scaling.deregister_scalable_target(**TARGET)
for name in [name for name in readers() if name.startswith("application-")][2:]:
    rds.delete_db_instance(DBInstanceIdentifier=name)
    rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=name)
scaling.register_scalable_target(**TARGET, MinCapacity=0, MaxCapacity=6)
policy()
board(10)
watch(5)
"""
"""Undo code that goes back to five readers.

It deletes the extra readers itself, because on a busy machine, waiting for the low alarm to remove them would exceed
the cell's time limit.
"""


@exercise(
    "07.6",
    "More demand",
    # Without the wait, the next exercise may start before the rush has added a reader, and have none to remove.
    leaves="board(12)\nwatch(6)",
    hints=[
        "You need two rushes, one soon after the other, so that the second falls within the cooldown of the first.",
        "First set the policy with its new cooldown. Then bring in 10 passengers, and wait for the fifth reader. "
        "Then 12.",
        "Nearly all of it:\npolicy(ScaleOutCooldown=...)\nboard(10)\nwatch(5)\nboard(...)\nminutes = watch(...)",
    ],
    wrong={
        "other-cooldown": Wrong(
            "policy(ScaleInCooldown=36000)\nminutes = 4\n",
            "That's the cooldown after readers are removed. The one after readers are added is ScaleOutCooldown.",
            "policy()\n",
        ),
        "not-measured": Wrong(
            "policy(ScaleOutCooldown=36000)\nminutes = 600\n",
            "Ten hours is the cooldown, not what you measured. Run both rushes, and store what the second watch "
            "returns.",
            "policy()\n",
        ),
        "set-afterwards": Wrong(
            "policy(ScaleInCooldown=36000)\nboard(12)\nminutes = watch(6)\npolicy(ScaleOutCooldown=36000)\n",
            (
                "The sixth reader was added before you set the long cooldown, so the cooldown couldn't delay it. Go "
                "back to four readers with `policy()`, `board(8)` and `watch(4)`. Let the fifth one come: "
                "`board(10)`, `watch(5)`. Then set the cooldown, and only then bring in twelve passengers."
            ),
            _RESET_TO_FIVE_READERS,
        ),
        "nobody-came": Wrong(
            "policy(ScaleOutCooldown=36000)\nminutes = watch(5)\n",
            "The fifth reader starts the cooldown. Now comes the part you're interested in: two more passengers "
            "during the cooldown.",
            "policy()\n",
        ),
    },
    variables=("minutes",),
    prediction=Prediction(
        "abc",
        "b",
        "A larger scale-out goes through even during the cooldown [6.9]. It takes as long as the "
        "alarm does, and no longer.",
        tempting="**a**. Ten hours is what you set.",
        ask="Why should demand that's still growing get past the cooldown?",
        question="Auto scaling has just added a reader, and its scale-out cooldown is **ten hours**. Now even "
        "more passengers arrive. When will there be another reader?",
    ),
)
def check_cooldown(region: RegionView, evidence: Evidence) -> Passed:
    """Check that a second scale-out happened well within a scale-out cooldown of ten hours."""
    readers = fetch_readers(region)
    tracking = require_tracking_config(region, CONNECTIONS_METRIC)
    cooldown = tracking.get("ScaleOutCooldown")
    if cooldown != COOLDOWN_SECONDS and tracking.get("ScaleInCooldown") != COOLDOWN_SECONDS:
        raise Mistake(
            "no-cooldown",
            f"The policy's ScaleOutCooldown is {cooldown or 'not set'}.",
            f"{COOLDOWN_SECONDS} seconds, after a scale-out.",
            f"Set it with `policy(ScaleOutCooldown={COOLDOWN_SECONDS})`, before the next passengers come.",
        )
    if cooldown != COOLDOWN_SECONDS:
        raise Mistake(
            "other-cooldown",
            f"The policy's ScaleOutCooldown is {cooldown or 'not set'}.",
            f"{COOLDOWN_SECONDS} seconds, after a scale-out.",
        )
    minutes = read_number(evidence, "minutes", MINUTES_UNIT)
    if not 0 <= minutes < COOLDOWN_SECONDS / 60:
        raise Mistake("not-measured", f"`minutes` is {minutes:g}.", "The value that `watch(6)` returned.")
    if len(readers) < RUSH_READERS:
        raise Mistake("nobody-came", f"{len(readers)} readers.", f"{RUSH_READERS} readers.")
    scale_outs = scale_out_times(region)
    gap_seconds = (scale_outs[-1][0] - scale_outs[-2][1]).total_seconds() if len(scale_outs) > 1 else None
    if gap_seconds is None or gap_seconds > MAX_GAP_SECONDS:
        raise Mistake(
            "too-far-apart",
            f"Scale-outs: {len(scale_outs)}; seconds between the last two: {gap_seconds}.",
            "Two scale-outs, the second during the cooldown of the first.",
            "Run all the lines of the exercise together. If there are already too many readers, run `board(8)` "
            "and `watch(4)`, then start over.",
        )
    last_cooldown = _last_scale_out_cooldown(region)
    if last_cooldown not in (None, COOLDOWN_SECONDS):
        raise Mistake(
            "set-afterwards",
            f"When the last reader was requested, ScaleOutCooldown was {last_cooldown:g} seconds. It's "
            f"{COOLDOWN_SECONDS} now.",
            "A cooldown of ten hours first, and then more demand.",
        )
    return Passed(
        f"One scale-out, and another {gap_seconds:.0f} s after it ended, during a cooldown of ten hours. Now there "
        f"are {len(readers)} readers."
    )


def _last_scale_out_cooldown(region: RegionView) -> float | None:
    """Return the ScaleOutCooldown in effect at the latest scale-out, or None if an older release didn't record it."""
    return region.cooldowns(CLUSTER).get(scale_out_activities(region)[-1]["ActivityId"])
