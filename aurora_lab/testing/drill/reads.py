"""Detects a program that still writes after an incident but has stopped reading.

Such a service shows only errors or stale pages, so it hasn't recovered. Each server counts its successful statements.
A table counts as being read as long as the call count of some SELECT on it keeps rising. All instances are checked,
because a program may move its reads from a reader to the writer.

It can't check a table that is read less than twice a second, or that another part of the program keeps reading.
"""

import re
import time
from collections import Counter
from contextlib import suppress

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.testing.cluster import READY_TIMEOUT_SECONDS, ProgramCluster
from aurora_lab.testing.drill.recorder import Recorder

SAMPLE_SECONDS = 0.5
"""A table counts as steadily read if it is read in two consecutive intervals of this length."""
POLL_SECONDS = 0.1
SELECT_PATTERN = re.compile(r"(?:\s|\(|/\*.*?\*/|--[^\n]*\n)*(?:select|with)\b", re.IGNORECASE | re.DOTALL)
TABLE_NAME_PATTERN = re.compile(
    r"""\b(?:from|join)[\s(]+(?:["`]?\w+["`]?\s*\.\s*)?["`]?(\w+)""", re.IGNORECASE
)

ReadCounts = dict[str, Counter[str]]
"""The number of reads of each table, for each instance that responds."""


def tables_in_select(statement: str) -> set[str]:
    """Return the likely table names of a SELECT in lower case, or an empty set for other statements."""
    return (
        {name.lower() for name in TABLE_NAME_PATTERN.findall(statement)}
        if SELECT_PATTERN.match(statement)
        else set()
    )


class ReadMonitor:
    """Samples the servers' statement counts to find out which tables the program reads."""

    def __init__(self, cluster: ProgramCluster, recorder: Recorder) -> None:
        self._cluster = cluster
        self._recorder = recorder

    def find_steadily_read_tables(self) -> set[str]:
        """Watch the program briefly and return the tables that it reads continuously."""
        before = self._fetch_read_counts()
        if not any(before.values()):
            return set()
        tables = {name.lower() for name in self._recorder.table_names()}
        for _ in range(2):
            before, read_tables = self._sample_reads(before, SAMPLE_SECONDS)
            tables &= read_tables
        return tables

    def find_unread_tables(self, tables: set[str], seconds: float) -> list[str]:
        """Return the `tables` that the program doesn't read within `seconds`.

        The timeout restarts while all readers are down.
        """
        unread = set(tables)
        before = self._fetch_read_counts()
        program_timeout = StallTimeout(seconds)
        reader_timeout = StallTimeout(READY_TIMEOUT_SECONDS)
        while unread and not program_timeout.expired():
            before, read_tables = self._sample_reads(before, POLL_SECONDS)
            unread -= read_tables
            reader_ids = self._cluster.writer_and_readers()[1]
            if reader_ids and not before.keys() & reader_ids:
                if reader_timeout.expired():
                    raise TimeoutError("no reader has come back")
                program_timeout = StallTimeout(seconds)
        return sorted(unread)

    def _sample_reads(self, before: ReadCounts, seconds: float) -> tuple[ReadCounts, set[str]]:
        """Sleep, and return the new counts and the tables that were read meanwhile."""
        time.sleep(seconds)
        after = self._fetch_read_counts()
        return after, {
            table for instance in after.keys() & before.keys() for table in after[instance] - before[instance]
        }

    def _fetch_read_counts(self) -> ReadCounts:
        counts: ReadCounts = {}
        for instance in self._cluster.status()["instances"]:
            if (instance["status"], instance["server"]) == ("available", "running"):
                with suppress(RegionError):  # the instance has just gone down, or has no statistics
                    table_reads: Counter[str] = Counter()
                    for statement, calls in self._recorder.statement_counts(instance["id"]):
                        table_reads.update(dict.fromkeys(tables_in_select(statement or ""), int(calls)))
                    counts[instance["id"]] = table_reads
        return counts
