from typing import Any

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import read_dict
from .common import completed_failovers, fetch_gate_payments, require_failover

SLACK_SECONDS = 4.0
"""How much longer than Aurora's failover a client's downtime may be, even on a busy machine."""

_DELETE_PAYMENTS = "settle()\nask(\"delete from payment where gate = 'after'\")\n"


def _watch_with_settings_code(entries: str) -> str:
    return f"""
memory.clear()
settings = {{"hosts": [WRITER, READER], {entries}}}
after = watch("after", lambda: connect(**settings), kill)
print("before", before.gap, "after", after.gap)
"""


@exercise(
    "08.4",
    "Fix the settings",
    leaves="",
    hints=[
        "You need four settings. Two are missing, one is too large, and `hosts` is missing a name.",
        "Put them into the dictionary. `connect` passes whatever it doesn't use itself on to psycopg.",
        "Nearly all of it:\n"
        'settings = {"hosts": [WRITER, READER], "remember": 0,\n'
        '            "target_session_attrs": ..., "connect_timeout": ...}',
    ],
    wrong={
        "still-remembers": Wrong(
            _watch_with_settings_code(
                '"remember": 8, "target_session_attrs": "read-write", "connect_timeout": 2'
            ),
            "The client is looking for a session that can write, but at an outdated address. No session setting helps "
            "with that: `remember` must be 0.",
            _DELETE_PAYMENTS,
        ),
        "any-session": Wrong(
            _watch_with_settings_code('"remember": 0, "connect_timeout": 2'),
            "The first host to answer may be a reader, and then the payment is refused as read-only. Set "
            '`target_session_attrs` to `"read-write"`.',
            _DELETE_PAYMENTS,
        ),
        "no-time-limit": Wrong(
            _watch_with_settings_code('"remember": 0, "target_session_attrs": "read-write"'),
            "Here, every host answers right away. A machine that has vanished doesn't, and the client would wait a "
            "long time before trying the next name. Set `connect_timeout`.",
            _DELETE_PAYMENTS,
        ),
        "one-name": Wrong(
            _watch_with_settings_code(
                '"remember": 0, "target_session_attrs": "read-write", "connect_timeout": 2'
            ).replace("[WRITER, READER]", "[WRITER]"),
            "For a few seconds after a failover, the writer endpoint can still lead to the old writer. The reader "
            "endpoint may lead to the new one by then [3.12], so put both into `hosts`.",
            _DELETE_PAYMENTS,
        ),
    },
    variables=("settings",),
    prediction=Prediction(
        "abc",
        "b",
        "The client kept a DNS answer for too long [3.16] [3.17], so it kept going back to the old writer.",
        tempting="**a**. \"It's always DNS.\" This time, Aurora's part of it was done in seconds.",
        ask="Where in your own system could an old address be remembered?",
        question="After a failover, Aurora had a new writer within seconds. But a client that kept connecting "
        "to the writer endpoint still reached the old writer for much longer. What made the gap so long?",
    ),
)
def check_client_settings(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the client's downtime wasn't much longer than the failover, and that `settings` is right."""
    gate = require_failover(fetch_gate_payments(region, "after"))
    settings = read_dict(evidence, "settings")
    failovers = [
        failover for failover in completed_failovers(region) if gate.was_open_at(failover.started_at)
    ]
    if not failovers:
        raise Mistake(
            "other-failover",
            "No failover started while cars were paying at the gate `after`.",
            "The writer is killed while cars are paying.",
            "Run your answer cell again.",
        )
    failover_seconds = (failovers[-1].completed_at - failovers[-1].started_at).total_seconds()
    if gate.longest_gap > failover_seconds + SLACK_SECONDS or _float_or_zero(settings.get("remember")) > 1:
        raise Mistake(
            "still-remembers",
            f"Aurora's failover took {failover_seconds:.1f} s, but the gap was {gate.longest_gap:.1f} s. `remember` is "
            f"{settings.get('remember')}.",
            "A client that doesn't cache DNS answers.",
        )
    if settings.get("target_session_attrs") not in ("read-write", "primary"):
        raise Mistake(
            "any-session",
            f"`target_session_attrs` is {settings.get('target_session_attrs', 'not set')}.",
            "Only sessions that can write.",
        )
    if not 0 < _float_or_zero(settings.get("connect_timeout")) <= 5:
        raise Mistake(
            "no-time-limit",
            f"`connect_timeout` is {settings.get('connect_timeout', 'not set')}.",
            "A connection timeout of a few seconds.",
        )
    hosts = settings.get("hosts")
    if not isinstance(hosts, list) or len(set(map(str, hosts))) < 2:
        raise Mistake("one-name", f"`hosts` is {str(hosts)[:200]}.", "Both endpoints: `[WRITER, READER]`.")
    # Report no durations. The cell has already printed the downtime that the client saw, and the table only records
    # when the rows were written.
    return Passed(
        f"{gate.instances[-1]} took over, and the client found it: no old address, and no endless wait."
    )


def _float_or_zero(value: Any) -> float:
    try:
        return float(value)
    except (TypeError, ValueError):
        return 0.0
