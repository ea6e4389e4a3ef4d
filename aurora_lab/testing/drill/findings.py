"""Detects the program's mistakes in an incident, and describes them with advice on how to fix them."""

from __future__ import annotations

import re
import signal
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from aurora_lab.testing.cluster import MYSQL, POSTGRESQL
from aurora_lab.testing.drill import examples
from aurora_lab.testing.drill.output import DUPLICATE_KEY_PATTERN, READ_ONLY_PATTERN, last_error_line

CONNECTION_ERROR_PATTERN = re.compile(
    r"connect|closed|socket|server|pipe|EOF|time(d ?|-)?out|pool|sql|postgres|\bpg|\bpq\b|\b(08|57P)\w{2,3}\b"
    rf"|read.only|\bECONN|{DUPLICATE_KEY_PATTERN.pattern}",
    re.IGNORECASE,
)
MAX_QUOTED_CHARACTERS = 240
MAX_QUOTED_LINES = 10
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
class Limits:
    """The thresholds above which a program fails the drill."""

    gap: float = 5.0
    """The seconds without a write that are allowed on top of the database's downtime."""
    lost: int = 0
    twice: int = 0
    allows_backoff: bool = False
    """Whether `gap` grows to the length of a longer outage, as the pause of an exponential backoff does."""

    def allowed_delay(self, downtime: float) -> float:
        return max(self.gap, downtime) if self.allows_backoff else self.gap


@dataclass
class Outcome:
    """The measurements and mistakes of one incident. Each field is in the JSON report."""

    incident: str
    what: str
    downtime: float = 0.0
    """The longest time in which the database accepted no writes, in seconds."""
    gap: float = 0.0
    """The longest time in which the program wrote nothing, in seconds."""
    wrote_again: bool = True
    lost: list[str] = field(default_factory=list)
    """Rows that the program confirmed but that were never stored."""
    unchecked: list[str] = field(default_factory=list)
    """Tables in which the confirmed rows couldn't be checked."""
    twice: int = 0
    """The number of transactions that the program stored a second time."""
    refused_writes: int = 0
    """The number of writes that a reader refused."""
    refused_logins: int = 0
    exit_code: int | None = None
    """The program's exit code, or None if it kept running."""
    last_line: str = ""
    transactions: list[int] = field(default_factory=list)
    """The number of committed transactions in each 0.2-second bucket."""
    note: str = ""
    skipped: str = ""
    """The reason why the incident was skipped. If it is set, the measurements are meaningless."""
    went_wrong: bool = False
    """Whether the incident was skipped because the drill itself failed or was interrupted."""
    mistakes: list[str] = field(default_factory=list)
    """Keys of MISTAKES."""
    pace: float = 0.0
    """The longest interval between the program's writes before the incident, in seconds."""
    silent: list[str] = field(default_factory=list)
    """Tables that the program wrote steadily before the incident and no longer writes, though it writes others."""
    unread: list[str] = field(default_factory=list)
    """Tables that the program read steadily before the incident and no longer reads, though it writes."""
    driver: str = ""
    """The program's driver, or an empty string if it isn't known."""
    engine: str = POSTGRESQL
    strikes: int = 1
    """The number of times that the incident was injected. The measurements are from the worst injection."""
    hangs_connections: bool = False
    """Whether the incident left connections open but unresponsive."""
    errors_go_on: bool = False
    """Whether the program kept printing errors after the database had recovered."""
    still_refused: bool = True
    """Whether some of the `refused_writes` happened after the incident was over."""
    confirmed: int = 0
    """The number of rows that the program confirmed. Only those can be `lost`."""
    unanswered: int = 0
    """The number of commits that were stored but not acknowledged."""
    sessions_before: int = 0
    """The number of sessions that wrote steadily before the incident."""
    sessions_after: int = 0
    """The number of sessions that wrote at all after the program had recovered."""

    work_left: float = 1.0
    """The share of its throughput that the program has left, if some of its workers have stopped."""
    has_indistinct_transactions: bool = False
    """Whether a transaction may have been a retry, or new work."""
    waiting: int = 0
    """The number of connections that kept waiting for a vanished server while the program wrote on others."""
    reported_closed_connections: bool = False
    """Whether the program printed an error when the drill closed its connections to a vanished server."""
    refusals_go_on: bool = False
    """Whether a reader still refused writes a while after the rest of the program had recovered."""
    held_downtime: float = 0.0
    """The seconds for which the outage was held, or 0 if it lasted only as long as the recovery took."""
    is_retry_untested: bool = False
    """Whether the incident can leave a commit unacknowledged, but never did."""
    unconfirmed: int = 0
    """The number of unacknowledged commits that the program never confirmed, although it confirms others."""
    partial: list[str] = field(default_factory=list)
    """The tables that a transaction left out, although the program otherwise always writes them in it."""
    out_of_step: list[str] = field(default_factory=list)
    """Tables that separate transactions wrote equally often before the incident, but not across it."""
    refuses_connections: bool = True
    """Whether a connection to an instance that is down ends with a socket error, and not with SQLSTATE 57P03."""
    drops_packets: bool = True
    """Whether a vanished host drops packets, so that TCP timeouts and keepalives can detect it."""
    other_schema: list[str] = field(default_factory=list)
    """Tables in the default schema that the program began to write, after writing namesakes in another one."""
    stuck: list[str] = field(default_factory=list)
    """Rows that stayed halfway through the program's usual sequence of transactions."""
    untested_steps: list[str] = field(default_factory=list)
    """Updates in the middle of that sequence of which no commit was left unacknowledged."""
    has_cached_address: bool = False
    """Whether the program reached a new writer without resolving a host name."""
    sees_lookups: bool = True
    """Whether the drill can tell on this machine if the program resolves a host name."""
    has_other_writer: bool = False
    """Whether the database got writes while the program wasn't running."""
    repeated: list[str] = field(default_factory=list)
    """For each transaction that was stored twice, a sentence with its table, key and values."""
    repeated_tables: list[str] = field(default_factory=list)
    undecided: list[str] = field(default_factory=list)
    """For each commit that may have been repeated, what the drill saw, and what would settle it."""
    partial_row: str = ""
    """What was stored without the writes to the `partial` tables."""
    uncommitted: list[str] = field(default_factory=list)
    """Tables that the program wrote in a transaction that it left open."""
    was_reached: bool = True
    """False if the drill ended before this incident had a result."""

    @property
    def not_checked(self) -> dict[str, str]:
        """The reason for each subject that the drill couldn't check."""
        reasons = {
            RECOVERY: OTHER_WRITER_REASON if self.has_other_writer else "",
            LOST_ROWS: _explain_unchecked_rows(self),
            DUPLICATES: _explain_unchecked_duplicates(self),
            UNFINISHED_WORK: _explain_unfinished_work(self),
            DNS_CACHING: _explain_cached_address(self),
        }
        return {} if self.skipped else {subject: reason for subject, reason in reasons.items() if reason}

    @property
    def is_stuck_on_reader(self) -> bool:
        """Whether some of the program's workers are alive but keep writing to a reader."""
        return self.refusals_go_on or (self.errors_go_on and bool(READ_ONLY_PATTERN.search(self.last_line)))

    @property
    def has_fewer_sessions(self) -> bool:
        return self.sessions_after < self.sessions_before

    @property
    def injections_survived(self) -> int:
        """The number of injections without a mistake. The first mistake ends the repetitions."""
        return 0 if self.skipped else self.strikes - bool(self.mistakes)

    @property
    def passed(self) -> bool:
        return not (self.mistakes or self.went_wrong)

    @property
    def examples(self) -> list[str]:
        """Lines of example code that fix the mistakes."""
        kinds = (MISTAKES[name].example_key(self) or name for name in self.mistakes)
        return [
            line.replace(examples.TABLES, ", ".join(self.repeated_tables) or examples.TABLES)
            for kind in kinds
            for line in examples.example_fix_lines(kind, self.driver, self.engine)
        ]

    @property
    def recovery_delay(self) -> float:
        """The time by which the program recovered later than the database, in seconds."""
        return max(0.0, self.gap - self.downtime)

    @property
    def findings(self) -> str:
        if self.skipped:
            return f"Skipped: {self.skipped}."
        return "\n".join(MISTAKES[name].describe(self) for name in self.mistakes) or self._describe_recovery()

    @property
    def summary(self) -> str:
        """The findings, and their limits."""
        lines = [self.findings]
        lines += [f"Not checked: {subject}. {reason}" for subject, reason in self.not_checked.items()]
        if self.held_downtime and self.downtime > self.held_downtime + OUTAGE_SLACK_SECONDS:
            lines.append(
                f"The outage was held for {self.held_downtime:g} s, but this machine took {self.downtime:.0f} s."
            )
        return "\n".join(lines)

    def _describe_recovery(self) -> str:
        if self.has_other_writer:
            return "It kept running, but the drill can't tell whether it wrote."
        text = "It kept writing."
        if self.gap >= NOTICEABLE_SECONDS + self.pace:
            when = (
                f"{self.recovery_delay:.1f} s after"
                if self.recovery_delay >= NOTICEABLE_SECONDS
                else "as soon as"
            )
            text = f"It resumed writing {when} the database had recovered."
        elif self.last_line or self.has_fewer_sessions:
            text = "It kept writing without a pause."
        if not self.lost and LOST_ROWS not in self.not_checked:
            text += " Nothing that it confirmed is missing."
        if self.twice:
            text = " ".join(
                [text, f"It stored {_pluralize(self.twice, 'transaction')} twice.", *self.repeated[:1]]
            )
        elif self.unanswered and DUPLICATES not in self.not_checked:
            text += f" It stored nothing twice after {_pluralize(self.unanswered, 'unacknowledged commit')}."
        if self.has_fewer_sessions:
            advice = _advice_for_workers(self, "Did a worker exit, or did the pool just shrink?")
            text += (
                f" But only {self.sessions_after} of its connections wrote afterwards, compared with "
                f"{self.sessions_before} before. {advice}{_quote_last_line(self)}"
            )
        elif self.is_stuck_on_reader:
            text += f" {_advice_for_workers(self, '')}"
        if self.waiting:
            text += (
                f" But {_describe_hung_requests(self)} Was anything still waiting for a response? If so, set a "
                "timeout."
            )
        elif self.reported_closed_connections and not self.last_line:
            text += (
                " But it printed its first error only when the drill closed the unresponsive connections. Was a "
                "request waiting on one of them all that time? If so, set a timeout."
            )
        return f"{text} {self.note}".rstrip()


@dataclass(frozen=True)
class MistakeRule:
    """A kind of mistake, with the functions that detect and describe it."""

    applies: Callable[[Outcome, Limits], bool]
    describe: Callable[[Outcome], str]
    example_key: Callable[[Outcome], str] = lambda _outcome: ""
    """Returns the key of the example that fixes the mistake, or an empty string to use the mistake's name."""


def last_new_error(lines: Sequence[str], baseline: Sequence[str]) -> str:
    """Return the last connection error that the program didn't also print in `baseline`, or an empty string."""
    return last_error_line(list(filter(_new_error_filter(baseline), lines)))


def has_recurring_errors(lines: Sequence[tuple[float, str]], baseline: Sequence[str], now: float) -> bool:
    """Return whether new connection errors keep coming. The lines of a single error all arrive at once."""
    is_new = _new_error_filter(baseline)
    timestamps = [at for at, line in lines if is_new(line) and last_error_line([line])]
    # A program that retries without any pause prints so fast that the lines we keep span less than a second. So the
    # errors also count as recurring if the last one is very recent.
    return len(timestamps) > 1 and (
        timestamps[-1] - timestamps[0] > 1 or now - timestamps[-1] < NOTICEABLE_SECONDS
    )


def _new_error_filter(baseline: Sequence[str]) -> Callable[[str], bool]:
    baseline_lines = {re.sub(r"\d+", "", line) for line in baseline}
    return lambda line: (
        bool(CONNECTION_ERROR_PATTERN.search(line)) and re.sub(r"\d+", "", line) not in baseline_lines
    )


def output_excerpt(lines: Sequence[str]) -> list[str]:
    """Return the last few lines, preceded by the last error if that is further up, above a long stack trace."""
    last = list(dict.fromkeys(lines))[-MAX_QUOTED_LINES:]
    error = last_error_line(lines)
    return last if not error or error in map(str.strip, last) else [error, "…", *last]


def describe_exit(code: int) -> str:
    """Describe a return code. A negative code is the number of the signal that ended the process."""
    if code < 0:
        return f"ended with signal {-code} ({signal.strsignal(-code)})"
    return f"ended with exit code {code}"


def _pluralize(count: int, noun: str) -> str:
    return f"{count} {noun}{'' if count == 1 else 's'}"


def _explain_unchecked_rows(outcome: Outcome) -> str:
    if outcome.lost:
        return ""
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
    if outcome.twice:
        return ""
    if outcome.out_of_step:
        return (
            f"Its writes to {' and '.join(outcome.out_of_step)} are separate transactions, and no longer match in "
            "number. Did a retry skip or repeat one? Writes that belong together need one transaction."
        )
    if outcome.undecided:
        return outcome.undecided[0]
    if outcome.is_retry_untested:
        return "No commit was left unacknowledged, so there was none to retry. Try more --strikes."
    return ""


def _explain_unfinished_work(outcome: Outcome) -> str:
    if outcome.stuck:
        return (
            f"It left {_pluralize(len(outcome.stuck), 'row')} halfway, while later ones went on, such as "
            f"{outcome.stuck[0]}. Does anything pick up that work later? A retry has to find what an unacknowledged "
            "attempt has claimed."
        )
    if outcome.untested_steps:
        return f"No commit of `{outcome.untested_steps[0]}` was left unacknowledged. Try more --strikes."
    return ""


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


def _describe_program_exit(outcome: Outcome) -> str:
    advice = (
        "Catch the error, open a new connection, and retry the whole transaction, for a minute or more. If "
        "something starts it again in production, run the drill with --restart."
    )
    if NODE_UNHANDLED_ERROR in outcome.last_line:
        advice = (
            "Node.js exits on an unhandled 'error' event, and a connection emits one when it breaks. Add "
            "listeners: pool.on('error', …) for idle connections, and client.on('error', …) for those in use."
        )
    if -(outcome.exit_code or 0) in CRASH_SIGNALS:
        advice = (
            "That's a crash in native code, which no error handler can catch. Does the program or its driver use "
            "a connection after closing it? A debugger's backtrace shows where it crashed."
        )
    return f"It {describe_exit(outcome.exit_code or 0)}.{_quote_last_line(outcome)}\n{advice}"


def _describe_stale_credentials(outcome: Outcome) -> str:
    return (
        f"{_pluralize(outcome.refused_logins, 'login')} failed: its password or token was no longer valid.\nFor "
        "each new connection, read the password from Secrets Manager, or generate a new token."
    )


def _reader_advice(outcome: Outcome) -> str:
    return (
        "A pool's usual health check (SELECT 1) also passes on a reader. "
        f"{ENGINE_ADVICE[outcome.engine].detect_reader}"
    )


def _format_refused_writes(outcome: Outcome) -> str:
    return _pluralize(outcome.refused_writes, "write") if outcome.refused_writes else "its writes"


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
    if outcome.errors_go_on and DUPLICATE_KEY_PATTERN.search(outcome.last_line):
        return examples.RETRIES_STORED_KEY
    if outcome.hangs_connections:
        return examples.NO_TIMEOUT
    # A driver that waits before it reconnects may fail each request meanwhile, just like a dead connection.
    if outcome.errors_go_on and not outcome.wrote_again:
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
        conclusion += f" A reader had refused {_pluralize(outcome.refused_writes, 'write')}."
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
            "Close its connections after an error, so that the next attempt opens a new one."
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
    return f"{advice} Not checked: keepalives and tcp_user_timeout, because this machine can't drop packets."


def _describe_hung_requests(outcome: Outcome) -> str:
    return f"it kept {_pluralize(outcome.waiting, 'connection')} to the old writer open, with an unanswered request."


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
    return (
        f"It kept running, but stopped writing to {', '.join(outcome.silent)}, which it had written to steadily "
        f"before.{quote}\n{advice}"
    )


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
        f"It confirmed {_pluralize(len(outcome.lost), 'row')} that the database didn't store, such as "
        f"{outcome.lost[0]}.\n"
        "Confirm a write only once COMMIT has returned without an error."
    )


def _describe_duplicates(outcome: Outcome) -> str:
    return (
        f"It stored {_pluralize(outcome.twice, 'transaction')} twice, in whole or in part. "
        f"{' '.join(outcome.repeated[:1])}\n"
        "Give each transaction a key before the first attempt, and reuse it in every retry. Insert the key first. If "
        f"{ENGINE_ADVICE[outcome.engine].stored_key}, skip the rest of the transaction."
    )


def _describe_partial_transaction(outcome: Outcome) -> str:
    return (
        f"It stored a transaction without its usual write to {', '.join(outcome.partial)}: {outcome.partial_row}.\n"
        "A broken connection rolls back the whole transaction. Retry it from its first statement."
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
        lambda outcome, _: bool(outcome.silent), _describe_stopped_writes, _example_key_for_workers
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
    "stores twice": MistakeRule(lambda outcome, limits: outcome.twice > limits.twice, _describe_duplicates),
    "stores a part": MistakeRule(lambda outcome, _: bool(outcome.partial), _describe_partial_transaction),
}
"""The mistakes that a drill can detect, by their names in the report."""


def record_mistakes(outcome: Outcome, limits: Limits) -> None:
    """Set `outcome.mistakes` to the names of all rules that apply."""
    outcome.mistakes = [name for name, rule in MISTAKES.items() if rule.applies(outcome, limits)]
