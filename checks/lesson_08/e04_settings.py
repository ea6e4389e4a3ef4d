import re
from collections.abc import Mapping
from typing import Any

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import read_dict, require_cluster
from .common import CLUSTER, completed_failovers, fetch_gate_payments, require_failover

SLACK_SECONDS = 4.0
"""How much longer than Aurora's failover a client's downtime may be, even on a busy machine."""
OTHER_SESSION_TYPES = ("any", "read-only", "standby", "prefer-standby")
"""The valid values of `target_session_attrs` that accept a reader."""

_DELETE_PAYMENTS = "toll.wait_until_available()\ntoll.query(\"delete from payment where gate = 'after'\")\n"


_RIGHT_SETTINGS = {
    "dns_cache_seconds": "0",
    "host": 'WRITER + "," + READER',
    "target_session_attrs": '"read-write"',
    "connect_timeout": "2",
}


def _settings_code(**changes: str) -> str:
    """Return the right settings with these changes. An empty value leaves an entry out."""
    entries = ", ".join(f'"{key}": {value}' for key, value in (_RIGHT_SETTINGS | changes).items() if value)
    return f"settings = {{{entries}}}\n"


def _measure_code(**changes: str) -> str:
    return f'{_settings_code(**changes)}with bridge.measure("after", settings):\n    toll.kill_writer()\n'


@exercise(
    "08.4",
    "Fix the client's settings",
    leaves="",
    hints=[
        "Two of the four entries are already there, but need new values. The other two are missing.",
        'Each entry is a line like `"connect_timeout": 2,` with a colon in the middle and a comma at the end.',
        "Fill in the rest:\n"
        'settings = {"dns_cache_seconds": 0, "host": WRITER + "," + READER,\n'
        '            "target_session_attrs": ..., "connect_timeout": ...}',
    ],
    wrong={
        "still-remembers": Wrong(
            _measure_code(dns_cache_seconds="3"),
            "With a cached address, the client keeps going back to the old writer. Turn the cache off: set it to 0.",
            _DELETE_PAYMENTS,
        ),
        "any-session": Wrong(
            _measure_code(target_session_attrs=""),
            "The first host that responds may be a reader, which rejects the insert. Set `target_session_attrs` to "
            '`"read-write"`.',
            _DELETE_PAYMENTS,
        ),
        "no-time-limit": Wrong(
            _measure_code(connect_timeout=""),
            "In the lab, every host responds at once. A machine that has failed may not, and the client would wait "
            "a long time before it tries the next host. Set `connect_timeout` to 2.",
            _DELETE_PAYMENTS,
        ),
        "one-name": Wrong(
            _measure_code(host="WRITER"),
            "For a few seconds after a failover, the cluster endpoint can still point to the old writer. The reader "
            "endpoint may already point to the new one [3.12], so list both.",
            _DELETE_PAYMENTS,
        ),
        "quoted-variables": Wrong(
            _settings_code(host='"WRITER,READER"'),
            '`WRITER` and `READER` are variables. Write `WRITER + "," + READER`, with quotes only around the comma.',
        ),
        "misspelled-value": Wrong(
            _settings_code(target_session_attrs='"read_write"'),
            'Check the spelling of this value. It has to be exactly `"read-write"`, with a hyphen.',
        ),
        "no-payments": Wrong(
            _settings_code(),
            "The settings haven't been tested yet. Keep the `with` block below them, run the whole cell, and read "
            "what it prints.",
        ),
    },
    variables=("settings",),
    prediction=Prediction(
        "abc",
        "b",
        "Until its cached address expired, the client kept going back to the old writer [3.17].",
        tempting="**a**. Aurora is done in a second or two, so the client should be too.",
        ask="Which parts of your own system might cache an old address?",
        question="A client caches the cluster endpoint's address for 8 seconds. Just after it has looked up the "
        "address, the writer crashes, and a reader is promoted in a second or two. How long is the client down?",
    ),
)
def check_client_settings(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the client's downtime wasn't much longer than the failover, and that `settings` is right."""
    # The settings come first, because an invalid one keeps the measurement from starting.
    _verify_settings(require_cluster(region, CLUSTER), read_dict(evidence, "settings"))
    gate = require_failover(fetch_gate_payments(region, "after"))
    failovers = [
        failover for failover in completed_failovers(region) if gate.was_open_at(failover.started_at)
    ]
    if not failovers:
        raise Mistake(
            "other-failover",
            "No failover started during the measurement `after`.",
            "The writer is killed during the measurement.",
            "Run your answer cell again.",
        )
    failover_seconds = (failovers[-1].completed_at - failovers[-1].started_at).total_seconds()
    if gate.longest_gap > failover_seconds + SLACK_SECONDS:
        raise Mistake(
            "long-downtime",
            f"The failover took {failover_seconds:.1f} s, but the client was down for {gate.longest_gap:.1f} s.",
            "A downtime that isn't much longer than the failover.",
            "Your settings are right. Run the whole answer cell again, to measure with them.",
        )
    # Report no durations. The cell has already printed the downtime that the client saw, and the table only records
    # when the rows were written.
    return Passed(f"{gate.instances[-1]} took over, and the client found it without waiting for a DNS cache.")


def _verify_settings(cluster: Mapping[str, Any], settings: Mapping[str, Any]) -> None:
    """Raise Mistake for the first entry of `settings` that's wrong or missing."""
    if _float_or_zero(settings.get("dns_cache_seconds")) > 1:
        raise Mistake(
            "still-remembers",
            f"`dns_cache_seconds` is {settings['dns_cache_seconds']}.",
            "A client without a DNS cache.",
        )
    if (session_type := settings.get("target_session_attrs", "any")) not in ("read-write", "primary"):
        raise Mistake(
            "any-session" if session_type in OTHER_SESSION_TYPES else "misspelled-value",
            f"`target_session_attrs` is {settings.get('target_session_attrs', 'not set')}.",
            "`read-write`.",
        )
    if not 0 < _float_or_zero(settings.get("connect_timeout")) <= 5:
        raise Mistake(
            "no-time-limit",
            f"`connect_timeout` is {settings.get('connect_timeout', 'not set')}.",
            "A connection timeout of a few seconds.",
        )
    hosts = str(settings.get("host", "not set"))
    names = set(re.findall(r"[\w.-]+", hosts))
    if names & {"WRITER", "READER"}:
        raise Mistake("quoted-variables", f"`host` is {hosts[:200]}.", "The host names of the two endpoints.")
    if not {cluster["Endpoint"], cluster["ReaderEndpoint"]} <= names:
        raise Mistake(
            "one-name", f"`host` is {hosts[:200]}.", "The cluster endpoint and the reader endpoint."
        )


def _float_or_zero(value: Any) -> float:
    try:
        return float(value)
    except (TypeError, ValueError):
        return 0.0
