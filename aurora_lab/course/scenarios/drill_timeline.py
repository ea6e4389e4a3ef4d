"""Shows a learner the rows that their program stored around a failover. It does no I/O."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from datetime import datetime
from textwrap import shorten

from aurora_lab.testing.drill.findings import MAX_QUOTED_CHARACTERS
from aurora_lab.testing.drill.outcome import Outcome

ROWS_AROUND_GAP = 3
Write = tuple[float, str, str]
"""The time in seconds since the epoch, the table, and the row as JSON."""


def format_timeline(writes: Sequence[Write], outcome: Outcome) -> Iterator[str]:
    """Yield the last writes before the program's longest pause, what it did then, and the first writes after it."""
    pauses = {index: writes[index][0] - writes[index - 1][0] for index in range(1, len(writes))}
    gap = max(pauses, key=pauses.__getitem__) if outcome.wrote_again and pauses else len(writes)
    yield "What your program stored around the failover:"
    yield from map(_format_write, writes[:gap][-ROWS_AROUND_GAP:])
    yield f"  Then nothing for {pauses[gap]:.1f} s." if gap in pauses else "  Then nothing more."
    # The description of any other mistake than an exit quotes the error.
    if outcome.last_line and (outcome.exit_code is not None or not outcome.mistakes):
        yield f"  Its last error: {shorten(outcome.last_line, MAX_QUOTED_CHARACTERS, placeholder=' …')}"
    yield from map(_format_write, writes[gap:][:ROWS_AROUND_GAP])


def _format_write(write: Write) -> str:
    at, table, row = write
    time = datetime.fromtimestamp(at).astimezone().strftime("%H:%M:%S.%f")[:-4]
    values = ", ".join(f"{column} = {value}" for column, value in json.loads(row).items())
    return f"  {time}  {table}: {values}"
