"""The settings of a drill. The defaults are those of a lesson's; the command asks for more."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field

from aurora_lab.common.type_aliases import LineWriter
from aurora_lab.testing.drill.outcome import Limits


@dataclass(frozen=True)
class FaultProgress:
    """A fault that is about to be injected."""

    number: int
    total: int
    """An estimate: a mistake ends an incident early, and a new kind of transaction adds positions."""
    incident: str
    position: str
    """Where it is aimed, or an empty string."""
    seconds_left: float | None
    """None at the first fault."""


@dataclass(frozen=True)
class DrillOptions:
    limits: Limits
    seed: int
    """Determines the order and timing of the incidents."""
    progress: LineWriter = lambda _step: None
    skip_reasons: Mapping[str, str] = field(default_factory=dict)
    """The reason for each incident that is skipped, by name."""
    restart_on_exit: bool = False
    """Whether the program is restarted when it exits, which then isn't a mistake."""
    first_write_timeout: float = 60.0
    """Generous, because even a small Java program needs over 30 seconds on a busy machine."""
    history_table: str = ""
    """The name of a table that keeps all of the program's writes and their times."""
    repeats: int = 1
    """The injections of each repeatable incident. A single one hits a random point in the program."""
    check_reads: bool = False
    """Whether the program must keep reading, too."""
    check_kinds: bool = False
    """Whether it must resume each regular kind of transaction."""
    downtime: float | None = None
    """The seconds for which each outage of the writer is held."""
    has_long_crash: bool = False
    """Whether the first crash lasts as long as on AWS, unless there is a `downtime`."""
    refuses_connections: bool = True
    """Whether the program connects to addresses that can give it a socket error."""
    is_shared: bool = False
    """Whether other clients may be using the database."""
    invariants: Sequence[str] = ()
    """Queries that must hold before the first fault and after each recovery."""
    may_repeat: Collection[str] = ()
    """The tables in which a repeated write is no duplicate."""
    on_fault: Callable[[FaultProgress], None] | None = None
    """Is called before each fault, instead of `progress`."""
    check_resources: Callable[[], None] = lambda: None
    """Raises DrillError if the drill has to end."""
