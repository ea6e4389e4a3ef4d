from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_available, require_cluster
from .common import CLUSTER, MAX_ACUS, MIN_ACUS, capacity_range

_DELETE_CLUSTER = """
rds.delete_db_cluster(DBClusterIdentifier="ferry", SkipFinalSnapshot=True)
rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier="ferry")
"""
_RETRY_ADVICE = (
    " If `try_range` says that the cluster already exists, it still has its old range: run "
    '`lab.cluster("ferry").delete()` first.'
)


@exercise(
    "06.1",
    "Choose a range",
    leaves="""
ferry.create(ServerlessV2ScalingConfiguration={"MinCapacity": 0.5, "MaxCapacity": 16})
add("ferry-1")
""",
    hints=[
        (
            "The three requirements come down to two numbers: how far the cluster can shrink, and how far it can "
            "grow. Only one minimum lets it pause."
        ),
        "An ACU has about 2 GiB. For a cluster that never pauses, the smallest possible minimum is one step above 0.",
        'Nearly all of it: `try_range("ferry", MinCapacity=0.5, MaxCapacity=...)`, where the dots are 32 GiB in ACUs.',
    ],
    wrong={
        "may-pause": Wrong(
            'try_range("ferry", MinCapacity=0, MaxCapacity=16)\n',
            "A minimum of 0 means auto-pause: once it has paused, the next ticket waits about 15 seconds. The "
            "smallest minimum that never pauses is one step higher." + _RETRY_ADVICE,
            _DELETE_CLUSTER,
        ),
        "gib-for-acus": Wrong(
            'try_range("ferry", MinCapacity=0.5, MaxCapacity=32)\n',
            "32 ACUs are 64 GiB. The range is in ACUs, with about 2 GiB each." + _RETRY_ADVICE,
            _DELETE_CLUSTER,
        ),
        "not-the-smallest": Wrong(
            'try_range("ferry", MinCapacity=1, MaxCapacity=16)\n',
            "Capacity goes in steps of 0.5, and in quiet hours, you pay for the minimum. One step above 0 is enough."
            + _RETRY_ADVICE,
            _DELETE_CLUSTER,
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "SecondsUntilAutoPause can only be specified when the minimum is 0; the error says so [5.14].",
        tempting="**b**. Many settings are simply ignored where they make no sense.",
        ask="Which setting in your own systems do you believe is active, without having checked?",
        question="You create a Serverless v2 cluster with `MinCapacity=0.5, MaxCapacity=32, "
        "SecondsUntilAutoPause=600`. What happens?",
    ),
)
def check_capacity_range(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster's range is 0.5 to 16 ACUs."""
    cluster = require_available(
        require_cluster(region, CLUSTER, "Create it with `try_range`. If that's refused, it prints why.")
    )
    min_acus, max_acus = capacity_range(cluster)
    seen = f"`ferry` has {min_acus:g} to {max_acus:g} ACUs."
    if min_acus == 0:
        raise Mistake("may-pause", seen, "A cluster that never pauses.")
    if max_acus == 2 * MAX_ACUS:
        raise Mistake("gib-for-acus", seen, "A maximum of 32 GiB.")
    if min_acus > MIN_ACUS:
        raise Mistake("not-the-smallest", seen, "As small as possible when nobody needs it.")
    if max_acus != MAX_ACUS:
        raise Mistake(
            "other-maximum", seen, "A maximum of 32 GiB.", "An ACU is about 2 GiB [5.1]." + _RETRY_ADVICE
        )
    return Passed(f"{seen} That is 1 to 32 GiB, and it never pauses.")
