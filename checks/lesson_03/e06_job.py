from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need_lines
from aurora_lab.course.region_view import RegionView

from ..common import format_names, last_deleted_at, require_cluster, require_writer
from .common import CLUSTER, DATABASE, NEW_READER

DELETED_READERS = ("tickets-1", "tickets-2", NEW_READER)

_RESTORE_ROWS = '!psql -q -h "$WRITER" -c "$KEEP"\n'
_READ_ONLY_PSQL = 'PGOPTIONS="-c default_transaction_read_only=on" psql'
_READ_ONLY_DEFAULT_QUERY = """select 1 from pg_db_role_setting
  where 'default_transaction_read_only=on' = any(setconfig)"""


@exercise(
    "03.6",
    "Make the job harmless",
    hints=[
        (
            "An endpoint can't refuse a write, but a read-only session can. Give the session a setting when it "
            "starts."
        ),
        'In a shell, `NAME="value" command` sets a variable for one command.',
        'Nearly all of it:\njob = !PGOPTIONS="-c default_transaction_read_only=..." psql -h "$READER" -c "$JOB"',
    ],
    wrong={
        "deleted": Wrong(
            _RESTORE_ROWS + 'job = !psql -h "$READER" -c "$JOB" 2>&1\n',
            (
                "The job deleted the rows, because the reader endpoint led to the writer. The session has to be "
                'read-only from the start: put `PGOPTIONS="-c default_transaction_read_only=on"` in front of '
                "`psql`."
            ),
        ),
        "not-by-the-reader-endpoint": Wrong(
            _RESTORE_ROWS + f'job = !{_READ_ONLY_PSQL} -h "$WRITER" -c "$JOB" 2>&1\n',
            "It was refused, as it should be. But every night, the job comes through the reader endpoint. Use "
            "`$READER`.",
        ),
        "not-a-setting": Wrong(
            _RESTORE_ROWS
            + 'job = !PGOPTIONS=default_transaction_read_only=on psql -h "$READER" -c "$JOB" 2>&1\n',
            "PostgreSQL didn't even let the job in, because it couldn't read `PGOPTIONS`. The setting needs `-c` and "
            'a space in front of it, and quotes around both: `PGOPTIONS="-c name=value"`.',
        ),
        "other-setting": Wrong(
            _RESTORE_ROWS
            + 'job = !PGOPTIONS="-c default_transaction_readonly=on" psql -h "$READER" -c "$JOB" 2>&1\n',
            "PostgreSQL has no setting with that name, so it didn't let the job in at all. It's called "
            "`default_transaction_read_only`.",
        ),
        "for-everybody": Wrong(
            _RESTORE_ROWS
            + '!psql -q -h "$WRITER" -c "alter role clerk set default_transaction_read_only = on"\n'
            + 'job = !psql -h "$READER" -c "$JOB" 2>&1\n',
            "The job is harmless now, but the box office can't sell anything: it signs in as the same user. Take that "
            'back with `!PGOPTIONS="-c default_transaction_read_only=off" psql -h "$WRITER" -c "alter role clerk reset '
            'default_transaction_read_only"`, and give the setting to this one command.',
            '!PGOPTIONS="-c default_transaction_read_only=off" psql -q -h "$WRITER" '
            '-c "alter role clerk reset default_transaction_read_only"\n',
        ),
        "for-the-notebook": Wrong(
            _RESTORE_ROWS
            + 'os.environ["PGOPTIONS"] = for_others = "-c default_transaction_read_only=on"\n'
            + 'job = !psql -h "$READER" -c "$JOB" 2>&1\n',
            "The job is harmless now, but so is every other command from this notebook: nobody can sell a ticket. Run "
            '`del os.environ["PGOPTIONS"]`, and put the setting in front of this one `psql`.',
            'del os.environ["PGOPTIONS"]\nfor_others = ""\n',
        ),
        "turned-away": Wrong(
            _RESTORE_ROWS + 'job = !PGTARGETSESSIONATTRS=read-only psql -h "$READER" -c "$JOB" 2>&1\n',
            (
                "psql disconnected, because the endpoint led to the writer. That saves the rows, but now the job "
                "can't even read. Let it connect with a read-only session: that's a setting in `PGOPTIONS`."
            ),
        ),
        "not-refused": Wrong(
            _RESTORE_ROWS + 'job = !psql -h "$READER" -c "begin; $JOB; rollback" 2>&1\n',
            "The rows are still there, but not because the session was read-only. Did you change the job, or roll it "
            "back? A forgotten job won't do that: run `$JOB` as is, and let PostgreSQL refuse it.",
        ),
    },
    variables=("job", "for_others"),
    prediction=Prediction(
        "abc",
        "c",
        "Without a reader, the reader endpoint leads to the writer, and the writer writes [3.11].",
        tempting="**b**. It has been refused all year, and nobody told the job that something changed.",
        ask="Which of your jobs rely on being refused?",
        question="A cluster has lost its last reader. A job deletes all rows of a table, and it connects "
        "through the reader endpoint. What happens?",
    ),
)
def check_read_only_job(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the job's `delete` went through the reader endpoint, was refused, and deleted nothing.

    A connection counts only if it was opened after the rows were restored and the readers were deleted.
    """
    cluster = require_cluster(region, CLUSTER)
    writer = require_writer(cluster)
    readers = set(region.instances(CLUSTER)) - {writer}
    if readers:
        raise Mistake(
            "readers-left",
            f"Readers still there: {format_names(readers)}.",
            "Only the writer.",
            "Run the cell that removes the readers, and wait for it.",
        )
    output = " ".join(need_lines(evidence, "job"))
    rows = region.sql(
        writer, "select count(*), extract(epoch from min(since))::float8 from kept", database=DATABASE
    )
    row_count, since = int(rows[0][0]), rows[0][1]
    if not row_count:
        raise Mistake("deleted", f"`kept` is empty. psql printed: {output[:80]}", "All the rows in `kept`.")
    if not output:
        raise Mistake("no-job", "`job` is empty.", "What psql printed.", "Run the job, and store its output.")
    if "invalid command-line argument" in output:
        raise Mistake("not-a-setting", f"psql printed: {output[:160]}", "A session that is read-only.")
    if "unrecognized configuration parameter" in output:
        raise Mistake("other-setting", f"psql printed: {output[:160]}", "A session that is read-only.")
    if "session is not read-only" in output or "not in hot standby mode" in output:
        raise Mistake("turned-away", f"psql printed: … {output[-120:]}", "A session that is read-only.")
    if output.startswith("psql: error"):
        raise Mistake(
            "not-connected",
            f"psql printed: {output[:240]}",
            "The job connects, and PostgreSQL refuses to write.",
            "psql didn't get as far as the job. What does its error say?",
        )
    if region.sql(writer, _READ_ONLY_DEFAULT_QUERY, database=DATABASE):
        raise Mistake(
            "for-everybody",
            "The setting is on a user or a database, so it applies to everybody who connects.",
            "Only the job is read-only.",
        )
    if "read_only" in str(evidence.get("for_others")):  # notebooks of earlier releases don't set it
        raise Mistake(
            "for-the-notebook", "`PGOPTIONS` is still set after the job.", "Only the job is read-only."
        )
    connections = [
        connection
        for connection in region.connections(cluster["ReaderEndpoint"])
        if connection.at.timestamp() >= float(since)
        and connection.at > (last_deleted_at(region, *DELETED_READERS) or connection.at)
    ]
    if not connections:
        raise Mistake(
            "not-by-the-reader-endpoint",
            "Nobody has connected to the reader endpoint since the rows were brought back.",
            "The job, run through `$READER`.",
        )
    if "read-only transaction" not in output:
        raise Mistake("not-refused", f"psql printed: {output[:160]}", "PostgreSQL refuses to write.")
    return Passed(
        f"The reader endpoint led the job to {writer}, and it was refused: all {row_count} rows are still there."
    )
