"""Whether a program still reads: a service that writes on, but only shows errors or old pages, hasn't come through.

Each server counts the statements that have succeeded. A table is read while the count of a SELECT that names it grows,
on whichever instance: a program may turn from a reader to the writer.
"""

from __future__ import annotations

import re
import time
from collections import Counter
from contextlib import suppress

from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.runtime.timeouts import StallTimeout
from aurora_lab.testing.cluster import READY_SECONDS, ProgramCluster
from aurora_lab.testing.drill.evidence import Recorder

LOOK_SECONDS = 0.5
"""A table that is read in two such times, one after the other, is read steadily."""
SELECT = re.compile(r"(?:\s|\(|/\*.*?\*/|--[^\n]*\n)*(?:select|with)\b", re.IGNORECASE | re.DOTALL)
AFTER_FROM = re.compile(r"""\b(?:from|join)[\s(]+(?:["`]?\w+["`]?\s*\.\s*)?["`]?(\w+)""", re.IGNORECASE)

Counts = dict[str, Counter[str]]
"""For each instance that answers, how often each table was read there."""


def tables_in(statement: str) -> set[str]:
    """The words of a SELECT that may be its tables, in lower case; none for other statements."""
    return {name.lower() for name in AFTER_FROM.findall(statement)} if SELECT.match(statement) else set()


class Reads:
    def __init__(self, cluster: ProgramCluster, recorder: Recorder) -> None:
        self._cluster, self._recorder = cluster, recorder

    def steady(self) -> set[str]:
        """Watch the program for a moment. Returns the tables that it reads all the time."""
        before = self._counts()
        if not any(before.values()):
            return set()
        tables = {name.lower() for name in self._recorder.tables()}
        for _ in range(2):
            before, read = self._read_since(before)
            tables &= read
        return tables

    def given_up(self, tables: set[str], seconds: float) -> list[str]:
        """Those of the tables that the program doesn't read within `seconds`. They only count while a reader runs."""
        left, before = set(tables), self._counts()
        program, readers = StallTimeout(seconds), StallTimeout(READY_SECONDS)
        while left and not program.expired():
            before, read = self._read_since(before)
            left -= read
            others = self._cluster.roles()[1]
            if others and not before.keys() & others:
                if readers.expired():
                    raise TimeoutError("no reader has come back")
                program = StallTimeout(seconds)
        return sorted(left)

    def _read_since(self, before: Counts) -> tuple[Counts, set[str]]:
        """Wait a moment. Returns the new counts, and the tables that were read meanwhile."""
        time.sleep(LOOK_SECONDS)
        now = self._counts()
        return now, {table for name in now.keys() & before.keys() for table in now[name] - before[name]}

    def _counts(self) -> Counts:
        found: Counts = {}
        for instance in self._cluster.status()["instances"]:
            if (instance["status"], instance["server"]) == ("available", "running"):
                with suppress(RegionError):  # it has just gone, or counts nothing
                    counted: Counter[str] = Counter()
                    for statement, calls in self._recorder.statements(instance["id"]):
                        counted.update(dict.fromkeys(tables_in(statement or ""), int(calls)))
                    found[instance["id"]] = counted
        return found
