from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..common import format_names, read_names, unwrap_singleton
from .common import (
    CLUSTER,
    DEREGISTER_CODE,
    MANUAL_READERS,
    auto_scaled_readers,
    fetch_readers,
    require_scalable_target,
)

NOT_SCALED_REASON = "AlreadyAtMinCapacity"

_LEFT = "left = sorted(rail.readers())\n"


@exercise(
    "07.7",
    "Find out why scale-in stopped",
    hints=[
        "The answer cell prints a list with one dictionary. `reason` is the value of its `Code`.",
        "Copy the `register_scalable_target` call from the start of this part, and change `MinCapacity`.",
        "After registering again:\napp.watch(...)\nleft = sorted(rail.readers())",
    ],
    wrong={
        "still-held": Wrong(
            'reason, left = "AlreadyAtMinCapacity", ["rail-2", "rail-3"]\n',
            "The reason is right, and it still applies. Register the target again with `MinCapacity=0`.",
        ),
        "other-reason": Wrong(
            'reason = "AlreadyAtDesiredCapacity"\n' + _LEFT,
            "That isn't what blocks this scale-in. Read the `Code` of the newest activity that has "
            "`NotScaledReasons`.",
        ),
        "status-code": Wrong(
            'reason = "Failed"\n' + _LEFT,
            "That's the activity's `StatusCode`. The reason is the `Code` inside its `NotScaledReasons`.",
        ),
        "more-than-the-code": Wrong(
            'reason = [{"Code": "AlreadyAtMinCapacity", "MinCapacity": 3}]\n' + _LEFT,
            "`NotScaledReasons` is a list of dictionaries. Store only the `Code` of the first one.",
        ),
        "deregistered": Wrong(
            'reason = "AlreadyAtMinCapacity"\n' + DEREGISTER_CODE + _LEFT,
            "In the lab, deregistering deletes the policy and keeps its readers. Instead, register the target with "
            "`MinCapacity=0`, and wait for the low alarm.",
        ),
    },
    variables=("reason", "left"),
    prediction=Prediction(
        "abc",
        "c",
        "Auto scaling removes only the readers that it added [6.8]. The two that you added aren't removed.",
        tempting="**a**. The minimum is 0, and there is no load.",
        ask="Would you want auto scaling to delete a server that you created yourself?",
        question="You added two readers manually, and auto scaling added more. Its minimum is 0, and nobody is "
        "connected. How many readers are left in the end?",
    ),
)
def check_scale_in(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the target is still registered with a minimum of 0, and only the manual readers are left."""
    readers = fetch_readers(region)
    if region.scalable_target(CLUSTER) is None:
        raise Mistake(
            "deregistered", "The cluster isn't registered anymore.", "A target with a minimum of 0."
        )
    target = require_scalable_target(region)
    reason = str(unwrap_singleton(need(evidence, "reason")))
    if NOT_SCALED_REASON in reason and reason != NOT_SCALED_REASON:
        raise Mistake(
            "more-than-the-code",
            f"`reason` is {reason[:80]}.",
            "Just the code.",
        )
    if reason != NOT_SCALED_REASON:
        name = "status-code" if reason in ("Failed", "Successful") else "other-reason"
        raise Mistake(name, f"`reason` is {reason[:80]}.", "The code from the newest activity.")
    if target["MinCapacity"] != 0:
        raise Mistake("still-held", f"The minimum is {target['MinCapacity']}.", "0.")
    if auto_scaled_readers(readers):
        raise Pending(
            "not-yet",
            f"There are {len(readers)} readers, {len(auto_scaled_readers(readers))} of them added by auto scaling.",
            "Only the readers that you added.",
            "Scale-in needs the low alarm, and the cooldown has to be over. Keep waiting with `app.watch(2)`.",
        )
    if set(readers) != MANUAL_READERS:
        raise Mistake(
            "yours-are-gone",
            f"The cluster's readers: {format_names(readers)}.",
            f"{format_names(MANUAL_READERS)}.",
            "Auto scaling never deletes the readers that you added. Leave them, and let the policy remove its own.",
        )
    remaining = read_names(evidence, "left")
    if set(remaining) != set(readers):
        raise Mistake(
            "other-names",
            f"`left` is {format_names(remaining)}, but the readers are {format_names(readers)}.",
            "The readers that are still there.",
            "Run `sorted(rail.readers())` after the last removal.",
        )
    return Passed(
        f"Scale-in had stopped because of {reason}. With a minimum of 0, only your own readers "
        f"are left: {format_names(readers)}."
    )
