from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_cluster
from .common import BRANCH, LIBRARY, require_branch, restore_cluster_code

TTL_DAYS = 3
DAY_SECONDS = 24 * 60 * 60

_RECREATE_ADVICE = "You can't change the lifetime of an existing branch, so correct the call that creates it"


def _create_branch_code(extra_arguments: str) -> str:
    return (
        f'rds.create_branch(BranchName="pr-7", SourceDBClusterIdentifier="library"{extra_arguments})\n'
        'rds.get_waiter("branch_available").wait(BranchName="pr-7", DBClusterIdentifier="library")\n'
    )


@exercise(
    "12.8",
    "Create a branch",
    needs=("12.1",),
    hints=[
        "Two calls: one creates the branch, and the other waits for it.",
        "`TtlSeconds` is the branch's lifetime in seconds. Let Python multiply: days, hours, minutes, seconds.",
        "Almost the whole answer:\n"
        'rds.create_branch(BranchName="pr-7", SourceDBClusterIdentifier=..., TtlSeconds=3 * 24 * ...)\n'
        'rds.get_waiter("branch_available").wait(BranchName="pr-7", DBClusterIdentifier=...)',
    ],
    wrong={
        "a-day": Wrong(
            _create_branch_code(""),
            f"By default, a branch expires after 24 hours [17.2]. {_RECREATE_ADVICE}, with `TtlSeconds`.",
        ),
        "other-life": Wrong(
            _create_branch_code(", TtlSeconds=3 * 60 * 60"),
            f"`TtlSeconds` takes seconds: 3 days × 24 hours × 60 × 60. {_RECREATE_ADVICE}.",
        ),
        "a-clone": Wrong(
            restore_cluster_code("pr-7", 'RestoreType="copy-on-write", UseLatestRestorableTime=True'),
            "That's a cluster, which never expires. Call `rds.create_branch` instead.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "After five idle minutes, a branch pauses. After 24 hours, it deletes itself, unless you choose "
        "another time [17.2] [17.3].",
        tempting="**a**. It's what happens to most test databases.",
        ask="How many forgotten test databases does your company pay for?",
        question="For each pull request, you create a branch of your cluster, for tests on real data. One "
        "pull request is merged on Friday, and everybody forgets about its branch. What happens to the branch?",
    ),
)
def check_branch_ttl(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that `library` has a branch `pr-7` that expires after three days."""
    require_cluster(region, LIBRARY)
    if BRANCH not in (region.branches(LIBRARY) or {}) and region.cluster(BRANCH):
        raise Mistake(
            "a-clone", f"`{BRANCH}` is a DB cluster, not a branch.", f"A branch `{BRANCH}` of `{LIBRARY}`."
        )
    branch = require_branch(region)
    ttl_seconds = branch["TtlSeconds"]
    if ttl_seconds != TTL_DAYS * DAY_SECONDS:
        raise Mistake(
            "a-day" if ttl_seconds == DAY_SECONDS else "other-life",
            f"`{BRANCH}` expires after {ttl_seconds:,} seconds, which is {ttl_seconds / DAY_SECONDS:.3g} "
            f"{'day' if ttl_seconds == DAY_SECONDS else 'days'}.",
            f"{TTL_DAYS} days.",
        )
    hours = (branch["BranchExpiryTime"] - branch["BranchCreateTime"]).total_seconds() / 3600
    return Passed(
        f"`{BRANCH}` has its own endpoint, and the data that `{LIBRARY}` had when you created it. It expires after "
        f"{TTL_DAYS} days on the lab's clock, which is {hours:.1f} hours of real time."
    )
