"""Models a database node's storage I/O: pages and log (mirrored MySQL), or only log (Aurora).

The 2017 paper measured 7.4 I/Os per transaction for mirrored MySQL, and 0.95 for Aurora (FACTS 2.1, 2.2). This model
reproduces those figures from the following assumptions, which are all fields of its classes:

    the workload    SysBench write-only on 100 GB: each transaction changes seven random pages, three of the
                    tables and four of an index (an update of each kind, a delete and an insert)
    page writes     the redo log and the binlog are flushed for each group commit; a page collects changes
                   until the log is full, and is then written once: to the double-write buffer, then in place
    log only        each protection group of 10 GB has a buffer, which is sent to six segments a fixed time
                    after its first record (FACTS 1.6, 2.32, 2.33)

Two figures have no source and are **fitted**: how many commits share a flush, and how long a buffer stays open.
Matching the paper therefore proves nothing. The model is useful for showing the effects of another workload, cache,
log size or number of copies. Each formula is tested against a simulation.

Like the paper, it counts the I/Os that leave the database node, and not EBS's mirrors or the standby's writes.
"""

from dataclasses import dataclass, field
from math import exp

KIB = 1 << 10
MIB = 1 << 20
GIB = 1 << 30

PAPER_SECONDS = 1800.0
"""The duration of the run in the Aurora paper's Table 1."""
PAPER_TRANSACTIONS = {"mirrored MySQL": 780_000, "Aurora": 27_378_000}
PAPER_IOS = {"mirrored MySQL": 7.4, "Aurora": 0.95}
"""I/Os per transaction in the paper's Table 1 (FACTS 2.1)."""


@dataclass(frozen=True, slots=True)
class Workload:
    """The changes that one transaction makes. The defaults are SysBench's write-only transaction on 100 GB."""

    data_bytes: float = 100 * GIB
    page_bytes: int = 16 * KIB
    index_share: float = 0.1
    """The index's share of all pages. Its entries are about a tenth of the size of the rows."""
    table_changes: int = 3
    """The changed table pages: one per update (of an indexed column and of another), and one for a delete and
    reinsert.
    """
    index_changes: int = 4
    """The changed index pages: the old and the new position of each of two index entries."""
    log_bytes: int = 400
    """Bytes of log for each changed page, undo included."""

    @property
    def pages_changed(self) -> int:
        """The number of pages that a transaction changes, which is also its number of log records."""
        return self.table_changes + self.index_changes

    @property
    def page_counts(self) -> tuple[float, float]:
        """The number of table pages, and of index pages."""
        total = self.data_bytes / self.page_bytes
        return total * (1 - self.index_share), total * self.index_share


@dataclass(frozen=True, slots=True)
class IoBreakdown:
    """I/Os per transaction that leave the database node, by content."""

    log: float
    binary_log: float = 0.0
    pages: float = 0.0
    double_write: float = 0.0

    @property
    def total(self) -> float:
        return self.log + self.binary_log + self.pages + self.double_write


@dataclass(frozen=True, slots=True)
class PageWrites:
    """A database that writes log and pages: mirrored MySQL."""

    workload: Workload = field(default_factory=Workload)
    log_capacity_bytes: float = 256 * MIB
    """The size of the redo log. The oldest dirty pages must be written before it is full."""
    log_fill_ratio: float = 0.75
    """The share of the log that is in use when pages are written."""
    pages_per_io: int = 16
    """Pages per I/O to the double-write buffer: 256 KiB, the largest I/O that EBS counts as one."""
    commits_per_flush: float = 2.4
    """FITTED: the number of commits that share one flush of the redo log and one of the binlog."""

    @property
    def transactions_per_checkpoint(self) -> float:
        """The number of transactions between two writes of a page."""
        return (
            self.log_capacity_bytes
            * self.log_fill_ratio
            / (self.workload.pages_changed * self.workload.log_bytes)
        )

    def ios(self) -> IoBreakdown:
        """Return the I/Os per transaction.

        When c random changes are spread over P pages, they touch a share of 1 - exp(-c/P) of those pages.
        """
        workload = self.workload
        transactions = self.transactions_per_checkpoint
        changes_by_kind = (workload.table_changes, workload.index_changes)
        pages = sum(
            count * (1 - exp(-changes * transactions / count)) / transactions
            for count, changes in zip(workload.page_counts, changes_by_kind, strict=True)
        )
        flushes = 1 / self.commits_per_flush
        return IoBreakdown(
            log=flushes, binary_log=flushes, pages=pages, double_write=pages / self.pages_per_io
        )


@dataclass(frozen=True, slots=True)
class LogOnly:
    """A database that writes only log records, to several copies: Aurora."""

    workload: Workload = field(default_factory=Workload)
    copies: int = 6
    group_bytes: float = 10 * GIB
    """Bytes of data in a protection group (FACTS 1.6)."""
    open_seconds: float = 0.00406
    """FITTED: how long a buffer accepts records after the first one, before it is sent."""

    @property
    def protection_groups(self) -> int:
        """The number of protection groups, each of which has its own buffer."""
        return max(1, round(self.workload.data_bytes / self.group_bytes))

    def ios(self, rate: float) -> IoBreakdown:
        """Return the I/Os per transaction at `rate` transactions per second.

        Each buffer waits for its first record, stays open for `open_seconds`, and is then sent.
        """
        idle_seconds = self.protection_groups / (rate * self.workload.pages_changed)
        return IoBreakdown(
            log=self.copies * self.protection_groups / (idle_seconds + self.open_seconds) / rate
        )


@dataclass(frozen=True, slots=True)
class Comparison:
    """The ratios in the paper's Table 1 (FACTS 2.2)."""

    page_ios: float
    """I/Os per transaction of the database that writes pages."""
    log_ios: float
    copies: int = 6

    @property
    def database_io_ratio(self) -> float:
        """How many times fewer I/Os per transaction the log-only node sends: 7.8 with the paper's figures."""
        return self.page_ios / self.log_ios

    @property
    def storage_node_io_ratio(self) -> float:
        """The same ratio for one storage node, which receives one of six copies: 46 in the paper."""
        return self.database_io_ratio * self.copies
