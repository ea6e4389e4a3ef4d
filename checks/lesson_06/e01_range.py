from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_available, require_cluster
from .common import CLUSTER, MAX_ACUS, MIN_ACUS, capacity_range

_RETRY_ADVICE = " Correct the range."


def _create_code(minimum: float, maximum: float) -> str:
    return f'ferry.create(ServerlessV2ScalingConfiguration={{"MinCapacity": {minimum}, "MaxCapacity": {maximum}}})\n'


@exercise(
    "06.1",
    "Set a range",
    hints=[
        "You need two numbers, both in ACUs. Leave out `SecondsUntilAutoPause`.",
        "One ACU is about 2 GiB. The smallest minimum that never pauses is one step above 0.",
        'Use `ServerlessV2ScalingConfiguration={"MinCapacity": 0.5, "MaxCapacity": ...}`, with 32 GiB in ACUs.',
    ],
    wrong={
        "may-pause": Wrong(
            _create_code(0, 16),
            "With a minimum of 0, the cluster pauses when it's idle. Use the next step up." + _RETRY_ADVICE,
        ),
        "gib-for-acus": Wrong(
            _create_code(0.5, 32),
            "The range is in ACUs of about 2 GiB each, so 32 ACUs is 64 GiB." + _RETRY_ADVICE,
        ),
        "not-the-smallest": Wrong(
            _create_code(1, 16),
            "You pay for the minimum in every idle hour. One step of 0.5 above 0 is enough." + _RETRY_ADVICE,
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "`SecondsUntilAutoPause` is allowed only with a minimum of 0 [5.14].",
        tempting="**b**. Many systems ignore settings that don't apply.",
        ask="Which setting in your own systems do you assume is active, without having checked?",
        question="You create a Serverless v2 cluster with `MinCapacity=0.5, MaxCapacity=32, "
        "SecondsUntilAutoPause=600`. What happens?",
    ),
)
def check_capacity_range(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster's range is 0.5 to 16 ACUs."""
    cluster = require_available(
        require_cluster(region, CLUSTER, "Create it with `rds.create_db_cluster(...)`.")
    )
    min_acus, max_acus = capacity_range(cluster)
    seen = f"`ferry` has {min_acus:g} to {max_acus:g} ACUs."
    if min_acus == 0:
        raise Mistake("may-pause", seen, "A cluster that never pauses.")
    if max_acus == 2 * MAX_ACUS:
        raise Mistake("gib-for-acus", seen, "A maximum of 32 GiB.")
    if min_acus > MIN_ACUS:
        raise Mistake("not-the-smallest", seen, "The smallest minimum that never pauses.")
    if max_acus != MAX_ACUS:
        raise Mistake(
            "other-maximum", seen, "A maximum of 32 GiB.", "An ACU is about 2 GiB [5.1]." + _RETRY_ADVICE
        )
    return Passed(f"{seen} That is 1 to 32 GiB, and it never pauses.")
