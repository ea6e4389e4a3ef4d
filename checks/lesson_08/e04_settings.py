import re
from collections.abc import Mapping
from typing import Any

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.attempts import FAULT_PREFIX, HUNG_LINE

from ..common import read_dict, require_cluster
from .common import (
    CLUSTER,
    completed_failovers,
    fetch_gate_payments,
    fetch_story,
    query_writer,
    require_failover,
)

SLACK_SECONDS = 4.0
"""How much longer than Aurora's failover a client's downtime may be, even on a busy machine."""
OTHER_SESSION_TYPES = ("any", "read-only", "standby", "prefer-standby")
"""The valid values of `target_session_attrs` that accept a reader."""
MIN_USER_TIMEOUT_MS = 1000
MAX_USER_TIMEOUT_MS = 10_000
MAX_KEEPALIVE_SECONDS = 10


_RIGHT_SETTINGS = {
    "dns_cache_seconds": "0",
    "host": 'WRITER + "," + READER',
    "target_session_attrs": '"read-write"',
    "connect_timeout": "2",
    "tcp_user_timeout": "5000",
    "keepalives_idle": "1",
    "keepalives_interval": "1",
    "keepalives_count": "5",
}


def _settings_code(**changes: str) -> str:
    """Return the right settings with these changes. An empty value leaves an entry out."""
    entries = ", ".join(f'"{key}": {value}' for key, value in (_RIGHT_SETTINGS | changes).items() if value)
    return f"settings = {{{entries}}}\n"


def _measure_code(name: str = "after", incident: str = "toll.kill_writer()") -> str:
    return f'with bridge.measure("{name}", settings):\n    {incident}\n'


@exercise(
    "08.4",
    "Fix the client's settings",
    needs=("08.1",),
    hints=[
        "Two of the five entries are already there, but need new values. The other three are missing. Leave the "
        "keepalives as they are.",
        'Each entry is a line like `"connect_timeout": 2,`. Turn the DNS cache off, and ask for a session that can '
        "write. `WRITER` and `READER` are variables, so don't put them in quotes.",
        "Fill in the rest:\n"
        'settings = {"dns_cache_seconds": 0, "host": WRITER + "," + READER,\n'
        '            "target_session_attrs": ..., "connect_timeout": ..., "tcp_user_timeout": ...,\n'
        '            "keepalives_idle": 1, "keepalives_interval": 1, "keepalives_count": 5}',
    ],
    wrong={
        "still-remembers": Wrong(
            _settings_code(dns_cache_seconds="3") + _measure_code(),
            "With a cached address, the client keeps going back to the old writer. Turn the cache off: set it to 0.",
        ),
        "any-session": Wrong(
            _settings_code(target_session_attrs="") + _measure_code(),
            "The first host that responds may be a reader, which rejects the insert. Set `target_session_attrs` to "
            '`"read-write"`.',
        ),
        "no-time-limit": Wrong(
            _settings_code(connect_timeout="") + _measure_code(),
            "A machine that has vanished doesn't respond to a new connection, and the client would wait two minutes "
            "before it tries the next host. Set `connect_timeout` to 2.",
        ),
        "one-name": Wrong(
            _settings_code(host="WRITER") + _measure_code(),
            "For a few seconds after a failover, the cluster endpoint can still point to the old writer. The reader "
            "endpoint may already point to the new one [3.12], so list both.",
        ),
        "quoted-variables": Wrong(
            _settings_code(host='"WRITER,READER"'),
            '`WRITER` and `READER` are variables. Write `WRITER + "," + READER`, with quotes only around the comma.',
        ),
        "misspelled-value": Wrong(
            _settings_code(target_session_attrs='"read_write"'),
            'Check the spelling of this value. It has to be exactly `"read-write"`, with a hyphen.',
        ),
        "no-user-timeout": Wrong(
            _settings_code(tcp_user_timeout=""),
            "Keepalives don't run while the client waits for its insert to be acknowledged. Set `tcp_user_timeout` to "
            "5000, which limits that wait to 5 seconds.",
        ),
        "not-milliseconds": Wrong(
            _settings_code(tcp_user_timeout="5"),
            "Unlike the other timeouts, this one is in milliseconds. With so little, one lost packet would close a "
            "healthy connection. For 5 seconds, write 5000.",
        ),
        "no-keepalives": Wrong(
            _settings_code(keepalives_idle="", keepalives_interval="", keepalives_count=""),
            "If the writer vanishes after it has acknowledged a request, only keepalives notice. Keep "
            "`keepalives_idle` and `keepalives_interval`, both at 1.",
        ),
        "not-vanished": Wrong(
            _settings_code() + _measure_code() + _measure_code("vanished"),
            "A crash closes the client's connection, so it doesn't test the timeouts. In the second `with` block, "
            "call `bridge.vanish_writer()`.",
        ),
        "no-payments": Wrong(
            _settings_code(),
            "The settings haven't been tested yet. Keep both `with` blocks below them, run the whole cell, and read "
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
    """Check that `settings` is right, and that the client recovered soon from a crash and from a vanished writer."""
    # The settings come first, because an invalid one keeps the measurement from starting.
    settings = read_dict(evidence, "settings")
    _verify_settings(require_cluster(region, CLUSTER), settings)
    # In the notebooks of earlier editions, the writer never vanishes.
    has_vanishing_writer = query_writer(
        region, "select 1 from payment where gate in ('keepalives', 'vanished') limit 1"
    )
    if has_vanishing_writer:
        _verify_tcp_timeouts(settings)
    gate = require_failover(fetch_gate_payments(region, "after"))
    failovers = [
        failover for failover in completed_failovers(region) if gate.was_open_at(failover.started_at)
    ]
    if not failovers:
        raise Mistake(
            "other-failover",
            "No failover started during the measurement `after`.",
            "The writer is killed during the measurement.",
            "Keep `toll.kill_writer()` inside the `with` block.",
        )
    failover_seconds = (failovers[-1].completed_at - failovers[-1].started_at).total_seconds()
    if gate.longest_gap > failover_seconds + SLACK_SECONDS:
        raise Mistake(
            "long-downtime",
            f"The failover took {failover_seconds:.1f} s, but the client was down for {gate.longest_gap:.1f} s.",
            "A downtime that isn't much longer than the failover.",
            "Your settings are right. Keep the `with` block below them, and try again.",
        )
    # Report no durations. The cell has already printed the downtime that the client saw, and the table only records
    # when the rows were written.
    seen = f"{gate.instances[-1]} took over, and the client found it without waiting for a DNS cache."
    if has_vanishing_writer:
        _verify_vanished_writer(region)
        seen += " When the writer vanished, the client noticed, and reconnected."
    return Passed(seen)


def _verify_tcp_timeouts(settings: Mapping[str, Any]) -> None:
    """Raise Mistake unless the client notices a vanished writer, whether or not its request was acknowledged."""
    user_timeout = _float_or_zero(settings.get("tcp_user_timeout"))
    if not MIN_USER_TIMEOUT_MS <= user_timeout <= MAX_USER_TIMEOUT_MS:
        raise Mistake(
            "not-milliseconds" if 0 < user_timeout < MIN_USER_TIMEOUT_MS else "no-user-timeout",
            f"`tcp_user_timeout` is {settings.get('tcp_user_timeout', 'not set')}.",
            f"A timeout of {MIN_USER_TIMEOUT_MS} to {MAX_USER_TIMEOUT_MS} milliseconds.",
        )
    if not _float_or_zero(settings.get("keepalives", 1)):
        raise Mistake(
            "keepalives-off",
            f"`keepalives` is {settings['keepalives']}.",
            "Keepalives that are turned on.",
            "Remove this entry. It turns off both the keepalives and `tcp_user_timeout`.",
        )
    for name in ("keepalives_idle", "keepalives_interval"):
        if not 0 < _float_or_zero(settings.get(name)) <= MAX_KEEPALIVE_SECONDS:
            raise Mistake(
                "no-keepalives",
                f"`{name}` is {settings.get(name, 'not set')}.",
                "A keepalive every few seconds.",
            )


def _verify_vanished_writer(region: RegionView) -> None:
    """Raise Mistake unless the client of the measurement `vanished` got to the new writer by itself."""
    gate = fetch_gate_payments(region, "vanished")
    story = fetch_story(region, gate.name)
    if f"{FAULT_PREFIX}vanish" not in story:
        raise Mistake(
            "not-vanished",
            "The writer didn't vanish during the measurement `vanished`.",
            "A writer that vanishes.",
        )
    if HUNG_LINE in story:
        raise Mistake(
            "hung",
            "In the measurement `vanished`, the client waited until the lab closed its connection.",
            "A client that notices by itself.",
            "Your settings are right. Pass them to both measurements.",
        )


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
