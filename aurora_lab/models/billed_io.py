"""Counts I/Os the way Aurora bills them (FACTS 8.30–8.33).

    read    one page that wasn't in the instance's memory and had to be fetched: 8 KB in PostgreSQL
    write   durable WAL, in units of 4 KB: a small record written alone is one unit, records written
            together share units, and a long record takes several

Aurora never writes pages, so it never bills for that. Unlike Aurora's WAL, the lab's contains full-page images after
each checkpoint, so a workload that changes many pages once counts somewhat more here.
"""

WRITE_IO_BYTES = 4096
"""The amount of WAL that counts as one write I/O (FACTS 8.31)."""


def billed_write_ios(writes: int, wal_bytes: int) -> int:
    """Return the billed I/Os for `writes` WAL writes of `wal_bytes` in total. Raise ValueError if either is negative.

    The result is exact if every write fits in one unit, or if all are long. Otherwise it is a lower bound.
    """
    if writes < 0 or wal_bytes < 0:
        raise ValueError("writes and bytes cannot be negative")
    return max(writes if wal_bytes else 0, -(-wal_bytes // WRITE_IO_BYTES))
