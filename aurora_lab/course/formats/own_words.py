"""Creates a variant of a lesson for each learner, so that a neighbor's answers don't fit.

Variants differ in names, sizes and order. `checks/own_words.toml` lists alternatives for some words of a lesson. For
each learner, a word and one of its alternatives are swapped everywhere: in the notebook, the checks and the hints. A
grader makes the same swaps, so it runs the variant that the learner got.

Each learner has a key, which selects the words. It ends with the learner's number in the class. That number gives each
learner a different *main name*, which replaces one chosen word of the lesson (see `WordTable`). A key without a
number selects all words at random.
"""

import hmac
import re
import tomllib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.editions import read_edition
from aurora_lab.course.places import CourseError, CoursePaths

WORD_TABLE_FILE = "own_words.toml"
VARIANT_METADATA_KEY = "aurora_lab_own_words"
"""The notebook metadata field that holds the variant's key, or `true` in older notebooks."""
NAME_OFFSET_PER_LESSON = 31
"""Each lesson starts this much further along the list of names, so that a learner's name in one lesson doesn't reveal
their name in another.
"""


WordAlternatives = Sequence[Sequence[tuple[str, ...]]]
"""Rows of alternatives. Each alternative is a word with its inflections. The first in a row is the original."""


@dataclass(frozen=True, slots=True)
class WordTable:
    """The content of `own_words.toml`."""

    lessons: Mapping[str, WordAlternatives]
    names: Sequence[str]
    """A main name for each learner of a class."""
    replaced_words: Mapping[str, tuple[str, ...]]
    """By lesson, the word that the main name replaces."""


def derive_learner_key(seed: str, learner: str) -> str:
    """Return a learner's key without a class number, as 32 hexadecimal digits."""
    return hmac.digest(seed.encode(), learner.encode(), "sha256").hex()[:32]


def derive_numbered_key(key: str, number: int) -> str:
    """Return the learner's key with a class number. The number can't be changed without knowing the seed."""
    return f"{hmac.digest(key.encode(), str(number).encode(), 'sha256').hex()[:32]}_{number}"


def read_course_key(lessons: Path) -> str:
    """Return the variant's key from a folder of notebooks, or "" for the original course."""
    # Parsing all lessons would take a second.
    pattern = re.compile(rf'"{VARIANT_METADATA_KEY}": "(\w+)"'.encode())
    matches = (pattern.search(path.read_bytes()) for path in sorted(lessons.glob("*.ipynb")))
    return next((match[1].decode() for match in matches if match), "")


def derive_shift_seed(key: str) -> int:
    """Return the seed of the shift that belongs to a learner's variant of the course."""
    return int.from_bytes(hmac.digest(key.encode(), b"night", "sha256")[:2])


def lessons_with_variants(checks: Path) -> list[str]:
    """Return the numbers of the lessons that have alternative words. Raises CourseError."""
    return list(load_word_table(checks / WORD_TABLE_FILE).lessons)


def variant_name(checks: Path, lesson: str, number: int) -> str:
    """Return the main name in a lesson for the learner with this number. It differs in every lesson."""
    names = load_word_table(checks / WORD_TABLE_FILE).names
    return names[(number + NAME_OFFSET_PER_LESSON * int(lesson)) % len(names)]


def submission_file_name(lesson: str, key: str) -> str:
    """Return the name of a grader's copy of a submission. `key` may be empty."""
    return f"{lesson}_submission{f'_own_{key}' if key else ''}.ipynb"


def parse_submission_key(path: Path) -> str | None:
    """Return the key in the file name of a grader's copy, or None."""
    match = re.search(r"_submission_own_([0-9a-f]{32}(?:_[0-9]+)?)$", path.stem)
    return match[1] if match else None


def write_lesson_variant(
    paths: CoursePaths, lesson: str, key: str, target: CoursePaths, learner: str = ""
) -> None:
    """Write a learner's variant of a lesson and its checks, labeled with `learner`. Raises CourseError, OSError."""
    substitute = build_word_substitution(paths.checks, lesson, key)
    notebook = read_edition(paths, lesson)
    for cell in notebook.cells:
        cell.source = substitute(cell.source)
    notebook.metadata[VARIANT_METADATA_KEY] = key
    if learner:
        escaped = re.sub(r"([!-/:-@[-`{-~])", r"\\\1", learner)
        notebook.cells.insert(
            1, notebooks.new_markdown_cell(f"This is the course of {escaped}.", "whose-course")
        )
    contents = {target.lessons / f"{paths.notebook_path(lesson).stem}.ipynb": notebooks.dumps(notebook)}
    owner = paths.owner(lesson)
    for path in [*owner.shared_check_files(), *owner.check_files(lesson)]:
        contents[target.checks / path.relative_to(owner.checks)] = substitute(
            path.read_text(encoding="utf-8")
        )
    for path, text in contents.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")


def build_word_substitution(checks: Path, lesson: str, key: str) -> Callable[[str], str]:
    """Return a function that converts a lesson's text to the variant for `key`. Raises CourseError."""
    word_table = load_word_table(checks / WORD_TABLE_FILE)
    number = int(key.partition("_")[2] or -1)
    swaps = []
    for index, (original, *alternatives) in enumerate(word_table.lessons.get(lesson, ())):
        if number >= 0 and original == word_table.replaced_words[lesson]:
            name = variant_name(checks, lesson, number)
            swaps.append(_build_swap(dict(zip(original, (f"{name}s", name)[-len(original) :], strict=True))))
            continue
        # If a class has more learners than there are names, some learners share a main name. `rotation` shifts their
        # choice of the other words, so that their variants still differ.
        hash_key, rotation = (
            (key, 0)
            if number < 0
            else (word_table.names[number % len(word_table.names)], number // len(word_table.names))
        )
        digest = hmac.digest(hash_key.encode(), f"{lesson}.{index}".encode(), "sha256")
        choice = (int.from_bytes(digest, "big") + rotation) % (len(alternatives) + 1)
        # There is one more choice than there are alternatives. That last choice keeps the original word.
        if choice < len(alternatives):
            swaps.append(_build_swap(dict(zip(original, alternatives[choice], strict=True))))

    def substitute(text: str) -> str:
        for swap in swaps:
            text = swap(text)
        return text

    return substitute


def _build_swap(pairs: Mapping[str, str]) -> Callable[[str], str]:
    counterparts = {**pairs, **{other: word for word, other in pairs.items()}}
    words = "|".join(re.escape(word) for word in sorted(counterparts, key=len, reverse=True))
    pattern = re.compile(rf"(?<![A-Za-z0-9])(?:{words})(?![A-Za-z0-9])", re.IGNORECASE)

    def replacement(match: re.Match[str]) -> str:
        other = counterparts[match[0].lower()]
        if match[0].isupper():
            return other.upper()
        return other[0].upper() + other[1:] if match[0][0].isupper() else other

    return lambda text: pattern.sub(replacement, text)


@cache
def load_word_table(path: Path) -> WordTable:
    """Read and cache the table. Raise CourseError if it is missing or invalid."""
    if not path.exists() and (course := CoursePaths(path.parents[1])).course.builtin_lessons:
        path = course.find_file(f"checks/{WORD_TABLE_FILE}")
    try:
        data = tomllib.loads(path.read_text(encoding="utf-8"))
        names = data.pop("names")
        lessons = {
            lesson: [[tuple(forms.split()) for forms in line] for line in lines]
            for lesson, lines in data.items()
        }
        replaced_words = {lesson: tuple(forms.split()) for lesson, forms in names["instead_of"].items()}
        return WordTable(lessons, names["each"].split(), replaced_words)
    except (OSError, ValueError, KeyError) as error:
        raise CourseError(f"{path} cannot be read: {error}") from error
