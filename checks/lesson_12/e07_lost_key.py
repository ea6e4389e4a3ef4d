from aurora_lab.common.lab_events import KEY_LOST
from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_cluster, require_writer
from .common import CUSTOMER_KEY_CLUSTER, format_loan_range, loan_times

INACCESSIBLE_STATUS = "inaccessible-encryption-credentials"

_RESTORE_SNAPSHOT = """
moved.delete()
rds.restore_db_cluster_from_snapshot(
    DBClusterIdentifier="library-own", SnapshotIdentifier="library-move", Engine="aurora-postgresql"
)
moved.add_instance()
"""
_ENABLE_KEY = "kms.enable_key(KeyId=key)\n"


@exercise(
    "12.7",
    "Bring the library back",
    needs=("12.6",),
    hints=[
        'Start with `moved.describe()["Status"]`. The cluster\'s events say more: '
        '`rds.describe_events(SourceType="db-cluster", SourceIdentifier="library-own")`.',
        'Look at `kms.describe_key(KeyId=key)["KeyMetadata"]["KeyState"]`. Enable the key, and then start the cluster.',
        "Almost the whole answer:\n"
        "kms.enable_key(KeyId=key)\n"
        "rds.start_db_cluster(DBClusterIdentifier=...)\n"
        'moved.wait_for_status("available")',
    ],
    wrong={
        "never-lost": Wrong(
            _RESTORE_SNAPSHOT,
            "Bring back the cluster that was down: a restore loses whatever came after its backup. If it never was "
            "down, run the cell above your answer. (If your notebook has you disable the key, wait until the cluster "
            "is inaccessible.)",
        ),
        "key-still-off": Wrong(
            'print(moved.describe()["Status"])\n',
            "What does a cluster need in order to read its volume? Check that, and put it right.",
        ),
        "not-started": Wrong(
            _ENABLE_KEY,
            "The key is enabled, but an inaccessible cluster doesn't start on its own. Right after "
            "`kms.enable_key`, add `rds.start_db_cluster`. Only then wait until the cluster is available.",
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "Without its key, the cluster is inaccessible. For 7 days, you can bring it back [11.17], but it won't come "
        "back on its own.",
        tempting="**b**. The key is back, so the cluster should be, too.",
        ask="Would you notice that a key is gone before the database does?",
        question="A cluster is encrypted with a customer managed key. Someone disables the key, and enables "
        "it again later that day. Nobody touches the database. What state is the cluster in afterward?",
    ),
)
def check_disabled_key_recovery(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the event log reports the disabled key, and that the cluster is available again."""
    cluster = require_cluster(region, CUSTOMER_KEY_CLUSTER, "Move `library` to your own key first.")
    created_at = cluster["ClusterCreateTime"]  # an earlier cluster may have had the same name
    key_event_times = [
        event["Date"]
        for event in region.events(CUSTOMER_KEY_CLUSTER)
        if KEY_LOST in event["Message"] and event["Date"] >= created_at
    ]
    status = cluster["Status"]
    if status.startswith(INACCESSIBLE_STATUS):
        state = region.key_state(str(cluster["KmsKeyId"]))
        seen = f"`{CUSTOMER_KEY_CLUSTER}` has the status `{status}`."
        mistake_name = "not-started" if state == "Enabled" else "key-still-off"
        raise Mistake(mistake_name, seen, "The cluster is available again.")
    if not key_event_times:
        raise Mistake(
            "never-lost",
            f"`{CUSTOMER_KEY_CLUSTER}` is {status}, and its event log shows no such outage.",
            "A cluster that was inaccessible, and is available again.",
        )
    require_writer(cluster)
    loans = loan_times(region, cluster)
    return Passed(
        f"`{CUSTOMER_KEY_CLUSTER}` lost its key at {key_event_times[-1]:%H:%M:%S}, and is available again, with "
        f"{format_loan_range(loans)}."
    )
