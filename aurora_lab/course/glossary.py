"""Reads the glossary, so that a notebook can explain a term where a lesson uses it."""

import re
from dataclasses import dataclass

from aurora_lab.common.wording import one_line
from aurora_lab.course.places import CoursePaths

ENTRY = re.compile(r"^### (.+?)\n(.*?)(?=^#|\Z)", re.MULTILINE | re.DOTALL)
LINK = re.compile(r"\[([^]]+)\]\([^)]*\)")
SPELLINGS: dict[str, tuple[str, ...]] = {
    "Availability Zone": ("availability zone", "AZ"),
    "Log": ("the log", "WAL"),
    "Region": ("Region",),
    "Page": ("data page",),
    # The course's subject, and words that the lessons mostly use in their everyday sense.
    **dict.fromkeys(("Aurora", "Branch", "Card", "Checkpoint", "Profile", "Tag"), ()),
}
"""How the lessons write a term, if that isn't simply its heading."""


@dataclass(frozen=True, slots=True)
class Term:
    name: str
    definition: str
    """Text, with code in backticks."""

    @property
    def spellings(self) -> tuple[str, ...]:
        """The phrases that refer to this term. A lowercase letter also matches its capital, but not the reverse."""
        is_ordinary_word = self.name[1:] == self.name[1:].lower() and not self.name[1].isdigit()
        return SPELLINGS.get(self.name, (self.name.lower() if is_ordinary_word else self.name,))


def read_glossary(paths: CoursePaths) -> str:
    """Return the glossary as Markdown without links, whose targets aren't in a workspace."""
    return LINK.sub(r"\1", paths.glossary.read_text(encoding="utf-8-sig"))


def load_terms(paths: CoursePaths) -> list[Term]:
    return [Term(name, one_line(text)) for name, text in ENTRY.findall(read_glossary(paths))]
