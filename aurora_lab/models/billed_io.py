"""How Aurora counts the I/O that it bills (FACTS 8.30–8.33).

    read    one page that had to be fetched, because it wasn't in the instance's memory: 8 KB in PostgreSQL
    write   log made durable, in units of 4 KB: a small record alone counts as one; records that are written
            together share units; a longer record counts as several

Aurora never writes pages, so it never bills that. The lab's log contains some whole pages after each checkpoint,
which Aurora's doesn't: a load that changes many pages once counts somewhat more here.
"""

from __future__ import annotations

LOG_UNIT_BYTES = 4096
"""The bytes of log that count as one write I/O (FACTS 8.31)."""


def write_units(writes: int, log_bytes: int) -> int:
    """Billed write I/Os for `writes` writes of log with `log_bytes` in total.

    Exact if every write is within a unit, or all are long; otherwise it is the minimum. Raises ValueError for
    negative figures.
    """
    if writes < 0 or log_bytes < 0:
        raise ValueError("writes and bytes cannot be negative")
    return max(writes if log_bytes else 0, -(-log_bytes // LOG_UNIT_BYTES))
