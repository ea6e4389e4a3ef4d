"""Finds out whose words a submission has, if each learner got their own course (see `build_word_substitution`)."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from functools import cached_property
from itertools import count
from typing import Any, Protocol

from aurora_lab.course import notebooks
from aurora_lab.course.lesson_source import LEARNER_ROLES
from aurora_lab.course.notebooks import Notebook, NotebookError
from aurora_lab.course.own_words import (
    VARIANT_METADATA_KEY,
    WORD_TABLE_FILE,
    build_word_substitution,
    derive_numbered_key,
    derive_shift_seed,
    lessons_with_variants,
    load_word_table,
    variant_name,
)
from aurora_lab.course.places import CoursePaths
from aurora_lab.grader.grade import Result

STRANGER = "The roster doesn't name this learner, so the names in their copy of the lesson aren't known."
OTHER_CLASS = (
    "The names in this copy of the lesson aren't from this class. Grade with the --roster and the --seed that "
    "`handout` was given."
)
OTHER_NIGHT = (
    "This is another learner's night, or one for practice. The one that counts is played by `aurora-lab shift`, "
    "without --seed, in the folder with the learner's name."
)
NOBODY = -1
"""In place of a row: the original lesson."""
SAMPLE = 12
"""Cells that are compared to find whose words a notebook has, if it doesn't say so."""


class Class(Protocol):
    """The parts of a roster that are needed here."""

    def row_of(self, person: Any) -> int | None:
        """The row of somebody who handed something in; None for a stranger."""

    def people(self) -> list[int]:
        """The rows that are people."""

    def name_of(self, number: int) -> str:
        """What the person of a row is called."""

    def key_of(self, number: int, seed: str) -> str:
        """What decides a learner's words, without the learner's number."""


class ClassWords:
    """The words of everybody in a class."""

    def __init__(self, places: CoursePaths, roster: Class, seed: str) -> None:
        self._places = places
        self._roster = roster
        self._bare = {row: roster.key_of(row, seed) for row in roster.people()}

    @cached_property
    def keys(self) -> dict[int, str]:
        """Each learner's key. Only in rare cases do new learners change the key of others."""
        names = len(load_word_table(self._places.checks / WORD_TABLE_FILE).names)
        taken: set[int] = set()
        found = {}
        for row, bare in sorted(self._bare.items(), key=lambda item: item[1]):
            first = int(bare, 16) % names
            tries = (turn * names + (first + step) % names for turn in count() for step in range(names))
            number = next(each for each in tries if each not in taken)
            taken.add(number)
            found[row] = derive_numbered_key(bare, number)
        return found

    def differ(self, lesson: str) -> bool:
        """Whether each learner has other words in a lesson."""
        return lesson in lessons_with_variants(self._places.checks)

    def key_for(self, person: Any, lesson: str, notebook: Notebook) -> str:
        """The key for grading a learner's notebook; empty if the lesson is the same for everybody.

        Raises NotebookError for a stranger, and for somebody else's course.
        """
        if not self.differ(lesson):
            return ""
        keys = self._by_mark(notebook) or self._by_text(lesson, notebook)
        row = self._roster.row_of(person)
        if row is None or row not in self._bare:
            if not keys or NOBODY in keys:
                raise NotebookError(STRANGER)
            return next(iter(keys.values()))
        if keys and row not in keys:
            whose = "the original course" if NOBODY in keys else f"{self._names(keys)}'s course"
            raise NotebookError(
                f"This has the names of {whose}. Each learner has a course of their own: open the folder with your "
                "name, and hand in what you do there."
            )
        return keys.get(row, self.keys[row])

    def look_at_night(self, person: Any, seed: int, notebook: Notebook) -> None:
        """Raises NotebookError if a night on call isn't this learner's own."""
        row, keys = self._roster.row_of(person), self._by_mark(notebook)
        if row is None or row not in keys or derive_shift_seed(keys[row]) != seed:
            raise NotebookError(OTHER_NIGHT)

    def noted(self, person: Any, results: Sequence[Result]) -> list[Result]:
        """The results. If a failed answer has a classmate's names, its explanation says whose."""
        row = self._roster.row_of(person)
        return [
            replace(result, explanation=f"{whose} {result.explanation}".rstrip())
            if not result.passed and (whose := self._whose(row, result))
            else result
            for result in results
        ]

    def _whose(self, row: int | None, result: Result) -> str:
        if row is None or row not in self._bare or not self.differ(result.lesson):
            return ""
        words = {word.removesuffix("s") for word in re.findall(r"[a-z]+", result.answer.lower())}
        names = {
            each: variant_name(self._places.checks, result.lesson, int(key.partition("_")[2]))
            for each, key in self.keys.items()
        }
        others = [each for each, name in names.items() if name in words and name != names[row]]
        if not others or names[row] in words:
            return ""
        return f"`{names[others[0]]}` is a name from {self._names(others)}'s course."

    def _by_mark(self, notebook: Notebook) -> dict[int, str]:
        """The learners who got the notebook with this mark, and the mark as their key. Raises NotebookError for another
        class's mark.
        """
        mark = notebook.metadata.get(VARIANT_METADATA_KEY)
        if not isinstance(mark, str):
            return {}
        found = re.fullmatch(r"[0-9a-f]{32}_([0-9]{1,6})", mark)
        owners = [
            row
            for row, bare in self._bare.items()
            if found and derive_numbered_key(bare, int(found[1])) == mark
        ]
        if not owners:
            raise NotebookError(OTHER_CLASS)
        return dict.fromkeys(owners, mark)

    def _by_text(self, lesson: str, notebook: Notebook) -> dict[int, str]:
        """The learners whose lesson this could be, with their keys, or NOBODY; empty if its text is gone."""
        lines = load_word_table(self._places.checks / WORD_TABLE_FILE).lessons[lesson]
        words = [re.compile(rf"\b{re.escape(ours[0])}\b") for ours, *_ in lines]
        given = [
            cell.source
            for cell in notebooks.read(self._places.notebook_path(lesson)).cells
            if notebooks.cell_mark(cell).get("role") not in LEARNER_ROLES
        ]
        telling = sorted(given, key=lambda text: -sum(bool(word.search(text)) for word in words))[:SAMPLE]
        there = {"".join(cell.source.split()) for cell in notebook.cells}

        def fitting(change: Callable[[str], str]) -> int:
            return sum("".join(change(text).split()) in there for text in telling)

        fits = {
            (row, key): fitting(build_word_substitution(self._places.checks, lesson, key))
            for row, bare in self._bare.items()
            for key in (bare, self.keys[row])
        }
        best = max(fits.values(), default=0)
        if VARIANT_METADATA_KEY not in notebook.metadata and best <= (original := fitting(str)):
            return {NOBODY: ""} if best < original else {}
        if best == 0:
            return {}
        return {row: key for (row, key), fit in fits.items() if fit == best}

    def _names(self, rows: Collection[int]) -> str:
        return " or ".join(self._roster.name_of(row) for row in list(rows)[:3])
