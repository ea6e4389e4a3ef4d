"""Detects submissions that are suspiciously similar. It only reports them and changes no points.

It compares two kinds of features:

    trigrams      Three consecutive words of an answer, ignoring numbers and layout. Trigrams from the lesson, its
                  hints or its solution belong to the obvious answer and are ignored.
    fingerprints  Random values in a file, such as a new cell's id or a time in microseconds. Only copies share them.

Features that many submissions have are ignored, too. So only pairs that share a rare feature are compared.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import combinations
from pathlib import Path

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.editions import list_editions
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.grader.report import Submission

# A feature is rare if at most a quarter of the class has it. That count is clamped to these limits.
MIN_RARITY_LIMIT = 5
MAX_RARITY_LIMIT = 10

# The minimum overlap for a report. Two people may well have the same idea, even in two exercises.
MIN_SHARED_TRIGRAMS = 24
MIN_SHARED_EXERCISES = 3

MIN_SHARED_FRACTION = 0.6
"""The minimum share of common trigrams, relative to the submission that has more of them."""
MIN_SHARED_FINGERPRINTS = 2
FINGERPRINT_PATTERNS = (
    re.compile(rb'id": ?"([0-9a-f-]{32,36})"'),
    re.compile(rb":(\d\d:\d\d\.\d{3}(?!000)\d{3})"),
)

Pair = tuple[str, str]


@dataclass(slots=True)
class _Features:
    """The features of everything that a learner or team submitted for a lesson."""

    trigrams: set[tuple[str, str]] = field(default_factory=set)
    """Pairs of an exercise id and a trigram."""
    fingerprints: set[bytes] = field(default_factory=set)


def extract_fingerprints(content: bytes) -> set[bytes]:
    return {match for pattern in FINGERPRINT_PATTERNS for match in pattern.findall(content)}


def find_similar_submissions(
    lesson: str, submissions: Iterable[tuple[str, Submission]], fingerprints: Mapping[str, Collection[bytes]]
) -> list[str]:
    """Return a warning for each group of similar submissions.

    `submissions` pairs each submission with its owner's name. `fingerprints` is keyed by the files' content hashes.
    """
    course_trigrams, course_fingerprints = _course_features(lesson)
    features: defaultdict[str, _Features] = defaultdict(_Features)
    for owner, submission in submissions:
        features[owner].fingerprints |= set(fingerprints.get(submission.content, ())) - course_fingerprints
        for result in submission.results:
            features[owner].trigrams |= {
                (result.exercise, trigram) for trigram in _extract_trigrams(result.answer) - course_trigrams
            }
    shared_fingerprints = _count_shared_features(
        {owner: owner_features.fingerprints for owner, owner_features in features.items()}
    )
    findings = [
        (
            f"{_join_names(group)} come from the same file: they share cell ids, or timestamps down to the "
            "microsecond."
        )
        for group in _connected_groups(
            pair for pair, count in shared_fingerprints.items() if count >= MIN_SHARED_FINGERPRINTS
        )
    ]
    shared_trigrams = _count_shared_features(
        {owner: owner_features.trigrams for owner, owner_features in features.items()}
    )
    exercises = {
        pair: _shared_exercises(features[pair[0]], features[pair[1]])
        for pair in shared_trigrams
        if shared_trigrams[pair] >= MIN_SHARED_TRIGRAMS
    }
    pairs = [
        pair for pair, shared_exercises in exercises.items() if len(shared_exercises) >= MIN_SHARED_EXERCISES
    ]
    exercises_by_owner: defaultdict[str, set[str]] = defaultdict(set)
    for pair in pairs:
        exercises_by_owner[pair[0]] |= exercises[pair]
    for group in _connected_groups(pairs):
        shared_exercises = sorted(
            {name for owner in group for name in exercises_by_owner[owner]},
            key=lambda name: (len(name), name),
        )
        findings.append(
            f"{_join_names(group)} have unusually similar wording, not taken from the course, in "
            f"{', '.join(shared_exercises)}."
        )
    return [f"Similar work in lesson {lesson}: the submissions of {finding}" for finding in findings]


def _course_features(lesson: str) -> tuple[set[str], set[bytes]]:
    """Return the trigrams and fingerprints of the course itself, which anyone may have. Raise CourseError."""
    course = find_places()
    editions = list_editions(course, lesson)
    files = [edition.notebook_path(lesson) for edition in editions]
    with suppress(CourseError):  # a course for learners has no solutions
        files += filter(Path.exists, [edition.solved_notebook_path(lesson) for edition in editions])
    texts = [cell.source for path in files for cell in notebooks.read(path).cells]
    texts += [re.sub(r"### \w+ SOLUTION", "", text) for text in texts]
    texts += [path.read_text(encoding="utf-8") for path in course.check_files(lesson)]
    return set().union(*map(_extract_trigrams, texts)), set().union(
        *(extract_fingerprints(path.read_bytes()) for path in files)
    )


def _extract_trigrams(text: str) -> set[str]:
    words = re.findall(r"[^\W\d]+", text.casefold())
    return {" ".join(words[start : start + 3]) for start in range(len(words) - 2)}


def _count_shared_features(features: Mapping[str, Collection[Hashable]]) -> Counter[Pair]:
    """Count the rare features that each pair of owners has in common."""
    owners = defaultdict(list)
    for owner in sorted(features):
        for feature in features[owner]:
            owners[feature].append(owner)
    rarity_limit = min(MAX_RARITY_LIMIT, max(MIN_RARITY_LIMIT, len(features) // 4))
    return Counter(
        pair for group in owners.values() if len(group) <= rarity_limit for pair in combinations(group, 2)
    )


def _shared_exercises(first: _Features, second: _Features) -> set[str]:
    """Return the exercises in which both have the same trigrams, or none if they differ too much overall."""
    shared = first.trigrams & second.trigrams
    is_mostly_shared = len(shared) >= MIN_SHARED_FRACTION * max(len(first.trigrams), len(second.trigrams))
    return {exercise for exercise, _ in shared} if is_mostly_shared else set()


def _connected_groups(pairs: Iterable[Pair]) -> Iterator[list[str]]:
    """Yield the connected components of the graph of `pairs`, sorted by name."""
    neighbors = defaultdict(set)
    for first_owner, second_owner in pairs:
        neighbors[first_owner].add(second_owner)
        neighbors[second_owner].add(first_owner)
    for first in sorted(neighbors):
        group = set()
        stack = [first]
        while stack:
            if (owner := stack.pop()) in neighbors:
                group.add(owner)
                stack += neighbors.pop(owner)
        if group:
            yield sorted(group)


def _join_names(names: Sequence[str]) -> str:
    if any("," in name for name in names):  # such as `Smith, Ann`
        names = [f"“{name}”" for name in names]
    return f"{', '.join(names[:-1])} and {names[-1]}"
