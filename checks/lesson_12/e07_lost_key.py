from aurora_lab.common.lab_events import KEY_LOST
from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_cluster, require_writer
from .common import CUSTOMER_KEY_CLUSTER, format_loan_range, loan_times

INACCESSIBLE_STATUS = "inaccessible-encryption-credentials"

_DISABLE_KEY = "kms.disable_key(KeyId=key)\n"
_WAIT_UNTIL_INACCESSIBLE = 'moved.wait_for_status("inaccessible")\n'
_ENABLE_KEY = "kms.enable_key(KeyId=key)\n"
_START_CLUSTER = (
    'rds.start_db_cluster(DBClusterIdentifier="library-own")\nmoved.wait_for_status("available")\n'
)


@exercise(
    "12.7",
    "Disable the key, and recover",
    needs=("12.6",),
    hints=[
        "Two calls to KMS, and one to RDS. Look at the status after each one.",
        'After `kms.disable_key`, wait with `moved.wait_for_status("inaccessible")`. To recover, enable the '
        "key, and then start the cluster.",
        "Almost the whole answer:\n"
        "kms.disable_key(KeyId=key)\n"
        "... wait until it is inaccessible\n"
        "kms.enable_key(KeyId=key)\n"
        "rds.start_db_cluster(DBClusterIdentifier=...)\n"
        'moved.wait_for_status("available")',
    ],
    wrong={
        "never-lost": Wrong(
            'rds.stop_db_cluster(DBClusterIdentifier="library-own")\nmoved.wait_for_status("stopped")\n'
            + _START_CLUSTER,
            "The cluster never noticed a disabled key. Disable the key, and wait until the cluster is "
            "inaccessible before you enable it again.",
        ),
        "key-still-off": Wrong(
            _DISABLE_KEY + _WAIT_UNTIL_INACCESSIBLE,
            "The key is still disabled, so nobody can read the volume. Right after the wait for "
            "`inaccessible`, enable the key, and then start the cluster.",
        ),
        "not-started": Wrong(
            _DISABLE_KEY + _WAIT_UNTIL_INACCESSIBLE + _ENABLE_KEY,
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
        "it again later that day. Nobody touches the database. What state is the cluster in by then?",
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
        mistake_name = "not-started" if state == "Enabled" else "key-still-off"
        raise Mistake(
            mistake_name,
            f"`{CUSTOMER_KEY_CLUSTER}` has the status `{status}`, and its key is {state}.",
            "The cluster is available again.",
        )
    if not key_event_times:
        raise Mistake(
            "never-lost",
            f"`{CUSTOMER_KEY_CLUSTER}` is {status}, and its event log doesn't mention a disabled key.",
            "A cluster that was inaccessible, and is available again.",
        )
    require_writer(cluster)
    loans = loan_times(region, cluster)
    return Passed(
        f"`{CUSTOMER_KEY_CLUSTER}` lost its key at {key_event_times[-1]:%H:%M:%S}, and is available again, with "
        f"{format_loan_range(loans)}."
    )
