"""Determines whose personalized variant of a lesson a submission is, if each learner got their own course."""

import re
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from functools import cached_property
from itertools import count

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.editions import read_edition, select_edition
from aurora_lab.course.formats.lesson_source import LEARNER_ROLES
from aurora_lab.course.formats.notebooks import Notebook, NotebookError
from aurora_lab.course.formats.own_words import (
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
from aurora_lab.grader.submissions.roster import Roster, Submitter

NOT_IN_ROSTER_MESSAGE = (
    "This learner isn't in the roster, so the personalized names in their copy of the lesson are unknown."
)
OTHER_CLASS_MESSAGE = (
    "The personalized names in this copy of the lesson aren't from this class. Grade with the --roster and the "
    "--seed that were passed to `handout`."
)
OTHER_SHIFT_MESSAGE = (
    "This is another learner's night on call, or a practice night. To play the graded night, run `aurora-lab "
    "shift` without --seed in the folder with the learner's name."
)
ORIGINAL_ROW = -1
"""A pseudo row that stands for the original lesson."""
SAMPLE_CELLS = 12
"""How many cells are compared to identify a variant whose key is missing."""


class ClassVariants:
    """The personalized lesson variants of all learners in a class."""

    def __init__(self, course: CoursePaths, roster: Roster, seed: str) -> None:
        self._course = course
        self._roster = roster
        self._base_keys = {row: roster.variant_key(row, seed) for row in roster.person_rows()}

    @cached_property
    def keys_by_row(self) -> dict[int, str]:
        """Each learner's variant key, by roster row. Adding learners rarely changes the keys of the others."""
        name_count = len(load_word_table(self._course.checks / WORD_TABLE_FILE).names)
        taken: set[int] = set()
        keys = {}
        for row, base_key in sorted(self._base_keys.items(), key=lambda item: item[1]):
            first = int(base_key, 16) % name_count
            candidates = (
                cycle * name_count + (first + step) % name_count
                for cycle in count()
                for step in range(name_count)
            )
            number = next(candidate for candidate in candidates if candidate not in taken)
            taken.add(number)
            keys[row] = derive_numbered_key(base_key, number)
        return keys

    def is_personalized(self, lesson: str) -> bool:
        """Return whether each learner has a different variant of the lesson."""
        return lesson in lessons_with_variants(self._course.checks)

    def resolve_key(self, submitter: Submitter, lesson: str, notebook: Notebook) -> str:
        """Return the key for grading a learner's notebook, or "" if the lesson isn't personalized.

        Raise NotebookError if the learner isn't in the roster or submitted someone else's variant.
        """
        if not self.is_personalized(lesson):
            return ""
        keys = self._owners_by_metadata(notebook) or self._owners_by_text(lesson, notebook)
        row = self._roster.find_row(submitter)
        if row not in self._base_keys:
            if not keys or ORIGINAL_ROW in keys:
                raise NotebookError(NOT_IN_ROSTER_MESSAGE)
            return next(iter(keys.values()))
        if keys and row not in keys:
            owner = "the original course" if ORIGINAL_ROW in keys else f"{self._join_names(keys)}'s course"
            raise NotebookError(
                f"This notebook uses the names of {owner}. Each learner has a personalized course: work in the "
                "folder with your name, and submit the notebook from there."
            )
        return keys.get(row, self.keys_by_row[row])

    def validate_shift_owner(self, submitter: Submitter, seed: int, notebook: Notebook) -> None:
        """Raise NotebookError unless the shift is the one assigned to this learner."""
        row = self._roster.find_row(submitter)
        keys = self._owners_by_metadata(notebook)
        if row not in keys or derive_shift_seed(keys[row]) != seed:
            raise NotebookError(OTHER_SHIFT_MESSAGE)

    def flag_classmate_names(self, submitter: Submitter, results: Sequence[Result]) -> list[Result]:
        """Return the results, with a note added to each failed one whose answer uses a classmate's personalized
        name.
        """
        row = self._roster.find_row(submitter)
        return [
            replace(result, explanation=f"{note} {result.explanation}".rstrip())
            if not result.passed and (note := self._classmate_name_note(row, result))
            else result
            for result in results
        ]

    def _classmate_name_note(self, row: int | None, result: Result) -> str:
        if row not in self._base_keys or not self.is_personalized(result.lesson):
            return ""
        words = {word.removesuffix("s") for word in re.findall(r"[a-z]+", result.answer.lower())}
        names = {
            other_row: variant_name(self._course.checks, result.lesson, int(key.partition("_")[2]))
            for other_row, key in self.keys_by_row.items()
        }
        others = [other_row for other_row, name in names.items() if name in words and name != names[row]]
        if not others or names[row] in words:
            return ""
        return f"`{names[others[0]]}` is a name from {self._join_names(others)}'s course."

    def _owners_by_metadata(self, notebook: Notebook) -> dict[int, str]:
        """Return the rows of the learners who received the key in the notebook's metadata, each with that key.

        Raise NotebookError if the key belongs to another class.
        """
        key = notebook.metadata.get(VARIANT_METADATA_KEY)
        if not isinstance(key, str):
            return {}
        match = re.fullmatch(r"[0-9a-f]{32}_([0-9]{1,6})", key)
        owners = [
            row
            for row, base_key in self._base_keys.items()
            if match and derive_numbered_key(base_key, int(match[1])) == key
        ]
        if not owners:
            raise NotebookError(OTHER_CLASS_MESSAGE)
        return dict.fromkeys(owners, key)

    def _owners_by_text(self, lesson: str, notebook: Notebook) -> dict[int, str]:
        """Return the rows and keys of the variants that best match the notebook's text.

        The row is ORIGINAL_ROW for the original lesson. The result is empty if the lesson's text was removed.
        """
        lines = load_word_table(self._course.checks / WORD_TABLE_FILE).lessons[lesson]
        words = [re.compile(rf"\b{re.escape(original_words[0])}\b") for original_words, *_ in lines]
        edition = read_edition(select_edition(self._course, lesson, notebook), lesson)
        given_cells = [
            cell.source
            for cell in edition.cells
            if notebooks.cell_mark(cell).get("role") not in LEARNER_ROLES
        ]
        # Those with the most personalized words come first.
        given_cells.sort(key=lambda text: -sum(bool(word.search(text)) for word in words))
        sample = given_cells[:SAMPLE_CELLS]
        submitted_cells = {"".join(cell.source.split()) for cell in notebook.cells}

        def count_matching_cells(personalize: Callable[[str], str]) -> int:
            return sum("".join(personalize(text).split()) in submitted_cells for text in sample)

        scores = {
            (row, key): count_matching_cells(build_word_substitution(self._course.checks, lesson, key))
            for row, base_key in self._base_keys.items()
            for key in (base_key, self.keys_by_row[row])
        }
        best = max(scores.values(), default=0)
        if VARIANT_METADATA_KEY not in notebook.metadata and best <= (original := count_matching_cells(str)):
            return {ORIGINAL_ROW: ""} if best < original else {}
        if best == 0:
            return {}
        return {row: key for (row, key), score in scores.items() if score == best}

    def _join_names(self, rows: Collection[int]) -> str:
        return " or ".join(self._roster.display_name(row) for row in list(rows)[:3])
