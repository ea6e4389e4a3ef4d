"""Finds what a teacher should look at: a file that isn't the lesson that it claims to be, and merged hand-ins."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator

from aurora_lab.grader.submissions.people import Learner, Learners


def wrong_lessons(learners: Learners) -> Iterator[str]:
    """A sentence for each file whose contents are of another lesson than its name, or than `--lesson`."""
    for item in learners.submissions:
        if item.mismatch:
            yield f"{learners.of(item).name} may have handed in the wrong file, {item.name}. {item.mismatch}"


def merged_files(learners: Learners, current: Collection[str]) -> Iterator[str]:
    """A sentence for each learner with several files of one lesson, if the name of one is in `current`."""
    files: defaultdict[tuple[Learner, str], dict[str, str]] = defaultdict(dict)
    for item in learners.submissions:
        if item.lesson:
            files[learners.of(item), item.lesson][item.name] = item.content
    for (learner, lesson), contents in files.items():
        now = {content for name, content in contents.items() if name in current}
        # Last week's download of the same file is no second attempt.
        names = sorted(name for name, content in contents.items() if name in current or content not in now)
        if now and len(names) > 1:
            yield (
                f"{len(names)} files of lesson {lesson} count as attempts of one learner, {learner.name}: "
                f"{', '.join(names)}. If they are several people's, give each a folder beside the other learners'."
            )
