import re
from dataclasses import replace
from datetime import UTC

from aurora_lab.course.exercises import Evidence, Exercise, Mistake, Passed, Wrong
from aurora_lab.course.region_view import RegionView

from ..common import (
    StoppedWriting,
    define_failover_exercise,
    failover_program,
    require_cluster,
    require_writer,
)
from .common import CLUSTER

DUPLICATE_ORDER = re.compile(r"^(\S+ \S+) UTC:.*Key \(number\)=\((\d+)\) already exists", re.MULTILINE)
"""Matches the server log's entry for an order that was sent again, and captures its time and number."""


def _find_rejected_order(region: RegionView) -> str | None:
    """Return the number of an order that the new writer has rejected as a duplicate, or None."""
    started_at = max(event["Date"] for event in region.events(CLUSTER) if "AZ failover" in event["Message"])
    since = f"{started_at.astimezone(UTC):%Y-%m-%d %H:%M:%S}"
    log = "\n".join(region.logs(require_writer(require_cluster(region, CLUSTER)), 2))
    return next((number for at, number in DUPLICATE_ORDER.findall(log) if at >= since), None)


def _split_into_steps(whole: Exercise) -> Exercise:
    """Give a program that reconnects, but can't retry yet, a card of its own."""

    def check_program_survived(region: RegionView, evidence: Evidence) -> Passed:
        try:
            return whole.check(region, evidence)
        except StoppedWriting as stopped:
            if stopped.had_failover and (number := _find_rejected_order(region)):
                raise Mistake(
                    "reconnects-only",
                    f"Step 1 works: the program reconnected. Then order {number} was rejected as a duplicate.",
                    "Step 2: the program gets past an order that's already stored.",
                ) from stopped
            raise

    transient = "(psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction)"
    reconnects_only = Wrong(
        failover_program(f"%%drill {CLUSTER} failover", transient).replace(" on conflict do nothing", ""),
        "The old writer stored that order, but the connection broke before the confirmation arrived. Change the "
        "insert so that sending it twice does no harm.",
    )
    hints = [
        "For step 1, catch `psycopg.OperationalError`, too. Connecting can also fail, so it belongs in the `try`.",
        "Before the insert, connect again if the session is closed. For step 2, change only the SQL.",
        "Fill in the rest:\n"
        "        try:\n"
        "            if session.closed:\n"
        "                session = psycopg.connect(autocommit=True, connect_timeout=5)\n"
        '            session.execute("insert into orders values (%s) on conflict ...", [number])\n'
        "            ...\n"
        "        except (psycopg.errors.ReadOnlySqlTransaction, ...) as error:",
    ]
    wrong = {"reconnects-only": reconnects_only, **whole.wrong}
    return replace(whole, check=check_program_survived, hints=hints, wrong=wrong)


check_program_survived = _split_into_steps(define_failover_exercise("05.11", CLUSTER, needs="05.4"))
