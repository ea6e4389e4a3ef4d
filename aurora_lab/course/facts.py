"""The fact table, which gives the source and date of every claim that lessons make about Aurora.

The table is `facts.md` in this folder. Lessons cite its rows, and the items of section 14's numbered lists, by a
number such as [3.11].
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from aurora_lab.course.display.cards import Card, Status

FACTS_FILE = Path(__file__).with_name("facts.md")
_SECTION = re.compile(r"^## (\d+)\. (.+)$")
_ROW = re.compile(r"^\| (\d+\.\d+) \|")
_SOURCE_KEY = re.compile(r"^\| ([A-Z][A-Z0-9+-]*) \| (.+)")
_LIST_ITEM = re.compile(r"^(\d+)\. (.+)$")
_CELL_SEPARATOR = re.compile(r"(?<!\\)\|")
_NUMBER = re.compile(r"\d+\.\d+")
_DATE = re.compile(r"\b(\d{4})(?:-(\d\d))?(?:-(\d\d))?")
_EMPHASIS = re.compile(r"(\*{1,2})(?=\S)([^*]+)(?<=\S)\1")
CONFIDENCE_LEVELS = {
    "H": "read in the primary source",
    "M": "a strong secondary source, an excerpt, or sources that differ",
    "L": "one secondary source, or inferred",
    "?": "not confirmed: not to be taught as a fact",
}


class UnknownFactError(Exception):
    """There is no such fact. The message lists the valid numbers."""


@dataclass(frozen=True, slots=True)
class Fact:
    number: str
    section: str
    """The title of its section."""
    text: str
    source: str
    date: str
    """When the source was read; empty if the source itself is dated."""
    confidence: str
    """A key of CONFIDENCE_LEVELS, or empty."""

    @property
    def last_checked(self) -> str:
        """The row's newest date, such as 2026-04-13. A bare year or month counts as its first day."""
        dates = _DATE.findall(self.date) or _DATE.findall(self.source)
        return max((f"{year}-{month or '01'}-{day or '01'}" for year, month, day in dates), default="")

    def to_card(self, abbreviations: Mapping[str, str]) -> Card:
        """Return the fact as a card with its source collapsed. `abbreviations` gives the sources' full names."""
        rows = [("", f"[{self.number}] {self.section}")]
        if self.source:
            rows.append(("source", strip_emphasis(self.source)))
        rows += [
            (key, strip_emphasis(abbreviations[key])) for key in self._cited_abbreviations(abbreviations)
        ]
        if self.date:
            rows.append(("date", self.date))
        if self.confidence:
            meaning = CONFIDENCE_LEVELS.get(self.confidence, "")
            rows.append(("confidence", f"{self.confidence} ({meaning})" if meaning else self.confidence))
        return Card(Status.INFO, "", (("", strip_emphasis(self.text)),), collapsed_rows=tuple(rows))

    def _cited_abbreviations(self, abbreviations: Mapping[str, str]) -> list[str]:
        candidates = re.findall(r"(?<![\w`-])[A-Z][A-Z0-9+-]*(?![\w`])", self.source)
        return [key for key in dict.fromkeys(candidates) if key in abbreviations]


@dataclass(frozen=True, slots=True)
class FactTable:
    rows: Mapping[str, Fact]
    abbreviations: Mapping[str, str]
    """The full name of each source, by its abbreviation."""

    def get(self, number: str) -> Fact:
        """Return a fact by its number, with or without brackets. Raises UnknownFactError."""
        bare_number = number.strip().strip("[]")
        if bare_number in self.rows:
            return self.rows[bare_number]
        if not _NUMBER.fullmatch(bare_number):
            raise UnknownFactError(f"{number!r} is not the number of a fact. Write it as 3.11.")
        section = bare_number.split(".", maxsplit=1)[0]
        in_section = [fact.number for fact in self.rows.values() if fact.number.startswith(f"{section}.")]
        if not in_section:
            last = list(self.rows)[-1].split(".", maxsplit=1)[0]
            raise UnknownFactError(f"There is no fact {bare_number}: the sections are 1 to {last}.")
        raise UnknownFactError(
            f"There is no fact {bare_number}: section {section} has {in_section[0]} to {in_section[-1]}."
        )

    def search(self, words: str) -> list[Fact]:
        """Return the facts that contain all the words, in any order and case."""
        terms = words.lower().split()
        return [
            fact
            for fact in self.rows.values()
            if all(word in f"{fact.text} {fact.source}".lower() for word in terms)
        ]

    def checked_before(self, day: str) -> list[Fact]:
        """Return the facts that were last checked before a day, oldest first. Undated ones come first."""
        return sorted(
            (fact for fact in self.rows.values() if fact.last_checked < day),
            key=lambda fact: fact.last_checked,
        )

    def by_section(self) -> dict[str, list[Fact]]:
        grouped: dict[str, list[Fact]] = {}
        for fact in self.rows.values():
            grouped.setdefault(fact.section, []).append(fact)
        return grouped


@cache
def load_facts() -> FactTable:
    text = FACTS_FILE.read_text(encoding="utf-8")
    abbreviations = {
        match[1]: split_cells(line)[1] for line in text.splitlines() if (match := _SOURCE_KEY.match(line))
    }
    return FactTable({fact.number: fact for fact in _parse_facts(text)}, abbreviations)


def _parse_facts(text: str) -> Iterator[Fact]:
    section = number = ""
    header: list[str] = []
    for line in text.splitlines():
        if match := _SECTION.match(line):
            number = match[1]
            section = match[2]
        elif line.startswith("| # |"):
            header = [cell.lower() for cell in split_cells(line)]
        elif _ROW.match(line):
            yield _parse_row(section, dict(zip(header, split_cells(line), strict=True)))
        elif number and (match := _LIST_ITEM.match(line)):
            yield Fact(f"{number}.{match[1]}", section, match[2], "", "", "")


def _parse_row(section: str, cells: dict[str, str]) -> Fact:
    """Parse a table row. Columns vary, so all except number, source, date and confidence form the text."""
    columns = {
        "source": next((name for name in cells if name.startswith(("source", "evidence"))), ""),
        "date": next((name for name in cells if name.startswith("date")), ""),
        "conf": next((name for name in cells if name.startswith("conf")), ""),
    }
    texts = [text for name, text in cells.items() if name != "#" and name not in columns.values() and text]
    return Fact(
        cells["#"],
        section,
        " — ".join(texts),
        cells.get(columns["source"], ""),
        cells.get(columns["date"], ""),
        cells.get(columns["conf"], ""),
    )


def strip_emphasis(text: str) -> str:
    """Remove Markdown emphasis, which cards don't render."""
    # Two passes, because emphasis can be nested.
    return _EMPHASIS.sub(r"\2", _EMPHASIS.sub(r"\2", text))


def split_cells(line: str) -> list[str]:
    """Return the cells of a table row. A cell with only a dash is empty."""
    cells = (cell.strip().replace("\\|", "|") for cell in _CELL_SEPARATOR.split(line)[1:-1])
    return ["" if cell == "—" else cell for cell in cells]
