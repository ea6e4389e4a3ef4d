"""What became of the program in each incident, in one sentence, and what mends it."""

from __future__ import annotations

import re
import signal
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from aurora_lab.testing.cluster import MYSQL, POSTGRESQL
from aurora_lab.testing.drill import examples
from aurora_lab.testing.drill.output import READ_ONLY, last_error

OF_A_CONNECTION = re.compile(
    r"connect|closed|socket|server|pipe|EOF|time(d ?|-)?out|pool|sql|postgres|\bpg|\bpq\b|\b(08|57P)\w{2,3}\b"
    r"|read.only|\bECONN",
    re.IGNORECASE,
)
LAST_CHARACTERS, LAST_LINES = 240, 10
UNHEARD = "'error' event"
CRASHES = (signal.SIGSEGV, signal.SIGILL, signal.SIGFPE)
NOTICEABLE_SECONDS = 0.5
LAST_MARKS = 6
"""The end of an outcome's `transactions`: about a second."""


@dataclass(frozen=True)
class Words:
    """The parts of the advice that depend on the engine."""

    reader: str
    once: str


WORDS = {
    POSTGRESQL: Words(
        "Close a connection after SQLSTATE 25006, or have the pool check that pg_is_in_recovery() is false.",
        "ON CONFLICT DO NOTHING",
    ),
    MYSQL: Words(
        "Close a connection after error 1290 or 1836, or have the pool check that @@innodb_read_only is 0.",
        "ON DUPLICATE KEY UPDATE",
    ),
}


@dataclass(frozen=True)
class Limits:
    """What a program may do without failing the drill."""

    gap: float = 5.0
    """Seconds without a write, beyond those in which the database took none."""
    lost: int = 0
    twice: int = 0


@dataclass
class Outcome:
    """One incident, as the database saw it."""

    incident: str
    what: str
    away: float = 0.0
    """The longest time in which the database took no writes, in seconds."""
    gap: float = 0.0
    """The longest time without a write of the program, in seconds."""
    wrote_again: bool = True
    lost: list[str] = field(default_factory=list)
    """Rows that the program confirmed, and that were never stored."""
    unchecked: list[str] = field(default_factory=list)
    """Tables with rows that the program confirmed, and that couldn't be looked for."""
    twice: int = 0
    """Transactions that it stored a second time."""
    refused_writes: int = 0
    """Writes that a reader refused."""
    refused_logins: int = 0
    exit_code: int | None = None
    """The program's exit code, if it ended."""
    last_line: str = ""
    transactions: list[int] = field(default_factory=list)
    """Stored transactions, for each fifth of a second."""
    note: str = ""
    skipped: str = ""
    """Why the incident could not happen; then the rest says nothing."""
    went_wrong: bool = False
    """Whether it was left out because the drill itself failed, or was ended."""
    mistakes: list[str] = field(default_factory=list)
    """Keys of MISTAKES."""
    pace: float = 0.0
    """The longest time between two writes of the program before the incident, in seconds."""
    silent: list[str] = field(default_factory=list)
    """Tables that it wrote steadily before, and no longer does, though it writes others."""
    unread: list[str] = field(default_factory=list)
    """Tables that it read steadily before, and no longer does, though it writes."""
    driver: str = ""
    """The driver that it seems to use."""
    engine: str = POSTGRESQL
    strikes: int = 1
    """How often the incident happened. The figures are those of the worst time."""
    mute: bool = False
    """Whether the incident left connections open, without an answer."""
    errors_go_on: bool = False
    """Whether it printed errors again and again once the database was back."""
    still_refused: bool = True
    """Whether some of the `refused_writes` came when the incident was over."""
    confirmed: int = 0
    """Rows that it confirmed: only those can be `lost`."""
    unanswered: int = 0
    """Its commits that were stored, and got no answer: only those are looked for a second time."""
    sessions_before: int = 0
    """Its sessions that were writing steadily before the incident."""
    sessions_after: int = 0
    """Its sessions that wrote at all once it was back."""

    work_left: float = 1.0
    """If some of its workers have stopped: the share of its transactions that the others still store."""
    alike: bool = False
    """Whether its transactions are so alike that one stored twice can't be told from the others."""
    waiting: int = 0
    """Its connections that stayed open with a request for a server that had vanished, while it wrote on others."""
    woke: bool = False
    """Whether it printed an error when the drill closed the connections to a server that had vanished."""
    refusals_go_on: bool = False
    """Whether a reader still refused its writes after the rest of it had been writing again for a while."""

    @property
    def stuck_on_reader(self) -> bool:
        """Whether some of its workers are alive, and keep writing to a reader."""
        return self.refusals_go_on or (self.errors_go_on and bool(READ_ONLY.search(self.last_line)))

    @property
    def fewer_sessions(self) -> bool:
        return self.sessions_after < self.sessions_before

    @property
    def held(self) -> int:
        """How often the program came through. Its first mistake ends the strikes."""
        return 0 if self.skipped else self.strikes - bool(self.mistakes)

    @property
    def passed(self) -> bool:
        return not (self.mistakes or self.went_wrong)

    @property
    def examples(self) -> list[str]:
        """Lines of code that mend its mistakes."""
        kinds = (MISTAKES[name].kind(self) or name for name in self.mistakes)
        return [line for kind in kinds for line in examples.example(kind, self.driver, self.engine)]

    @property
    def delay(self) -> float:
        """How much later than the database the program was back, in seconds."""
        return max(0.0, self.gap - self.away)

    @property
    def sentence(self) -> str:
        if self.skipped:
            return f"Left out: {self.skipped}."
        if self.mistakes:
            return " ".join(MISTAKES[name].say(self) for name in self.mistakes)
        said = "It wrote on as if nothing had happened."
        if self.gap >= NOTICEABLE_SECONDS + self.pace:
            back = f"{self.delay:.1f} s after" if self.delay >= NOTICEABLE_SECONDS else "as soon as"
            said = f"It wrote again {back} the database could."
        elif self.last_line or self.fewer_sessions:
            said = "It wrote on without a pause."
        if self.confirmed and not (self.unchecked or self.lost):
            said += " Nothing that it confirmed is missing."
        if self.alike:
            said += (
                " Not checked: whether it stored a transaction twice. One that got no answer looks like a later one, "
                "but so do others."
            )
        elif self.unanswered and not self.twice:
            said += " There's no sign that it stored a transaction twice."
        if self.fewer_sessions:
            why = _advice_for_workers(self, "Has a worker ended, or does its pool just need fewer?")
            said += (
                f" But only {self.sessions_after} of its connections wrote afterwards, and {self.sessions_before} "
                f"before. {why}{_said(self)}"
            )
        elif self.stuck_on_reader:
            said += f" {_advice_for_workers(self, '')}"
        if self.waiting:
            said += f" But {_left_waiting(self)} Was anything still waiting for it? If so, limit that wait."
        elif self.woke and not self.last_line:
            said += (
                " But it printed its first error only when the drill closed the silent connections. Was something "
                "waiting on one all that time? If so, limit that wait."
            )
        if self.unchecked:
            said += (
                f" Not checked: whether all the rows are there that it confirmed in {', '.join(self.unchecked)}. No "
                "column with a unique index has the keys that it printed."
            )
        return f"{said} {self.note}".rstrip()


@dataclass(frozen=True)
class Mistake:
    seen: Callable[[Outcome, Limits], bool]
    say: Callable[[Outcome], str]
    kind: Callable[[Outcome], str] = lambda _outcome: ""
    """Which of `examples.EXAMPLES` mends it, if not the one of its own name."""


def new_error(lines: Sequence[str], before: Sequence[str]) -> str:
    """The last error about a connection, unless the program printed the same when all was well; empty if none."""
    return last_error(list(filter(_is_news(before), lines)))


def errors_go_on(lines: Sequence[tuple[float, str]], before: Sequence[str], now: float) -> bool:
    """Whether there are such errors again and again. One error may have several lines, but they come at once."""
    is_news = _is_news(before)
    moments = [at for at, line in lines if is_news(line) and last_error([line])]
    # Of a program that doesn't pause at all, only the last moment's lines are kept.
    return len(moments) > 1 and (moments[-1] - moments[0] > 1 or now - moments[-1] < NOTICEABLE_SECONDS)


def _is_news(before: Sequence[str]) -> Callable[[str], bool]:
    usual = {re.sub(r"\d+", "", line) for line in before}
    return lambda line: bool(OF_A_CONNECTION.search(line)) and re.sub(r"\d+", "", line) not in usual


def telling(lines: Sequence[str]) -> list[str]:
    """The last few lines, and before them the last error, if its stack has pushed it out."""
    last, error = list(dict.fromkeys(lines))[-LAST_LINES:], last_error(lines)
    return last if not error or error in map(str.strip, last) else [error, "…", *last]


def ending(code: int) -> str:
    """How a process ended. Python's code for one that a signal has ended is the signal's number, negated."""
    if code < 0:
        return f"ended with signal {-code} ({signal.strsignal(-code)})"
    return f"ended with exit code {code}"


def _many(count: int, what: str) -> str:
    return f"{count} {what}{'' if count == 1 else 's'}"


def _said(outcome: Outcome) -> str:
    last = outcome.last_line
    cut = f"{last[:LAST_CHARACTERS]}…" if len(last) > LAST_CHARACTERS else last
    return f" It said: {cut}" if last else ""


def _ended(outcome: Outcome) -> str:
    mend = (
        "Catch the error, open a new connection, and repeat the whole transaction. If something starts "
        "it again in production, try the drill with --restart."
    )
    if UNHEARD in outcome.last_line:
        mend = (
            "Node.js ends at an error event that nobody listens to, and connections have one when they break. Add "
            "listeners: pool.on('error', …) for idle connections, and client.on('error', …) for those in use."
        )
    if -(outcome.exit_code or 0) in CRASHES:
        mend = (
            "That's a crash in native code, which no error handler can catch. Does it, or its driver, go on with a "
            "connection that it has closed? A debugger's backtrace shows where."
        )
    return f"It {ending(outcome.exit_code or 0)}.{_said(outcome)}\n{mend}"


def _old_password(outcome: Outcome) -> str:
    return (
        f"{_many(outcome.refused_logins, 'login')} of it failed: its password or token was no longer valid.\n"
        "For each new connection, read the password from Secrets Manager, or make a new token."
    )


def _reader_advice(outcome: Outcome) -> str:
    return f"A pool's usual test (SELECT 1) works on a reader, too. {WORDS[outcome.engine].reader}"


def _refused(outcome: Outcome) -> str:
    return _many(outcome.refused_writes, "write") if outcome.refused_writes else "its writes"


def _writes_to_a_reader(outcome: Outcome) -> str:
    return f"Its connections led to a reader, which refused {_refused(outcome)}.\n{_reader_advice(outcome)}"


def _advice_for_workers(outcome: Outcome, otherwise: str) -> str:
    """For a program of which only a part writes again; `otherwise` asks whether workers have ended."""
    if outcome.stuck_on_reader:
        return (
            f"Some of its connections stayed with a reader, which refused {_refused(outcome)}. "
            f"{_reader_advice(outcome)}"
        )
    if outcome.refused_writes:  # A worker may have ended at the refusal, or be pausing before its next try.
        return f"{otherwise} A reader had refused {_refused(outcome)}. {WORDS[outcome.engine].reader}"
    return otherwise


def _example_for_workers(outcome: Outcome) -> str:
    return examples.READER if outcome.stuck_on_reader else ""


def _reasons_to_hang(outcome: Outcome) -> list[str]:
    """Those that fit what was seen, as keys of `examples.EXAMPLES`; the likeliest first."""
    # Only where nobody answers can a limit help. One part of a program may wait there while another prints errors.
    waits = [examples.WAITS] if outcome.mute else []
    if outcome.errors_go_on:
        return [*waits, examples.KEEPS]
    return waits if waits and not outcome.last_line else [*waits, examples.PAUSES]


def _hangs(outcome: Outcome) -> str:
    away = "took writes all the time"
    if outcome.away >= NOTICEABLE_SECONDS:
        away = f"was back after {outcome.away:.1f} s"
    end = "Then it wrote again." if outcome.wrote_again else "Then the drill stopped waiting."
    if not outcome.wrote_again and any(outcome.transactions[-LAST_MARKS:]):
        end = "It had only just written again when the drill stopped waiting."
    if outcome.refused_writes:
        end += f" A reader had refused {_many(outcome.refused_writes, 'write')}."
    seen = f"It wrote nothing for {outcome.gap:.0f} s, though the database {away}. {end}{_said(outcome)}"
    pause = "Does it pause before it tries again? Many programs wait ten seconds or more, and have a setting for it."
    if not outcome.wrote_again:
        pause += (
            " If not, has an error ended a worker, or left its work locked? Or does it go on with a dead connection, "
            "and not say so?"
        )
    libpq = outcome.driver in ("psycopg", "libpq")
    keepalives = "in libpq: keepalives_idle=1, keepalives_interval=1" if libpq else "by TCP keepalives"
    mend = {
        examples.KEEPS: (
            "Its errors went on while the database took writes. Have it close its connections after an error, so that "
            "the next try opens a new one. Many libraries go on with a dead connection, and a pool may have several."
        ),
        examples.WAITS: (
            f"Have it notice a dead connection ({keepalives}), or limit how long it waits for an answer. Then have it "
            "connect again, and release any work that it had locked."
        ),
        examples.PAUSES: pause,
    }
    return f"{seen}\n{' '.join(mend[reason] for reason in _reasons_to_hang(outcome))}"


def _left_waiting(outcome: Outcome) -> str:
    return f"it kept {_many(outcome.waiting, 'connection')} to the old writer open, with a request that had no answer."


def _waits_in_part(outcome: Outcome) -> str:
    return (
        f"It wrote on over new connections, but {_left_waiting(outcome)} When the drill broke that off, it printed an "
        "error.\nLimit how long each request waits for an answer, or have TCP keepalives find a dead connection."
    )


def _stopped_in_part(outcome: Outcome) -> str:
    said = _said(outcome)
    ended = "Did a thread or a worker end at its first error? Each one has to catch it, and open a new connection."
    return (
        f"It went on, but wrote nothing more to {', '.join(outcome.silent)}, as it had all the time before.{said}\n"
        f"{_advice_for_workers(outcome, ended)}"
    )


def _lost_workers(outcome: Outcome) -> str:
    ended = (
        "Did threads or workers end at an error, or do they pause for long? Each one has to catch it, and open a new "
        "connection."
    )
    return (
        f"It went on with {outcome.sessions_after} of its {outcome.sessions_before} connections, and stored only "
        f"{outcome.work_left:.0%} as much as after a new start.{_said(outcome)}\n"
        f"{_advice_for_workers(outcome, ended)}"
    )


def _stopped_reading(outcome: Outcome) -> str:
    said = _said(outcome)
    return (
        f"It wrote on, but read nothing more from {', '.join(outcome.unread)}, as it had all the time before.{said}\n"
        "Does it show errors now, or old data? Connections for reading have to be replaced after an error, too, and "
        "need a limit for how long they wait."
    )


def _confirms_too_early(outcome: Outcome) -> str:
    return (
        f"It confirmed {_many(len(outcome.lost), 'row')} that never got stored, such as {outcome.lost[0]}.\n"
        "Confirm a write only once COMMIT has returned without an error."
    )


def _stores_twice(outcome: Outcome) -> str:
    return (
        f"It stored {_many(outcome.twice, 'transaction')} twice: no answer came the first time, so it tried again.\n"
        "Give each one a key before the first try, and use the same key in all tries, with "
        f"{WORDS[outcome.engine].once}."
    )


def _is_back(outcome: Outcome, limits: Limits) -> bool:
    return outcome.wrote_again and outcome.delay <= limits.gap + outcome.pace


def _stays_with_a_reader(outcome: Outcome) -> bool:
    """One that was only refused at first may well have closed that connection, and be pausing."""
    return (outcome.refused_writes > 0 and outcome.still_refused) or outcome.stuck_on_reader


def _sees_a_hang(outcome: Outcome, limits: Limits) -> bool:
    refused = _stays_with_a_reader(outcome) or outcome.refused_logins
    return outcome.exit_code is None and not refused and not _is_back(outcome, limits)


MISTAKES = {
    "ended": Mistake(
        lambda outcome, _: outcome.exit_code is not None,
        _ended,
        lambda outcome: examples.UNHEARD if UNHEARD in outcome.last_line else "",
    ),
    "old password": Mistake(
        lambda outcome, limits: outcome.refused_logins > 0 and not _is_back(outcome, limits), _old_password
    ),
    "writes to a reader": Mistake(
        lambda outcome, limits: _stays_with_a_reader(outcome) and not _is_back(outcome, limits),
        _writes_to_a_reader,
    ),
    "hangs": Mistake(_sees_a_hang, _hangs, lambda outcome: _reasons_to_hang(outcome)[0]),
    "stopped in part": Mistake(
        lambda outcome, _: bool(outcome.silent), _stopped_in_part, _example_for_workers
    ),
    "lost workers": Mistake(lambda outcome, _: outcome.work_left < 1, _lost_workers, _example_for_workers),
    "stopped reading": Mistake(
        lambda outcome, _: bool(outcome.unread),
        _stopped_reading,
        lambda outcome: examples.WAITS if outcome.mute else examples.KEEPS,
    ),
    # Each sign has a harmless cause by itself: a connection that is closed slowly, and one that was idle.
    "waits in part": Mistake(
        lambda outcome, limits: outcome.waiting > 0 and outcome.woke and _is_back(outcome, limits),
        _waits_in_part,
        lambda _outcome: examples.WAITS,
    ),
    "confirms too early": Mistake(
        lambda outcome, limits: len(outcome.lost) > limits.lost, _confirms_too_early
    ),
    "stores twice": Mistake(lambda outcome, limits: outcome.twice > limits.twice, _stores_twice),
}
"""The mistakes that a drill can name."""


def judge(outcome: Outcome, limits: Limits) -> None:
    """Fill in the outcome's mistakes."""
    outcome.mistakes = [name for name, mistake in MISTAKES.items() if mistake.seen(outcome, limits)]
