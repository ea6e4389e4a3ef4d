"""Phrases that messages share."""

from __future__ import annotations


def pluralize(count: int, noun: str) -> str:
    """Return "1 row" or "2 rows", for a noun whose plural takes an s."""
    return f"{count} {noun}{'' if count == 1 else 's'}"
