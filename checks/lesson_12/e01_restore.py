from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_cluster, require_writer
from .common import (
    ADD_RESTORED_INSTANCE_CODE,
    DELETED_LOANS,
    IS_MISTAKE_SQL,
    LIBRARY,
    RESTORED_CLUSTER,
    accidental_delete_time,
    format_loan_range,
    loan_times,
    query_writer,
    restore_cluster_code,
)


def _restore_before_code(entry: int) -> str:
    read_time = f'deleted = library.query("select at from diary where id = {entry}")[0][0]\n'
    return read_time + restore_cluster_code("library-friday", "RestoreToTime=deleted - timedelta(seconds=1)")


@exercise(
    "12.1",
    "Restore to just before the mistake",
    hints=[
        "Pat ran three `delete` statements. Whose `where` is true for every row? "
        '`library.query("select at from diary where id = ...")[0][0]` returns its time.',
        "A restored cluster has no instance, so it can't run queries. Add one with `friday.add_instance()`.",
        "Almost the whole answer:\n"
        "moment = ... - timedelta(seconds=1)\n"
        "rds.restore_db_cluster_to_point_in_time(\n"
        '    DBClusterIdentifier="library-friday", SourceDBClusterIdentifier=..., RestoreToTime=moment)\n'
        "friday.add_instance()",
    ],
    wrong={
        "too-late": Wrong(
            _restore_before_code(6) + ADD_RESTORED_INSTANCE_CODE,
            "The restored cluster includes the mistake, so it happened earlier. Which `delete` came before loan 61, "
            "the oldest that is left?",
        ),
        "too-early": Wrong(
            _restore_before_code(2) + ADD_RESTORED_INSTANCE_CODE,
            "At that moment, Kim hadn't recorded all 60 loans yet. Restore to just one second before the `delete` "
            "that removed them.",
        ),
        "no-instance": Wrong(
            _restore_before_code(4),
            "The volume is restored, but nothing can run queries: a restored cluster has no instance [11.3]. Give it "
            "one with `friday.add_instance()`.",
        ),
    },
    copied=accidental_delete_time,
    prediction=Prediction(
        "abc",
        "c",
        "A restore creates a new cluster with everything up to that second, and nothing later [11.3]. The old one "
        "stays as it is.",
        tempting='**a**. "Restore" sounds like putting something back.',
        ask="How do you get the 60 old loans and the 20 new ones into one table?",
        question="Kim recorded 60 loans, Pat deleted them by mistake, and Kim made 20 more. You restore the "
        "cluster to the second before Pat's mistake. Which loans will the new cluster have?",
    ),
)
def check_point_in_time_restore(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the restored cluster has all loans from before Pat's `delete`, and none from after it."""
    deleted_at = accidental_delete_time(region)
    if region.cluster(RESTORED_CLUSTER) is None and _has_recovered_loans(region, deleted_at):
        return Passed(
            f"`{RESTORED_CLUSTER}` has been deleted. Its {DELETED_LOANS} loans are back in `library`."
        )
    restored = require_cluster(
        region,
        RESTORED_CLUSTER,
        f"Restore `library` under this name: `DBClusterIdentifier` is `{RESTORED_CLUSTER}`.",
    )
    expected = f"The {DELETED_LOANS} loans that existed shortly before Pat's mistake."
    require_writer(restored)
    try:
        loans = loan_times(region, restored)
    except Mistake as error:
        raise Mistake("too-early", error.seen, expected) from error
    seen = f"`{RESTORED_CLUSTER}` has {format_loan_range(loans)}."
    ((diary_entries,),) = query_writer(region, restored, f"select count(*) from diary where {IS_MISTAKE_SQL}")
    if diary_entries:
        raise Mistake("too-late", seen, expected)
    if len(loans) < DELETED_LOANS:
        raise Mistake("too-early", seen, expected)
    newest = max(loans.values())
    return Passed(
        f"{seen} The newest was made {(deleted_at - newest).total_seconds():.1f} s before Pat's `delete`. "
        "`library` itself hasn't changed."
    )


def _has_recovered_loans(region: RegionView, deleted_at: datetime) -> bool:
    """Return whether `library` has the deleted loans again, even if 12.3 has deleted the restored cluster."""
    loans = loan_times(region, require_cluster(region, LIBRARY))
    return sum(number <= DELETED_LOANS and at < deleted_at for number, at in loans.items()) == DELETED_LOANS
