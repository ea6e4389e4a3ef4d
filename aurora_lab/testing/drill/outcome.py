"""What a drill measures in an incident, and the limits that a program has to keep."""

from dataclasses import dataclass, field

from aurora_lab.testing.cluster import POSTGRESQL
from aurora_lab.testing.drill.output import READ_ONLY_PATTERN

STEADY_SECONDS = 1.0
"""The time for which the program must write steadily before and after an incident."""
BUCKET_SECONDS = 0.2
"""The time that one bar of the report's sparkline covers."""
BASELINE_BUCKETS = round(STEADY_SECONDS / BUCKET_SECONDS)
DEGRADED_THROUGHPUT_RATIO = 0.8
"""Throughput up to this share of the baseline counts as clearly reduced."""


class DrillError(Exception):
    """The drill can't continue. The message is meant for the user."""


class CheckError(DrillError):
    """A `--check` can't be used, which says nothing about the program."""


@dataclass(frozen=True)
class Limits:
    """The thresholds above which a program fails the drill."""

    gap: float = 5.0
    """The seconds without a write that are allowed on top of the database's downtime."""
    lost: int = 0
    duplicates: int = 0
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
    duplicate_count: int = 0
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
    errors_continue: bool = False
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
    refusals_continue: bool = False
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
    """Tables that separate transactions wrote equally often until the incident, and whose counts now differ."""
    refuses_connections: bool = True
    """Whether a connection to an instance that is down ends with a socket error, and not with SQLSTATE 57P03."""
    drops_packets: bool = True
    """Whether a vanished host drops packets, so that TCP timeouts and keepalives can detect it."""
    other_schema: list[str] = field(default_factory=list)
    """Tables in the default schema that the program began to write, instead of those in another schema."""
    stuck: list[str] = field(default_factory=list)
    """Rows that stayed halfway through the program's usual sequence of transactions."""
    untested_steps: list[str] = field(default_factory=list)
    """Intermediate updates, such as a job's claim, whose commit no fault has interrupted."""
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
    """For each commit that may have been repeated, what the drill saw."""
    partial_row: str = ""
    """What was stored without the writes to the `partial` tables."""
    uncommitted: list[str] = field(default_factory=list)
    """Tables that the program wrote in a transaction that it left open."""
    was_reached: bool = True
    """False if the drill ended before this incident had a result."""
    invariant_count: int = 0
    """The number of queries that `--check` gave."""
    invariants_held: int = 0
    """The number of invariants that held at the end of the incident."""
    violations: list[str] = field(default_factory=list)
    """For each violated invariant, a sentence with its query, the preceding fault, and the rows or values."""
    catch_up_seconds: float = 0.0
    """The longest time that the drill waited until an invariant held."""
    fault_age_seconds: float = 0.0
    """How long the incident's newest fault had been over when the invariants were last checked."""
    positions_struck: list[str] = field(default_factory=list)
    """For each kind of transaction, a line with its writes and the positions at which a fault struck it."""
    positions_left: list[str] = field(default_factory=list)
    """The same for the positions that `cut` had no injections left for."""
    strikes_needed: int = 0
    """The `--strikes` with which `cut` gets to those."""
    positions_missed: list[str] = field(default_factory=list)
    """The same for the positions at which `cut` waited in vain."""
    failed_fault: int = 0
    """The number of the fault after which the mistakes were found, or 0 if they were found after all faults."""
    failed_positions: list[str] = field(default_factory=list)
    """The positions that this fault struck."""
    stopped_kinds: list[str] = field(default_factory=list)
    """Kinds of transaction that ran regularly until a fault, and then only after a restart."""
    finished_kinds: list[str] = field(default_factory=list)
    """The same for kinds that also stop without a fault."""
    durability_risks: list[str] = field(default_factory=list)
    """The program's settings under which Aurora can lose confirmed rows."""
    awaits_late_retries: bool = False
    """Whether the invariants haven't been checked long enough after the last fault."""
    checks_use_time: bool = False
    """Whether an invariant reads the clock, and so may leave out recent work."""
    has_few_transactions: bool = False
    """Whether the drill had seen too few of the program's transactions to decide what is `undecided`."""
    longest_downtime: float = 0.0
    """The longest `downtime` of all injections."""
    is_required: bool = False
    """Whether the drill counts as not checked if this incident is skipped."""
    duration: float = field(default=0.0, compare=False)
    """The seconds that the whole incident took."""

    @property
    def all_invariants_held(self) -> bool:
        return 0 < self.invariant_count == self.invariants_held

    @property
    def is_stuck_on_reader(self) -> bool:
        """Whether some of the program's workers are alive but keep writing to a reader."""
        return self.refusals_continue or (
            self.errors_continue and bool(READ_ONLY_PATTERN.search(self.last_line))
        )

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
    def recovery_delay(self) -> float:
        """The time by which the program recovered later than the database, in seconds."""
        return max(0.0, self.gap - self.downtime)
