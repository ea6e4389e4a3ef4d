import re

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


@exercise(
    "15.2",
    "Fix the failed precheck",
    hints=[
        "Read the log above. It names a column, and says what to do with it.",
        "The column `call` of the table `nightly` holds function names. `alter table` can change a column's type "
        "and keep its values.",
        'Fill in the blank: `rehearsal.query("alter table nightly alter call type ...")`.',
    ],
    wrong={
        "jobs-lost": Wrong(
            'rehearsal.query("alter table nightly drop column call")\n',
            "The nightly jobs no longer know which function to call. Change the column's type to `text`, which "
            "keeps the names.",
        ),
        "another-reg-type": Wrong(
            'rehearsal.query("alter table nightly alter call type regprocedure using call::oid")\n',
            "That type also stores object IDs, so the precheck still fails. Change the column's type to `text`.",
        ),
        "fixed-elsewhere": Wrong(
            f'depot.query("{_TO_TEXT}")\n',
            "The column was changed in production, but not in the clone. Use `rehearsal.query(...)`.",
        ),
        "not-again": Wrong(
            f'rehearsal.query("{_TO_TEXT}")\n',
            "The column's type has changed. Keep the call of `upgrade()` below that change. If the upgrade still "
            "fails, the cell that prints the log shows why.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "The writer is stopped while `pg_upgrade` recreates the definition of every database, table and function "
        "[16.5].",
        tempting="**a**. The minor upgrade was just a restart, so people expect the same here.",
        ask="Who has measured how long their own upgrade takes, and who is guessing?",
        question="You upgrade a clone in place to the next major version. How much downtime does that cause, "
        "compared with a minor upgrade?",
    ),
)
def check_upgrade_rehearsal(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the clone has the new major version, and still has its nightly jobs."""
    cluster = require_available(require_cluster(region, REHEARSAL))
    column_type, jobs = _read_nightly_jobs(region, REHEARSAL)
    if column_type == "regprocedure":
        raise Mistake(
            "another-reg-type", "The column `call` has the type `regprocedure`.", "A type that stores names."
        )
    if not all(_names_function(jobs.get(job, ""), function) for job, function in FUNCTION_BY_JOB.items()):
        calls = format_names(f"`{call}` for the job `{job}`" for job, call in jobs.items())
        raise Mistake(
            "jobs-lost",
            f"The column `call` has these values: {calls}."
            if column_type
            else "There is no column `call` in a table `nightly`.",
            "The column `call` still has the function names of both jobs.",
        )
    version = cluster["EngineVersion"]
    if major_version(version) < latest_major_version(region):
        seen = f"`{REHEARSAL}` still has version {version}."
        expected = "The next major version."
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
            "The problem that the precheck log names is still there. Fix it in the clone, before the upgrade.",
        )
    downtime = upgrade_downtime_seconds(region, REHEARSAL, "rehearsal")
    return Passed(
        f"`{REHEARSAL}` has version {version}, and both nightly jobs are intact."
        + (f" The downtime was {downtime:g} s." if downtime else "")
    )


def _names_function(value: str, function: str) -> bool:
    """Return whether a value names the function, with or without its schema and its empty argument list."""
    return re.fullmatch(rf"(public\.)?{function}(\(\))?", value.strip()) is not None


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
