from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_cluster
from .common import (
    DELETED_LOANS,
    LIBRARY,
    RESTORED_CLUSTER,
    TOTAL_LOANS,
    accidental_delete_time,
    format_loan_range,
    loan_times,
    psql_code,
)

_EXPORT_FRIDAY_HOST = 'os.environ["FRIDAY"] = friday.about()["Endpoint"]\n'
_COPY_LOANS = '!psql -h "$FRIDAY" -c "copy loans to stdout" | psql -h "$WRITER" -c "copy loans from stdin"\n'


@exercise(
    "12.2",
    "Bring back what was lost, and nothing else",
    hints=[
        "Loans 61 to 80 have to stay as they are. The other cluster has everything that's missing.",
        "One psql reads from the restored cluster and prints the rows. The other takes them and fills the table in "
        "`library`. Put a `|` between them.",
        'Nearly all of it:\n!psql -h "$FRIDAY" -c "copy loans to stdout" | psql -h ... -c "copy loans from ..."',
    ],
    wrong={
        "new-ones-lost": Wrong(
            _EXPORT_FRIDAY_HOST + psql_code("WRITER", "truncate loans") + _COPY_LOANS,
            "Now Friday is complete, but the 20 loans after Pat's mistake are gone. Luckily, you have a backup of "
            "those, too: restore `library` to a moment shortly before your own mistake, under another name, and copy "
            "them over.",
            psql_code("WRITER", "truncate loans") + "lend(61, 80)\n",
        ),
        "wrong-way": Wrong(
            _EXPORT_FRIDAY_HOST
            + '!psql -h "$WRITER" -c "copy loans to stdout" | psql -h "$FRIDAY" -c "copy loans from stdin"\n',
            "You copied in the wrong direction: the restored cluster now has all 80, and the desk still works with 20. "
            "Delete the extra ones there (`delete from loans where number > 60`). Then copy from the cluster that has "
            "the missing loans: that's where `to stdout` goes.",
            psql_code("FRIDAY", "delete from loans where number > 60"),
        ),
        "made-up": Wrong(
            psql_code("WRITER", "insert into loans select n, 'unknown' from generate_series(1, 60) n"),
            "The numbers are right, but these aren't the original rows: their times are later than Pat's mistake, and "
            "their books may be made up, too. Delete these rows, and copy whole rows from the restored cluster, times "
            "included.",
            psql_code("WRITER", "delete from loans where number <= 60"),
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "A restore contains everything up to its moment. Before Pat's mistake, the last 20 are missing. After it, "
        "the first 60 are.",
        tempting="**b**. It feels as if there must be a perfect moment in between.",
        ask="Draw the timeline on the board, and have someone look for it.",
        question="Kim made 60 loans, Pat deleted them by mistake, and Kim made 20 more. Which moment would you "
        "restore to, to have all 80 loans in one cluster?",
    ),
)
def check_loans_copied_back(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that `library` has all 80 loans, and that the first 60 date from before Pat's `delete`."""
    deleted_at = accidental_delete_time(region)
    loans = loan_times(region, require_cluster(region, LIBRARY))
    recovered_loans = {number for number in loans if number <= DELETED_LOANS}
    later_loans = {number for number in loans if DELETED_LOANS < number <= TOTAL_LOANS}
    seen = f"`library` has {format_loan_range(loans)}."
    expected = (
        f"All {TOTAL_LOANS}: {DELETED_LOANS} from before Pat's mistake, and {TOTAL_LOANS - DELETED_LOANS} from "
        "after it."
    )
    if len(later_loans) < TOTAL_LOANS - DELETED_LOANS:
        raise Mistake("new-ones-lost", seen, expected)
    if not recovered_loans:
        friday = region.cluster(RESTORED_CLUSTER)
        if friday is not None and len(loan_times(region, friday)) > DELETED_LOANS:
            raise Mistake("wrong-way", seen, expected)
        raise Mistake(
            "nothing-came",
            seen,
            expected,
            "Nothing has been copied yet. Did psql print an error? It could come from either side of the `|`.",
        )
    if len(recovered_loans) < DELETED_LOANS:
        raise Mistake("too-few", seen, expected, "Copy over the whole table from the restored cluster.")
    recreated_loans = [number for number in recovered_loans if loans[number] >= deleted_at]
    if recreated_loans:
        raise Mistake(
            "made-up",
            f"The times of {len(recreated_loans)} of the first {DELETED_LOANS} loans are later than Pat's `delete`.",
            "The original loans, with their books and times.",
        )
    return Passed(f"{seen} Nothing is missing, from Friday or from later.")
