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

_RESTORE_MINIMUM = """
scaling.register_scalable_target(**TARGET, MinCapacity=4, MaxCapacity=6)
policy()
begun = time.monotonic()
while alarms()["Low"]["StateValue"] != "ALARM" and time.monotonic() < begun + 24:
    time.sleep(0.3)
"""


@exercise(
    "07.7",
    "Ask why, then let go",
    hints=[
        (
            "`activities()` leaves out the times when auto scaling decided not to scale. Which argument includes "
            "them?"
        ),
        "Take the first item with `NotScaledReasons`: the newest comes first. Then register again, with a different "
        "minimum; anything you leave out stays the same.",
        "Nearly all of it:\n"
        "for item in activities(IncludeNotScaledActivities=True):\n"
        '    print(item.get("NotScaledReasons"))\n'
        'reason = "..."  # the newest Code\n'
        "scaling.register_scalable_target(**TARGET, MinCapacity=...)\n"
        "watch(2)\n"
        "left = sorted(readers())",
    ],
    wrong={
        "still-held": Wrong(
            'reason, left = "AlreadyAtMinCapacity", sorted(readers())\n',
            "The reason is right, and it still applies: as long as the minimum is 4, four readers stay, no matter "
            "who added them. Set it to 0.",
        ),
        "other-reason": Wrong(
            'reason, left = "AlreadyAtDesiredCapacity", sorted(readers())\n',
            (
                "That isn't what keeps four readers here. The policy wants fewer, and something prevents it. Read "
                "the `Code` of the newest activity that didn't scale."
            ),
        ),
        "more-than-the-code": Wrong(
            "newest = activities(IncludeNotScaledActivities=True)[0]\n"
            'reason, left = newest["NotScaledReasons"], sorted(readers())\n',
            "`reason` contains more than just the code. Take the first item of the list, and from that, the `Code`.",
        ),
        "deregistered": Wrong(
            'reason = "AlreadyAtMinCapacity"\n' + DEREGISTER_CODE + "left = sorted(readers())\n",
            "In the lab, when you deregister, the readers that auto scaling added stay, and you pay for them: nobody "
            "is left to remove them. Register again, with MinCapacity=0 and MaxCapacity=6, set the policy again, and "
            "wait for the low alarm.",
            _RESTORE_MINIMUM,
        ),
    },
    variables=("reason", "left"),
    prediction=Prediction(
        "abc",
        "c",
        "Auto scaling removes only the readers it added [6.8]. Your two stay.",
        tempting="**a**. Zero means zero.",
        ask="Would you want a robot to delete a server that you created by hand?",
        question="There are two readers that you've added by hand, and two from auto scaling, whose minimum is "
        "0. Nobody is connected. How many readers are left in the end?",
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
            (
                "`reason` contains more than just the code. `NotScaledReasons` is a list of dictionaries: take the "
                "`Code` of the first one."
            ),
        )
    if reason != NOT_SCALED_REASON:
        raise Mistake("other-reason", f"`reason` is {reason[:80]}.", "The code from the newest activity.")
    if target["MinCapacity"] != 0:
        raise Mistake("still-held", f"The minimum is {target['MinCapacity']}.", "0.")
    if auto_scaled_readers(readers):
        raise Pending(
            "not-yet",
            f"There are {len(readers)} readers, {len(auto_scaled_readers(readers))} of them added by auto scaling.",
            "Only the readers that you added.",
            "The cooldown after the last removal may not be over yet. Keep watching: `watch(2)`.",
        )
    if set(readers) != MANUAL_READERS:
        raise Mistake(
            "yours-are-gone",
            f"The cluster's readers: {format_names(readers)}.",
            f"{format_names(MANUAL_READERS)}.",
            'Auto scaling doesn\'t remove yours. Add the missing ones again, for example with `add("rail-2", '
            'size="db.t4g.medium")`.',
        )
    remaining = read_names(evidence, "left")
    if set(remaining) != set(readers):
        raise Mistake(
            "other-names",
            f"`left` is {format_names(remaining)}, but the readers are {format_names(readers)}.",
            "The readers that are still there.",
            "Run `sorted(readers())` after the last removal.",
        )
    return Passed(
        f"{reason} was what kept auto scaling from removing readers. With a minimum of 0, only your own readers "
        f"are left: {format_names(readers)}."
    )
