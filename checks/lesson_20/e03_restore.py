import re
from collections import Counter
from datetime import UTC, timedelta

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.lesson_20 import PAST_ORDERS, TRIAL_CLUSTER

from ..common import require_cluster, require_logs
from .common import DATABASE, require_trial_writer

_RESTORE = '%%bash\npg_restore --host="$TRIAL" --single-transaction {} shop.dump\n'
_OWNER_CHANGE = re.compile(r"^(\S+ \S+) UTC:.*\[(\d+)\]:STATEMENT: +ALTER .* OWNER TO ", re.MULTILINE)
"""Matches the server log's entry for such a statement that has failed, and captures its time and process ID."""
_OWNER_QUERY = "select tableowner from pg_tables where schemaname = 'public' and tablename = 'orders'"
_INDEXES_QUERY = "select count(*) from pg_indexes where schemaname = 'public' and tablename = 'orders'"


@exercise(
    "20.3",
    "Restore the dump",
    hints=[
        "The statement that failed ends in `OWNER TO agency`. Does the shop need the tables to have that owner?",
        "To find the option, run `pg_restore --help | grep owner` in the answer cell.",
        "Add `--no-owner`. The tables then belong to the user who restores them.",
    ],
    wrong={
        "not-restored": Wrong(
            _RESTORE.format("--dbname=shop --no-privileges"),
            "If the cell shows an error, read the first one. If it is about `agency`, the restore still tries to "
            "change the tables' owner. If it is a `SyntaxError`, make `%%bash` the cell's first line.",
        ),
        "other-database": Wrong(
            _RESTORE.format("--dbname=postgres --no-owner"),
            "A cluster has several databases, and the shop connects to `shop`. Restore with `--dbname=shop`.",
        ),
        "ignored-errors": Wrong(
            '%%bash\npg_restore --host="$TRIAL" --dbname=shop shop.dump || true\n',
            "Without `--single-transaction`, `pg_restore` carries on after each error, so a real problem would hide "
            "among these. Keep that option, and add the one that leaves the owners out.",
        ),
        "no-rows": Wrong(
            _RESTORE.format("--dbname=shop --no-owner --schema-only"),
            "The tables exist, but rows are missing. Restore the whole dump, with `--clean --if-exists` to replace "
            "the tables.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "Only a superuser can transfer ownership to an arbitrary role, and the master user isn't one [19.5].",
        tempting="**a**. On a server of your own, `postgres` is a superuser.",
        ask="Why doesn't AWS give you a superuser?",
        question="The master user restores a dump whose tables belong to another, existing role. What happens?",
    ),
)
def check_restore(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the trial cluster has the past orders and their indexes, whoever owns them."""
    writer = require_trial_writer(region)
    expected = f"The table `orders` in the database `{DATABASE}`, with at least {PAST_ORDERS:,} rows."
    owners = region.sql(writer, _OWNER_QUERY, database=DATABASE)
    if not owners:
        if region.sql(writer, _OWNER_QUERY):
            raise Mistake("other-database", "The table `orders` is in the database `postgres`.", expected)
        raise Mistake("not-restored", f"`{TRIAL_CLUSTER}` has no table `orders`.", expected)
    ((count,),) = region.sql(writer, "select count(*) from orders", database=DATABASE)
    if count < PAST_ORDERS:
        raise Mistake("no-rows", f"`orders` has {count:,} rows.", expected)
    if region.sql(writer, _INDEXES_QUERY, database=DATABASE) == [(0,)]:
        raise Mistake(
            "no-indexes",
            "`orders` has no primary key and no index.",
            "The tables with their keys and indexes.",
            "`pg_restore` creates them last. Run it on the whole dump, and let it finish.",
        )
    if errors := _count_ignored_errors(region, writer):
        raise Mistake(
            "ignored-errors",
            f"The orders are there, but {errors} statements of the restore failed.",
            "A restore without errors.",
        )
    return Passed(f"`{TRIAL_CLUSTER}` has {count:,} orders. The table belongs to `{owners[0][0]}`.")


def _count_ignored_errors(region: RegionView, writer: str) -> int:
    """Count the failed statements of the latest client, if it went on after the first one."""
    connections = region.connections(require_cluster(region, TRIAL_CLUSTER)["Endpoint"])
    if not connections:
        return 0
    # The log has whole seconds, and an answer may query the result right after its restore.
    since = f"{connections[-1].at.astimezone(UTC) - timedelta(seconds=1):%Y-%m-%d %H:%M:%S}"
    entries = _OWNER_CHANGE.findall("\n".join(require_logs(region, writer)))
    errors = max(Counter(process for at, process in entries if at >= since).values(), default=0)
    return errors if errors > 1 else 0
