"""The content of pages as data, which `panels.html` renders. A cell is one of these classes, a time, or text."""

import zlib
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from aurora_lab.console.steps import Document

MAX_EVENTS = 200


@dataclass(frozen=True, slots=True)
class Link:
    label: str
    url: str
    subject: str = ""
    """What a screen reader adds to a label that is the same in every row, such as "Delete"."""
    kind = "link"


@dataclass(frozen=True, slots=True)
class Buttons:
    links: Sequence[Link]
    kind = "buttons"


@dataclass(frozen=True, slots=True)
class Status:
    value: str
    kind = "status"


@dataclass(frozen=True, slots=True)
class Copyable:
    text: str
    id: str = ""
    kind = "copyable"


@dataclass(frozen=True, slots=True)
class Panel:
    id: str
    title: str
    columns: Sequence[str] = ()
    """The headers of `rows`. A panel without them shows only its facts."""
    rows: Sequence[Sequence[object]] = ()
    facts: Mapping[str, object] | None = None
    empty: str = "None."
    note: str = ""
    actions: Sequence[Link] = ()
    optional_columns: Sequence[str] = ()
    """The columns that a narrow window leaves out."""

    def keyed_rows(self) -> list[tuple[str, Sequence[object]]]:
        """Return each row with an id from its first cell, so that a refresh keeps it when other rows come or go."""
        occurrences: Counter[int] = Counter()
        rows = []
        for row in reversed(self.rows):  # new events come first, and must not take the ids of older ones
            checksum = zlib.crc32(repr(row[0]).encode())
            occurrences[checksum] += 1
            rows.append((f"{self.id}-{checksum:x}-{occurrences[checksum]}", row))
        return rows[::-1]


def events_panel(title: str, events: Sequence[Document], *, with_source: bool) -> Panel:
    """Return the newest of the events, which the API lists oldest first."""
    rows = [
        (event["Date"], *([event["SourceIdentifier"]] if with_source else []), event["Message"])
        for event in reversed(events[-MAX_EVENTS:])
    ]
    note = f"These are the newest {MAX_EVENTS} events." if len(events) > MAX_EVENTS else ""
    columns = ("Time", *(["Source"] if with_source else []), "Message")
    return Panel("events", title, columns, rows, empty="No events.", note=note)
