"""Detects the program's mistakes in an incident, and describes them with advice on how to fix them."""

import signal
from collections.abc import Callable
from dataclasses import dataclass

from aurora_lab.common.wording import pluralize
from aurora_lab.testing.cluster import MYSQL, POSTGRESQL
from aurora_lab.testing.drill import examples
from aurora_lab.testing.drill.outcome import BASELINE_BUCKETS, DEGRADED_THROUGHPUT_RATIO, Limits, Outcome
from aurora_lab.testing.drill.output import (
    DUPLICATE_KEY_PATTERN,
    POOL_TIMEOUT_PATTERN,
    describe_exit,
)

MAX_QUOTED_CHARACTERS = 240
MAX_QUOTED_KINDS = 12
NODE_UNHANDLED_ERROR = "'error' event"
CRASH_SIGNALS = (signal.SIGSEGV, signal.SIGILL, signal.SIGFPE)
NOTICEABLE_SECONDS = 0.5
OUTAGE_SLACK_SECONDS = 3.0
"""How much longer than requested a held outage may be before the report says so. DNS and detection add to it."""
LOST_ROWS = "lost rows"
DUPLICATES = "duplicates"
UNFINISHED_WORK = "unfinished work"
DNS_CACHING = "DNS caching"
RECOVERY = "recovery"
INVARIANTS = "invariants"
POSITIONS = "positions"
KINDS = "kinds of transaction"
OTHER_WRITER_REASON = (
    "Another client writes to the database, and its writes count as the program's. Stop that client."
)
FINAL_BUCKETS = 6
"""The number of buckets at the end of `Outcome.transactions` that cover about a second."""


@dataclass(frozen=True)
class EngineAdvice:
    """The parts of the advice that depend on the engine."""

    detect_reader: str
    stored_key: str
    """How a program can tell that a key is already stored."""
    schema_setting: str


ENGINE_ADVICE = {
    POSTGRESQL: EngineAdvice(
        "Close a connection after SQLSTATE 25006, or have the pool check that pg_is_in_recovery() is false.",
        "ON CONFLICT DO NOTHING inserts no row",
        "search_path",
    ),
    MYSQL: EngineAdvice(
        "Close a connection after error 1290 or 1836, or have the pool check that @@innodb_read_only is 0.",
        # ON DUPLICATE KEY UPDATE won't do: many drivers count one affected row even if nothing changed.
        "the INSERT fails with error 1062",
        "USE statement",
    ),
}


@dataclass(frozen=True)
class MistakeRule:
    """A kind of mistake, with the functions that detect and describe it."""

    applies: Callable[[Outcome, Limits], bool]
    describe: Callable[[Outcome], str]
    example_key: Callable[[Outcome], str] = lambda _outcome: ""
    """Returns the key of the example that fixes the mistake, or an empty string to use the mistake's name."""
    suggest_option: Callable[[Outcome], str] = lambda _outcome: ""
    """Returns a sentence about a command-line option, to follow the description."""
    suggest_first: Callable[[Outcome], str] = lambda _outcome: ""
    """The same, to come between the description's first line and its advice."""


def explain_unchecked(outcome: Outcome) -> dict[str, str]:
    """Return the reason for each subject that the drill couldn't check."""
    if outcome.skipped:
        return (
            {outcome.incident: describe_findings(outcome)} if outcome.is_required and outcome.passed else {}
        )
    reasons = {
        RECOVERY: OTHER_WRITER_REASON if outcome.has_other_writer else "",
        LOST_ROWS: _explain_unchecked_rows(outcome),
        DUPLICATES: _explain_unchecked_duplicates(outcome),
        UNFINISHED_WORK: _explain_unfinished_work(outcome),
        POSITIONS: _explain_positions(outcome),
        KINDS: _explain_finished_kinds(outcome),
        DNS_CACHING: _explain_cached_address(outcome),
    }
    if outcome.awaits_late_retries:
        reasons[INVARIANTS] = "No --check has covered this incident's late retries. Run it with --only."
    if outcome.invariants_held + len(outcome.violations) < outcome.invariant_count:
        reasons[INVARIANTS] = "A --check had already failed in an earlier incident. Run this one with --only."
    return {subject: reason for subject, reason in reasons.items() if reason}


def example_lines(outcome: Outcome) -> list[str]:
    """Return lines of example code that fix the mistakes."""
    kinds = (MISTAKES[name].example_key(outcome) or name for name in outcome.mistakes)
    return [
        line.replace(examples.TABLES, ", ".join(outcome.repeated_tables) or examples.TABLES)
        for kind in kinds
        for line in examples.example_fix_lines(kind, outcome.driver, outcome.engine)
    ]


def describe_findings(outcome: Outcome, *, suggests_options: bool = True) -> str:
    """Describe the mistakes, or else the recovery. A notebook has no command-line options to suggest."""
    if outcome.skipped:
        return f"Skipped: {outcome.skipped}."
    texts = []
    for rule in (MISTAKES[name] for name in outcome.mistakes):
        text = rule.describe(outcome)
        if suggests_options:
            text = text.replace("\n", f"\n{rule.suggest_first(outcome)}", 1) + rule.suggest_option(outcome)
        texts.append(text)
    return "\n".join(texts) or _describe_recovery(outcome)


def list_warnings(outcome: Outcome) -> list[str]:
    """Describe the tables that are out of step, if the invariants have decided that this is harmless."""
    if not (outcome.out_of_step and outcome.all_invariants_held):
        return []
    tables = " and ".join(outcome.out_of_step)
    return [
        (
            f"Warning: The writes to {tables} no longer match in number, but no --check objected. Would a --check "
            "notice if that were wrong?"
        )
    ]


def describe_fault_age(outcome: Outcome) -> str:
    return (
        f"At the last check, the newest fault had been over for {int(outcome.fault_age_seconds)} s. A --check that "
        "leaves out recent work for longer hasn't seen that fault's rows."
    )


def summarize(outcome: Outcome) -> str:
    """Return the findings, and their limits."""
    if outcome.skipped:
        return describe_findings(outcome)
    lines = [describe_findings(outcome), *list_warnings(outcome)]
    if outcome.failed_positions:
        lines.append(
            f"This was found after fault {outcome.failed_fault}, which struck:"
            + _list_kinds(outcome.failed_positions)
        )
    elif outcome.positions_struck:
        lines.append(f"Positions struck:{_list_kinds(outcome.positions_struck)}")
    lines += [f"Not checked: {subject}. {reason}" for subject, reason in explain_unchecked(outcome).items()]
    if outcome.held_downtime and outcome.downtime > outcome.held_downtime + OUTAGE_SLACK_SECONDS:
        lines.append(
            f"The outage was held for {outcome.held_downtime:g} s, but this machine took {outcome.downtime:.0f} s."
        )
    return "\n".join(lines)


def _describe_recovery(outcome: Outcome) -> str:
    if outcome.has_other_writer:
        return "It kept running, but the drill can't tell whether it wrote."
    text = "It kept writing."
    if outcome.gap >= NOTICEABLE_SECONDS + outcome.pace:
        when = (
            f"{outcome.recovery_delay:.1f} s after"
            if outcome.recovery_delay >= NOTICEABLE_SECONDS
            else "as soon as"
        )
        text = f"It resumed writing {when} the database had recovered."
    elif outcome.last_line or outcome.has_fewer_sessions:
        text = "It kept writing without a pause."
    if not outcome.lost and LOST_ROWS not in explain_unchecked(outcome):
        text += " Nothing that it confirmed is missing."
    if outcome.duplicate_count:
        text = " ".join(
            [
                text,
                f"It stored {pluralize(outcome.duplicate_count, 'transaction')} twice.",
                *outcome.repeated[:1],
            ]
        )
    elif outcome.unanswered and DUPLICATES not in explain_unchecked(outcome):
        text += f" No duplicate was found after {pluralize(outcome.unanswered, 'unacknowledged commit')}."
    if outcome.invariants_held:
        text += (
            f" {pluralize(outcome.invariants_held, 'check')} passed within {outcome.catch_up_seconds:.1f} s."
        )
    if _may_have_lost_workers(outcome):
        advice = _advice_for_workers(outcome, "Did a worker exit, or did the pool just shrink?")
        text += (
            f" But it slowed down, and only {outcome.sessions_after} of its connections wrote afterwards, "
            f"compared with {outcome.sessions_before} before. {advice}{_quote_last_line(outcome)}"
        )
    elif outcome.is_stuck_on_reader:
        text += f" {_advice_for_workers(outcome, '')}"
    if outcome.waiting:
        text += (
            f" But {_describe_hung_requests(outcome)} Was anything still waiting for a response? If so, set a "
            "timeout."
        )
    elif outcome.reported_closed_connections and not outcome.last_line:
        text += (
            " But it printed its first error only when the drill closed the unresponsive connections. Was a "
            "request waiting on one of them all that time? If so, set a timeout."
        )
    return f"{text} {outcome.note}".rstrip()


def _may_have_lost_workers(outcome: Outcome) -> bool:
    """Guess from one injection whether workers died. Throughput must drop too, since a pool may simply shrink."""
    before = sum(outcome.transactions[:BASELINE_BUCKETS])
    after = sum(outcome.transactions[-BASELINE_BUCKETS:])
    has_lost_most = 2 * outcome.sessions_after < outcome.sessions_before
    return has_lost_most and outcome.strikes == 1 and after <= DEGRADED_THROUGHPUT_RATIO * before


def _explain_unchecked_rows(outcome: Outcome) -> str:
    if outcome.lost:
        return ""
    if outcome.durability_risks:
        return f"With {' and '.join(outcome.durability_risks)}, Aurora can lose committed rows in a crash."
    if outcome.unchecked:
        return (
            f"No column of {', '.join(outcome.unchecked)} with a unique index contains the keys that the program "
            "printed."
        )
    if outcome.other_schema and not outcome.silent:
        return _describe_other_schema(outcome)
    return "" if outcome.confirmed else "The program printed no line `confirmed TABLE KEY`."


def _describe_other_schema(outcome: Outcome) -> str:
    return (
        f"It began to write to {', '.join(outcome.other_schema)}, in another schema than before. A new connection has "
        f"none of the old one's settings: does each get its {ENGINE_ADVICE[outcome.engine].schema_setting}?"
    )


def _explain_unchecked_duplicates(outcome: Outcome) -> str:
    if outcome.duplicate_count:
        return ""
    if outcome.undecided and not outcome.invariants_held:
        advice = "" if outcome.invariant_count else " Add a --check to find out whether the data is right."
        if outcome.has_few_transactions and outcome.confirmed and not outcome.mistakes:
            advice = " The drill has seen too few transactions to tell. Try more --strikes."
        return outcome.undecided[0] + advice
    if outcome.is_retry_untested:
        return f"No fault struck after a COMMIT, so the program had nothing to repeat.{_suggest_strikes(outcome)}"
    return ""


def _suggest_strikes(outcome: Outcome) -> str:
    """More faults don't help if a mistake has ended them, or if the drill has given up on a transaction."""
    return "" if outcome.mistakes or outcome.positions_missed else " Try more --strikes."


def _explain_unfinished_work(outcome: Outcome) -> str:
    if outcome.stuck:
        return (
            f"It left {pluralize(len(outcome.stuck), 'row')} unfinished, such as "
            f"{outcome.stuck[0]}, although it finished later ones. Does anything pick up that work? A retry has to "
            "find what an unacknowledged attempt has claimed."
        )
    if outcome.untested_steps:
        return (
            f"No fault struck after the COMMIT of `{outcome.untested_steps[0]}`.{_suggest_strikes(outcome)}"
        )
    return ""


def _list_kinds(lines: list[str]) -> str:
    more = f"\n- and {len(lines) - MAX_QUOTED_KINDS} more, which --json lists" * (
        len(lines) > MAX_QUOTED_KINDS
    )
    return "".join(f"\n- {line}" for line in lines[:MAX_QUOTED_KINDS]) + more


def _explain_positions(outcome: Outcome) -> str:
    reasons = []
    if outcome.positions_left:
        reasons.append(
            f"To strike these, too, use --only cut --strikes {outcome.strikes_needed}:"
            f"{_list_kinds(outcome.positions_left)}"
        )
    if outcome.positions_missed:
        reasons.append(
            "The drill waited for these in vain. Did a fault stop that part of the program? If not, make it run the "
            "transaction every few seconds, in one thread, and with synchronous commits:"
            f"{_list_kinds(outcome.positions_missed)}"
        )
    return "\n".join(reasons)


def _explain_finished_kinds(outcome: Outcome) -> str:
    if not outcome.finished_kinds:
        return ""
    return (
        f"It stopped running {', '.join(outcome.finished_kinds)}, but does so without a fault, too. Had it run out of "
        "that work? Give it enough for the whole drill."
    )


def _explain_cached_address(outcome: Outcome) -> str:
    if not outcome.has_cached_address:
        return ""
    return (
        "It reached the new writer without resolving the endpoint again, which works only in the lab. On AWS, the "
        "old IP address stays with the old writer. Resolve the name for each connection, or cache it for a few "
        "seconds at most (Java: networkaddress.cache.ttl)."
    )


def _quote_last_line(outcome: Outcome) -> str:
    last = outcome.last_line
    truncated = f"{last[:MAX_QUOTED_CHARACTERS]}…" if len(last) > MAX_QUOTED_CHARACTERS else last
    return f" It printed: {truncated}" if last else ""


def _advice_for_uncatchable_exit(outcome: Outcome) -> str:
    """Return the advice for an exit that a `try` can't prevent, or an empty string."""
    if -(outcome.exit_code or 0) in CRASH_SIGNALS:
        return (
            "That's a crash in native code, which no error handler can catch. Does the program or its driver use "
            "a connection after closing it? A debugger's backtrace shows where it crashed."
        )
    if NODE_UNHANDLED_ERROR in outcome.last_line:
        return (
            "Node.js exits on an unhandled 'error' event, and a connection emits one when it breaks. Add "
            "listeners: pool.on('error', …) for idle connections, and client.on('error', …) for those in use."
        )
    return ""


def _describe_program_exit(outcome: Outcome) -> str:
    advice = (
        _advice_for_uncatchable_exit(outcome)
        or "Catch the error, open a new connection, and retry the whole transaction, for a minute or more."
    )
    return f"It {describe_exit(outcome.exit_code or 0)}.{_quote_last_line(outcome)}\n{advice}"


def _suggest_restart(outcome: Outcome) -> str:
    if _advice_for_uncatchable_exit(outcome):
        return ""
    return " If something starts it again in production, run the drill with --restart."


def _describe_stale_credentials(outcome: Outcome) -> str:
    return (
        f"{pluralize(outcome.refused_logins, 'login')} failed: its password or token was no longer valid.\nFor "
        "each new connection, read the password from Secrets Manager, or generate a new token."
    )


def _reader_advice(outcome: Outcome) -> str:
    return (
        "A pool's usual health check (SELECT 1) also passes on a reader. "
        f"{ENGINE_ADVICE[outcome.engine].detect_reader}"
    )


def _format_refused_writes(outcome: Outcome) -> str:
    return pluralize(outcome.refused_writes, "write") if outcome.refused_writes else "its writes"


def _describe_writes_to_reader(outcome: Outcome) -> str:
    return (
        "It was connected to a reader, which refused "
        f"{_format_refused_writes(outcome)}.\n{_reader_advice(outcome)}"
    )


def _advice_for_workers(outcome: Outcome, question: str) -> str:
    """Return advice for a program that has only partly recovered. `question` asks whether workers have exited."""
    if outcome.uncommitted:
        return _commit_advice(outcome)
    if outcome.is_stuck_on_reader:
        return (
            f"Some of its connections stayed on a reader, which refused {_format_refused_writes(outcome)}. "
            f"{_reader_advice(outcome)}"
        )
    if outcome.refused_writes:  # A worker may have exited at the refusal, or be waiting to retry.
        return (
            f"{question} A reader had refused {_format_refused_writes(outcome)}. "
            f"{ENGINE_ADVICE[outcome.engine].detect_reader}"
        )
    return question


def _example_key_for_workers(outcome: Outcome) -> str:
    return examples.WRITES_TO_READER if outcome.is_stuck_on_reader else ""


def _find_hang_cause(outcome: Outcome) -> str:
    """Return the cause for which there is the best evidence, as a key that `examples` defines."""
    if outcome.uncommitted:
        return examples.NEVER_COMMITS
    if outcome.errors_continue and DUPLICATE_KEY_PATTERN.search(outcome.last_line):
        return examples.RETRIES_STORED_KEY
    if outcome.hangs_connections:
        return examples.NO_TIMEOUT
    if outcome.errors_continue and POOL_TIMEOUT_PATTERN.search(outcome.last_line):
        return examples.LEAKS_POOL
    # A driver that waits before it reconnects may fail each request meanwhile, just like a dead connection.
    if outcome.errors_continue and not outcome.wrote_again:
        return examples.KEEPS_BAD_CONNECTION
    return examples.LONG_BACKOFF


def _commit_advice(outcome: Outcome) -> str:
    return (
        f"It wrote to {', '.join(outcome.uncommitted)} in a transaction that is still open, and never committed it. "
        "A new connection has none of the old one's settings: turn on autocommit for each, or commit each write."
    )


def _describe_hang(outcome: Outcome) -> str:
    database_state = "accepted writes the whole time"
    if outcome.downtime >= NOTICEABLE_SECONDS:
        database_state = f"recovered after {outcome.downtime:.1f} s"
    conclusion = "Then it resumed writing." if outcome.wrote_again else "Then the drill stopped waiting."
    if not outcome.wrote_again and any(outcome.transactions[-FINAL_BUCKETS:]):
        conclusion = "It had only just resumed writing when the drill stopped waiting."
    if outcome.refused_writes and not outcome.uncommitted:
        conclusion += f" A reader had refused {pluralize(outcome.refused_writes, 'write')}."
    observation = (
        f"It wrote nothing for {outcome.gap:.0f} s, though the database {database_state}. "
        f"{conclusion}{_quote_last_line(outcome)}"
    )
    backoff_advice = (
        "Does it pause before retrying, or does its driver or pool? Many wait ten seconds or more, and have a "
        "setting for that backoff."
    )
    if not outcome.wrote_again:
        backoff_advice += (
            " If not, make it print each error that it catches, so that the drill can see the cause."
        )
    advice = {
        examples.KEEPS_BAD_CONNECTION: (
            "It kept printing errors after the database accepted writes again. Does it reuse dead connections? "
            "Close its connections after an error, so that the next attempt opens a new one. If it has a pool, return "
            "each to the pool, too."
        ),
        examples.LEAKS_POOL: (
            "Its pool has no connection left. Does it leak one at each error? Return every connection to the pool in "
            "a `finally` block, even a broken one, so that the pool can replace it."
        ),
        examples.NO_TIMEOUT: f"{_timeout_advice(outcome)} Then reconnect, and release any work that it had locked.",
        examples.LONG_BACKOFF: backoff_advice,
        examples.NEVER_COMMITS: _commit_advice(outcome),
        examples.RETRIES_STORED_KEY: (
            "It keeps failing on a duplicate key. In a retry, that error means that an earlier attempt has "
            "succeeded, so go on to the next transaction."
        ),
    }
    return f"{observation}\n{advice[_find_hang_cause(outcome)]}"


def _timeout_advice(outcome: Outcome) -> str:
    advice = "To detect a silent server, set a timeout for connecting and one for each request."
    if outcome.drops_packets:
        return (
            f"{advice} TCP keepalives can replace the second only together with tcp_user_timeout, because they "
            "don't run while a request is unacknowledged."
        )
    return f"{advice} Not covered: keepalives and tcp_user_timeout, because this machine can't drop packets."


def _describe_hung_requests(outcome: Outcome) -> str:
    return f"it kept {pluralize(outcome.waiting, 'connection')} to the old writer open, with an unanswered request."


def _describe_partial_hang(outcome: Outcome) -> str:
    return (
        f"It kept writing on new connections, but {_describe_hung_requests(outcome)} When the drill ended that "
        f"wait, the program printed an error.\n{_timeout_advice(outcome)}"
    )


def _describe_stopped_writes(outcome: Outcome) -> str:
    quote = _quote_last_line(outcome)
    question = (
        "Did a thread or a worker exit at its first error? Each worker must catch connection errors and "
        "reconnect."
    )
    advice = (
        _describe_other_schema(outcome) if outcome.other_schema else _advice_for_workers(outcome, question)
    )
    what = (
        f"writing to {', '.join(outcome.silent)}, which it had written to steadily"
        if outcome.silent
        else f"running {', '.join(outcome.stopped_kinds)}, which it had run regularly"
    )
    return f"It kept running, but stopped {what} before.{quote}\n{advice}"


def _describe_lost_workers(outcome: Outcome) -> str:
    question = (
        "Did threads or workers exit after an error, or do they pause for a long time? Each worker must catch "
        "connection errors and reconnect."
    )
    return (
        f"It continued with {outcome.sessions_after} of its {outcome.sessions_before} connections, and its "
        "write rate was only "
        f"{outcome.work_left:.0%} of the rate after a restart.{_quote_last_line(outcome)}\n"
        f"{_advice_for_workers(outcome, question)}"
    )


def _describe_stopped_reads(outcome: Outcome) -> str:
    quote = _quote_last_line(outcome)
    return (
        f"It kept writing, but stopped reading from {', '.join(outcome.unread)}, which it had read steadily "
        f"before.{quote}\n"
        "Does it now show errors or stale data? Read connections must be replaced after an error, too, and "
        "they need a timeout."
    )


def _describe_lost_writes(outcome: Outcome) -> str:
    return (
        f"It confirmed {pluralize(len(outcome.lost), 'row')} that the database didn't store, such as "
        f"{outcome.lost[0]}.\n"
        "Confirm a write only once COMMIT has returned without an error."
    )


def _describe_duplicates(outcome: Outcome) -> str:
    return (
        f"It stored {pluralize(outcome.duplicate_count, 'transaction')} twice, in whole or in part. "
        f"{' '.join(outcome.repeated[:1])}\n"
        "Give each transaction a key before the first attempt, and reuse it in every retry. Insert the key first. If "
        f"{ENGINE_ADVICE[outcome.engine].stored_key}, skip the rest of the transaction."
    )


def _suggest_may_repeat(outcome: Outcome) -> str:
    """The drill can't tell whose tables they are, and nobody can add a key to a library's transactions."""
    return (
        "If that write is meant to repeat, as in a log of attempts or a library's table, name its table with "
        f"--may-repeat. The transaction wrote to: {', '.join(outcome.repeated_tables)}.\nIf it must not repeat: "
    )


def _describe_partial_transaction(outcome: Outcome) -> str:
    return (
        f"It stored a transaction without its usual write to {', '.join(outcome.partial)}: {outcome.partial_row}.\n"
        "A broken connection rolls back the whole transaction. Retry it from its first statement. If the "
        "program saw no error, its driver or ORM may have reconnected inside the transaction. Turn that off."
    )


def _describe_violations(outcome: Outcome) -> str:
    return (
        f"{' '.join(outcome.violations)}\n"
        "Did a retry repeat or skip some work? If the program only needs longer to catch up, raise --gap."
    )


def _has_recovered_in_time(outcome: Outcome, limits: Limits) -> bool:
    allowed_delay = limits.allowed_delay(outcome.downtime) + outcome.pace
    return outcome.wrote_again and outcome.recovery_delay <= allowed_delay


def _keeps_writing_to_reader(outcome: Outcome) -> bool:
    """Return whether a reader still refuses the program's writes.

    Early refusals don't count: the program may have closed the connection since, and be waiting to retry.
    """
    is_refused = (outcome.refused_writes > 0 and outcome.still_refused) or outcome.is_stuck_on_reader
    return is_refused and not outcome.uncommitted


def _is_hanging(outcome: Outcome, limits: Limits) -> bool:
    refused = _keeps_writing_to_reader(outcome) or outcome.refused_logins
    return outcome.exit_code is None and not refused and not _has_recovered_in_time(outcome, limits)


MISTAKES = {
    "ended": MistakeRule(
        lambda outcome, _: outcome.exit_code is not None,
        _describe_program_exit,
        lambda outcome: examples.NO_ERROR_LISTENER if NODE_UNHANDLED_ERROR in outcome.last_line else "",
        _suggest_restart,
    ),
    "old password": MistakeRule(
        lambda outcome, limits: outcome.refused_logins > 0 and not _has_recovered_in_time(outcome, limits),
        _describe_stale_credentials,
    ),
    "writes to a reader": MistakeRule(
        lambda outcome, limits: (
            _keeps_writing_to_reader(outcome) and not _has_recovered_in_time(outcome, limits)
        ),
        _describe_writes_to_reader,
    ),
    "hangs": MistakeRule(_is_hanging, _describe_hang, _find_hang_cause),
    "stopped in part": MistakeRule(
        lambda outcome, _: bool(outcome.silent or outcome.stopped_kinds),
        _describe_stopped_writes,
        _example_key_for_workers,
    ),
    "lost workers": MistakeRule(
        lambda outcome, _: outcome.work_left < 1, _describe_lost_workers, _example_key_for_workers
    ),
    "stopped reading": MistakeRule(
        lambda outcome, _: bool(outcome.unread),
        _describe_stopped_reads,
        lambda outcome: examples.NO_TIMEOUT if outcome.hangs_connections else examples.KEEPS_BAD_CONNECTION,
    ),
    # A waiting connection and a late error are both required, because each alone may be
    # harmless: a connection may just be slow to close, or the error may come from an idle connection.
    "waits in part": MistakeRule(
        lambda outcome, limits: (
            outcome.waiting > 0
            and outcome.reported_closed_connections
            and _has_recovered_in_time(outcome, limits)
        ),
        _describe_partial_hang,
        lambda _outcome: examples.NO_TIMEOUT,
    ),
    "confirms too early": MistakeRule(
        lambda outcome, limits: len(outcome.lost) > limits.lost, _describe_lost_writes
    ),
    "stores twice": MistakeRule(
        lambda outcome, limits: outcome.duplicate_count > limits.duplicates,
        _describe_duplicates,
        suggest_first=_suggest_may_repeat,
    ),
    "stores a part": MistakeRule(lambda outcome, _: bool(outcome.partial), _describe_partial_transaction),
    "violates an invariant": MistakeRule(lambda outcome, _: bool(outcome.violations), _describe_violations),
}
"""The mistakes that a drill can detect, by their names in the report."""


def record_mistakes(outcome: Outcome, limits: Limits) -> None:
    """Set `outcome.mistakes` to the names of all rules that apply."""
    outcome.mistakes = [name for name, rule in MISTAKES.items() if rule.applies(outcome, limits)]
