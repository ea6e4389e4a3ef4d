from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import DNS_TTL_SECONDS, RegionView

from ..common import MINUTES_UNIT, read_number
from .common import (
    CLUSTER,
    CONNECTIONS_METRIC,
    DEREGISTER_CODE,
    fetch_readers,
    policy_code,
    register_code,
    require_tracking_config,
    scale_out_activities,
    scale_out_times,
)

COOLDOWN_SECONDS = 36_000
"""Ten hours."""
RESTART_ADVICE = (
    "To start over, call `put_scaling_policy` without a cooldown, and run `app.set_connections(8)` and "
    "`app.watch(4)`. Then "
    "run the cells of part 6 again."
)
PEAK_READERS = 6

_LONG_COOLDOWN = policy_code(ScaleOutCooldown=COOLDOWN_SECONDS)
_RESET_TO_FIVE_READERS = (
    "app.set_connections(0)\n"
    + DEREGISTER_CODE
    + 'rail.delete_instances(*[name for name in rail.readers() if name.startswith("application-")][2:])\n'
    + register_code(0)
    + policy_code()
    + "app.set_connections(10)\napp.watch(5)\n"
)
"""Undo code that goes back to five readers.

It deletes the extra readers itself, because on a busy machine, waiting for the low alarm to remove them would exceed
the cell's time limit.
"""


@exercise(
    "07.6",
    "Add load during a cooldown",
    # Without the wait, the next exercise may start while readers are still being added.
    leaves="app.set_connections(12)\napp.watch(6)",
    hints=[
        "Set the cooldown first, and add the load afterward.",
        '`"ScaleOutCooldown": 36000` goes into the dictionary that has `"TargetValue"`. The rest of the call is the '
        "same as in 07.1.",
        "After `put_scaling_policy`:\napp.set_connections(...)\nminutes = app.watch(...)",
    ],
    wrong={
        "other-cooldown": Wrong(
            policy_code(ScaleInCooldown=COOLDOWN_SECONDS) + "minutes = 4\n",
            "You set the cooldown after a scale-in. The one after a scale-out is `ScaleOutCooldown`.",
            policy_code(),
        ),
        "not-measured": Wrong(
            _LONG_COOLDOWN + "minutes = 600\n",
            "Store the time that you measured. `app.watch(6)` returns the minute in which the reader was added.",
            policy_code(),
        ),
        "set-afterwards": Wrong(
            "app.set_connections(12)\nminutes = app.watch(6)\n" + _LONG_COOLDOWN,
            f"The sixth reader was added before you set the long cooldown. {RESTART_ADVICE}",
            _RESET_TO_FIVE_READERS,
        ),
        "skipped-load": Wrong(
            _LONG_COOLDOWN + "minutes = 4\n",
            "The cooldown is set. Now go up to 12 connections, and wait for the sixth reader.",
            policy_code(),
        ),
    },
    variables=("minutes",),
    prediction=Prediction(
        "abc",
        "b",
        "A cooldown doesn't block a scale-out to more readers than the previous one [6.9]. The only delay is the "
        "alarm's evaluation period.",
        tempting="**a**. People assume that the cooldown is a fixed delay.",
        ask="Why should a growing load override the cooldown?",
        question="Auto scaling has just added a reader, and its scale-out cooldown is **ten hours**. The load keeps "
        "growing. When is another reader added?",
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
            "Add `ScaleOutCooldown` to the policy's configuration, before you open more connections.",
        )
    if cooldown != COOLDOWN_SECONDS:
        raise Mistake(
            "other-cooldown",
            f"The policy's ScaleOutCooldown is {cooldown or 'not set'}.",
            f"{COOLDOWN_SECONDS} seconds, after a scale-out.",
        )
    minutes = read_number(evidence, "minutes", MINUTES_UNIT)
    if not 0 <= minutes < COOLDOWN_SECONDS / 60:
        raise Mistake("not-measured", f"`minutes` is {minutes:g}.", "The value that `app.watch(6)` returned.")
    if len(readers) < PEAK_READERS:
        raise Mistake("skipped-load", f"{len(readers)} readers.", f"{PEAK_READERS} readers.")
    scale_outs = scale_out_times(region)
    gap_seconds = (scale_outs[-1][0] - scale_outs[-2][1]).total_seconds() if len(scale_outs) > 1 else None
    if gap_seconds is None or gap_seconds > COOLDOWN_SECONDS * region.dns_ttl() / DNS_TTL_SECONDS:
        raise Mistake(
            "too-far-apart",
            "The last scale-out didn't happen within ten lab hours of an earlier one.",
            "Two scale-outs, the second during the cooldown of the first.",
            RESTART_ADVICE,
        )
    last_cooldown = _last_scale_out_cooldown(region)
    if last_cooldown not in (None, COOLDOWN_SECONDS):
        raise Mistake(
            "set-afterwards",
            f"When the last reader was requested, ScaleOutCooldown was {last_cooldown:g} seconds. It's "
            f"{COOLDOWN_SECONDS} now.",
            "A cooldown of ten hours first, and then more load.",
        )
    return Passed(
        f"Despite a cooldown of ten hours, a scale-out began {gap_seconds:.0f} real seconds after the "
        f"previous one. There are {len(readers)} readers."
    )


def _last_scale_out_cooldown(region: RegionView) -> float | None:
    """Return the ScaleOutCooldown in effect at the latest scale-out, or None if an older release didn't record it."""
    return region.cooldowns(CLUSTER).get(scale_out_activities(region)[-1]["ActivityId"])
