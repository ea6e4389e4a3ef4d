from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names
from .common import CPU_METRIC, require_scalable_target, require_tracking_config

CPU_RANGE, CPU_TARGET = (0, 3), 60.0

_DELETE_CPU_POLICY = """
scaling.delete_scaling_policy(**TARGET, PolicyName="cpu")
scaling.register_scalable_target(
    **TARGET, MaxCapacity=6, SuspendedState={"DynamicScalingOutSuspended": False}
)
"""


def _script_code(target_value: float = 60, *, suspended: bool = False, disable_scale_in: bool = False) -> str:
    return f"""
scaling.register_scalable_target(
    **TARGET, MinCapacity=0, MaxCapacity=3, SuspendedState={{"DynamicScalingOutSuspended": {suspended}}}
)
scaling.put_scaling_policy(
    **TARGET,
    PolicyName="cpu",
    PolicyType="TargetTrackingScaling",
    TargetTrackingScalingPolicyConfiguration={{
        "TargetValue": {target_value},
        "PredefinedMetricSpecification": {{"PredefinedMetricType": "RDSReaderAverageCPUUtilization"}},
        "DisableScaleIn": {disable_scale_in},
    }},
)
"""


@exercise(
    "07.8",
    "Find the mistakes",
    needs=("07.1", "07.2", "07.7"),
    hints=[
        "The error message tells you the first mistake. Fix it, and the next run tells you the second. After that, "
        "there are no more errors, but three more mistakes.",
        "Look at the resource (`TARGET` has the right one), the range, what's suspended, the unit for CPU, and "
        "what's disabled.",
        "Nearly all of it: the resource is `cluster:rail`; MinCapacity is 0; `DynamicScalingOutSuspended` must be "
        "set to False, because anything you leave out stays the way it was; the target is in percent; and "
        "`DisableScaleIn` ...",
    ],
    wrong={
        "suspended": Wrong(
            _script_code(suspended=True),
            "The alarm can go off as often as it likes: while scaling out is suspended, no reader is added, and no "
            "error tells you. Set it to False; just leaving it out changes nothing.",
            _DELETE_CPU_POLICY,
        ),
        "a-fraction": Wrong(
            _script_code(0.6),
            (
                "CPU is measured in percent, so this asks for readers that are 99.4 % idle. The cluster would stay "
                "at its maximum number of readers forever. Sixty percent is 60."
            ),
            _DELETE_CPU_POLICY,
        ),
        "never-in": Wrong(
            _script_code(disable_scale_in=True),
            "With DisableScaleIn, the number of readers only ever goes up: after every rush, the new ones stay, and "
            "you pay for them. Set it to False.",
            _DELETE_CPU_POLICY,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "A resource ID that isn't a cluster, and a minimum above the maximum. The other three are allowed.",
        tempting="**a**. Five mistakes, five errors. The dangerous ones are those that are accepted.",
        ask="Which of the three that pass would you have found last?",
        question="A script for auto scaling has five mistakes. Its resource ID isn't a cluster's, the minimum "
        "is above the maximum, scaling out is suspended, readers are never removed, and the target is 0.6 "
        "percent instead of 60. How many of them will the API refuse?",
    ),
)
def check_cpu_policy(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the scalable target and the CPU policy are right, with nothing suspended or disabled."""
    target = require_scalable_target(region)
    tracking = require_tracking_config(
        region,
        CPU_METRIC,
        "no-cpu-policy",
        "The script still has an error. Run it, and fix what the error says, until both calls are accepted.",
    )
    limits = (target["MinCapacity"], target["MaxCapacity"])
    suspended = [name for name, value in target["SuspendedState"].items() if value]
    value = tracking["TargetValue"]
    if limits != CPU_RANGE:
        raise Mistake(
            "other-range",
            f"The range is {limits[0]} to {limits[1]}.",
            f"{CPU_RANGE[0]} to {CPU_RANGE[1]}.",
            "The script sets the range with MinCapacity and MaxCapacity.",
        )
    if suspended:
        raise Mistake(
            "suspended",
            f"Suspended: {format_names(suspended)}.",
            "Readers are added and removed automatically.",
        )
    if value < 1:
        raise Mistake("a-fraction", f"The target is {value:g}.", f"{CPU_TARGET:g} %.")
    if value != CPU_TARGET:
        raise Mistake(
            "other-target", f"The target is {value:g}.", f"{CPU_TARGET:g}.", "`TargetValue` is in percent."
        )
    if tracking.get("DisableScaleIn"):
        raise Mistake("never-in", "The policy has DisableScaleIn.", "Readers are removed automatically, too.")
    return Passed(
        f"{limits[0]} to {limits[1]} readers, nothing suspended, a target of {value:g} % CPU, and readers are "
        "both added and removed."
    )
