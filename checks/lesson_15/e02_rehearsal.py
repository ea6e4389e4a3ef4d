from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_available, require_cluster
from .common import (
    CLUSTER,
    REHEARSAL,
    latest_major_version,
    major_version,
    pending_engine_version,
    query_writer,
    upgrade_downtime_seconds,
)

FUNCTION_BY_JOB = {"count": "count_parcels", "tidy up": "forget_scans"}

_TO_TEXT = "alter table nightly alter call type text"
_TO_REGPROC = "alter table nightly alter call type regproc using call::regproc"


@exercise(
    "15.2",
    "Why not?",
    leaves="""
rds.restore_db_cluster_to_point_in_time(
    SourceDBClusterIdentifier="depot",
    DBClusterIdentifier="rehearsal",
    RestoreType="copy-on-write",
    UseLatestRestorableTime=True,
)
rehearsal = lab.cluster("rehearsal")
rehearsal.add("rehearsal-1")
rehearsal.ask("alter table nightly alter call type text")
upgrade()
rehearsal.settle()
""",
    hints=[
        "Print the log. It names a column, the reason, and what to do.",
        "The column is in the table `nightly`, and holds the names of functions. As `text`, they're still the same "
        "names.",
        'Nearly all of it: `rehearsal.ask("alter table nightly alter call type ...")`, then run the upgrade again.',
    ],
    wrong={
        "jobs-lost": Wrong(
            'rehearsal.ask("alter table nightly drop column call")\n',
            "Nothing's in the way anymore, but now nobody knows which function to call. Start over with a new clone: "
            "run `rehearsal.close_depot()`, and then the cell that creates it. This time, change the column's type: "
            "`text` holds the same names.",
            """
rehearsal.ask("alter table nightly add call regproc")
rehearsal.ask("update nightly set call = case job when 'count' then 'count_parcels' else 'forget_scans' end::regproc")
""",
        ),
        "fixed-elsewhere": Wrong(
            f'depot.ask("{_TO_TEXT}")\n',
            "You changed the real depot. It will need the same change, but the clone comes first: "
            "`rehearsal.ask(...)`.",
            f'depot.ask("{_TO_REGPROC}")\n',
        ),
        "not-again": Wrong(
            f'rehearsal.ask("{_TO_TEXT}")\n',
            "Now the upgrade will work. Run the line with `rehearsal.scan` again.",
            f'rehearsal.ask("{_TO_REGPROC}")\n',
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "`pg_upgrade` needs the writer to be stopped, and it creates all databases, tables and functions anew [16.5].",
        tempting="**a**. The minor upgrade was just a restart, so why not this one?",
        ask="Who has measured how long their own upgrade takes, and who is only guessing?",
        question="You upgrade a clone to the next major version, in place. How long will it be down, compared "
        "with a minor upgrade?",
    ),
)
def check_upgrade_rehearsal(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the clone has the new major version, and still has its nightly jobs."""
    cluster = require_available(require_cluster(region, REHEARSAL))
    column_type, jobs = _read_nightly_jobs(region, REHEARSAL)
    if any(not jobs.get(job, "").endswith(function) for job, function in FUNCTION_BY_JOB.items()):
        raise Mistake(
            "jobs-lost",
            f"In the table `nightly`, the jobs call: {format_names(f'{job}: {call}' for job, call in jobs.items())}.",
            "Both jobs still name their function.",
        )
    version = cluster["EngineVersion"]
    if major_version(version) < latest_major_version(region):
        seen, expected = f"`{REHEARSAL}` still has version {version}.", "The next major version."
        if pending_engine_version(cluster):
            raise Mistake(
                "waits",
                f"The upgrade of `{REHEARSAL}` is waiting for the maintenance window.",
                expected,
                "Nobody uses the clone, so there's no need to wait: add `ApplyImmediately=True`.",
            )
        if column_type != "regproc":
            raise Mistake("not-again", seen, expected)
        is_source_fixed = _read_nightly_jobs(region, CLUSTER)[0] != "regproc"
        raise Mistake(
            "fixed-elsewhere" if is_source_fixed else "not-upgraded",
            seen,
            expected,
            "The upgrade was refused, and the log says why. Fix that in the clone, and run the upgrade again.",
        )
    downtime = upgrade_downtime_seconds(region, REHEARSAL, "rehearsal")
    return Passed(
        f"`{REHEARSAL}` has version {version}, and both jobs."
        + (f" Its belt stopped for {downtime:g} s." if downtime else "")
    )


def _read_nightly_jobs(region: RegionView, cluster: str) -> tuple[str, dict[str, str]]:
    """Return the type of the column `call`, or '' if it is missing, and the function that each job calls."""
    type_rows = query_writer(
        region,
        cluster,
        "select format_type(atttypid, null) from pg_attribute where attrelid = to_regclass('nightly') "
        "and attname = 'call' and not attisdropped",
    )
    if not type_rows:
        return "", {}
    job_rows = query_writer(region, cluster, "select job, call::text from nightly")
    return str(type_rows[0][0]), {str(job): str(call) for job, call in job_rows}
