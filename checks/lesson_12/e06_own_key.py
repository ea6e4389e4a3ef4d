from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import Document, RegionView
from aurora_lab.emulator.controlplane.state.kms_keys import is_aws_managed_key

from ..common import read_string, require_cluster
from .common import (
    CUSTOMER_KEY_CLUSTER,
    LIBRARY,
    TOTAL_LOANS,
    create_snapshot_code,
    format_loan_range,
    loan_times,
)

_CREATE_SNAPSHOT = create_snapshot_code("library-move", "library")


def _restore_snapshot_code(key_argument: str) -> str:
    return (
        _CREATE_SNAPSHOT
        + "rds.restore_db_cluster_from_snapshot(\n"
        + f'    DBClusterIdentifier="library-own", SnapshotIdentifier="library-move", {key_argument}\n'
        + '    Engine="aurora-postgresql",\n'
        + ")\nmoved.add_instance()\n"
    )


@exercise(
    "12.6",
    "Move to a customer managed key",
    needs=("12.1", "12.2"),
    hints=[
        "Three calls: a snapshot, a restore from it, and an instance. The key goes into one of them.",
        "The key belongs to the new cluster: `KmsKeyId=key` in `restore_db_cluster_from_snapshot`.",
        "Almost the whole answer:\n"
        'rds.create_db_cluster_snapshot(DBClusterSnapshotIdentifier="library-move", DBClusterIdentifier=...)\n'
        'rds.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier="library-move")\n'
        "rds.restore_db_cluster_from_snapshot(\n"
        '    DBClusterIdentifier="library-own", SnapshotIdentifier=..., Engine="aurora-postgresql", KmsKeyId=...)\n'
        "moved.add_instance()",
    ],
    wrong={
        "no-cluster": Wrong(
            'rds.modify_db_cluster(DBClusterIdentifier="library", KmsKeyId=key)\n',
            "A cluster's key is fixed when it's created [11.13], so you need a new cluster. Restore a snapshot of "
            "`library` as `library-own`.",
        ),
        "still-awss-key": Wrong(
            _restore_snapshot_code(""),
            "A restore keeps the source's encryption, unless you name a key. Restore the snapshot with "
            "`KmsKeyId=key`.",
        ),
        "managed-key": Wrong(
            _restore_snapshot_code('KmsKeyId="alias/aws/rds", '),
            "`alias/aws/rds` is a key in your account that AWS manages, so the library can't disable it. Restore "
            "the snapshot with `KmsKeyId=key`.",
        ),
    },
    variables=("key",),
    prediction=Prediction(
        "abc",
        "b",
        "You can't change a key in place, but only restore a snapshot under another one [11.13]. The old cluster and "
        "its snapshots keep their old key.",
        tempting="**a**. That's what the auditor expects.",
        ask="What has to happen to the old copies, if you change the key because it was compromised?",
        question="You restore a cluster's snapshot under a new KMS key, and later disable that key. What can still be "
        "read?",
    ),
)
def check_customer_managed_key(region: RegionView, evidence: Evidence) -> Passed:
    """Check that `library-own` is encrypted with the learner's KMS key, and has all loans."""
    cluster = require_cluster(
        region,
        CUSTOMER_KEY_CLUSTER,
        f"`restore_db_cluster_from_snapshot` creates it. Name it `{CUSTOMER_KEY_CLUSTER}`.",
    )
    _require_learner_key(cluster, evidence)
    loans = loan_times(region, cluster)
    if len(loans) < TOTAL_LOANS:
        raise Mistake(
            "fewer-loans",
            f"`{CUSTOMER_KEY_CLUSTER}` has {format_loan_range(loans)}.",
            f"The {TOTAL_LOANS} loans from `{LIBRARY}`.",
            "Copy back the deleted loans first. Then take a new snapshot of `library`, and restore that one.",
        )
    return Passed(
        f"`{CUSTOMER_KEY_CLUSTER}` is encrypted with your key ({cluster['StorageEncryptionType']}), and has "
        f"{format_loan_range(loans)}."
    )


def _require_learner_key(cluster: Document, evidence: Evidence) -> None:
    """Raise Mistake unless the cluster is encrypted with the notebook's key."""
    key_field = cluster.get("KmsKeyId") or "a key that AWS owns"
    seen = f"`{CUSTOMER_KEY_CLUSTER}` is encrypted with {key_field} ({cluster['StorageEncryptionType']})."
    expected = "The key in the variable `key`."
    if not cluster.get("KmsKeyId"):
        raise Mistake("still-awss-key", seen, expected)
    key = read_string(evidence, "key") if evidence.get("key") else ""
    if is_aws_managed_key(str(cluster["KmsKeyId"])):
        raise Mistake("managed-key", seen, expected)
    if key and key != cluster["KmsKeyId"]:
        raise Mistake(
            "other-key",
            seen,
            f"{expected} It holds {key}.",
            "Each run of `kms.create_key` creates a different key. Restore with the key that `key` holds now.",
        )
