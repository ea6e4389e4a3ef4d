"""The billable usage of clusters and instances, which is the input of `bill`.

Time is in hours from an arbitrary origin. Sizes are curves in GB, and rates are curves per hour. `None` stands for a
quantity that wasn't measured: the bill lists it as such, and never counts it as 0.
"""

from dataclasses import dataclass
from fractions import Fraction

from aurora_lab.models.curves import ZERO_CURVE, Curve
from aurora_lab.models.extended_support import SupportTier

MIN_BILLED_HOURS = Fraction(10, 60)
"""The minimum that is billed after an instance is created, started, or changed to another class (FACTS 8.34)."""

DPUS_PER_BYTE_READ = Fraction("0.00000183105")
"""FACTS 10.34."""
DPUS_PER_BYTE_WRITTEN = Fraction("0.00004883")
"""FACTS 10.34."""
# The minimums for a transaction that reads or writes at all (FACTS 10.34).
MIN_BILLED_READ_BYTES = 2048
MIN_BILLED_WRITE_BYTES = 1024


@dataclass(frozen=True, slots=True)
class InstanceSpan:
    """The time during which an instance runs with one class. `end` is None while it still exists.

    Each span begins with a creation, a start or a change of class, so the minimum applies to each (FACTS 8.34). Raise
    ValueError if it ends before it starts.
    """

    start: Fraction
    end: Fraction | None
    size: str
    """The instance class."""

    def __post_init__(self) -> None:
        if self.end is not None and self.end < self.start:
            raise ValueError("an instance cannot end before it starts")

    def billed_hours(self, start: Fraction, end: Fraction) -> Fraction:
        """Return the billed hours from `start` to `end`.

        If the span is shorter than the minimum, the difference is billed when it ends.
        """
        last = end if self.end is None else min(self.end, end)
        hours = max(Fraction(0), last - max(self.start, start))
        if self.end is not None and start < self.end <= end:
            hours += max(Fraction(0), MIN_BILLED_HOURS - (self.end - self.start))
        return hours


@dataclass(frozen=True, slots=True)
class InstanceUsage:
    name: str
    spans: tuple[InstanceSpan, ...]


@dataclass(frozen=True, slots=True)
class ServerlessUsage:
    """A `db.serverless` instance's capacity in ACUs, which is 0 while it is paused (FACTS 5.16, 5.21)."""

    name: str
    capacity: Curve | None


@dataclass(frozen=True, slots=True)
class ItemUsage:
    """The usage of any other item in the price book. `what` is its label on the bill.

    For the units `GB-month`, `IOPS-month` and `…-hour`, the curve is a level. For other units, it is an hourly rate.
    """

    item: str
    what: str
    curve: Curve


@dataclass(frozen=True, slots=True)
class ClusterUsage:
    name: str
    instances: tuple[InstanceUsage, ...] = ()
    serverless: tuple[ServerlessUsage, ...] = ()
    io_optimized: Curve = ZERO_CURVE
    """1 while the storage type is `aurora-iopt1`, 0 while it is `aurora` (FACTS 8.40)."""
    volume: Curve | None = ZERO_CURVE
    """GB in use. Only one copy is billed (FACTS 8.1)."""
    reads: Curve | None = ZERO_CURVE
    """Read I/Os per hour, for the writer and readers together (FACTS 8.30, 8.33)."""
    writes: Curve | None = ZERO_CURVE
    """Write I/Os per hour (FACTS 8.31)."""
    backups: Curve | None = ZERO_CURVE
    """GB of automated backups.

    They are free up to the volume's size, or entirely with one day's retention (FACTS 8.36).
    """
    retention_days: int = 1
    snapshots: Curve | None = ZERO_CURVE
    """GB of snapshots outside of the retention period, each at its full size (FACTS 8.36)."""
    support: tuple[tuple[Fraction, SupportTier], ...] = ()
    """The hour from which each Extended Support tier applies. Before the first, there is no charge."""
    insights: bool | Curve = False
    """Database Insights Advanced (FACTS 8.11). A curve is 1 while it is on."""
    proxy: bool | Curve = False
    """RDS Proxy in front of its instances (FACTS 8.10). A curve has the number of proxies."""
    secondaries: tuple[ClusterUsage, ...] = ()
    """A global database's clusters in other Regions; every write is replicated to each (FACTS 8.8)."""
    amounts: tuple[ItemUsage, ...] = ()
    not_measured: tuple[str, ...] = ()
    """Further quantities that were not measured."""
    has_gaps: bool = False
    """Whether the I/Os or a capacity are missing for a part of the time."""


@dataclass(frozen=True, slots=True)
class DsqlUsage:
    """An Aurora DSQL cluster (FACTS 8.21, 10.34)."""

    name: str
    dpus_per_hour: Curve
    storage: Curve
    """GB."""


@dataclass(frozen=True, slots=True)
class RdsInstanceUsage:
    """An RDS for PostgreSQL instance, for comparison (FACTS 8.22, 8.23)."""

    name: str
    spans: tuple[InstanceSpan, ...]
    multi_az: bool = False
    storage_type: str = "gp3"
    """`gp3` or `io1` (also for io2)."""
    storage: Curve = ZERO_CURVE
    """GB provisioned."""
    iops: Curve = ZERO_CURVE
    """For gp3, the IOPS beyond the included ones. For io1, all IOPS."""
    backups: Curve = ZERO_CURVE
    """GB beyond the free allowance."""


@dataclass(frozen=True, slots=True)
class DsqlTransaction:
    """The work of one DSQL transaction (FACTS 10.34)."""

    seconds: Fraction = Fraction(0)
    """Processing time."""
    read_bytes: Fraction | None = None
    """None if it reads nothing. Count at least 128 bytes for each partition read."""
    written_bytes: Fraction | None = None
    """None if it writes nothing. Count at least 128 bytes for each row, including those of indexes."""


def transaction_dpus(transaction: DsqlTransaction, multi_region: bool = False) -> Fraction:
    """Return the DPUs of a DSQL transaction (FACTS 10.34). In multi-Region clusters, writes count twice."""
    total = transaction.seconds
    if transaction.read_bytes is not None:
        total += max(transaction.read_bytes, Fraction(MIN_BILLED_READ_BYTES)) * DPUS_PER_BYTE_READ
    if transaction.written_bytes is not None:
        written = max(transaction.written_bytes, Fraction(MIN_BILLED_WRITE_BYTES)) * DPUS_PER_BYTE_WRITTEN
        total += written * (2 if multi_region else 1)
    return total
