"""Tells the teacher where a mark has changed although the file hasn't, or may be too low."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from aurora_lab.common.wording import pluralize
from aurora_lab.grader.report import Submission


def describe_regrading(regraded: Sequence[tuple[Submission, Submission]]) -> Iterator[str]:
    """`regraded` has pairs of stored and new grades."""
    if not regraded:
        return
    yield f"Regrading has changed the points of {pluralize(len(regraded), 'unchanged file')}. Your adjustments stay."
    for old, new in sorted(regraded, key=lambda pair: pair[1].name):
        before = old.as_attempt().exercises
        after = new.as_attempt().exercises
        changes = {
            "gained": [name for name in after if after[name] > before.get(name, 0)],
            "lost": [name for name in after if after[name] < before.get(name, 0)],
            "no longer graded": [name for name in before if name not in after],
        }
        details = "".join(f"; {label}: {', '.join(names)}" for label, names in changes.items() if names)
        old_score = replace(old, rule=new.rule).format_score()
        yield f"  {new.name}: {new.format_score()}, and before {old_score}{details}"


def describe_grader_notes(submissions: Iterable[Submission]) -> Iterator[str]:
    """Yield each note once, with the exercises that have it."""
    places: dict[str, list[str]] = {}
    for submission in submissions:
        failed = [result for result in submission.results if result.note and not result.passed]
        for note in dict.fromkeys(result.note for result in failed):
            exercises = ", ".join(result.exercise for result in failed if result.note == note)
            places.setdefault(note, []).append(f"{submission.name} ({exercises})")
    for note, files in places.items():
        yield f"Check by hand: {'; '.join(files)}. {note}"
