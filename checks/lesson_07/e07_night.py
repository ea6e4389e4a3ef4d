from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names
from .common import (
    CLUSTER,
    DEREGISTER_CODE,
    MANUAL_READERS,
    auto_scaled_readers,
    fetch_readers,
    policy_code,
    register_code,
    verify_unchanged_limit_and_target,
)


@exercise(
    "07.7",
    "Find out why scale-in stopped",
    hints=[
        'Start with `scaling.describe_scalable_targets(ServiceNamespace="rds")`. Compare it with what you registered.',
        "Auto scaling never goes below `MinCapacity`.",
        "Copy the `register_scalable_target` call from the first exercise, which has the right limits.",
    ],
    wrong={
        "still-held": Wrong(
            policy_code(ScaleInCooldown=0),
            "Compare today's settings with those that you made in the first exercise.",
        ),
        "other-maximum": Wrong(
            register_code(0, 2),
            "A lower maximum removes readers, but the cluster can't grow in the morning. Leave it at 6.",
        ),
        "deregistered": Wrong(
            DEREGISTER_CODE,
            "In the lab, deregistering deletes the policy and keeps its readers. Keep the target, and correct its "
            "settings.",
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "Auto scaling removes only the readers that it added [6.8]. The two that you added aren't removed.",
        tempting="**a**. There is no load, and nothing blocks scale-in.",
        ask="Would you want auto scaling to delete a server that you created yourself?",
        question="You added two readers manually, and auto scaling added more. Its minimum is 0, and nobody is "
        "connected. How many readers are left in the end?",
    ),
)
def check_scale_in(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the minimum no longer keeps a reader, and that only the manual readers are left."""
    readers = fetch_readers(region)
    target = region.scalable_target(CLUSTER)
    if target is None:
        raise Mistake("deregistered", "The cluster isn't registered anymore.", "Auto scaling stays on.")
    if target["MinCapacity"] > len(MANUAL_READERS):
        raise Mistake(
            "still-held",
            "A setting still blocks scale-in.",
            "Auto scaling may remove the third reader.",
        )
    verify_unchanged_limit_and_target(region)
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
            f"The cluster has these readers: {format_names(readers)}."
            if readers
            else "The cluster has no readers.",
            f"{format_names(MANUAL_READERS)}.",
            "Auto scaling never deletes the readers that you added. Leave them, and let the policy remove its own.",
        )
    return Passed(
        f"With a minimum of {target['MinCapacity']}, only your own readers are left: {format_names(readers)}."
    )
