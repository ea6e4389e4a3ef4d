"""Finds hand-ins that are more alike than those of people who have solved the same exercises. It changes no points.

    own words   Three words in a row of an answer, without numbers and layout. What the lesson, its hints or its
                solution has is the obvious answer, and says nothing.
    traces      What gets into a file by chance: the id of a new cell, a time to the microsecond. Only copies share it.

What many have says nothing either. So only the few who share something are compared, and never all with all.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import combinations
from pathlib import Path

from aurora_lab.course import notebooks
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.grader.report import Submission

FEW, MOST = 5, 10
"""Something is rare if a quarter of the class has it at most, but within these limits."""
LEAST_WORDS, LEAST_EXERCISES = 24, 3
"""Two people may well have the same idea, even twice."""
SHARE = 0.6
"""Of the own words of the one who has more."""
LEAST_TRACES = 2
TRACES = (re.compile(rb'id": ?"([0-9a-f-]{32,36})"'), re.compile(rb":(\d\d:\d\d\.\d{3}(?!000)\d{3})"))

Pair = tuple[str, str]


@dataclass(slots=True)
class _Work:
    """All that a learner or a team has handed in for a lesson."""

    words: set[tuple[str, str]] = field(default_factory=set)
    """Each with its exercise."""
    traces: set[bytes] = field(default_factory=set)


def traces_in(content: bytes) -> set[bytes]:
    return {found for pattern in TRACES for found in pattern.findall(content)}


def alike(
    lesson: str, handed_in: Iterable[tuple[str, Submission]], traces: Mapping[str, Collection[bytes]]
) -> list[str]:
    """A sentence for each group whose hand-ins are alike.

    Each hand-in comes with its owner's name. `traces` are those of files, by their `content`.
    """
    obvious, given = _of_the_course(lesson)
    works: defaultdict[str, _Work] = defaultdict(_Work)
    for owner, item in handed_in:
        works[owner].traces |= set(traces.get(item.content, ())) - given
        for result in item.results:
            works[owner].words |= {(result.exercise, words) for words in _words(result.answer) - obvious}
    copies = _sharing({owner: work.traces for owner, work in works.items()})
    said = [
        f"{_listed(group)} began as one file: they share ids of cells, or times to the microsecond."
        for group in _groups(pair for pair, many in copies.items() if many >= LEAST_TRACES)
    ]
    worded = _sharing({owner: work.words for owner, work in works.items()})
    exercises = {
        pair: _same(works[pair[0]], works[pair[1]]) for pair in worded if worded[pair] >= LEAST_WORDS
    }
    pairs = [pair for pair, same in exercises.items() if len(same) >= LEAST_EXERCISES]
    where: defaultdict[str, set[str]] = defaultdict(set)
    for pair in pairs:
        where[pair[0]] |= exercises[pair]
    for group in _groups(pairs):
        same = sorted({name for owner in group for name in where[owner]}, key=lambda name: (len(name), name))
        said.append(f"{_listed(group)} have much the same words, and not the course's, in {', '.join(same)}.")
    return [f"Alike in lesson {lesson}: the hand-ins of {sentence}" for sentence in said]


def _of_the_course(lesson: str) -> tuple[set[str], set[bytes]]:
    """The words and the traces that anybody may have. Raises CourseError."""
    places = find_places()
    files: list[Path] = [places.notebook_path(lesson)]
    with suppress(CourseError):  # a course for learners has no solutions
        files += filter(Path.exists, [places.source_path(lesson).with_suffix(".ipynb")])
    texts = [cell.source for path in files for cell in notebooks.read(path).cells]
    texts += [re.sub(r"### \w+ SOLUTION", "", text) for text in texts]
    texts += [path.read_text(encoding="utf-8") for path in places.check_files(lesson)]
    return set().union(*map(_words, texts)), set().union(*(traces_in(path.read_bytes()) for path in files))


def _words(text: str) -> set[str]:
    words = re.findall(r"[^\W\d]+", text.casefold())
    return {" ".join(words[start : start + 3]) for start in range(len(words) - 2)}


def _sharing(have: Mapping[str, Collection[Hashable]]) -> Counter[Pair]:
    """How many rare things two owners have in common."""
    owners = defaultdict(list)
    for owner in sorted(have):
        for thing in have[owner]:
            owners[thing].append(owner)
    most = min(MOST, max(FEW, len(have) // 4))
    return Counter(pair for each in owners.values() if len(each) <= most for pair in combinations(each, 2))


def _same(one: _Work, other: _Work) -> set[str]:
    """The exercises in which two have the same words; none if they differ too much elsewhere."""
    both = one.words & other.words
    is_most = len(both) >= SHARE * max(len(one.words), len(other.words))
    return {exercise for exercise, _ in both} if is_most else set()


def _groups(pairs: Iterable[Pair]) -> Iterator[list[str]]:
    """Those who are connected by pairs, in the order of their names."""
    beside = defaultdict(set)
    for one, other in pairs:
        beside[one].add(other)
        beside[other].add(one)
    for first in sorted(beside):
        group, waiting = set(), [first]
        while waiting:
            if (owner := waiting.pop()) in beside:
                group.add(owner)
                waiting += beside.pop(owner)
        if group:
            yield sorted(group)


def _listed(names: Sequence[str]) -> str:
    if any("," in name for name in names):  # as `Smith, Ann`
        names = [f"“{name}”" for name in names]
    return f"{', '.join(names[:-1])} and {names[-1]}"
