"""Detects submissions that are suspiciously similar. It only reports them and changes no points.

It compares two kinds of features:

    trigrams      Three consecutive words of an answer, ignoring numbers and layout. Trigrams from the lesson, its
                  hints or its solution belong to the obvious answer and are ignored.
    fingerprints  Random values in a file, such as a new cell's id or a time in microseconds. Only copies share them.

Features that many submissions have are ignored, too. So only pairs that share a rare feature are compared.
"""

import json
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import combinations
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.wording import join_names
from aurora_lab.course.formats.cell_roles import code_lines
from aurora_lab.course.formats.editions import (
    list_editions,
    read_edition,
    read_solutions,
    read_solved_edition,
)
from aurora_lab.course.formats.lesson_source import SOLUTION_BEGIN
from aurora_lab.course.formats.notebooks import NotebookError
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
MIN_SOLUTION_TRIGRAMS = 16
FINGERPRINT_PATTERNS = (
    re.compile(rb'id": ?"([0-9a-f-]{32,36})"'),
    re.compile(rb":(\d\d:\d\d\.\d{3}(?!000)\d{3})"),
)

Pair = tuple[str, str]
Trigrams = set[tuple[str, str]]
"""Pairs of an exercise id and a trigram."""
Findings = dict[str, list[str]]
"""The owners that each message names."""
ADVICE = "Similarity proves nothing, and no points were changed. Compare these submissions side by side."


def extract_fingerprints(content: bytes) -> set[bytes]:
    return {match for pattern in FINGERPRINT_PATTERNS for match in pattern.findall(content)}


def find_similar_submissions(
    lesson: str, submissions: Iterable[tuple[str, Submission]], fingerprints: Mapping[str, Collection[bytes]]
) -> Findings:
    """Return a warning for each group of similar submissions.

    `submissions` pairs each submission with its owner's name. `fingerprints` is keyed by the files' content hashes.
    """
    course_trigrams, course_fingerprints = _course_features(lesson)
    trigrams_by_owner: defaultdict[str, Trigrams] = defaultdict(set)
    fingerprints_by_owner: defaultdict[str, set[bytes]] = defaultdict(set)
    for owner, submission in submissions:
        fingerprints_by_owner[owner] |= set(fingerprints.get(submission.content, ())) - course_fingerprints
        trigrams_by_owner[owner] |= {
            (result.exercise, trigram)
            for result in submission.results
            for trigram in _extract_trigrams(result.answer) - course_trigrams
        }
    findings = {
        f"{_join_quoted_names(group)} come from the same file: they share cell ids, or timestamps down to the "
        "microsecond.": group
        for group in _connected_groups(_find_pairs(fingerprints_by_owner, MIN_SHARED_FINGERPRINTS))
    }
    pairs = []
    exercises_by_owner: defaultdict[str, set[str]] = defaultdict(set)
    for first, second in _find_pairs(trigrams_by_owner, MIN_SHARED_TRIGRAMS):
        exercises = _shared_exercises(trigrams_by_owner[first], trigrams_by_owner[second])
        if len(exercises) >= MIN_SHARED_EXERCISES:
            pairs.append((first, second))
            exercises_by_owner[first] |= exercises
    for group in _connected_groups(pairs):
        shared_exercises = sorted(
            {name for owner in group for name in exercises_by_owner[owner]},
            key=lambda name: (len(name), name),
        )
        wording = f"unusually similar wording, not taken from the course, in {', '.join(shared_exercises)}"
        findings[f"{_join_quoted_names(group)} have {wording}."] = group
    return {
        f"Similar work in lesson {lesson}: the submissions of {text}": group
        for text, group in findings.items()
    }


def find_solution_copies(lesson: str, submissions: Iterable[tuple[str, Submission]]) -> Findings:
    """Return a line for each owner who has handed in the course's solved notebook, or all of its answers."""
    editions = list(_read_solution_code(lesson))
    findings = {}
    for owner, submission in submissions:
        answers = {result.exercise: result.answer for result in submission.results if result.passed}
        if marked := [exercise for exercise, answer in answers.items() if SOLUTION_BEGIN in answer]:
            findings[owner] = f"has the solved notebook's markers in {', '.join(marked)}"
        elif len(answers) >= MIN_SHARED_EXERCISES and any(_is_copy(answers, edition) for edition in editions):
            findings[owner] = f"has the course's solutions line for line in {', '.join(answers)}"
    return {
        f"Copied solutions in lesson {lesson}: the submission of {owner} {text}.": [owner]
        for owner, text in findings.items()
    }


def write_findings(folder: Path, lesson: str, findings: Findings) -> None:
    """Replace a lesson's findings, as text for the teacher and as JSON for later runs. Raise OSError."""
    for suffix, text in (("txt", "\n".join([*findings, ADVICE])), ("json", json.dumps(findings, indent=1))):
        path = folder / f"alike-{lesson}.{suffix}"
        if findings:
            write_atomically(path, f"{text}\n")
        else:
            path.unlink(missing_ok=True)


def read_findings(folder: Path, lesson: str) -> Findings:
    """Return a lesson's stored findings. Some need the files, so a run for another lesson can't find them again."""
    with suppress(OSError, ValueError):
        return dict(json.loads((folder / f"alike-{lesson}.json").read_bytes()))
    return {}


def _read_solution_code(lesson: str) -> Iterator[dict[str, tuple[frozenset[str], int]]]:
    """Yield for each edition its solutions' lines, each with the number of trigrams that learners aren't given."""
    course = find_places()
    hints = [path.read_text(encoding="utf-8") for path in course.check_files(lesson)]
    for edition in list_editions(course, lesson):
        with suppress(CourseError, NotebookError):  # a course for learners has no solutions
            solutions = read_solutions(edition, lesson)
            texts = [*hints, *(cell.source for cell in read_edition(edition, lesson).cells)]
            given = set().union(*map(_extract_trigrams, texts))
            yield {
                name: (code_lines(text), len(_extract_trigrams(text) - given))
                for name, text in solutions.items()
            }


def _is_copy(answers: Mapping[str, str], solutions: Mapping[str, tuple[frozenset[str], int]]) -> bool:
    """An obvious answer is the same as the solution, too, so there has to be enough wording that isn't obvious."""
    is_same = all(
        name in solutions and code_lines(text) == solutions[name][0] for name, text in answers.items()
    )
    return is_same and sum(solutions[name][1] for name in answers) >= MIN_SOLUTION_TRIGRAMS


def _course_features(lesson: str) -> tuple[set[str], set[bytes]]:
    """Return the trigrams and fingerprints of the course itself, which anyone may have. Raise CourseError."""
    course = find_places()
    editions = list_editions(course, lesson)
    originals = [read_edition(edition, lesson) for edition in editions]
    for edition in editions:
        with suppress(CourseError, NotebookError):  # a course for learners has no solutions
            originals.append(read_solved_edition(edition, lesson))
    texts = [cell.source for notebook in originals for cell in notebook.cells]
    texts += [re.sub(r"### \w+ SOLUTION", "", text) for text in texts]
    texts += [path.read_text(encoding="utf-8") for path in course.check_files(lesson)]
    return set().union(*map(_extract_trigrams, texts)), set().union(
        *(extract_fingerprints(json.dumps(notebook).encode()) for notebook in originals)
    )


def _extract_trigrams(text: str) -> set[str]:
    words = re.findall(r"[^\W\d]+", text.casefold())
    return {" ".join(words[start : start + 3]) for start in range(len(words) - 2)}


def _find_pairs(features: Mapping[str, Collection[Hashable]], min_shared: int) -> list[Pair]:
    """Return the pairs of owners who have at least `min_shared` rare features in common."""
    owners = defaultdict(list)
    for owner in sorted(features):
        for feature in features[owner]:
            owners[feature].append(owner)
    rarity_limit = min(MAX_RARITY_LIMIT, max(MIN_RARITY_LIMIT, len(features) // 4))
    counts = Counter(
        pair for group in owners.values() if len(group) <= rarity_limit for pair in combinations(group, 2)
    )
    return [pair for pair, count in counts.items() if count >= min_shared]


def _shared_exercises(first: Trigrams, second: Trigrams) -> set[str]:
    """Return the exercises in which both have the same trigrams, or none if they differ too much overall."""
    shared = first & second
    is_mostly_shared = len(shared) >= MIN_SHARED_FRACTION * max(len(first), len(second))
    return {exercise for exercise, _ in shared} if is_mostly_shared else set()


def _connected_groups(pairs: Iterable[Pair]) -> list[list[str]]:
    """Return the connected components of the graph of `pairs`, sorted by name."""
    groups: list[set[str]] = []
    for pair in pairs:
        merged = set(pair).union(*(group for group in groups if not group.isdisjoint(pair)))
        groups = [group for group in groups if group.isdisjoint(pair)] + [merged]
    return sorted(map(sorted, groups))


def _join_quoted_names(names: Sequence[str]) -> str:
    if any("," in name for name in names):  # such as `Smith, Ann`
        names = [f"“{name}”" for name in names]
    return join_names(names)
