from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import (
    LIBRARY,
    RESTORED_CLUSTER,
    create_snapshot_code,
    delete_cluster_code,
)

FINAL_SNAPSHOT = "friday-evidence"


@exercise(
    "12.3",
    "Keep Friday's data",
    needs=("12.1",),
    hints=[
        "How long does each of the three last? The library's retention period is one day.",
        "A stopped cluster starts again after a week, and automated backups expire. A manual snapshot doesn't.",
        "Almost the whole answer: `friday.delete(FinalDBSnapshotIdentifier=...)`",
    ],
    wrong={
        "still-there": Wrong(
            create_snapshot_code("friday-evidence", "library-friday"),
            "The snapshot exists, but so does the cluster, with an instance that you pay for by the hour. Delete "
            "the cluster, and let that call take the snapshot.",
        ),
        "renamed": Wrong(
            create_snapshot_code("friday-evidence", "library-friday")
            + """
rds.modify_db_cluster(
    DBClusterIdentifier="library-friday", NewDBClusterIdentifier="library-gone", ApplyImmediately=True
)
lab.cluster("library-gone").wait_until_available()
""",
            "A renamed cluster keeps running, and you keep paying for it. Delete it with a final snapshot.",
        ),
        "nothing-left": Wrong(
            delete_cluster_code("friday"),
            "Automated backups expire with the retention period, even if you keep them [11.5]. Only a manual snapshot "
            "lasts for two years.",
        ),
        "other-cluster": Wrong(
            create_snapshot_code("friday-evidence", "library") + delete_cluster_code("friday"),
            "The auditors need Friday's data, but this snapshot shows `library` as it is now. Delete the restored "
            "cluster with a final snapshot.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "Automated backups are deleted with their cluster, unless you ask to keep them. Manual snapshots stay [11.5].",
        tempting="**a**. Backups should outlive what they protect.",
        ask="Who at your company may delete a production database? What would be left?",
        question="You delete a cluster with `SkipFinalSnapshot=True` and no other options. What's left of it?",
    ),
)
def check_final_snapshot(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the restored cluster was deleted, and that a snapshot of it exists."""
    snapshot = region.snapshots().get(FINAL_SNAPSHOT)
    library = region.cluster(LIBRARY)
    if snapshot and library and snapshot["SnapshotCreateTime"] < library["ClusterCreateTime"]:
        raise Mistake(
            "older-snapshot",
            f"`{FINAL_SNAPSHOT}` is older than the cluster `{LIBRARY}`.",
            # The advice goes here: even a right answer fails on the taken name, and its card then has no explanation.
            "A new snapshot. In a new cell, run "
            f'`rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier="{FINAL_SNAPSHOT}")`, and then '
            '`lab.set_up("12.3")`.',
            "Snapshots stay when a lesson starts over.",
        )
    cluster = region.cluster(RESTORED_CLUSTER)
    if cluster is not None and cluster["Status"] != "deleting":
        expected = "The cluster is gone, and its final snapshot exists."
        if snapshot is not None:
            raise Mistake(
                "still-there",
                f"`{RESTORED_CLUSTER}` is {cluster['Status']}, and `{FINAL_SNAPSHOT}` exists.",
                expected,
            )
        raise Mistake(
            "not-deleted",
            f"`{RESTORED_CLUSTER}` is {cluster['Status']}, and there is no snapshot `{FINAL_SNAPSHOT}`.",
            expected,
            "A stopped cluster starts again by itself after 7 days [1.28], and then you pay for its instance again."
            if cluster["Status"] in ("stopping", "stopped")
            else "Call `friday.delete` with the name of the final snapshot. That also works if the cluster's instance "
            "has already been deleted.",
        )
    new_name = region.find_renamed_cluster(RESTORED_CLUSTER)
    renamed = region.cluster(new_name) if new_name else None
    # The user may have kept a renamed cluster from an earlier try.
    if renamed and (not snapshot or snapshot["DbClusterResourceId"] == renamed["DbClusterResourceId"]):
        raise Mistake(
            "renamed",
            f"The cluster `{RESTORED_CLUSTER}` is called `{new_name}` now.",
            "The cluster is gone, and its final snapshot exists.",
        )
    if snapshot is None:
        snapshot_names = ", ".join(region.snapshots()) or "none"
        raise Mistake(
            "nothing-left",
            f"`{RESTORED_CLUSTER}` is gone, and there are no manual snapshots."
            if snapshot_names == "none"
            else f"`{RESTORED_CLUSTER}` is gone. These manual snapshots exist: {snapshot_names}.",
            f"A snapshot `{FINAL_SNAPSHOT}`.",
        )
    if snapshot["DBClusterIdentifier"] != RESTORED_CLUSTER:
        raise Mistake(
            "other-cluster",
            f"`{FINAL_SNAPSHOT}` is a snapshot of `{snapshot['DBClusterIdentifier']}`.",
            f"A snapshot of `{RESTORED_CLUSTER}`.",
        )
    return Passed(
        f"`{RESTORED_CLUSTER}` is gone. `{FINAL_SNAPSHOT}` is {snapshot['Status']}, and stays until you delete it."
    )
