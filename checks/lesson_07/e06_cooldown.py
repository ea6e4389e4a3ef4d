from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import DNS_TTL_SECONDS, RegionView

from .common import (
    CLUSTER,
    CONNECTIONS_METRIC,
    fetch_readers,
    policy_code,
    require_tracking_config,
    scale_out_activities,
    scale_out_times,
)

COOLDOWN_SECONDS = 36_000
"""Ten hours."""
ORDER_ADVICE = "Set the cooldown first, and add the connections right after that."
PEAK_READERS = 6

_SCALE_IN_COOLDOWN = "You set the cooldown after a scale-in. The one after a scale-out is `ScaleOutCooldown`."
_OTHER_DURATION = "`ScaleOutCooldown` is in seconds, as on AWS. Ten hours are 36000 seconds."
_LONG_COOLDOWN = policy_code(ScaleOutCooldown=COOLDOWN_SECONDS)


@exercise(
    "07.6",
    "Add load during a cooldown",
    hints=[
        "Set the cooldown first, and add the load afterward.",
        '`"ScaleOutCooldown": 36000` goes into the dictionary that has `"TargetValue"`. The rest of the call is the '
        "same as in 07.1.",
        "After `put_scaling_policy`:\napp.set_connections(...)\napp.watch(...)",
    ],
    wrong={
        "other-cooldown": Wrong(
            policy_code(ScaleInCooldown=COOLDOWN_SECONDS),
            _SCALE_IN_COOLDOWN,
        ),
        "other-duration": Wrong(policy_code(ScaleOutCooldown=600), _OTHER_DURATION),
        "set-afterwards": Wrong(
            "app.set_connections(12)\napp.watch(6)\n" + _LONG_COOLDOWN,
            f"The sixth reader was added before you set the long cooldown. {ORDER_ADVICE}",
        ),
        "skipped-load": Wrong(
            _LONG_COOLDOWN,
            "The cooldown is set. After that, go up to 12 connections, and wait for the sixth reader.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "A cooldown doesn't block a scale-out to more readers than the previous one [6.9]. It only takes the time "
        "for the alarm to fire, and for the reader to start.",
        tempting="**a**. People assume that the cooldown is a fixed delay.",
        ask="Why should a growing load override the cooldown?",
        question="Auto scaling has just added a reader, and its scale-out cooldown is **ten hours**. The load keeps "
        "growing. When is another reader added?",
    ),
)
def check_cooldown(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that a second scale-out happened well within a scale-out cooldown of ten hours."""
    readers = fetch_readers(region)
    tracking = require_tracking_config(region, CONNECTIONS_METRIC)
    cooldown = tracking.get("ScaleOutCooldown")
    if cooldown != COOLDOWN_SECONDS:
        if tracking.get("ScaleInCooldown") == COOLDOWN_SECONDS:
            name = "other-cooldown"
            explanation = _SCALE_IN_COOLDOWN
        elif cooldown is not None:
            name = "other-duration"
            explanation = _OTHER_DURATION
        else:
            name = "no-cooldown"
            explanation = "Add `ScaleOutCooldown` to the policy's configuration."
        if len(readers) >= PEAK_READERS:  # correcting the policy is no longer enough
            name = "load-without-cooldown"
            explanation += " The sixth reader was added without it."
        raise Mistake(
            name,
            f"The policy's ScaleOutCooldown is {'not set' if cooldown is None else cooldown}.",
            f"{COOLDOWN_SECONDS} seconds, after a scale-out.",
            explanation,
        )
    if len(readers) < PEAK_READERS:
        raise Mistake("skipped-load", f"{len(readers)} readers.", f"{PEAK_READERS} readers.")
    scale_outs = scale_out_times(region)
    gap_seconds = (scale_outs[-1][0] - scale_outs[-2][1]).total_seconds() if len(scale_outs) > 1 else None
    time_scale = DNS_TTL_SECONDS / region.dns_ttl()
    if gap_seconds is None or gap_seconds * time_scale > COOLDOWN_SECONDS:
        raise Mistake(
            "too-far-apart",
            "The last scale-out didn't happen within ten lab hours of an earlier one.",
            "Two scale-outs, the second during the cooldown of the first.",
            ORDER_ADVICE,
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
        f"Despite a cooldown of ten hours, a scale-out began {gap_seconds * time_scale / 60:.0f} minutes after the "
        f"previous one, on the lab clock. There are {len(readers)} readers."
    )


def _last_scale_out_cooldown(region: RegionView) -> float | None:
    """Return the ScaleOutCooldown in effect at the latest scale-out, or None if the region has no record of it."""
    return region.cooldowns(CLUSTER).get(scale_out_activities(region)[-1]["ActivityId"])
